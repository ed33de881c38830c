//! Text tables whose columns fit their content.

/// A table that grows row by row.
pub struct Table {
    titles: Vec<&'static str>,
    rows: Vec<Vec<String>>,
}

/// Spaces between columns.
const GAP: &str = "  ";

impl Table {
    /// An empty table with these column titles.
    pub fn new(titles: &[&'static str]) -> Self {
        Self { titles: titles.to_vec(), rows: Vec::new() }
    }

    /// Adds a row, which has a cell for each title. Line breaks in a cell become spaces.
    pub fn row(&mut self, cells: impl IntoIterator<Item = String>) {
        let row: Vec<String> = cells.into_iter().map(|cell| crate::escape::flattened(&cell)).collect();
        assert_eq!(row.len(), self.titles.len(), "a row has a cell for each title");
        self.rows.push(row);
    }

    /// Renders titles and rows, with a final line break. Only columns of whole numbers are right-aligned.
    pub fn render(&self) -> String {
        let columns = 0..self.titles.len();
        let widths: Vec<usize> = columns.clone().map(|column| self.width(column)).collect();
        let numeric: Vec<bool> = columns.map(|column| self.is_numeric(column)).collect();
        let titles: Vec<String> = self.titles.iter().map(|title| title.to_uppercase()).collect();
        let mut text = String::new();
        for cells in std::iter::once(&titles).chain(&self.rows) {
            let mut line = String::new();
            for (column, cell) in cells.iter().enumerate() {
                let space = " ".repeat(widths[column] - length(cell));
                let (before, behind) = if numeric[column] { (&*space, "") } else { ("", &*space) };
                if column > 0 {
                    line.push_str(GAP);
                }
                line.extend([before, cell, behind]);
            }
            text.push_str(line.trim_end());
            text.push('\n');
        }
        text
    }

    fn width(&self, column: usize) -> usize {
        self.rows.iter().map(|row| length(&row[column])).chain([length(self.titles[column])]).max().unwrap_or(0)
    }

    fn is_numeric(&self, column: usize) -> bool {
        let is_number = |cell: &str| !cell.is_empty() && cell.bytes().all(|byte| byte.is_ascii_digit());
        let empty_or_number = |row: &Vec<String>| row[column] == "-" || is_number(&row[column]);
        self.rows.iter().any(|row| is_number(&row[column])) && self.rows.iter().all(empty_or_number)
    }
}

fn length(cell: &str) -> usize {
    cell.chars().count()
}

/// Formats one name and value per line, with the values aligned. The text ends with a line break.
pub fn fields(fields: &[(&str, String)]) -> String {
    let width = fields.iter().map(|(name, _)| length(name)).max().unwrap_or(0);
    let mut text = String::new();
    for (name, value) in fields {
        let indented = value.replace('\n', &format!("\n{}", " ".repeat(width + GAP.len())));
        text.push_str(format!("{name:width$}{GAP}{indented}").trim_end());
        text.push('\n');
    }
    text
}

/// Joins the texts, with a line break after each.
pub fn lines(texts: impl IntoIterator<Item = String>) -> String {
    texts.into_iter().map(|text| text + "\n").collect()
}

/// Truncates `text` to at most `most` characters. Truncated text ends with `…`.
pub fn shortened(text: &str, most: usize) -> String {
    if length(text) <= most {
        return text.to_owned();
    }
    text.chars().take(most.saturating_sub(1)).chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn table_columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::new(&["graph", "state", "nodes"]);
        table.row(["a".to_owned(), "succeeded".to_owned(), "7".to_owned()]);
        table.row(["nächtlich".to_owned(), "x\ny".to_owned(), "-".to_owned()]);
        table.row(["b".to_owned(), String::new(), "2122".to_owned()]);
        let expected = expect![[r"
            GRAPH      STATE      NODES
            a          succeeded      7
            nächtlich  x y            -
            b                      2122
        "]];
        expected.assert_eq(&table.render());
    }

    #[test]
    fn a_table_without_rows_shows_its_titles() {
        assert_eq!(Table::new(&["name", "pid"]).render(), "NAME  PID\n");
    }

    #[test]
    fn a_field_list_aligns_its_values_including_continuation_lines() {
        let text = fields(&[("state", "failed".to_owned()), ("why", "one\ntwo".to_owned()), ("x", String::new())]);
        let expected = expect![[r"
            state  failed
            why    one
                   two
            x
        "]];
        expected.assert_eq(&text);
    }

    #[test]
    fn text_over_the_character_limit_is_truncated_with_an_ellipsis() {
        assert_eq!(shortened("grün", 4), "grün");
        assert_eq!(shortened("grüner", 4), "grü…");
    }
}
