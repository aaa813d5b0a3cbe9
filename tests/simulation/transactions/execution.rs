//! A block has one result, however a node cuts it into batches and threads.

use sundog_sim::execution::{self, Corners};

#[test]
fn generated_blocks_reach_every_corner_and_have_the_results_of_the_plain_svm() {
    let seeds = if cfg!(feature = "full") { 0..100 } else { 0..6 };
    let mut corners = Corners::default();
    for seed in seeds {
        let outcome = execution::run(seed);
        assert_eq!(
            outcome.difference, None,
            "`sundog sim execution --seed {seed}` shrinks it"
        );
        corners.add(&outcome.corners);
    }

    let missed = Vec::from_iter(corners.counts().filter(|(_, count)| *count == 0));
    assert_eq!(missed, []);
}

#[test]
fn a_seed_gives_the_same_blocks_and_batches() {
    assert_eq!(execution::run(1), execution::run(1));
}
