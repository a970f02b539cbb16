//! Commands that hold relations.

use super::{Reader, decode, missing, options, sql};
use crate::protocol as wire;
use crate::protocol::relation::RelType;
use firesteel_spark_sql::parse_name;
use firesteel_spark_tree::{
    Condition, Expression, InsertTarget, Relation, SaveMode, SortOrder, Statement, TableDefinition, Write,
    WriteTarget,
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

    pub fn write(&mut self, write: wire::WriteOperation) -> Result<Write, Condition> {
        use wire::write_operation::SaveMode as Mode;
        use wire::write_operation::SaveType;
        use wire::write_operation::save_table::TableSaveMethod;
        // Buckets and clusters save Spark's own joins an exchange; a table's rows are the same without them.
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
            Some(SaveType::Path(path)) => WriteTarget::Path(path),
            Some(SaveType::Table(table)) => {
                let name = parse_name(&table.table_name)?;
                match table.save_method() {
                    TableSaveMethod::InsertInto => WriteTarget::Insert(InsertTarget {
                        table: name,
                        columns: Vec::new(),
                        partition: Vec::new(),
                        by_name: false,
                    }),
                    _ => WriteTarget::Table(name),
                }
            }
            None => match options.remove("path") {
                Some(path) => WriteTarget::Path(path),
                None if format.as_deref() == Some("noop") => WriteTarget::None,
                None => return Err(missing("WriteOperation.save_type")),
            },
        };
        let order = |name: &String| {
            let child = Expression::Column { parts: super::expression::column_name(name)?, plan_id: None };
            Ok(SortOrder { child, descending: false, nulls_first: None })
        };
        Ok(Write {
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
        })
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
        let mut own = options(&write.options);
        let (target, mode) = match write.mode() {
            Mode::Create => (WriteTarget::Table(name), SaveMode::ErrorIfExists),
            Mode::CreateOrReplace | Mode::Replace => (WriteTarget::Table(name), SaveMode::Overwrite),
            Mode::Append => (insert(), SaveMode::Append),
            Mode::OverwritePartitions => {
                own.insert("partitionoverwritemode".to_owned(), "dynamic".to_owned());
                (insert(), SaveMode::Overwrite)
            }
            Mode::Overwrite => {
                return Err(Condition::unsupported("writeTo(…).overwrite (overwritePartitions is)"));
            }
            Mode::Unspecified => return Err(missing("WriteOperationV2.mode")),
        };
        let partition = |column: Expression| match column {
            Expression::Column { parts, .. } => Ok(parts.join(".")),
            _ => Err(Condition::unsupported(
                "a partition by an expression (withColumn, and partition by that)",
            )),
        };
        let partition_by = self.expressions(&write.partitioning_columns)?;
        let partition_by = partition_by.into_iter().map(partition).collect::<Result<_, _>>()?;
        let (input, format) =
            (self.relation(&write.input)?, write.provider.filter(|format| !format.is_empty()));
        Ok(match target {
            WriteTarget::Table(name) => Statement::CreateTable(TableDefinition {
                name,
                format,
                options: own,
                partition_by,
                query: Some(input),
                properties: write.table_properties.into_iter().collect(),
                replace: mode == SaveMode::Overwrite,
                ..TableDefinition::default()
            }),
            target => Statement::Write(Write {
                input,
                target,
                format,
                mode,
                partition_by,
                sort_by: Vec::new(),
                options: own,
            }),
        })
    }
}
