//! The feature gates of a bank.

use sundog_reports::queries::features::{FeatureReport, Gate, GateState, GateSupport, Moment, SlotTimeChange};
use sundog_runtime::{
    Bank,
    bank::{GateMoment, GateStatus},
    rules::Support,
};
use sundog_types::RpcSlot;

pub(super) fn describe(bank: &Bank) -> FeatureReport {
    let number = bank
        .cheats()
        .timeline()
        .map_or(bank.slot(), |timeline| timeline.number(bank.slot()));
    FeatureReport {
        rules: bank.rules().to_string(),
        slot: RpcSlot::new(number.get()),
        slot_ms: bank.slot_time(bank.slot()).duration.as_millis() as u64,
        gates: GateStatus::all(bank).into_iter().map(gate).collect(),
    }
}

fn gate(status: GateStatus) -> Gate {
    let state = match status.activation {
        None => GateState::Inactive,
        Some(_) if status.is_active => GateState::Active,
        Some(_) => GateState::Pending,
    };
    let slot_time = status.slot_time.map(|(time, from)| SlotTimeChange {
        slot_ms: time.as_millis() as u64,
        from: moment(from),
    });
    Gate {
        name: status.gate.name.to_owned(),
        address: status.gate.id.to_string(),
        state,
        support: match status.gate.support {
            Support::Gated => GateSupport::Gated,
            Support::Permanent => GateSupport::Permanent,
            Support::Unsupported => GateSupport::Unsupported,
        },
        activation: status.activation.map(moment),
        slot_time,
        follows_travel: status.follows_travel,
    }
}

fn moment(moment: GateMoment) -> Moment {
    Moment {
        slot: RpcSlot::new(moment.slot),
        epoch: moment.epoch,
        remaining_ms: moment.remaining.as_millis() as u64,
    }
}
