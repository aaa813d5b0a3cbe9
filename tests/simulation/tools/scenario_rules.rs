//! Every scenario rule can fail. An unchecked rule does not hold, and a halt does not pass.

use solana_keypair::Keypair;
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_faults::{FaultCommand, Refusal};
use sundog_reports::telemetry::{Batch, NoteKind};
use sundog_scenario::{
    Broken, Level, Life, NO_BROKEN_LOCKOUT, NO_HALT, NO_NODE_FAILS, NO_TWO_ROOTS, Period, RECOVERS, Report, Scenario,
    Sending, Stage, Verdict,
};
use sundog_sim::SimStage;
use sundog_types::{Hash, Pubkey, Signature};

/// Something that correct simulated nodes never show.
#[derive(Clone, Copy, PartialEq)]
enum Defect {
    None,
    SlowRpc,
    Crash,
    /// Every block is reported as a child of slot 1.
    Siblings,
    /// The same, and every vote roots its block.
    RootedSiblings,
    TornScan,
    UnconfirmedScan,
    /// Blocks are confirmed but never finalized, as on an overloaded machine.
    NoRoots,
    /// The stage claims to be a localnet.
    RealTime,
    /// The same, and the cluster goes on for 30 slots while a command runs.
    SlowCommands,
}

/// The simulator, seen through a defect.
struct Defective(SimStage, Defect);

impl Stage for Defective {
    fn wait(&mut self, time: Duration) -> Result<Batch, Broken> {
        let mut batch = self.0.wait(time)?;
        for note in &mut batch.notes {
            match (&mut note.what, self.1) {
                (NoteKind::Block { parent, .. }, Defect::Siblings | Defect::RootedSiblings) => {
                    parent.0 = parent.0.min(1)
                }
                (NoteKind::Vote(vote), Defect::RootedSiblings) => {
                    vote.root = vote.block.0;
                    vote.tower.clear();
                }
                (NoteKind::State(state), Defect::NoRoots) => state.finalized = 0,
                _ => {}
            }
        }
        Ok(batch)
    }
    fn runs_in_real_time(&self) -> bool {
        matches!(self.1, Defect::RealTime | Defect::SlowCommands)
    }
    fn life(&self, node: usize) -> Life {
        if self.1 == Defect::Crash {
            Life::Failed("a panic".to_owned())
        } else {
            self.0.life(node)
        }
    }
    fn rpc_p99(&self) -> Option<Duration> {
        (self.1 == Defect::SlowRpc).then_some(Duration::from_millis(200))
    }
    fn scan(&mut self, node: usize, owner: &Pubkey) -> Option<Vec<(Pubkey, u64)>> {
        let mut accounts = self.0.scan(node, owner)?;
        for (index, (_, lamports)) in (0..).zip(&mut accounts) {
            *lamports += match self.1 {
                Defect::TornScan => index,
                Defect::UnconfirmedScan => 1 << 40,
                _ => 0,
            };
        }
        Some(accounts)
    }
    fn now(&self) -> Duration {
        self.0.now()
    }
    fn act(&mut self, verb: &FaultCommand) -> Result<(), Refusal> {
        if self.1 == Defect::SlowCommands {
            self.0.world.run_until(Duration::from_secs(3), |_| false);
        }
        self.0.act(verb)
    }
    fn undo(&mut self, verb: &FaultCommand) -> Result<(), Refusal> {
        self.0.undo(verb)
    }
    fn recover(&mut self) -> Option<Result<bool, Broken>> {
        self.0.recover()
    }
    fn count(&mut self, node: usize, metric: &str, label: Option<&str>) -> Option<u64> {
        self.0.count(node, metric, label)
    }
    fn faucet(&self) -> Keypair {
        self.0.faucet()
    }
    fn blockhash(&mut self, node: usize) -> Option<(Hash, u64)> {
        self.0.blockhash(node)
    }
    fn height(&mut self, node: usize) -> Option<u64> {
        self.0.height(node)
    }
    fn account(&mut self, node: usize, address: &Pubkey) -> Option<(u64, Vec<u8>)> {
        self.0.account(node, address)
    }
    fn statuses(&mut self, node: usize, signatures: &[Signature]) -> Option<Vec<Option<Level>>> {
        self.0.statuses(node, signatures)
    }
    fn send(&mut self, node: usize, transaction: &VersionedTransaction, how: Sending) -> Result<(), Refusal> {
        self.0.send(node, transaction, how)
    }
}

fn play(file: &str, defect: Defect) -> Report {
    let scenario: Scenario = file.parse().expect(file);
    sundog_scenario::play(
        &scenario,
        &mut Defective(SimStage::new(&scenario), defect),
        &|_, _| {},
        Period::Scenario,
    )
}

/// Asserts that `rule` breaks under `key` in a file that starts with `setup`, and returns the reason.
fn breaks(setup: &str, key: &str, rule: &str, defect: Defect) -> String {
    let report = play(&format!("{setup}\nrules.{key} = [\"{rule}\"]"), defect);
    let broken = report.broken.expect(rule);
    assert_eq!(broken.rule, rule, "{broken}");
    broken.why
}

#[test]
fn rules_about_progress_fail_in_a_stalled_cluster() {
    let setup = "load.rate = 20\nstep = [{ do = 'kill 0' }, { after = '4 slots', do = 'send rent 1' }]";
    for rule in [
        "confirmed within 8 slots",
        "finalized within 48 slots",
        "a new block is confirmed within 8 slots",
        "a new block is finalized within 48 slots",
        "node-0 votes within 8 slots",
        "node-0 makes a block within 16 slots",
        "rent is confirmed within 16 slots",
        "rent is finalized within 48 slots",
        "rent is paid once within 16 slots",
        "all accepted transfers land or are refused within 16 slots",
        "all accepted transfers land or expire within 16 slots",
    ] {
        breaks(setup, "end", rule, Defect::None);
    }
}

#[test]
fn a_cluster_that_confirms_but_does_not_finalize_does_not_pass() {
    let file = "slots = 136\ncluster.nodes = 1";
    let broken = play(file, Defect::NoRoots).broken.expect("nothing is finalized");
    assert!(
        broken.rule == NO_HALT && broken.why.contains("nothing was finalized after slot 0"),
        "{broken}"
    );
}

#[test]
fn a_short_run_on_a_localnet_waits_for_its_first_root() {
    let file = "slots = 4\ncluster.nodes = 1";
    let [simulated, real] = [Defect::None, Defect::RealTime].map(|defect| play(file, defect));
    assert!(
        simulated.slot < 32 && real.slot >= 32 && real.broken.is_none(),
        "{simulated:?} {real:?}"
    );
}

#[test]
fn a_deadline_on_a_localnet_starts_when_its_command_has_ended() {
    let file = "cluster.nodes = 1\nstep = [{ do = 'heal', expect = 'node-0 is down within 8 slots' }]";
    let [quick, slow] = [Defect::RealTime, Defect::SlowCommands].map(|defect| play(file, defect));
    assert!(
        slow.broken.is_some() && slow.slot >= quick.slot + 29,
        "{quick:?} {slow:?}"
    );
}

#[test]
fn a_lagging_node_is_as_far_behind_when_the_leaders_are_slow() {
    let file = "cluster.nodes = 1\nstep = [{ do = 'add', expect = 'confirmed on node-1' }, { do = 'pace 0 50' }, \
                { do = 'lag 1 16', expect = 'node-1 is 14 slots behind within 24 slots' }]";
    assert_eq!(play(file, Defect::None).broken, None);
}

#[test]
fn rules_about_trouble_fail_in_a_healthy_cluster() {
    let setup = "cluster.stakes = [1000, 1]\nstep = [{ do = 'sign unsent --nonce' }, { do = 'send rent' }]";
    for rule in [
        "nothing is confirmed for 4 slots",
        "nothing is finalized for 48 slots",
        "node-1 is leader within 4 slots",
        "node-1 leads next within 4 slots",
        "a node is down within 4 slots",
        "a node is 3 slots behind within 4 slots",
        "node-1 does not vote for 4 slots",
        "a node says 'dead' within 4 slots",
        "a node reports dead_slot within 4 slots",
        "a node reports lost_tower within 4 slots",
        "a node counts dead_blocks within 4 slots",
        "no node counts votes for 4 slots",
        "there are 2 forks within 4 slots",
        "a node last voted for a duplicate within 4 slots",
        "a node builds on a duplicate within 4 slots",
        "a duplicate is finalized within 40 slots",
        "unsent is processed within 4 slots",
        "rent is refused within 4 slots",
        "rent is expired within 4 slots",
        "rent is paid twice within 8 slots",
        "the nonce advanced once within 4 slots",
    ] {
        breaks(setup, "end", rule, Defect::None);
    }
}

#[test]
fn rules_that_correct_nodes_always_keep_fail_on_a_defective_stage() {
    for (rule, defect, reason) in [
        (NO_TWO_ROOTS, Defect::RootedSiblings, "another fork"),
        (NO_BROKEN_LOCKOUT, Defect::Siblings, "another fork"),
        (NO_NODE_FAILS, Defect::Crash, "a panic"),
        ("rpc p99 < 200 ms", Defect::SlowRpc, "200 ms"),
        (
            "account scans are consistent",
            Defect::TornScan,
            "part of a transaction",
        ),
        ("account scans are consistent", Defect::UnconfirmedScan, "are confirmed"),
    ] {
        let why = breaks("slots = 48\ncluster.nodes = 1\nload.rate = 10", "always", rule, defect);
        assert!(why.contains(reason), "{rule}: {why}");
    }
}

#[test]
fn an_always_rule_is_checked_early_in_a_run_after_a_short_one_and_during_recovery() {
    for (setup, rule) in [
        (
            "step = [{ at = 'slot 10', do = 'kill 0', for = '40 slots' }]",
            "confirmed within 16 slots",
        ),
        ("step = [{ do = 'kill 0' }]", "finalized within 8 slots"),
        ("step = [{ do = 'kill 2' }]", "no node is down"),
        ("step = [{ at = 'slot 4', do = 'kill 2' }]", "no node is down"),
        (
            "rules.end = ['the cluster recovers']",
            "node-1 makes a block within 2 slots",
        ),
    ] {
        breaks(setup, "always", rule, Defect::None);
    }
    let often = "rules.always = ['confirmed within 4 slots', 'finalized within 8 slots']";
    for setup in ["slots = 4", "rules.end = ['the cluster recovers']"] {
        let report = play(&format!("{setup}\n{often}"), Defect::None);
        assert_eq!(report.count(Verdict::Held), report.rules.len(), "{report:?}");
    }
}

#[test]
fn a_rule_does_not_hold_for_lack_of_data() {
    let setup = "load.rate = 5\nstep = [{ do = 'kill 2' }, { do = 'send rent' }]";
    for (key, rule, reason) in [
        ("end", "rent is not confirmed on node-2 for 4 slots", "never checked"),
        ("end", "node-2 does not count votes within 4 slots", "never checked"),
        ("always", "node-2 does not count votes", "never checked"),
        ("always", "account scans are consistent", "never checked"),
        (
            "always",
            "no node counts gossip_dropped walclock",
            "no such counter or label",
        ),
    ] {
        let why = breaks(setup, key, rule, Defect::None);
        assert!(why.contains(reason), "{rule}: {why}");
    }
}

#[test]
fn a_run_that_ends_halted_fails_unless_its_file_allows_or_asserts_that() {
    let run = |node, rules| play(&format!("step = [{{ do = 'kill {node}' }}]\n{rules}"), Defect::None);
    assert_eq!(run(0, "").broken.expect("a halt").rule, NO_HALT);
    for rules in [
        "rules.allow-halt = true",
        "rules.end = ['nothing is finalized for 8 slots']",
    ] {
        for (node, halts) in [(0, true), (2, false)] {
            let report = run(node, rules);
            assert_eq!(
                (report.has_allowed_halt(), report.broken),
                (halts, None),
                "kill {node}, {rules}"
            );
        }
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_cluster_split_in_half_by_a_duplicate_block_has_not_recovered() {
    let setup = "step = [{ at = 'slot 8', do = 'equivocate 0 --to 1,2' }, { after = '60 slots', do = 'heal' }]";
    assert!(breaks(setup, "end", RECOVERS, Defect::None).contains("halted"));
    let report = play(
        &format!("{setup}\nrules = {{ allow-halt = true, end = ['{RECOVERS}'] }}"),
        Defect::None,
    );
    assert_eq!(
        (report.has_allowed_halt(), report.rules[0].verdict, report.broken),
        (true, Verdict::Unchecked, None)
    );
}

#[test]
fn a_rolling_restart_starts_with_the_nodes_that_are_down_and_then_takes_the_smallest_first() {
    for protocol in ["tower", "alpenglow"] {
        let file = format!(
            "cluster.stakes = [520, 500, 510, 530]
             step = [{{ do = 'kill 3' }}, {{ after = '8 slots', do = 'restart --rolling' }}]
             rules = {{ protocol = '{protocol}', always = ['confirmed within 24 slots'] }}"
        );
        let report = play(&file, Defect::None);
        assert_eq!(report.broken, None);

        let restarts = Vec::from_iter(report.log.iter().filter(|(_, line)| line.starts_with("restarting")));
        let order = Vec::from_iter(
            restarts
                .iter()
                .map(|(_, line)| line.trim_start_matches("restarting node-")),
        );
        assert_eq!(order, ["3", "1", "2", "0"]);
        assert!(restarts.is_sorted_by(|(earlier, _), (later, _)| earlier < later));
    }
}

#[test]
fn stop_and_start_without_a_node_apply_to_the_whole_cluster() {
    let file = "cluster.nodes = 2
        step = [
            { do = 'stop' },
            { when = 'node-0 is down within 1 slot', expect = 'node-1 is down within 1 slot' },
            { do = 'start', expect = 'a new block is confirmed' },
        ]";
    assert_eq!(play(file, Defect::None).broken, None);
}
