//! The released names of figures, by which scripts find them in `--json`.

/// Each reworded label, with its released name.
const RELEASED: &[(&str, &str)] = &[
    ("PoH hash rate", "one chain"),
    ("calibration: sequential SHA-256, sha2", "calibration: SHA-256 in one chain, sha2"),
    ("calibration: sequential SHA-256, ring", "calibration: SHA-256 in one chain, ring"),
    ("calibration: Ed25519 verification", "calibration: strict verification"),
    ("PoH verification of 64 ticks, one core", "64 ticks of 12,500, one core"),
    ("PoH verification of 64 ticks, all cores", "64 ticks of 12,500, all cores"),
    ("building and signing data and coding shreds", "entries to signed FEC sets, shreds of both kinds"),
    ("half of the data and coding shreds missing", "half of both kinds missing"),
    ("Merkle tree of 64 shreds", "a tree over 64 shreds"),
    ("Turbine children among 3,000 nodes, 2,000 staked", "own children among 3,000 nodes, 2,000 with stake"),
    ("transfer packets, one at a time, cached key", "transfer packets, one at a time, key kept"),
    ("transfer packets, already verified", "transfer packets verified before"),
    ("shreds with a new Merkle root", "shreds, each the first of its set"),
    ("shreds with a verified Merkle root", "shreds of a set whose root is verified"),
    ("shreds with a verified Merkle root, batched", "the same, hashed together"),
    ("independent transfers, one core", "transfers without common accounts, one core"),
    ("independent transfers, with the bank freeze", "the same with the freeze of 5,000 accounts"),
    ("bank freeze with 5,000 accounts", "the freeze alone"),
    ("transfers above 31 unrooted blocks", "transfers on 31 blocks that are not rooted"),
    ("bank freeze above 31 unrooted blocks", "the freeze on them"),
    ("bank freeze of an empty block", "the freeze of an empty block"),
];

pub(crate) fn json_name(label: &'static str) -> &'static str {
    RELEASED.iter().find(|(reworded, _)| *reworded == label).map_or(label, |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    #[test]
    fn a_reworded_figure_keeps_its_name_in_json() {
        let report = serde_json::json!(crate::report(Duration::from_micros(7), crate::parts::poh()));
        assert_eq!(report["figures"][0]["name"], "one chain");
        assert_eq!(report["figures"][0]["label"], "PoH hash rate");
        assert_eq!(report["calibration"][2]["name"], "calibration: strict verification");
    }
}
