//! Work that Alpenglow leaves for itself, because it must see the outcome of its earlier effects.

pub(crate) enum AlpenglowStep {
    Input(Box<sundog_votor::Input>),
    Effect(sundog_votor::Effect),
    /// Request the blocks that are still missing. `is_behind`: the block that the node needs most was not frozen.
    Request {
        is_behind: bool,
    },
}
