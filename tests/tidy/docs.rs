//! Checks the documentation: required pages, links, and that CI runs the README's commands.

use std::collections::BTreeSet;
use std::process::Command;

use crate::repository::{assert_no_violations, file, files, root};

/// Required pages and files.
const REQUIRED_FILES: [&str; 23] = [
    ".ci/run",
    "CHANGELOG.md",
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "README.md",
    "chaos/README.md",
    "crates/forager/DESIGN.md",
    "crates/protocol/DESIGN.md",
    "crates/replication/DESIGN.md",
    "crates/scheduler/DESIGN.md",
    "deploy/antfarm-forager.service",
    "deploy/antfarm-queen.service",
    "docs/ARCHITECTURE.md",
    "docs/decisions/0001-openraft.md",
    "docs/decisions/0002-sled.md",
    "docs/decisions/0003-bincode.md",
    "docs/decisions/0006-segments.md",
    "docs/deploy.md",
    "docs/first-hour.md",
    "docs/incidents.md",
    "examples/README.md",
];

/// The line limit of the architecture page, so that it can be read in one sitting.
const MAX_ARCHITECTURE_LINES: usize = 200;

/// The lines in a page's fenced blocks that start with `cargo`, `./` or `bash`.
fn commands(page: &str) -> Vec<&'static str> {
    let mut is_inside = false;
    let mut commands = Vec::new();
    for line in file(page).text.lines() {
        if line.starts_with("```") {
            is_inside = !is_inside;
        } else if is_inside && ["cargo", "./", "bash"].iter().any(|begin| line.starts_with(begin)) {
            commands.push(line);
        }
    }
    commands
}

#[test]
fn every_required_page_exists() {
    let missing = REQUIRED_FILES.iter().filter(|path| !root().join(path).is_file());
    assert_no_violations("it is expected and missing", missing.map(ToString::to_string));
}

#[test]
fn the_readme_starts_with_an_example_and_has_a_test_command() {
    let commands = commands("README.md");
    let run = commands.first().expect("the README has commands");
    let tests =
        commands.iter().find(|command| command.starts_with("cargo test")).expect("the README has a test command");
    assert!(run.starts_with("cargo run ") && run.contains(" dev ") && run.contains("--exec "), "{run}");
    let named = run.split_whitespace().filter(|word| word.contains("examples/"));
    let missing: Vec<&str> = named.clone().filter(|path| !root().join(path).is_file()).collect();
    assert!(named.count() >= 2 && missing.is_empty(), "the first command runs what ships: {run}");
    assert!(tests.contains(" --workspace") && !tests.contains(" -- "), "the test command runs every test: {tests}");
}

#[test]
fn ci_runs_the_test_command_of_the_readme() {
    let common = &file(".ci/common").text;
    assert!(common.lines().any(|line| line.starts_with("test_command=") && line.contains("README.md")));
    assert!(file(".ci/run").text.contains(r#"bash -c "$test_command";"#));
}

#[test]
fn the_full_ci_run_and_the_hosted_workflow_include_every_step() {
    let script = &file(".ci/run").text;
    let steps: Vec<&str> = script.lines().filter_map(|line| line.strip_prefix("check_")?.split('(').next()).collect();
    let full_run = script
        .lines()
        .map(str::trim)
        .filter_map(|line| line.strip_prefix("run_steps ").or_else(|| line.strip_prefix("finish check_")));
    let hosted = file(".github/workflows/ci.yml").text.lines().filter_map(|line| line.strip_prefix("          - "));
    for lines in [full_run.collect::<Vec<_>>(), hosted.collect()] {
        let included: BTreeSet<String> = lines.join(" ").split(' ').map(|step| step.replace('-', "_")).collect();
        assert_eq!(included, steps.iter().map(ToString::to_string).collect());
    }
}

/// A dev-dependency that enables a feature of the binary's dependencies would make `cargo test` compile them again.
#[test]
fn the_test_command_reuses_the_build_of_the_first_command() {
    let with_features = |edges| -> BTreeSet<String> {
        let tree =
            ["tree", "--frozen", "--workspace", "--color=never", "--prefix=none", "--format={p} {f}", "--edges", edges];
        let output = Command::new(env!("CARGO")).args(tree).current_dir(root()).output().expect("Cargo runs");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).lines().map(|line| line.replace(" (*)", "")).collect()
    };
    let rebuilt = &with_features("normal,build") - &with_features("normal,build,dev");
    assert_no_violations("tests build it with other features", rebuilt);
}

#[test]
fn the_architecture_page_has_at_most_200_lines() {
    let lines = file("docs/ARCHITECTURE.md").text.lines().count();
    assert!(lines <= MAX_ARCHITECTURE_LINES, "it has {lines} lines, and {MAX_ARCHITECTURE_LINES} are allowed");
}

#[test]
fn every_relative_link_in_a_markdown_file_points_to_an_existing_path() {
    let pages = files().iter().filter(|file| file.has_extension("md"));
    let violations = pages.flat_map(|page| {
        let folder = root().join(&page.path);
        let folder = folder.parent().expect("a page stands in a folder").to_owned();
        let links = page.text.split("](").skip(1).filter_map(|rest| rest.split([')', '#', ' ']).next());
        let inner = links.filter(|link| !link.is_empty() && !link.contains("://"));
        let broken = inner.filter(move |link| !folder.join(link).exists());
        broken.map(|link| format!("{}: {link}", page.path)).collect::<Vec<_>>()
    });
    assert_no_violations("a link leads nowhere", violations);
}

/// The names under every `properties` key of a JSON schema.
fn schema_fields(schema: &serde_json::Value) -> Vec<String> {
    let own = schema["properties"].as_object().into_iter().flat_map(|fields| fields.keys().cloned());
    let objects = schema.as_object().into_iter().flat_map(|object| object.values());
    let nested = objects.chain(schema.as_array().into_iter().flatten()).flat_map(schema_fields);
    own.chain(nested).collect()
}

#[test]
fn the_reference_pages_document_every_field_of_a_graph_and_a_manifest() {
    let read = |path| {
        let text = std::fs::read_to_string(root().join(path)).expect("it is committed");
        serde_json::from_str::<serde_json::Value>(&text).expect("it is JSON")
    };
    let (graph, mut api) = (read("crates/model/graph.schema.json"), read("crates/api/openapi.json"));
    let tool = api["components"]["schemas"]["Tool"]["properties"].as_object_mut().expect("a tool has fields");
    tool.retain(|_, field| field["readOnly"] != true); // only in responses
    for (page, schema) in [("docs/graphs.md", &graph), ("docs/tools.md", &api["components"]["schemas"]["Tool"])] {
        let (fields, text) = (schema_fields(schema), &file(page).text);

        assert!(fields.len() > 5, "{page}: {fields:?}");
        let is_named =
            |field: &String| [format!("`{field}"), format!("{field}:")].iter().any(|form| text.contains(form));
        assert_no_violations(&format!("{page} lacks the field"), fields.into_iter().filter(|field| !is_named(field)));
    }
}
