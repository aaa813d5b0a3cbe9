//! How nodes, groups of nodes and stakes are written on the command line.

use crate::genesis::{LAMPORTS_PER_SOL, lamports};
use std::net::{IpAddr, Ipv4Addr};

/// A node: `2`, or `node-2` as `status` prints it.
pub fn node(text: &str) -> Result<usize, String> {
    let name = text.trim().to_ascii_lowercase();
    let number = name.strip_prefix("node").map_or(name.as_str(), |number| number.trim_start_matches(['-', '_', ' ']));
    number.parse().map_err(|_| format!("`{text}` is not a node; give its number or its name, such as 2 or node-2"))
}

/// An address of this machine.
pub fn host(text: &str) -> Result<IpAddr, String> {
    match text.trim() {
        "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
        other => other.parse().map_err(|_| "it is not an IP address; give one such as 127.0.0.1 or 0.0.0.0".into()),
    }
}

/// A number of shreds, also as `10_000`.
pub fn shreds(text: &str) -> Result<u64, String> {
    let number = text.trim().replace('_', "").parse();
    number.map_err(|_| "it is not a number of shreds; give one such as 10000, or none for that".to_owned())
}

/// Groups of nodes: `0,1 2`, with or without spaces after the commas, or `0,1 | 2`, as `status` prints them.
pub fn groups(words: &[String]) -> Result<Vec<Vec<usize>>, String> {
    let text = words.join(" ");
    let closed = text.split(',').map(str::trim).collect::<Vec<_>>().join(",");
    let groups = closed.split(|c: char| c.is_whitespace() || "|/;".contains(c));
    let group = |group: &str| group.split(',').filter(|part| !part.is_empty()).map(node).collect::<Result<Vec<_>, _>>();
    let groups = groups.map(group).collect::<Result<Vec<_>, _>>()?;
    Ok(groups.into_iter().filter(|group| !group.is_empty()).collect())
}

/// Stakes in SOL: `1000,600`, with or without spaces, also as `1_000` or `1000 SOL`.
pub fn stakes(words: &[String]) -> Result<Vec<u64>, String> {
    let text = words.join(" ");
    let parts = text.split(|c: char| c.is_whitespace() || ",;".contains(c));
    let parts = parts.filter(|part| !part.is_empty() && !part.eq_ignore_ascii_case("sol"));
    parts.map(stake).collect()
}

fn stake(text: &str) -> Result<u64, String> {
    let lamports = lamports(text)?;
    if lamports == 0 {
        return Err(
            "every validator needs at least 1 SOL; `sundog localnet add` adds a node without stake. Thousands are written 1000 or 1_000"
                .to_owned(),
        );
    }
    if !lamports.is_multiple_of(LAMPORTS_PER_SOL) {
        return Err(format!(
            "`{text}` is not a whole number of SOL, as the stakes of a localnet must be; only their ratio matters: 3,2 does what 1.5,1 would"
        ));
    }
    Ok(lamports / LAMPORTS_PER_SOL)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn a_node_is_its_number_or_its_name() {
        for text in ["2", "node-2", "Node-2", "node2", "node 2", " 2 "] {
            assert_eq!(node(text), Ok(2), "{text}");
        }
        for text in ["", "node", "two", "-2", "2.0", "note-2", "2,1"] {
            assert!(node(text).is_err_and(|why| why.contains("as 2 or node-2")), "{text}");
        }
    }

    #[test]
    fn groups_are_parted_by_blanks_and_their_nodes_by_commas_however_they_are_spaced() {
        for text in ["0,1 2", "0, 1 2", "0 ,1 2", "0,1, 2,", "node-0,node-1 node-2", "0,1 | 2", "0,1/2", "0,1;2"] {
            let expected = if text == "0,1, 2," { vec![vec![0, 1, 2]] } else { vec![vec![0, 1], vec![2]] };
            assert_eq!(groups(&words(text)), Ok(expected), "{text}");
        }
        assert_eq!(groups(&["0, 1 2".to_owned()]), Ok(vec![vec![0, 1], vec![2]]), "in quotes");
        assert!(groups(&words("0,x 2")).is_err_and(|why| why.contains("`x` is not a node")));
    }

    #[test]
    fn stakes_are_taken_as_people_write_them() {
        for text in ["1000,600", "1000, 600", "1000 600", "1_000;600", "1000 SOL, 600 sol", "1000.0,600,"] {
            assert_eq!(stakes(&words(text)), Ok(vec![1_000, 600]), "{text}");
        }
        for (text, says) in [
            ("1.5,1", "3,2 does what 1.5,1 would"),
            ("1,000", "Thousands are written 1000 or 1_000"),
            ("0", "`sundog localnet add`"),
            ("much", "`much` is not an amount of SOL"),
            ("-5", "`-5` is not an amount of SOL"),
            ("99999999999999999999", "more SOL than"),
        ] {
            assert!(stakes(&words(text)).is_err_and(|why| why.contains(says)), "{text}: {:?}", stakes(&words(text)));
        }
    }
}
