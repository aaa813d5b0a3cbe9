//! The commands of `agave-validator` that Sundog lacks.

/// Each command, and what to do instead.
const MISSING: [(&str, &str); 10] = [
    (
        "authorized-voter",
        "restart the node with one --authorized-voter for each key",
    ),
    ("blockstore", "stop the node, and use `sundog ledger`"),
    (
        "contact-info",
        "run `sundog gossip --entrypoint HOST:PORT`, or call getClusterNodes",
    ),
    ("manage-block-production", "omit it, because Sundog has one scheduler"),
    (
        "plugin",
        "restart the node with --grpc-port, which serves Yellowstone gRPC without a plugin",
    ),
    (
        "repair-shred-from-peer",
        "omit it, because the node repairs missing shreds by itself",
    ),
    (
        "repair-whitelist",
        "omit it, because Sundog prefers peers by their stake alone",
    ),
    ("set-log-filter", "restart the node with RUST_LOG set"),
    ("set-public-address", "restart the node with --public-address"),
    (
        "staked-nodes-overrides",
        "restart the node with --staked-nodes-overrides",
    ),
];

/// What to do in place of a command. `None` if Agave does not have it, or Sundog does.
pub(super) fn advice(command: &str) -> Option<&'static str> {
    let (_, advice) = MISSING.iter().find(|(name, _)| *name == command)?;
    Some(advice)
}
