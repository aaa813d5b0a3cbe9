//! Exports the inputs of each honest node as text, for the comparison with Agave
//! (tests/fixtures/vectors/README.md#tower-histories).

use super::{checker::HaltCause, config::VotesConfig, draw::split_scenario, world::VotesWorld};
use solana_signer::Signer as _;
use std::{fmt::Write as _, path::Path};
use sundog_tower::{Block, Effect, Input, VoterState};
use sundog_types::Now;

/// What one host was told, and what it voted for.
#[derive(Default)]
pub(super) struct Transcript {
    text: String,
    last_input: Now,
}

impl VotesWorld {
    /// Notes that a host has started from its root and its tower file.
    pub(super) fn transcribe_start(&mut self, host: usize) {
        let this = &mut self.hosts[host];
        let saved = this
            .saved(&self.keys[this.validator])
            .and_then(|tower| tower.lockouts.last_voted());
        writeln!(
            this.transcript.text,
            "start {} {}",
            self.chain[this.root].slot,
            saved.unwrap_or_default()
        )
        .unwrap();
    }

    /// Notes a vote among the effects of an input, before the other effects cause further inputs.
    pub(super) fn transcribe_vote(&mut self, host: usize, effects: &[Effect]) {
        if !effects.iter().any(|effect| matches!(effect, Effect::Save { .. })) {
            return;
        }

        let this = &mut self.hosts[host];
        let slot = this
            .machine
            .as_ref()
            .and_then(|machine| machine.tower().lockouts().last_voted());
        writeln!(this.transcript.text, "vote {}", slot.expect("it has voted")).unwrap();
    }

    /// Notes an input, with the time since the one before.
    pub(super) fn transcribe_input(&mut self, host: usize, input: &Input) {
        if self.hosts[host].machine.is_none() {
            return;
        }

        let voters = &self.chain[0].notes.voters;
        let (kind, details) = match input {
            Input::Frozen(block) => ("block", self.describe_block(block)),
            Input::VoteSeen { vote_account, slot, .. } => {
                let voter = voters
                    .iter()
                    .position(|voter| voter.vote_account == *vote_account)
                    .expect("a voter");
                ("gossip", format!(" {voter} {slot}"))
            }
            Input::Announced { node, slot } => {
                let voter = self.keys.iter().position(|key| key.pubkey() == *node).expect("a voter");
                ("has", format!(" {voter} {slot}"))
            }
            Input::Saved { .. } => ("saved", String::new()),
            // Only duplicate blocks cause the others, and no seed that is exported has any.
            _ => ("other", String::new()),
        };

        let now = self.engine.now();
        let transcript = &mut self.hosts[host].transcript;
        let elapsed_ms = now.since(transcript.last_input).as_millis();
        transcript.last_input = now;
        writeln!(transcript.text, "{kind} {elapsed_ms}{details}").unwrap();
    }

    /// A block's slot, parent and leader, and the towers that landed in it.
    fn describe_block(&self, block: &Block) -> String {
        let id = self.chain.find((block.slot, block.hash)).expect("a block of the chain");
        let made = &self.chain[id];
        let mut text = format!(" {} {} {}", block.slot, block.parent, made.notes.leader);
        for (voter, before) in self.chain[made.parent].notes.voters.iter().enumerate() {
            if block.votes[voter] != *before {
                write!(text, " {voter}={}", describe_tower(&block.votes[voter])).unwrap();
            }
        }
        text
    }
}

/// Writes each vote relative to the one above it, so that successive towers compress well.
fn describe_tower(tower: &VoterState) -> String {
    let Some(&(mut above, mut confirmations)) = tower.lockouts.last() else {
        return String::new();
    };
    let mut text = above.to_string();
    for &(slot, count) in tower.lockouts.iter().rev().skip(1) {
        write!(text, ",{}", above - slot).unwrap();
        if count > confirmations + 1 {
            write!(text, "+{}", count - confirmations - 1).unwrap();
        }
        (above, confirmations) = (slot, count);
    }
    if let Some(root) = tower.root {
        write!(text, "/{}", above - root).unwrap();
    }
    text
}

/// Plays a chaos seed without its duplicate blocks, and returns the history of each honest node.
fn histories(seed: u64) -> Vec<String> {
    let mut scenario = split_scenario(&VotesConfig {
        seed,
        ..VotesConfig::default()
    });
    let consensus = scenario.consensus.as_mut().expect("a consensus-only scenario");
    consensus.equivocate.clear();
    if consensus.twin.is_some() {
        // Both instances would lead the same slots.
        return Vec::new();
    }

    let mut world = VotesWorld::of(&scenario);
    world.play();
    assert_eq!(world.checker.broken, None, "seed {seed}");

    let ending = match world.outcome.standstill {
        None => "recovered",
        Some(HaltCause::Divided) => "divided",
        Some(_) => "halted",
    };
    let stakes: Vec<String> = world.outcome.stakes.iter().map(u64::to_string).collect();
    let history = |host: usize| {
        format!(
            "history {seed} {host} {ending} {}\n{}",
            stakes.join(" "),
            world.hosts[host].transcript.text
        )
    };
    (0..world.hosts.len())
        .filter(|host| world.is_honest(*host))
        .map(history)
        .collect()
}

#[test]
fn a_seed_exports_the_inputs_of_its_honest_nodes() {
    let seeds = std::env::var("SUNDOG_HISTORY_SEEDS").unwrap_or_else(|_| "1".to_owned());
    let directory = std::env::var_os("SUNDOG_HISTORIES");

    let mut exported = 0;
    for seed in seeds.split_whitespace() {
        for (node, history) in histories(seed.parse().expect("a seed")).iter().enumerate() {
            assert_eq!(history.lines().nth(1), Some("start 0 0"));
            assert!(
                history.contains("\nvote ") && !history.contains("\nother "),
                "seed {seed}, node {node}"
            );
            if let Some(directory) = &directory {
                std::fs::write(Path::new(directory).join(format!("{seed}-{node}.txt")), history).unwrap();
            }
            exported += 1;
        }
    }
    assert!(exported > 0, "every seed has a twin");
}
