//! The files of `--report`, whose directory the user's own tests may write to as well.

use super::compare::Row;
use std::path::Path;
use sundog_scenario::{Report, junit};
use sundog_storage::files::{self, ChosenFile};

pub(super) struct ReportFiles {
    json: ChosenFile,
    junit: ChosenFile,
    comparison: ChosenFile,
}

impl ReportFiles {
    /// Creates the directory, and fails if another program's file is in the way already.
    pub(super) fn open(directory: &Path, compares: bool) -> anyhow::Result<Self> {
        files::make_directory(directory)?;
        let file = |name, is_own| ChosenFile::new(directory.join(name), is_own);
        let files = Self {
            json: file("report.json", |head| {
                head.contains(r#""on": ""#) && head.contains(r#""history": "#)
            }),
            junit: file("junit.xml", is_own_junit),
            comparison: file("compare.json", |head| {
                head.contains(r#""scenario": ""#) && head.contains(r#""protocol": ""#)
            }),
        };

        files.json.check()?;
        files.junit.check()?;
        if compares {
            files.comparison.check()?;
        }
        Ok(files)
    }

    /// One file in the way does not cost the others.
    pub(super) fn write(&self, reports: &[Report], comparison: Option<&[Row]>) -> anyhow::Result<()> {
        let written = [
            self.json.write_json(&reports),
            self.junit.write(junit(reports).as_bytes()),
            comparison.map_or(Ok(()), |rows| self.comparison.write_json(&rows)),
        ];
        Ok(written.into_iter().collect::<Result<(), _>>()?)
    }
}

/// A suite's name ends with where its scenario ran, and its cases are numbered.
fn is_own_junit(head: &str) -> bool {
    let has_suite = |stage| head.contains(&format!(r#" on {stage}" tests="#));
    ["sim", "localnet", "cluster"].into_iter().any(has_suite) && head.contains(r#"<testcase name="1. "#)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use sundog_scenario::Verdict;

    #[test]
    fn a_report_replaces_an_earlier_one_but_not_the_file_that_a_test_wrote_during_or_after_a_run() {
        let directory = tempfile::tempdir().unwrap();
        let mut report = Report {
            on: "localnet",
            ..Report::default()
        };
        report.note("finalizes", Verdict::Held);
        let reports = [report];
        let open = || ReportFiles::open(directory.path(), true);
        for _ in 0..2 {
            open().unwrap().write(&reports, None).unwrap();
        }

        let running = open().unwrap();
        let theirs = r#"<testsuites name="the app" tests="1"/>"#;
        fs::write(directory.path().join("junit.xml"), theirs).unwrap();
        fs::remove_file(directory.path().join("report.json")).unwrap();
        assert!(
            running
                .write(&reports, None)
                .unwrap_err()
                .to_string()
                .contains("junit.xml")
        );
        assert!(open().is_err());
        assert_eq!(fs::read_to_string(directory.path().join("junit.xml")).unwrap(), theirs);
        assert!(directory.path().join("report.json").exists());
    }
}
