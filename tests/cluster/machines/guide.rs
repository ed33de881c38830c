//! Parses `docs/deploy.md` into the shell blocks that an operator runs on a workstation.

use std::path::Path;

/// One shell code block of the deployment guide.
#[derive(Debug)]
pub(crate) struct Step {
    /// The heading of the section that contains the block.
    pub(crate) section: String,
    pub(crate) lines: String,
}

impl Step {
    /// Whether the block defines a function or sources a file, which later blocks depend on.
    pub(crate) fn is_definition(&self) -> bool {
        self.lines.starts_with(". ") || self.lines.lines().next().is_some_and(|first| first.ends_with("() {"))
    }
}

/// All shell blocks of the deployment guide, in order.
pub(crate) fn steps() -> Vec<Step> {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/deploy.md");
    let page = std::fs::read_to_string(page).expect("the page is there");
    let mut steps = Vec::new();
    let mut section = String::new();
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if let Some(heading) = line.strip_prefix("## ") {
            heading.clone_into(&mut section);
        }
        let Some(language) = line.strip_prefix("```") else { continue };
        let block: Vec<&str> = lines.by_ref().take_while(|line| *line != "```").collect();
        if language == "text" {
            continue; // a command's output
        }
        assert_eq!(language, "sh", "every other block of docs/deploy.md is run");
        steps.push(Step { section: section.clone(), lines: format!("{}\n", block.join("\n")) });
    }
    steps
}
