//! Many queries in few scripts, with an outcome each.
//!
//! All queries are one application, because a start per query would cost more than the queries. A statement that fails
//! ends its script, so the rest goes on in another one: every query has an outcome, whatever happens to the others.

use crate::cluster::Run;
use crate::csv::{self, Table};
use std::fmt::Write;
use std::path::Path;

/// A query's result, or the error that it ended with.
pub type Outcome = Result<Table, String>;

/// Runs the queries in as few scripts as their failures allow. One may have statements without a result before it.
/// The name of each query's first column begins with `header_start`.
pub fn run_all(
    dir: &Path,
    tables: &str,
    queries: &[String],
    header_start: &str,
    mut run: impl FnMut(&Path) -> Run,
) -> Vec<Outcome> {
    let mut outcomes: Vec<Option<Outcome>> = vec![None; queries.len()];
    loop {
        let rest: Vec<usize> = (0..queries.len()).filter(|i| outcomes[*i].is_none()).collect();
        if rest.is_empty() {
            return outcomes.into_iter().flatten().collect();
        }
        let mut script = tables.to_owned();
        // The line on which each query begins: an error names its line.
        let mut begins = Vec::new();
        for query in &rest {
            begins.push(script.matches('\n').count() + 1);
            let _ = writeln!(script, "{};", queries[*query]);
        }
        let path = dir.join("queries.sql");
        std::fs::write(&path, script).expect("script");
        let ended = run(&path);
        assert!(
            RUN_CODES.contains(&ended.code),
            "it did not run: exit code {}: {}",
            ended.code,
            ended.stderr
        );
        let texts = csv::results(&ended.stdout, header_start);
        if ended.code == 0 {
            assert_eq!(texts.len(), rest.len(), "a result per query; standard error: {}", ended.stderr);
        }
        let failed = match error_line(&ended.stderr) {
            _ if ended.code == 0 => rest.len(),
            Some(line) => begins.iter().rposition(|begin| *begin <= line).unwrap_or(rest.len()),
            // It was killed at its time limit, or the driver died: in the first query that has no result.
            None => texts.len(),
        };
        // A text that is no SQL fails before anything runs: then those before it have no results yet.
        for (query, text) in rest.iter().zip(texts).take(failed) {
            outcomes[*query] = Some(Ok(csv::parse(text)));
        }
        if ended.code != 0 {
            let Some(query) = rest.get(failed) else {
                panic!("no query of the script failed, yet it ended with {}: {}", ended.code, ended.stderr)
            };
            outcomes[*query] = Some(Err(format!("exit code {}: {}", ended.code, ended.stderr.trim())));
        }
    }
}

/// Exit codes of what has run: well, with a failing statement, to its time limit.
const RUN_CODES: [i32; 3] = [0, 1, 124];

/// `error: …/queries.sql:LINE: …`
fn error_line(stderr: &str) -> Option<usize> {
    let (_, rest) = stderr.split_once("queries.sql:")?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}
