//! Reads a tools file, which has each tool's manifest and command.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use antfarm_cli_support::Tool as BaseTool;
use antfarm_client::views::ToolDefinition;
use antfarm_forager::{OnMasked, ProgramOptions, Template};
use antfarm_model::document::{BackoffDocument, ManifestDocument, disconnect_grace, tool_limits};
use antfarm_model::{CostClass, EffectClass, Fault, Manifest, Name, OutputFormat, Resources, SHELL_TOOL, Span};
use serde::Deserialize;

use crate::exit::Stop;
use crate::input::source::Source;
use crate::input::{home, toml_lines};

/// An example that is shown with errors in a tools file.
const EXAMPLE: &str = r#"a tool looks like this:
  [tools.shout]
  command = ["tr", "a-z", "A-Z"]   # a program and its arguments; ./NAME stands beside this file
  cost_class = "cpu"               # or "io", "model"
  effects = "pure"                 # or "idempotent", "guarded", "irrevocable""#;

/// A tool as its file defines it.
#[derive(Debug)]
pub(crate) struct Tool {
    /// The fields of the released type, which cannot grow.
    pub(crate) base: BaseTool,
    resources: Resources,
}

impl Tool {
    /// The document that declares the tool to a cluster.
    pub(crate) fn definition(&self) -> ToolDefinition {
        let mut definition = self.base.definition();
        definition.resources = self.resources.clone();
        definition
    }
}

impl std::ops::Deref for Tool {
    type Target = BaseTool;

    fn deref(&self) -> &Self::Target {
        &self.base
    }
}

/// The content of a tools file: one `[tools.NAME]` table per tool.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ToolsDocument {
    #[serde(default)]
    tools: BTreeMap<String, ToolDocument>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ToolDocument {
    command: Option<Vec<String>>,
    #[serde(default)]
    argv: Vec<Template>,
    #[serde(default)]
    output: OutputFormat,
    cwd: Option<PathBuf>,
    #[serde(default)]
    env: BTreeMap<String, String>,
    #[serde(default)]
    secret_env: BTreeMap<String, PathBuf>,
    #[serde(default)]
    on_masked: OnMasked,
    #[serde(default)]
    no_retry_exit_codes: Vec<i32>,
    #[serde(default)]
    allow_files: bool,
    #[serde(default)]
    persistent: bool,
    cost_class: CostClass,
    #[serde(default)]
    effects: EffectClass,
    #[serde(default, deserialize_with = "Span::deserialize_text")]
    timeout: Option<String>,
    retries: Option<u32>,
    #[serde(default, deserialize_with = "Span::deserialize_text")]
    disconnect_grace: Option<String>,
    max_concurrent: Option<toml::Value>,
    rate: Option<toml::Value>,
    burst: Option<toml::Value>,
    #[serde(default)]
    backoff: BackoffDocument,
    #[serde(default)]
    resources: Resources,
}

/// Reads a file with `[tools.NAME]` tables, in the order of their names.
pub(crate) fn read(path: &Path) -> anyhow::Result<Vec<Tool>> {
    let (name, text) = Source::read_text(path)?;
    let mut tools = parse(&text).map_err(|errors| located(&name, &text, &errors))?;
    let folder = path.parent().unwrap_or(Path::new(""));
    for Tool { base: tool, .. } in &mut tools {
        let command = tool.command.as_deref_mut().unwrap_or_default();
        home::expand_tool(tool.manifest.name.as_str(), command, Some(&mut tool.options), folder)
            .map_err(|why| located(&name, &text, &[why]))?;
        tool.options.resolve(folder);
        if let Some(program) = tool.command.as_mut().and_then(|command| command.first_mut()) {
            *program = resolve_program(folder, program)
                .map_err(|why| located(&name, &text, &[format!("tools.{}.command: {why}", tool.manifest.name)]))?;
        }
    }
    Ok(tools)
}

/// Resolves a relative program path (`./count`) against the file's directory, since attempts run elsewhere. Absolute
/// paths are unchanged, and so are bare names, which are looked up in `PATH` when they run.
fn resolve_program(folder: &Path, program: &str) -> Result<String, String> {
    if !program.contains('/') || program.starts_with('/') {
        return Ok(program.to_owned());
    }
    let path = folder.join(program).canonicalize().map_err(|why| format!("{program} beside this file: {why}"))?;
    path.into_os_string().into_string().map_err(|path| format!("{} is not UTF-8", path.display()))
}

/// Reads the manifests in a file that has either a single top-level manifest or `[tools.NAME]` tables.
pub(crate) fn read_manifests(path: &Path) -> anyhow::Result<Vec<Tool>> {
    let (name, text) = Source::read_text(path)?;
    let mut table: toml::Table =
        text.parse().map_err(|error: toml::de::Error| invalid_error(&name, &[error.to_string()]))?;
    if table.is_empty() {
        return Err(invalid_error(&name, &["it declares no tool".to_owned(), EXAMPLE.to_owned()]));
    }
    if table.contains_key("tools") {
        return parse(&text).map_err(|errors| located(&name, &text, &errors));
    }
    let grace = table.remove("disconnect_grace").map(Span::deserialize_text::<_, String>).transpose();
    let grace = grace.map_err(|error| located(&name, &text, &[format!("disconnect_grace: {error}")]))?;
    let limits = ["max_concurrent", "rate", "burst"].map(|key| table.remove(key));
    let resources = table.remove("resources").map(Resources::deserialize).transpose();
    let resources = resources.map_err(|error| located(&name, &text, &[format!("resources: {error}")]))?;
    if table.get("name").and_then(toml::Value::as_str) == Some(SHELL_TOOL) {
        let shell = Manifest::shell();
        table.entry("timeout").or_insert(shell.timeout.to_string().into());
        table.entry("retries").or_insert(shell.retries.into());
    }
    let document: ManifestDocument = table.try_into().map_err(|error| located(&name, &text, &[error.to_string()]))?;
    let tool = convert(document, grace.as_deref(), limits)
        .map_err(|errors| located(&name, &text, &errors.iter().map(ToString::to_string).collect::<Vec<_>>()))?;
    Ok(vec![Tool { base: tool, resources: resources.unwrap_or_default() }])
}

fn convert(
    document: ManifestDocument,
    grace: Option<&str>,
    [max_concurrent, rate, burst]: [Option<toml::Value>; 3],
) -> Result<BaseTool, Vec<Fault>> {
    let rate = rate.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    let [max_concurrent, burst] = [max_concurrent, burst].map(|value| value.map(|value| value.to_string()));
    let limits = tool_limits(max_concurrent.as_deref(), rate.as_deref(), burst.as_deref());
    match (disconnect_grace(grace, document.effects), Manifest::try_from(document), limits) {
        (Ok(disconnect_grace), Ok(manifest), Ok(limits)) => {
            Ok(BaseTool { manifest, disconnect_grace, limits, command: None, options: ProgramOptions::default() })
        }
        (grace, manifest, limits) => Err(manifest
            .err()
            .into_iter()
            .flatten()
            .chain(grace.err())
            .chain(limits.err().unwrap_or_default())
            .collect()),
    }
}

pub(crate) fn parse(text: &str) -> Result<Vec<Tool>, Vec<String>> {
    let document: ToolsDocument =
        toml::from_str(text).map_err(|error| vec![error.to_string().trim_end().to_owned(), EXAMPLE.to_owned()])?;
    let mut errors = Vec::new();
    let mut tools = Vec::new();
    for (name, tool) in document.tools {
        match check(&name, tool) {
            Ok(tool) => tools.push(tool),
            Err(more) => errors.extend(more),
        }
    }
    if errors.is_empty() { Ok(tools) } else { Err(errors) }
}

fn check(name: &str, tool: ToolDocument) -> Result<Tool, Vec<String>> {
    let mut errors = Vec::new();
    if tool.command.as_ref().is_some_and(Vec::is_empty) {
        errors.push(format!("tools.{name}.command: is empty; its first word is the program"));
    }
    let mut options = ProgramOptions::default();
    (options.argv, options.output, options.cwd) = (tool.argv, tool.output, tool.cwd);
    (options.env, options.secret_env, options.on_masked) = (tool.env, tool.secret_env, tool.on_masked);
    (options.no_retry_exit_codes, options.allow_files) = (tool.no_retry_exit_codes, tool.allow_files);
    options.persistent = tool.persistent;
    errors.extend(options.errors().iter().map(|error| format!("tools.{name}.{error}")));
    let defaults =
        if name == SHELL_TOOL { Manifest::shell() } else { Manifest::new(placeholder_name(), tool.cost_class) };
    let mut document = ManifestDocument::from(&Manifest { cost_class: tool.cost_class, ..defaults });
    name.clone_into(&mut document.name);
    document.effects = tool.effects;
    document.backoff = tool.backoff;
    document.timeout = tool.timeout.unwrap_or(document.timeout);
    document.retries = tool.retries.unwrap_or(document.retries);
    match convert(document, tool.disconnect_grace.as_deref(), [tool.max_concurrent, tool.rate, tool.burst]) {
        Ok(checked) if errors.is_empty() => {
            Ok(Tool { base: BaseTool { command: tool.command, options, ..checked }, resources: tool.resources })
        }
        Ok(_) => Err(errors),
        Err(more) => {
            errors.extend(more.iter().map(|error| format!("tools.{name}.{}: {}", error.path, error.message)));
            Err(errors)
        }
    }
}

fn placeholder_name() -> Name {
    Name::new("stand-in").expect("a valid name")
}

/// Like [`invalid_error`], with the line in `text` of each key that an error names.
fn located(name: &str, text: &str, errors: &[String]) -> anyhow::Error {
    invalid_error(name, &errors.iter().map(|error| toml_lines::locate(text, error, &[])).collect::<Vec<_>>())
}

/// The error for an invalid tools file.
pub(crate) fn invalid_error(name: &str, errors: &[String]) -> anyhow::Error {
    Stop::usage(format!("{name} is not a valid tools file:\n  {}", errors.join("\n").trim_end().replace('\n', "\n  ")))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_tools_file_parses_into_manifests_with_optional_commands() {
        let text = r#"
            [tools.count]
            command = ["wc", "-w"]
            cost_class = "cpu"
            effects = "pure"
            retries = 5
            backoff = { max = "10s" }

            [tools.ask]
            cost_class = "model"
            timeout = "2m"
        "#;
        let tools = parse(text).expect("a sound file");
        let [ask, count] = &tools[..] else { panic!("two tools: {tools:?}") };
        assert_eq!(ask.command, None);
        assert_eq!((ask.manifest.effects, ask.manifest.timeout.0), (EffectClass::Guarded, 120_000));
        assert_eq!(count.command.as_deref(), Some(&["wc".to_owned(), "-w".to_owned()][..]));
        assert_eq!((count.manifest.retries, count.manifest.backoff.max.0), (5, 10_000));
    }

    #[test]
    fn a_tool_can_request_resources_in_both_tools_file_formats() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        for head in ["[tools.a]", "name = 'a'"] {
            let read = |amounts: &str| {
                std::fs::write(&file, format!("{head}\ncost_class = 'cpu'\nresources = {{{amounts}}}"))
                    .expect("a file");
                read_manifests(file.path()).map(|tools| tools[0].definition().resources.to_string())
            };
            assert_eq!(
                read("cpus = 0.5, memory = '4GiB', seats = 2").expect("it is valid"),
                "cpus=0.5, memory=4GiB, seats=2"
            );
            assert!(read("cpu = 2").expect_err("it is misspelled").to_string().contains("did you mean cpus?"));
        }
    }

    #[test]
    fn a_guarded_tool_can_set_a_disconnect_grace_in_both_tools_file_formats() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        for head in ["[tools.a]", "name = 'a'"] {
            let grace = |rest: &str| {
                std::fs::write(&file, format!("{head}\ncost_class = 'cpu'\ndisconnect_grace = {rest}"))
                    .expect("a file");
                read_manifests(file.path()).map(|tools| tools[0].disconnect_grace.map(|grace| grace.0))
            };
            assert_eq!((grace("'5m'").ok(), grace("'0s'").ok()), (Some(Some(300_000)), Some(None)));
            for invalid in ["5", "'soon'", "'25h'", "'5m'\neffects = 'pure'"] {
                assert!(grace(invalid).expect_err(invalid).to_string().contains("disconnect_grace"));
            }
        }
    }

    #[test]
    fn a_concurrency_limit_on_the_shell_tool_leaves_the_rest_of_its_manifest_unchanged() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        for head in ["[tools.'antfarm.shell']", "name = 'antfarm.shell'"] {
            std::fs::write(&file, format!("{head}\ncost_class = 'cpu'\nmax_concurrent = 2")).expect("a file");
            assert_eq!(read_manifests(file.path()).expect("it is valid")[0].manifest, Manifest::shell());
        }
    }

    #[test]
    fn a_tool_can_set_concurrency_and_rate_limits_in_both_tools_file_formats() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        for head in ["[tools.a]", "name = 'a'"] {
            let read = |rest: &str| {
                std::fs::write(&file, format!("{head}\ncost_class = 'io'\n{rest}")).expect("a file");
                read_manifests(file.path()).map(|tools| tools[0].definition())
            };
            let tool = read("max_concurrent = 4\nrate = '60 per minute'\nburst = 2").expect("it is valid");
            assert_eq!((tool.max_concurrent, tool.rate.as_deref(), tool.burst), (Some(4), Some("60/min"), Some(2)));
            for invalid in ["max_concurrent = 0", "max_concurrent = '4'", "rate = 5", "rate = 'fast'", "burst = 2"] {
                let (error, key) = (read(invalid).expect_err(invalid).to_string(), invalid.split(' ').next());
                assert!(error.contains(&format!("{}: ", key.expect("a key"))) && error.contains("line 3"), "{error}");
            }
        }
    }

    #[test]
    fn a_relative_program_is_resolved_against_the_tools_file() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (file, program) = (folder.path().join("tools.toml"), folder.path().join("count"));
        std::fs::write(&file, "[tools.count]\ncommand = [\"./count\", \"./x\"]\ncost_class = \"cpu\"\n")
            .expect("a file");
        let error = read(&file).expect_err("there is no such program").to_string();
        assert!(error.contains("tools.count.command: ./count beside this file: No such file"), "{error}");
        std::fs::write(&program, "").expect("a file");
        let tools = read(&file).expect("a sound file");
        let program = program.canonicalize().expect("a file that exists").display().to_string();
        assert_eq!(tools[0].command, Some(vec![program, "./x".to_owned()]));
    }

    #[test]
    fn every_invalid_value_in_a_tools_file_is_reported() {
        let text = r#"
            [tools.a]
            command = []
            cost_class = "cpu"
            timeout = "soon"
            [tools."b c"]
            cost_class = "io"
            retries = 5000
        "#;
        let expected = expect![[r#"
            tools.a.command: is empty; its first word is the program
            tools.a.timeout: invalid duration "soon": expected a number with a unit (ms, s, m, h, d or w), such as 250ms, 10m or 1h30m
            tools.b c.name: a name consists of A-Z, a-z, 0-9, '.', '_' and '-'; ' ' is not allowed
            tools.b c.retries: must be at most 1000, not 5000"#]];
        expected.assert_eq(&parse(text).expect_err("faults").join("\n"));
    }

    #[test]
    fn an_empty_tools_file_is_refused_with_an_example() {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        for text in ["", "# nothing yet\n"] {
            std::fs::write(&file, text).expect("a file");
            let error = read_manifests(file.path()).expect_err(text).to_string();
            assert!(error.contains("it declares no tool") && error.contains("[tools.shout]"), "{error}");
        }
    }

    #[test]
    fn an_unknown_key_in_a_tools_file_is_reported_with_its_line() {
        let error = parse("[tools.a]\ncost_clas = \"cpu\"\n").expect_err("a fault").join("\n");
        assert!(error.contains("line 2") && error.contains("unknown field `cost_clas`"), "{error}");
    }
}
