//! Cheats on a map of accounts.

use super::*;
use crate::clock::{LEDGER_CLOCK, Offset, Pace};
use proptest::prelude::*;
use solana_account::AccountSharedData;
use solana_clock::Clock;
use solana_epoch_schedule::EpochSchedule;
use solana_keypair::Keypair;
use solana_sdk_ids::{address_lookup_table, stake, sysvar, vote};
use std::time::Duration;
use sundog_types::{Hash, transaction::fits_size_limit};

const A: Pubkey = Pubkey::new_from_array([10; 32]);
const B: Pubkey = Pubkey::new_from_array([11; 32]);
const IDENTITY: Pubkey = Pubkey::new_from_array([12; 32]);
const NOW: i64 = 1_800_000_000;

struct Accounts(Writes);

impl State for Accounts {
    fn account(&self, address: &Pubkey) -> Option<AccountSharedData> {
        self.0.get(address).cloned().map(Into::into)
    }

    fn minimum_balance(&self, bytes: usize) -> u64 {
        (128 + bytes as u64) * 6_960
    }

    fn capitalization(&self) -> u64 {
        self.0.values().map(|account| account.lamports).sum()
    }

    fn is_reserved(&self, address: &Pubkey) -> bool {
        *address == IDENTITY
    }

    fn pace(&self) -> Pace {
        Pace {
            slot: Duration::from_millis(400),
            schedule: EpochSchedule::custom(1_000, 1_000, false),
        }
    }
}

impl Accounts {
    fn new() -> Self {
        let clock = Clock {
            slot: 50,
            unix_timestamp: NOW,
            epoch_start_timestamp: NOW - 20,
            ..Clock::default()
        };
        let data = bincode::serialize(&clock).unwrap();
        Self(
            [(
                sysvar::clock::ID,
                Account {
                    lamports: 1,
                    data,
                    owner: sysvar::ID,
                    ..Account::default()
                },
            )]
            .into(),
        )
    }

    fn land(&mut self, payload: &Payload) -> Result<(), Refusal> {
        self.0.extend(plan(self, payload)?);
        self.0.retain(|_, account| account.lamports > 0);
        Ok(())
    }

    fn apply(&mut self, cheat: Cheat) -> Result<(), Refusal> {
        self.land(&Payload::Apply(vec![cheat]))
    }

    fn clock(&self) -> Clock {
        bincode::deserialize(&self.0[&sysvar::clock::ID].data).unwrap()
    }
}

fn set(address: Pubkey, lamports: Option<u64>, data: Option<&[u8]>, owner: Option<Pubkey>) -> Cheat {
    let change = AccountChange {
        lamports,
        data: data.map(<[u8]>::to_vec),
        owner,
        ..AccountChange::default()
    };
    Cheat::SetAccount { address, change }
}

fn import(address: Pubkey, lamports: u64) -> Cheat {
    Cheat::Import {
        address,
        account: Account {
            lamports,
            ..new_account()
        }
        .into(),
    }
}

#[test]
fn fields_that_are_left_out_stay_and_zero_lamports_remove_the_account() {
    let mut state = Accounts::new();
    state.apply(set(A, None, Some(b"unfunded"), None)).unwrap();
    assert_eq!(state.0.len(), 1);
    state.apply(set(A, Some(5), Some(b"data"), Some(B))).unwrap();
    state.apply(set(A, Some(7), None, None)).unwrap();
    assert_eq!(
        state.0[&A],
        Account {
            lamports: 7,
            data: b"data".to_vec(),
            owner: B,
            ..new_account()
        }
    );
    state.apply(set(A, Some(0), None, None)).unwrap();
    assert_eq!(state.account(&A), None);
}

#[test]
fn a_refused_cheat_cancels_those_beside_it() {
    let state = Accounts::new();
    let large = vec![0; ACCOUNT_BYTES_MAX + 1];
    for (cheat, refusal) in [
        (set(IDENTITY, Some(1), None, None), Refusal::Protected(IDENTITY)),
        (set(PROGRAM, Some(1), None, None), Refusal::Protected(PROGRAM)),
        (set(LEDGER_CLOCK, Some(1), None, None), Refusal::Protected(LEDGER_CLOCK)),
        (
            set(sysvar::clock::ID, None, None, Some(B)),
            Refusal::Protected(sysvar::clock::ID),
        ),
        (
            Cheat::ResetAccount(sysvar::clock::ID),
            Refusal::Protected(sysvar::clock::ID),
        ),
        (set(B, Some(1), None, Some(vote::ID)), Refusal::Protected(B)),
        (set(B, Some(1), None, Some(stake::ID)), Refusal::Protected(B)),
        (set(B, Some(u64::MAX), None, None), Refusal::Supply),
        (set(B, Some(1), Some(&large), None), Refusal::AccountTooLarge(B)),
        (
            Cheat::SetProgramAuthority {
                program: B,
                authority: None,
            },
            Refusal::NotUpgradeable(B),
        ),
        (Cheat::TimeTravel(Destination::Epoch(u64::MAX)), Refusal::TooFar),
        (Cheat::TimeTravel(Destination::Timestamp(i64::MAX)), Refusal::TooFar),
    ] {
        assert_eq!(
            plan(&state, &Payload::Apply(vec![set(A, Some(1), None, None), cheat])),
            Err(refusal)
        );
    }
}

#[test]
fn an_import_never_overwrites_a_local_or_closed_account_until_it_is_reset() {
    let mut state = Accounts::new();
    let mut lamports_after = |cheat| {
        state.apply(cheat).unwrap();
        state.apply(import(A, 9)).unwrap();
        state.account(&A).map(|account| account.lamports())
    };
    assert_eq!(lamports_after(set(A, Some(5), None, None)), Some(5));
    assert_eq!(lamports_after(set(A, Some(0), None, None)), None);
    assert_eq!(lamports_after(Cheat::ResetAccount(A)), Some(9));
}

#[test]
fn the_largest_account_is_staged_in_transactions_that_fit_and_appears_only_when_all_have_landed() {
    let data: Vec<u8> = (0..ACCOUNT_BYTES_MAX).map(|at| (at % 251) as u8).collect();
    let (parts, finish) = Payload::of(vec![set(A, Some(1), Some(&data), None)], 7).unwrap();
    let authority = Keypair::new_from_array([1; 32]);
    assert!(
        [&parts[0], &finish]
            .iter()
            .all(|payload| fits_size_limit(&payload.sign(&authority, Hash::default(), 0)))
    );
    let mut state = Accounts::new();
    state
        .0
        .extend(parts[1..].iter().flat_map(|part| plan(&Accounts::new(), part).unwrap()));
    assert_eq!(state.land(&finish), Err(Refusal::Incomplete));
    assert_eq!(check(&state, &finish), Err(Refusal::Incomplete));
    state
        .land(&Payload::Stage {
            sender: 7,
            index: 0,
            bytes: vec![0; 3_840],
        })
        .unwrap();
    assert_eq!(state.land(&finish), Err(Refusal::Incomplete));
    state.land(&parts[0]).unwrap();
    assert!(finish.is_staged(&state));
    state.land(&finish).unwrap();
    assert!(!finish.is_staged(&state));
    assert!(state.0[&A].data == data && state.0.len() == 2);

    assert_eq!(
        Payload::of(vec![set(A, None, Some(&data), None); 2], 7),
        Err(Refusal::TooLarge)
    );
    assert_eq!(
        state.land(&Payload::Stage {
            sender: 7,
            index: u16::MAX,
            bytes: vec![0]
        }),
        Err(Refusal::TooLarge)
    );
}

#[test]
fn data_for_a_new_address_is_stored_with_the_rent_exempt_minimum() {
    let mut state = Accounts::new();
    let put = |change| Cheat::PutAccount { address: A, change };
    state.apply(put(AccountChange::default())).unwrap();
    assert_eq!(state.account(&A), None);
    for data in [vec![1, 2], vec![3; 50]] {
        state
            .apply(put(AccountChange {
                data: Some(data.clone()),
                ..AccountChange::default()
            }))
            .unwrap();
        assert_eq!(
            (&state.0[&A].data, state.0[&A].lamports),
            (&data, state.minimum_balance(2))
        );
    }
}

#[test]
fn large_cheats_are_compressed_if_that_helps_and_a_frame_beyond_the_limit_is_refused() {
    let noise = |length: usize| -> Vec<u8> {
        (0..length as u32 / 32)
            .flat_map(|block| sha2::Sha256::digest(block.to_le_bytes()))
            .collect()
    };
    let padded = [noise(8_000), vec![0; 1 << 20]].concat();
    for (data, part_count) in [(vec![0; 1 << 20], 0), (padded, 3), (noise(1 << 20), 274)] {
        let (parts, last) = Payload::compressed(vec![set(A, Some(1), Some(&data), None)], 7).unwrap();
        assert_eq!(parts.len(), part_count);
        let mut state = Accounts::new();
        parts.iter().for_each(|part| state.land(part).unwrap());
        assert_eq!(check(&state, &last), Ok(()));
        state.land(&last).unwrap();
        assert!(state.0[&A].data == data && state.0.len() == 2);
    }
    let bomb = zstd::bulk::compress(&vec![0; CHEATS_BYTES_MAX + 1], 1).unwrap();
    assert_eq!(
        Accounts::new().land(&Payload::ApplyCompressed(bomb)),
        Err(Refusal::Incomplete)
    );
}

#[test]
fn slot_epoch_and_time_travel_together_and_never_back() {
    let mut state = Accounts::new();
    let mut after = |cheat| {
        state.apply(cheat).unwrap();
        let Clock {
            slot,
            epoch,
            unix_timestamp,
            epoch_start_timestamp,
            ..
        } = state.clock();
        (slot, epoch, unix_timestamp - NOW, epoch_start_timestamp - NOW)
    };
    assert_eq!(after(Cheat::TimeTravel(Destination::Slot(150))), (150, 0, 40, -20));
    assert_eq!(after(Cheat::TimeTravel(Destination::Epoch(2))), (2_000, 2, 780, 780));
    assert_eq!(
        after(Cheat::TimeTravel(Destination::Timestamp(NOW + 1_380))),
        (3_500, 3, 1_380, 1_180)
    );
    assert_eq!(after(Cheat::TimeTravel(Destination::Slot(5))), (3_500, 3, 1_380, 1_180));
}

#[test]
fn a_held_time_stands_at_the_destination_and_then_goes_on_from_there() {
    let mut state = Accounts::new();
    state.0.insert(crate::TIMELINE, crate::Timeline::default().to_account());
    let shown_after = |state: &Accounts| {
        let held = Offset::read(&state.0[&LEDGER_CLOCK]).unwrap();
        [0, 1, 2, 3, 4].map(|seconds| {
            let offset = Offset {
                ledger: Clock {
                    unix_timestamp: NOW + seconds,
                    ..held.ledger
                },
                ..held
            };
            offset
                .show_on(Some(&crate::Timeline::default()), &state.clock(), &state.pace())
                .unix_timestamp
                - NOW
        })
    };
    state
        .apply(Cheat::TimeTravel(Destination::Timestamp(NOW + 60)))
        .unwrap();
    state.apply(Cheat::HoldTime { until: NOW + 2 }).unwrap();
    assert_eq!(shown_after(&state), [60, 60, 60, 61, 62]);
    state
        .apply(Cheat::TimeTravel(Destination::Timestamp(NOW + 61)))
        .unwrap();
    assert_eq!(
        shown_after(&state),
        [61, 62, 63, 64, 65],
        "travel during a hold is exact"
    );
    state.apply(Cheat::HoldTime { until: i64::MAX }).unwrap();
    assert_eq!(shown_after(&state), [61, 61, 61, 61, 62]);
    state
        .apply(Cheat::SetClock {
            slot: 0,
            timestamp: NOW - 9,
        })
        .unwrap();
    state.apply(Cheat::HoldTime { until: i64::MIN }).unwrap();
    assert_eq!(shown_after(&state), [-9, -8, -7, -6, -5]);
}

#[test]
fn a_paused_clock_keeps_its_timestamp_and_resumes_from_it() {
    let mut state = Accounts::new();
    let pass = |state: &mut Accounts, seconds: i64| {
        let mut offset = Offset::read(&state.0[&LEDGER_CLOCK]).unwrap();
        offset.ledger.unix_timestamp += seconds;
        state.0.insert(LEDGER_CLOCK, offset.to_account());
        offset.show(&state.clock(), &state.pace()).unix_timestamp - NOW
    };
    state.apply(Cheat::PauseClock).unwrap();
    assert_eq!(pass(&mut state, 100), 0);
    state.apply(Cheat::TimeTravel(Destination::Timestamp(NOW + 7))).unwrap();
    assert_eq!(pass(&mut state, 100), 7);
    state.apply(Cheat::ResumeClock).unwrap();
    assert_eq!(pass(&mut state, 3), 10);
}

#[test]
fn a_program_is_written_in_parts_and_reset_with_its_data() {
    let mut state = Accounts::new();
    let write = |offset, bytes: &[u8], authority| Cheat::WriteProgram {
        program: A,
        offset,
        bytes: bytes.to_vec(),
        authority,
    };
    state.apply(write(2, b"cd", Some(B))).unwrap();
    state.apply(write(0, b"ab", None)).unwrap();
    let address = program::data_address(&state.0[&A]).unwrap();
    assert_eq!(state.0[&address].data[12..], [&[1][..], B.as_ref(), b"abcd"].concat());
    state
        .apply(Cheat::SetProgramAuthority {
            program: A,
            authority: None,
        })
        .unwrap();
    assert_eq!(state.0[&address].data[12..45], [0; 33]);
    assert_eq!(
        state.apply(write(u64::MAX, b"x", None)),
        Err(Refusal::AccountTooLarge(address))
    );
    state.apply(Cheat::ResetAccount(A)).unwrap();
    assert_eq!(state.0.len(), 1);
}

#[test]
fn a_table_or_program_from_a_longer_chain_is_backdated() {
    let mut state = Accounts::new();
    let loader = solana_sdk_ids::bpf_loader_upgradeable::ID;
    for (owner, tag, at) in [(address_lookup_table::ID, 1, 12), (loader, 3, 4)] {
        for (slot, stored) in [(49_u64, 49_u64), (50, 0), (400_000_000, 0)] {
            let mut data = [0; 56];
            data[0] = tag;
            data[at..at + 8].copy_from_slice(&slot.to_le_bytes());
            state.apply(set(A, Some(1), Some(&data), Some(owner))).unwrap();
            assert_eq!(state.0[&A].data[at..at + 8], stored.to_le_bytes());
        }
    }
}

#[test]
fn a_token_account_gets_the_extensions_of_its_mint_and_wrapped_sol_its_lamports() {
    let mut state = Accounts::new();
    let with_fee_and_hook = [&[0; 165][..], &[1], &[1, 0, 2, 0, 9, 9], &[14, 0, 0, 0]].concat();
    state
        .apply(set(B, Some(1), Some(&with_fee_and_hook), Some(token::TOKEN_2022)))
        .unwrap();
    let mut account = |mint, program, change| {
        state
            .apply(Cheat::SetTokenAccount {
                owner: A,
                mint,
                program,
                change,
            })
            .unwrap();
        state.0[&token::associated_address(&A, &mint, &program)].clone()
    };
    let amount = TokenChange {
        amount: Some(5),
        ..TokenChange::default()
    };
    let extended = account(B, token::TOKEN_2022, amount.clone());
    assert_eq!(
        extended.data[165..],
        [2, 2, 0, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 15, 0, 1, 0, 0]
    );
    assert_eq!(token::mint_of(&extended), Some(B));
    let frozen = account(
        B,
        token::TOKEN_2022,
        TokenChange {
            state: Some(2),
            ..TokenChange::default()
        },
    );
    assert_eq!((frozen.data[64], frozen.data[108]), (5, 2));
    let wrapped = account(
        Pubkey::from_str_const("So11111111111111111111111111111111111111112"),
        token::TOKEN,
        amount,
    );
    assert_eq!(
        (wrapped.lamports, wrapped.data.len(), wrapped.data[109]),
        (2_039_285, 165, 1)
    );
}

#[test]
fn token_accounts_keep_the_bytes_that_ledgers_hold_whatever_the_order_of_the_mints_extensions() {
    let layouts: [(u8, &[u8]); 4] = [
        (1, &[2, 0, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0]),
        (9, &[13, 0, 0, 0, 7, 0, 0, 0]),
        (14, &[15, 0, 1, 0, 0]),
        (26, &[27, 0, 0, 0]),
    ];
    for subset in 0..16 {
        let chosen: Vec<_> = (0..4)
            .filter(|bit| subset >> bit & 1 == 1)
            .map(|bit| layouts[bit])
            .collect();
        let unknown_extension = [200, 0, 1, 0, 9];
        let mut mint = [&[0; 165][..], &[1], &unknown_extension].concat();
        mint.extend(chosen.iter().rev().flat_map(|(kind, _)| [*kind, 0, 0, 0]));
        let mut state = Accounts::new();
        state
            .apply(set(B, Some(1), Some(&mint), Some(token::TOKEN_2022)))
            .unwrap();
        let change = TokenChange {
            amount: Some(5),
            delegate: Some(Some(B)),
            delegated_amount: Some(3),
            close_authority: Some(Some(A)),
            state: None,
        };
        state
            .apply(Cheat::SetTokenAccount {
                owner: A,
                mint: B,
                program: token::TOKEN_2022,
                change,
            })
            .unwrap();

        let some = [1, 0, 0, 0];
        let mut expected = [
            B.as_ref(),
            A.as_ref(),
            &5_u64.to_le_bytes(),
            &some,
            B.as_ref(),
            &[1],
            &[0; 12],
        ]
        .concat();
        expected.extend([&3_u64.to_le_bytes()[..], &some, A.as_ref()].concat());
        expected.extend((subset > 0).then_some(2));
        expected.extend(chosen.iter().flat_map(|(_, bytes)| *bytes));
        assert_eq!(
            state.0[&token::associated_address(&A, &B, &token::TOKEN_2022)].data,
            expected,
            "{chosen:?}"
        );
    }
}

#[test]
fn the_encoding_that_ledgers_hold_does_not_change() {
    let token = TokenChange {
        amount: Some(1),
        delegate: Some(None),
        ..TokenChange::default()
    };
    let cheats = vec![
        set(A, Some(1), Some(b"x"), Some(B)),
        Cheat::SetTokenAccount {
            owner: A,
            mint: B,
            program: A,
            change: token,
        },
        Cheat::TimeTravel(Destination::Epoch(3)),
        Cheat::PauseClock,
        Cheat::ResumeClock,
        Cheat::ResetAccount(A),
        Cheat::WriteProgram {
            program: A,
            offset: 2,
            bytes: vec![3],
            authority: Some(B),
        },
        Cheat::SetProgramAuthority {
            program: A,
            authority: None,
        },
        import(A, 4),
    ];
    let transaction = Payload::Apply(cheats).sign(&Keypair::new_from_array([1; 32]), Hash::default(), 5);
    assert_eq!(
        transaction.message.hash().to_string(),
        "BUdNGszztDJ2U7PZVXEUMcP189yt3D3sHibeMbhc8L7k"
    );
}

proptest! {
    #[test]
    fn a_payload_survives_a_round_trip_and_no_damage_to_it_panics(
        data in prop::collection::vec(any::<u8>(), 0..64),
        damage in prop::collection::vec((0..500_usize, any::<u8>()), 1..4),
    ) {
        let payload = Payload::Apply(vec![
            set(A, Some(1), Some(&data), Some(token::TOKEN_2022)),
            Cheat::SetTokenAccount { owner: B, mint: A, program: token::TOKEN_2022, change: TokenChange::default() },
            Cheat::WriteProgram { program: B, offset: 0, bytes: data, authority: None },
            Cheat::TimeTravel(Destination::Slot(99)),
            Cheat::SetClock { slot: 120, timestamp: 5 },
            Cheat::CatchUp { slot: 130, timestamp: NOW },
            Cheat::ResetNetwork { remove: vec![A] },
        ]);
        let signed = payload.sign(&Keypair::new_from_array([1; 32]), Hash::default(), 0);
        let mut bytes = signed.message.instructions()[0].data.clone();
        prop_assert_eq!(Payload::read(&bytes), Some(payload));
        prop_assert_eq!(Payload::read(&bytes[..damage[0].0 % bytes.len()]), None);
        for (at, byte) in damage {
            let at = at % bytes.len();
            bytes[at] = byte;
        }
        prop_assert!(plan(&Accounts::new(), &Payload::ApplyCompressed(bytes.clone())).is_err());
        if let Some(Ok(writes)) = Payload::read(&bytes).map(|damaged| plan(&Accounts::new(), &damaged)) {
            prop_assert!(!writes.contains_key(&IDENTITY));
        }
    }
}

impl Accounts {
    /// Funds an address as a transaction does, after a fork has failed to ask its source about it.
    fn fund_offline(&mut self, address: Pubkey, account: Account) {
        self.apply(Cheat::AssumeAbsent(address)).unwrap();
        self.0.insert(address, account);
    }
}

#[test]
fn an_import_adds_the_sources_account_to_a_provisional_one_exactly_once() {
    let mut accounts = Accounts::new();
    accounts.fund_offline(
        A,
        Account {
            lamports: 1,
            ..Account::default()
        },
    );
    let mint = Account {
        lamports: 100,
        data: vec![7; 82],
        owner: B,
        ..Account::default()
    };
    for _ in 0..2 {
        accounts
            .apply(Cheat::Import {
                address: A,
                account: mint.clone().into(),
            })
            .unwrap();
        accounts.apply(Cheat::AssumeAbsent(A)).unwrap();
        assert_eq!(
            accounts.0[&A],
            Account {
                lamports: 101,
                ..mint.clone()
            }
        );
        assert!(!provisional::is_provisional(&accounts, &A));
    }
}

#[test]
fn a_balance_that_a_cheat_set_offline_replaces_the_sources_and_keeps_its_data() {
    let mut accounts = Accounts::new();
    accounts.apply(Cheat::AssumeAbsent(A)).unwrap();
    let change = AccountChange {
        lamports: Some(5),
        ..AccountChange::default()
    };
    accounts.apply(Cheat::PutAccount { address: A, change }).unwrap();

    let mint = Account {
        lamports: 100,
        data: vec![7; 82],
        owner: B,
        ..Account::default()
    };
    accounts
        .apply(Cheat::Import {
            address: A,
            account: mint.clone().into(),
        })
        .unwrap();
    assert_eq!(accounts.0[&A], Account { lamports: 5, ..mint });
}

#[test]
fn an_account_that_was_initialized_offline_keeps_its_state_and_gains_a_wallets_balance() {
    let created = Account {
        lamports: 1,
        data: vec![1],
        owner: B,
        ..Account::default()
    };
    for (source_owner, lamports) in [(Pubkey::default(), 101), (B, 1)] {
        let mut accounts = Accounts::new();
        accounts.fund_offline(A, created.clone());
        let account = Account {
            lamports: 100,
            owner: source_owner,
            ..Account::default()
        }
        .into();
        accounts.apply(Cheat::Import { address: A, account }).unwrap();
        assert_eq!(
            accounts.0[&A],
            Account {
                lamports,
                ..created.clone()
            }
        );
    }
}

#[test]
fn an_account_stops_being_provisional_when_it_is_confirmed_reset_or_overwritten() {
    let whole = Cheat::SetAccount {
        address: A,
        change: Account {
            lamports: 9,
            ..Account::default()
        }
        .into(),
    };
    for cheat in [Cheat::ConfirmAbsent(A), Cheat::ResetAccount(A), whole] {
        let mut accounts = Accounts::new();
        accounts.fund_offline(
            A,
            Account {
                lamports: 1,
                ..Account::default()
            },
        );
        assert!(provisional::is_provisional(&accounts, &A));
        accounts.apply(cheat.clone()).unwrap();
        assert!(!provisional::is_provisional(&accounts, &A), "{cheat:?}");
    }
}

#[test]
fn a_mint_is_created_and_then_keeps_what_a_change_leaves_out() {
    let mut state = Accounts::new();
    let mut set_mint = |mint, program, change| {
        let result = state.apply(Cheat::SetMint { mint, program, change });
        result.map(|()| state.0[&mint].clone())
    };
    let plain = MintChange {
        decimals: Some(6),
        mint_authority: Some(Some(B)),
        ..MintChange::default()
    };
    let created = set_mint(A, Some(token::TOKEN_2022), plain.clone()).unwrap();
    assert_eq!((created.data.len(), created.lamports), (82, (128 + 82) * 6_960));

    let confidential = |change| MintChange {
        supply: Some(9),
        confidential: Some(change),
        ..MintChange::default()
    };
    let audited = confidential(ConfidentialMintChange {
        auditor: Some(Some([7; 32])),
        ..Default::default()
    });
    let extended = set_mint(A, None, audited.clone()).unwrap();
    assert_eq!(
        extended.data[..46],
        [&[1, 0, 0, 0], B.as_ref(), &9_u64.to_le_bytes(), &[6, 1]].concat()
    );
    assert_eq!(
        extended.data[165..],
        [&[1, 4, 0, 65, 0][..], &[0; 32], &[1], &[7; 32]].concat()
    );
    assert_eq!(extended.lamports, (128 + 235) * 6_960);

    let manual = confidential(ConfidentialMintChange {
        approves_new_accounts: Some(false),
        ..Default::default()
    });
    assert_eq!(
        set_mint(A, None, manual).unwrap().data[202..],
        [&[0][..], &[7; 32]].concat()
    );

    let other = Refusal::OtherTokenProgram {
        mint: A,
        owner: token::TOKEN_2022,
    };
    assert_eq!(set_mint(A, Some(token::TOKEN), plain.clone()), Err(other));
    assert_eq!(set_mint(B, None, audited), Err(Refusal::NeedsToken2022));
    assert_eq!(
        set_mint(B, Some(A), plain),
        Err(Refusal::NoTokenProgram { mint: B, owner: A })
    );
}
