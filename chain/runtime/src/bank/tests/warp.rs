//! Chains that begin at a later slot than 0, or that jump ahead.

use super::*;
use solana_slot_history::{Check, SlotHistory};
use solana_system_interface::instruction as system;
use sundog_types::Epoch;

const EPOCH: u64 = 128;

/// The first block of a chain that begins at this slot.
fn begun(first_slot: u64) -> Arc<Bank> {
    let mut genesis = localnet(EPOCH);
    genesis.first_slot = first_slot;
    start(&genesis)
}

#[test]
fn the_first_block_is_at_the_warp_slot_and_knows_its_leaders() {
    let zero = begun(0);
    for first in [1, EPOCH, EPOCH + 5, 9 * EPOCH - 1, 3_000_000 * EPOCH + 7] {
        let (bank, epoch) = (begun(first), first / EPOCH);
        assert_eq!(
            (bank.slot().get(), bank.epoch().get(), bank.block_height()),
            (first, epoch, 1)
        );
        assert_eq!((bank.parent_slot(), bank.slot_hashes().len()), (Slot::ZERO, 1));
        assert!(
            bank.is_frozen() && bank.is_blockhash_valid(&bank.last_blockhash()),
            "slot {first}"
        );
        assert_eq!(bank.tick_height(), bank.max_tick_height());
        let last = if epoch == 0 { 1 } else { epoch + 1 };
        assert_eq!(bank.clock().leader_schedule_epoch, last);
        for epoch in epoch..=last {
            let stakes = bank.epoch_stakes(Epoch::new(epoch)).expect("they are fixed");
            assert_eq!(
                Some(stakes.by_node()),
                zero.epoch_stakes(Epoch::new(0)).map(|stakes| stakes.by_node())
            );
        }
        let history: SlotHistory = bank.state.sysvar(&sysvar::slot_history::ID);
        assert_eq!((history.check(first), history.newest()), (Check::Found, first));
        assert!(
            bank.recent
                .statuses()
                .blocks
                .iter()
                .all(|block| history.check(block.slot) == Check::Found),
            "a snapshot of it can be read"
        );
    }
}

#[test]
fn no_time_has_passed_before_the_first_block_and_the_clock_does_not_jump_after_it() {
    for first in [5, EPOCH, 3_000_000 * EPOCH + 100] {
        let bank = begun(first);
        let clock = bank.clock();
        assert_eq!(clock.unix_timestamp, 1_700_000_000);
        // Slots have 400 ms.
        assert_eq!(
            clock.epoch_start_timestamp,
            1_700_000_000 - i64::try_from(first % EPOCH * 2 / 5).unwrap()
        );
        let start = crate::clock::EpochStart {
            slot: first / EPOCH * EPOCH,
            timestamp: clock.epoch_start_timestamp,
            times: &bank.state.slot_times,
        };
        let vote = crate::clock::Sample {
            slot: first + 1,
            timestamp: 1_700_000_001,
            stake: 1,
        };
        assert_eq!(
            crate::clock::estimate(first + 1, [vote].into_iter(), start),
            Some(1_700_000_001)
        );
    }
}

#[test]
fn a_warped_chain_crosses_epochs_lands_transactions_and_is_restored() {
    let genesis = LocalnetGenesis {
        first_slot: 70 * EPOCH - 3,
        ..localnet(EPOCH)
    };
    let store: Arc<dyn Store> = Arc::new(Memory::default());
    let accounts = || Arc::new(RootedAccounts::new(Arc::clone(&store)));
    let mut bank = Bank::genesis_block(
        &genesis.build(&GenesisRules::new(Rules::V3_1)).expect("a genesis"),
        accounts(),
    )
    .expect("it can be run");
    store.commit(&bank.root_batch(), true).expect("memory");
    bank.squash();
    bank.written();
    let restored = Bank::restore(accounts()).expect("it was written");
    assert_eq!((restored.slot(), restored.hash()), (bank.slot(), bank.hash()));
    for restarted in [false, true] {
        bank = if restarted { Arc::clone(&restored) } else { bank };
        let mut tip = Arc::clone(&bank);
        for number in 0..6 {
            let mut child = next(&tip);
            let pay = system::transfer(&FAUCET, &address(100), 1_000_000 + number);
            run(&mut child, unsigned(&[pay], &FAUCET, tip.last_blockhash())).expect("it lands");
            tip = finish(child);
        }
        assert_eq!((tip.epoch().get(), tip.balance(&address(100))), (70, 6_000_015));
        let history: svm_stake::stake_history::StakeHistory = tip.state.sysvar(&sysvar::stake_history::ID);
        let epochs: Vec<u64> = history.iter().map(|(epoch, _)| *epoch).collect();
        assert_eq!(epochs, [69, 0], "as in Agave, nothing is said of the epochs between");
        assert!(tip.epoch_stakes(Epoch::new(71)).is_some());
    }
}

#[test]
fn a_block_that_skips_whole_epochs_leaves_no_hole_in_the_leader_schedule() {
    let zero = start(&LocalnetGenesis {
        leaders_ahead: Some(128),
        ..localnet(32)
    });
    for epoch in 1..=4 {
        let bank = Bank::child(&zero, Slot::new(32 * epoch + 5), NODE);
        let fixed = (epoch..12).filter(|due| bank.epoch_stakes(Epoch::new(*due)).is_some());
        assert_eq!(Vec::from_iter(fixed), Vec::from_iter(epoch..=epoch + 4));
    }
}
