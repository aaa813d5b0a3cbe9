//! Released items that have a successor.

use crate::feed::Feed;
use std::sync::Arc;
use sundog_node::View;

pub use crate::notes::NoteWriter as Scribe;

#[doc(hidden)]
impl Feed {
    /// Announces a new view. Subscribers read it from the shell.
    pub fn view(&self, _view: &Arc<View>) {
        self.moved();
    }
}
