//! Records for tests. Every transaction is the same payment to `shop`.

use sundog_gateway::{
    Commitment, Fact, Landing, Stamp, Transaction, Trigger,
    journal::{Event, Record},
};

pub(crate) fn sent(signature: &str, is_acknowledged: bool) -> Fact {
    let transaction = Transaction {
        signature: signature.to_owned(),
        intent: 1,
        writes: vec!["shop".to_owned()],
        lookups: Vec::new(),
    };
    Fact::Sent {
        transaction,
        is_acknowledged,
    }
}

pub(crate) fn polled(signature: &str) -> Fact {
    Fact::Polled {
        signature: signature.to_owned(),
    }
}

pub(crate) fn saw_landed(signature: &str, slot: u64, commitment: Commitment) -> Fact {
    Fact::SawLanded {
        signature: signature.to_owned(),
        slot,
        commitment,
    }
}

pub(crate) fn read(slot: u64, commitment: Commitment) -> Fact {
    Fact::Read {
        address: "shop".to_owned(),
        slot,
        commitment,
    }
}

/// A record with one fact in each slot from 1 on.
pub(crate) fn record(facts: &[Fact], landed: &[(&str, u64)]) -> Record {
    let mut record = Record {
        is_complete: true,
        ..Record::default()
    };
    for (slot, fact) in (1..).zip(facts) {
        record.ended = Stamp { micros: slot, slot };

        record.events.push(Event {
            began: record.ended,
            ended: record.ended,
            facts: vec![fact.clone()],
            ..Event::default()
        });
    }
    for (signature, slot) in landed {
        record.landed.insert(
            (*signature).to_owned(),
            Landing {
                slot: *slot,
                succeeded: true,
            },
        );
    }
    record
}

/// Makes one bundle of these sends. The last one tips.
pub(crate) fn bundle_with_tip(sends: &mut [Event]) {
    let began = sends[0].began;
    let last = sends.len() - 1;
    for (index, send) in sends.iter_mut().enumerate() {
        send.began = began;
        send.bundle_index = Some(index as u8);
        send.contents.has_tip = index == last;
        send.position = Some(Trigger {
            transaction: 1,
            method: "sendBundle".to_owned(),
            nth: 1,
        });
    }
}
