//! Statements that do something, from commands and from SQL.

use crate::catalog::{Answer, Rows, Table, View, answer, drop_table, exists, no_schema};
use crate::planner::Planner;
use crate::tables::stored;
use arrow::array::RecordBatch;
use firesteel_spark_tree::{
    Condition, Field, Node, Relation, SaveMode, Statement, TableDefinition, Write, WriteTarget,
    quoted_if_needed,
};
use std::collections::BTreeMap;

/// What a statement gives: few rows, often none.
pub struct Output {
    pub schema: Vec<Field>,
    pub batches: Vec<RecordBatch>,
}

impl Output {
    fn of(answer: &Answer) -> Result<Self, Condition> {
        let schema = answer.schema();
        let batches = if schema.is_empty() { Vec::new() } else { vec![answer.batch()?] };
        Ok(Self { schema, batches })
    }
}

impl Planner<'_> {
    pub fn execute(&self, statement: Statement) -> Result<Output, Condition> {
        let done = Answer::default();
        let answer = match statement {
            Statement::Query(query) => {
                let query = self.resolve(&query)?;
                return Ok(Output { schema: query.fields(), batches: self.collect(&query)? });
            }
            Statement::CreateView { name, columns, query, temporary, global, replace, if_not_exists } => {
                let query = match columns.is_empty() {
                    true => query,
                    false => Node::ToDf { input: Box::new(query), columns }.into(),
                };
                self.create_view(
                    &name,
                    self.bind(query)?.by_names(&last(&name))?,
                    temporary,
                    global,
                    replace,
                    if_not_exists,
                )?;
                done
            }
            Statement::CreateTable(table) => {
                self.create_table(table)?;
                done
            }
            Statement::DropTable { name, if_exists, view } => drop_table(self, &name, if_exists, view)?,
            Statement::TruncateTable { name } => {
                self.truncate(&name)?;
                done
            }
            Statement::CreateDatabase { name, if_not_exists, location } => {
                self.session.shared.create_database(&last(&name), location, if_not_exists)?;
                done
            }
            Statement::DropDatabase { name, if_exists, cascade } => {
                self.drop_database(&last(&name), if_exists, cascade)?;
                done
            }
            Statement::Use { name } => {
                let name = last(&name);
                if !self.session.shared.has_database(&name) {
                    return Err(no_schema(&name));
                }
                self.session.use_database(&name);
                done
            }
            Statement::Write(write) => {
                self.save(write)?;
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
                    self.create_view(&name, self.bind(query)?, true, false, false, false)?;
                }
                self.about("cache_table", &name)?;
                if !lazy {
                    self.fill(Node::Table { name, options: BTreeMap::new() }.into())?;
                }
                done
            }
            Statement::Uncache { name, if_exists } => match self.about("uncache_table", &name) {
                Err(_) if if_exists => done,
                answer => answer?,
            },
            Statement::ClearCache => answer(self, "clear_cache", &BTreeMap::new())?,
            Statement::Refresh { name } => self.about("refresh_table", &name)?,
            Statement::Explain { statement, mode } => match *statement {
                Statement::Query(query) => done.text("plan", [self.explain(&query, &mode)?]),
                _ => return Err(Condition::unsupported("EXPLAIN of a statement without rows")),
            },
        };
        Output::of(&answer)
    }

    /// A question about one table.
    fn about(&self, question: &str, name: &[String]) -> Result<Answer, Condition> {
        let name: Vec<String> = name.iter().map(|part| quoted_if_needed(part)).collect();
        answer(self, question, &BTreeMap::from([("table".to_owned(), name.join("."))]))
    }

    pub fn create_view(
        &self,
        name: &[String],
        query: View,
        temporary: bool,
        global: bool,
        replace: bool,
        if_not_exists: bool,
    ) -> Result<(), Condition> {
        let (name, database) = match name {
            [name] if temporary && !global => (name.clone(), None),
            [name] => (name.clone(), (!global).then(|| self.session.database())),
            [.., database, name] => (name.clone(), Some(database.clone())),
            [] => return Err(crate::convert::invalid("a view needs a name")),
        };
        let view = Table {
            name: name.clone(),
            database: database.clone(),
            schema: query.schema.clone(),
            comment: None,
            rows: Rows::View(std::sync::Arc::new(query)),
        };
        let is_own = temporary && !global && database.is_none();
        let is_new = match is_own {
            true => self.session.add_view(view, replace),
            false => self.session.shared.add(view, replace)?,
        };
        match is_new || if_not_exists {
            true => Ok(()),
            false => Err(exists(&name, temporary)),
        }
    }

    fn create_table(&self, new: TableDefinition) -> Result<(), Condition> {
        let name = new.name.last().cloned().unwrap_or_default();
        if new.temporary_view {
            let path = new.location.or_else(|| new.options.get("path").cloned());
            let files = Node::Read {
                format: new.format,
                schema: new.schema,
                options: new.options,
                paths: path.into_iter().collect(),
            };
            return self.create_view(
                &new.name,
                self.bind(files.into())?,
                true,
                false,
                new.replace,
                new.if_not_exists,
            );
        }
        let is_there =
            crate::catalog::find(self.session, &new.name).is_some_and(|table| table.database.is_some());
        match is_there {
            true if new.if_not_exists => return Ok(()),
            true if !new.replace => return Err(exists(&name, false)),
            _ => {}
        }
        if let Some(query) = new.query {
            let mut options = new.options;
            options.extend(new.location.map(|path| ("path".to_owned(), path)));
            return self.save(Write {
                input: query,
                target: WriteTarget::Table(new.name),
                format: new.format,
                mode: if new.replace { SaveMode::Overwrite } else { SaveMode::ErrorIfExists },
                partition_by: new.partition_by,
                sort_by: Vec::new(),
                options,
            });
        }
        let schema = match new.schema {
            Some(firesteel_spark_tree::DataType::Struct(fields)) => Some(stored(&fields, &new.partition_by)),
            _ => None,
        };
        let mut table =
            self.new_table(&new.name, schema, new.format, new.options, new.location, new.comment)?;
        if let Rows::Files { partition_by, .. } = &mut table.rows
            && !new.partition_by.is_empty()
        {
            *partition_by = new.partition_by;
        }
        if let Some(old) = self.session.shared.table(table.database.as_deref().unwrap_or_default(), &name) {
            self.drop_table(&old)?;
        }
        self.add_table(table)
    }

    pub fn truncate(&self, name: &[String]) -> Result<(), Condition> {
        let table = crate::catalog::find(self.session, name).ok_or_else(|| crate::catalog::no_table(name))?;
        match &table.rows {
            Rows::Files { path, is_managed: true, .. } => self.remove(path),
            _ => Err(Condition::unsupported("TRUNCATE of a view, or of a table whose files are its user's")),
        }
    }

    fn set(&self, key: Option<String>, value: Option<String>) -> Result<Answer, Condition> {
        let pairs: Vec<(String, String)> = match (key, value) {
            (None, _) => self.session.settings(|settings| settings.all().clone()).into_iter().collect(),
            (Some(key), Some(value)) => {
                self.session.settings(|settings| settings.set(&key, &value))?;
                vec![(key, value)]
            }
            (Some(key), None) => {
                let value = self.session.settings(|settings| settings.find(&key).map(str::to_owned));
                vec![(key, value.unwrap_or_else(|| "<undefined>".to_owned()))]
            }
        };
        let (keys, values): (Vec<_>, Vec<_>) = pairs.into_iter().unzip();
        Ok(Answer::default().text("key", keys).text("value", values))
    }

    /// The engine's plans, under Spark's headings.
    pub fn explain(&self, query: &Relation, mode: &str) -> Result<String, Condition> {
        let query = self.resolve(query)?;
        let plans = self.wait(self.engine.explain(query.plan()?.into()))?;
        let plans = plans.map_err(|error| crate::faults::of_engine(&error))?;
        let physical = format!("== Physical Plan ==\n{}\n", plans.physical.trim_end());
        Ok(match mode {
            "extended" | "cost" => {
                format!("== Optimized Logical Plan ==\n{}\n\n{physical}", plans.logical.trim_end())
            }
            _ => physical,
        })
    }
}

fn last(name: &[String]) -> String {
    name.last().cloned().unwrap_or_default()
}
