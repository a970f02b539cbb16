//! A write to a database in a shadow run.

use super::open_jdbc;
use crate::recording::{record, recorded};
use firesteel_jdbc::error::{NO_TABLE, TABLE_EXISTS, condition};
use firesteel_jdbc::write::Mode;
use firesteel_jdbc::{FORMAT, JdbcOptions, without_password};
use firesteel_shadow::{Output, OutputKind, Shadow};
use firesteel_sources::SourceError;
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::shadow::without_secrets;
use firesteel_spark_tree::{Condition, Options};

/// Those by which `firesteel compare` reads the real table.
const READER_OPTIONS: [&str; 5] = ["url", "connection", "dbtable", "user", "sslmode"];

/// `parsed` are the options `given`.
pub fn record_rows(
    cx: &StatementContext<'_>,
    shadow: &Shadow,
    input: &Resolved,
    given: &Options,
    parsed: &JdbcOptions,
    mode: Mode,
) -> Result<(), Condition> {
    cx.check_no_transaction("a write to a database in a shadow run")?;
    let location = parsed.address();
    parsed.table().map_err(condition)?;

    // This also tries the login, as a real run would.
    let exists = match open_jdbc(cx, given, None) {
        Err(error) if error.state == NO_TABLE => recorded(shadow, &location).is_some(),
        opened => opened.map(|_| true)?,
    };
    let is_append = match mode {
        Mode::Ignore if exists => return Ok(()),
        Mode::ErrorIfExists if exists => {
            let message = format!("{location} already exists; use the mode append or overwrite");
            return Err(condition(SourceError::new(TABLE_EXISTS, message)));
        }
        Mode::Append => exists,
        _ => false,
    };

    let rows_before = match recorded(shadow, &location) {
        Some(earlier) => earlier.rows_before,
        None if is_append => Some(cx.wait(parsed.count_rows())?.map_err(condition)?),
        None => None,
    };

    let plain = without_password(given);
    let options = without_secrets(plain.iter().filter(|(name, _)| READER_OPTIONS.contains(&name.as_str())));
    let format = Some(FORMAT.to_owned());
    record(
        cx,
        shadow,
        input,
        Output {
            kind: OutputKind::Database,
            location,
            format,
            options,
            is_append,
            rows_before,
            ..Output::default()
        },
    )
}
