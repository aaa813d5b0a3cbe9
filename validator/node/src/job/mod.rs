//! Heavy pure work that the node hands out: the shell runs it on a pool, the simulator inline.

pub(crate) mod duplicate_proof;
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

/// The most signatures, packet bytes, entry bytes and changed accounts in a short job. The votes of a few validators fit.
const SHORT_SIGNATURES: usize = 4;
const SHORT_PACKET_BYTES: usize = 1_280;
const SHORT_ENTRY_BYTES: usize = 8_192;
const SHORT_ACCOUNTS: usize = 32;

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
    /// Sanitise and verify transactions, one in each packet. The id is Gulf Stream's.
    CheckTransactions { id: u64, packets: Vec<Bytes> },
    /// Verify and execute a segment of another leader's block.
    Replay(Box<Replay>),
    /// Execute transactions, in order, on the bank of the block that this node leads.
    Execute {
        bank: Box<Bank>,
        transactions: Vec<VerifiedTransaction>,
    },
    /// Freeze the complete bank of the block that this node led.
    Freeze(Box<Bank>),
    /// Make shreds of entries.
    Shred(Box<ShredJob>),
    /// Read blocks that a peer asks for. `unwritten`: rooted slots that are not marked so on disk yet, ascending.
    Load {
        load: Load,
        ledger: Ledger,
        unwritten: Arc<Vec<Slot>>,
    },
    /// Check the blocks of a range that a peer served.
    CheckRange(Box<RangeCheck>),
    /// Work out what a new root changes on disk, if it is to be written: a root that stays in memory costs nothing here.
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
    /// The slot's shredder, lent: it carries the chain of Merkle roots.
    pub shredder: Box<Shredder>,
    pub entries: Vec<Entry>,
    /// Ticks of the slot recorded when the batch was closed.
    pub reference_tick: u8,
    pub last_in_slot: bool,
    pub signer: Arc<dyn Sign>,
}

/// The response to a [`Job`].
pub enum Done {
    /// What a datagram from gossip is, or why it is dropped.
    Gossip {
        from: SocketAddr,
        packet: Result<Checked, sundog_gossip::DropReason>,
    },
    /// What Turbine waits for: the response to [`Job::VerifyShreds`] or [`Job::Recover`].
    Turbine(sundog_turbine::Input),
    /// What bulk sync waits for: the response to [`Job::Load`] or [`Job::CheckRange`].
    Sync(sync::Input),
    /// A vote from gossip, if its signatures hold.
    Vote(Option<Box<VersionedTransaction>>),
    /// The bytes of a duplicate proof, if it holds.
    Proof { slot: Slot, proof: Option<Bytes> },
    /// By packet, the transactions that Gulf Stream had checked.
    Transactions {
        id: u64,
        results: Vec<Result<VerifiedTransaction, sundog_gulfstream::DropReason>>,
    },
    /// An executed segment of another leader's block.
    Replayed(Box<Replayed>),
    /// To [`Job::Execute`].
    Executed {
        /// The bank, given back.
        bank: Box<Bank>,
        transactions: Vec<VerifiedTransaction>,
        /// The outcome, not yet committed.
        executed: Box<Executed>,
        /// What the block has no room for.
        left: Vec<VerifiedTransaction>,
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
    /// To [`Job::Numbered`].
    Numbered(u64, Box<Done>),
    /// Alpenglow votes and certificates, each with its sender and whether it is valid.
    Ballots(Vec<(Pubkey, Message, bool)>),
    /// To [`Job::SignVote`].
    Signed { vote: Vote, signature: Box<Signature> },
}

impl Job {
    /// A word for metrics and traces.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::CheckGossip { .. } => "check_gossip",
            Self::VerifyShreds { .. } => "verify_shreds",
            Self::Recover(_) => "recover",
            Self::CheckVote(_) => "check_vote",
            Self::CheckProof(_) => "check_proof",
            Self::CheckTransactions { .. } => "check_transactions",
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

    const fn bare(&self) -> &Self {
        if let Self::Numbered(_, job) = self { job } else { self }
    }

    /// Whether it is a check of something that others sent. These are many, and each is short. Checks of transactions
    /// are not among them: they come in batches already.
    #[must_use]
    pub const fn is_check(&self) -> bool {
        matches!(
            self.bare(),
            Self::CheckGossip { .. } | Self::VerifyShreds { .. } | Self::CheckVote(_) | Self::CheckProof(_)
        )
    }

    /// Whether it typically takes well under a millisecond. Anything that runs a program is long.
    #[must_use]
    pub fn is_short(&self) -> bool {
        match self.bare() {
            Self::CheckGossip { .. } | Self::CheckVote(_) | Self::Recover(_) | Self::ShredMarker { .. } => true,
            Self::VerifyShreds { items, .. } => items.len() <= SHORT_SIGNATURES,
            Self::CheckTransactions { packets, .. } => {
                packets.iter().map(Bytes::len).sum::<usize>() <= SHORT_PACKET_BYTES
            }
            Self::Shred(job) => job.entries.iter().map(Entry::encoded_length).sum::<usize>() <= SHORT_ENTRY_BYTES,
            Self::Root { bank, write } => !write && bank.changed_accounts().nth(SHORT_ACCOUNTS).is_none(),
            _ => false,
        }
    }

    /// Whether it serves other nodes, or checks what anybody may send: jobs for blocks and votes go first.
    #[must_use]
    pub const fn can_wait(&self) -> bool {
        matches!(
            self.bare(),
            Self::CheckGossip { .. }
                | Self::CheckProof(_)
                | Self::CheckTransactions { .. }
                | Self::Load { .. }
                | Self::CheckRange(_)
        )
    }

    /// Does several jobs. The signatures of gossip datagrams and votes are verified together, after all other jobs.
    /// `values` spares the copies of a gossip value their decoding.
    pub fn run_all<'a>(
        jobs: Vec<Self>,
        verifier: &'a Verifier,
        values: &'a ValueCache,
    ) -> impl Iterator<Item = Done> + use<'a> {
        let (mut others, mut senders, mut datagrams, mut votes) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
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

        let votes = move || {
            let verdicts = gossip_votes::are_signed(&votes, verifier);
            votes
                .into_iter()
                .zip(verdicts)
                .map(|(vote, is_signed)| Done::Vote(is_signed.then_some(vote)))
        };
        let gossip = move || {
            let packets = sundog_gossip::check_all(&datagrams, verifier, values);
            senders
                .into_iter()
                .zip(packets)
                .map(|(from, packet)| Done::Gossip { from, packet })
        };
        let others = others.into_iter().map(|job| job.run(verifier));
        others
            .chain(once_with(votes).flatten())
            .chain(once_with(gossip).flatten())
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
                Done::Vote(is_signed.then_some(vote))
            }
            Self::CheckProof(check) => Done::Proof {
                slot: check.slot,
                proof: check.run(),
            },
            Self::CheckTransactions { id, packets } => Done::Transactions {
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
                let batch = write.then(|| bank.root_batch());
                bank.prepare_squash();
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

fn execute(bank: Box<Bank>, transactions: Vec<VerifiedTransaction>) -> Done {
    let clone = |of: &[VerifiedTransaction]| -> Vec<_> { of.iter().map(|t| t.transaction().clone()).collect() };
    let all = clone(&transactions);
    let mut fits = bank.fits(&all).into_iter();
    let (transactions, left): (Vec<_>, Vec<_>) = transactions.into_iter().partition(|_| fits.next().unwrap_or(false));
    let hashes: Vec<Hash> = transactions.iter().map(VerifiedTransaction::message_hash).collect();
    let executed = Box::new(bank.execute_hashed(if left.is_empty() { all } else { clone(&transactions) }, &hashes));
    Done::Executed {
        bank,
        transactions,
        executed,
        left,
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
