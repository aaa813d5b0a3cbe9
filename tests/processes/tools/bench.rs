//! The benchmarks that start localnets. What they count is checked, and never how fast anything is.

use crate::support::run;
use serde_json::Value;

fn bench(line: &str) -> Value {
    let ended = run(&format!("bench --json {line}")
        .split(' ')
        .map(str::to_owned)
        .collect::<Vec<_>>());
    assert!(ended.status.success(), "{}", ended.stderr);
    serde_json::from_str(&ended.stdout).expect("JSON")
}

#[test]
fn all_of_a_mixed_load_is_confirmed_and_the_metrics_tell_its_stages() {
    let report = bench("tps --load mixed --by rpc --rate 60 --seconds 1");
    // A busy machine may hold the sender back.
    let sent = report["sent"]
        .as_u64()
        .filter(|sent| (3..=60).contains(sent))
        .expect("one of each kind at least");
    assert_eq!(
        ["accepted", "confirmed", "failed"].map(|count| report[count].clone()),
        [sent, sent, 0]
    );
    // A node publishes a block's last stage when it confirms the block, which may be after the node that was asked.
    assert_eq!(
        [0, 1, 2].map(|at| report["stages"][at]["stage"].clone()),
        ["check", "queue", "execute"]
    );
}

#[test]
fn all_of_a_realistic_load_passes_preflight_and_is_confirmed() {
    let report = bench("tps --load realistic --payers 8 --by preflight --rate 60 --seconds 1");
    let sent = report["sent"]
        .as_u64()
        .filter(|sent| *sent > 0)
        .expect("some were sent");
    assert_eq!(
        ["accepted", "confirmed", "failed"].map(|count| report[count].clone()),
        [sent, sent, 0]
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn all_of_a_heavy_load_is_confirmed_and_counted_in_compute_units() {
    let report = bench("tps --load heavy --validators 1 --payers 8 --by rpc --rate 18 --seconds 1");
    let sent = report["sent"]
        .as_u64()
        .filter(|sent| *sent > 0)
        .expect("some were sent");
    assert_eq!(
        ["confirmed", "failed", "validators"].map(|count| report[count].clone()),
        [sent, 0, 1]
    );
    for rate in ["confirmed_units_per_second", "limit_units_per_second"] {
        assert!(report[rate].as_f64() > Some(0.0), "{rate}: {report}");
    }
}

#[test]
fn the_cost_of_an_empty_slot_is_reported_by_thread() {
    let report = bench("slot --slot-ms 100 --warm-up 0 --seconds 4");
    for count in ["blocks", "cpu_us", "verification_us", "allocations"] {
        assert!(report[count].as_f64() > Some(0.0), "{count}: {report}");
    }
    let has_thread = |name| {
        report["threads"]
            .as_array()
            .expect("a list")
            .iter()
            .any(|thread| thread["name"] == name)
    };
    assert_eq!(
        ["node", "work", "storage"].map(has_thread),
        [cfg!(target_os = "linux"); 3]
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn the_cost_of_a_slot_is_reported_for_each_cluster_size_with_its_slope_and_floor() {
    let report = bench("slot --validators 2,4 --slot-ms 200 --warm-up 1 --seconds 4");
    for (row, validators) in [(&report["sizes"][0], 2), (&report["sizes"][1], 4)] {
        assert_eq!(row["validators"], validators);
        for figure in ["blocks", "slots", "cpu_us", "fec_sets", "allocations", "received_bytes"] {
            assert!(row[figure].as_f64() > Some(0.0), "{figure}: {row}");
        }
    }
    assert!(
        report["slope"].is_f64() && report["floor"]["signatures_us"].as_f64() > Some(0.0),
        "{report}"
    );
}

#[test]
fn a_node_starts_on_a_grown_ledger_and_finds_what_is_in_it() {
    let sizes = bench("growth --accounts 10000");
    assert_eq!([&sizes[0]["accounts"], &sizes[0]["blocks"]], [10_000, 20]);
}

#[test]
fn the_simulated_network_confirms_every_transfer_in_each_cell() {
    let rows = bench("network --on sim --delay 0,80 --loss 5 --rate 20 --seconds 2");
    for (row, delay_ms) in rows.as_array().expect("a list").iter().zip([0, 80]) {
        assert_eq!(
            ["delay_ms", "sent", "unconfirmed"].map(|count| row[count].clone()),
            [delay_ms, 40, 0]
        );
    }
    assert!(
        rows[1]["latency_ms_p50"].as_u64() > rows[0]["latency_ms_p50"].as_u64(),
        "{rows}"
    );
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn loss_between_distant_nodes_costs_no_slot_and_next_to_no_repair() {
    for cell in ["--delay 80 --loss 1", "--delay 150 --loss 15"] {
        for protocol in ["", " --alpenglow"] {
            for row in bench(&format!("network --on quic,sim {cell} --seconds 12{protocol}"))
                .as_array()
                .expect("a list")
            {
                let count = |name: &str| row[name].as_u64().expect(name);
                assert!(
                    count("slots") > 0 && count("slots_skipped") == 0 && count("unconfirmed") == 0,
                    "{row}"
                );
                // A congestion controller that holds shreds back causes thousands of requests.
                assert!(count("repair_requests") <= 200, "{row}");
            }
        }
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn every_case_of_the_api_gets_the_right_response() {
    let report = bench("api --accounts 1000");
    let rows = report["rows"].as_array().expect("rows");
    let unmeasured = rows
        .iter()
        .filter(|row| !row["outcomes"][0]["cost"]["cpu_ms"].is_number());
    assert_eq!(
        Vec::from_iter(unmeasured.map(|row| &row["case"])),
        [
            "export to PostgreSQL, per 1,000 transactions",
            "export to NATS, per 1,000 transactions"
        ]
    );
}
