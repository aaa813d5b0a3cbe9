//! Heavy pure work that the node hands out: the shell runs it on a pool, the simulator inline.

pub(crate) mod duplicate_proof;
mod entry_run;
mod gossip_votes;
pub(crate) mod load;
pub(crate) mod replay;
pub(crate) mod vote_check;

use bytes::Bytes;
use duplicate_proof::ProofCheck;
use replay::{Replay, Replayed};
use solana_transaction::versioned::VersionedTransaction;
use std::{iter::once_with, net::SocketAddr, sync::Arc};
use sundog_gossip::{Checked, ValueCache};
use sundog_gulfstream::VerifiedTransaction;
use sundog_ledger::Ledger;
use sundog_runtime::{Bank, Executed};
use sundog_turbine::{
    FecSet, RecoverJob, Shredder, VerifyItem,
    sync::{self, Load, RangeCheck},
};
use sundog_types::{
    Hash, Pubkey, Slot,
    alpenglow::{Footer, Keypair, Marker, Message, Signature, Vote},
    entry::{self, Entry},
    sign::{Sign, Verifier},
    store::Batch,
};
use vote_check::VoteCheck;

// The most signatures, packet bytes, entry bytes and changed accounts for which `Job::is_short` holds. The votes of a
// few validators fit.
const SHORT_SIGNATURES: usize = 4;
const SHORT_PACKET_BYTES: usize = 1_280;
const SHORT_ENTRY_BYTES: usize = 8_192;
const SHORT_ACCOUNTS: usize = 32;
/// The data shreds of a block without load: two FEC sets, or four with the markers of Alpenglow.
const SHORT_BLOCK_SHREDS: u32 = 128;
/// How many transactions of a batch compete for the block's cost limits with what they request, as in Agave.
const RESERVED_TOGETHER_MAX: usize = 64;

/// A piece of work. It owns all it needs.
pub enum Job {
    /// Decode and verify a gossip datagram.
    CheckGossip { from: SocketAddr, bytes: Bytes },
    /// Check leader signatures over FEC set roots. The id is Turbine's.
    VerifyShreds { id: u64, items: Vec<VerifyItem> },
    /// Decode an FEC set.
    Recover(RecoverJob),
    /// Verify the signatures of a vote from gossip.
    CheckVote(Box<VersionedTransaction>),
    /// Check a duplicate proof from gossip.
    CheckProof(ProofCheck),
    /// Sanitize and verify transactions, one in each packet. The id is Gulf Stream's.
    CheckTransactions { id: u64, packets: Vec<Bytes> },
    /// The same for the transactions of one bundle.
    CheckBundle { id: u64, packets: Vec<Bytes> },
    /// Verify and execute a segment of another leader's block.
    Replay(Box<Replay>),
    /// Execute transactions, in order, on the bank of the block that this node leads.
    Execute {
        bank: Box<Bank>,
        transactions: Vec<VerifiedTransaction>,
    },
    /// Freeze the complete bank of the block that this node led.
    Freeze(Box<Bank>),
    /// Shred a batch of entries.
    Shred(Box<ShredJob>),
    /// Read the blocks that a peer requested.
    Load {
        load: Load,
        ledger: Ledger,
        /// Rooted slots that are not marked as rooted on disk yet, ascending.
        unwritten: Arc<Vec<Slot>>,
    },
    /// Check the blocks of a range that a peer served.
    CheckRange(Box<RangeCheck>),
    /// Prepare the bank of a new root for squashing and, if `write` is set, compute its changes to the disk.
    Root { bank: Arc<Bank>, write: bool },
    /// A job whose response carries this number, so that a recording can name it.
    Numbered(u64, Box<Job>),
    /// Verify Alpenglow votes and certificates.
    CheckBallots(VoteCheck),
    /// Sign an Alpenglow vote of this node.
    SignVote {
        vote: Vote,
        key: Arc<Keypair>,
        shred_version: u16,
    },
    /// Apply the footer and the only tick to the bank of the block that this node led, and freeze it.
    Seal {
        bank: Box<Bank>,
        footer: Box<Footer>,
        tick: Hash,
    },
    /// Make shreds of a marker. The batch has no entries.
    ShredMarker { batch: Box<ShredJob>, marker: Marker },
}

/// The shredding of one entry batch.
pub struct ShredJob {
    /// The slot's shredder, which carries the chain of Merkle roots. [`Done::Shredded`] returns it.
    pub shredder: Box<Shredder>,
    pub entries: Vec<Entry>,
    /// Ticks of the slot recorded when the batch was closed.
    pub reference_tick: u8,
    pub last_in_slot: bool,
    pub signer: Arc<dyn Sign>,
}

/// The response to a [`Job`].
pub enum Done {
    /// A decoded and verified gossip datagram, or why it is dropped.
    Gossip {
        from: SocketAddr,
        packet: Result<Checked, sundog_gossip::DropReason>,
    },
    /// What Turbine waits for: the response to [`Job::VerifyShreds`] or [`Job::Recover`].
    Turbine(sundog_turbine::Input),
    /// What bulk sync waits for: the response to [`Job::Load`] or [`Job::CheckRange`].
    Sync(sync::Input),
    /// A vote from gossip, if its signatures are valid.
    Vote(Option<Box<VersionedTransaction>>),
    /// The bytes of a duplicate proof, if it is valid.
    Proof { slot: Slot, proof: Option<Bytes> },
    /// The response to [`Job::CheckTransactions`], with one result for each packet.
    Transactions {
        id: u64,
        results: Vec<Result<VerifiedTransaction, sundog_gulfstream::DropReason>>,
    },
    /// The response to [`Job::CheckBundle`], with one result for each packet.
    Bundle {
        id: u64,
        results: Vec<Result<VerifiedTransaction, sundog_gulfstream::DropReason>>,
    },
    /// An executed segment of another leader's block.
    Replayed(Box<Replayed>),
    /// The response to [`Job::Execute`].
    Executed {
        /// The bank, given back.
        bank: Box<Bank>,
        transactions: Vec<VerifiedTransaction>,
        /// The outcome, not yet committed.
        executed: Box<Executed>,
        /// The transactions that exceeded the block's cost limits, and were not executed.
        left: Vec<VerifiedTransaction>,
        /// The end of a long batch, which needed too much memory, or may fit once the others have shown their cost.
        untried: Vec<VerifiedTransaction>,
    },
    /// The bank of our block, with its hash.
    Frozen(Box<Bank>),
    /// The sets of a batch, in order, and the shredder, given back.
    Shredded {
        shredder: Box<Shredder>,
        sets: Vec<FecSet>,
        last_in_slot: bool,
    },
    /// The new root, and what changes on disk if it is written.
    Rooted { bank: Arc<Bank>, batch: Option<Batch> },
    /// The response to [`Job::Numbered`].
    Numbered(u64, Box<Done>),
    /// Alpenglow votes and certificates, each with its sender and whether it is valid.
    Ballots(Vec<(Pubkey, Message, bool)>),
    /// The response to [`Job::SignVote`].
    Signed { vote: Vote, signature: Box<Signature> },
}

impl Job {
    /// The job's name in metrics and traces.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::CheckGossip { .. } => "check_gossip",
            Self::VerifyShreds { .. } => "verify_shreds",
            Self::Recover(_) => "recover",
            Self::CheckVote(_) => "check_vote",
            Self::CheckProof(_) => "check_proof",
            Self::CheckTransactions { .. } | Self::CheckBundle { .. } => "check_transactions",
            Self::Replay(_) => "replay",
            Self::Execute { .. } => "execute",
            Self::Freeze(_) | Self::Seal { .. } => "freeze",
            Self::Shred(_) | Self::ShredMarker { .. } => "shred",
            Self::CheckBallots(_) => "check_ballots",
            Self::SignVote { .. } => "sign_vote",
            Self::Load { .. } => "load",
            Self::CheckRange(_) => "check_range",
            Self::Root { .. } => "root",
            Self::Numbered(_, job) => job.name(),
        }
    }

    const fn unnumbered(&self) -> &Self {
        if let Self::Numbered(_, job) = self { job } else { self }
    }

    /// Whether it verifies input from peers. These jobs are many, and each is short. Transaction checks do not count,
    /// because they are batched already.
    #[must_use]
    pub const fn is_check(&self) -> bool {
        matches!(
            self.unnumbered(),
            Self::CheckGossip { .. } | Self::VerifyShreds { .. } | Self::CheckVote(_) | Self::CheckProof(_)
        )
    }

    /// Whether it typically takes well under a millisecond. Anything that runs a program is long.
    #[must_use]
    pub fn is_short(&self) -> bool {
        match self.unnumbered() {
            Self::CheckGossip { .. } | Self::CheckVote(_) | Self::ShredMarker { .. } => true,
            // A block with more sets shows that the node's thread has better things to do.
            Self::Recover(job) => job
                .shreds
                .iter()
                .all(|shred| shred.fec_set_index().get() < SHORT_BLOCK_SHREDS),
            Self::VerifyShreds { items, .. } => items.len() <= SHORT_SIGNATURES,
            Self::CheckTransactions { packets, .. } | Self::CheckBundle { packets, .. } => {
                packets.iter().map(Bytes::len).sum::<usize>() <= SHORT_PACKET_BYTES
            }
            Self::Shred(job) => job.entries.iter().map(Entry::encoded_length).sum::<usize>() <= SHORT_ENTRY_BYTES,
            Self::Root { bank, write } => !write && bank.changed_accounts().nth(SHORT_ACCOUNTS).is_none(),
            _ => false,
        }
    }

    /// Whether it yields to the jobs for blocks and votes, because it serves peers or checks what anybody may send.
    #[must_use]
    pub const fn can_wait(&self) -> bool {
        matches!(
            self.unnumbered(),
            Self::CheckGossip { .. }
                | Self::CheckProof(_)
                | Self::CheckTransactions { .. }
                | Self::CheckBundle { .. }
                | Self::Load { .. }
                | Self::CheckRange(_)
        )
    }

    /// Does several jobs. The signatures of gossip datagrams and votes are verified together, after all other jobs.
    /// The `values` cache avoids decoding the same gossip value twice.
    pub fn run_all<'a>(
        jobs: Vec<Self>,
        verifier: &'a Verifier,
        values: &'a ValueCache,
    ) -> impl Iterator<Item = Done> + use<'a> {
        let mut others = Vec::new();
        let mut senders = Vec::new();
        let mut datagrams = Vec::new();
        let mut votes = Vec::new();
        for job in jobs {
            match job {
                Self::CheckGossip { from, bytes } => {
                    senders.push(from);
                    datagrams.push(bytes);
                }
                Self::CheckVote(vote) => votes.push(vote),
                job => others.push(job),
            }
        }

        // The results are lazy, so that the caller can deliver each one before the next job runs.
        let verify_votes = move || {
            let verdicts = gossip_votes::are_signed(&votes, verifier);
            votes
                .into_iter()
                .zip(verdicts)
                .map(|(vote, is_signed)| Done::Vote(if is_signed { Some(vote) } else { None }))
        };
        let verify_gossip = move || {
            let packets = sundog_gossip::check_all(&datagrams, verifier, values);
            senders
                .into_iter()
                .zip(packets)
                .map(|(from, packet)| Done::Gossip { from, packet })
        };
        let others = others.into_iter().map(|job| job.run(verifier));
        others
            .chain(once_with(verify_votes).flatten())
            .chain(once_with(verify_gossip).flatten())
    }

    /// Does the work. Pure: the same job gives the same result, whatever the verifier remembers.
    #[must_use]
    pub fn run(self, verifier: &Verifier) -> Done {
        match self {
            Self::CheckGossip { from, bytes } => Done::Gossip {
                from,
                packet: sundog_gossip::check(&bytes, verifier),
            },
            Self::VerifyShreds { id, items } => {
                let valid = items.iter().map(|item| item.check(verifier)).collect();
                Done::Turbine(sundog_turbine::Input::Verified { id, valid })
            }
            Self::Recover(job) => {
                let (id, outcome) = job.run();
                Done::Turbine(sundog_turbine::Input::Recovered { id, outcome })
            }
            Self::CheckVote(vote) => {
                let is_signed = gossip_votes::are_signed(std::slice::from_ref(&vote), verifier) == [true];
                Done::Vote(if is_signed { Some(vote) } else { None })
            }
            Self::CheckProof(check) => Done::Proof {
                slot: check.slot,
                proof: check.run(),
            },
            Self::CheckTransactions { id, packets } => Done::Transactions {
                id,
                results: sundog_gulfstream::check_packets(&packets, verifier),
            },
            Self::CheckBundle { id, packets } => Done::Bundle {
                id,
                results: sundog_gulfstream::check_packets(&packets, verifier),
            },
            Self::Replay(replay) => Done::Replayed(Box::new(replay.run(verifier))),
            Self::Execute { bank, transactions } => execute(bank, transactions),
            Self::Freeze(mut bank) => {
                bank.freeze();
                bank.prepare_details();
                Done::Frozen(bank)
            }
            Self::Seal { mut bank, footer, tick } => {
                bank.apply_footer(footer).expect("a leader's footer fits its own bank");
                bank.register_tick(&tick);
                Self::Freeze(bank).run(verifier)
            }
            Self::Shred(job) => {
                let bytes = entry::encode_batch(&job.entries);
                job.run(&bytes)
            }
            Self::ShredMarker { batch, marker } => batch.run(&marker.encode()),
            Self::CheckBallots(check) => Done::Ballots(check.run(verifier.bls())),
            Self::SignVote {
                vote,
                key,
                shred_version,
            } => Done::Signed {
                vote,
                signature: Box::new(verifier.bls().sign(&key, &vote.payload(shred_version))),
            },
            Self::Numbered(number, job) => Done::Numbered(number, Box::new(job.run(verifier))),
            Self::Load {
                load,
                ledger,
                unwritten,
            } => Done::Sync(sync::Input::Loaded(load::load(&ledger, &unwritten, load))),
            Self::CheckRange(check) => Done::Sync(sync::Input::Checked(Box::new(check.run()))),
            Self::Root { bank, write } => {
                let batch = if write { Some(bank.root_batch()) } else { None };
                Done::Rooted { bank, batch }
            }
        }
    }
}

impl ShredJob {
    fn run(mut self, bytes: &[u8]) -> Done {
        let sets = self
            .shredder
            .shred(bytes, self.reference_tick, self.last_in_slot, &*self.signer)
            .expect("the leader ends a block long before its slot has no room for shreds");
        Done::Shredded {
            shredder: self.shredder,
            sets,
            last_in_slot: self.last_in_slot,
        }
    }
}

/// Executes the transactions that fit within the block's cost limits, without committing them.
fn execute(bank: Box<Bank>, mut transactions: Vec<VerifiedTransaction>) -> Done {
    let mut fits = bank.fits(&Vec::from_iter(
        transactions.iter().map(VerifiedTransaction::transaction),
    ));

    // Until it has run, a transaction takes up all that it requests. So the longer a batch is, the less it proves that
    // one does not fit.
    let is_in_doubt = |index: &usize| !fits[*index];
    let end = (RESERVED_TOGETHER_MAX..fits.len())
        .find(is_in_doubt)
        .unwrap_or(fits.len());
    let mut untried = transactions.split_off(end);
    fits.truncate(end);

    let mut fits = fits.into_iter();
    let left = transactions.extract_if(.., |_| fits.next() == Some(false)).collect();

    let fitting = Vec::from_iter(transactions.iter().map(VerifiedTransaction::transaction));
    let hashes: Vec<Hash> = transactions.iter().map(VerifiedTransaction::message_hash).collect();
    let outcomes = bank.execute_hashed(&fitting, &hashes);
    let executed = Box::new(outcomes.with_transactions(fitting.into_iter().cloned()));
    untried.extend(transactions.drain(executed.len()..));
    Done::Executed {
        bank,
        transactions,
        executed,
        left,
        untried,
    }
}

impl std::fmt::Debug for Job {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

impl std::fmt::Debug for Done {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Done")
    }
}
