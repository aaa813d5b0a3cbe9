//! Takes the steps of a scenario, and checks its rules four times a slot.

mod commands;
mod diagnosis;
mod ending;
mod operations;

use crate::{
    Action, Broken, Cheating, Check, Life, NO_BROKEN_LOCKOUT, NO_COMMAND_FAILS, NO_NODE_FAILS, NO_TWO_ROOTS, Report,
    Rule, Scenario, Sending, Stage, Step, Verdict,
    always::Always,
    check::SLOTS_MAX,
    client::Client,
    facts::{Facts, Since},
    measures::{Gauge, Period},
    picture::{Picture, Seen},
    rule::{Fact, When},
    runs::Runs,
};
use std::{collections::BTreeSet, time::Duration};
use sundog_faults::{Act, Fault, FaultCommand, Network, Refusal, Timers};
use sundog_reports::telemetry::{
    Glance,
    event::{Code, Event},
};

/// How many slots a rule is waited for that names no time. Forks part nodes for at most 512.
const PATIENCE_SLOTS: u64 = 1_000;
/// If no node's clock gets further for so many slots, slots are counted by time.
const STILL_SLOTS: u32 = 4;

/// Counts slots as the chain does, and by time while the chain stands still or goes back.
#[derive(Default)]
struct Clock {
    slot: u64,
    /// The highest slot that a node was in, and the time and the count then.
    mark: (u64, Duration, u64),
}

impl Clock {
    fn advance(&mut self, chain: u64, now: Duration, slot: Duration) {
        let (highest, since, counted) = self.mark;
        let still = (now - since).saturating_sub(slot * STILL_SLOTS).as_micros() / slot.as_micros();
        let by_time = counted + still as u64;
        if chain <= highest {
            self.slot = by_time;
            return;
        }

        // A chain that has moved since the last look did not stand still, however long ago that look was.
        self.slot = (counted + chain - highest).max(by_time.min(self.slot + 1));
        self.mark = (chain, now, self.slot);
    }
}

struct Run<'a> {
    scenario: &'a Scenario,
    facts: Facts<'a>,
    tell: &'a dyn Fn(u64, &str),
    report: Report,
    clock: Clock,
    faults: Network,
    timers: Timers,
    always: Vec<Always<'a>>,
    /// While there is load: when transfers were last sent.
    loaded: Option<Duration>,
    /// The first event that `says` looks at.
    event: u64,
    /// The nodes as they were before a slow command, until the next look. A restarted node reports older slots at
    /// first, and blocks that it merely replays must not count as new.
    before_command: Option<Vec<Seen>>,
    /// The kinds of event that each node has had in the log since the last action.
    narrated: BTreeSet<(usize, Code)>,
    /// How many nodes there are, without those that later steps add.
    node_count: usize,
    /// By node: whether its failure has been noted.
    failed: Vec<bool>,
    glance: Glance,
    gauge: Gauge,
}

/// Plays a scenario until its end or its first broken rule. `tell` gets each line of the report's log at once.
pub fn play(scenario: &Scenario, stage: &mut dyn Stage, tell: &dyn Fn(u64, &str), period: Period) -> Report {
    let client = Client::new(stage.faucet());
    let clock = Clock {
        slot: 0,
        mark: (stage.first_slot(), Duration::ZERO, 0),
    };
    let of_steps = scenario
        .steps
        .iter()
        .flat_map(|step| step.when.iter().chain(&step.expect));
    let rules = of_steps
        .chain(&scenario.rules.end)
        .chain(&scenario.rules.always)
        .filter(|rule| rule.fact != Fact::Invariant);
    let runs = Runs::new(scenario);
    let facts = Facts {
        picture: Picture::new(scenario.nodes()),
        client,
        stage,
        lagging: BTreeSet::new(),
        runs,
    };
    let mut run = Run {
        scenario,
        facts,
        tell,
        report: Report::default(),
        clock,
        faults: Network::default(),
        timers: Timers::default(),
        always: Vec::new(),
        loaded: None,
        event: 0,
        before_command: None,
        narrated: BTreeSet::new(),
        node_count: scenario.cluster.stakes.len(),
        failed: vec![false; scenario.nodes()],
        glance: Glance::default(),
        gauge: Gauge::default(),
    };
    run.facts.client.pays_both = rules.clone().any(|rule| rule.fact == Fact::ScansConsistent);
    let invariants = [NO_TWO_ROOTS, NO_BROKEN_LOCKOUT, NO_NODE_FAILS];
    let implied = scenario
        .runs_command()
        .then_some(NO_COMMAND_FAILS)
        .into_iter()
        .chain(invariants);
    let rules = rules.map(Rule::to_string).chain(implied.map(str::to_owned));
    run.report.rules = rules
        .map(|rule| Check {
            rule,
            verdict: Verdict::Unchecked,
        })
        .collect();
    let period_ms = match run.all().and_then(|()| run.finish_period(period)) {
        Ok(period_ms) => {
            invariants.iter().for_each(|rule| run.report.note(rule, Verdict::Held));
            period_ms
        }
        Err(broken) => {
            run.report.fail(broken);
            run.gauge.now()
        }
    };
    run.diagnose();
    Report {
        slot: run.clock.slot,
        seconds: run.facts.stage.now().as_secs_f64(),
        transfers: run.facts.client.transfers,
        measures: run.gauge.finish(period_ms),
        ..run.report
    }
}

impl Run<'_> {
    fn all(&mut self) -> Result<(), Broken> {
        let Scenario {
            steps, slots, rules, ..
        } = self.scenario;
        if let Some(what) = self
            .scenario
            .needs_processes()
            .filter(|_| !self.facts.stage.runs_in_real_time())
        {
            return Err(Broken::new(
                "the scenario starts",
                format!("the simulator cannot {what}; use a localnet"),
            ));
        }
        let named = |broken: Broken| {
            if broken.rule == "confirmed" {
                Broken::new("the cluster starts", broken.why)
            } else {
                broken
            }
        };
        self.wait_for(&"confirmed".parse().expect("it is a rule"))
            .map_err(named)?;
        // Transfers are always under way, and a percentile is one of the whole run.
        let (sums, always): (Vec<_>, Vec<_>) = rules
            .always
            .iter()
            .partition(|rule| matches!(rule.fact, Fact::LoadLands { .. } | Fact::RpcBelow(_)));
        let always = always.into_iter().filter(|rule| rule.fact != Fact::Invariant);
        self.always = always
            .map(|rule| Always::new(rule, self.since(), self.scenario.slot()))
            .collect();
        self.loaded = Some(self.facts.stage.now());
        steps.iter().try_for_each(|step| self.step(step))?;
        let last_timer = self.timers.waiting().iter().map(|(end, _)| *end).max();
        self.pass_to(slots.map(u64::from).or(last_timer).unwrap_or_default())?;
        if slots.is_none() {
            self.finish_timed_commands()?;
        }
        (self.loaded, self.event) = (None, 0);
        rules.end.iter().chain(sums).try_for_each(|rule| self.expect(rule))?;
        self.finish_commands()?;
        self.settle_always()?;
        if rules.end.iter().any(|rule| rule.fact == Fact::Recovers) {
            Ok(())
        } else {
            self.check_progress()
        }
    }

    fn step(&mut self, step: &Step) -> Result<(), Broken> {
        self.pass_to(step.at.map_or(0, |at| at.0.into()))?;
        self.pass_to(self.clock.slot + step.after.map_or(0, |after| after.slots(self.scenario.slot())))?;
        step.when.iter().try_for_each(|rule| self.expect(rule))?;
        if let Some((action, narration)) = step.action.as_ref().zip(step.narration()) {
            self.event = self.facts.picture.events;
            self.narrated.clear();
            self.log(narration);
            let began = self.facts.stage.now();
            self.carry_out(action, step.span.map(|span| span.slots(self.scenario.slot())))?;
            self.node_count += usize::from(step.added_node().is_some());

            // A localnet goes on while a command runs. Those slots must not come off the next deadline.
            if self.facts.stage.runs_in_real_time() && self.facts.stage.now() > began + self.scenario.slot() {
                let nodes = self.facts.picture.nodes.clone();
                self.look()?;
                self.before_command = Some(nodes);
            }
        }
        step.expect.iter().try_for_each(|rule| self.expect(rule))
    }

    fn carry_out(&mut self, action: &Action, slots: Option<u64>) -> Result<(), Broken> {
        let refused = |why: Refusal| Broken::new(action, why);
        match action {
            Action::Order(order) => self.act(&order.verb, slots),
            Action::Command(step) => self.command(step, slots),
            Action::Operation(operation) => self.operate(operation, slots),
            Action::Cheat(cheating) => {
                let node = self.facts.best();
                let sent = self
                    .facts
                    .client
                    .cheat(self.facts.stage, node, cheating, self.report.log.len() as u64);
                sent.map(|answer| self.log(answer)).map_err(refused)?;
                match cheating {
                    Cheating::ActivateFeature(activation) if activation.waits() => self.await_gate(activation),
                    _ => Ok(()),
                }
            }
            Action::Sign(how) => {
                if how.nonce && self.facts.client.nonce.is_none() {
                    self.facts
                        .client
                        .open_nonce(self.facts.stage, how.node)
                        .map_err(refused)?;
                    let end = self.clock.slot + PATIENCE_SLOTS;
                    while !self.facts.client.read_nonce(self.facts.stage, how.node) {
                        if self.clock.slot > end {
                            return Err(Broken::new(action, "the nonce account is not confirmed"));
                        }
                        self.look()?;
                    }
                }
                self.facts.client.sign(self.facts.stage, how).map_err(refused)
            }
            Action::Send {
                name,
                node,
                retries,
                skip_preflight,
            } => {
                let how = Sending {
                    retries: *retries,
                    skip_preflight: *skip_preflight,
                };
                self.facts
                    .client
                    .send(self.facts.stage, name, *node, how)
                    .map(|answer| self.log(answer))
                    .map_err(refused)
            }
        }
    }

    fn act(&mut self, verb: &FaultCommand, slots: Option<u64>) -> Result<(), Broken> {
        // Times overlap by chance, and then a node may be as a step wants it already.
        let is_done = matches!(verb, FaultCommand::Act(node, act) if matches!(
            (act, self.facts.stage.life(*node)),
            (Act::Kill | Act::Stop | Act::Pause | Act::Resume | Act::PowerCut { .. }, Life::Down | Life::Failed(_))
                | (Act::Pause, Life::Paused)
                | (Act::Resume, Life::Runs)
        ));
        if is_done {
            return Ok(());
        }
        if !self.scenario.consensus_kind().has_lockouts()
            && let Some(risk) = self.faults.byzantine_risk(verb, &self.scenario.cluster.stakes)
        {
            self.log(format!("warning: {risk}"));
        }
        let before = self.faults.clone();
        let refused = |why| Broken::new(verb, why);
        self.timers
            .set(verb, slots.map(|slots| self.clock.slot + slots))
            .map_err(refused)?;
        self.faults
            .apply(verb, self.failed.len())
            .and_then(|()| self.facts.stage.act(verb))
            .map_err(refused)?;
        if *verb != FaultCommand::Heal || self.faults != before {
            self.gauge.faults_changed();
        }
        match verb {
            // No promise binds beyond a restart of the cluster.
            FaultCommand::HardFork(_) => self.facts.picture.restart(),
            FaultCommand::Act(node, Act::Restart { .. }) => self.failed[*node] = false,
            _ => {}
        }
        self.note_failures()
    }

    fn expect(&mut self, rule: &Rule) -> Result<(), Broken> {
        match rule.fact {
            Fact::Invariant => return self.wait_for(rule),
            Fact::RpcBelow(_) if self.facts.stage.rpc_p99().is_none() => return Ok(()),
            Fact::Recovers => {
                if !self.recover(rule)? {
                    return self.halted(self.scenario.rules.allow_halt, "");
                }
            }
            _ => self.wait_for(rule)?,
        }
        self.report.note(&rule.to_string(), Verdict::Held);
        self.log(format!("passed: {}", rule.narration()));
        Ok(())
    }

    fn wait_for(&mut self, rule: &Rule) -> Result<(), Broken> {
        let (since, lasts) = (self.since(), matches!(rule.when, When::For(_)));
        let slots = match rule.when {
            When::Within(span) => span.slots(self.scenario.slot()),
            When::For(span) => span.slots(self.scenario.slot()).max(1),
            // Waiting would only add quick calls.
            When::Unsaid if matches!(rule.fact, Fact::RpcBelow(_)) => 0,
            When::Unsaid => PATIENCE_SLOTS,
        };
        let mut was_checked = false;
        loop {
            let is_over = self.clock.slot >= since.slot + slots;
            match self.facts.missing_evidence(rule) {
                None => {
                    let (holds, found) = self.facts.holds(rule, &since)?;
                    if holds != lasts || is_over {
                        return if holds { Ok(()) } else { Err(Broken::new(rule, found)) };
                    }
                    was_checked = true;
                }
                Some(_) if !is_over => {}
                Some(why) if !was_checked => return Err(Broken::unchecked(rule, why)),
                Some(_) if lasts => return Ok(()),
                Some(why) => return Err(Broken::new(rule, why)),
            }
            self.look()?;
        }
    }

    fn undo(&mut self, verb: &FaultCommand) -> Result<(), Broken> {
        self.faults.undo(verb, self.failed.len());
        self.facts.stage.undo(verb).map_err(|why| Broken::new(verb, why))
    }

    fn pass_to(&mut self, slot: u64) -> Result<(), Broken> {
        while self.clock.slot < slot {
            self.look()?;
        }
        Ok(())
    }

    /// Lets a moment pass, and does all that goes on beside the steps.
    fn look(&mut self) -> Result<(), Broken> {
        let (slot, before) = (self.scenario.slot(), self.clock.slot);
        self.before_command = None;
        let batch = self.facts.stage.wait(slot / 4)?;
        self.take(batch)?;
        self.clock.advance(self.facts.clock(), self.facts.stage.now(), slot);
        if self.clock.slot > SLOTS_MAX + 2 * PATIENCE_SLOTS {
            return Err(Broken::new(
                "the scenario ends",
                format!("the scenario has run for more than {SLOTS_MAX} slots; shorten its durations"),
            ));
        }
        self.note_failures()?;
        self.follow_commands()?;
        for verb in self.timers.due(self.clock.slot) {
            self.log(format!("ended: {verb}"));
            self.undo(&verb)?;
            self.gauge.faults_changed();
        }
        if self.clock.slot > before {
            self.use_cluster();
        }
        self.check_always()
    }

    fn check_always(&mut self) -> Result<(), Broken> {
        self.always
            .iter_mut()
            .try_for_each(|always| always.check(&mut self.facts, self.clock.slot))
    }

    fn note_failures(&mut self) -> Result<(), Broken> {
        for node in 0..self.failed.len() {
            let life = self.facts.stage.life(node);
            let was_noted = std::mem::replace(&mut self.failed[node], matches!(life, Life::Failed(_)));
            let (Life::Failed(why), false) = (life, was_noted) else {
                continue;
            };
            if ![Fault::FullDisk, Fault::Corrupt, Fault::Foreign]
                .into_iter()
                .any(|fault| self.faults.has(node, fault))
            {
                return Err(Broken::new(NO_NODE_FAILS, format!("node-{node} exited: {why}")));
            }
            self.facts.picture.hear(node, Event::plain(&why));
            self.log(format!("node-{node} exited: {why}"));
        }
        Ok(())
    }

    /// Sends the load that is due, to another node in each slot. What is overdue by more than a second is left out.
    fn use_cluster(&mut self) {
        let (now, best, mut nodes) = (self.facts.stage.now(), self.facts.best(), self.facts.running());
        self.facts.client.follow(self.facts.stage, best);
        let Some((load, last)) = self.scenario.load.as_ref().zip(self.loaded.as_mut()) else {
            return;
        };
        let from = std::mem::replace(last, now).max(now.saturating_sub(self.scenario.slot() + Duration::from_secs(1)));
        let [sent, due] = [from, now].map(|time| (time * load.rate.into()).as_secs() as usize);
        nodes.retain(|node| load.nodes.is_empty() || load.nodes.contains(node));
        if let Some(turn) = (self.clock.slot as usize)
            .checked_rem(nodes.len())
            .filter(|_| due > sent)
        {
            self.facts.client.load(self.facts.stage, nodes[turn], due - sent);
        }
    }

    fn since(&self) -> Since {
        let nodes = self
            .before_command
            .as_ref()
            .unwrap_or(&self.facts.picture.nodes)
            .clone();
        Since {
            slot: self.clock.slot,
            nodes,
            event: self.event,
        }
    }

    fn log(&mut self, line: String) {
        (self.tell)(self.clock.slot, &line);
        self.report.log.push((self.clock.slot, line));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_follow_the_chain_and_go_on_by_time_while_it_stands_still() {
        let mut clock = Clock::default();
        let slots = [(5, 6), (4, 7), (6, 9), (0, 13), (3, 23), (7, 24), (8, 25)].map(|(chain, seconds)| {
            clock.advance(chain, Duration::from_secs(seconds), Duration::from_secs(1));
            clock.slot
        });
        assert_eq!(slots, [5, 5, 6, 6, 16, 17, 18]);
    }

    #[test]
    fn a_slow_chain_is_not_counted_by_time_after_a_long_pause_between_looks() {
        let mut clock = Clock::default();
        clock.advance(42, Duration::from_secs(4), Duration::from_millis(100));
        clock.advance(145, Duration::from_secs(35), Duration::from_millis(100));
        assert_eq!(clock.slot, 145);
    }
}
