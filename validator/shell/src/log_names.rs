//! Puts a leader's name beside its key in the text log, so that the log reads like a localnet's other views.

use std::{error::Error, fmt, sync::OnceLock};
use tracing::field::{Field, Visit};
use tracing_subscriber::{
    field::{MakeVisitor, VisitFmt, VisitOutput},
    fmt::format::{DefaultFields, DefaultVisitor, Writer},
};

/// Finds the name of an identity in base58. It must not log.
pub type NameLookup = Box<dyn Fn(&str) -> Option<String> + Send + Sync>;

static LOOKUP: OnceLock<NameLookup> = OnceLock::new();

/// Makes the log name leaders from now on. Only the first call has an effect.
pub fn set_lookup(lookup: NameLookup) {
    let _ = LOOKUP.set(lookup);
}

/// Formats fields as usual, except for `leader`.
pub(crate) struct NamingFields;

pub(crate) struct NamingVisitor<'a>(DefaultVisitor<'a>);

impl<'a> MakeVisitor<Writer<'a>> for NamingFields {
    type Visitor = NamingVisitor<'a>;

    fn make_visitor(&self, writer: Writer<'a>) -> Self::Visitor {
        NamingVisitor(DefaultFields::new().make_visitor(writer))
    }
}

impl Visit for NamingVisitor<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let lookup = LOOKUP.get().filter(|_| field.name() == "leader");
        match lookup.and_then(|lookup| lookup(&format!("{value:?}"))) {
            Some(name) => self.0.record_debug(field, &format_args!("{value:?} ({name})")),
            None => self.0.record_debug(field, value),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.record_str(field, value);
    }

    fn record_error(&mut self, field: &Field, value: &(dyn Error + 'static)) {
        self.0.record_error(field, value);
    }
}

impl VisitOutput<fmt::Result> for NamingVisitor<'_> {
    fn finish(self) -> fmt::Result {
        self.0.finish()
    }
}

impl VisitFmt for NamingVisitor<'_> {
    fn writer(&mut self) -> &mut dyn fmt::Write {
        self.0.writer()
    }
}
