//! The app of a run: it sends transactions to the nodes' RPC, and follows each one until it lands or expires.

use super::plan::BUNDLED_CALLS;
use crate::{World, world::heavy_call::HeavyCall};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::{sync::Arc, time::Duration};
use sundog_gulfstream::bundles::Status;
use sundog_runtime::{Bank, bank::bundle::TIP_ACCOUNTS};
use sundog_types::{Now, Signature, health::Health, payments, transaction::encode_transaction};

/// Enough for the rent of a tip account, which a simulated genesis lacks.
const TIP_LAMPORTS: u64 = 1_000_000;
/// Calls may expire if at least this many others landed while they waited: one for every three blocks of their lifetime.
const CROWD_MIN: usize = 50;
/// Fewer calls are enough if the validators that a quorum needs took this many slots to run them, which is half of a
/// blockhash's lifetime. One call can take a slow host ten slots.
const BUSY_SLOTS_MIN: u32 = 75;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Call(HeavyCall),
    /// It requests so few units that it pays more for each than any call.
    Transfer,
    /// The tip of the bundle with this ticket.
    Bundle(u64),
}

struct Sent {
    kind: Kind,
    host: usize,
    signature: Signature,
    at: Now,
    /// How many calls had landed when it was sent.
    calls_before: usize,
    /// How long those had taken.
    busy_before: Duration,
    /// Whether its node was obstructed by a fault, or far behind, while it waited.
    was_cut_off: bool,
}

/// The plan bounds the number of transactions.
pub(super) struct Client {
    payer: Keypair,
    signed: u64,
    pending: Vec<Sent>,
    calls_landed: usize,
    /// How long the landed calls took the slowest validator that a quorum needs.
    busy: Duration,
    pub(super) last_sent: Now,
    pub(super) accepted: usize,
    pub(super) landed: usize,
    /// The longest wait of a transfer.
    pub(super) slowest_transfer: Duration,
    /// The first transaction that failed, or expired although nothing was in its way.
    wronged: Option<String>,
}

impl Client {
    pub(super) const fn new(payer: Keypair) -> Self {
        Self {
            payer,
            signed: 0,
            pending: Vec::new(),
            calls_landed: 0,
            busy: Duration::ZERO,
            last_sent: Now { mono_us: 0, unix_ms: 0 },
            accepted: 0,
            landed: 0,
            slowest_transfer: Duration::ZERO,
            wronged: None,
        }
    }

    pub(super) const fn is_done(&self) -> bool {
        self.pending.is_empty()
    }

    /// Whether calls are pending, and no transfer is racing them.
    pub(super) fn has_only_load(&self) -> bool {
        !self.is_done() && self.pending.iter().all(|sent| sent.kind != Kind::Transfer)
    }

    /// Whether a call that was sent before this moment is still pending.
    pub(super) fn has_unconfirmed_call(&self, world: &World) -> bool {
        let is_earlier_call = |sent: &Sent| sent.kind != Kind::Transfer && sent.at < world.engine.now();
        self.pending.iter().any(is_earlier_call)
    }

    pub(super) fn send_call(&mut self, world: &mut World, host: usize, call: HeavyCall) {
        let Some(bank) = confirmed_bank(world, host) else {
            return;
        };
        let transaction = self.sign(call, &bank);
        self.offer(world, host, Kind::Call(call), &transaction);
    }

    pub(super) fn send_transfer(&mut self, world: &mut World, host: usize) {
        let Some(bank) = confirmed_bank(world, host) else {
            return;
        };
        self.signed += 1;
        let transaction = payments::transfer(&self.payer, &self.payer.pubkey(), self.signed, bank.last_blockhash());
        self.offer(world, host, Kind::Transfer, &transaction);
    }

    /// Sends a transaction whose fate is not followed.
    pub(super) fn send_instructions(&self, world: &mut World, host: usize, instructions: &[Instruction]) {
        let Some(bank) = confirmed_bank(world, host) else {
            return;
        };
        let transaction = payments::signed(&self.payer, instructions, bank.last_blockhash());
        let last_valid = bank.last_valid_block_height(&bank.last_blockhash());
        world.offer(host, encode_transaction(&transaction).into(), (last_valid, None));
    }

    pub(super) fn send_bundle(&mut self, world: &mut World, host: usize, call: HeavyCall) {
        let Some(bank) = confirmed_bank(world, host) else {
            return;
        };
        let mut bundle = Vec::from_iter((0..BUNDLED_CALLS).map(|_| self.sign(call, &bank)));
        let tip = payments::transfer(
            &self.payer,
            &TIP_ACCOUNTS[0],
            TIP_LAMPORTS + self.signed,
            bank.last_blockhash(),
        );
        let signature = tip.signatures[0];
        bundle.push(tip);

        let ticket = world.submit_bundle(host, TIP_LAMPORTS, &bundle);
        self.track(world, host, Kind::Bundle(ticket), signature);
    }

    /// Settles the transactions whose fate is known by now. Those of a host that `is_obstructed` may expire.
    pub(super) fn poll(&mut self, world: &World, is_obstructed: &dyn Fn(usize) -> bool) {
        let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
        let Some(newest) = views.map(|view| &view.confirmed).max_by_key(|bank| bank.slot()) else {
            return;
        };

        for mut sent in std::mem::take(&mut self.pending) {
            let Sent { host, signature, .. } = sent;
            // Its blockhash may be that of a confirmed block that Byzantine validators caused to be abandoned.
            sent.was_cut_off |= world.checkers.tower.abandoned > 0;
            sent.was_cut_off |= is_obstructed(host) || confirmed_bank(world, host).is_none();
            if let Some((_, result)) = newest.signature_status(&signature) {
                self.count_landed(&sent, world);
                if let Err(error) = result {
                    self.wronged.get_or_insert(format!("{signature} failed: {error}"));
                }
            } else if has_expired(world, &sent) {
                let was_full = self.calls_landed - sent.calls_before >= CROWD_MIN
                    || self.busy - sent.busy_before >= world.config.slot * BUSY_SLOTS_MIN;
                let was_crowded_out = sent.kind != Kind::Transfer && was_full;
                if !was_crowded_out && !sent.was_cut_off {
                    self.wronged
                        .get_or_insert(format!("{signature} expired on node-{host} with nothing in its way"));
                }
            } else {
                self.pending.push(sent);
            }
        }
    }

    /// Stops following the transactions of a node that has ended. Its client sees the connection close.
    pub(super) fn disconnect(&mut self, host: usize) {
        self.pending.retain(|sent| sent.host != host);
    }

    /// What went wrong with a transaction, once the run is over.
    pub(super) fn complaint(&self) -> Option<String> {
        let stuck = || format!("{} of {} neither landed nor expired", self.pending.len(), self.accepted);
        self.wronged.clone().or_else(|| (!self.is_done()).then(stuck))
    }

    fn count_landed(&mut self, sent: &Sent, world: &World) {
        self.landed += 1;
        match sent.kind {
            Kind::Transfer => self.slowest_transfer = world.engine.now().since(sent.at).max(self.slowest_transfer),
            Kind::Call(call) => {
                self.calls_landed += 1;
                self.busy += call.run_time() * quorum_slowdown(world);
            }
            Kind::Bundle(_) => self.calls_landed += 1,
        }
    }

    fn sign(&mut self, call: HeavyCall, bank: &Bank) -> VersionedTransaction {
        self.signed += 1;
        call.sign(&self.payer, self.signed, bank.last_blockhash())
    }

    fn offer(&mut self, world: &mut World, host: usize, kind: Kind, transaction: &VersionedTransaction) {
        let blockhash = transaction.message.recent_blockhash();
        let last_valid = confirmed_bank(world, host).and_then(|bank| bank.last_valid_block_height(blockhash));
        if world.offer(host, encode_transaction(transaction).into(), (last_valid, None)) {
            self.track(world, host, kind, transaction.signatures[0]);
        }
    }

    fn track(&mut self, world: &World, host: usize, kind: Kind, signature: Signature) {
        let at = world.engine.now();
        self.last_sent = at;
        self.accepted += 1;
        self.pending.push(Sent {
            kind,
            host,
            signature,
            at,
            calls_before: self.calls_landed,
            busy_before: self.busy,
            was_cut_off: false,
        });
    }
}

/// The bank whose blockhash a client signs with. A node that is down or unhealthy accepts no transaction.
pub(super) fn confirmed_bank(world: &World, host: usize) -> Option<Arc<Bank>> {
    let host = &world.hosts[host];
    let view = host
        .observed
        .view
        .as_ref()
        .filter(|view| host.is_up() && view.health() == Health::Ok)?;
    Some(Arc::clone(&view.confirmed))
}

/// How many times as long as usual the fastest quorum takes to replay a block.
fn quorum_slowdown(world: &World) -> u32 {
    let stakes = &world.config.stakes;
    let total: u64 = stakes.iter().sum();
    let is_enough = |slowdown: &u32| {
        let fast_hosts = world
            .hosts
            .iter()
            .zip(stakes)
            .filter(|(host, _)| host.cpu.slowdown <= *slowdown);
        world
            .genesis
            .consensus()
            .quorum()
            .is_met(fast_hosts.map(|(_, stake)| *stake).sum::<u64>(), total)
    };
    world
        .hosts
        .iter()
        .map(|host| host.cpu.slowdown)
        .filter(is_enough)
        .min()
        .unwrap_or(1)
}

/// Whether the node that accepted a transaction has reported that it ran out of time.
fn has_expired(world: &World, sent: &Sent) -> bool {
    if let Kind::Bundle(ticket) = sent.kind {
        let status = world.hosts[sent.host]
            .observed
            .view
            .as_ref()
            .and_then(|view| view.bundles.get(&ticket));
        // A leader rejects a bundle whose blockhash has expired.
        return matches!(status, Some(Status::Expired { .. } | Status::Rejected { .. }));
    }
    world
        .checkers
        .clients
        .as_ref()
        .is_some_and(|checker| checker.expired.contains(&(sent.host, sent.signature)))
}
