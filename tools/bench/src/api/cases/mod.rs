//! What is measured. Every method and topic of the RPC must have a case, and every case checks what it gets.

mod accounts;
mod cheats;
mod cluster;
mod commands;
mod history;
mod sends;
mod streams;
mod subscriptions;

use super::{
    meter::{Cost, Meter},
    target::Target,
    workload::Workload,
};
use anyhow::{bail, ensure};
use serde_json::{Value, json};
use sundog_client::Client;

/// A filled target.
pub(super) struct Session {
    pub(super) target: Target,
    pub(super) workload: Workload,
    pub(super) meter: Meter,
    /// The servers that its chain is exported to.
    pub(super) destinations: Vec<String>,
}

/// Measures a case, given its subject.
type Run = dyn Fn(&mut Session, &str) -> anyhow::Result<Cost>;

/// One row of the table.
pub(super) struct Case {
    /// A method or a command.
    subject: String,
    /// What sets this case apart from others of its subject, and the unit of its cost unless that is one call.
    variant: &'static str,
    run: Box<Run>,
}

impl Case {
    fn new(
        subject: impl Into<String>,
        variant: &'static str,
        run: impl Fn(&mut Session, &str) -> anyhow::Result<Cost> + 'static,
    ) -> Self {
        Self {
            subject: subject.into(),
            variant,
            run: Box::new(run),
        }
    }

    /// A call that needs nothing but the workload.
    fn call(method: &str, variant: &'static str, params: fn(&Workload) -> Value, is_right: fn(&Value) -> bool) -> Self {
        Self::new(method, variant, move |session, method| {
            session.repeat(method, &params(&session.workload), &is_right)
        })
    }

    /// A call without parameters.
    fn bare(method: &str, is_right: fn(&Value) -> bool) -> Self {
        Self::call(method, "", |_| json!([]), is_right)
    }

    pub(super) fn name(&self) -> String {
        if self.variant.is_empty() {
            self.subject.clone()
        } else {
            format!("{}, {}", self.subject, self.variant)
        }
    }

    pub(super) fn run(&self, session: &mut Session) -> anyhow::Result<Cost> {
        (self.run)(session, &self.subject)
    }
}

impl Session {
    fn call(&self, method: &str, params: &Value) -> anyhow::Result<Value> {
        Ok(self.target.client.call(method, params)?)
    }

    /// Measures the same call again and again.
    fn repeat(&self, method: &str, params: &Value, is_right: &dyn Fn(&Value) -> bool) -> anyhow::Result<Cost> {
        self.meter.repeat(&mut || check(&self.call(method, params)?, is_right))
    }

    /// Measures an operation that differs each time. It also gets the number of its repetition.
    fn repeat_with(
        &mut self,
        operation: &mut dyn FnMut(&Client, &mut Workload, u64) -> anyhow::Result<()>,
    ) -> anyhow::Result<Cost> {
        let mut number = 0;
        self.meter.repeat(&mut || {
            number += 1;
            operation(&self.target.client, &mut self.workload, number)
        })
    }
}

fn check(result: &Value, is_right: &dyn Fn(&Value) -> bool) -> anyhow::Result<()> {
    ensure!(is_right(result), "the result is wrong: {:.200}", result.to_string());
    Ok(())
}

/// The length of a JSON list; 0 for anything else.
fn length(list: &Value) -> usize {
    list.as_array().map_or(0, Vec::len)
}

/// The configuration that most apps use.
fn confirmed() -> Value {
    json!({"commitment": "confirmed"})
}

/// All cases, in the order in which they run: those that change the chain most come last.
pub(super) fn all() -> anyhow::Result<Vec<Case>> {
    let groups = [
        accounts::cases(),
        history::cases(),
        cluster::cases(),
        sends::cases(),
        subscriptions::cases(),
        streams::cases(),
        commands::cases(),
        cheats::cases(),
    ];
    let cases: Vec<Case> = groups.into_iter().flatten().collect();

    let topics = sundog_rpc::subscriptions::TOPICS.map(|topic| format!("{topic}Subscribe"));
    for method in sundog_rpc::method_names().chain(topics.iter().map(String::as_str)) {
        if !cases.iter().any(|case| case.subject == method) {
            bail!("the benchmark has no case for {method}; add one in tools/bench/src/api/cases/");
        }
    }
    Ok(cases)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_method_and_topic_has_a_case_and_no_two_cases_share_a_name() {
        let cases = all().unwrap();
        assert_eq!(BTreeSet::from_iter(cases.iter().map(Case::name)).len(), cases.len());
    }
}
