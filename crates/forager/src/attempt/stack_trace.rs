//! Shortens stack traces, so that the line that names the cause still fits into a failure's message.

/// How many lines are kept at each end of a run of indented lines.
const KEPT_LINES: usize = 5;

/// Replaces the middle of each long run of indented lines by a count.
pub(super) fn collapse(log: &[u8]) -> Vec<u8> {
    let lines: Vec<&[u8]> = log.split_inclusive(|byte| *byte == b'\n').collect();
    let is_indented = |line: &[u8]| line.starts_with(b" ") || line.starts_with(b"\t");
    let mut collapsed = Vec::with_capacity(log.len());
    for run in lines.chunk_by(|one, next| is_indented(one) && is_indented(next)) {
        match run.len().saturating_sub(2 * KEPT_LINES) {
            0 | 1 => collapsed.extend(run.concat()),
            omitted => {
                collapsed.extend(run[..KEPT_LINES].concat());
                collapsed.extend(format!("  [antfarm: {omitted} lines omitted]\n").into_bytes());
                collapsed.extend(run[KEPT_LINES + omitted..].concat());
            }
        }
    }
    collapsed
}
