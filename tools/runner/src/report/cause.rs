//! The explanation of a finding, as fields.

use crate::line::Line;
use serde::{Deserialize, Serialize};

/// What one run showed, and how to fix and repeat it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Cause {
    pub test: String,
    /// What went wrong.
    pub result: Option<String>,
    /// Labeled lines about what the app asked, what it was told, and what was true.
    pub story: Vec<String>,
    /// One for each fault, unless the verdict has its own.
    pub fixes: Vec<String>,
    /// The command that repeats the run.
    pub repeat: String,
}

impl Cause {
    pub(crate) fn new(test: &str, lines: impl IntoIterator<Item = Line>) -> Self {
        let mut cause = Self {
            test: test.to_owned(),
            ..Self::default()
        };
        for line in lines {
            match line {
                Line::Result(text) => cause.result = Some(text),
                Line::Fix(text) => cause.fixes.push(text),
                Line::Repeat(text) => cause.repeat = text,
                Line::Other(text) => cause.story.push(text),
            }
        }
        cause
    }

    /// As it is printed, ending with the command that repeats it.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = vec![Line::Other(format!("test     {}", self.test))];
        lines.extend(self.result.clone().map(Line::Result));
        lines.extend(self.story.iter().cloned().map(Line::Other));
        lines.extend(self.fixes.iter().cloned().map(Line::Fix));
        lines.push(Line::Repeat(self.repeat.clone()));
        lines.into_iter().map(String::from).collect()
    }
}

/// How a cause is stored in `report.json`: as its printed lines, and beside them as fields. If a report has only the
/// lines, the fields are parsed from them.
pub(super) mod stored {
    use super::{Cause, Line};
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    struct Stored {
        test: String,
        /// The printed lines.
        cause: Vec<String>,
        explanation: Option<Cause>,
    }

    pub(crate) fn serialize<S: Serializer>(cause: &Cause, serializer: S) -> Result<S::Ok, S::Error> {
        Stored {
            test: cause.test.clone(),
            cause: cause.lines(),
            explanation: Some(cause.clone()),
        }
        .serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Cause, D::Error> {
        let Stored {
            test,
            mut cause,
            explanation,
        } = Stored::deserialize(deserializer)?;
        cause.retain(|line| *line != format!("test     {test}"));
        Ok(explanation.unwrap_or_else(|| Cause::new(&test, cause.into_iter().map(Line::from))))
    }
}
