//! Separates production code from items marked `#[cfg(test)]`.

use crate::repository::File;

/// The numbered lines of `file` without comments and test-only items.
///
/// Relies on rustfmt's layout: an item ends at the first line that is indented no deeper than its attribute and ends in
/// `;`, `,` or `}`. An item without a body ends at its first semicolon.
pub(crate) fn production_code(file: &File) -> impl Iterator<Item = (usize, &str)> {
    let mut test_item: Option<TestItem> = None;
    file.code().zip(file.text.lines()).filter_map(move |((number, code), line)| {
        let indent = line.len() - line.trim_start().len();
        if let Some(item) = &mut test_item {
            // Check the raw line too, because `code` is cut at any `//`, even one inside a string.
            let ends_with =
                |marks: &[char]| !code.trim().is_empty() && (code.trim_end().ends_with(marks) || line.ends_with(marks));
            item.has_body |= ends_with(&['{']);
            if (indent <= item.indent && ends_with(&[';', ',', '}'])) || (!item.has_body && ends_with(&[';'])) {
                test_item = None;
            }
            None
        } else if code.trim() == "#[cfg(test)]" {
            test_item = Some(TestItem { indent, has_body: false });
            None
        } else {
            Some((number, code))
        }
    })
}

struct TestItem {
    indent: usize,
    has_body: bool,
}

#[test]
fn the_scanner_skips_each_kind_of_test_only_item_and_resumes_after_it() {
    for item in [
        "mod tests;",
        "mod fuzz; // why",
        "use std::{\n    fs,\n    net,\n};",
        "const URL: &str = \"http://queen\";",
        "const LONG: u8 =\n    1;",
        "field: u8,",
        "fn empty() {}",
        "/// First,\n#[must_use]\nfn long<T>(\n    a: T,\n) where\n    T: Copy,\n{\n    call();\n}",
        "mod tests {\n    use a;\n\n    #[cfg(test)]\n    fn f() {\n        '}';\n    }\n    use b;\n}",
    ] {
        for indent in ["", "    "] {
            let text = format!("before\n#[cfg(test)]\n{item}\nafter").replace('\n', &format!("\n{indent}"));
            let file = File { path: String::new(), text };
            let kept: Vec<_> = production_code(&file).map(|(number, code)| (number, code.trim())).collect();
            assert_eq!(kept, [(1, "before"), (item.lines().count() + 3, "after")], "{item}");
        }
    }
}

#[test]
fn the_scanner_keeps_code_after_a_commented_out_cfg_test_or_under_cfg_not_test() {
    let text = "// #[cfg(test)]\nuse a;\n#[cfg(not(test))]\nuse b;".to_owned();
    assert_eq!(production_code(&File { path: String::new(), text }).count(), 4);
}
