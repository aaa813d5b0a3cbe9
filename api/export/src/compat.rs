//! Released items that Sundog itself no longer uses.

use crate::{Export, ExportError, Exported, Unfinished};
use futures_util::{TryFutureExt as _, future::LocalBoxFuture};

impl Export {
    /// Like [`Self::run_until`], but reports an incomplete export as [`ExportError::Refused`].
    ///
    /// # Errors
    /// Those of [`Self::run_until`].
    #[must_use]
    pub fn run<'a>(&'a self, stop: LocalBoxFuture<'a, ()>) -> LocalBoxFuture<'a, Result<Exported, ExportError>> {
        Box::pin(self.run_until(stop).map_err(|unfinished| match unfinished {
            Unfinished::Incomplete(why) => ExportError::Refused { what: "the export", why },
            Unfinished::Failed(error) => error,
        }))
    }
}
