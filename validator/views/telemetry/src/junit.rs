//! The elements of a JUnit XML report. Every argument is XML already, so callers escape their text first.

/// A whole file.
pub fn document(suites: &str) -> String {
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n{suites}</testsuites>\n")
}

/// A test suite. `counts` are attributes such as `tests` and `failures`.
pub fn suite(name: &str, counts: &[(&str, usize)], seconds: f64, content: &str) -> String {
    let counts = Vec::from_iter(counts.iter().map(|(name, count)| format!("{name}=\"{count}\""))).join(" ");
    format!("<testsuite name=\"{name}\" {counts} time=\"{seconds:.3}\">\n{content}</testsuite>\n")
}

/// A test case. It has passed unless its content has a `failure`, `error` or `skipped` element.
pub fn case(class: &str, name: &str, seconds: Option<f64>, content: &str) -> String {
    let time = seconds.map(|seconds| format!(" time=\"{seconds:.3}\"")).unwrap_or_default();
    format!("<testcase classname=\"{class}\" name=\"{name}\"{time}>{content}</testcase>\n")
}
