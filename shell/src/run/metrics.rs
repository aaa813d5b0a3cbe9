//! Prometheus metrics: what the machines count, and what the shell measures.

use crate::{
    disk::written::Recent,
    run::{
        lanes::{Lane, Lanes},
        pushes::PushPage,
        shreds::{ShredsError, SlotShreds},
    },
};
use arc_swap::ArcSwapOption;
use axum::{
    Router,
    extract::{Path, State},
    http::{StatusCode, header},
    response::{IntoResponse as _, Response},
    routing::get,
};
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric as _, NoLabelSet, text::encode},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
    registry::Registry,
};
use std::{collections::BTreeSet, fmt, sync::Arc};
use sundog_ledger::Ledger;
use sundog_node::View;
use sundog_os::{
    disk::latency::Disk,
    net::{
        capped::Capped,
        faults::Faults,
        host,
        scrape::{PREFIX, STAGES},
        traffic::{Traffic, TrafficKind},
    },
};
use sundog_rpc::Budget;
use sundog_types::{
    Slot,
    metrics::{Family, Value},
    reasons::Reason,
    stages::{BOUNDS_US, Stage, Stages},
};

/// Where the metrics come from.
#[derive(Clone)]
pub struct Sources {
    /// The node's view.
    pub view: Arc<ArcSwapOption<View>>,
    /// The sockets.
    pub traffic: Arc<Traffic>,
    /// The lanes into the node.
    pub lanes: Lanes,
    pub ledger: Ledger,
    /// The fault point.
    pub faults: Faults,
    pub disk: Disk,
    /// The budget for the memory of answers.
    pub budget: Arc<Budget>,
    /// What the last blocks wrote.
    pub written: Arc<Recent>,
}

impl fmt::Debug for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sources")
    }
}

/// Serves the metrics at `/metrics`, how a slot's shreds arrived at `/shreds/SLOT`, which accounts it wrote at
/// `/accounts/SLOT`, and the peers that gossip pushes to at `/gossip`, until the runtime ends.
///
/// # Errors
/// If the listener fails.
pub async fn serve(listener: Capped, sources: Sources) -> std::io::Result<()> {
    let router = Router::new()
        .route("/metrics", get(page))
        .route("/shreds/{slot}", get(shreds))
        .route("/accounts/{slot}", get(accounts))
        .route("/gossip", get(gossip))
        .with_state(sources);
    host::serve(listener, |_, _| router.clone()).await
}

async fn page(State(sources): State<Sources>) -> String {
    sources.page()
}

/// How the shreds of a slot arrived, as JSON; 404 with the reason if nothing is known.
async fn shreds(State(sources): State<Sources>, Path(slot): Path<String>) -> Response {
    let Ok(slot) = slot.parse().map(Slot::new) else {
        return (StatusCode::BAD_REQUEST, format!("{slot} is no slot; ask for /shreds/NUMBER\n")).into_response();
    };
    // Reading the disk may take a while.
    let read = tokio::task::spawn_blocking(move || SlotShreds::read(&sources.ledger, slot)).await;
    match read {
        Ok(Ok(shreds)) => {
            let json = serde_json::to_vec(&shreds).expect("facts serialise");
            ([(header::CONTENT_TYPE, "application/json; charset=utf-8")], json).into_response()
        }
        Ok(Err(error @ ShredsError::Unknown { .. })) => (StatusCode::NOT_FOUND, format!("{error}\n")).into_response(),
        Ok(Err(error)) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// Which accounts the block of a slot wrote, as JSON; 404 with the slots that are known if it is not one of them.
async fn accounts(State(sources): State<Sources>, Path(slot): Path<String>) -> Response {
    match slot.parse().ok().and_then(|slot| sources.written.at(slot)) {
        Some(written) => {
            let json = serde_json::to_vec(&written).expect("facts serialise");
            ([(header::CONTENT_TYPE, "application/json; charset=utf-8")], json).into_response()
        }
        None => {
            let known = sources.written.range().map_or_else(
                || "no block yet; ask again in a moment".to_owned(),
                |(first, last)| format!("the blocks from slot {first} to {last} that are on its fork"),
            );
            (StatusCode::NOT_FOUND, format!("slot {slot}: this node remembers the accounts of {known}\n"))
                .into_response()
        }
    }
}

/// The peers that this node pushes to in gossip, as JSON.
async fn gossip(State(sources): State<Sources>) -> Response {
    match sources.view.load_full() {
        Some(view) => {
            let json = serde_json::to_vec(&PushPage::new(&view)).expect("facts serialise");
            ([(header::CONTENT_TYPE, "application/json; charset=utf-8")], json).into_response()
        }
        None => (StatusCode::SERVICE_UNAVAILABLE, "the node is starting; ask again\n").into_response(),
    }
}

/// A page that is being written.
struct Page<'a, 'e>(&'a mut DescriptorEncoder<'e>);

impl Page<'_, '_> {
    fn counters(&mut self, Family { name, help, values }: Family) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        values.iter().try_for_each(|value| ConstCounter::new(value.count).encode(metric.encode_family(&value.labels)?))
    }

    fn stages(&mut self, stages: &Stages) -> fmt::Result {
        let help = "Time that transactions spent at this node, by stage";
        let mut metric = self.0.encode_descriptor(STAGES, help, None, MetricType::Histogram)?;
        Stage::ALL.into_iter().try_for_each(|stage| {
            let (times, labels) = (stages.of(stage), [("stage", stage.name())]);
            let bounds = BOUNDS_US.iter().map(|us| *us as f64 / 1e6).chain([f64::MAX]);
            let buckets: Vec<(f64, u64)> = bounds.zip(times.counts).collect();
            let (sum, count) = (times.sum.as_secs_f64(), times.counts.iter().sum());
            metric.encode_family(&labels)?.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
        })
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) -> fmt::Result {
        let value = i64::try_from(value).unwrap_or(i64::MAX);
        let metric = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        ConstGauge::new(value).encode(metric)
    }
}

/// A metric without labels.
fn one(name: &'static str, help: &'static str, count: u64) -> Family {
    Family { name, help, values: vec![Value { labels: Vec::new(), count }] }
}

/// A metric with a label, and a count for each of its values.
fn by(
    name: &'static str,
    help: &'static str,
    label: &'static str,
    counts: impl IntoIterator<Item = (&'static str, u64)>,
) -> Family {
    let values = counts.into_iter().map(|(value, count)| Value { labels: vec![(label, value)], count }).collect();
    Family { name, help, values }
}

/// A metric that counts something for each reason.
fn why<R: Reason>(name: &'static str, help: &'static str, label: &'static str, count: impl Fn(R) -> u64) -> Family {
    by(name, help, label, R::ALL.iter().map(|reason| (reason.name(), count(*reason))))
}

impl Collector for Sources {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut page = Page(&mut encoder);
        self.encode_traffic(&mut page)?;
        self.encode_faults(&mut page)?;
        self.encode_disk(&mut page)?;
        page.gauge("answer_bytes", "Memory that answers to readers take", self.budget.taken() as u64)?;
        let help = "Answers, parts of them and notifications that there was no memory for";
        page.counters(one("answers_refused", help, self.budget.refused()))?;
        let Some(view) = self.view.load_full() else { return Ok(()) };
        encode_chain(&view, &mut page)?;
        page.stages(&view.stages)?;
        let machines = [
            view.turbine.families(),
            view.sync.families(),
            catching_up(&view),
            gossip_families(&view),
            view.gulfstream.families(),
            view.counters.families(),
        ];
        machines.into_iter().flatten().try_for_each(|family| page.counters(family))
    }
}

impl Sources {
    /// The page `/metrics`.
    ///
    /// # Panics
    /// Never: writing to memory does not fail.
    #[must_use]
    pub fn page(&self) -> String {
        let mut registry = Registry::with_prefix(PREFIX);
        registry.register_collector(Box::new(self.clone()));
        let mut text = String::new();
        encode(&mut text, &registry).expect("writing to a string does not fail");
        text
    }

    fn encode_traffic(&self, page: &mut Page<'_, '_>) -> fmt::Result {
        let traffic = &self.traffic;
        let counted = |pick: fn((u64, u64)) -> u64| {
            let value = |way: &TrafficKind| {
                let [protocol, transport, direction] = way.labels();
                let labels = vec![("protocol", protocol), ("transport", transport), ("direction", direction)];
                Value { labels, count: pick(traffic.counted(*way)) }
            };
            TrafficKind::ALL.iter().map(value).collect()
        };
        let help = "Messages by protocol, transport and direction";
        page.counters(Family { name: "messages", help, values: counted(|(messages, _)| messages) })?;
        let help = "Bytes by protocol, transport and direction";
        page.counters(Family { name: "bytes", help, values: counted(|(_, bytes)| bytes) })?;
        let help = "Inputs dropped because their lane into the node was full";
        let dropped = Lane::ALL.iter().map(|lane| (lane.name(), self.lanes.dropped(*lane)));
        page.counters(by("lane_dropped", help, "lane", dropped))?;
        let help = "Connections, streams, datagrams and transactions by RPC refused, by what it was";
        page.counters(why("transport_refused", help, "what", |why| traffic.refused(why)))?;
        let help = "Messages not sent, by reason; nothing waits for slow peers";
        page.counters(why("transport_unsent", help, "why", |why| traffic.unsent(why)))?;
        let help = "Connections opened by this node that ended, by reason";
        page.counters(why("transport_ended", help, "why", |why| traffic.ended(why)))?;
        let sync = &traffic.sync;
        page.gauge("sync_links_accepted", "Links of bulk sync that peers opened", sync.accepted() as u64)?;
        page.gauge("sync_links_dialed", "Links of bulk sync that this node opened", sync.dialed() as u64)?;
        page.gauge("sync_queued_bytes", "Bytes of bulk sync that wait to be written", sync.queued() as u64)?;
        let help = "Connections of bulk sync refused, failed or given up, by reason";
        page.counters(why("sync_faults", help, "why", |fault| sync.faults(fault)))
    }

    /// Writes nothing while fault injection is off.
    fn encode_faults(&self, page: &mut Page<'_, '_>) -> fmt::Result {
        let Some(order) = self.faults.order() else { return Ok(()) };
        page.gauge("fault_order", "Number of the fault rules in force", order)?;
        let help = "Packets and connections that fault rules acted on, by what was done";
        page.counters(why("faults", help, "what", |done| self.faults.done(done)))
    }

    fn encode_disk(&self, page: &mut Page<'_, '_>) -> fmt::Result {
        let slowest = u64::try_from(self.disk.slowest().as_millis()).unwrap_or(u64::MAX);
        let help =
            "Longest that the disk took within a minute, milliseconds, a wait under way included; 0: never over 1 s";
        page.gauge("disk_slowest_ms", help, slowest)?;
        page.counters(one("disk_slow", "Times that the disk took over a second", self.disk.slow_answers()))
    }
}

fn encode_chain(view: &View, page: &mut Page<'_, '_>) -> fmt::Result {
    page.gauge("slot_processed", "Slot of the block that this node builds on", view.processed.slot().get())?;
    page.gauge("slot_confirmed", "Newest slot confirmed by two thirds of the stake", view.confirmed.slot().get())?;
    page.gauge("slot_rooted", "The tower's root", view.root.get())?;
    page.gauge("slot_finalized", "Newest slot rooted by two thirds of the stake", view.finalized.slot().get())?;
    page.gauge("slot_clock", "Slot that the clock is in", view.clock_slot.get())?;
    page.gauge("gulfstream_waiting", "Transactions that RPC took and that wait to land", view.backlog.waiting)?;
    page.gauge("peers", "Other nodes in the registry", view.peers.len().saturating_sub(1) as u64)
}

/// How far the node has got, while it catches up.
fn catching_up(view: &View) -> Vec<Family> {
    let mut families = Vec::new();
    if let Some(lowest) = view.stranded {
        let help = "The lowest slot that any peer has, while this node needs an older one";
        families.push(one("sync_stranded_below", help, lowest.get()));
    }
    if let Some(progress) = view.catching_up {
        families.push(one("sync_slots_to_go", "Slots to go while the node catches up", progress.slots_left()));
        let (name, help) = ("sync_milli_slots_per_second", "Its rate, thousandths of a slot");
        families.push(one(name, help, progress.milli_slots_per_second));
        let help = "Time until the node has caught up at this rate";
        families.extend(progress.left.map(|left| one("sync_seconds_left", help, left.as_secs())));
    }
    families
}

/// What gossip counted, and what it holds.
pub(crate) fn gossip_families(view: &View) -> Vec<Family> {
    let now = &view.gossip_now;
    let pushed_to: BTreeSet<_> = now.pushed_to.iter().map(|(_, peer, _)| peer).collect();
    let held = [
        ("nodes", now.nodes),
        ("values", now.values),
        ("table_bytes", now.table_bytes),
        ("waiting", now.waiting),
        ("peers_pushed_to", pushed_to.len()),
    ];
    let help = "What gossip holds now: the table, contact infos whose address is pinged, and the active set";
    let mut families = view.gossip.families();
    families.push(by("gossip_held", help, "what", held.map(|(what, count)| (what, count as u64))));
    families
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::run::shreds::{ArrivedBy, ShredKind};
    use std::{fs, path::Path, time::Duration};
    use sundog_ledger::{MemoryStore, SlotMeta, put_duplicate, put_meta, put_timeline, set_root};
    use sundog_os::net::{catching_up::CatchingUp, client::Client, faults::Rules, scrape::value};
    use sundog_sim::{World, WorldConfig};
    use sundog_turbine::{
        Sender,
        gather::timeline::{Arrival, How, Timeline},
        sync::Progress,
    };
    use sundog_types::{
        Pubkey,
        shred::Kind,
        store::{Batch, Store as _},
    };

    /// A ledger with roots 5 and 9: the first without a timeline, the second with a timeline and a proof of two
    /// versions. Its slot 10 has a timeline that does not decode.
    fn ledger() -> Ledger {
        let store = Arc::new(MemoryStore::new());
        let (peer, address) = (Sender::Peer(Pubkey::new_from_array([2; 32])), ([127, 0, 0, 1], 8_001).into());
        let came = |at_ms, kind, how| Arrival { at_ms, kind, index: 3, how };
        let timeline = Timeline {
            slot: Slot::new(9),
            parent: Some(Slot::new(5)),
            leader: Pubkey::new_from_array([1; 32]),
            first_unix_ms: 1_700_000_000_000,
            complete_ms: Some(7),
            arrivals: vec![
                came(0, Kind::Data, How::Turbine { layer: 2, from: peer }),
                came(1, Kind::Code, How::Turbine { layer: 0, from: Sender::Address(address) }),
                came(7, Kind::Data, How::Recovered),
            ],
            left_out: 4,
        };
        let mut batch = Batch::default();
        [5, 9].into_iter().for_each(|slot| put_meta(&mut batch, Slot::new(slot), &SlotMeta::default()));
        set_root(&mut batch, Slot::new(9), &[Slot::new(5)]);
        put_timeline(&mut batch, Slot::new(9), timeline.encode());
        put_duplicate(&mut batch, Slot::new(9), bytes::Bytes::from_static(b"two versions"));
        put_timeline(&mut batch, Slot::new(10), b"broken".to_vec());
        store.commit(&batch, true).expect("memory does not fail");
        Ledger::new(store)
    }

    /// The sources of a node of which only the view is known.
    pub fn sources(view: Option<Arc<View>>, faults: Faults) -> Sources {
        let view = Arc::new(ArcSwapOption::new(view));
        Sources {
            view,
            traffic: Arc::default(),
            lanes: Lanes::new().0,
            ledger: ledger(),
            faults,
            disk: Disk::default(),
            budget: Budget::new(1),
            written: Arc::default(),
        }
    }

    #[tokio::test]
    async fn every_metric_that_a_release_had_or_the_documentation_names_is_on_the_page() {
        let view = World::new(WorldConfig::default()).hosts[0].view.clone();
        assert!(view.is_some(), "a node has a view from its start");
        let page = sources(view, Faults::on(&Rules::default()).expect("no rules are fine")).page();
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("a workspace");
        let pages = fs::read_dir(repository.join("docs")).expect("a directory").map(|entry| entry.expect("it").path());
        let pages = pages.filter(|path| path.extension().is_some_and(|extension| extension == "md"));
        for path in pages.chain([repository.join("tests/released/66ceb08/answers.json")]) {
            let text = fs::read_to_string(&path).expect("a text");
            for word in text.split(|c: char| !c.is_ascii_alphanumeric() && !"_:".contains(c)) {
                if word.starts_with("sundog_") && !word.contains(|c: char| c.is_uppercase() || c == ':') {
                    let family = format!("\n# TYPE {} ", word.trim_end_matches("_total"));
                    assert!(page.contains(&family), "{word} of {} is missing from\n{page}", path.display());
                }
            }
        }
    }

    #[tokio::test]
    async fn the_metrics_that_the_command_line_reads_are_on_the_page_that_a_node_writes() {
        let off = sources(None, Faults::off()).page();
        assert_eq!((value(&off, "fault_order"), value(&off, "sync_links_accepted")), (None, Some(0)));
        assert_eq!(value(&off, "disk_slowest_ms"), Some(0));
        let rules = Rules { order: 7, peers: Vec::new() };
        let on = sources(None, Faults::on(&rules).expect("no rules are fine"));
        assert_eq!(value(&on.page(), "fault_order"), Some(7));
    }

    async fn served() -> String {
        let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let traffic = Arc::new(Traffic::default());
        let capped = Capped::new(listener, 4, Duration::from_secs(9), Arc::clone(&traffic));
        let view = Arc::new(ArcSwapOption::empty());
        tokio::spawn(serve(
            capped,
            Sources {
                view,
                traffic,
                lanes: Lanes::new().0,
                ledger: ledger(),
                faults: Faults::off(),
                disk: Disk::default(),
                budget: Budget::new(1),
                written: Arc::default(),
            },
        ));
        format!("http://{address}")
    }

    async fn get(url: String) -> (u16, String) {
        let asked = tokio::task::spawn_blocking(move || Client::new(&url).page(&url));
        asked.await.expect("no panic").expect("an answer")
    }

    #[tokio::test]
    async fn a_slots_shreds_are_served_with_their_way_and_sender() {
        let (status, text) = get(served().await + "/shreds/9").await;
        assert_eq!(status, 200, "{text}");
        let shreds: SlotShreds = serde_json::from_str(&text).expect("the JSON of a slot");
        assert_eq!((shreds.slot, shreds.parent, shreds.complete_ms, shreds.left_out), (9, Some(5), Some(7), 4));
        assert!(shreds.two_versions);
        assert_eq!(shreds.counts.into_iter().collect::<Vec<_>>(), [(ArrivedBy::Turbine, 2), (ArrivedBy::Recovered, 1)]);
        let told: Vec<_> = shreds.arrivals.iter().map(|a| (a.at_ms, a.kind, a.layer, a.from.as_deref())).collect();
        let peer = Pubkey::new_from_array([2; 32]).to_string();
        assert_eq!(
            told,
            [
                (0, ShredKind::Data, Some(2), Some(&*peer)),
                (1, ShredKind::Code, Some(0), Some("127.0.0.1:8001")),
                (7, ShredKind::Data, None, None),
            ]
        );
    }

    #[tokio::test]
    async fn a_starting_node_tells_nobody_whom_it_pushes_to() {
        let (status, text) = get(served().await + "/gossip").await;
        assert!(status == 503 && text.contains("ask again"), "{status} {text}");
    }

    #[tokio::test]
    async fn what_is_not_known_is_not_found_and_says_why() {
        let base = served().await;
        let wanted = [
            ("0", 404, "genesis"),
            ("3", 404, "older than what this node keeps; ask for a slot from 5 to 9"),
            ("5", 404, "did not write down how it came"),
            ("7", 404, "skipped"),
            ("11", 404, "this node's root is 9"),
            ("10", 500, "does not decode"),
            ("-1", 400, "-1 is no slot"),
            ("18446744073709551616", 400, "is no slot"),
        ];
        for (slot, status, why) in wanted {
            let (answered, text) = get(format!("{base}/shreds/{slot}")).await;
            assert!(answered == status && text.contains(why), "{slot}: {answered} {text}");
        }
        assert_eq!(get(base + "/metrics").await.0, 200);
    }

    #[test]
    fn progress_is_read_from_the_page_that_a_node_writes_and_a_node_that_keeps_up_has_none() {
        let mut world = World::new(WorldConfig { stakes: vec![1], ..WorldConfig::default() });
        assert!(world.run_until(Duration::from_secs(60), |world| world.hosts[0].view.is_some()));
        let view = world.hosts[0].view.clone().expect("it has published");
        let read = |view: View| CatchingUp::read(&sources(Some(Arc::new(view)), Faults::off()).page());
        assert_eq!(read((*view).clone()), None);

        let (at, target) = (Slot::new(300), Slot::new(1_500));
        let progress = Progress { at, target, milli_slots_per_second: 52_500, left: None };
        let told = |view: View| read(view).expect("it catches up").to_string();
        let catching_up = Some(progress);
        let waits = View { catching_up, ..(*view).clone() };
        assert_eq!(told(waits.clone()), "1200 slots to go, 52.5 slots/s, waiting for blocks");
        let catching_up = Some(Progress { left: Some(Duration::from_secs(22)), ..progress });
        let moves = View { catching_up, ..(*view).clone() };
        assert_eq!(told(moves), "1200 slots to go, 52.5 slots/s, 22 s left");
        let stranded = View { stranded: Some(Slot::new(900)), ..waits };
        assert_eq!(told(stranded), "no peer has blocks before slot 900; its log says what to do");
    }
}
