//! Gives a column another type. Its values are converted as those of messages are, so none is rounded.

use super::columns::TableColumns;
use super::sql::{listed, quoted, table_name};
use super::statements::{counts, define_view, execute, fresh, select, with_column};
use firesteel_common::sync::{ColumnMapping, ColumnType, JsonPath, MessageFormat, RETYPED_COLUMN};
use firesteel_spark_connectors::Upkeep;
use firesteel_spark_functions::{MessageLayout, message_columns};
use firesteel_spark_session::StatementContext;
use firesteel_spark_tree::Condition;

const VIEW: &str = "__converted__";

/// Returns why it cannot be done.
pub fn retype(
    cx: &StatementContext<'_>,
    columns: &TableColumns,
    at: usize,
    to: ColumnType,
) -> Result<Option<String>, Condition> {
    let cx = &fresh(cx);
    let column = &columns.mapping[at];
    let name = quoted(&column.name);
    let upkeep =
        Upkeep::of(cx.clone(), &columns.table.name)?.filter(|table| !table.is_partitioned_by(&column.name));
    let Some(upkeep) = upkeep else { return Ok(Some("the table is partitioned by it".to_owned())) };

    let has_one_text = matches!(
        column.data_type,
        ColumnType::Int | ColumnType::BigInt | ColumnType::Decimal(_, 0) | ColumnType::Boolean
    );
    if to == ColumnType::String
        && columns.keys().contains(&at)
        && !has_one_text
        && !columns.is_replaced_by_copies()
    {
        return Ok(Some("it is a key, whose text the source may write in another way".to_owned()));
    }

    define_converted(cx, columns, column, to)?;
    let is_cut = match (column.data_type, to) {
        (ColumnType::Date, _) => "false".to_owned(),
        (_, ColumnType::Date) => format!("try_cast(string({name}) AS TIMESTAMP) <> timestamp(__new__.c0)"),
        _ => "false".to_owned(),
    };
    let misfits = format!("SELECT count({name}) FROM {VIEW} WHERE __new__.c0 IS NULL OR {is_cut}");
    if let [count @ (1..)] = counts(&execute(cx, &misfits)?.concat()) {
        let may_be_bytes = columns.sync.format == MessageFormat::Debezium
            && !columns.is_of_database
            && matches!((column.data_type, to), (ColumnType::String, ColumnType::Decimal(..)));
        let remark =
            if may_be_bytes { " (base64 is decoded only if CREATE SYNC declares the column)" } else { "" };
        return Ok(Some(format!("{count} of its values do not fit that{remark}")));
    }

    let table = cx.table(&columns.table.name)?;
    let others =
        listed(table.schema.iter().filter(|field| field.name != RETYPED_COLUMN), |field| quoted(&field.name));
    // The rescued text of change data lacks its schema.
    let value = if columns.sync.format == MessageFormat::Json {
        "coalesce(__new__.c0, __found__.c0)"
    } else {
        "__new__.c0"
    };
    let rows = select(cx, &format!("SELECT {others}, {value} AS {RETYPED_COLUMN} FROM {VIEW}"))?;
    upkeep.retype(&column.name, rows.into())?;
    Ok(None)
}

/// The table's rows, with the column's value as `__new__` and its rescued one as `__found__`.
fn define_converted(
    cx: &StatementContext<'_>,
    columns: &TableColumns,
    column: &ColumnMapping,
    to: ColumnType,
) -> Result<(), Condition> {
    let text = format!("string({})", quoted(&column.name));
    let mut message = if column.data_type.is_number() {
        format!(r#"concat('{{"v":', {text}, '}}')"#)
    } else {
        format!("to_json(named_struct('v', {text}))")
    };
    // Change data has times as numbers of other units. Its texts may have been decoded already.
    let format = if column.data_type.is_number() { columns.sync.format } else { MessageFormat::Json };
    if format == MessageFormat::Debezium {
        message = format!(r#"concat('{{"op":"r","after":', {message}, '}}')"#);
    }

    let table = table_name(&columns.table.name);
    let mut rows =
        select(cx, &format!("SELECT *, {message} AS __message__, binary(NULL) AS __none__ FROM {table}"))?;
    for (name, input, key, format) in [
        ("__new__", "__message__", "v".to_owned(), format),
        ("__found__", "__rescued__", column.path.to_string(), MessageFormat::Json),
    ] {
        let columns = vec![ColumnMapping::new(String::new(), to, JsonPath(vec![key]))];
        let layout = MessageLayout { format, levels: 1, columns, ..MessageLayout::default() };
        rows = with_column(rows, name, [input, "__none__"], |[value, key]| {
            message_columns(value, key, &layout, &cx.functions)
        })?;
    }
    define_view(cx, VIEW, rows)
}
