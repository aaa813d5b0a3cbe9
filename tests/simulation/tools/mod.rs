//! Scenarios, recordings and the network model.

mod dashboard_recording;
mod network_model;
mod released_faults;
mod scenario_rules;
mod scenarios;
