//! What a node serves on its metrics port. Only the JSON-RPC of a localnet's supervisor can change the node.

use super::{metrics::Sources, pushes::PushPage};
use axum::{
    Router,
    extract::{Path, State},
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::get,
};
use std::sync::Arc;
use sundog_backend::{
    explorer::{
        Records, arrivals,
        mechanisms::shreds::{ShredsError, SlotShreds},
        numbers,
    },
    handles::readiness,
};
use sundog_client::node_report::{self, NodeReport};
use sundog_os::clock::unix_ms;
use sundog_reports::{
    queries::{Answer, Facts as _, Gathered, NodeId, Numbering, Question, Unanswered},
    telemetry::{Batch, Member, Note, NoteKind},
};
use sundog_rpc::rest::{Page, READY_PATH};
use sundog_server::{
    dashboard::{self, Site},
    http::{Routes, SUPERVISOR_PATH},
    http_server,
    limited_listener::LimitedListener,
};
use sundog_types::{Signature, Slot, lock};

/// The most marks that a query reads for one transaction, oldest first. A *mark* records one thing that Gulf Stream did
/// with the transaction, such as forwarding it.
const MARKS_PER_TRANSACTION_MAX: usize = 1_024;

/// Serves the metrics port until the runtime ends.
///
/// | path | content |
/// |---|---|
/// | `/` | the dashboard, from `site` |
/// | `/metrics` | the metrics |
/// | `/shreds/SLOT` | how a slot's shreds arrived |
/// | `/accounts/SLOT` | the accounts that a slot wrote |
/// | `/gossip` | the peers that gossip pushes to |
///
/// It also serves the readiness probe, `supervisor_rpc` to a localnet's supervisor, and `report` to a console.
///
/// # Errors
/// If the listener fails.
pub(crate) async fn serve(
    listener: LimitedListener,
    sources: Sources,
    site: Arc<dyn Site>,
    supervisor_rpc: Option<Routes>,
    report: Option<NodeReport>,
) -> std::io::Result<()> {
    let router = Router::new()
        .route("/metrics", get(metrics))
        .route(READY_PATH, get(ready))
        .route("/shreds/{slot}", get(shreds))
        .route("/accounts/{slot}", get(accounts))
        .route("/gossip", get(gossip))
        .route(node_report::PATH, get(|sources| node(sources, report)))
        .with_state(sources)
        .merge(dashboard::router(site, listener.address()?));
    let for_client = |from, _: &_| match &supervisor_rpc {
        Some(rpc) => router.clone().nest_service(SUPERVISOR_PATH, rpc.for_client(from)),
        None => router.clone(),
    };
    http_server::serve(listener, for_client).await
}

/// OpenMetrics if the client accepts it, otherwise the Prometheus text format.
async fn metrics(State(sources): State<Sources>, headers: HeaderMap) -> Response {
    let accept = headers.get(header::ACCEPT).and_then(|value| value.to_str().ok());
    let open_metrics = sources.page();
    let (content_type, body) = if accept.is_some_and(|accept| accept.contains("openmetrics")) {
        (
            "application/openmetrics-text; version=1.0.0; charset=utf-8",
            open_metrics,
        )
    } else {
        (
            "text/plain; version=0.0.4; charset=utf-8",
            super::exposition::prometheus_text(&open_metrics),
        )
    };
    ([(header::CONTENT_TYPE, content_type)], body).into_response()
}

/// The readiness probe. The JSON-RPC port has it too, but that port may be full, or closed to the prober.
async fn ready(State(sources): State<Sources>) -> Response {
    let readiness = sources
        .view
        .load_full()
        .map(|view| readiness::of(&view, &sources.lanes));
    let Page { status, body } = Page::of_readiness(readiness.unwrap_or_default());
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    (status, body).into_response()
}

/// How the shreds of a slot arrived, as JSON; 404 with the reason if nothing is known.
async fn shreds(State(sources): State<Sources>, Path(slot): Path<String>) -> Response {
    let Ok(slot) = slot.parse().map(Slot::new) else {
        let message = format!("{slot} is not a slot; request /shreds/NUMBER\n");
        return (StatusCode::BAD_REQUEST, message).into_response();
    };

    // Reading the disk may take a while.
    let read = tokio::task::spawn_blocking(move || SlotShreds::read(&sources.ledger, slot)).await;
    match read {
        Ok(Ok(shreds)) => dashboard::json(&shreds),
        Ok(Err(error @ ShredsError::Unknown { .. })) => (StatusCode::NOT_FOUND, format!("{error}\n")).into_response(),
        Ok(Err(error)) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Which accounts the block of a slot wrote, as JSON; 404 with the slots that are known if it is not one of them.
async fn accounts(State(sources): State<Sources>, Path(slot): Path<String>) -> Response {
    if let Ok(slot) = slot.parse()
        && let Some(written) = sources.written.at(slot)
    {
        return dashboard::json(&written);
    }

    let known = match sources.written.range() {
        Some((first, last)) => format!("the blocks on its fork from slot {first} to {last}"),
        None => "no block yet; try again in a moment".to_owned(),
    };
    let message = format!("slot {slot}: this node only keeps the accounts of {known}\n");
    (StatusCode::NOT_FOUND, message).into_response()
}

/// The peers that this node pushes to in gossip, as JSON.
async fn gossip(State(sources): State<Sources>) -> Response {
    match sources.view.load_full() {
        Some(view) => dashboard::json(&PushPage::new(&view)),
        None => (StatusCode::SERVICE_UNAVAILABLE, "the node is starting; try again\n").into_response(),
    }
}

/// This node as a console lists it.
async fn node(State(sources): State<Sources>, report: Option<NodeReport>) -> Response {
    let (Some(mut report), Some(view)) = (report, sources.view.load_full()) else {
        return (StatusCode::SERVICE_UNAVAILABLE, "the node is starting; try again\n").into_response();
    };
    report.identity = view.gossip_now.me.to_string();
    report.fault_order = sources.faults.order();
    report.has_faults = sources.faults.are_active();
    report.unix_ms = unix_ms();
    dashboard::json(&report)
}

impl Site for Sources {
    /// Updates the journal, and then returns its notes from number `next` on. The title, the member list and the
    /// resource usage are refreshed here, so that they cost nothing while no dashboard asks.
    fn notes(&self, next: u64) -> Batch {
        let mut notes = lock(&self.notes);
        if let Some(view) = self.view.load_full() {
            // Only our name and id are needed.
            let unused_stake = 0;
            let me = Member::new(&view.gossip_now.me, unused_stake);
            notes.journal.about.title = format!("as node {} sees it", me.name);
            notes.journal.about.members = view.members();

            // The gauge gives at most one reading a second, however many dashboards ask.
            if let Some(usage) = notes.gauge.read(std::process::id(), &self.directory) {
                notes.journal.push(Note {
                    at: unix_ms(),
                    node: me.id,
                    what: NoteKind::Usage(usage),
                });
            }
        }
        notes.journal.since(next)
    }

    fn numbering(&self) -> Numbering {
        self.view
            .load_full()
            .map(|view| numbers::numbering(&view))
            .unwrap_or_default()
    }

    fn ask(&self, question: Question) -> Result<Gathered, Unanswered> {
        let view = self
            .view
            .load_full()
            .ok_or_else(|| Unanswered::by_this_node("is starting"))?;
        let node = NodeId::of(&view.gossip_now.me);
        if let Question::Arrivals(limit) = question {
            // The node's thread skips a locked list, so the work is done on a copy.
            let mut notes = lock(&self.notes);
            notes.marks.enlarge();
            let marks = notes.marks.marks().clone();
            let has_evicted = notes.marks.has_evicted();
            drop(notes);

            let facts = arrivals::describe(&marks, has_evicted, limit, &self.ledger, &view)?.to_json();
            return Ok([Answer { node, facts }].into_iter().collect());
        }

        let failures = lock(&self.notes).failures.clone();
        let marks_of = |signature: &Signature| {
            lock(&self.notes)
                .marks
                .marks()
                .iter()
                .filter(|mark| mark.is_of(signature))
                .take(MARKS_PER_TRANSACTION_MAX)
                .cloned()
                .collect()
        };

        let records = Records {
            ledger: &self.ledger,
            view: &view,
            failures: &failures,
            marks: &marks_of,
        };
        let facts = records.answer(question)?;
        let answer = facts.map(|facts| Answer { node, facts });
        Ok(answer.into_iter().collect())
    }
}
