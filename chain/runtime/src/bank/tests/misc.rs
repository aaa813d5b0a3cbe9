//! Fees, rent and durable nonces, against Agave's vectors.

use super::*;
use crate::svm::FastTransfer;
use solana_nonce::{
    state::{Data, DurableNonce, State},
    versions::Versions,
};
use solana_sdk_ids::system_program;
use solana_system_interface::instruction as system;
use solana_transaction_error::TransactionError;

#[test]
fn limits_and_fees_are_the_reference_ones() {
    let bank = start(&localnet(8_192));
    let file = vectors("misc.json");
    for case in file["fees"]["cases"].as_array().unwrap() {
        let bytes = BASE64_STANDARD.decode(case["message"].as_str().unwrap()).unwrap();
        let message: Message = bincode::deserialize(&bytes).unwrap();
        let at = case["name"].as_str().unwrap();
        let expected = &case["agave"];
        match bank.quote(&VersionedMessage::Legacy(message)) {
            Ok(quote) => {
                assert_eq!(
                    u64::from(quote.compute_unit_limit),
                    expected["compute_unit_limit"].as_u64().unwrap(),
                    "{at}"
                );
                assert_eq!(
                    quote.compute_unit_price,
                    expected["compute_unit_price"].as_u64().unwrap(),
                    "{at}"
                );
                assert_eq!(
                    u64::from(quote.heap_bytes),
                    expected["heap_bytes"].as_u64().unwrap(),
                    "{at}"
                );
                assert_eq!(
                    u64::from(quote.loaded_bytes_max),
                    expected["loaded_accounts_bytes"].as_u64().unwrap(),
                    "{at}"
                );
                assert_eq!(quote.base_fee, expected["signature_fee"].as_u64().unwrap(), "{at}");
                assert_eq!(
                    quote.priority_fee,
                    expected["prioritization_fee"].as_u64().unwrap(),
                    "{at}"
                );
            }
            Err(error) => assert_eq!(format!("{error:?}"), expected["error"].as_str().unwrap(), "{at}"),
        }
    }
}

#[test]
fn rent_minimums_are_the_reference_ones() {
    for case in vectors("misc.json")["rent"].as_array().unwrap() {
        let bytes = BASE64_STANDARD.decode(case["bincode"].as_str().unwrap()).unwrap();
        let rent: Rent = bincode::deserialize(&bytes).unwrap();
        for pair in case["minimum_balance"].as_array().unwrap() {
            let length = pair[0].as_u64().unwrap() as usize;
            assert_eq!(
                rent.minimum_balance(length),
                pair[1].as_u64().unwrap(),
                "{}: {length}",
                case["name"]
            );
        }
    }
}

#[test]
fn durable_nonces_are_the_reference_ones() {
    for case in vectors("misc.json")["durable_nonces"].as_array().unwrap() {
        let nonce = DurableNonce::from_blockhash(&Hash::new_from_array(base58(&case["blockhash"])));
        assert_eq!(*nonce.as_hash(), Hash::new_from_array(base58(&case["durable_nonce"])));
        let price = case["lamports_per_signature"].as_u64().unwrap();
        let data = Data::new(Pubkey::from(base58(&case["authority"])), nonce, price);
        let bytes = bincode::serialize(&Versions::new(State::Initialized(data))).unwrap();
        assert_eq!(BASE64_STANDARD.encode(bytes), case["account_data"].as_str().unwrap());
    }
}

#[test]
fn a_leader_leaves_out_what_would_make_its_block_invalid() {
    let parent = start(&localnet(128));
    let mut bank = next(&parent);
    let space = 10 << 20;
    let lamports = bank.rent_minimum(space);
    let create = |number: u8| {
        let to = address(100 + number);
        let instruction = system::create_account(&FAUCET, &to, lamports, space as u64, &system_program::ID);
        unsigned(&[instruction], &FAUCET, parent.last_blockhash())
    };
    let all: Vec<_> = (0..11).map(create).collect();
    let fits = bank.fits(&Vec::from_iter(&all));
    assert_eq!(
        fits,
        [[true; 9].as_slice(), &[false; 2]].concat(),
        "100 MB hold nine accounts of 10 MiB"
    );
    for (transaction, fits) in all.into_iter().zip(fits) {
        run(&mut bank, transaction).expect("it can be executed");
        assert_eq!(bank.overfull().is_none(), fits);
    }
    assert_eq!(
        bank.overfull(),
        Some(&TransactionError::WouldExceedAccountDataBlockLimit)
    );
}

#[test]
fn a_transfer_costs_no_more_than_was_reserved_for_it_even_if_the_receiver_is_large() {
    let parent = start(&localnet(128));
    let mut bank = next(&parent);
    let (to, space) = (address(100), 10 << 20);
    let lamports = bank.rent_minimum(space);
    let create = system::create_account(&FAUCET, &to, lamports, space as u64, &system_program::ID);
    run(&mut bank, unsigned(&[create], &FAUCET, parent.last_blockhash())).expect("it is created");
    let transfer = unsigned(&[system::transfer(&FAUCET, &to, 5)], &FAUCET, parent.last_blockhash());
    let reserved = FastTransfer::read(&transfer, &bank.state.features)
        .expect("it looks plain")
        .cost_max(&transfer);
    let cost = bank.execute(&[transfer]).costs()[0].expect("it can be part of the block");
    assert!(
        cost.loaded_accounts >= 2_560 && cost.units() <= reserved.units(),
        "{cost:?} {reserved:?}"
    );
}
