//! HTML escaping, and the time axis that the charts share.

use std::fmt::{self, Display, Formatter, Write};

/// Chart geometry in SVG units: row names are left of `LEFT`, and the plot ends at `RIGHT`.
pub(crate) const WIDTH: f64 = 1_000.0;
pub(crate) const LEFT: f64 = 150.0;
pub(crate) const RIGHT: f64 = 970.0;
pub(crate) const ROW: f64 = 30.0;

/// Displays text escaped for use in HTML content and in quoted attributes.
pub(crate) struct Text<'a>(pub(crate) &'a str);

impl Display for Text<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.0.chars().try_for_each(|c| match c {
            '&' | '<' | '>' | '"' | '\'' => write!(f, "&#{};", u32::from(c)),
            _ if c.is_control() && c != '\n' => f.write_char(char::REPLACEMENT_CHARACTER),
            _ => f.write_char(c),
        })
    }
}

/// The y coordinate of the top of row `number`, counting from 0.
pub(crate) fn row_top(number: usize) -> f64 {
    ROW * f64::from(u32::try_from(number).unwrap_or(u32::MAX))
}

/// Opens a chart and draws its row names and its grid. `ticks` are positions with their labels.
pub(crate) fn open_chart(f: &mut Formatter<'_>, title: &str, rows: &[&str], ticks: &[(f64, String)]) -> fmt::Result {
    let bottom = row_top(rows.len());
    write!(f, r#"<svg viewBox="0 0 {WIDTH} {}" role="img" aria-label="{}">"#, bottom + 24.0, Text(title))?;
    for (x, label) in ticks {
        write!(f, r#"<line class="grid" x1="{x:.1}" x2="{x:.1}" y1="0" y2="{bottom}"/>"#)?;
        write!(f, r#"<text class="tick" x="{x:.1}" y="{}">{}</text>"#, bottom + 16.0, Text(label))?;
    }
    for (number, name) in rows.iter().enumerate() {
        write!(f, r#"<text class="name" x="{}" y="{}">{}</text>"#, LEFT - 10.0, row_top(number) + 19.0, Text(name))?;
    }
    Ok(())
}

/// Round tick values in milliseconds: the 1, 2, 5, 10, 20 series, starting at one microsecond.
pub(crate) fn round_values() -> impl Iterator<Item = f64> {
    (-3..12).flat_map(|power| [1.0, 2.0, 5.0].map(|digit| digit * 10_f64.powi(power)))
}

/// A tick label without trailing zeros.
pub(crate) fn tick_label(ms: f64) -> String {
    let ms = (ms * 1e3).round() / 1e3;
    if ms < 1e3 { format!("{ms} ms") } else { format!("{} s", ms / 1e3) }
}
