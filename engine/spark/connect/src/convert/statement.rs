//! Commands that hold relations.

use super::{Reader, decode, missing, options, sql};
use crate::protocol as wire;
use crate::protocol::relation::RelType;
use firesteel_spark_sql::parse_name;
use firesteel_spark_tree::{
    Buckets, CLUSTER_BY, Condition, Expression, InsertTarget, PartitionTransform, Relation, SaveMode,
    SortOrder, Statement, TableDefinition, Write, WriteTarget,
};
use prost::bytes::Bytes;

impl Reader<'_> {
    pub fn child(&mut self, bytes: &Bytes) -> Result<Relation, Condition> {
        self.relation(bytes)
    }

    /// What `spark.sql` holds: a text, perhaps with the DataFrames that it names.
    pub fn statement(&mut self, bytes: &Bytes) -> Result<Statement, Condition> {
        let message: wire::Relation = decode(bytes, "Relation")?;
        match message.rel_type {
            Some(RelType::Sql(text)) => sql(self, &text),
            _ => self.relation(bytes).map(Statement::Query),
        }
    }

    pub fn write(&mut self, write: wire::WriteOperation) -> Result<Statement, Condition> {
        use wire::write_operation::SaveMode as Mode;
        use wire::write_operation::SaveType;
        use wire::write_operation::save_table::TableSaveMethod;
        let is_table = matches!(write.save_type, Some(SaveType::Table(_)));
        if write.bucket_by.is_some() && !is_table {
            return Err(Condition::unsupported("bucketBy without a table (partitionBy is)"));
        }
        let mode = match write.mode() {
            Mode::Append => SaveMode::Append,
            Mode::Overwrite => SaveMode::Overwrite,
            Mode::Ignore => SaveMode::Ignore,
            Mode::ErrorIfExists | Mode::Unspecified => SaveMode::ErrorIfExists,
        };
        let mut options = options(&write.options);
        let format = write.source.filter(|format| !format.is_empty());
        let target = match write.save_type {
            Some(SaveType::Path(path)) => {
                super::check_one_path(std::slice::from_ref(&path), &options, "_LEGACY_ERROR_TEMP_1307")?;
                WriteTarget::Path(path)
            }
            Some(SaveType::Table(table)) => {
                let name = parse_name(&table.table_name)?;
                match table.save_method() {
                    TableSaveMethod::InsertInto => WriteTarget::Insert(InsertTarget {
                        table: name,
                        columns: Vec::new(),
                        partition: Vec::new(),
                        by_name: false,
                    }),
                    _ if format.as_deref() == Some("noop") => WriteTarget::None,
                    _ => {
                        let buckets = write.bucket_by.map(|buckets| Buckets {
                            count: buckets.num_buckets.unsigned_abs(),
                            columns: buckets.bucket_column_names,
                            sorted_by: write.sort_column_names,
                        });
                        let table = TableDefinition {
                            name,
                            format,
                            options,
                            partition_by: write.partitioning_columns,
                            buckets,
                            cluster_by: clustering(&write.clustering_columns)?,
                            query: Some(self.relation(&write.input)?),
                            ..TableDefinition::default()
                        };
                        return Ok(Statement::SaveAsTable(table, mode));
                    }
                }
            }
            None => options.remove("path").map_or(WriteTarget::None, WriteTarget::Path),
        };
        if !is_table && !write.clustering_columns.is_empty() {
            options.insert(CLUSTER_BY.to_owned(), write.clustering_columns.join("\n"));
        }

        let order = |name: &String| {
            let child = Expression::Column { parts: super::expression::column_name(name)?, plan_id: None };
            Ok(SortOrder { child, descending: false, nulls_first: None })
        };
        let is_insert = matches!(target, WriteTarget::Insert(_)) && format.as_deref() != Some("noop");
        let statement = if is_insert { Statement::InsertInto } else { Statement::Write };
        Ok(statement(Write {
            input: self.relation(&write.input)?,
            target: if format.as_deref() == Some("noop") { WriteTarget::None } else { target },
            format,
            mode,
            partition_by: write.partitioning_columns,
            sort_by: write
                .sort_column_names
                .iter()
                .filter(|_| !is_table)
                .map(order)
                .collect::<Result<_, Condition>>()?,
            options,
        }))
    }

    /// `df.writeTo(table)`.
    pub fn write_to(&mut self, write: wire::WriteOperationV2) -> Result<Statement, Condition> {
        use wire::write_operation_v2::Mode;
        let name = parse_name(&write.table_name)?;
        let insert = || {
            WriteTarget::Insert(InsertTarget {
                table: name.clone(),
                columns: Vec::new(),
                partition: Vec::new(),
                by_name: true,
            })
        };
        let condition = (write.mode() == Mode::Overwrite)
            .then(|| self.expression(&write.overwrite_condition))
            .transpose()?;
        let is_dynamic = write.mode() == Mode::OverwritePartitions;
        let own = options(&write.options);
        let (target, mode) = match write.mode() {
            Mode::Create => (None, SaveMode::ErrorIfExists),
            Mode::CreateOrReplace | Mode::Replace => (None, SaveMode::Overwrite),
            Mode::Append => (Some(insert()), SaveMode::Append),
            Mode::Overwrite | Mode::OverwritePartitions => (Some(insert()), SaveMode::Overwrite),
            Mode::Unspecified => return Err(missing("WriteOperationV2.mode")),
        };
        let mut table =
            TableDefinition { must_exist: write.mode() == Mode::Replace, ..TableDefinition::default() };
        let partitioning =
            self.expressions(&write.partitioning_columns)?.into_iter().map(PartitionTransform::try_from);
        table.set_partitioning(partitioning.collect::<Result<_, _>>()?);
        let (input, format) =
            (self.relation(&write.input)?, write.provider.filter(|format| !format.is_empty()));
        Ok(match target {
            None => Statement::CreateTable(TableDefinition {
                name,
                format,
                options: own,
                cluster_by: clustering(&write.clustering_columns)?,
                query: Some(input),
                properties: write.table_properties.into_iter().collect(),
                replace: mode == SaveMode::Overwrite,
                ..table
            }),
            Some(target) => {
                let write = Write {
                    input,
                    target,
                    format,
                    mode,
                    // As in Spark, `partitionedBy` is only for a table that the writer creates.
                    partition_by: Vec::new(),
                    sort_by: Vec::new(),
                    options: own,
                };
                match condition {
                    Some(condition) => Statement::OverwriteWhere(write, condition),
                    None if is_dynamic => Statement::OverwritePartitions(write),
                    None => Statement::Write(write),
                }
            }
        })
    }
}

fn clustering(columns: &[String]) -> Result<Vec<Vec<String>>, Condition> {
    columns.iter().map(|name| super::expression::column_name(name)).collect()
}
