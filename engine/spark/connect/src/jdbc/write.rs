//! Writes to a database, and the commit of a transaction's.

use crate::catalog::{Names, Table};
use crate::context::StatementContext;
use crate::engine::Query;
use crate::row_level::trees::without_rows;
use firesteel_jdbc::error::condition;
use firesteel_jdbc::write::{JdbcCommitter, JdbcWrite, Mode, Planned, Published, Staged};
use firesteel_sources::write::WritePlan;
use firesteel_spark_plans::{Assignment, Resolved};
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, Field, InsertTarget, Options, SaveMode, Write};
use std::sync::Arc;

pub fn mode(mode: SaveMode) -> Mode {
    match mode {
        SaveMode::Append => Mode::Append,
        SaveMode::Overwrite => Mode::Overwrite,
        SaveMode::ErrorIfExists => Mode::ErrorIfExists,
        SaveMode::Ignore => Mode::Ignore,
    }
}

impl StatementContext<'_> {
    /// `df.write.format("jdbc").save()`
    pub fn save_jdbc(&self, write: &Write) -> Result<(), Condition> {
        if !write.sort_by.is_empty() {
            return Err(Condition::unsupported("sortBy for a database").instead("the option keys"));
        }
        let input = self.resolve(&write.input)?;
        let fields = input.fields().into_iter().map(Field::with_lengths_in_type).collect();
        self.write_jdbc(&input, fields, &write.options, mode(write.mode), &write.partition_by).map(drop)
    }

    /// `INSERT` and its relatives. Columns that it leaves out get the database's defaults.
    pub fn insert_into_jdbc(
        &self,
        write: &Write,
        table: &Table,
        own: &Options,
        target: &InsertTarget,
    ) -> Result<(), Condition> {
        if !target.partition.is_empty()
            || write.options.get("partitionoverwritemode").is_some_and(|mode| mode == "dynamic")
        {
            return Err(
                Condition::unsupported("writing single partitions of a database's table").instead("MERGE")
            );
        }
        let named: Vec<String> = match target.by_name {
            true => self.resolve(&write.input)?.fields().into_iter().map(|field| field.name).collect(),
            false => target.columns.clone(),
        };
        let is_named = |field: &&Field| {
            named.is_empty() || named.iter().any(|name| self.is_same_name(name, &field.name))
        };
        let written = Table {
            schema: table.schema.iter().filter(is_named).cloned().map(Field::with_lengths_in_type).collect(),
            ..table.clone()
        };
        let input = self.resolve(&self.in_table_order(&write.input, &written, target, &[])?)?;
        let assignment = Assignment { table: &table.name, columns: &written.schema, by_name: target.by_name };
        let input = input.assigned(assignment, &Names::of(self), &self.functions)?;
        let mut options = self.jdbc_options_of(own, &write.options);
        // It replaces the rows, and never the table.
        options.insert("truncate".to_owned(), "true".to_owned());
        let mode = if write.mode == SaveMode::Overwrite { Mode::Overwrite } else { Mode::Append };
        self.write_jdbc(&input, written.schema, &options, mode, &[]).map(drop)
    }

    /// `TRUNCATE`, and a `DELETE` of all rows.
    pub fn truncate_jdbc(&self, table: &Table, own: &Options) -> Result<(), Condition> {
        let options = self.jdbc_options_of(own, &Options::from([("truncate".to_owned(), "true".to_owned())]));
        let fields: Vec<Field> = table.schema.iter().cloned().map(Field::with_lengths_in_type).collect();
        self.write_jdbc(&self.resolve(&without_rows(fields.clone()))?, fields, &options, Mode::Overwrite, &[])
            .map(drop)
    }

    /// `fields` are those of `input`, as the table is to have them. In a transaction, the rows are only staged.
    pub fn write_jdbc(
        &self,
        input: &Resolved,
        fields: Vec<Field>,
        options: &Options,
        mode: Mode,
        partition_by: &[String],
    ) -> Result<Published, Condition> {
        firesteel_spark_files::check_names(&fields, self.functions.case_sensitive)?;
        let options = self.parse_jdbc(Direction::Write, options)?;
        let ids = self.session.settings(|settings| settings.write_ids.clone());
        let planned =
            JdbcWrite::plan(&options, fields, mode, partition_by, (self.functions.conf.all(), &ids));
        let Planned { write, notices } = self.wait(planned)?.map_err(condition)?;
        notices.into_iter().for_each(|notice| self.engine.notify(notice));
        let Some(write) = write else { return Ok(Published::default()) };
        let defers = self.joins_transaction(&write)?;
        self.report(&input.observed)?;
        let (plan, committer) = JdbcCommitter::of_write(write, defers).map_err(condition)?;
        let published = self.run_jdbc(input, plan, &committer)?;
        self.keep_staged(committer.take_staged());
        self.changed(&options.address()).map(|()| published)
    }

    /// `COMMIT`. It is a job, so that its progress is shown and it can be cancelled.
    pub fn publish_jdbc(&self, staged: Vec<Staged>) -> Result<(), Condition> {
        let addresses: Vec<String> = staged.iter().map(|staged| staged.write.address()).collect();
        let nothing = self.resolve(&without_rows(vec![Field::new("nothing", DataType::Integer, true)]))?;
        let (plan, committer) =
            JdbcCommitter::of_transaction(staged, Arc::clone(nothing.plan()?.schema().inner()));
        self.run_jdbc(&nothing, plan, &committer)?;
        addresses.iter().try_for_each(|address| self.changed(address))
    }

    fn run_jdbc(
        &self,
        input: &Resolved,
        write: WritePlan,
        committer: &JdbcCommitter,
    ) -> Result<Published, Condition> {
        let (plan, arrangement) = input.arranged(&Names::of(self), &self.functions)?;
        let in_order = firesteel_spark_plans::is_small(&plan, &self.functions.conf);
        let plan = WritePlan { arrangement, ..write }.logical(plan);
        let ran = self
            .run(Query { plan, in_order })
            .and_then(|mut batches| batches.try_for_each(|batch| batch.map(drop)));
        let published = committer.take_outcome().transpose().map_err(condition)?.unwrap_or_default();
        published.notices.iter().for_each(|notice| self.engine.notify(notice.clone()));
        ran.map(|()| published)
    }
}
