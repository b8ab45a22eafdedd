//! A second attempt for cases that disturbed each other when they ran concurrently.

use crate::run::Outcome;
use std::io::Write;

/// Replays the cases that failed and are not known to, once, and replaces their outcomes. `replay` gets their indices.
///
/// # Errors
/// More than `limit` cases passed only on the second attempt, which points at a race in the server.
pub fn retry(
    outcomes: &mut [Outcome],
    is_known: impl Fn(&str) -> bool,
    limit: usize,
    replay: impl FnOnce(&[usize]) -> Vec<Outcome>,
) -> Result<(), String> {
    let failed = |i: &usize| !outcomes[*i].differences.is_empty() && !is_known(&outcomes[*i].id);
    let indices: Vec<usize> = (0..outcomes.len()).filter(failed).collect();
    let mut flaky = Vec::new();
    for (i, second) in indices.iter().zip(replay(&indices)) {
        let first = std::mem::replace(&mut outcomes[*i], second);
        if outcomes[*i].differences.is_empty() {
            // Write directly, because the test harness hides the output of a passing test.
            let _ = writeln!(std::io::stderr(), "passed on retry: {}\n{}", first.id, first.differences.join("\n"));
            flaky.push(first.id);
        }
    }
    if flaky.len() > limit {
        return Err(format!("{} cases passed only on retry, the limit is {limit}: {}", flaky.len(), flaky.join(" ")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unexpected_failures_are_retried_and_only_so_many_may_recover() {
        let outcome = |id: &str, count| Outcome {
            id: id.to_owned(),
            about: String::new(),
            differences: vec![String::new(); count],
        };
        for (limit, accepted) in [(0, false), (1, true)] {
            let mut outcomes = [outcome("good", 0), outcome("known", 1), outcome("flaky", 1), outcome("bad", 1)];
            let result = retry(
                &mut outcomes,
                |id| id == "known",
                limit,
                |indices| {
                    assert_eq!(indices, [2, 3]);
                    vec![outcome("flaky", 0), outcome("bad", 1)]
                },
            );
            assert_eq!(result.is_ok(), accepted);
            assert_eq!(outcomes.map(|o| o.differences.len()), [0, 1, 0, 1]);
        }
    }
}
