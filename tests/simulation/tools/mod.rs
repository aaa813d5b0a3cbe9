//! Scenarios, recordings and the network model.

mod dashboard_recording;
mod network_model;
mod scenario_rules;
mod scenarios;
