//! Cheats as scenario steps, in the simulator.

use sundog_scenario::{Period, Scenario, Stage as _};
use sundog_sim::SimStage;
use sundog_types::Pubkey;

const TARGET: Pubkey = Pubkey::new_from_array([7; 32]);

fn scenario(seed: u64) -> Scenario {
    let step = |deed: &str| format!("[[step]]\nafter = '6 slots'\ndo = '{deed}'\n");
    let set = format!("set-account {TARGET} --lamports 5000000000 --data 0aff");
    let steps = [
        "partition 0,1 2",
        &set,
        "heal",
        "kill 2",
        "time-travel --epoch 9000",
        "restart 2",
        "add",
        "pause-clock",
    ];
    let text = format!(
        "title = 'cheats'\n[cluster]\nslots-per-epoch = 32\n[sim]\nseed = {seed}\n{}expect = 'cheat is finalized on node-3'\n\
         [[step]]\nexpect = 'cheat is finalized on node-2'",
        steps.map(step).concat()
    );
    text.parse().expect("a scenario")
}

#[test]
fn cheats_reach_every_node_through_faults_and_replay_from_the_seed() {
    let histories = [1, 2, 1].map(|seed| {
        let scenario = scenario(seed);
        let mut stage = SimStage::new(&scenario);
        let report = stage.play(&scenario, &|_, _| {}, Period::Scenario);
        assert_eq!(report.broken, None, "seed {seed}");
        for node in 0..4 {
            assert_eq!(
                stage.account(node, &TARGET),
                Some((5_000_000_000, vec![10, 255])),
                "node {node}"
            );
            let bank = &stage.world.hosts[node]
                .observed
                .view
                .as_ref()
                .expect("it runs")
                .finalized;
            assert!(bank.clock().epoch >= 9_000 && bank.epoch().get() < 9, "node {node}");
        }
        report.history
    });
    assert!(histories[0] == histories[2] && histories[0] != histories[1]);
}

#[test]
fn a_step_that_cheats_on_a_sysvar_fails_the_run() {
    let text = "title = 'a'\n[[step]]\ndo = 'set-account SysvarRent111111111111111111111111111111111 --lamports 0'";
    let scenario: Scenario = text.parse().expect("a scenario");
    let broken = SimStage::new(&scenario)
        .play(&scenario, &|_, _| {}, Period::Scenario)
        .broken
        .expect("it is refused");
    assert!(broken.why.contains("consensus depends on"), "{}", broken.why);
}
