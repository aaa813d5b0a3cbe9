//! The files of the scenario library.

use sundog_scenario::Scenario;
use sundog_validator::sim::SimStage;

fn all_pass(set: &str) {
    for file in std::fs::read_dir(format!("{}/../tools/scenario/library/{set}", env!("CARGO_MANIFEST_DIR"))).expect(set)
    {
        let path = file.expect("a file").path();
        let scenario: Scenario = std::fs::read_to_string(&path).expect("text").parse().expect("a scenario");
        let report = SimStage::new(&scenario).play(&scenario, &|_, _| {});
        assert_eq!(report.broken, None, "sundog scenario run {}", path.display());
        assert_eq!(report.has_allowed_halt(), scenario.rules.allows_halt(), "whether {} halts", path.display());
    }
}

#[test]
fn the_cluster_tests_of_agave_pass() {
    all_pass("agave");
}

#[test]
fn the_troubles_of_apps_the_faults_and_the_outages_pass() {
    ["apps", "faults", "outages"].into_iter().for_each(all_pass);
}
