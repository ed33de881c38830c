//! Fuzz targets for tools files, workflow files and downloaded archives.

use antfarm_fuzzing::Target;
use antfarm_model::{Limits, Name, document};
use serde_json::Map;

use crate::download::{archive, target};
use crate::input::tools_file;
use crate::input::wfformat::{Conversion, is_wfformat};

const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

#[test]
fn fuzzed_tools_files_parse_without_panic_in_bounded_memory() {
    Target::new(FOLDER, "files_of_tools")
        .sample(include_str!("../../../examples/tools.toml"))
        .sample("[tools.count]\ncommand = [\"wc\", \"-w\"]\ncost_class = \"cpu\"\nbackoff = { max = \"10s\" }\n")
        .tokens(&[
            "[",
            "]",
            "[[",
            "=",
            "\"",
            "\'\'\'",
            "\n",
            "{",
            "}",
            ".",
            "[tools.\"b c\"]",
            "retries = 5000",
            "\\u0000",
        ])
        // Allow 400 bytes of memory per input byte, for the TOML parser's tokens, tree and strings.
        .takes(400)
        .dense(|elements| format!("a = [{}]", "1,".repeat(elements)).into())
        .dense(|elements| format!("tools = {{ {} }}", "a = 1,".repeat(elements)).into())
        .run(|bytes| tools_file::parse(std::str::from_utf8(bytes).ok()?).ok(), |_, tools| drop(tools));
}

#[test]
fn fuzzed_wfformat_workflows_are_rejected_or_convert_to_valid_json() {
    let conversion = Conversion {
        id: None,
        time_scale: 0.0, // so that tasks need no recorded runtime
        tool: Name::new("sleep").expect("a name"),
        args: Map::new(),
    };
    let tasks = |elements: usize| {
        let tasks: Vec<String> = (0..elements).map(|number| format!("{{\"id\":\"{number}\"}}")).collect();
        format!(
            r#"{{"name":"n","schemaVersion":"1.5","workflow":{{"specification":{{"tasks":[{}]}}}}}}"#,
            tasks.join(",")
        )
    };
    Target::new(FOLDER, "workflows_of_others")
        .sample(r#"{"name": "bake a cake", "schemaVersion": "1.5", "workflow": {"specification": {"tasks": [{"id": "mix", "parents": [], "children": ["bake/1"]}, {"id": "bake/1", "parents": ["mix"], "children": []}]}, "execution": {"tasks": [{"id": "mix", "runtimeInSeconds": 0.4}, {"id": "bake/1", "runtimeInSeconds": 2400}]}}}"#)
        .sample(tasks(1))
        .tokens(&["{\"id\":\"x\"}", "\"parents\":", "\"children\":", "1e400", "-1", "null", ",", "[", "]", "\\u0000", "\"\""])
        .takes(60)
        .dense(move |elements| tasks(elements).into())
        .run(
            |bytes| {
                let _ = is_wfformat(bytes);
                conversion.convert(bytes).ok()
            },
            |_, json| {
                // Check only the syntax. The graph compiler reports invalid dependencies and names.
                if let Err(errors) = document::parse(json.as_bytes(), &Limits::default()) {
                    panic!("it is no JSON: {errors:?}");
                }
            },
        );
}

#[test]
fn fuzzed_archives_of_outputs_are_unpacked_only_inside_their_directory() {
    use tar::EntryType::{Directory, GNULongName, Regular, Symlink, XHeader};
    let sample = archive::tests::archive;
    Target::new(FOLDER, "archives_of_outputs")
        .sample(sample(&[(Directory, "d", ""), (Regular, "d/a", "text"), (Symlink, "l", "d/a")]))
        .sample(sample(&[(GNULongName, "././@LongLink", "a/long/name"), (Regular, "a", "text")]))
        .sample(sample(&[(XHeader, "pax", "15 path=a/name\n"), (Regular, "a", "text")]))
        .tokens(&["../", "/", "\0", "77777777777"])
        .beside(target::BUFFER_BYTES)
        .repaired_by(|archive| {
            for block in archive.as_chunks_mut::<512>().0.iter_mut().filter(|block| block[257..].starts_with(b"ustar"))
            {
                block[148..156].fill(b' ');
                let sum: u32 = block.iter().copied().map(u32::from).sum();
                block[148..156].copy_from_slice(format!("{sum:07o}\0").as_bytes());
            }
        })
        .run(
            |bytes| {
                let parent = tempfile::tempdir().expect("a directory");
                let mut target = target::Target::create(&parent.path().join("dir")).expect("a directory");
                let written = archive::unpack(bytes, |_| true, &mut target).ok();
                assert_eq!(std::fs::read_dir(parent.path()).expect("a directory").count(), 1);
                written
            },
            |bytes, written| assert!(written.bytes <= bytes.len() as u64),
        );
}
