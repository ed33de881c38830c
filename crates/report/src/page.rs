//! A self-contained HTML page: no scripts and no external requests.

use std::fmt::{self, Display, Formatter};

use crate::distribution::Distribution;
use crate::markup::Text;
use crate::timeline::Timeline;

/// A report. It displays as HTML, with all text escaped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// The main heading.
    pub title: String,
    /// Whether the reported run passed.
    pub passed: bool,
    /// The reasons why the run failed.
    pub problems: Vec<String>,
    /// Names and values shown below the heading.
    pub facts: Vec<(String, String)>,
    /// The content, in order.
    pub blocks: Vec<Block>,
}

/// A part of a page.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Block {
    Heading(String),
    Paragraph(String),
    Table(Table),
    Timeline(Timeline),
    Distribution(Distribution),
}

/// A table of text cells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// The column titles.
    pub titles: Vec<&'static str>,
    /// One cell per title in each row.
    pub rows: Vec<Vec<String>>,
}

impl Display for Page {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (title, verdict) = (Text(&self.title), if self.passed { "passed" } else { "failed" });
        writeln!(f, r#"<!doctype html><html lang="en"><meta charset="utf-8">"#)?;
        writeln!(
            f,
            r#"<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">"#
        )?;
        writeln!(f, r#"<meta name="viewport" content="width=device-width, initial-scale=1">"#)?;
        writeln!(f, "<title>{title}: {verdict}</title><style>{}</style><main>", include_str!("page.css"))?;
        writeln!(f, r#"<h1>{title} <span class="{verdict}">{verdict}</span></h1>"#)?;
        self.problems.iter().try_for_each(|problem| writeln!(f, r#"<p class="problem">{}</p>"#, Text(problem)))?;
        f.write_str("<dl>")?;
        for (name, value) in &self.facts {
            writeln!(f, "<div><dt>{}</dt><dd>{}</dd></div>", Text(name), Text(value))?;
        }
        f.write_str("</dl>")?;
        for block in &self.blocks {
            match block {
                Block::Heading(text) => writeln!(f, "<h2>{}</h2>", Text(text))?,
                Block::Paragraph(text) => writeln!(f, "<p>{}</p>", Text(text))?,
                Block::Table(table) => writeln!(f, "<figure>{table}</figure>")?,
                Block::Timeline(chart) => writeln!(f, "<figure>{chart}</figure>")?,
                Block::Distribution(chart) => writeln!(f, "<figure>{chart}</figure>")?,
            }
        }
        writeln!(f, "</main></html>")
    }
}

impl Display for Table {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("<table><tr>")?;
        self.titles.iter().try_for_each(|title| write!(f, "<th>{}</th>", Text(title)))?;
        for row in &self.rows {
            f.write_str("</tr>\n<tr>")?;
            for cell in row {
                let class = match cell.as_str() {
                    "FAILED" => r#" class="short wrong""#,
                    text if text.len() <= 24 => r#" class="short""#,
                    _ => "",
                };
                write!(f, "<td{class}>{}</td>", Text(cell))?;
            }
        }
        f.write_str("</tr></table>")
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Lane, Mark, Tone};

    #[test]
    fn all_text_in_a_report_page_is_html_escaped() {
        let text = || r#""><script>x</script>"#.to_owned();
        let window = Duration::ZERO..Duration::from_secs(1);
        let marks = vec![Mark { time: window.clone(), label: text(), tone: Tone::Bad }];
        let blocks = vec![
            Block::Heading(text()),
            Block::Paragraph(text()),
            Block::Table(Table { titles: vec!["<script>"], rows: vec![vec![text()]] }),
            Block::Distribution(Distribution { series: vec![(text(), vec![window.end])], budget: None }),
            Block::Timeline(Timeline { window, lanes: vec![Lane { name: text(), marks }] }),
        ];
        let page = Page { title: text(), passed: false, problems: vec![text()], facts: vec![(text(), text())], blocks };
        let html = page.to_string();
        assert!(!html.contains("<script"), "{html}");
        assert_eq!(html.matches("&#60;script&#62;").count(), 13);
    }
}
