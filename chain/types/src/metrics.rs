//! Counters that know how they are published: each has its name, its help and its labels where it is defined.

use crate::reasons::Reason;
use std::{
    collections::BTreeMap,
    ops::{Index, IndexMut},
};

/// A metric with all of its values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Family {
    /// Its name, without the prefix and suffix that a page adds.
    pub name: &'static str,
    /// What it counts.
    pub help: &'static str,
    /// What was counted.
    pub values: Vec<Value>,
}

/// A value of a metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Value {
    /// The names and values of its labels, which distinguish it from others of the same metric.
    pub labels: Vec<(&'static str, &'static str)>,
    pub count: u64,
}

/// What a field of [`metrics!`](crate::metrics!) may be: a number, or several with labels of their own.
pub trait Count {
    /// The values. `by` is the name of the metric's label, and `label` its value for this field; both may be empty.
    fn values(&self, by: &'static str, label: &'static str) -> Vec<Value>;
    /// Adds what another part of the same machine counted.
    fn add(&mut self, other: &Self);
}

impl Count for u64 {
    fn values(&self, by: &'static str, label: &'static str) -> Vec<Value> {
        let labels = if by.is_empty() { Vec::new() } else { vec![(by, label)] };
        vec![Value { labels, count: *self }]
    }

    fn add(&mut self, other: &Self) {
        *self += other;
    }
}

/// Only what was counted at least once is published.
impl Count for BTreeMap<&'static str, u64> {
    fn values(&self, by: &'static str, _: &'static str) -> Vec<Value> {
        self.iter()
            .map(|(label, count)| Value {
                labels: vec![(by, *label)],
                count: *count,
            })
            .collect()
    }

    fn add(&mut self, other: &Self) {
        other
            .iter()
            .for_each(|(label, count)| *self.entry(label).or_default() += count);
    }
}

/// How often each [reason](crate::reasons!) occurred: `tally[reason] += 1`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tally<R>(BTreeMap<R, u64>);

impl<R> Default for Tally<R> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<R> Tally<R> {
    /// All reasons together.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.values().sum()
    }
}

impl<R: Ord> Index<R> for Tally<R> {
    type Output = u64;

    fn index(&self, reason: R) -> &u64 {
        self.0.get(&reason).unwrap_or(&0)
    }
}

impl<R: Ord> IndexMut<R> for Tally<R> {
    fn index_mut(&mut self, reason: R) -> &mut u64 {
        self.0.entry(reason).or_default()
    }
}

impl<R: Reason> Count for Tally<R> {
    fn values(&self, by: &'static str, _: &'static str) -> Vec<Value> {
        R::ALL
            .iter()
            .map(|reason| Value {
                labels: vec![(by, reason.name())],
                count: self[*reason],
            })
            .collect()
    }

    fn add(&mut self, other: &Self) {
        other.0.iter().for_each(|(reason, count)| self[*reason] += count);
    }
}

/// Defines a struct of counters that start at zero. Each metric has its help, its name, the name of its label, if it
/// has one, and its fields with the values of the label. A field is a `u64` unless it has another type.
///
/// ```
/// sundog_types::reasons! {
///     /// Why a letter came back.
///     pub enum Returned {
///         /// The box is full.
///         Full = "full",
///     }
/// }
/// sundog_types::metrics! {
///     /// What a post office counts.
///     pub struct Metrics {
///         /// Letters delivered, by size
///         post_delivered by size { small_delivered = small, large_delivered = large }
///         /// Letters that came back, by reason
///         post_returned by reason { returned: sundog_types::metrics::Tally<Returned> }
///         /// Bells rung
///         post_rings { rings }
///     }
/// }
/// let mut metrics = Metrics::default();
/// metrics.large_delivered += 2;
/// metrics.returned[Returned::Full] += 1;
/// let [delivered, returned, rings] = &metrics.families()[..] else { panic!("three metrics") };
/// assert_eq!((delivered.name, delivered.help), ("post_delivered", "Letters delivered, by size"));
/// assert_eq!((&delivered.values[1].labels[..], delivered.values[1].count), (&[("size", "large")][..], 2));
/// assert_eq!((&returned.values[0].labels[..], returned.values[0].count), (&[("reason", "full")][..], 1));
/// assert!(rings.values[0].labels.is_empty());
/// assert_eq!(metrics.clone().with(&metrics).large_delivered, 4);
/// ```
#[macro_export]
macro_rules! metrics {
    ($(#[$about:meta])* pub struct $struct:ident {$(
        $(#[doc = $help:tt])+
        $name:ident $(by $by:ident)? {$( $field:ident $(: $type:ty)? $(= $label:ident)? ),* $(,)?}
    )*}) => {
        $(#[$about])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct $struct {$($(
            #[doc = concat!("Part of the metric `", stringify!($name), "`: `", stringify!($field), "`.")]
            pub $field: $crate::metrics!(@type $($type)?),
        )*)*}

        impl $struct {
            /// These counters, together with those of another part of the same machine.
            #[must_use]
            pub fn with(mut self, other: &Self) -> Self {
                $($($crate::metrics::Count::add(&mut self.$field, &other.$field);)*)*
                self
            }

            /// The metrics that it consists of, with their values.
            #[must_use]
            pub fn families(&self) -> Vec<$crate::metrics::Family> {
                vec![$({
                    let by = stringify!($($by)?);
                    $crate::metrics::Family {
                        name: stringify!($name),
                        help: concat!($($help),+).trim_start(),
                        values: [
                            $($crate::metrics::Count::values(&self.$field, by, stringify!($($label)?))),*
                        ].concat(),
                    }
                }),*]
            }
        }
    };
    (@type) => { u64 };
    (@type $type:ty) => { $type };
}
