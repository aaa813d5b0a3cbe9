//! Answers request bodies with replies.

use crate::{
    Origin,
    budget::{Charge, Purse},
    chain::{Chain, Delay},
    error::{INVALID_PARAMS, RpcError},
    fork,
    methods::{
        self, METHODS, Method,
        cheats::{
            self,
            export::Export,
            switches::{LockedMethods, Switches},
        },
        providers::{jito, out_of_scope},
    },
    params::Params,
    preflights::{Preflights, QueuedSend},
    profiles::Profiles,
    request::{self, BODY_BYTES_MAX, Body, CHEAT_BODY_BYTES_MAX, Call},
    text::{Text, Writer},
};
use serde_json::Value;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
    vec,
};
use sundog_cheats::Cheat;
use sundog_types::compact::CompactCollect;

/// The memory that a parsed body takes, as a multiple of its length: a one-digit number and a comma become a value of
/// 32 bytes.
const TIMES_WHEN_PARSED: usize = 20;
/// The bytes of a large body that are not hex digits: enough for a batch of several thousand cheatcodes.
const STRUCTURE_BYTES_MAX: usize = 1 << 20;
const FOREIGN_CHEAT: &str = "Cheatcodes are refused from a foreign Origin; serve the page from localhost";

/// What to send back for a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The HTTP status.
    pub status: u16,
    /// JSON; empty if there was nothing to answer.
    pub body: Text,
}

/// What the server knows about the sender of a body.
#[derive(Clone, Copy, Debug, Default)]
pub struct Caller {
    pub origin: Origin,
    /// Whether it may send cheatcodes in a body beyond the usual limit.
    pub may_send_large: bool,
}

/// A body that is being answered, call by call.
#[derive(Debug)]
pub struct Work {
    calls: vec::IntoIter<Call>,
    /// Whether the answers are a list.
    batch: bool,
    text: Writer,
    /// The HTTP status of the answer. A batch keeps 200: some of its calls may have taken effect, and must not be sent
    /// again.
    status: u16,
    /// The memory charged for calls that are not answered yet.
    parsed: Option<Charge>,
    origin: Origin,
    /// Whether its URL is one of Jito's.
    has_engine_path: bool,
    /// Whether its URL makes each transaction a bundle of one.
    is_bundle_only: bool,
    /// The ids of those bundles.
    bundle_ids: Vec<String>,
    /// Holds the parameters of its only call, after [`Rpc::share_preflight`].
    queued_send: Option<Arc<QueuedSend>>,
    /// The results of its next calls, which are writes that have landed together.
    landed: VecDeque<Result<Value, RpcError>>,
}

impl Work {
    /// Applies the options that Jito's block engine takes from the request's URL. Call it before the first step.
    #[must_use]
    pub fn at_url(mut self, path: &str, query: &str) -> Self {
        self.has_engine_path = path.contains(jito::PATH);
        self.is_bundle_only = jito::send::apply_url(self.calls.as_mut_slice(), path, query);
        self
    }

    /// The value of the response header `x-bundle-id`. A batch has a list.
    #[must_use]
    pub fn bundle_id(&self) -> Option<String> {
        (!self.bundle_ids.is_empty()).then(|| self.bundle_ids.join(","))
    }

    /// Whether it is a single call that takes less time than handing it to another thread.
    #[must_use]
    pub fn is_trivial(&self) -> bool {
        matches!(self.calls.as_slice(), [Call::Method { method, .. }] if methods::TRIVIAL.contains(&method.as_str()))
    }

    /// Whether the next call waits for the cluster, a fork's source or a remote faucet, which takes seconds.
    #[must_use]
    pub fn will_wait(&self, chain: &dyn Chain) -> bool {
        let Some(call @ Call::Method { method, params, .. }) = self.calls.as_slice().first() else {
            return false;
        };
        if !self.landed.is_empty() {
            return false;
        }
        if method == "requestAirdrop" && chain.has_remote_faucet() {
            return true;
        }
        // A website is refused at once.
        let footprint = || fork::of_call(chain, method, params.as_ref());
        let imports = || self.origin != Origin::Website && footprint().is_some_and(|it| it.needs_source(chain));
        chain.cheater().is_some() && (call.is_cheat() || methods::may_wait(chain, method) || imports())
    }

    /// What the next call waits for, if it needs preflight on a node that is starting, or asks for the status of a
    /// single transaction that is about to be confirmed.
    #[must_use]
    pub fn delay(&self, chain: &dyn Chain) -> Option<Delay> {
        let Call::Method {
            method,
            params: Some(params),
            ..
        } = self.calls.as_slice().first()?
        else {
            return None;
        };
        if method == "sendTransaction" && params[1]["skipPreflight"] != true {
            return chain.startup_delay();
        }
        match (method.as_str(), params.get(0)?.as_array()?.as_slice()) {
            ("getSignatureStatuses", [Value::String(signature)]) => chain.status_delay(&signature.parse().ok()?),
            _ => None,
        }
    }

    /// The reply, with the answers written so far.
    #[must_use]
    pub fn finish(self) -> Reply {
        Reply {
            status: self.status,
            body: self.text.finish(),
        }
    }
}

/// Counters of the requests so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metrics {
    /// Bodies read.
    pub bodies: u64,
    /// Calls answered with an error.
    pub errors: u64,
    /// Calls of methods that do not exist.
    pub unknown: u64,
    /// Calls by method, for methods that exist.
    pub calls: BTreeMap<&'static str, u64>,
}

/// Answers JSON-RPC bodies. Shared by all connections.
#[derive(Debug)]
pub struct Rpc {
    bodies: AtomicU64,
    errors: AtomicU64,
    unknown: AtomicU64,
    calls: Vec<AtomicU64>,
    preflights: Preflights,
    profiles: Profiles,
    memos: methods::Memos,
    switches: Switches,
}

impl Default for Rpc {
    fn default() -> Self {
        Self::new()
    }
}

impl Rpc {
    /// An RPC whose counters are all zero.
    #[must_use]
    pub fn new() -> Self {
        Self {
            bodies: AtomicU64::new(0),
            errors: AtomicU64::new(0),
            unknown: AtomicU64::new(0),
            calls: METHODS.iter().map(|_| AtomicU64::new(0)).collect(),
            preflights: Preflights::default(),
            profiles: Profiles::default(),
            memos: methods::Memos::default(),
            switches: Switches::default(),
        }
    }

    /// An RPC that refuses these methods.
    #[must_use]
    pub fn locking(methods: LockedMethods) -> Self {
        Self {
            switches: Switches::new(methods),
            ..Self::new()
        }
    }

    /// Answers a body at once: one call, or a list of them.
    #[must_use]
    pub fn call(&self, chain: &dyn Chain, body: &[u8], purse: &Arc<Purse>) -> Reply {
        let wanted = Arc::new(());
        match self.begin(body, purse, Arc::downgrade(&wanted)) {
            Ok(mut work) => {
                while self.step(chain, &mut work) {}
                work.finish()
            }
            Err(reply) => reply,
        }
    }

    /// Reads a body for a reader that waits for as long as `wanted` lives. [`Self::step`] answers it.
    ///
    /// # Errors
    /// The whole reply, if it is too long.
    pub fn begin(&self, body: &[u8], purse: &Arc<Purse>, wanted: Weak<()>) -> Result<Work, Reply> {
        self.begin_for(Caller::default(), body, purse, wanted)
    }

    /// The same for a known caller.
    ///
    /// # Errors
    /// As [`Self::begin`].
    pub fn begin_for(&self, caller: Caller, body: &[u8], purse: &Arc<Purse>, wanted: Weak<()>) -> Result<Work, Reply> {
        count(&self.bodies);
        let too_large = || Reply {
            status: 413,
            body: Text::default(),
        };
        let is_large = body.len() > BODY_BYTES_MAX;
        if is_large && !(caller.may_send_large && body.len() <= CHEAT_BODY_BYTES_MAX) {
            return Err(too_large());
        }

        // Hex digits stay in strings, so only the other bytes of a large body grow when they are parsed.
        let parsed_bytes = if is_large && !request::may_hold_idl(body) {
            let structure = body.iter().filter(|byte| !byte.is_ascii_hexdigit()).count();
            if structure > STRUCTURE_BYTES_MAX {
                return Err(too_large());
            }
            2 * TIMES_WHEN_PARSED * structure + body.len()
        } else {
            TIMES_WHEN_PARSED * body.len()
        };
        let parsed = purse.take(parsed_bytes);
        let calls = if parsed.is_some() {
            request::parse_any_length(body)
        } else {
            Err(RpcError::over_budget())
        };
        let (mut calls, batch) = match calls {
            Ok(Body::Single(call)) => (vec![call], false),
            Ok(Body::Batch(calls)) => (calls, true),
            Err(error) => (vec![Call::Invalid { id: Value::Null, error }], false),
        };
        if is_large
            && calls
                .iter()
                .any(|call| matches!(call, Call::Method { .. }) && !call.is_cheat())
        {
            return Err(too_large());
        }
        let is_foreign = caller.origin != Origin::Local;
        for call in calls
            .iter_mut()
            .filter(|call| is_foreign && (call.is_cheat() || call.impersonates()))
        {
            let Call::Method { id, .. } = call else { continue };
            let error = RpcError::invalid_request(FOREIGN_CHEAT);
            *call = Call::Invalid { id: id.take(), error };
        }
        let text = Writer::new(purse, wanted);
        Ok(Work {
            calls: calls.into_iter(),
            batch,
            text,
            status: 200,
            parsed,
            origin: caller.origin,
            has_engine_path: false,
            is_bundle_only: false,
            bundle_ids: Vec::new(),
            queued_send: None,
            landed: VecDeque::new(),
        })
    }

    /// Lets a lone `sendTransaction` call share a batch with others while it waits for its turn. Every call that is
    /// shared must be for the same chain. With cheatcodes, a send may wait for blocks and needs its logs, so it runs alone.
    pub fn share_preflight(&self, chain: &dyn Chain, work: &mut Work) {
        if let [Call::Method { method, params, .. }] = work.calls.as_mut_slice()
            && method == "sendTransaction"
            && !work.is_bundle_only
            && chain.cheater().is_none()
            && chain.startup_delay().is_none()
        {
            work.queued_send
                .get_or_insert_with(|| self.preflights.queue(params.take()));
        }
    }

    /// Answers the next call. Returns `false` once there is none, or nobody waits any more.
    pub fn step(&self, chain: &dyn Chain, work: &mut Work) -> bool {
        if work.landed.is_empty() && work.calls.len() > 1 && work.text.is_wanted() {
            let writes = work
                .calls
                .as_slice()
                .iter()
                .map_while(|call| self.cheats_of(chain, call));
            work.landed = cheats::batch::land(chain, &Vec::from_iter(writes)).into();
        }

        let Some(call) = work.calls.next().filter(|_| work.text.is_wanted()) else {
            if std::mem::take(&mut work.batch) && !work.text.is_empty() {
                work.text.must("]");
            }
            work.parsed = None;
            return false;
        };
        self.answer(chain, call, work);
        true
    }

    /// What a call writes, if it can land together with its neighbors. One that fails is left to run in its turn, after
    /// the writes before it, and to report its error then.
    fn cheats_of(&self, chain: &dyn Chain, call: &Call) -> Option<Vec<Cheat>> {
        let Call::Method { method, params, .. } = call else {
            return None;
        };
        let Method::Writing(cheats_of) = METHODS[methods::find(method)?].1 else {
            return None;
        };
        self.switches.check(method).ok()?;
        if !cheats::batch::may_join(chain, method, params.as_ref()) {
            return None;
        }
        cheats_of(chain, Params::new(params.clone()).ok()?).ok()
    }

    /// Prepares the response to a GET of [`SNAPSHOT_PATH`](crate::SNAPSHOT_PATH).
    ///
    /// # Errors
    /// Wherever `surfnet_exportSnapshot` would be refused.
    pub fn export(&self, chain: &dyn Chain, origin: Origin, query: &str) -> Result<Export, RpcError> {
        const METHOD: &str = "surfnet_exportSnapshot";
        if origin != Origin::Local {
            return Err(RpcError::invalid_request(FOREIGN_CHEAT));
        }
        self.count_call(METHOD)?;
        self.switches.check(METHOD)?;
        Export::of_query(chain, query)
    }

    fn answer(&self, chain: &dyn Chain, call: Call, work: &mut Work) {
        let is_block_engine = work.has_engine_path && !jito::follows_surfpool(chain);
        let text = &mut work.text;
        let before = text.len();
        let between = match (work.batch, before) {
            (false, _) => "",
            (true, 0) => "[",
            (true, _) => ",",
        };
        let (id, written) = match call {
            Call::Notification => return,
            Call::Invalid { id, error } => (id, Err(error)),
            Call::Method { id, method, mut params } => {
                let landed = work.landed.pop_front();
                if work.origin == Origin::Local {
                    methods::apply_default_signing(chain, &method, &mut params);
                }
                methods::providers::fees::list_named_params(&method, &mut params);
                let footprint = fork::of_call(chain, &method, params.as_ref());
                let prepared = footprint.map_or(Ok(()), |footprint| footprint.fetch(chain, work.origin));
                let written = prepared.and_then(|()| Params::new(params)).and_then(|params| {
                    text.raw(between)?;
                    text.raw(r#"{"jsonrpc":"2.0","result":"#)?;
                    if let Some(result) = landed {
                        self.count_call(&method)?;
                        text.json(&result?)?;
                    } else if work.is_bundle_only && method == "sendTransaction" {
                        self.count_call(&method)?;
                        let receipt = jito::send::send_as_bundle(chain, params)?;
                        text.json(&receipt.signatures[0].to_string())?;
                        work.bundle_ids.push(receipt.id);
                    } else if is_block_engine && method == "getBundleStatuses" {
                        self.count_call(&method)?;
                        text.json(&jito::statuses::get_landed_bundles(chain, params)?)?;
                    } else if let Some(send) = work.queued_send.take() {
                        self.count_call(&method)?;
                        self.preflights
                            .take(chain, &send)?
                            .finish(chain, &self.profiles, text)?;
                    } else {
                        self.run(chain, &method, params, text)?;
                    }
                    text.raw(r#","id":"#)?;
                    text.json(&id)?;
                    text.raw("}")
                });
                (
                    id,
                    written.map_err(|error| out_of_scope::refusal(&method).unwrap_or(error)),
                )
            }
        };
        if let Err(error) = written {
            count(&self.errors);
            if !work.batch {
                let is_bad_request = is_block_engine && error.code == INVALID_PARAMS;
                work.status = if is_bad_request {
                    jito::BAD_REQUEST
                } else {
                    error.http_status
                };
            }
            text.rewind(before);
            text.must(between);
            text.must(&request::reply(&id, Err(error)).to_string());
        }
    }

    /// Returns the method's index in [`METHODS`].
    fn count_call(&self, method: &str) -> Result<usize, RpcError> {
        let Some(index) = methods::find(method) else {
            count(&self.unknown);
            return Err(RpcError::method_not_found());
        };
        count(&self.calls[index]);
        Ok(index)
    }

    fn run(&self, chain: &dyn Chain, method: &str, params: Params, text: &mut Writer) -> Result<(), RpcError> {
        let index = self.count_call(method)?;
        self.switches.check(method)?;
        // Proofs, towers and forks are about consensus, which knows no time travel.
        let ledger_view = if method.starts_with("sundog_") {
            chain.ledger_view()
        } else {
            None
        };
        let chain = ledger_view.as_deref().unwrap_or(chain);
        match METHODS[index].1 {
            Method::Short(run) => text.json(&run(chain, params)?),
            Method::Long(run) => run(chain, params, text),
            Method::Profiling(run) => run(chain, &self.profiles, params, text),
            Method::Remembering(run) => run(chain, &self.memos, params, text),
            Method::Switching(run) => text.json(&run(chain, &self.switches, params)?),
            Method::Writing(cheats_of) => text.json(&cheats::apply(chain, cheats_of(chain, params)?)?),
        }
    }

    /// Counters of the requests so far.
    #[must_use]
    pub fn metrics(&self) -> Metrics {
        let counts = self.calls.iter().map(|count| count.load(Ordering::Relaxed));
        Metrics {
            bodies: self.bodies.load(Ordering::Relaxed),
            errors: self.errors.load(Ordering::Relaxed),
            unknown: self.unknown.load(Ordering::Relaxed),
            calls: METHODS.iter().map(|(name, _)| *name).zip(counts).collect_map(),
        }
    }
}

fn count(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}
