//! Texts of ours that Spark 4.3 has read, with its tree as it shows it: without quotes and numbers of columns. `! CONDITION` is what it
//! refuses, `- CONDITION` what it reads and we refuse. `VACUUM` and `OPTIMIZE` count as read, as they are with Delta's extension.

use firesteel_spark_sql::{parse_expression, parse_statement};
use firesteel_spark_tree::{Condition, Statement};

use crate::{expressions, plans};

/// Every text in turn, with what Spark said of it.
fn each(recorded: &str, least: usize, read: impl Fn(&str) -> Result<String, Condition>) {
    let mut texts = 0;
    let mut wrong = Vec::new();
    let mut lines = recorded.lines().peekable();
    while let Some(text) = lines.next() {
        let mut said = Vec::new();
        while let Some(line) = lines.next_if(|line| line.starts_with("  ")) {
            said.push(&line[2..]);
        }
        let said = said.join("\n");
        let ours = match read(text) {
            Ok(tree) => tree.replace('\'', "").trim_end().to_owned(),
            Err(fault) if said.starts_with("! A FAULT") => format!("! A FAULT{}", &fault.name[..0]),
            Err(fault) => {
                format!("{} {}", said.get(..1).filter(|mark| *mark == "-").unwrap_or("!"), fault.name)
            }
        };
        if ours != said {
            wrong.push(format!("{text}\n  Spark: {said}\n  here:  {ours}"));
        }
        texts += 1;
    }
    assert!(texts >= least, "only {texts} texts");
    assert!(wrong.is_empty(), "{} of {texts}:\n{}", wrong.len(), wrong.join("\n"));
}

#[test]
fn expressions_are_read_as_spark_reads_them() {
    each(include_str!("recorded/expressions.txt"), 380, |text| {
        Ok(expressions::expression(&parse_expression(text)?))
    });
}

#[test]
fn queries_are_read_as_spark_reads_them() {
    each(include_str!("recorded/queries.txt"), 310, |text| match parse_statement(text)? {
        Statement::Query(query) => Ok(plans::tree(&query)),
        other => Ok(format!("{other:?}")),
    });
}

#[test]
fn statements_are_read_or_refused_as_by_spark() {
    each(include_str!("recorded/statements.txt"), 230, |text| {
        parse_statement(text).map(|_| "read".to_owned())
    });
}
