//! Checks `getProgramAccounts` scans against a load that pays two accounts the same amount in every transaction.

use crate::{Stage, rule::Finding};
use solana_system_interface::program;
use sundog_types::Pubkey;

/// The balances of the two payees in a scan of a node's finalized accounts. `None` until it shows a payment.
pub(crate) fn balances(stage: &mut dyn Stage, node: usize, payees: &[Pubkey; 2]) -> Option<[u64; 2]> {
    let accounts = stage.scan(node, &program::ID)?;
    let balance = |payee| {
        accounts
            .iter()
            .filter(|(address, _)| *address == payee)
            .map(|(_, lamports)| lamports)
            .sum()
    };
    Some(payees.map(balance)).filter(|balances| *balances != [0, 0])
}

/// Scans each node, and reports the first scan that is wrong.
pub(crate) fn check(stage: &mut dyn Stage, nodes: &[usize], payees: &[Pubkey; 2]) -> Finding {
    let wrong = nodes.iter().find_map(|node| {
        let scanned = balances(stage, *node, payees)?;
        let confirmed = stage.account(*node, &payees[0]).map(|(lamports, _)| lamports);
        Some(format!("a scan of node-{node} {}", flaw(scanned, confirmed)?))
    });
    (
        wrong.is_none(),
        wrong.unwrap_or_else(|| "all scans are consistent".to_owned()),
    )
}

/// Balances only grow, so a finalized scan cannot exceed the `confirmed` balance that was read after it.
fn flaw([first, second]: [u64; 2], confirmed: Option<u64>) -> Option<String> {
    if first != second {
        return Some(format!(
            "shows part of a transaction: its recipients have {first} and {second} lamports"
        ));
    }
    let confirmed = confirmed.filter(|confirmed| *confirmed < first)?;
    Some(format!(
        "shows {first} lamports as finalized, but only {confirmed} are confirmed"
    ))
}
