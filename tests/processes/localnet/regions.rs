//! A localnet's nodes are in regions, and stay there.

use crate::support::{Scripted, until};
use serde_json::Value;
use std::fs;
use sundog_client::{Client, scrape};

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn nodes_keep_their_regions_through_add_heal_and_resume() {
    let directory = tempfile::tempdir().unwrap();
    let script = Scripted(directory.path().join("net"));
    let try_run = |line: &str| script.localnet(&Vec::from_iter(line.split(' ')));
    let run = |line: &str| {
        let ended = try_run(line);
        assert!(ended.status.success(), "{line}: {}", ended.stderr);
        ended.stdout
    };
    let nodes = || {
        let cluster: Value = serde_json::from_slice(&fs::read(script.0.join("cluster.json")).unwrap()).unwrap();
        cluster["nodes"].as_array().unwrap().clone()
    };
    let regions = || {
        Vec::from_iter(
            nodes()
                .iter()
                .filter_map(|node| Some(node["region"].as_str()?.to_owned())),
        )
    };
    let all_delay_packets = || {
        for node in nodes() {
            let url = node["metrics"].as_str().unwrap();
            let delayed = || scrape::count(&Client::new(url).get(url).unwrap(), "faults", Some("delayed")).unwrap();
            let before = delayed();
            until("the node delays packets", || delayed() > before);
        }
    };

    let banner = run("start --rpc-port 0 --validators 2 --regions Frankfurt,tokyo");
    assert!(banner.contains("regions: 0 Frankfurt, 1 Tokyo"), "{banner}");
    all_delay_packets();
    for line in ["add --region sao-paulo", "add", "link 0 1 --loss 5", "heal"] {
        run(line);
    }
    assert_eq!(regions(), ["frankfurt", "tokyo", "sao-paulo", "tokyo"]);
    all_delay_packets();

    assert!(try_run("start --regions london").stderr.contains("ignored: --regions"));
    run("stop");
    assert!(run("start --rpc-port 0").contains("resuming with --regions frankfurt,tokyo"));
    assert_eq!(regions(), ["frankfurt", "tokyo", "sao-paulo", "tokyo"]);
    all_delay_packets();

    run("stop");
    run("start --rpc-port 0 --forget regions");
    assert!(
        try_run("add --region tokyo")
            .stderr
            .contains("this localnet has no regions")
    );
    assert_eq!((regions().len(), nodes().len()), (0, 4));
}
