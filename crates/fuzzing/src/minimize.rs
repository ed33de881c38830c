//! Minimizes a failing input.

/// The maximum number of candidates that one minimization tries.
const MAX_TRIALS: usize = 3_000;

/// Returns a shortened `input` for which `still_fails` is true, by removing large ranges first and then smaller ones.
pub(crate) fn minimize(input: &[u8], still_fails: impl Fn(&[u8]) -> bool) -> Vec<u8> {
    let mut best = input.to_vec();
    let mut piece = best.len().div_ceil(2);
    let mut trials = 0;
    while piece > 0 {
        let (mut at, before) = (0, best.len());
        while at < best.len() && trials < MAX_TRIALS {
            let end = (at + piece).min(best.len());
            let candidate = [&best[..at], &best[end..]].concat();
            trials += 1;
            if still_fails(&candidate) {
                best = candidate;
            } else {
                at = end;
            }
        }
        if best.len() == before {
            piece /= 2;
        }
        if trials >= MAX_TRIALS {
            break;
        }
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minimizing_keeps_only_the_bytes_that_cause_the_failure() {
        let input: Vec<u8> = (0..200).collect();
        let shows = |bytes: &[u8]| [7, 99, 150].iter().all(|wanted| bytes.contains(wanted));
        assert_eq!(minimize(&input, shows), [7, 99, 150]);
        assert_eq!(minimize(&input, |_| true), [0_u8; 0]);
    }
}
