//! Statements that do something, from commands and from SQL.

use crate::catalog::{Answer, run_command};
use crate::context::StatementContext;
use crate::errors::of_engine;
use crate::measured::{measure, measure_insert};
use crate::open_lineage;
use crate::writes::InsertKind;
use arrow::array::RecordBatch;
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::DatabaseMetadata;
use firesteel_spark_plans::{Rows, in_memory};
use firesteel_spark_tree::{
    CatalogCommand, Condition, Expression, Field, LakeStatement, Node, Relation, RowChange, Statement,
    quoted_if_needed,
};
use std::collections::BTreeMap;

/// What a statement gives: few rows, often none.
#[derive(Default)]
pub struct Output {
    pub schema: Vec<Field>,
    pub batches: Vec<RecordBatch>,
}

impl Output {
    /// For the output of a catalog command or a metadata table, which has one batch at most.
    pub fn into_rows(mut self) -> Result<Rows, Condition> {
        let batch = self.batches.pop().map_or_else(|| Answer::default().batch(), Ok)?;
        in_memory(batch, &self.schema)
    }

    pub(crate) fn of(answer: &Answer) -> Result<Self, Condition> {
        let schema = answer.schema();
        let batches = if schema.is_empty() { Vec::new() } else { vec![answer.batch()?] };
        Ok(Self { schema, batches })
    }
}

impl StatementContext<'_> {
    pub fn execute(&self, statement: Statement) -> Result<Output, Condition> {
        self.check_statement(&statement)?;
        let run = open_lineage::Run::start(self, &statement);
        let outcome = self.execute_checked(statement);
        if let Some(run) = run {
            run.end(self, outcome.as_ref().err());
        }
        outcome
    }

    fn execute_checked(&self, statement: Statement) -> Result<Output, Condition> {
        let done = Answer::default();
        let answer = match statement {
            Statement::Query(query) => {
                let query = self.resolve(&query)?;
                return Ok(Output { schema: query.fields(), batches: self.collect(&query)? });
            }
            Statement::CreateView(view) => self.create_view(view).map(|()| done)?,
            Statement::CreateTable(table) => {
                self.check_written_not_null(&table)?;
                self.create_table(table).map(|()| done)?
            }
            Statement::AlterTable { name, view, change } => {
                self.alter_table(&name, view, change).map(|()| done)?
            }
            Statement::DropTable { name, if_exists, view, purge } => {
                self.drop_table(&name, if_exists, view, purge).map(|()| done)?
            }
            Statement::TruncateTable { name } => self.truncate(&name).map(|()| done)?,
            Statement::CreateDatabase { name, if_not_exists, location, comment, properties } => {
                let database =
                    DatabaseMetadata { location, comment, properties, ..DatabaseMetadata::default() };
                self.create_database(&name, database, if_not_exists).map(|()| done)?
            }
            Statement::AlterDatabase { name, change } => {
                self.alter_database(&name, &change).map(|()| done)?
            }
            Statement::DropDatabase { name, if_exists, cascade } => {
                self.drop_database(&name, if_exists, cascade).map(|()| done)?
            }
            Statement::Use { name } => self.use_database(&name).map(|()| done)?,
            Statement::Write(write) => {
                self.save(write)?;
                done
            }
            Statement::InsertInto(write) => {
                self.insert(write, InsertKind::InsertInto)?;
                done
            }
            Statement::SaveAsTable(table, mode) => self.save_table(table, mode).map(|()| done)?,
            Statement::OverwriteWhere(write, condition) => {
                self.insert(write, InsertKind::OverwriteWhere(condition)).map(|()| done)?
            }
            Statement::OverwritePartitions(write) => {
                self.insert(write, InsertKind::OverwritePartitions)?;
                done
            }
            Statement::Lake(statement) => return self.lake_statement(statement),
            Statement::Variable(statement) => self.variable_statement(statement).map(|()| done)?,
            Statement::CreateFunction(function) => self.create_function(function).map(|()| done)?,
            Statement::Script(script) => return self.run_script(&script),
            Statement::ExecuteImmediate(execute) if !execute.into.is_empty() => {
                self.execute_into(&execute).map(|()| done)?
            }
            Statement::ExecuteImmediate(_) | Statement::Deferred(_) => {
                let (cx, statement) = self.prepare(statement)?;
                return cx.execute(statement);
            }
            Statement::Several(statements) => {
                statements.into_iter().try_for_each(|statement| self.execute(statement).map(drop))?;
                done
            }
            Statement::Set { key, value } => self.set(key, value)?,
            Statement::Reset { key } => {
                self.session.settings(|settings| match &key {
                    Some(key) => settings.unset(key),
                    None => {
                        settings.reset();
                        Ok(())
                    }
                })?;
                done
            }
            Statement::Cache { name, query, lazy } => {
                if let Some(query) = query {
                    let [view] = &name[..] else {
                        return Err(Condition::unsupported("CACHE TABLE … AS with a database in the name")
                            .instead("a plain name"));
                    };
                    let bound = self.bind(query)?;
                    // Rows that are cached from a quoted path do not depend on its files any more.
                    let bound = if bound.has_file_literal { bound } else { bound.by_names(view)? };
                    self.register_view(view, bound, false, false)?;
                }
                self.table_command(CatalogCommand::CacheTable, &name)?;
                if !lazy {
                    self.fill(Node::Table { name, options: BTreeMap::new() }.into())?;
                }
                done
            }
            Statement::Uncache { name, if_exists } => {
                match self.table_command(CatalogCommand::UncacheTable, &name) {
                    Err(_) if if_exists => done,
                    output => return output,
                }
            }
            Statement::ClearCache => return run_command(self, CatalogCommand::ClearCache, &BTreeMap::new()),
            Statement::Refresh { name } => return self.table_command(CatalogCommand::RefreshTable, &name),
            Statement::Explain { statement, mode } => match *statement {
                // To resolve a statement about the catalog is to run it.
                Statement::Query(query) if !matches!(&query.node, Node::Catalog { command, .. } if !command.is_show_or_describe()) => {
                    done.text("plan", [self.explain(&query, &mode)?])
                }
                insert @ (Statement::Write(_)
                | Statement::InsertInto(_)
                | Statement::OverwriteWhere(..)
                | Statement::OverwritePartitions(_))
                    if let Some(detail) = mode.strip_prefix("analyze") =>
                {
                    done.text("plan", [measure_insert(self, insert, !detail.is_empty())?])
                }
                _ => return Err(Condition::unsupported("EXPLAIN of a statement without rows")),
            },
        };
        Output::of(&answer)
    }

    fn lake_statement(&self, statement: LakeStatement) -> Result<Output, Condition> {
        match statement {
            LakeStatement::ChangeRows(change) => {
                if let RowChange::Merge(merge) = &change
                    && self
                        .analyze(|cx| cx.resolve(&merge.source))
                        .is_ok_and(|source| !source.observed.is_empty())
                {
                    self.report_at_end(&self.resolve(&merge.source)?.observed)?;
                }
                return self
                    .open_named(target_name(change.target())?, Privilege::Modify)?
                    .change_rows(self, change);
            }
            LakeStatement::Maintain(task) => {
                // VACUUM deletes the versions to which an owner could go back.
                let is_vacuum = matches!(task, firesteel_spark_tree::TableMaintenance::Vacuum { .. });
                let privilege = if is_vacuum { Privilege::Manage } else { Privilege::Modify };
                return self.open_named(task.table(), privilege)?.maintain(self, task);
            }
            LakeStatement::Call { procedure, arguments } => return self.call(&procedure, &arguments),
            LakeStatement::ConvertToDelta { table, partition_columns } => {
                self.connectors().of_format("delta").convert(self, &table, partition_columns)?;
            }
            LakeStatement::StartTransaction => self.start_transaction()?,
            LakeStatement::Commit => self.commit_transaction()?,
            LakeStatement::Rollback => self.roll_back_transaction()?,
        }
        Ok(Output::default())
    }

    fn call(&self, procedure: &[String], arguments: &[Expression]) -> Result<Output, Condition> {
        self.check_no_transaction("CALL")?;
        for connector in self.connectors().all() {
            if let Some(output) = connector.call(self, procedure, arguments)? {
                return Ok(output);
            }
        }
        Err(Condition::unsupported("a procedure of SQL")
            .instead("CALL catalog.system.NAME(…) for Iceberg's own"))
    }

    fn table_command(&self, command: CatalogCommand, name: &[String]) -> Result<Output, Condition> {
        let name: Vec<String> = name.iter().map(|part| quoted_if_needed(part)).collect();
        run_command(self, command, &BTreeMap::from([("table".to_owned(), name.join("."))]))
    }

    fn set(&self, key: Option<String>, value: Option<String>) -> Result<Answer, Condition> {
        let pairs: Vec<(String, String)> = match (key, value) {
            (None, _) => self.session.settings(|settings| settings.all().clone()).into_iter().collect(),
            (Some(key), Some(value)) => {
                self.session.set(&key, &value)?;
                crate::features::warn_of_settings(self.session, self.engine.as_ref());
                vec![(key, value)]
            }
            (Some(key), None) => {
                let value = self.session.settings(|settings| settings.find(&key).map(str::to_owned));
                vec![(key, value.unwrap_or_else(|| "<undefined>".to_owned()))]
            }
        };
        // Results go into logs, and a catalog's settings have its token.
        let redaction = self.session.settings(|settings| firesteel_common::Redaction::of(settings.all()));
        let shown =
            |(key, value): (String, String)| (key.clone(), redaction.value(&key, &value).into_owned());
        let (keys, values): (Vec<_>, Vec<_>) = pairs.into_iter().map(shown).unzip();
        Ok(Answer::default().text("key", keys).text("value", values))
    }

    /// The engine's plans, under Spark's headings.
    pub fn explain(&self, query: &Relation, mode: &str) -> Result<String, Condition> {
        let query = self.resolve(query)?;
        if let Some(detail) = mode.strip_prefix("analyze") {
            return measure(self, self.query(query.plan()?), !detail.is_empty());
        }

        let plans = self.wait(self.engine.explain(self.query(query.plan()?)))?;
        let plans = plans.map_err(|error| of_engine(&error))?;
        let physical = format!("== Physical Plan ==\n{}\n", plans.physical.trim_end());
        Ok(match mode {
            "extended" | "cost" => {
                format!("== Optimized Logical Plan ==\n{}\n\n{physical}", plans.logical.trim_end())
            }
            _ => physical,
        })
    }
}

/// The name of the table below a target's aliases.
pub fn target_name(target: &Relation) -> Result<&[String], Condition> {
    match &target.node {
        Node::Table { name, .. } => Ok(name),
        Node::Alias { input, columns, .. } if columns.is_empty() => target_name(input),
        _ => Err(Condition::unsupported(
            "changing the rows of a query, or of a table under other names of columns",
        )),
    }
}
