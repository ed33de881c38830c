//! Reads a schedule file and checks its graph with the values of a sample run.

use std::collections::BTreeMap;

use super::bare_tags::BareTags;
use super::conditions::Conditions;
use super::errors::Errors;
use super::fields::Fields;
use super::path::Path;
use super::place::{Place, parsed};
use super::schedule::compile_run;
use super::{Format, ReadOptions, Tree, Value, lint, params, read};
use crate::{CatchUp, Fault, GraphDefinition, Limits, Name, Overlap, Schedule, ScheduledTime, Span, Timing};

const FIELDS: [&str; 9] =
    ["id", "cron", "every", "timezone", "overlap", "catch_up", "params", "graph", "expect_within"];

/// A parsed schedule file. Its `graph` field holds either the graph or the path of a graph file.
pub struct ScheduleFile<'a> {
    tree: Tree<'a>,
    /// Those of the files that the graph came from.
    tags: BareTags,
}

/// Evaluates a timing in a time zone. Returns the next time, or the name of the invalid field and a message.
pub type NextTime<'f> = &'f dyn Fn(&Timing, &str) -> Result<ScheduledTime, (&'static str, String)>;

impl<'a> ScheduleFile<'a> {
    /// Whether a document looks like a schedule rather than a graph. This does not validate it.
    pub fn is_schedule(bytes: &[u8], limits: &Limits, format: Format) -> bool {
        match read::read(bytes, limits, format) {
            Ok(read::Parsed { tree, .. }) => {
                let has = |key| tree.field(key).is_some();
                !has("nodes") && (has("cron") || has("every") || (has("graph") && has("id")))
            }
            Err(_) => cron_line(bytes).is_some(),
        }
    }

    /// Parses JSON or YAML, without validating the schedule's fields.
    pub fn parse(bytes: &'a [u8], limits: &Limits, format: Format) -> Result<Self, Vec<Fault>> {
        let (mut tree, tags) = read::parse_with_tags(bytes, limits, format).map_err(|mut errors| {
            let line = cron_line(bytes);
            for error in errors.iter_mut().filter(|error| line.is_some() && error.position.unzip().0 == line) {
                error.message.push_str("; in YAML, put a cron expression in quotes");
            }
            errors
        })?;
        if let Value::Map(entries) = &mut tree.value {
            entries.retain(|(key, _)| !key.text.starts_with("x-") && key.text != "$schema");
        }
        Ok(Self { tree, tags })
    }

    /// The document. After [`Self::set_graph`], positions under `graph` are in the graph's own file.
    pub fn tree(&self) -> &Tree<'a> {
        &self.tree
    }

    /// The value of `graph`.
    pub fn graph(&self) -> Option<&Tree<'a>> {
        self.tree.field("graph")
    }

    /// The value of `graph`, if it is a path.
    pub fn graph_path(&self) -> Option<&str> {
        if let Value::String(path) = &self.graph()?.value { Some(path) } else { None }
    }

    /// Replaces `graph` with the content of a graph file. Returns the errors from parsing that file.
    pub fn set_graph(&mut self, bytes: &'a [u8], limits: &Limits, format: Format) -> Result<(), Vec<Fault>> {
        let (graph, tags) = read::parse_with_tags(bytes, limits, format)?;
        if !matches!(graph.value, Value::Map(_)) {
            let mut errors = Errors::default();
            Place { tree: &graph, path: &Path::Root }.wrong_type(&mut errors, "a graph");
            return Err(errors.finish());
        }
        if let Value::Map(entries) = &mut self.tree.value
            && let Some((_, value)) = entries.iter_mut().find(|(key, _)| key.text == "graph")
        {
            (*value, self.tags) = (graph, tags);
        }
        Ok(())
    }

    /// Puts sub-graphs in place of their files' names. All later errors need [`Includes::locate`](super::Includes::locate).
    #[doc(hidden)]
    pub fn include(&mut self, includes: &super::Includes) -> Result<(), Vec<Fault>> {
        let Value::Map(entries) = &mut self.tree.value else { return Ok(()) };
        self.tags.0.extend(&includes.tags.0);
        entries.iter_mut().filter(|(key, _)| key.text == "graph").try_for_each(|(_, graph)| includes.insert_into(graph))
    }

    /// Returns the schedule and the graph of its next run, or all errors. Does not check that the graph's tools exist.
    ///
    /// If `options.id` is set, the file's id must be absent or equal to it. `options.params` override the file's
    /// `params`. The graph gets `options.bundle`, and may have `files` without one; see [`Schedule::declared_files`].
    #[doc(hidden)]
    pub fn compile(
        &self,
        limits: &Limits,
        options: &ReadOptions,
        next_time: NextTime<'_>,
    ) -> Result<(Schedule, GraphDefinition), Vec<Fault>> {
        let mut errors = Errors::default();
        let place = Place { tree: &self.tree, path: &Path::Root };
        if self.tree.field("nodes").is_some() && self.graph().is_none() {
            self.report(
                "nodes",
                &mut errors,
                "belongs to a graph; a schedule has id, cron or every, and graph".to_owned(),
            );
            return Err(errors.finish());
        }
        let Some(fields) = Fields::read(place, &FIELDS, &mut errors) else { return Err(errors.finish()) };
        let id = self.id(&fields, options.id.as_ref(), &mut errors);
        let timing = self.timing(&fields, &mut errors);
        let timezone = fields.optional("timezone", &mut errors, text).unwrap_or("UTC");
        let overlap = fields.optional("overlap", &mut errors, |place, errors| place.one_of(&Overlap::NAMED, errors));
        let catch_up = fields.optional("catch_up", &mut errors, |place, errors| place.one_of(&CatchUp::NAMED, errors));
        if fields.optional("expect_within", &mut errors, parsed::<Span>) == Some(Span(0)) {
            self.report("expect_within", &mut errors, "must be greater than zero".to_owned());
        }
        let mut params = fields.optional("params", &mut errors, param_values).unwrap_or_default();
        params.extend(options.params.clone());
        for name in Schedule::TIME_PARAMS.into_iter().filter(|name| params.remove(*name).is_some()) {
            self.report("params", &mut errors, format!("cannot set {name}, because each run sets it"));
        }
        let graph = fields.required("graph", &mut errors, |place, errors| graph_text(place, &params, errors));

        // Substitute dummy values for invalid fields, so that the other fields can still be checked.
        let timing = timing.unwrap_or(Timing::Every(Span::from_secs(1)));
        let time = next_time(&timing, timezone).map_err(|(name, message)| self.report(name, &mut errors, message));
        let (Some(graph), Some(tree)) = (graph, self.graph()) else { return Err(errors.finish()) };
        let schedule = Schedule {
            id: id.unwrap_or_else(|| Name::new("schedule").expect("a valid name")),
            timing,
            timezone: timezone.into(),
            overlap: overlap.unwrap_or_default(),
            catch_up: catch_up.unwrap_or_default(),
            graph: graph.into(),
            params,
        };
        let time = time.unwrap_or(ScheduledTime::utc(crate::WallTime(0)));
        let mut in_graph = Errors::default();
        self.tags.refuse_in_conditions(tree, &mut in_graph);
        let run = compile_run(&schedule, schedule.run_id(time.at), tree.clone(), time, limits, in_graph);
        match run {
            Ok(graph) if errors.is_empty() => Ok((schedule, GraphDefinition { bundle: options.bundle, ..graph })),
            run => {
                Err(errors.finish().into_iter().chain(run.err().into_iter().flatten().map(Self::in_graph)).collect())
            }
        }
    }

    /// The value of `expect_within`, which [`Self::compile`] checks.
    #[doc(hidden)]
    pub fn expect_within(&self) -> Option<Span> {
        let place = Place { tree: self.tree.field("expect_within")?, path: &Path::Root };
        parsed(place, &mut Errors::default())
    }

    /// Warnings about text in the graph that is valid but probably not meant, with paths relative to the graph.
    #[doc(hidden)]
    pub fn graph_warnings(&self) -> Vec<Fault> {
        self.graph()
            .map_or_default(|graph| lint::warnings(graph, &Schedule::TIME_PARAMS, &self.tags, &Conditions::default()))
    }

    /// Converts an error in the graph to an error in the schedule that contains the graph.
    pub fn in_graph(Fault { path, position, message }: Fault) -> Fault {
        let dot = if path.is_empty() || path.starts_with('[') { "" } else { "." };
        let message = match message.strip_prefix(params::REQUIRED) {
            Some(_) => format!("{}; set it under the schedule's params", params::REQUIRED),
            None => message,
        };
        Fault { path: format!("graph{dot}{path}"), position, message }
    }

    fn id(&self, fields: &Fields<'_, '_>, expected: Option<&Name>, errors: &mut Errors) -> Option<Name> {
        let id = match expected {
            Some(expected) => fields.optional("id", errors, parsed::<Name>).unwrap_or_else(|| expected.clone()),
            None => fields.required("id", errors, parsed::<Name>)?,
        };
        if let Some(expected) = expected.filter(|expected| **expected != id) {
            self.report("id", errors, format!("must be {expected}, as in the URL, or omitted"));
        } else if id.as_str().len() > Schedule::MAX_ID_LENGTH {
            let most = Schedule::MAX_ID_LENGTH;
            self.report(
                "id",
                errors,
                format!("must have at most {most} characters, because each run appends its time"),
            );
        }
        Some(id)
    }

    fn timing(&self, fields: &Fields<'_, '_>, errors: &mut Errors) -> Option<Timing> {
        match (self.tree.field("cron"), self.tree.field("every")) {
            (Some(_), Some(_)) => self.report("every", errors, "cannot be combined with cron".to_owned()),
            (None, None) => errors.add(&Path::Root, self.tree.position, || {
                "needs cron or every, such as cron: \"0 2 * * *\" or every: 15m".to_owned()
            }),
            _ => {}
        }
        let words = fields.optional("cron", errors, text).map(|text| text.split_whitespace().collect::<Vec<_>>());
        let every = fields.optional("every", errors, parsed::<Span>).map(Timing::Every);
        words.map(|words| Timing::Cron(words.join(" ").into())).or(every)
    }

    fn report(&self, name: &str, errors: &mut Errors, message: String) {
        let position = self.tree.field(name).unwrap_or(&self.tree).position;
        errors.add(&Path::Key(&Path::Root, name), position, || message);
    }
}

fn text<'t>(place: Place<'t, '_>, errors: &mut Errors) -> Option<&'t str> {
    place.text(errors)
}

/// The number of the line that starts with `cron:`.
fn cron_line(bytes: &[u8]) -> Option<u32> {
    (1..).zip(bytes.split(|byte| *byte == b'\n')).find(|(_, line)| line.starts_with(b"cron:")).map(|(number, _)| number)
}

/// Reads the schedule's `params`, converting each value to the text that `--param` would take.
fn param_values(place: Place<'_, '_>, errors: &mut Errors) -> Option<BTreeMap<String, String>> {
    let entries = place.entries("a map from parameter name to value", errors)?;
    let values = entries.iter().map(|(key, tree)| {
        let mut text = String::new();
        match &tree.value {
            Value::String(value) => text.push_str(value),
            Value::Null => errors.add(&Path::Key(place.path, &key.text), key.position, || "needs a value".to_owned()),
            Value::Bool(_) | Value::Number(_) | Value::List(_) | Value::Map(_) => tree.write_json(&mut text),
        }
        (key.text.to_string(), text)
    });
    Some(values.collect())
}

fn graph_text(place: Place<'_, '_>, params: &BTreeMap<String, String>, errors: &mut Errors) -> Option<String> {
    match &place.tree.value {
        Value::Map(_) => {}
        Value::String(_) => {
            return place
                .reject(errors, || "must be the graph itself; only the `antfarm` command reads a path".to_owned());
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::List(_) => {
            place.wrong_type(errors, "a graph or the path of a graph file");
            return None;
        }
    }
    let mut json = String::new();
    place.tree.write_json(&mut json);
    let bytes = json.len() + params.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
    if bytes > Schedule::MAX_GRAPH_BYTES {
        let most = Schedule::MAX_GRAPH_BYTES;
        return place.reject(errors, || format!("has {bytes} bytes as JSON with its params; a schedule allows {most}"));
    }
    Some(json)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;
    use crate::WallTime;
    use crate::Workflow;

    /// 2026-11-30T23:30:00Z at UTC+1, so that the local date differs from the UTC date.
    const TIME: ScheduledTime = ScheduledTime { at: WallTime(1_796_081_400_000), utc_offset_seconds: 3_600 };

    fn read(text: &str) -> Result<(Schedule, Workflow), Vec<Fault>> {
        let next_time =
            |_: &Timing, zone: &str| if zone == "Mars" { Err(("timezone", "unknown".into())) } else { Ok(TIME) };
        let limits = Limits::default();
        ScheduleFile::parse(text.as_bytes(), &limits, Format::Detect)?.check(
            &limits,
            &ReadOptions::default(),
            &next_time,
        )
    }

    #[test]
    fn a_scheduled_run_gets_the_scheduled_time_parameters_even_if_its_graph_does_not_declare_them() {
        let text = "id: etl\nevery: 1h\nparams: {n: 3, l: [a]}\ngraph:\n  id: other\n  params: {n: 1, l: [], scheduled_date: x}\n  \
                    nodes: {a: {tool: t, args: ['{{ scheduled_time }}', '{{ scheduled_date }}', {$param: scheduled_local_time}, {$param: n}, {$param: l}]}}";
        let (schedule, workflow) = read(text).expect("a valid schedule");
        assert_eq!(schedule.workflow(TIME, &Limits::default()).as_ref(), Ok(&workflow));
        assert_eq!(workflow.graph.id.as_str(), "etl-20261130T233000Z");
        let args = r#"["2026-11-30T23:30:00Z","2026-12-01","2026-12-01T00:30:00+01:00",3,["a"]]"#;
        assert_eq!(&*workflow.graph.nodes[0].args.json, args);
    }

    #[test]
    fn the_longest_schedule_id_still_yields_valid_run_ids() {
        let id = "x".repeat(Schedule::MAX_ID_LENGTH);
        let (schedule, _) = read(&format!("id: {id}\nevery: 1h\ngraph: {{nodes: {{a: {{tool: t}}}}}}")).expect("valid");
        assert_eq!(
            schedule.manual_run_id(WallTime(TIME.at.0 + 1)).as_str(),
            format!("{id}-manual-20261130T233000.001Z")
        );
        assert_eq!(Schedule::ids_for_run(&schedule.run_id(WallTime(u64::MAX)).to_string()), [&id]);
        let manual = schedule.manual_run_id(TIME.at);
        assert_eq!(Schedule::ids_for_run(manual.as_str()), [&id, &format!("{id}-manual")]);
        assert!(Schedule::ids_for_run("etl-2").is_empty());
    }

    #[test]
    fn all_errors_in_a_schedule_file_are_reported_with_their_lines() {
        let texts = [
            "id: a\ncron: '@daily'\nevery: 5\ntimezone: Mars\noverlap: que\ncatchup: all\nparams: {scheduled_time: x, y: 1}\n\
             graph:\n  params: {day: {$required: string}}\n  nodes: {a: {tool: t}}",
            "schedule: '@daily'\ngraph: {nodes: {a: {tool: t, after: b}}}",
            "id: a\ncron: */5 * * * *\ngraph: g.yaml",
            "id: a\nevery: 1h\ngraph: g.yaml",
        ];
        let errors = texts.iter().flat_map(|text| read(text).expect_err(text)).map(|error| error.to_string());
        expect![[r#"
            3:8: every: cannot be combined with cron
            3:8: every: invalid duration "5": needs a unit, such as 5s or 5m
            4:11: timezone: unknown
            5:10: overlap: must be one of skip, queue, allow, not "que"
            6:1: catchup: unknown field "catchup"; did you mean "catch_up"?
            7:9: params: cannot set scheduled_time, because each run sets it
            9:11: graph.params: a value was given, but no parameter is named "y"; declared: day
            9:12: graph.params.day: is required and has no value; set it under the schedule's params
            1:1: schedule: unknown field "schedule"; did you mean "cron"?
            1:1: is missing the required field id
            1:1: needs cron or every, such as cron: "0 2 * * *" or every: 15m
            2:37: graph.nodes.a.after: no node is named "b"
            2:11: invalid YAML: while scanning an anchor or alias, did not find expected alphabetic or numeric character; in YAML, put a cron expression in quotes
            3:8: graph: must be the graph itself; only the `antfarm` command reads a path"#]].assert_eq(&errors.collect::<Vec<_>>().join("\n"));
    }
}
