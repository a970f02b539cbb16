//! What a sync from PostgreSQL asks of the database, beside its changes. Columns and keys come from its catalog.

use super::Target;
use super::sample::{MESSAGES_SHOWN, Sample, SampledField, beginning};
use firesteel_common::sync::{MessageFormat, SyncDefinition};
use firesteel_jdbc::error::{Result as JdbcResult, condition};
use firesteel_jdbc::replication::{ReplicatedTable, Replication, ReplicationOptions};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::{Condition, Options};
use serde_json::Value;

pub struct Database(pub ReplicationOptions);

impl Database {
    /// `None` for a source of another type.
    pub fn of(options: &Options, sync_id: &str) -> Result<Option<Self>, Condition> {
        Ok(ReplicationOptions::of(options, sync_id).map_err(condition)?.map(Self))
    }

    fn ask<T>(
        &self,
        cx: &StatementContext<'_>,
        question: impl AsyncFnOnce(Replication) -> JdbcResult<T>,
    ) -> Result<T, Condition> {
        cx.wait(async { question(self.0.connect().await?).await })?.map_err(condition)
    }

    pub fn describe(&self, cx: &StatementContext<'_>) -> Result<Vec<ReplicatedTable>, Condition> {
        self.ask(cx, async |mut server| {
            server.check_server().await?;
            server.describe().await
        })
    }

    pub fn release(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        self.ask(cx, async |mut server| server.release().await)
    }

    /// Of the first table.
    pub fn sample(&self, cx: &StatementContext<'_>) -> Result<Sample, Condition> {
        let table = self.describe(cx)?.swap_remove(0);
        let rows = self.ask(cx, async |mut server| server.sample(&table, MESSAGES_SHOWN).await)?;
        let objects: Vec<Value> = rows.iter().filter_map(|row| serde_json::from_str(row).ok()).collect();
        let fields = table.fields.into_iter().map(|(path, data_type)| {
            let example = objects.iter().map(|row| &row[&path.0[0]]).find(|value| !value.is_null());
            let example =
                example.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            SampledField {
                format: MessageFormat::Json,
                levels: 1,
                path,
                data_type,
                example: beginning(&example.unwrap_or_default(), 80),
            }
        });
        Ok(Sample {
            count: rows.len() as u64,
            messages: rows.iter().map(|row| beginning(row, 2000)).collect(),
            fields: fields.collect(),
        })
    }

    pub fn targets(
        &self,
        cx: &StatementContext<'_>,
        sync: &SyncDefinition,
    ) -> Result<Vec<Target>, Condition> {
        let tables = self.describe(cx)?;
        let mut qualifiers = sync.except.iter().map(|path| &path.0[0]).filter(|_| sync.database().is_some());
        if let Some(name) = qualifiers.find(|name| tables.iter().all(|table| table.name.name != **name)) {
            return Err(invalid_stream(
                "INVALID_SYNC_COLUMN",
                format!("EXCEPT names {name}, which is none of {}", self.0),
            ));
        }

        let mut targets: Vec<Target> = Vec::new();
        for table in &tables {
            let own = sync.for_table(&table.name.name);
            if targets.iter().any(|other| other.sync.table == own.table) {
                let message =
                    format!("two tables would be {}; give {} a source of its own", own.table, table.name);
                return Err(invalid_stream("INVALID_SYNC_TABLE", message));
            }
            targets.push(Self::target(cx, own, table)?);
        }
        Ok(targets)
    }

    /// Makes the sync one of change data by the table's key.
    fn target(
        cx: &StatementContext<'_>,
        mut sync: SyncDefinition,
        table: &ReplicatedTable,
    ) -> Result<Target, Condition> {
        let mapping = sync.mapping(table.fields.iter().cloned());
        let is_new =
            !matches!(cx.find(&Vec::from_iter(sync.table.split('.').map(str::to_owned))), Ok(Some(_)));
        let left_out = sync.except.iter().filter(|path| !table.generated.contains(&path.0[0]));
        let mut named = mapping.iter().map(|column| &column.path).chain(left_out);
        if let Some(path) = named.find(|path| !table.fields.iter().any(|(own, _)| own == *path)) {
            let missing = format!("{} has no column {}", table.name, path.0.join("."));
            // At first that is a typo; later the column may have been dropped.
            if is_new {
                return Err(invalid_stream(
                    "INVALID_SYNC_COLUMN",
                    format!("{missing}; mind the case of its name, and create the sync again"),
                ));
            }
            cx.engine.notify(missing);
        }
        if let Some((_, why)) = generated_columns(&sync, table).next().filter(|_| is_new) {
            return Err(invalid_stream("INVALID_SYNC_COLUMN", why));
        }
        // The publication would make the database refuse its owner's statements.
        if let Some(why) = table.notices.first().filter(|_| is_new) {
            return Err(invalid_stream("INVALID_SYNC_TABLE", why.clone()));
        }

        let column_of = |key: &String| {
            let column = mapping.iter().find(|column| column.path.0.iter().eq([key]));
            column.map(|column| column.name.clone()).ok_or_else(|| {
                invalid_stream(
                    "INVALID_SYNC_COLUMN",
                    format!("{key} is in the table's key, and cannot be left out"),
                )
            })
        };
        (sync.format, sync.keys) =
            (MessageFormat::Debezium, table.keys.iter().map(column_of).collect::<Result<_, _>>()?);
        Ok(Target { sync, mapping, is_of_database: true })
    }
}

/// Those that `EXCEPT` does not name, each with the reason why that is needed.
pub fn generated_columns<'a>(
    sync: &'a SyncDefinition,
    table: &'a ReplicatedTable,
) -> impl Iterator<Item = (&'a String, String)> {
    let is_wanted = |name: &&String| sync.except.iter().all(|path| path.0[0] != **name);
    table.generated.iter().filter(is_wanted).map(|name| {
        let why = format!(
            "PostgreSQL does not replicate the generated column {name} of {}; name it in EXCEPT, and compute \
             it in a view of the lake table",
            table.name
        );
        (name, why)
    })
}
