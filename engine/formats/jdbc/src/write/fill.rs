//! From the staging table into a table that is there: inserts, upserts and counters.

use super::counter::Numbering;
use super::options::OnConflict;
use super::progress::Progress;
use super::stage::TAG;
use super::{JdbcWrite, Mode, Staged, translate_condition};
use crate::client::Connection;
use crate::column::is_text;
use crate::error::{self, Result, no_column, unsupported};
use crate::names::position;
use crate::table_info::{StoredColumn, TableInfo};
use crate::{Dialect, TableName};
use firesteel_sources::SourceError;
use firesteel_types::{DataType, Field};

/// The aliases of the target and of the staged rows. `OLD` and `NEW` are keywords to some servers.
pub const OLD: &str = "firesteel_old";
pub const NEW: &str = "firesteel_new";

impl JdbcWrite {
    fn quoted(&self, name: &str) -> String {
        self.endpoint.dialect.quote(name)
    }

    /// A staged value as its column takes it. A cast to a type with a length would cut it, so the assignment checks that.
    pub(super) fn value(&self, field: &Field, column: &StoredColumn) -> String {
        let name = self.quoted(&field.name);
        column.cast_of(field).into_iter().fold(name, |name, to| format!("CAST({name} AS {to})"))
    }

    /// Rows that were read from the table come back with their identity columns.
    pub(super) fn overriding(&self) -> &'static str {
        if self.endpoint.dialect == Dialect::Postgres && matches!(self.mode, Mode::Overwrite) {
            " OVERRIDING SYSTEM VALUE"
        } else {
            ""
        }
    }

    /// A subquery with the rows of `staged`, under their own names. Not all types can be compared, so `casts_all` may leave text.
    pub(super) fn converted(&self, staged: &str, info: &TableInfo, casts_all: bool) -> Result<String> {
        let column = |field: &Field| {
            let (name, stored) = (self.quoted(&field.name), info.column(&field.name, &self.table)?);
            let is_compared =
                self.options.keys.contains(&field.name) || self.options.sequence_by.contains(&field.name);
            Ok(format!(
                "{} AS {name}",
                if casts_all || is_compared { self.value(field, stored) } else { name.clone() }
            ))
        };
        Ok(format!(
            "(SELECT {} FROM {staged})",
            self.fields.iter().map(column).collect::<Result<Vec<_>>>()?.join(", ")
        ))
    }

    /// `rest` follows the source, whose alias is [`NEW`].
    pub(super) fn insert(
        &self,
        target: &TableName,
        info: &TableInfo,
        source: &str,
        rest: &str,
    ) -> Result<String> {
        let dialect = self.endpoint.dialect;
        let stored = self.fields.iter().map(|field| Ok(&info.column(&field.name, &self.table)?.name));
        let mut columns = stored.collect::<Result<Vec<_>>>()?;
        let mut values: Vec<String> =
            self.fields.iter().map(|field| format!("{NEW}.{}", self.quoted(&field.name))).collect();
        if let Some(counter) = self.numbered_column(info) {
            columns.push(&counter.name);
            values.push(Numbering::next_number());
        }

        let columns = dialect.quote_all(columns);
        let overriding = self.overriding();
        Ok(format!(
            "INSERT INTO {} ({columns}){overriding} SELECT {} FROM {source} {NEW}{rest}",
            target.sql(dialect),
            values.join(", ")
        ))
    }

    /// `assignments` are columns of the target with their new values.
    pub(super) fn update(&self, source: &str, assignments: &[(String, String)], matches: &str) -> String {
        let (dialect, target) = (self.endpoint.dialect, self.table.sql(self.endpoint.dialect));
        let qualifier = if dialect == Dialect::MySql { format!("{OLD}.") } else { String::new() };
        let set: Vec<String> = assignments
            .iter()
            .map(|(name, value)| format!("{qualifier}{} = {value}", self.quoted(name)))
            .collect();
        match dialect {
            Dialect::MySql => format!(
                "UPDATE {source} {NEW} STRAIGHT_JOIN {target} {OLD} SET {} WHERE {matches}",
                set.join(", ")
            ),
            _ => {
                format!("UPDATE {target} AS {OLD} SET {} FROM {source} {NEW} WHERE {matches}", set.join(", "))
            }
        }
    }

    pub(super) fn update_condition(&self, info: &TableInfo) -> Result<Option<String>> {
        let names: Vec<&str> = self.fields.iter().map(|field| field.name.as_str()).collect();
        let column = |is_new: bool, name: &str| match is_new {
            true => {
                let at = position(names.iter().copied(), name)
                    .ok_or_else(|| no_column(name, "the DataFrame", &names))?;
                Ok(format!("{NEW}.{}", self.quoted(names[at])))
            }
            false => Ok(format!("{OLD}.{}", self.quoted(&info.column(name, &self.table)?.name))),
        };
        self.options
            .update_where
            .as_ref()
            .map(|text| translate_condition(text, self.endpoint.dialect, &column))
            .transpose()
    }

    /// What a conflict changes. No value reads another column of the old row: MySQL would give it the new one.
    fn assignments(&self, info: &TableInfo) -> Result<Vec<(String, String)>> {
        let (options, mut assignments, mut written) = (&self.options, Vec::new(), Vec::new());
        for field in &self.fields {
            let (stored, new) =
                (&info.column(&field.name, &self.table)?.name, format!("{NEW}.{}", self.quoted(&field.name)));
            written.push(stored);
            if options.increment.contains(&field.name) {
                let sum = format!("coalesce({OLD}.{}, 0) + coalesce({new}, 0)", self.quoted(stored));
                // SQLite adds decimals as doubles, whose errors would add up.
                let is_rounded = self.endpoint.dialect == Dialect::Sqlite
                    && matches!(field.data_type, DataType::Decimal { scale: 1.., .. });
                assignments.push((
                    stored.clone(),
                    if is_rounded { format!("printf('%.15g', {sum}) + 0") } else { sum },
                ));
            } else if !options.keys.contains(&field.name)
                && (options.update_columns.is_empty() || options.update_columns.contains(&field.name))
            {
                assignments.push((stored.clone(), new));
            }
        }
        if options.on_conflict == OnConflict::Replace {
            let left_out = info
                .columns
                .iter()
                .filter(|column| !written.contains(&&column.name) && !column.default.is_empty());
            assignments.extend(left_out.map(|column| (column.name.clone(), column.default.clone())));
        }
        Ok(assignments)
    }

    /// ` ORDER BY …` with the last row by `sequenceBy` first; empty without it.
    fn newest_first(&self) -> String {
        let order =
            self.options.sequence_by.iter().map(|name| format!("{0} IS NULL, {0} DESC", self.quoted(name)));
        if self.options.sequence_by.is_empty() {
            String::new()
        } else {
            format!(" ORDER BY {}", Vec::from_iter(order).join(", "))
        }
    }

    /// One row for each key: the newest, with the sums of all rows' counters.
    fn deduplicated(&self, source: &str) -> String {
        let keys = self.endpoint.dialect.quote_all(&self.options.keys);
        let column = |field: &Field| match self.options.increment.contains(&field.name) {
            true => format!("sum({0}) OVER (PARTITION BY {keys}) AS {0}", self.quoted(&field.name)),
            false => self.quoted(&field.name),
        };
        let (columns, order) =
            (Vec::from_iter(self.fields.iter().map(column)).join(", "), self.newest_first());
        format!(
            "(SELECT * FROM (SELECT {columns}, row_number() OVER (PARTITION BY {keys}{order}) AS firesteel_rank FROM {source} s) r WHERE firesteel_rank = 1)"
        )
    }

    /// A key whose newest rows differ in more than their counters.
    fn ambiguous_key(&self, source: &str) -> String {
        let dialect = self.endpoint.dialect;
        let keys = dialect.quote_all(&self.options.keys);
        let compared = self.fields.iter().filter(|field| !self.options.increment.contains(&field.name));
        let value = |field: &Field| match dialect == Dialect::MySql
            && is_text(&field.data_type)
            && !self.options.keys.contains(&field.name)
        {
            true => format!("SHA2({0}, 256) AS {0}", self.quoted(&field.name)),
            false => self.quoted(&field.name),
        };
        let newest = match self.newest_first() {
            order if order.is_empty() => format!("{source} r"),
            order => format!(
                "(SELECT s.*, rank() OVER (PARTITION BY {keys}{order}) AS firesteel_rank FROM {source} s) r WHERE firesteel_rank = 1"
            ),
        };
        let values = Vec::from_iter(compared.map(value)).join(", ");
        format!(
            "SELECT {keys} FROM (SELECT DISTINCT {values} FROM {newest}) d GROUP BY {keys} HAVING count(*) > 1 LIMIT 1"
        )
    }
}

impl Staged {
    /// What follows `FROM` to give the rows that count. In PostgreSQL the others have been deleted.
    pub(super) fn counted(&self) -> String {
        let rows = self.name.rows().sql(self.write.endpoint.dialect);
        let tags: Vec<String> = self.chunks.keys().chain([&-1]).map(i64::to_string).collect();
        match self.write.endpoint.dialect {
            Dialect::Postgres => rows,
            _ => format!("{rows} WHERE {TAG} IN ({})", tags.join(", ")),
        }
    }

    /// The rows to write, as a subquery. Fails if a key is NULL, or if it is not clear which of its rows counts.
    async fn source(&self, client: &mut Connection, info: &TableInfo) -> Result<String> {
        let (write, options) = (&self.write, &self.write.options);
        let (all, comparable) =
            (write.converted(&self.counted(), info, true)?, write.converted(&self.counted(), info, false)?);
        for key in &options.keys {
            if client
                .number(&format!("SELECT 1 FROM {comparable} s WHERE {} IS NULL LIMIT 1", write.quoted(key)))
                .await?
                == 1
            {
                return Err(SourceError::new(
                    error::CONSTRAINT,
                    format!("the key column {key} has a NULL; filter such rows out"),
                ));
            }
        }
        let keys = client.dialect().quote_all(&options.keys);
        let repeated = format!("SELECT 1 FROM {comparable} s GROUP BY {keys} HAVING count(*) > 1 LIMIT 1");
        if !options.merges_duplicates() || client.number(&repeated).await? == 0 {
            return Ok(all);
        }
        if options.on_conflict != OnConflict::Ignore
            && let Some(key) = client.query(&write.ambiguous_key(&comparable)).await?.pop()
        {
            let way_out = if options.sequence_by.is_empty() {
                "name the column that orders them in sequenceBy"
            } else {
                "they tie in sequenceBy"
            };
            let message = format!(
                "the rows have the key ({})=({}) more than once, with different values; {way_out}",
                options.keys.join(", "),
                key.join(", ")
            );
            return Err(SourceError::new(error::DUPLICATE_KEY, message));
        }
        Ok(write.deduplicated(&all))
    }

    /// Into `target`, which `info` describes. One that `is_empty` has no rows to conflict with.
    pub(super) async fn fill(
        &self,
        client: &mut Connection,
        target: &TableName,
        info: &TableInfo,
        is_empty: bool,
        progress: Progress<'_>,
    ) -> Result<()> {
        let (write, dialect) = (&self.write, client.dialect());
        let numbering = match write.numbered_column(info) {
            Some(_) => Some(Numbering::begin(client).await?),
            None => None,
        };
        if let Some(spool) = &self.spool {
            return spool
                .insert(client, &write.insert_template(target, info)?, numbering, progress.shown)
                .await;
        }

        let source = progress.watch("checking keys", None, self.source(client, info)).await?;
        let (mut update, mut unless_there) = (None, String::new());
        if !is_empty && write.options.on_conflict != OnConflict::Fail {
            // Not ON CONFLICT: that checks NOT NULL on the columns which an update leaves out, and MySQL's fires on any unique key.
            let stored = write
                .options
                .keys
                .iter()
                .map(|key| Ok((write.quoted(&info.column(key, target)?.name), write.quoted(key))));
            let stored = stored.collect::<Result<Vec<_>>>()?;
            let same_key =
                Vec::from_iter(stored.iter().map(|(old, new)| format!("{OLD}.{old} = {NEW}.{new}")))
                    .join(" AND ");
            let assignments = write.assignments(info)?;
            if write.options.on_conflict != OnConflict::Ignore && !assignments.is_empty() {
                let condition = write
                    .update_condition(info)?
                    .map(|condition| format!(" AND {condition}"))
                    .unwrap_or_default();
                update = Some(write.update(&source, &assignments, &format!("{same_key}{condition}")));
            }
            let (first, _) =
                stored.first().ok_or_else(|| unsupported("onConflict without keys", "name them"))?;
            unless_there =
                format!(" LEFT JOIN {} {OLD} ON {same_key} WHERE {OLD}.{first} IS NULL", target.sql(dialect));
        }
        let insert = write.insert(target, info, &source, &unless_there)?;
        let probe = progress.growth(client, self.name.rows(), target, self.rows()).await?;
        let work = async {
            client.execute_all(update.as_slice()).await?;
            // MySQL refuses an INSERT that leaves out a NOT NULL column even if it has no rows.
            let any_new = format!("SELECT 1 FROM {source} {NEW}{unless_there} LIMIT 1 LOCK IN SHARE MODE");
            if dialect != Dialect::MySql || client.number(&any_new).await? == 1 {
                client.execute(&insert).await?;
            }
            Ok(())
        };
        progress.watch("publishing", probe, work).await
    }

    /// PostgreSQL does not say which column a value does not fit. After the rollback, this tries each in a temporary table.
    pub(super) async fn misfit_column(&self) -> Option<String> {
        let (write, dialect) = (&self.write, self.write.endpoint.dialect);
        let mut client = write.endpoint.connect().await.ok()?;
        let info = match &write.target {
            Some(info) => info.clone(),
            None => write.as_created(),
        };
        for field in &write.fields {
            let Ok(column) = info.column(&field.name, &write.table) else { continue };
            let definition = match write.target {
                Some(_) => format!(
                    "ON COMMIT DROP AS SELECT {} FROM {} LIMIT 0",
                    write.quoted(&column.name),
                    write.table.sql(dialect)
                ),
                None => format!(
                    "(value {}) ON COMMIT DROP",
                    dialect.column_type(&field.name, write.created_type(field)).ok()?
                ),
            };
            let values = format!("SELECT {} FROM {}", write.value(field, column), self.counted());
            let tried = client
                .execute(&format!("CREATE TEMP TABLE probe {definition}; INSERT INTO pg_temp.probe {values}"))
                .await;
            if tried.is_err_and(|error| error.sqlstate == error::BAD_VALUE) {
                return Some(column.name.clone());
            }
        }
        None
    }
}
