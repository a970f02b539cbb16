//! From a source's rows to the view [`MESSAGES`].

use super::sql::MESSAGES;
use super::statements::{counts, define_view, execute, select, with_column};
use firesteel_common::sync::MessageFormat;
use firesteel_kafka::SchemaRegistry;
use firesteel_spark_functions::{
    MessageDecoder, MessageLayout, RegistrySchemas, message_columns, message_documents,
};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_tree::Condition;
use std::collections::BTreeSet;

const INPUT: &str = "__input__";
const PLACE: &str = "`partition`, `offset`, `timestamp`";
/// Bytes that only look like a registry's header could name any number of schemas.
const SCHEMAS_MAX: usize = 200;

/// Beside Kafka's columns they have `old_key` of a row that has moved, and `document`, the index within a message.
#[derive(Clone)]
pub struct Messages(Rows);

impl Messages {
    pub fn of(cx: &StatementContext<'_>, rows: Rows, condition: &str) -> Result<Self, Condition> {
        let has_headers = rows.fields().iter().any(|field| field.name == "headers");
        let old_key = if has_headers {
            "get(filter(headers, h -> h.key = '__debezium.oldkey'), 0).value"
        } else {
            "binary(NULL)"
        };

        define_view(cx, INPUT, rows)?;
        select(cx, &format!("SELECT {PLACE}, `key`, `value`, {old_key} AS old_key, 0 AS document FROM {INPUT} WHERE {condition}")).map(Self)
    }

    /// Turns Avro into JSON. The decoder has the schemas of the values.
    pub fn decoded(
        self,
        cx: &StatementContext<'_>,
        registry: &mut SchemaRegistry,
        format: MessageFormat,
    ) -> Result<(Self, MessageDecoder), Condition> {
        define_view(cx, INPUT, self.0.clone())?;
        let of_values = cx.wait(registry.schemas(schema_ids(cx, "value")?))??;
        // Other keys may be numbers, which begin like a header.
        let key_ids =
            if format == MessageFormat::Debezium { schema_ids(cx, "key")? } else { BTreeSet::new() };
        let of_keys = cx.wait(registry.schemas(key_ids))??;

        let rows = with_column(self.0, "k", ["key"], |[key]| {
            message_documents(key, &of_keys, false, &cx.functions)
        })?;
        let rows = with_column(rows, "v", ["value"], |[value]| {
            message_documents(value, &of_values, false, &cx.functions)
        })?;
        define_view(cx, INPUT, rows)?;
        let rows = select(
            cx,
            &format!("SELECT {PLACE}, k[0] AS `key`, v[0] AS `value`, old_key, document FROM {INPUT}"),
        )?;
        Ok((Self(rows), MessageDecoder::new(&of_values)))
    }

    pub fn since(self, cx: &StatementContext<'_>, offset: u64) -> Result<Self, Condition> {
        define_view(cx, INPUT, self.0)?;
        select(cx, &format!("SELECT * FROM {INPUT} WHERE `offset` >= {offset}")).map(Self)
    }

    /// A row for each object of a message.
    pub fn split(self, cx: &StatementContext<'_>) -> Result<Self, Condition> {
        let rows = with_column(self.0, "v", ["value"], |[value]| {
            message_documents(value, &RegistrySchemas::new(), true, &cx.functions)
        })?;
        define_view(cx, INPUT, rows)?;
        select(
            cx,
            &format!("SELECT {PLACE}, `key`, old_key, posexplode(v) AS (document, `value`) FROM {INPUT}"),
        )
        .map(Self)
    }

    pub fn define_view(&self, cx: &StatementContext<'_>, layout: MessageLayout) -> Result<(), Condition> {
        let mut rows = with_column(self.0.clone(), "m", ["value", "key"], |[value, key]| {
            message_columns(value, key, &layout, &cx.functions)
        })?;
        if layout.format == MessageFormat::Debezium {
            let before = MessageLayout { reads_before: true, ..layout };
            rows = with_column(rows, "b", ["value", "old_key"], |[value, key]| {
                message_columns(value, key, &before, &cx.functions)
            })?;
        }
        define_view(cx, MESSAGES, rows)
    }
}

fn schema_ids(cx: &StatementContext<'_>, column: &str) -> Result<BTreeSet<u32>, Condition> {
    let query = format!(
        "SELECT conv(hex(header), 16, 10) FROM (SELECT substr(`{column}`, 1, 5) AS header FROM {INPUT}) \
         WHERE hex(header) LIKE '00________' GROUP BY header ORDER BY count(*) DESC, 1 LIMIT {SCHEMAS_MAX}"
    );
    Ok(execute(cx, &query)?
        .iter()
        .flat_map(|row| counts::<1>(row))
        .filter_map(|id| id.try_into().ok())
        .collect())
}
