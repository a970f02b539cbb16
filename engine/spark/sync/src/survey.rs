//! What a batch's messages are like, before any is written.

use super::merge::{CLOCK_SKEW_MS, Truncation, has_new_key, time};
use super::sql::{MESSAGES, listed};
use super::statements::{counts, execute};
use firesteel_common::sync::{ColumnType, JsonPath};
use firesteel_spark_functions::{Hint, SEVERAL_DOCUMENTS};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::connector::InputCounts;
use firesteel_spark_tree::Condition;
use serde::de::DeserializeOwned;

pub struct Survey {
    pub counts: InputCounts,
    /// Of one of the bad messages.
    pub reason: String,
    pub has_several_documents: bool,
    /// A row has got another key, and its event lacks a value.
    pub has_moves: bool,
    /// A column whose value some event lacks.
    pub incomplete_column: Option<String>,
    pub has_new_keys: bool,
    /// No key has two events.
    pub has_unique_keys: bool,
    /// A change does not say where it is in the database's log.
    pub lacks_positions: bool,
    pub has_deletes: bool,
    pub new_fields: Vec<(JsonPath, ColumnType)>,
    /// With their columns' indexes. The most frequent come first.
    pub hints: Vec<(usize, Hint)>,
    pub truncation: Option<Truncation>,
}

impl Survey {
    pub fn take(cx: &StatementContext<'_>, keys: &[usize]) -> Result<Self, Condition> {
        let (is_move, repeats) = if keys.is_empty() {
            ("false".to_owned(), "0".to_owned())
        } else {
            // Keys of one hash only take the slower way.
            let hash = format!("xxhash64({})", listed(keys, |at| format!("m.c{at}")));
            (
                has_new_key(keys),
                format!("count_if(m.op <> 't') - count(DISTINCT if(m.op <> 't', {hash}, NULL))"),
            )
        };
        let query = format!(
            "SELECT count_if(document = 0), count(m.error), \
             count_if(m.rescued IS NOT NULL AND m.error IS NULL AND `value` IS NOT NULL), \
             count_if(m.error = '{SEVERAL_DOCUMENTS}'), count_if(m.placeholder IS NOT NULL AND {is_move}), \
             count_if({is_move}), {repeats}, count(m.unknown), count(m.hints), \
             count_if(m.op = 't'), count_if(m.op IN ('c', 'u', 'd') AND m.position IS NULL), \
             count_if(m.op = 'd'), min(m.placeholder), min(m.error) FROM {MESSAGES}"
        );
        let mut totals = execute(cx, &query)?.pop().unwrap_or_default();
        let [
            rows,
            bad_rows,
            rescued_rows,
            several,
            moves,
            new_keys,
            repeats,
            unknown,
            hints,
            truncations,
            unplaced,
            deletes,
        ] = counts(&totals);
        let reason = totals.pop().flatten().unwrap_or_default();
        let incomplete_column = totals.pop().flatten();

        Ok(Self {
            counts: InputCounts { rows, bad_rows, rescued_rows },
            reason,
            incomplete_column,
            has_several_documents: several > 0,
            has_moves: moves > 0,
            has_new_keys: new_keys > 0,
            has_unique_keys: repeats == 0,
            lacks_positions: unplaced > 0,
            has_deletes: deletes > 0,
            new_fields: if unknown > 0 { items(cx, "m.unknown", "min(`offset`)")? } else { Vec::new() },
            hints: if hints > 0 { items(cx, "m.hints", "count(*) DESC")? } else { Vec::new() },
            truncation: if truncations > 0 { last_truncation(cx)? } else { None },
        })
    }
}

/// Of the distinct JSON lists in a field. Those beyond the limit are left to the next survey.
fn items<T: DeserializeOwned>(
    cx: &StatementContext<'_>,
    field: &str,
    order: &str,
) -> Result<Vec<T>, Condition> {
    let query = format!(
        "SELECT {field} FROM {MESSAGES} WHERE {field} IS NOT NULL GROUP BY 1 ORDER BY {order}, 1 LIMIT 10000"
    );
    let lists = execute(cx, &query)?.into_iter().flatten().flatten();
    Ok(lists.filter_map(|list| serde_json::from_str::<Vec<T>>(&list).ok()).flatten().collect())
}

/// That of a copy has no position, and follows all changes.
fn last_truncation(cx: &StatementContext<'_>) -> Result<Option<Truncation>, Condition> {
    let time = time("m.position");
    let query = format!(
        "SELECT `partition`, `offset`, sent, position FROM (\
         SELECT `partition`, `offset`, unix_millis(`timestamp`) AS sent, m.position, \
         {time} + {CLOCK_SKEW_MS} >= max({time}) OVER () AS is_recent FROM {MESSAGES} WHERE m.op = 't') \
         ORDER BY is_recent DESC NULLS FIRST, position DESC NULLS FIRST, `offset` DESC LIMIT 1"
    );
    Ok(execute(cx, &query)?.pop().map(|mut row| {
        let [partition, offset, sent_ms] = counts(&row);
        Truncation { partition, offset, sent_ms, position: row.pop().flatten() }
    }))
}
