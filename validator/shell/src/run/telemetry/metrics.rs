//! Prometheus metrics: what the protocols' state machines count, and what the process around them measures.

use super::written::Recent;
use arc_swap::ArcSwapOption;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeGaugeValue, EncodeMetric as _, MetricEncoder, NoLabelSet, text::encode},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
    registry::Registry,
};
use std::{
    fmt,
    path::PathBuf,
    sync::{Arc, Mutex},
};
use sundog_backend::handles::{
    lanes::{Lane, Lanes},
    notes::Notes,
    readiness,
    shell::Shell,
};
use sundog_client::scrape::{PREFIX, STAGES};
use sundog_ledger::Ledger;
use sundog_net::{
    faults::Faults,
    traffic::{Traffic, TrafficKind},
};
use sundog_node::View;
use sundog_os::usage;
use sundog_rpc::{Budget, budget::BUDGET_BYTES};
use sundog_storage::latency::Disk;
use sundog_types::{
    compact::CompactCollect,
    health::{Health, Readiness},
    lock,
    metrics::{Family, Value},
    reasons::Reason,
    stages::{BOUNDS_US, Histogram, Stage},
};

/// Where the metrics come from.
#[derive(Clone)]
pub(crate) struct Sources {
    /// The node's view.
    pub view: Arc<ArcSwapOption<View>>,
    /// The sockets' counters.
    pub traffic: Arc<Traffic>,
    /// The node's input queues.
    pub lanes: Lanes,
    pub ledger: Ledger,
    /// The fault injector.
    pub faults: Faults,
    pub disk: Disk,
    /// The memory budget for RPC responses.
    pub budget: Arc<Budget>,
    /// What the last blocks wrote.
    pub written: Arc<Recent>,
    pub notes: Arc<Mutex<Notes>>,
    /// The ledger's directory.
    pub directory: PathBuf,
}

impl fmt::Debug for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sources")
    }
}

/// The metrics that the state machines list among their counters, but that can also fall.
const GAUGES: [&str; 2] = ["turbine_held_items", "turbine_jobs"];

/// Writes metric families to the `/metrics` response.
struct Page<'a, 'e>(&'a mut DescriptorEncoder<'e>);

impl Page<'_, '_> {
    fn write(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        values: impl FnOnce(MetricEncoder<'_>) -> fmt::Result,
    ) -> fmt::Result {
        values(self.0.encode_descriptor(name, &format!("{help}."), None, kind)?)
    }

    fn counters(&mut self, Family { name, help, values }: Family) -> fmt::Result {
        self.write(name, help, MetricType::Counter, |mut metric| {
            for value in &values {
                ConstCounter::new(value.count).encode(metric.encode_family(&value.labels)?)?;
            }
            Ok(())
        })
    }

    fn gauges(&mut self, Family { name, help, values }: Family) -> fmt::Result {
        self.write(name, help, MetricType::Gauge, |mut metric| {
            for value in &values {
                ConstGauge::new(value.count).encode(metric.encode_family(&value.labels)?)?;
            }
            Ok(())
        })
    }

    fn gauge(&mut self, name: &str, help: &str, value: impl EncodeGaugeValue) -> fmt::Result {
        self.write(name, help, MetricType::Gauge, |metric| {
            ConstGauge::new(value).encode(metric)
        })
    }

    fn histograms(&mut self, view: &View) -> fmt::Result {
        let encode = |mut metric: MetricEncoder<'_>, times: &Histogram| {
            let bounds = BOUNDS_US.iter().map(|us| *us as f64 / 1e6).chain([f64::INFINITY]);
            let buckets: Vec<(f64, u64)> = bounds.zip(times.counts).collect();
            metric.encode_histogram::<NoLabelSet>(times.sum.as_secs_f64(), times.counts.iter().sum(), &buckets, None)
        };
        let kind = MetricType::Histogram;
        let blocks = &view.block_times;

        let help = "Time from the first shred of another leader's block until it is replayed";
        self.write("block_replay_seconds", help, kind, |metric| {
            encode(metric, &blocks.replay)
        })?;

        let help = "Time from the end of a block until two thirds of the stake have voted for it";
        self.write("block_confirmation_seconds", help, kind, |metric| {
            encode(metric, &blocks.confirmation)
        })?;

        let help = "Time that transactions spent at this node, by stage";
        self.write(STAGES, help, kind, |mut metric| {
            for stage in Stage::ALL {
                encode(metric.encode_family(&[("stage", stage.name())])?, view.stages.of(stage))?;
            }
            Ok(())
        })
    }
}

/// A metric without labels.
fn unlabeled(name: &'static str, help: &'static str, count: u64) -> Family {
    Family {
        name,
        help,
        values: vec![Value {
            labels: Vec::new(),
            count,
        }],
    }
}

/// A metric with a label, and a count for each of its values.
fn labeled(
    name: &'static str,
    help: &'static str,
    label: &'static str,
    counts: impl IntoIterator<Item = (&'static str, u64)>,
) -> Family {
    let values = counts
        .into_iter()
        .map(|(value, count)| Value {
            labels: vec![(label, value)],
            count,
        })
        .collect();
    Family { name, help, values }
}

/// A metric that counts something for each reason.
fn by_reason<R: Reason>(
    name: &'static str,
    help: &'static str,
    label: &'static str,
    count: impl Fn(R) -> u64,
) -> Family {
    labeled(
        name,
        help,
        label,
        R::ALL.iter().map(|reason| (reason.name(), count(*reason))),
    )
}

impl Collector for Sources {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut page = Page(&mut encoder);
        self.encode_traffic(&mut page)?;
        self.encode_faults(&mut page)?;
        self.encode_disk(&mut page)?;
        self.encode_process(&mut page)?;
        page.gauge(
            "answer_bytes",
            "Memory held by responses to RPC clients",
            self.budget.taken() as u64,
        )?;
        let help = "Responses, response chunks and notifications refused for lack of memory";
        page.counters(unlabeled("answers_refused", help, self.budget.refused()))?;

        // The rest comes from the view, which a starting node has not published yet.
        let Some(view) = self.view.load_full() else {
            return Ok(());
        };
        encode_chain(&view, &mut page)?;
        encode_readiness(&view, readiness::of(&view, &self.lanes), &mut page)?;
        page.gauges(self.memory(&view))?;
        page.histograms(&view)?;
        encode_catching_up(&view, &mut page)?;
        encode_gossip(&view, &mut page)?;

        let machines = [
            view.turbine.families(),
            view.sync.families(),
            view.gulfstream.families(),
            view.activity.families(),
            view.counters.families(),
        ];
        for family in machines.into_iter().flatten() {
            if GAUGES.contains(&family.name) {
                page.gauges(family)?;
            } else {
                page.counters(family)?;
            }
        }
        Ok(())
    }
}

impl Sources {
    /// The sources of a node whose ledger is in this directory.
    #[must_use]
    pub(crate) fn new(shell: Shell, ledger: Ledger, disk: Disk, directory: PathBuf) -> Self {
        let Shell {
            lanes,
            view,
            traffic,
            faults,
            notes,
            ..
        } = shell;
        Self {
            view,
            traffic,
            lanes,
            ledger,
            faults,
            disk,
            budget: Budget::new(BUDGET_BYTES),
            written: Arc::default(),
            notes,
            directory,
        }
    }

    /// The page `/metrics`.
    ///
    /// # Panics
    /// Never: writing to memory does not fail.
    #[must_use]
    pub(crate) fn page(&self) -> String {
        let mut registry = Registry::with_prefix(PREFIX);
        registry.register_collector(Box::new(self.clone()));
        let mut text = String::new();
        encode(&mut text, &registry).expect("writing to a string does not fail");
        text
    }

    fn encode_traffic(&self, page: &mut Page<'_, '_>) -> fmt::Result {
        let traffic = &self.traffic;
        let values_of = |pick: fn((u64, u64)) -> u64| {
            let value = |kind: &TrafficKind| {
                let [protocol, transport, direction] = kind.labels();
                let labels = vec![
                    ("protocol", protocol),
                    ("transport", transport),
                    ("direction", direction),
                ];
                Value {
                    labels,
                    count: pick(traffic.counted(*kind)),
                }
            };
            TrafficKind::ALL.iter().map(value).collect()
        };

        let help = "Messages by protocol, transport and direction";
        page.counters(Family {
            name: "transport_messages",
            help,
            values: values_of(|(messages, _)| messages),
        })?;
        let help = "Bytes by protocol, transport and direction";
        page.counters(Family {
            name: "transport_bytes",
            help,
            values: values_of(|(_, bytes)| bytes),
        })?;

        let help = "Inputs dropped because their input queue was full";
        let dropped = Lane::ALL.iter().map(|lane| (lane.name(), self.lanes.dropped(*lane)));
        page.counters(labeled("lane_dropped", help, "lane", dropped))?;

        let help = "Connections, streams, datagrams and RPC transactions refused, by kind";
        page.counters(by_reason("transport_refused", help, "what", |why| traffic.refused(why)))?;
        let help = "Messages dropped before sending, by reason; the node never waits for slow peers";
        page.counters(by_reason("transport_unsent", help, "why", |why| traffic.unsent(why)))?;
        let help = "Outbound connections that ended, by reason";
        page.counters(by_reason("transport_ended", help, "why", |why| traffic.ended(why)))?;

        let sync = &traffic.sync;
        let help = "Open bulk sync connections";
        let links = [("accepted", sync.accepted() as u64), ("dialed", sync.dialed() as u64)];
        page.gauges(labeled("sync_open_links", help, "kind", links))?;
        page.gauge(
            "sync_queued_bytes",
            "Bulk sync bytes queued for sending",
            sync.queued() as u64,
        )?;
        let help = "Bulk sync connections refused, failed or abandoned, by reason";
        page.counters(by_reason("sync_faults", help, "why", |fault| sync.faults(fault)))
    }

    /// Writes the operator port's refusals, and the injected faults if fault injection is on.
    fn encode_faults(&self, page: &mut Page<'_, '_>) -> fmt::Result {
        let help = "Connections and orders that the operator port refused, by reason";
        page.counters(by_reason("operator_refused", help, "why", |why| {
            self.traffic.operator_refusals(why)
        }))?;

        let Some(order) = self.faults.order() else {
            return Ok(());
        };
        page.gauge("fault_order", "Sequence number of the active fault rules", order)?;
        let help = "Packets and connections affected by fault rules, by action";
        page.counters(by_reason("faults", help, "what", |fault| self.faults.injected(fault)))
    }

    /// Leaves out CPU time and resident memory if the operating system does not report them.
    fn encode_process(&self, page: &mut Page<'_, '_>) -> fmt::Result {
        page.gauge(
            "ledger_bytes",
            "Disk space used by the ledger directory",
            usage::disk_bytes(&self.directory),
        )?;
        let allocations = sundog_os::kernel::memory::allocations();
        page.counters(unlabeled(
            "process_allocations",
            "Heap allocations made by the process",
            allocations,
        ))?;

        let pid = std::process::id();
        let Some((seconds, bytes)) = usage::cpu_seconds(pid).zip(usage::memory_bytes(pid)) else {
            return Ok(());
        };
        page.gauge("process_resident_memory_bytes", "Resident memory of the process", bytes)?;
        let help = "CPU time used by the process";
        page.write("process_cpu_seconds", help, MetricType::Counter, |metric| {
            ConstCounter::new(seconds).encode(metric)
        })
    }

    fn memory(&self, view: &View) -> Family {
        let mut owners = sundog_runtime::bank::memory::by_every_owner(&view.processed);
        let traces = lock(&self.notes).marks.bytes();
        owners.extend([
            ("recent_writes", self.written.memory_bytes() as u64),
            ("traces", traces as u64),
        ]);
        labeled(
            "memory_bytes",
            "Estimated memory of the largest caches and buffers, by owner",
            "owner",
            owners,
        )
    }

    fn encode_disk(&self, page: &mut Page<'_, '_>) -> fmt::Result {
        let help = "Longest disk wait in the last minute, including one in progress; 0 if none exceeded a second";
        page.gauge("disk_slowest_seconds", help, self.disk.slowest().as_secs_f64())?;
        page.counters(unlabeled(
            "disk_slow",
            "Disk operations that took over a second",
            self.disk.slow_answers(),
        ))
    }
}

fn encode_chain(view: &View, page: &mut Page<'_, '_>) -> fmt::Result {
    let help = "Latest slot at each level: clock, processed, confirmed, rooted and finalized";
    let slots = [
        ("clock", view.clock_slot),
        ("processed", view.processed.slot()),
        ("confirmed", view.confirmed.slot()),
        ("rooted", view.root),
        ("finalized", view.finalized.slot()),
    ];
    page.gauges(labeled(
        "slot",
        help,
        "level",
        slots.map(|(level, slot)| (level, slot.get())),
    ))?;
    page.gauge(
        "gossip_table_bytes",
        "Memory used by the gossip table (CRDS)",
        view.gossip_now.table_bytes as u64,
    )?;
    page.gauge(
        "gulfstream_waiting",
        "Transactions accepted over RPC that are waiting to land",
        view.backlog.waiting,
    )?;
    page.gauge(
        "peers",
        "Other nodes heard from through gossip in the last 15 seconds",
        view.online_peers as u64,
    )
}

fn encode_readiness(view: &View, readiness: Readiness, page: &mut Page<'_, '_>) -> fmt::Result {
    let is_healthy = readiness.is_ready() && view.health() == Health::Ok;
    page.gauge(
        "healthy",
        "1 if the node is ready and `getHealth` reports `ok`, otherwise 0",
        u64::from(is_healthy),
    )?;
    page.gauge(
        "ready",
        "1 if `/ready` responds with 200, otherwise 0",
        u64::from(readiness.is_ready()),
    )?;

    let states = Readiness::NAMES.map(|name| (name, u64::from(name == readiness.name())));
    page.gauges(labeled(
        "readiness",
        "1 for the state that `/ready` reports, and 0 for the others",
        "state",
        states,
    ))
}

/// Writes the node's progress while it catches up.
fn encode_catching_up(view: &View, page: &mut Page<'_, '_>) -> fmt::Result {
    if let Some(lowest) = view.stranded {
        let help = "Lowest slot available from any peer, reported while this node needs an older one";
        page.gauge("sync_stranded_slot", help, lowest.get())?;
    }

    let Some(progress) = view.catching_up else {
        return Ok(());
    };
    page.gauge(
        "sync_remaining_slots",
        "Slots remaining while the node catches up",
        progress.slots_left(),
    )?;
    let rate = progress.milli_slots_per_second as f64 / 1_000.0;
    page.gauge("sync_slots_per_second", "Rate at which the node catches up", rate)?;

    let Some(left) = progress.left else { return Ok(()) };
    page.gauge(
        "sync_remaining_seconds",
        "Time until the node catches up at its current rate",
        left.as_secs(),
    )
}

fn encode_gossip(view: &View, page: &mut Page<'_, '_>) -> fmt::Result {
    let help =
        "Current size of the gossip table, of the contact infos awaiting a ping check, and of the push active set";
    page.gauges(labeled("gossip_held_items", help, "what", gossip_item_counts(view)))?;

    // `sundog gossip` shows what was sent. Here, the transport's counters already include it.
    for family in view.gossip.families() {
        if family.name != "gossip_sent" {
            page.counters(family)?;
        }
    }
    Ok(())
}

/// How many items of each kind gossip holds.
pub(crate) fn gossip_item_counts(view: &View) -> [(&'static str, u64); 4] {
    let gossip = &view.gossip_now;
    let pushed_to = gossip.pushed_to.iter().map(|(_, peer, _)| peer).collect_set();
    let counts = [
        ("nodes", gossip.nodes),
        ("values", gossip.values),
        ("waiting", gossip.waiting),
        ("peers_pushed_to", pushed_to.len()),
    ];
    counts.map(|(what, count)| (what, count as u64))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::run::telemetry::pages::serve;
    use std::{fs, path::Path, time::Duration};
    use sundog_backend::explorer::mechanisms::shreds::{ArrivedBy, SlotShreds};
    use sundog_client::{
        Client,
        catching_up::CatchingUp,
        scrape::{number, value},
    };
    use sundog_faults::Rules;
    use sundog_ledger::{MemoryStore, SlotMeta, put_duplicate, put_meta, put_timeline, set_root};
    use sundog_reports::queries::shreds::ShredKind;
    use sundog_sim::{World, WorldConfig};
    use sundog_turbine::{
        Sender,
        sync::Progress,
        window::timeline::{Arrival, ArrivalPath, ShredTimeline},
    };
    use sundog_types::Slot;
    use sundog_types::{
        Pubkey,
        shred::Kind,
        store::{Batch, Store as _},
    };

    /// A ledger with roots 5 and 9: the first without a timeline, the second with a timeline and a duplicate
    /// block proof. Its slot 10 has a timeline that does not decode.
    fn ledger() -> Ledger {
        let store = Arc::new(MemoryStore::new());
        let peer = Sender::Peer(Pubkey::new_from_array([2; 32]));
        let address = ([127, 0, 0, 1], 8_001).into();
        let arrival = |at_ms, kind, how| Arrival {
            at_ms,
            kind,
            index: 3,
            how,
        };
        let timeline = ShredTimeline {
            slot: Slot::new(9),
            parent: Some(Slot::new(5)),
            leader: Pubkey::new_from_array([1; 32]),
            first_unix_ms: 1_700_000_000_000,
            complete_ms: Some(7),
            arrivals: vec![
                arrival(0, Kind::Data, ArrivalPath::Turbine { layer: 2, from: peer }),
                arrival(
                    1,
                    Kind::Code,
                    ArrivalPath::Turbine {
                        layer: 0,
                        from: Sender::Address(address),
                    },
                ),
                arrival(7, Kind::Data, ArrivalPath::Recovered),
            ],
            left_out: 4,
        };

        let mut batch = Batch::default();
        for slot in [5, 9] {
            put_meta(&mut batch, Slot::new(slot), &SlotMeta::default());
        }
        set_root(&mut batch, Slot::new(9), &[Slot::new(5)]);
        put_timeline(&mut batch, Slot::new(9), timeline.encode());
        put_duplicate(&mut batch, Slot::new(9), bytes::Bytes::from_static(b"two versions"));
        put_timeline(&mut batch, Slot::new(10), b"broken".to_vec());
        store.commit(&batch, true).expect("memory does not fail");
        Ledger::new(store)
    }

    /// The sources of a node of which only the view is known.
    pub(crate) fn sources(view: Option<Arc<View>>, faults: Faults) -> Sources {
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
            notes: Arc::default(),
            directory: PathBuf::new(),
        }
    }

    /// The page of a node that has every metric.
    pub(crate) fn full_page() -> String {
        let view = World::new(WorldConfig::default()).hosts[0]
            .observed
            .view
            .clone()
            .expect("a node has a view from its start");
        let progress = Progress {
            at: Slot::ZERO,
            target: Slot::ZERO,
            milli_slots_per_second: 1,
            left: Some(Duration::ZERO),
        };
        let counters = Arc::new(sundog_node::Counters {
            abstained: [("switch", 1)].into(),
            ..Default::default()
        });
        let view = View {
            catching_up: Some(progress),
            stranded: Some(Slot::ZERO),
            counters,
            ..(*view).clone()
        };
        sources(
            Some(Arc::new(view)),
            Faults::on(&Rules::default()).expect("no rules are fine"),
        )
        .page()
    }

    /// Prometheus computes no quantiles without it.
    #[tokio::test]
    async fn every_histogram_ends_with_the_infinity_bucket() {
        let page = full_page();
        assert_eq!(
            ["le=\"64.0\"", "le=\"+Inf\""].map(|bound| page.matches(bound).count()),
            [Stage::COUNT + 2; 2]
        );
    }

    /// The row of a metric in the manual, from its lines on the page.
    fn row(lines: &str) -> String {
        let mut lines = lines.lines();
        let (name, help) = lines.next().and_then(|line| line.split_once(' ')).expect("a help");
        let (_, kind) = lines.next().and_then(|line| line.rsplit_once(' ')).expect("a type");
        let pairs = lines.next().unwrap_or_default().split(['{', ',']);
        let labels: Vec<&str> = pairs.filter_map(|pair| Some(pair.split_once('=')?.0)).collect();
        let suffix = if kind == "counter" { "_total" } else { "" };
        format!(
            "{name}{suffix},{kind},{},\"{}\"\n",
            labels.join(" "),
            help.replace('"', "\"\"")
        )
    }

    #[tokio::test]
    async fn the_manual_lists_the_metrics_as_they_are_defined() {
        let mut rows: Vec<String> = full_page().split("# HELP ").skip(1).map(row).collect();
        rows.sort();
        let table = format!("name,type,labels,help\n{}", rows.concat());
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/metrics.csv");
        if std::env::var_os("SUNDOG_WRITE_DOCS").is_some() {
            return fs::write(path, table).expect("it can be written");
        }
        let listed = fs::read_to_string(path).expect("a text");
        assert!(
            listed == table,
            "docs/reference/metrics.csv is out of date; run this with SUNDOG_WRITE_DOCS=1"
        );
    }

    #[tokio::test]
    async fn every_metric_that_the_documentation_names_is_on_the_page() {
        let page = full_page();
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let folders = ["docs/guides", "docs/reference"].map(|folder| fs::read_dir(repository.join(folder)));
        let pages = folders.into_iter().flat_map(|folder| folder.expect("a directory"));
        let pages = pages.map(|entry| entry.expect("it").path());
        let pages = pages.filter(|path| path.extension().is_some_and(|extension| extension == "md"));
        let others = ["deploy/alerts.yml", "deploy/grafana.json"];
        for path in pages.chain(others.map(|path| repository.join(path))) {
            let text = fs::read_to_string(&path).expect("a text");
            // The Python package, and the crates that follow `RUST_LOG=`, begin as metrics do.
            let text = text.replace("sundog_localnet", "");
            let words = text.split_whitespace().filter(|word| !word.contains("RUST_LOG="));
            for word in words.flat_map(|word| word.split(|c: char| !c.is_ascii_alphanumeric() && !"_:".contains(c))) {
                if word.starts_with("sundog_") && !word.contains(|c: char| c.is_uppercase() || c == ':') {
                    let family = format!(
                        "\n# TYPE {} ",
                        word.trim_end_matches("_total").trim_end_matches("_bucket")
                    );
                    assert!(
                        page.contains(&family),
                        "{word} of {} is missing from\n{page}",
                        path.display()
                    );
                }
            }
        }
    }

    #[tokio::test]
    async fn the_metrics_that_the_command_line_reads_are_on_the_page_that_a_node_writes() {
        let off = sources(None, Faults::off()).page();
        assert_eq!(value(&off, "fault_order"), None);
        assert_eq!(number(&off, "disk_slowest_seconds"), Some(0.0));
        let rules = Rules {
            order: 7,
            peers: Vec::new(),
            ..Rules::default()
        };
        let on = sources(None, Faults::on(&rules).expect("no rules are fine"));
        assert_eq!(value(&on.page(), "fault_order"), Some(7));
    }

    async fn start_server() -> String {
        let listener = tokio::net::TcpListener::bind(("127.0.0.1", 0))
            .await
            .expect("a free port");
        let address = listener.local_addr().expect("bound");
        let limited =
            sundog_server::limited_listener::LimitedListener::new(listener, 4, Duration::from_secs(9), Arc::default());
        let sources = sources(None, Faults::off());
        tokio::spawn(serve(limited, sources.clone(), Arc::new(sources), None, None));
        format!("http://{address}")
    }

    async fn get(url: String) -> (u16, String) {
        let request = tokio::task::spawn_blocking(move || Client::new(&url).page(&url));
        request.await.expect("no panic").expect("an answer")
    }

    #[tokio::test]
    async fn shreds_are_served_with_their_arrival_path_and_sender() {
        let (status, text) = get(start_server().await + "/shreds/9").await;
        assert_eq!(status, 200, "{text}");
        let shreds: SlotShreds = serde_json::from_str(&text).expect("the JSON of a slot");
        assert_eq!(
            (shreds.slot, shreds.parent, shreds.complete_ms, shreds.left_out),
            (9, Some(5), Some(7), 4)
        );
        assert!(shreds.two_versions);
        assert_eq!(
            shreds.counts.into_iter().collect::<Vec<_>>(),
            [(ArrivedBy::Turbine, 2), (ArrivedBy::Recovered, 1)]
        );
        let arrivals: Vec<_> = shreds
            .arrivals
            .iter()
            .map(|a| (a.at_ms, a.kind, a.layer, a.from.as_deref()))
            .collect();
        let peer = Pubkey::new_from_array([2; 32]).to_string();
        assert_eq!(
            arrivals,
            [
                (0, ShredKind::Data, Some(2), Some(&*peer)),
                (1, ShredKind::Code, Some(0), Some("127.0.0.1:8001")),
                (7, ShredKind::Data, None, None),
            ]
        );
    }

    #[tokio::test]
    async fn the_gossip_page_is_unavailable_while_the_node_starts() {
        let (status, text) = get(start_server().await + "/gossip").await;
        assert!(status == 503 && text.contains("try again"), "{status} {text}");
    }

    #[tokio::test]
    async fn a_request_for_unavailable_shreds_gets_a_status_and_a_reason() {
        let base = start_server().await;
        let wanted = [
            ("0", 404, "genesis"),
            ("3", 404, "purged from this node's ledger; try a slot from 5 to 9"),
            ("5", 404, "did not record how its shreds arrived"),
            ("7", 404, "skipped"),
            (
                "11",
                404,
                "has not reached it yet; wait, or try a slot up to its root, 9",
            ),
            ("10", 500, "cannot decode"),
            ("-1", 400, "-1 is not a slot"),
            ("18446744073709551616", 400, "is not a slot"),
        ];
        for (slot, status, why) in wanted {
            let (actual_status, text) = get(format!("{base}/shreds/{slot}")).await;
            assert!(
                actual_status == status && text.contains(why),
                "{slot}: {actual_status} {text}"
            );
        }
        assert_eq!(get(base + "/metrics").await.0, 200);
    }

    #[test]
    fn catch_up_progress_is_reported_only_while_the_node_is_behind() {
        let mut world = World::new(WorldConfig {
            stakes: vec![1],
            ..WorldConfig::default()
        });
        assert!(world.run_until(Duration::from_secs(60), |world| world.hosts[0].observed.view.is_some()));
        let view = world.hosts[0].observed.view.clone().expect("it has published");
        let read = |view: View| CatchingUp::read(&sources(Some(Arc::new(view)), Faults::off()).page());
        assert_eq!(read((*view).clone()), None);

        let progress = Progress {
            at: Slot::new(300),
            target: Slot::new(1_500),
            milli_slots_per_second: 52_500,
            left: None,
        };
        let describe = |view: View| read(view).expect("it catches up").to_string();
        let catching_up = Some(progress);
        let waiting = View {
            catching_up,
            ..(*view).clone()
        };
        assert_eq!(
            describe(waiting.clone()),
            "1200 slots to go, 52.5 slots/s, waiting for blocks"
        );

        let catching_up = Some(Progress {
            left: Some(Duration::from_secs(22)),
            ..progress
        });
        let advancing = View {
            catching_up,
            ..(*view).clone()
        };
        assert_eq!(describe(advancing), "1200 slots to go, 52.5 slots/s, 22 s left");

        let stranded = View {
            stranded: Some(Slot::new(900)),
            ..waiting
        };
        assert_eq!(
            describe(stranded),
            "no peer has blocks before slot 900; see the node's log for how to recover"
        );
    }
}
