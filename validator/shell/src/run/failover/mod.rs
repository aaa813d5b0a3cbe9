//! Carries out `set-identity`: replaces the node between two rounds, while its sockets, threads and RPC servers stay up.
//!
//! ```text
//!   flush    every write of the old node reaches the disk, so its tower file is final
//!   check    the node may refuse
//!   commit   the files that decide what a restart does; until here, the old node can continue
//!   boot     the old node's work is discarded, connections get the new key, and the successor starts
//! ```
//!
//! The *incumbent* is the node that is running, and the *successor* is the node that replaces it. A `Takeover` is the
//! result of the incumbent's check: what the successor must know to continue safely under the new identity.

mod quiesce;

use crate::{
    recording::Writer,
    run::{
        process::startup::{BootTemplate, Startup, other_towers},
        threads::{round::WrappedNode, world::World},
    },
};
use anyhow::Context as _;
use arc_swap::ArcSwap;
use quiesce::Pipeline;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{fmt::Write as _, net::SocketAddr, path::PathBuf, sync::Arc};
use sundog_backend::handles::lanes::Ends;
use sundog_client::admin::{Scope, SetIdentity};
use sundog_net::{quic::Port, tls::Credentials};
use sundog_node::{
    Effect, Input, Node, Voter,
    failover::{Candidate, Continuity, Incumbent, Takeover},
    stored,
};
use sundog_server::{
    admin::{Pending, Responder},
    operator::OperatorPort,
};
use sundog_storage::{
    files,
    identity_files::{self, IdentityFiles},
    store::FjallStore,
    tower_file::TowerFile,
};
use sundog_types::{compact::CompactSort, store::Batch};

/// The successor contacts this many peers at once, because its own entrypoints may be long gone.
const ENTRYPOINTS_ADDED: usize = 2;

/// The keys that a node runs with.
#[derive(Clone)]
struct Keys {
    identity: Arc<Keypair>,
    voter: Option<Voter>,
}

/// The state of the node's thread, borrowed between two rounds.
pub(crate) struct NodeContext<'a> {
    pub world: &'a World,
    pub input_receiver: &'a Ends,
    pub wrapped: &'a mut WrappedNode,
    pub recording: &'a mut Writer,
}

/// The next identity, once the running node has accepted the change.
struct Successor {
    keys: Keys,
    credentials: Credentials,
    tower: Option<Vec<u8>>,
    takeover: Takeover,
}

/// Everything in the process that depends on the identity.
pub(crate) struct Failover {
    requests: flume::Receiver<Pending>,
    /// A response that waits until RPC shows the new identity.
    pending_response: Option<(Responder, String)>,
    template: BootTemplate,
    /// The vote account and authorized voters of the settings.
    configured_voter: Option<Voter>,
    keys: Keys,
    ledger: PathBuf,
    store: Arc<FjallStore>,
    /// Where the storage thread saves towers.
    pub tower_file: Arc<ArcSwap<TowerFile>>,
    pub quic: Vec<Port>,
    operator_port: Option<OperatorPort>,
    /// What clients have seen of the replaced nodes, so that a successor does not repeat their events.
    pub continuity: Continuity,
}

impl Failover {
    /// Starts with the keys of `startup`. Also returns the sender for `set-identity` requests, of which one may wait.
    pub(crate) fn new(
        startup: &Startup<'_>,
        template: BootTemplate,
        tower_file: TowerFile,
        operator_port: Option<OperatorPort>,
    ) -> (Self, flume::Sender<Pending>) {
        let (sender, requests) = flume::bounded(1);
        let failover = Self {
            requests,
            pending_response: None,
            template,
            configured_voter: startup.voter.clone(),
            keys: Keys {
                identity: Arc::clone(&startup.identity),
                voter: startup.voter.clone(),
            },
            ledger: startup.ledger_path.to_owned(),
            store: Arc::clone(&startup.store),
            tower_file: Arc::new(ArcSwap::from_pointee(tower_file)),
            quic: Vec::new(),
            operator_port,
            continuity: Continuity::default(),
        };
        (failover, sender)
    }

    /// Sets the entrypoints that a successor starts with.
    pub(crate) fn set_entrypoints(&mut self, addresses: Vec<SocketAddr>) {
        self.template.settings.set_entrypoint_addresses(addresses);
    }

    /// Replaces the node if a request is waiting, and returns the successor's first effects.
    /// After an error, no node may run.
    pub(crate) fn poll(&mut self, mut context: NodeContext<'_>) -> anyhow::Result<Option<Vec<Effect>>> {
        // The caller has carried out the successor's first effects since the last poll.
        if let Some((respond, report)) = self.pending_response.take() {
            let _ = respond.send(Ok(report));
        }

        let Ok((request, respond)) = self.requests.try_recv() else {
            return Ok(None);
        };
        let old = self.keys.identity.pubkey();
        let new = request.identity.keypair().pubkey();
        if old == new {
            let _ = respond.send(Ok(format!("the identity is already {new}")));
            return Ok(None);
        }

        let successor = match self.check_and_commit(&request, &context) {
            Ok(successor) => successor,
            Err(error) => {
                tracing::warn!(%new, "set-identity was refused: {error:#}");
                let _ = respond.send(Err(format!("the identity was not changed: {error:#}")));
                return Ok(None);
            }
        };

        let report = self.report(&successor, &request.scope, &context);
        let effects = self
            .boot(successor, &mut context)
            .with_context(|| format!("cannot continue as {new}; restart the node"))?;
        tracing::warn!(%old, %new, "identity changed");
        self.pending_response = Some((respond, report));
        Ok(Some(effects))
    }

    /// Runs the steps that can still refuse the request. After an error, the old node continues.
    fn check_and_commit(&self, request: &SetIdentity, context: &NodeContext<'_>) -> anyhow::Result<Successor> {
        let successor = self.check(self.requested_keys(request), request, context)?;
        self.commit(&successor, &request.scope, &context.wrapped.node)?;
        Ok(successor)
    }

    /// The new identity, and the vote account that it uses: the configured one, or on a localnet the one in the request.
    fn requested_keys(&self, request: &SetIdentity) -> Keys {
        let identity = Arc::new(request.identity.keypair());
        let mut voter = match &request.scope {
            Scope::Process => self.configured_voter.clone(),
            Scope::Localnet { vote_account: None } => None,
            Scope::Localnet {
                vote_account: Some(secret),
            } => {
                let key = Arc::new(secret.keypair());
                Some(Voter {
                    account: key.pubkey(),
                    keys: vec![key],
                })
            }
        };
        if let Some(voter) = &mut voter {
            voter.keys.push(Arc::clone(&identity));
        }
        Keys { identity, voter }
    }

    /// Checks the keys, and makes their tower and last leader slot durable. Neither affects the old node.
    fn check(&self, keys: Keys, request: &SetIdentity, context: &NodeContext<'_>) -> anyhow::Result<Successor> {
        let pipeline = Pipeline {
            world: context.world,
            input_receiver: context.input_receiver,
        };
        // Wait for the old node's queued writes, so that its tower file is final.
        pipeline.write(Batch::default())?;

        let node = &context.wrapped.node;
        let identity = keys.identity.pubkey();
        let tower_file = TowerFile::new(&self.ledger, &identity);
        let mut tower = tower_file.load()?;
        if let Some(voter) = &keys.voter {
            let others = other_towers(&self.ledger, &identity)?;
            if let Some(inherited) = Incumbent(node).inherit_tower(&keys.identity, voter, tower.as_deref(), &others) {
                tower = Some(inherited.bytes);
            }
        }

        let last_led = match &tower {
            Some(tower) => IdentityFiles::new(&self.ledger, identity).last_led(tower),
            None => None,
        };
        let takeover = Incumbent(node).check(Candidate {
            identity,
            voter: keys.voter.as_ref(),
            tower: tower.as_deref(),
            last_led,
            require_tower: request.require_tower,
            require_vote_history: request.require_vote_history,
        })?;

        // The identity's previous holder may have led these slots. Leading one again would produce a duplicate block.
        let mut batch = Batch::default();
        if let Some(slot) = takeover.led_through.max(node.ledger().last_led()?) {
            sundog_ledger::put_led(&mut batch, slot);
        }
        pipeline.write(batch)?;

        // All three are synced even if one fails.
        let flushed = tower_file
            .sync()
            .and(self.tower_file.load().sync())
            .and(self.store.sync());
        flushed.context("cannot flush the ledger directory; check its disk")?;

        Ok(Successor {
            credentials: Credentials::new(&keys.identity)?,
            keys,
            tower,
            takeover,
        })
    }

    /// Makes sure that no restart returns to the old identity.
    fn commit(&self, successor: &Successor, scope: &Scope, node: &Node) -> anyhow::Result<()> {
        let old = IdentityFiles::new(&self.ledger, node.identity());
        let last_led = Incumbent(node).last_led();
        if let (Some(slot), Some(tower)) = (last_led, self.tower_file.load().load()?) {
            old.save_led(slot, &tower)?;
        }

        let committed = match scope {
            Scope::Process if last_led.is_some() => old.retire(),
            Scope::Process => Ok(()),
            Scope::Localnet { .. } => {
                let path = identity_files::active_keypair(&self.ledger);
                files::write_keypair(&path, &successor.keys.identity, true).map_err(Into::into)
            }
        };
        if committed.is_err() {
            // The node keeps its old identity, so the records of giving it up must go.
            let _ = old.clear();
        }
        committed
    }

    /// Discards the old node's work and starts the successor in its place. Returns the successor's first effects.
    fn boot(&mut self, successor: Successor, context: &mut NodeContext<'_>) -> anyhow::Result<Vec<Effect>> {
        let Successor {
            keys,
            credentials,
            tower,
            takeover,
        } = successor;
        let world = context.world;
        let identity = keys.identity.pubkey();

        let mut boot = self
            .template
            .boot(Arc::clone(&keys.identity), keys.voter.clone(), tower);
        boot.tower_policy = takeover.tower_policy;
        boot.restart.wait_at = None;
        boot.entrypoints
            .extend(takeover.peers.iter().take(ENTRYPOINTS_ADDED).map(|peer| peer.gossip));
        boot.entrypoints.compact_sort();
        boot.entrypoints.dedup();
        boot.gossip.known = takeover.peers;
        boot.gossip.outset_us = Some(takeover.outset_us);

        // A recording begins with the node's secret keys, so the successor gets none.
        if std::mem::take(context.recording).is_active() {
            tracing::warn!("recording stopped, because the identity changed; restart the node to begin a new one");
        }

        self.continuity.retire(&context.wrapped.node);
        let pipeline = Pipeline {
            world,
            input_receiver: context.input_receiver,
        };
        pipeline.discard_work(Incumbent(&context.wrapped.node).root_batch(), boot.recorder())?;

        IdentityFiles::new(&self.ledger, identity).clear()?;
        let tower_file = TowerFile::new(&self.ledger, &identity).with_durability(self.store.durability());
        self.tower_file.store(Arc::new(tower_file));
        for port in &self.quic {
            port.set_identity(&credentials)?;
        }
        world.sync.set_identity(&credentials)?;
        if let Some(port) = &self.operator_port {
            port.set_identity(&credentials)?;
        }

        let signer = boot.signer();
        let (mut node, effects) = boot.start(signer, world.shell.clock.now())?;
        node.inherit_bundles(&mut context.wrapped.node);
        for shreds in stored(node.ledger())? {
            let _ = world.shell.lanes.answer(Input::Stored { shreds });
        }
        *context.wrapped = WrappedNode::new(node);
        self.keys = keys;
        Ok(effects)
    }

    /// The response to the operator.
    fn report(&self, successor: &Successor, scope: &Scope, context: &NodeContext<'_>) -> String {
        let old = self.keys.identity.pubkey();
        let takeover = &successor.takeover;

        let mut text = format!("the identity is now {}", successor.keys.identity.pubkey());
        let _ = match takeover.vote_account {
            Some(account) => write!(text, ", which votes with {account}"),
            None => write!(text, ", which does not vote"),
        };

        if let Some(slot) = takeover.lost_vote {
            let _ = write!(
                text,
                "\nwarning: no tower file has its vote in slot {slot}, so {}",
                describe_abstention(takeover, scope)
            );
        }
        if matches!(self.tower_file.load().load(), Ok(Some(_))) {
            let files = self.ledger.join(format!("tower-1_9-{old}.*"));
            let _ = write!(
                text,
                "\nto move the old identity, copy {} to the next node's ledger",
                files.display()
            );
        }
        if context.recording.is_active() {
            text.push_str("\nthe recording ends here, so that it does not hold the new key");
        }
        text
    }
}

/// How long a successor that lacks some of its votes does not vote, and what that means for the cluster.
fn describe_abstention(takeover: &Takeover, scope: &Scope) -> String {
    if takeover.tower_policy.vote_without {
        let meanwhile = if takeover.is_stake_needed {
            ", and the cluster confirms nothing until then"
        } else {
            ""
        };
        return format!("it waits 256 slots before voting{meanwhile}");
    }

    // Under Alpenglow, a window ends only with a certificate. Other stake may be offline too, so the fix is always named.
    let halt = if takeover.is_stake_needed {
        "no window can end without its stake, so the cluster stays halted; to go on"
    } else {
        "if the cluster halts before that"
    };
    let fix = match scope {
        Scope::Process => "restart this node with the new --identity and --vote-without-tower true",
        Scope::Localnet { .. } => "run `sundog localnet restart NODE --vote-without-tower`",
    };
    format!("it waits until the next leader window ends before voting\n{halt}, {fix}")
}
