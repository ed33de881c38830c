//! Rules for the dependencies of crates and the APIs that they may use.

use std::collections::{BTreeMap, BTreeSet};

use crate::repository::{Package, assert_no_violations, file, files, packages};
use crate::scanner::production_code;

/// The workspace crates that each crate may depend on, excluding dev-dependencies. The table has no cycles.
const MAY_DEPEND_ON: [(&str, &[&str]); 26] = [
    ("binary", &[]),
    ("fuzzing", &[]),
    ("planted", &[]),
    ("condition", &[]),
    ("model", &["condition"]),
    ("report", &[]),
    ("api", &["model"]),
    ("calendar", &["model"]),
    ("files", &["model"]),
    ("env", &[]),
    ("tls", &["env"]),
    ("scheduler", &["binary", "model", "planted"]),
    ("protocol", &["binary", "model"]),
    ("storage", &["model", "planted"]),
    ("store", &["env", "files", "model", "protocol", "tls"]),
    ("replication", &["binary", "env", "model", "planted", "scheduler", "storage"]),
    (
        "queen",
        &[
            "api",
            "calendar",
            "condition",
            "env",
            "files",
            "model",
            "planted",
            "protocol",
            "replication",
            "scheduler",
            "storage",
            "store",
            "tls",
        ],
    ),
    ("forager", &["binary", "env", "files", "model", "planted", "protocol", "storage", "store", "tls"]),
    ("client", &["api", "env", "model", "planted", "protocol", "tls"]),
    ("cli-support", &["client", "env", "forager", "model", "queen", "store", "tls"]),
    ("drill", &["cli-support", "client", "env", "forager", "model", "report"]),
    (
        "bench",
        &["cli-support", "client", "drill", "env", "forager", "model", "queen", "report", "scheduler", "storage"],
    ),
    (
        "cli",
        &[
            "bench",
            "calendar",
            "cli-support",
            "client",
            "drill",
            "env",
            "files",
            "forager",
            "model",
            "planted",
            "queen",
            "replication",
            "report",
            "scheduler",
            "storage",
            "store",
            "tls",
        ],
    ),
    ("testkit", &["client", "env", "forager", "model", "queen"]),
    ("tests", &[]),
    (
        "chaos",
        &[
            "calendar",
            "client",
            "env",
            "files",
            "forager",
            "model",
            "planted",
            "protocol",
            "queen",
            "replication",
            "report",
            "scheduler",
            "storage",
            "store",
            "testkit",
        ],
    ),
];

/// External libraries, each with the only crate that may use it.
const ONLY_IN: [(&str, &str); 8] = [
    ("bincode", "binary"),
    ("cel", "condition"),
    ("object_store", "store"),
    ("openraft", "replication"),
    ("openraft-rt-tokio", "replication"),
    ("rcgen", "tls"),
    ("rustls", "tls"),
    ("sled", "storage"),
];

/// Crates that must not use clocks, sockets, disks or logging.
const PURE: [&str; 8] = ["api", "binary", "calendar", "condition", "model", "protocol", "report", "scheduler"];

/// Libraries that a pure crate must not depend on.
const IMPURE_LIBRARIES: [&str; 8] = ["axum", "hyper", "openraft", "rand", "rustix", "sled", "tokio", "tracing"];

/// Types, modules and macros that a pure crate must not use.
const IMPURE_NAMES: [&str; 9] =
    ["Instant", "SystemTime", "std::fs", "std::net", "std::thread", "std::env", "HashMap", "HashSet", "println!"];

/// Crates whose clocks, tasks and sockets a test must be able to replace.
const SIMULATED: [&str; 5] = ["client", "forager", "queen", "replication", "store"];

/// Names that the `SIMULATED` crates must not use, because `Env` and `Net` replace them.
const UNSIMULATED_NAMES: [&str; 6] = [
    "std::time::Instant",
    "SystemTime::now",
    "tokio::spawn",
    "TcpStream::connect",
    "TcpListener::bind",
    "std::thread::spawn",
];

#[test]
fn crates_depend_only_on_their_allowed_workspace_crates() {
    let allowed: BTreeMap<&str, &[&str]> = MAY_DEPEND_ON.into();
    let packages = packages();
    let names: BTreeSet<&str> = packages.iter().map(|package| package.name.as_str()).collect();
    assert_eq!(names, allowed.keys().copied().collect(), "the table above lists all crates");
    let violations = packages.iter().flat_map(|package| {
        let inner = package.own_dependencies().filter_map(|(name, _)| name.strip_prefix("antfarm-"));
        let forbidden = inner.filter(|name| !allowed[package.name.as_str()].contains(name));
        forbidden.map(|name| format!("{} depends on {name}", package.name)).collect::<Vec<_>>()
    });
    assert_no_violations("a crate depends on one that it must not know", violations);
}

#[test]
fn each_restricted_library_is_used_by_only_one_crate() {
    let violations = packages().into_iter().flat_map(|package| {
        let foreign =
            ONLY_IN.into_iter().filter(|(library, home)| package.name != *home && depends_on(&package, library));
        foreign
            .map(|(library, home)| format!("{} depends on {library}, which only {home} may", package.name))
            .collect::<Vec<_>>()
    });
    assert_no_violations("a library is named outside the crate that hides it", violations);
}

#[test]
fn pure_crates_use_no_clock_socket_disk_or_logging() {
    let mut violations = Vec::new();
    for package in packages().into_iter().filter(|package| PURE.contains(&package.name.as_str())) {
        let libraries = IMPURE_LIBRARIES.into_iter().filter(|library| depends_on(&package, library));
        violations.extend(libraries.map(|library| format!("{} depends on {library}", package.name)));
        violations.extend(uses_of(&package, &IMPURE_NAMES));
    }
    assert_no_violations("a pure crate names what is not pure", violations);
}

#[test]
fn simulated_crates_get_clocks_tasks_and_sockets_only_through_the_env_and_net_interfaces() {
    let packages = packages();
    let simulated = packages.iter().filter(|package| SIMULATED.contains(&package.name.as_str()));
    assert_no_violations(
        "a process reaches around `Env` and `Net`, so no test can replace what it gets",
        simulated.flat_map(|package| uses_of(package, &UNSIMULATED_NAMES)),
    );
}

#[test]
fn only_the_queens_startup_code_imports_its_api_module() {
    let queen = packages().into_iter().find(|package| package.name == "queen").expect("it is in the workspace");
    let may_import = ["api/", "api.rs:", "queen.rs:"].map(|path| format!("crates/queen/src/{path}"));
    // Search for the bare word `api`, so that grouped imports such as `crate::{api, events}` also match.
    let mut violations = uses_of(&queen, &["api"]);
    violations.retain(|place| !may_import.iter().any(|path| place.starts_with(path)));
    let in_root = violations.extract_if(.., |place| place.starts_with("crates/queen/src/lib.rs:")).count();
    assert_eq!(in_root, 1, "lib.rs declares the API module, and must not re-export from it");
    assert_no_violations("only the startup code may use the API module", violations);
}

#[test]
fn the_keeper_and_executor_modules_of_the_forager_do_not_import_each_other() {
    let both = ["keeper", "executor"];
    let mut violations = Vec::new();
    for (module, forbidden) in [("keeper", &both[1..]), ("executor", &both[..1]), ("attempt", &both), ("config", &both)]
    {
        let root = file(&format!("crates/forager/src/{module}.rs"));
        let dir = format!("crates/forager/src/{module}/");
        let children = files().iter().filter(|file| file.path.starts_with(&dir) && !file.path.contains("tests"));
        for file in children.chain([root]) {
            let imports = |code: &str, name: &str| {
                code.contains(&format!("{name}::")) || (code.contains("use crate::") && contains_word(code, name))
            };
            let lines = production_code(file).filter(|(_, code)| forbidden.iter().any(|name| imports(code, name)));
            violations.extend(lines.map(|(number, code)| format!("{}:{number}: {code}", file.path)));
        }
    }
    assert_no_violations("shared types belong in `attempt`, and code that needs both in `runner`", violations);
}

#[test]
fn scheduler_modules_import_only_lower_layers() {
    let root = file("crates/scheduler/src/lib.rs");
    let layers: Vec<&str> =
        root.text.lines().filter_map(|line| line.strip_prefix("//! | `")?.split('`').next()).collect();
    assert_eq!(layers.len(), root.text.matches("\nmod ").count(), "the table in lib.rs lists every module");
    let mut violations = Vec::new();
    for file in files().iter().filter(|file| file.is_rust() && !file.path.ends_with("tests.rs")) {
        let module = file.path.strip_prefix("crates/scheduler/src/").and_then(|path| path.split(['/', '.']).next());
        let Some(own) = layers.iter().position(|layer| Some(*layer) == module) else { continue };
        for (number, code) in production_code(file) {
            let is_allowed = |path: &str| layers[..=own].iter().any(|layer| path.starts_with(layer));
            if !code.split("crate::").skip(1).all(is_allowed) {
                violations.push(format!("{}:{number}: {code}", file.path));
            }
        }
    }
    assert_no_violations(
        "name an item by the module that holds it, and move it down if a lower one needs it",
        violations,
    );
}

#[test]
fn only_the_cli_and_chaos_crates_have_a_binary() {
    let with_binaries: Vec<String> = packages()
        .into_iter()
        .filter(|package| files().iter().any(|file| file.path == format!("{}/src/main.rs", package.folder)))
        .map(|package| package.name)
        .collect();
    assert_eq!(with_binaries, ["chaos", "cli"]);
}

#[test]
fn dependency_versions_are_set_only_in_the_workspace() {
    let violations = packages().into_iter().flat_map(|package| {
        let own = package.dependencies().filter(|(_, value)| value.get("workspace").is_none());
        own.map(|(name, _)| format!("{}: {name}", package.name)).collect::<Vec<_>>()
    });
    assert_no_violations("write NAME.workspace = true", violations);
}

#[test]
fn every_crate_has_the_workspace_lints() {
    let without = packages().into_iter().filter(|package| {
        package.manifest.get("lints").and_then(|lints| lints.get("workspace")?.as_bool()) != Some(true)
    });
    assert_no_violations("write [lints] workspace = true", without.map(|package| package.name));
}

#[test]
fn every_declared_dependency_is_used_in_code() {
    let root: toml::Table = file("Cargo.toml").text.parse().expect("it is TOML");
    let declared = root["workspace"]["dependencies"].as_table().expect("it is a table");
    let packages = packages();
    let unused = declared.keys().filter(|name| !packages.iter().any(|package| depends_on(package, name)));
    let mut violations: Vec<String> = unused.map(|name| format!("no crate depends on {name}")).collect();
    for package in &packages {
        let unnamed = package.dependencies().filter(|(name, _)| {
            let name = name.replace('-', "_");
            !package.sources().any(|file| file.code().any(|(_, code)| contains_word(code, &name)))
        });
        violations.extend(unnamed.map(|(name, _)| format!("{} depends on {name} and does not name it", package.name)));
    }
    assert_no_violations("a dependency has no use", violations);
}

#[test]
fn a_library_that_has_unit_tests_or_doctests_does_not_disable_them() {
    let mut violations = Vec::new();
    for package in packages() {
        let disables = |kind| package.manifest.get("lib").and_then(|lib| lib.get(kind)?.as_bool()) == Some(false);
        for file in package.sources().filter(|file| file.path.contains("/src/")) {
            let mut opening_fences = file.text.lines().filter_map(|line| line.split_once(" ```")).step_by(2);
            let has_doctest = opening_fences.any(|(_, language)| ["", "rust", "no_run"].contains(&language));
            if (disables("doctest") && has_doctest) || (disables("test") && file.text.contains("#[cfg(test)]")) {
                violations.push(file.path.clone());
            }
        }
    }
    assert_no_violations("its tests are disabled under [lib] in Cargo.toml", violations);
}

fn depends_on(package: &Package, name: &str) -> bool {
    package.dependencies().any(|(dependency, _)| dependency == name)
}

/// The `file:line` locations at which a crate's production code uses one of `names`.
fn uses_of(package: &Package, names: &[&str]) -> Vec<String> {
    let sources = package
        .sources()
        .filter(|file| file.path.starts_with(&format!("{}/src/", package.folder)) && !file.path.contains("tests"));
    let mut found = Vec::new();
    for file in sources {
        for (number, code) in production_code(file) {
            let named = names.iter().filter(|name| contains_word(code, name));
            found.extend(named.map(|name| format!("{}:{number}: {name}", file.path)));
        }
    }
    found
}

/// Whether `text` contains `name` as a whole word.
fn contains_word(text: &str, name: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(name).any(|(at, _)| {
        let before = text[..at].chars().next_back().is_some_and(is_part);
        let behind = text[at + name.len()..].chars().next().is_some_and(is_part);
        !before && !behind
    })
}
