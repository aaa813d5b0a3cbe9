//! The providers' fee estimates, on blocks with known prices.

use crate::fake::{Fake, base64, key};
use serde_json::{Value, json};
use solana_message::{Message, MessageHeader, VersionedMessage, compiled_instruction::CompiledInstruction};
use solana_sdk_ids::{compute_budget, vote};
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{
    Pubkey, Signature, Slot,
    executed::{ExecutedTransaction, StatusMeta},
};

const HELIUS: &str = "getPriorityFeeEstimate";
const QUICKNODE: &str = "qn_estimatePriorityFees";
const TRITON: &str = "getRecentPrioritizationFees";

/// Writes `key(account)` through one instruction, and requests 200,000 compute units.
fn executed(account: u8, program: Pubkey, price: u64) -> ExecutedTransaction {
    let empty_vote = [&[2][..], &[0; 44]].concat();
    let data = if program == vote::ID {
        empty_vote
    } else {
        [&[3][..], &price.to_le_bytes()].concat()
    };
    let message = Message {
        header: MessageHeader {
            num_required_signatures: 1,
            num_readonly_unsigned_accounts: 1,
            ..Default::default()
        },
        account_keys: vec![key(account), program],
        instructions: vec![CompiledInstruction {
            program_id_index: 1,
            accounts: vec![],
            data,
        }],
        ..Message::default()
    };
    let (signatures, message) = (vec![Signature::default()], VersionedMessage::Legacy(message));
    let meta = StatusMeta {
        fee: 5_000 + price / 5,
        ..StatusMeta::default()
    };
    ExecutedTransaction {
        transaction: VersionedTransaction { signatures, message },
        meta,
    }
}

/// Five confirmed blocks with a vote each. `key(1)` is cheap, and `key(2)` is contested in the newest one.
fn market() -> Fake {
    let mut fake = Fake::default();
    for (_, block) in fake.blocks.values_mut() {
        block.transactions = vec![executed(7, vote::ID, 0)];
    }
    let offers = [
        (160, 1, 100),
        (160, 1, 200),
        (161, 1, 300),
        (161, 2, 40_000),
        (161, 2, 60_000),
        (163, 2, 999_999),
    ];
    for (slot, account, price) in offers {
        let (_, block) = fake.blocks.get_mut(&Slot::new(slot)).expect("a block");
        block.transactions.push(executed(account, compute_budget::ID, price));
    }
    fake
}

#[test]
fn without_a_percentile_each_block_has_the_lowest_price_that_landed_for_the_accounts() {
    let newest = |keys: &[String]| market().result(TRITON, json!([keys]))[4].clone();
    assert_eq!(newest(&[]), json!({ "slot": 161, "prioritizationFee": 300 }));
    assert_eq!(newest(&[key(2).to_string()])["prioritizationFee"], 40_000);
}

#[test]
fn an_unreadable_block_fails_an_estimate_instead_of_lowering_it() {
    let fake = Fake {
        corrupt: Some(Slot::new(161)),
        ..market()
    };
    let keys = [key(2).to_string()];
    for (method, params) in [
        (TRITON, json!([keys])),
        (HELIUS, json!([{ "accountKeys": keys }])),
        (QUICKNODE, json!([{ "api_version": 2 }])),
    ] {
        assert_eq!(fake.error(method, params)["code"], -32_603, "{method}");
    }
}

#[test]
fn helius_gives_the_higher_of_the_global_and_the_local_percentile() {
    let cases = [
        (1, json!({}), 300.0),
        (2, json!({}), 300.0),
        (2, json!({"evaluateEmptySlotAsZero": false}), 50_000.0),
        (
            2,
            json!({"evaluateEmptySlotAsZero": false, "recommended": true}),
            50_000.0,
        ),
        (1, json!({"recommended": true}), 10_000.0),
        (1, json!({"lookbackSlots": 1}), 40_000.0),
        (9, json!({"includeVote": true}), 50.0),
        (1, json!({"priorityLevel": "VeryHigh"}), 56_000.0),
        (1, json!({"priorityLevel": "UNSAFE_MAX"}), 60_000.0),
        (1, json!({"priorityLevel": "Default"}), 300.0),
    ];
    for (account, mut options, expected) in cases {
        let by_keys = market().result(
            HELIUS,
            json!([{"accountKeys": [key(account).to_string()], "options": options}]),
        );
        assert_eq!(by_keys, json!({"priorityFeeEstimate": expected}), "{options}");

        options["transactionEncoding"] = "base64".into();
        let transaction = base64(&executed(account, key(8), 0).transaction);
        assert_eq!(
            market().result(HELIUS, json!([{"transaction": transaction, "options": options}])),
            by_keys
        );
    }

    let all = market().result(HELIUS, json!([{"options": {"includeAllPriorityFeeLevels": true}}]));
    let levels = json!({"min": 1e2, "low": 2e2, "medium": 3e2, "high": 4e4, "veryHigh": 5.6e4, "unsafeMax": 6e4});
    assert_eq!(all, json!({"priorityFeeLevels": levels}));
}

#[test]
fn helius_describes_each_sample_on_request() {
    let (contested, idle) = (key(2).to_string(), key(9).to_string());
    let ask = |details: bool| {
        let options = json!({"includeDetails": details, "recommended": true, "evaluateEmptySlotAsZero": false});
        market().result(HELIUS, json!([{"accountKeys": [contested, idle], "options": options}]))
    };
    assert_eq!(ask(false), json!({"priorityFeeEstimate": 5e4}));
    assert_eq!(ask(true)["priorityFeeEstimate"], 5e4);

    let details: Vec<(String, Value)> =
        serde_json::from_value(ask(true)["priorityFeeEstimateDetails"].take()).expect("pairs");
    assert!(details.is_sorted_by(|a, b| a.0 > b.0));
    let details = Value::from_iter(details);
    let levels = json!({"min": 4e4, "low": 4.5e4, "medium": 5e4, "high": 5.5e4, "veryHigh": 5.9e4, "unsafeMax": 6e4});
    assert_eq!(
        details[&contested],
        json!({"estimates": levels, "mean": 5e4, "stdev": 14_142.0, "skew": null, "count": 2})
    );
    assert_eq!([&details["Global"]["count"], &details[&idle]["count"]], [5, 0]);
    assert!(details[&idle]["mean"].is_null() && details[&idle]["stdev"].is_null());
}

#[test]
fn quicknode_takes_named_parameters_and_samples_an_account_or_a_program() {
    let all = market().result(QUICKNODE, Value::Null);
    let levels = ["low", "medium", "high", "extreme"].map(|level| all["per_compute_unit"][level].clone());
    assert_eq!(levels, [200, 300, 40_000, 52_000]);
    assert_eq!(
        all["per_compute_unit"]["percentiles"]
            .as_object()
            .expect("an object")
            .len(),
        21
    );
    assert_eq!(all["per_transaction"]["percentiles"]["50"], 300 * 200_000);
    assert_eq!([&all["context"]["slot"], &all["recommended"]], [161, 44_000]);

    let median = |params| market().result(QUICKNODE, params)["per_compute_unit"]["medium"].take();
    assert_eq!(median(json!({"account": key(1).to_string(), "api_version": 2})), 200);
    assert_eq!(median(json!({"account": compute_budget::ID.to_string()})), 300);
    assert_eq!(median(json!({"account": key(9).to_string()})), 0);
    assert_eq!(median(json!([{"last_n_blocks": 1}])), 40_000);
}

#[test]
fn triton_gives_each_blocks_percentile_in_its_own_form_and_in_orcas() {
    let (accounts, blocks) = (
        [key(2).to_string()],
        [(156, 0), (157, 0), (158, 0), (160, 150), (161, 50_000)],
    );
    let expected = Value::from_iter(blocks.map(|(slot, price)| json!({"slot": slot, "prioritizationFee": price})));
    assert_eq!(
        market().result(TRITON, json!([accounts, {"percentile": 5_000}])),
        expected
    );
    assert_eq!(
        market().result(
            TRITON,
            json!([{"lockedWritableAccounts": accounts, "percentile": 5_000}])
        ),
        expected
    );
}

#[test]
fn a_wrong_fee_query_is_refused_with_its_cause() {
    let options = |options: Value| json!([{ "options": options }]);
    let cases = [
        (
            HELIUS,
            options(json!({"recommended": true, "lookbackSlots": 5})),
            "recommended cannot be used",
        ),
        (HELIUS, options(json!({"lookbackSlots": 151})), "between 1 and 150"),
        (HELIUS, options(json!({"priorityLevel": "Urgent"})), "must be Min, Low"),
        (HELIUS, options(json!({"level": "High"})), "unknown field `level`"),
        (HELIUS, json!([{"transaction": "1", "accountKeys": []}]), "cannot both"),
        (HELIUS, json!([{"transaction": "1"}]), "failed to deserialize"),
        (
            HELIUS,
            json!([{"accountKeys": vec![key(1).to_string(); 501]}]),
            "max 500",
        ),
        (QUICKNODE, json!({"last_n_blocks": 0}), "between 1 and 100"),
        (QUICKNODE, json!({"api_version": 3}), "1 or 2"),
        (TRITON, json!([[], {"percentile": 10_001}]), "between 1 and 10000"),
        (TRITON, json!([[], {"percentil": 50}]), "Expected from 0 to 1"),
    ];
    for (method, params, expected) in cases {
        let error = market().error(method, params);
        assert!(
            error["code"] == -32_602 && error["message"].to_string().contains(expected),
            "{error}"
        );
    }
}
