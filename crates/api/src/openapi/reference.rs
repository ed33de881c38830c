//! Generates the tables in `docs/api.md`.

use serde_json::Value;

use super::document;
use crate::{Access, Operation, ProblemType};

#[test]
fn the_tables_in_the_api_reference_are_up_to_date() {
    let file = expect_test::expect_file![concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/api.md")];
    let mut page = file.data();
    let document = document();
    let schemas = &document["components"]["schemas"];
    let states = ["GraphState", "InstanceState", "AttemptState", "ForagerState"]
        .map(|name| [format!("`{name}`"), code_list(items(&schemas[name]["enum"]).map(text))]);
    // Both enums list their newest variants last, so sort the rows by resource and by status.
    let (mut operations, mut problems) = (Operation::ALL.to_vec(), ProblemType::ALL.to_vec());
    let resource = |operation: &Operation| operation.path().split('/').take(3).collect::<Vec<_>>();
    operations.sort_by_key(|operation| Operation::ALL.iter().position(|first| resource(first) == resource(operation)));
    problems.sort_by_key(|problem| problem.status());
    let routes = operations.into_iter().map(|operation| route(&document, operation));
    replace_table(&mut page, ["Route", "Role", "Query", "Description"], routes);
    replace_table(&mut page, ["Type", "Values"], states.into_iter());
    replace_table(&mut page, ["Event", "Fields", "Meaning"], items(&schemas["Change"]["oneOf"]).map(event));
    replace_table(&mut page, ["Problem", "Status", "Retry", "Title"], problems.into_iter().map(problem));
    file.assert_eq(&page);
}

fn route(document: &Value, operation: Operation) -> [String; 4] {
    let (method, path) = (operation.method(), operation.path());
    let parameters = items(&document["paths"][path][method.as_str().to_lowercase()]["parameters"]);
    let query = parameters.filter(|parameter| parameter["in"] == "query").map(|parameter| text(&parameter["name"]));
    let role = match operation.access() {
        Access::Public => "none".to_owned(),
        Access::Forager => "forager certificate".to_owned(),
        Access::Token(role) => format!("`{role}`"),
    };
    [format!("`{method} {path}`"), role, code_list(query), operation.summary().to_owned()]
}

fn event(schema: &Value) -> [String; 3] {
    let fields = schema["properties"].as_object().expect("an object").keys().filter(|field| *field != "type");
    let fields = fields.map(|field| {
        if items(&schema["required"]).any(|required| required == field) { field.clone() } else { format!("{field}?") }
    });
    [code_list(items(&schema["properties"]["type"]["enum"]).map(text)), code_list(fields), text(&schema["description"])]
}

fn problem(problem: ProblemType) -> [String; 4] {
    let name = problem.as_str().trim_start_matches("urn:antfarm:problem:");
    let retry = if problem.is_retryable() { "yes" } else { "no" };
    [format!("`{name}`"), problem.status().to_string(), retry.to_owned(), problem.title().to_owned()]
}

/// Replaces the table that has this header, up to the next blank line.
fn replace_table<const N: usize>(page: &mut String, header: [&str; N], rows: impl Iterator<Item = [String; N]>) {
    let rows = [header, ["---"; N]].map(|row| row.map(str::to_owned)).into_iter().chain(rows);
    let lines: Vec<String> = rows.map(|row| format!("| {} |", row.join(" | "))).collect();
    let start = page.find(&lines[0]).unwrap_or_else(|| panic!("the page has no table {header:?}"));
    let length = page[start..].find("\n\n").expect("a blank line follows the table");
    page.replace_range(start..start + length, &lines.join("\n"));
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().expect("an array").iter()
}

fn text(string: &Value) -> String {
    string.as_str().expect("a string").to_owned()
}

fn code_list(names: impl Iterator<Item = String>) -> String {
    names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}
