//! Input files, sweeps and output formats.

use super::*;
use sundog_network::mainnet;
use sundog_terminal::invocation::parse;

/// One more than 2^53, which a double cannot hold.
const LARGE: u64 = 9_007_199_254_740_993;
const TOKYO: Option<usize> = Some(6);

fn read(text: &str) -> Vec<(u64, Option<usize>, bool)> {
    let (validators, _) = stakes::parse(text, &mainnet::geography()).expect(text);
    validators
        .iter()
        .map(|validator| (validator.stake, validator.region, validator.online))
        .collect()
}

fn sweep(line: &str) -> anyhow::Result<Sweep> {
    Sweep::new(&parse(line.split(' '))?)
}

fn report(line: &str) -> Report {
    measure(&parse(line.split(' ')).unwrap(), &sweep(line).unwrap(), "1.2.3").unwrap()
}

#[track_caller]
fn fails<T>(result: anyhow::Result<T>, expected: &str) {
    let message = format!("{:#}", result.err().expect(expected));
    assert!(message.contains(expected), "{message}");
}

#[test]
fn every_format_keeps_large_stakes_exact_and_delinquents_offline() {
    for text in [
        r#"{"validators":[{"identityPubkey":"b","activatedStake":5,"delinquent":true},
            {"identityPubkey":"a","activatedStake":9007199254740993,"delinquent":false}]}"#,
        r#"{"result":{"current":[{"nodePubkey":"a","activatedStake":9007199254740992}],
            "delinquent":[{"nodePubkey":"a","activatedStake":1},{"nodePubkey":"b","activatedStake":5}]}}"#,
        r#"[{"account":"a","active_stake":"9007199254740993","latitude":null,"delinquent":null},{"account":"c"},
            {"account":"b","active_stake":5,"delinquent":true,"longitude":""},{"active_stake":7,"is_active":false}]"#,
        "identity,stake,delinquent\na,\"9,007,199,254,740,993\",\nb,5,TRUE\nTotal,9007199254740998",
        "sep=;\nEpoch 860\n\nIdentity;Stake (SOL);Delinquent\na;9.007.199,254740993;no\n;;\nb;5E-9;yes",
    ] {
        assert_eq!(read(text), [(LARGE, None, true), (5, None, false)], "{text}");
    }
    for text in [
        "---\na: 9007199254740993\nb: 5",
        "a\t9007199254740993\nb\t5",
        "9007199254740993\n5",
    ] {
        assert_eq!(read(text), [(LARGE, None, true), (5, None, true)], "{text}");
    }
}

#[test]
fn a_validator_is_located_by_name_or_by_the_nearest_region() {
    let regions = |text| Vec::from_iter(read(text).into_iter().map(|(_, region, _)| region));
    assert_eq!(
        regions("stake;region;lat;lon\n3;sao paulo\n2;Seoul;37,5;127\n1;N/A"),
        [Some(8), TOKYO, None]
    );
    assert_eq!(
        regions(r#"[{"active_stake":2,"latitude":"37.5","longitude":"127"},{"active_stake":1}]"#),
        [TOKYO, None]
    );
}

#[test]
fn a_bad_stake_file_names_its_line() {
    for (text, expected) in [
        ("identity,stake\na,1\n\n\nb,-2", "line 5: the stake \"-2\""),
        (
            "identity;stake\na;1,234\nb;2",
            "line 2: the stake \"1,234\" could be a decimal",
        ),
        ("identity,stake\na,1,234\nb,2", "line 2: the row has too many cells"),
        ("identity,stake\na,1\nb,", "line 3: the stake is missing"),
        ("identity,stake\na,1\na,1", "line 3: a is also on line 2"),
        ("stake,region\n1,Tokyo\n2,Mars", "line 3: unknown region \"Mars\""),
        ("stake,lat,lon\n1,139,35", "line 2: \"139\" is not a coordinate"),
        ("stake\n1e19\n1e19", "line 3: the total stake exceeds"),
        ("identity,weight\na,1", "line 1: no column is named stake"),
        ("[\n{\"active_stake\":\"many\"}]", "line 2, column"),
        ("{\"validators\":[\n{", "line 2, column"),
        ("{\"error\":{\"code\":429}}", "an error response"),
        ("Warning: old version\n{\n}", "line 1: there is text before the JSON"),
        ("{}", "fewer than two"),
        ("", "the file is empty"),
    ] {
        fails(stakes::parse(text, &mainnet::geography()), expected);
    }
}

#[test]
fn a_stake_file_may_have_a_bom_or_be_utf_16() {
    let text = "\u{feff}stake;region\r\n3;São Paulo\r\n2;Tokyo\r\n1;Tokyo\r\n";
    for bytes in [
        text.as_bytes().to_vec(),
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ] {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, bytes).unwrap();
        let args = parse(["--offline", "tokyo", "--stakes", file.path().to_str().unwrap()]).unwrap();
        let cluster = &Sweep::new(&args).unwrap().runs[0].cluster;
        assert_eq!((cluster.nodes(), cluster.online_nodes().count()), (3, 1));
    }
}

#[test]
fn a_matrix_may_be_triangular_asymmetric_and_in_any_order() {
    let (geography, _) = latency::parse("Round trips\n;c;a;b\na;;;10\nb;;11,5;4\nc;;20;30 ms").unwrap();
    let rows = Vec::from_iter(geography.iter().map(|region| region.round_trips_ms.clone()));
    assert_eq!(rows, [[2.0, 10.0, 20.0], [11.5, 4.0, 30.0], [20.0, 30.0, 2.0]]);

    fails(
        latency::parse(",a,b\na,1\nb,,1"),
        "line 2: no round trip between a and b",
    );
    fails(
        latency::parse(",a,b\na,1\nb,-5,1"),
        "line 3: \"-5\" is not a round trip",
    );
    fails(latency::parse(",a,b\na,1,2"), "line 1: \"b\" has no row");
    fails(
        stakes::parse("stake,lat,lon\n1,2,3", &geography),
        "add latitude and longitude columns",
    );
}

#[test]
fn shards_cover_every_combination_once() {
    let labels = |shard: &str| {
        let runs = sweep(&format!("--nodes 9 --block-size 64,1MB --loss 0,2.5% --shard {shard}"))
            .unwrap()
            .runs;
        Vec::from_iter(runs.into_iter().map(|run| run.label))
    };
    let all = labels("1/1");
    assert_eq!((all.len(), all[3].as_str()), (4, "1039 data shreds, 2.5% loss"));
    assert_eq!(["1/3", "2/3", "3/3"].map(labels).concat(), all);
}

#[test]
fn an_impossible_sweep_is_refused_before_it_starts() {
    fails(sweep("--offline 0,Mars"), "use one of Frankfurt");
    fails(sweep("--erasure 100:100"), "at most 128");
    fails(sweep("--loss NaN"), "from 0 to 90");
    fails(
        sweep(&format!("--seed {0} --fanout {0}", ["1"; 65].join(","))),
        "over 4096 runs",
    );
    fails(
        runs_that_fit(&sweep("--alpenglow --nodes 10,5000").unwrap().runs, 16 << 30),
        "lower --validators",
    );
}

#[test]
fn the_table_json_and_csv_agree() {
    let report = report("--alpenglow --nodes 20 --slots 4 --block-size 32 --offline 0,50");
    let finality = serde_json::to_value(&report).unwrap()["runs"][0]["finalized"][49]["median_ms"].to_string();

    let csv = sheet::Sheet::parse(&report.csv().unwrap()).unwrap().rows;
    let column = csv[0].column("finalized50medianms");
    assert_eq!(
        [csv[1].get(column), csv[2].get(column)],
        [Some(finality.as_str()), None]
    );
    let table = report.times().rows;
    assert_eq!([&table[2][3], &table[5][3]], [&finality, "never"]);
    assert!(report.text(80).contains("50% offline: stalled"));
}

#[test]
fn a_matrix_may_have_extra_and_moved_columns() {
    let (expected, _) = latency::parse("region,NA,LON,latitude,longitude\nNA,2,80,39,-77\nLON,81,3,51,0").unwrap();
    for (text, ignored) in [
        (
            "region,NA,notes,LON,lat,lng\nNA,2,near LON,80,39,-77\nLON,81,,3,51,0",
            "notes",
        ),
        (
            "id,lat,lng,LON,region,NA,pings\n1,39,-77,80,NA,2,500\n2,51,0,3,LON,81,500",
            "id pings",
        ),
        ("NA,LON,lat,lng,\n2,80,39,-77,NA\n81,3,51,0,LON", ""),
        (
            "Measured,June\n,region,NA,LON,lat,lng\n0,NA,2,80,39,-77\n1,LON,81,3,51,0",
            "",
        ),
    ] {
        let (geography, extra) = latency::parse(text).expect(text);
        assert_eq!((&geography, extra.join(" ").as_str()), (&expected, ignored), "{text}");
    }
    fails(
        latency::parse(",a,b,Tokyo\na,1,2,3\nb,2,1,3"),
        "line 1: \"Tokyo\" has no row",
    );
    fails(
        latency::parse(",a,b,a\na,1,2,3\nb,2,1,3"),
        "line 1: a has a second column",
    );
    fails(
        latency::parse("a,b,region\n1,2,a\n2,1"),
        "line 3: the row names no region",
    );
}

#[test]
fn a_stake_file_past_either_limit_is_refused_before_the_rest_is_parsed() {
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len((16 << 20) + 1).unwrap();
    fails(inputs::validators(file.path(), &[], &[]), "limit of 16 MiB");
    for text in [
        "stake\n".to_owned() + &"x\n".repeat(100_001),
        "[".to_owned() + &"{},".repeat(100_001),
    ] {
        fails(stakes::parse(&text, &[]), "limit of 100000 entries");
    }
}

#[test]
fn a_report_opens_with_the_stake_that_was_kept_its_regions_and_the_version() {
    let report = report("--turbine-only --stakes 1.875,5,3,0.125 --validators 2 --block-size 32");
    let (text, page) = (report.text(100), page::render(&report));
    for fact in [
        "the largest 2 (80.0% of the stake, 0 delinquent)",
        " 62.5%, ",
        "sundog 1.2.3",
    ] {
        assert!(
            text.contains(fact) && page.split("<h2>").next().unwrap().contains(fact),
            "{fact} in {text}"
        );
    }
}

#[test]
fn every_format_gives_the_sample_and_the_interval_and_admits_too_few_leaders() {
    let short = report("--turbine-only --validators 30 --block-size 32");
    let json = &serde_json::to_value(&short).unwrap()["runs"][0];
    let [low, high] = ["low_ms", "high_ms"].map(|end| json["received"][49][end].to_string());
    assert_eq!(
        short.intervals().rows[0][3..],
        [format!("{low} to {high}").as_str(), "95%", "6", "20", "rough"]
    );
    let csv = sheet::Sheet::parse(&short.csv().unwrap()).unwrap().rows;
    let cells = ["received50lowms", "producedleaders", "toofewleaders"].map(|name| csv[1].get(csv[0].column(name)));
    assert_eq!(cells, [low.as_str(), "6", "true"].map(Some));
    for output in [short.text(100), page::render(&short)] {
        assert!(output.contains("6 leaders is too small"), "{output}");
    }

    // On a uniform network the leader does not matter, but it takes six of them to show that.
    let warnings = |slots| {
        report(&format!(
            "--turbine-only --validators 30 --block-size 32 --latency 80 --slots {slots}"
        ))
        .warnings()
        .len()
    };
    assert_eq!([1, 19, 20].map(warnings), [1, 1, 0]);
}

#[test]
fn both_protocols_share_a_page_on_which_a_stall_has_no_count_of_skipped_slots() {
    let report = report("--compare --stakes 1,1,1,1,1 --offline 40 --slots 8 --block-size 32 --slot-ms 200");
    let runs = Vec::from_iter(
        report
            .runs
            .iter()
            .map(|run| (run.label.as_str(), run.plan.slot_ms, run.outcome.stalled)),
    );
    assert_eq!(runs, [("Tower BFT", 200, true), ("Alpenglow", 200, false)]);
    assert_eq!(report.slots().rows[0][3], "stalled");
    let page = page::render(&report);
    assert!(page.contains("Tower BFT</span><i class='stall'>") && page.contains("Alpenglow</span><i style"));
}

#[test]
fn merged_shards_equal_the_whole_sweep_and_anything_else_fails() {
    sundog_terminal::mute();
    const SWEEP: &str = "--compare --validators 4 --slots 4 --block-size 4 --erasure 4:4";
    let directory = tempfile::tempdir().unwrap();
    let saved = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
    let json = |more: &str| serde_json::to_string(&report(&format!("{SWEEP} --shard {more}"))).unwrap();
    let merge_with = |name: &str, text: &str| {
        std::fs::write(directory.path().join(name), text).unwrap();
        crate::commands::merge::run(&parse([directory.path().to_str().unwrap()]).unwrap())
    };
    for shard in ["1/3", "3/3"] {
        let folder = directory.path().join("artifact");
        let line = SWEEP
            .split(' ')
            .chain(["--shard", shard, "--report", folder.to_str().unwrap()]);
        run(&parse(line).unwrap(), "1.2.3").unwrap();
    }

    let second = json("2/3");
    fails(merge_with("shard-2.json", ""), "did not finish: 2/3");
    assert!(saved("report.html").contains("Missing shards: 2/3"));
    fails(merge_with("b.json", &second[..500]), "b.json is damaged");
    fails(
        merge_with(
            "b.json",
            &second.replace("\"stake_percent\":1,", "\"stake_percent\":0,"),
        ),
        "inconsistent",
    );
    fails(
        merge_with("b.json", &second.replace("1.2.3", "1.2.4")),
        "different versions",
    );
    fails(
        merge_with("b.json", &json("2/3 --latency 9")),
        "different options or input files",
    );
    fails(merge_with("b.json", &json("2/2")), "different shard counts");

    merge_with("b.json", &second).unwrap();
    let whole = report(SWEEP);
    assert_eq!(
        [saved("report.html"), saved("report.csv")],
        [page::render(&whole), whole.csv().unwrap()]
    );
    fails(merge_with("copy.json", &second), "there twice");
}
