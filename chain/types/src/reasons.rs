//! Enums whose variants have names, above all reasons that can be counted.

/// Something that can be counted by its variants, in a [`Tally`](crate::metrics::Tally).
pub trait Reason: Copy + Ord + 'static {
    /// Every reason, in the order in which metrics list them.
    const ALL: &'static [Self];

    /// The reason in snake case, for metric labels.
    fn name(self) -> &'static str;
}

/// Defines an enum of reasons, or of other things that have a name in snake case, for metric labels.
///
/// ```
/// sundog_types::reasons! {
///     /// Why a letter came back.
///     pub enum Returned {
///         /// Nobody lives there.
///         Unknown = "unknown",
///         /// The box is full.
///         Full = "full",
///     }
/// }
/// assert_eq!(Returned::ALL[1].name(), "full");
/// ```
#[macro_export]
macro_rules! reasons {
    ($(#[$about:meta])* pub enum $name:ident { $($(#[$doc:meta])* $reason:ident = $text:literal,)* }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$doc])* $reason,)*
        }

        impl $name {
            /// Every one, in order.
            pub const ALL: [Self; Self::COUNT] = [$(Self::$reason,)*];
            /// How many there are.
            pub const COUNT: usize = [$($text),*].len();

            /// Its name in snake case.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$reason => $text,)* }
            }
        }

        impl $crate::reasons::Reason for $name {
            const ALL: &'static [Self] = &Self::ALL;

            fn name(self) -> &'static str {
                self.name()
            }
        }
    };
}
