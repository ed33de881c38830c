//! Results in the JUnit XML format, which CI systems display.

use std::fmt::{self, Display, Formatter};

use crate::markup::Text;

/// It displays as an XML document, with all text escaped.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the names say it")]
pub struct TestSuite {
    pub name: String,
    pub seconds: f64,
    pub cases: Vec<TestCase>,
}

/// One test of a suite.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it")]
pub struct TestCase {
    pub class: String,
    pub name: String,
    pub outcome: TestOutcome,
}

/// How a test ended, with an explanation unless it passed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it")]
pub enum TestOutcome {
    Passed,
    Failed(String),
    Skipped(String),
}

impl Display for TestSuite {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let count = |is: fn(&TestOutcome) -> bool| self.cases.iter().filter(|case| is(&case.outcome)).count();
        writeln!(f, r#"<?xml version="1.0" encoding="UTF-8"?>"#)?;
        writeln!(
            f,
            r#"<testsuites><testsuite name="{}" tests="{}" failures="{}" skipped="{}" time="{:.3}">"#,
            Text(&self.name),
            self.cases.len(),
            count(|outcome| matches!(outcome, TestOutcome::Failed(_))),
            count(|outcome| matches!(outcome, TestOutcome::Skipped(_))),
            self.seconds
        )?;
        for TestCase { class, name, outcome } in &self.cases {
            write!(f, r#"<testcase classname="{}" name="{}">"#, Text(class), Text(name))?;
            match outcome {
                TestOutcome::Passed => {}
                TestOutcome::Failed(text) => {
                    let message = Text(text.lines().next().unwrap_or_default());
                    write!(f, r#"<failure message="{message}">{}</failure>"#, Text(text))?;
                }
                TestOutcome::Skipped(text) => write!(f, r#"<skipped message="{}"/>"#, Text(text))?,
            }
            writeln!(f, "</testcase>")?;
        }
        writeln!(f, "</testsuite></testsuites>")
    }
}
