use super::{readers::Recording, *};
use crate::{
    answer::{Answer, Claim, Refusal},
    question::{Scan, Topic},
    read::Read,
};
use sundog_rpc::Commitment;

/// A short run with every interruption but a dump.
fn eventful() -> Plan {
    let episode = |slots, action| Episode { slots, action };
    let fault = |slots, command| episode(slots, Action::Fault(command));
    Plan {
        seed: 1,
        alpenglow: true,
        slots: 72,
        ledger_slots: Some(20),
        purge_rows: 16,
        run_blocks: 4,
        episodes: vec![
            episode(16..17, Action::BuildIndex(0)),
            episode(30..31, Action::Reboot(1)),
            fault(40..44, FaultCommand::Act(2, Act::Kill)),
            episode(50..51, Action::Reboot(0)),
            episode(60..61, Action::Reboot(3)),
        ],
    }
}

fn play(plan: &Plan, has_readers: bool) -> Run {
    let mut run = Run::new(plan, has_readers);
    run.play(plan);
    run
}

#[test]
fn every_method_is_right_through_roots_purges_merges_and_restarts() {
    let outcome = run(&eventful());
    assert_eq!(outcome.report.violations, []);
    assert!(outcome.report.cleaned_up > 0);
    for (name, count) in outcome.report.results.iter().chain(&outcome.interruptions) {
        assert!(*count > 0 || *name == "dump", "the run reached no {name}");
    }
}

#[test]
fn responses_are_right_while_a_node_dumps_duplicate_blocks() {
    // Not every run has a dump in the middle of a read, so this stops at the first that does.
    let is_reached = (0..16).any(|seed| {
        let outcome = run(&Plan {
            seed,
            alpenglow: false,
            slots: 56,
            episodes: plan::duplicate_blocks(12..48, 250),
            ..eventful()
        });
        assert_eq!(outcome.report.violations, [], "seed {seed}");
        outcome.interruptions["dump"] > 0
    });
    assert!(is_reached);
}

#[test]
fn readers_leave_the_history_as_it_is_and_get_the_same_responses_again() {
    let plan = Plan {
        slots: 34,
        ..eventful()
    };
    let outcome = run(&plan);
    assert!(outcome.interruptions["root"] > 0 && outcome.interruptions["restart"] > 0);
    assert_eq!(outcome.history, play(&plan, false).world.history().to_string());
    assert_eq!(outcome, run(&plan));
}

/// Spoils a read, and returns whether it was one of the kind that this applies to.
type Spoil = fn(&mut Read) -> bool;

fn claims(read: &mut Read) -> &mut [Claim] {
    match &mut read.exchange.answer {
        Answer::State { claims, .. } => claims,
        _ => &mut [],
    }
}

fn refuse_block(read: &mut Read, code: i64) -> bool {
    let exchange = &mut read.exchange;
    let is_kept = matches!(exchange.question.topic, Topic::Block(slot) if slot >= exchange.first_available);
    let applies = is_kept && matches!(exchange.answer, Answer::Block(_));
    if applies {
        let message = String::new();
        exchange.answer = Answer::Refused(Refusal { code, message });
    }
    applies
}

const SPOILED: [(&str, Rule, Spoil); 13] = [
    ("a state under another slot", Rule::State, |read| {
        let is_processed = read.exchange.question.commitment == Commitment::Processed;
        let Answer::State { slot, .. } = &mut read.exchange.answer else {
            return false;
        };
        *slot += u64::from(is_processed);
        is_processed
    }),
    ("a lamport too many", Rule::State, |read| {
        let [Claim::Supply(total)] = claims(read) else {
            return false;
        };
        *total += 1;
        true
    }),
    ("a scan that misses an account", Rule::State, |read| {
        let [.., Claim::Found(_, found)] = claims(read) else {
            return false;
        };
        found.pop().is_some()
    }),
    ("a ranking that misses an account", Rule::State, |read| {
        let [.., Claim::Largest { amounts, .. }] = claims(read) else {
            return false;
        };
        amounts.pop().is_some()
    }),
    ("tokens from nowhere", Rule::Supply, |read| {
        let [
            Claim::Account(_, Some(account)),
            ..,
            Claim::Found(Scan::TokenAccounts, _),
        ] = claims(read)
        else {
            return false;
        };
        account.data[64] ^= 1;
        true
    }),
    ("an empty block", Rule::History, |read| {
        let Answer::Block(block) = &mut read.exchange.answer else {
            return false;
        };
        !std::mem::take(&mut block.transactions).is_empty()
    }),
    ("a block called skipped", Rule::History, |read| {
        refuse_block(read, -32_007)
    }),
    ("a block called purged", Rule::History, |read| {
        refuse_block(read, -32_001)
    }),
    ("a confirmed block called unavailable", Rule::Confirmed, |read| {
        refuse_block(read, -32_004)
    }),
    ("a list of blocks with a gap", Rule::History, |read| {
        let Answer::Slots(slots) = &mut read.exchange.answer else {
            return false;
        };
        slots.len() > 2 && slots.remove(1) > 0
    }),
    ("a history without its oldest line", Rule::History, |read| {
        let Answer::History(lines) = &mut read.exchange.answer else {
            return false;
        };
        lines.pop().is_some()
    }),
    ("a lost transaction", Rule::History, |read| {
        let Answer::Transaction(found) = &mut read.exchange.answer else {
            return false;
        };
        found.take().is_some()
    }),
    ("a status that falls back", Rule::Confirmed, |read| {
        let Answer::Statuses { statuses, .. } = &mut read.exchange.answer else {
            return false;
        };
        let Some(Some(status)) = statuses.first_mut() else {
            return false;
        };
        std::mem::replace(&mut status.commitment, Commitment::Processed) > Commitment::Processed
    }),
];

#[test]
fn the_checker_finds_each_kind_of_wrong_response() {
    let plan = Plan {
        slots: 40,
        ..eventful()
    };
    let Recording { model, tip, reads, .. } = play(&plan, true).readers.unwrap().finish();
    assert_eq!(checker::check(&model, &tip, &reads).violations, []);

    for (name, rule, spoil) in SPOILED {
        let mut spoiled = reads.clone();
        assert!(
            spoiled.iter_mut().map(spoil).filter(|applies| *applies).count() > 0,
            "{name}"
        );
        let violations = checker::check(&model, &tip, &spoiled).violations;
        assert!(
            violations.iter().any(|finding| finding.rule == rule),
            "{name}: {violations:?}"
        );
    }
}
