//! Two executions of one transaction are compared.

use crate::chain::*;
use sundog_debug::report::Divergence;
use sundog_runtime::Bank;
use sundog_types::Slot;

fn causes(divergence: &Divergence) -> Vec<String> {
    let causes = divergence.accounts.iter().filter(|account| account.is_cause);
    causes
        .map(|account| format!("{} {}", account.address, account.change))
        .collect()
}

#[test]
fn a_failure_after_preflight_names_the_line_and_the_account_but_not_the_fee_payer() {
    let mut chain = Chain::new();
    chain.run(&[call(DEPOSIT, 100)]);
    let late = [chain.transaction(&[through(ROUTER, call(WITHDRAW, 70))])];
    assert_eq!(chain.bank.would_succeed(&late), [Some(true)]);
    let mut chain = chain.next_slot();
    assert!(chain.run(&[call(WITHDRAW, 60)]).divergence.is_none());

    let divergence = chain.send(&late[0]).divergence.unwrap();
    assert_eq!(
        divergence.summary,
        "it passed preflight on slot 1, and then failed in slot 2"
    );
    assert_eq!(line(&divergence.place), "if amount > *self.balance {");
    assert_eq!(causes(&divergence), [format!("{BALANCE} data at byte 0: 0x64 -> 0x28")]);
    assert_eq!(divergence.accounts[1].address, PAYER.to_string());
}

#[test]
fn a_deadline_that_passed_on_one_fork_is_blamed_on_the_clock() {
    let mut chain = Chain::new();
    let transaction = chain.transaction(&[call(CHECK_DEADLINE, 3)]);
    chain.send(&transaction);
    chain.bank = Bank::child(&chain.bank.parent().unwrap(), Slot::new(4), LEADER);

    let divergence = chain.send(&transaction).divergence.unwrap();
    assert_eq!(
        divergence.summary,
        "it succeeded in slot 1 on another fork, but failed in slot 4"
    );
    assert_eq!(line(&divergence.place), "if sdk::slot() > last_slot {");
    assert!(
        matches!(&causes(&divergence)[..], [clock] if clock.starts_with("SysvarC1ock") && clock.contains("-> slot 4"))
    );
    assert!(chain.explain(&transaction.signatures[0], Some(1)).failure.is_none());
}
