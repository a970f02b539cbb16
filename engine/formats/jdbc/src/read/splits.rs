//! How a scan is split among tasks. Each split is a condition, and every row meets exactly one.

use super::JdbcTable;
use super::options::Partitioning;
use super::snapshot::Snapshot;
use crate::client::Connection;
use crate::column::Column;
use crate::error::{Result, invalid, no_column};
use crate::names::position;
use crate::time::{self, DAY};
use crate::{Dialect, TableName};
use firesteel_sources::columnar::Zone;
use firesteel_types::DataType;

const PARTITIONS: u64 = 8;
/// More connections than any server allows.
const PARTITIONS_MAX: u64 = 10_000;
/// A smaller part is not worth a connection.
const SPLIT_BYTES: u64 = 8 << 20;

/// The values between `count` ranges of equal width; fewer if the bounds are closer than that.
pub fn boundaries(lower: i128, upper: i128, count: u64) -> Vec<i128> {
    let count = i128::from(count.min(PARTITIONS_MAX)).min(upper - lower);
    (1..count).map(|at| lower + (upper - lower) * at / count).collect()
}

/// The first and the last range are open, and NULL is in the first. Without boundaries there is no condition.
pub fn conditions(column: &str, boundaries: &[String]) -> Vec<String> {
    let (Some(first), Some(last)) = (boundaries.first(), boundaries.last()) else {
        return vec![String::new()];
    };
    let null = if column == "ctid" { String::new() } else { format!(" OR {column} IS NULL") };
    let between =
        boundaries.windows(2).map(|pair| format!("{column} >= {} AND {column} < {}", pair[0], pair[1]));
    [format!("{column} < {first}{null}")]
        .into_iter()
        .chain(between)
        .chain([format!("{column} >= {last}")])
        .collect()
}

/// How a database writes the parts of a split's condition.
pub struct SplitSql<'a> {
    pub column: &'a (dyn Fn(&Column) -> String + Sync),
    pub date: &'a (dyn Fn(&str) -> String + Sync),
    pub timestamp: &'a (dyn Fn(&str) -> String + Sync),
    /// In which the database may take such a timestamp.
    pub zone: Zone,
}

/// Those that the options ask for, if they do. `count` is `numPartitions`.
pub fn requested_splits(
    partitioning: &Partitioning,
    count: Option<u64>,
    columns: &[Column],
    table: &str,
    sql: &SplitSql<'_>,
) -> Result<Option<Vec<String>>> {
    let (name, lower, upper) = match partitioning {
        Partitioning::Automatic => return Ok(None),
        Partitioning::Predicates(predicates) => return Ok(Some(predicates.clone())),
        Partitioning::Strides { column, lower, upper } => (column.trim_matches(['"', '`']), lower, upper),
    };
    let names = columns.iter().map(|column| column.name.as_str());
    let at = position(names.clone(), name).ok_or_else(|| no_column(name, table, &Vec::from_iter(names)))?;
    let unit = match columns[at].data_type {
        DataType::Date => Some(DAY),
        DataType::Timestamp | DataType::TimestampNtz => Some(1),
        DataType::Byte | DataType::Short | DataType::Integer | DataType::Long => None,
        DataType::Float | DataType::Double | DataType::Decimal { .. } => None,
        _ => {
            return Err(invalid(format!(
                "partitionColumn has to be a number, a date or a timestamp, and {name} is none"
            )));
        }
    };
    let bound = |text: &String| {
        let bound = unit.map_or_else(
            || text.trim().parse::<i64>().ok(),
            |unit| Some(time::parse(text)?.0.div_euclid(unit)),
        );
        bound
            .map(i128::from)
            .ok_or_else(|| invalid(format!("the bound {text:?} is no value of the partitionColumn {name}")))
    };
    let (lower, upper) = (bound(lower)?, bound(upper)?);
    if lower > upper {
        return Err(invalid("lowerBound is above upperBound"));
    }
    let literal = |value: i128| match unit {
        None => Some(value.to_string()),
        Some(DAY) => time::date_text(value as i64).as_deref().map(sql.date),
        // It would be moved behind the next boundaries, and two ranges would have the same rows.
        Some(_) if time::is_skipped(value as i64, &sql.zone) => None,
        Some(_) => time::timestamp_text(value as i64).as_deref().map(sql.timestamp),
    };
    let boundaries = boundaries(lower, upper, count.unwrap_or(1));
    let boundaries: Vec<String> = boundaries.into_iter().filter_map(literal).collect();
    Ok(Some(conditions(&(sql.column)(&columns[at]), &boundaries)))
}

impl JdbcTable {
    /// `None` leaves it to [`Self::automatic_splits`].
    pub(super) fn requested_splits(&self) -> Result<Option<Vec<String>>> {
        let dialect = self.options.endpoint.dialect;
        let text = |text: &str| dialect.text(text);
        let sql = SplitSql {
            column: &|column| dialect.quote(&column.name),
            date: &text,
            timestamp: &text,
            zone: time::zone(&self.options.endpoint.time_zone),
        };
        requested_splits(
            &self.options.read.partitioning,
            self.options.num_partitions,
            &self.columns,
            &self.name,
            &sql,
        )
    }

    /// Ranges of pages in PostgreSQL. `query` is the whole scan. Only splits that share a snapshot may be
    /// made unasked: any others would read the table at several moments.
    pub(super) async fn automatic_splits(&self, query: &str, _shared: &Snapshot) -> Result<Vec<String>> {
        let count =
            self.options.num_partitions.unwrap_or(PARTITIONS).min(self.bytes.unwrap_or(0) / SPLIT_BYTES);
        match self.table.as_ref().filter(|_| count > 1 && !self.is_grouped) {
            Some(table) => {
                page_ranges(&mut self.options.endpoint.connect().await?, table, query, count).await
            }
            None => Ok(vec![String::new()]),
        }
    }
}

async fn page_ranges(
    client: &mut Connection,
    table: &TableName,
    query: &str,
    count: u64,
) -> Result<Vec<String>> {
    // Each split would repeat a scan of an index. Before version 14, it would read the whole table.
    let plan = client.query(&format!("EXPLAIN {query}")).await?.concat().concat();
    let oid = format!("to_regclass({})", Dialect::Postgres.text(&table.sql(Dialect::Postgres)));
    let pages = format!(
        "SELECT greatest((SELECT max(pg_relation_size(relid)) FROM pg_partition_tree({oid})), pg_relation_size({oid})) \
         / current_setting('block_size')::int WHERE current_setting('server_version_num')::int >= 140000"
    );
    let pages = if plan.contains("Seq Scan") { client.number(&pages).await? } else { 0 };
    let boundaries = boundaries(0, pages.into(), count).into_iter().map(|page| format!("'({page},0)'"));
    Ok(conditions("ctid", &Vec::from_iter(boundaries)))
}
