//! Results as `spark-sql` prints them: a line for each row, with tabs between the values.

use crate::errors::internal;
use crate::script::{Outcome, StatementResult};
use crate::session::Session;
use firesteel_spark_functions::hive_strings;
use firesteel_spark_functions::time::zone::Zone;
use firesteel_spark_tree::Condition;

pub(crate) fn print(
    outcome: Outcome<'_>,
    session: &Session,
    print: &mut impl FnMut(&str) -> Result<(), Condition>,
) -> Result<(), Condition> {
    let has_header = session.settings(|settings| {
        let is_on = |key| settings.find(key).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
        is_on("spark.sql.cli.print.header") || is_on("spark.hadoop.hive.cli.print.header")
    });
    let StatementResult { fields, batches, is_query, time_zone } = match outcome {
        Outcome::Rows(result) => result,
        Outcome::Set { key, value } => {
            return print(&format!("{}{key}\t{value}\n", if has_header { "key\tvalue\n" } else { "" }));
        }
    };
    let zone = Zone::parse(time_zone)?;
    let names: Vec<&str> = fields.iter().map(|field| field.name.as_str()).collect();
    // Hive's SHOW TABLES has the names alone, and its DESCRIBE is padded.
    let (shown, is_padded) = match names.as_slice() {
        ["namespace", "tableName" | "viewName", "isTemporary"] if !is_query => (1..2, false),
        ["col_name", "data_type", "comment"] if !is_query => (0..3, true),
        all => (0..all.len(), false),
    };
    if has_header {
        print(&(names[shown.clone()].join("\t") + "\n"))?;
    }
    for batch in batches {
        let batch = batch?;
        let columns = batch.columns().iter().zip(&fields).skip(shown.start).take(shown.len());
        let columns =
            columns.map(|(column, field)| Ok((column, hive_strings(column, &field.data_type, &zone)?)));
        let columns = columns
            .collect::<datafusion::error::Result<Vec<_>>>()
            .map_err(|error| internal(error.to_string()))?;
        let mut lines = String::new();
        for row in 0..batch.num_rows() {
            for (at, (column, texts)) in columns.iter().enumerate() {
                lines.push_str(if at == 0 { "" } else { "\t" });
                match is_padded {
                    true => lines += &format!("{:20}", if column.is_null(row) { "" } else { &texts[row] }),
                    false => lines += &texts[row],
                }
            }
            lines.push('\n');
        }
        print(&lines)?;
    }
    Ok(())
}
