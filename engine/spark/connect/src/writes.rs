//! `df.write`, `INSERT`, `CREATE TABLE … AS`: rows that become files.

use crate::catalog::{Names, Rows, Table, exists, find, no_table};
use crate::engine::Query;
use crate::planner::Planner;
use crate::tables::stored;
use arrow::array::AsArray;
use firesteel_spark_tree::{
    CastMode, Condition, DataType, Expression, InsertTarget, Node, Relation, SaveMode, Write, WriteTarget,
};

impl Planner<'_> {
    /// Runs a write to its end.
    pub fn save(&self, write: Write) -> Result<(), Condition> {
        let format = write.format.as_deref().unwrap_or_default();
        if let Some(source) = self.session.registered(crate::session::Registered::Source, format) {
            return self.write_to_python(&source, write);
        }
        match write.target.clone() {
            WriteTarget::None if write.format.as_deref() == Some("noop") => self.save_files(&write),
            WriteTarget::None => match write.options.get("path") {
                Some(path) => self.save(Write { target: WriteTarget::Path(path.clone()), ..write }),
                None => Err(no_path(write.format.as_deref())),
            },
            WriteTarget::Path(path) => {
                self.save_files(&Write { target: WriteTarget::Path(self.absolute(&path)), ..write })
            }
            WriteTarget::Table(name) => self.save_table(write, &name),
            WriteTarget::Insert(target) => self.insert(write, target),
        }
    }

    fn save_files(&self, write: &Write) -> Result<(), Condition> {
        let input = self.resolve(&write.input)?;
        // The write may replace the files that the metrics are of.
        self.report(&input.observed)?;
        let (plan, arrangement) = input.arranged(&Names::of(self), &self.functions)?;
        let in_order = firesteel_spark_plans::is_small(&plan);
        let writing =
            self.with_files(async |files| files.write(plan, &input.fields(), arrangement, write).await)?;
        if let Some(plan) = writing.plan {
            self.run(Query { plan, in_order })?.try_for_each(|batch| batch.map(drop))?;
        }
        match &write.target {
            WriteTarget::Path(path) => self.changed(path),
            _ => Ok(()),
        }
    }

    /// `saveAsTable`.
    fn save_table(&self, mut write: Write, name: &[String]) -> Result<(), Condition> {
        let table_name = name.last().cloned().unwrap_or_default();
        let stored_as =
            if name.len() == 1 { vec![self.session.database(), table_name.clone()] } else { name.to_vec() };
        // A view of the same name is in nobody's way.
        let name = stored_as.as_slice();
        match (find(self.session, name), write.mode) {
            (Some(_), SaveMode::Ignore) => return Ok(()),
            (Some(_), SaveMode::ErrorIfExists) => return Err(exists(&table_name, false)),
            (Some(table), SaveMode::Append) => {
                let target = InsertTarget {
                    table: name.to_vec(),
                    columns: Vec::new(),
                    partition: Vec::new(),
                    by_name: true,
                };
                write.options.extend(options_of(&table));
                return self.insert(write, target);
            }
            (Some(_), SaveMode::Overwrite) | (None, _) => {}
        }
        let schema = self.resolve(&write.input)?.fields();
        let path = write.options.remove("path");
        let mut table = self.new_table(
            name,
            Some(stored(&schema, &write.partition_by)),
            write.format.clone(),
            write.options.clone(),
            path,
            None,
        )?;
        if let Rows::Files { path, format, partition_by, .. } = &mut table.rows {
            partition_by.clone_from(&write.partition_by);
            write.target = WriteTarget::Path(path.clone());
            write.format = Some(format.clone());
        }
        self.save_files(&write)?;
        self.add_table(table)
    }

    /// Rows for a table that is there: by position, or by name.
    fn insert(&self, mut write: Write, target: InsertTarget) -> Result<(), Condition> {
        let table = find(self.session, &target.table).ok_or_else(|| no_table(&target.table))?;
        let Rows::Files { format, path, partition_by, options, .. } = &table.rows else {
            return Err(Condition::unsupported(format!("writing into the view {}", table.name)));
        };
        write.input = self.fitted(write.input, &table, &target)?;
        write.target = WriteTarget::Path(path.clone());
        write.format = Some(format.clone());
        write.partition_by.clone_from(partition_by);
        write.options.extend(options.clone());
        for (name, value) in target.partition {
            let is_it = |column: &String| column.eq_ignore_ascii_case(&name);
            let Some(column) =
                table.schema.iter().find(|field| is_it(&field.name) && partition_by.iter().any(is_it))
            else {
                return Err(Condition::new(
                    "NON_PARTITION_COLUMN",
                    "42000",
                    format!("`{name}` is no partition of {}", table.name),
                ));
            };
            if let Some(value) = value {
                let cast = |child, to| Expression::Cast { child: Box::new(child), to, mode: CastMode::Ansi };
                let expressions = vec![cast(cast(value, column.data_type.clone()), DataType::String)];
                let text = self.collect(&self.resolve(
                    &Node::Project { input: Box::new(Node::OneRow.into()), expressions }.into(),
                )?)?;
                let text =
                    text.iter().find_map(|batch| batch.column(0).as_string_opt::<i32>()?.iter().next()?);
                let key = format!("{}{}", firesteel_spark_files::STATIC_PARTITION, name.to_lowercase());
                write.options.insert(key, text.unwrap_or_default().to_owned());
            }
        }
        if write.mode != SaveMode::Overwrite {
            write.mode = SaveMode::Append;
        }
        self.save_files(&write)
    }

    /// The table's columns in its order and types, from the query's.
    fn fitted(&self, input: Relation, table: &Table, target: &InsertTarget) -> Result<Relation, Condition> {
        let given = self.resolve(&input)?.fields();
        let fixed = |name: &str| {
            let found = target.partition.iter().find(|(column, _)| column.eq_ignore_ascii_case(name));
            found.and_then(|(_, value)| value.clone())
        };
        let expected: Vec<&str> = match target.columns.is_empty() {
            false => target.columns.iter().map(String::as_str).collect(),
            true => {
                let open = table.schema.iter().filter(|field| fixed(&field.name).is_none());
                open.map(|field| field.name.as_str()).collect()
            }
        };
        if given.len() != expected.len() {
            return Err(arity(table, &given, &expected));
        }
        // Names of the query's own may repeat: they are called by their place.
        let places: Vec<String> = (0..given.len()).map(|at| format!("c{at}")).collect();
        let source = |name: &str| {
            let at = match target.by_name {
                true => given.iter().position(|field| field.name.eq_ignore_ascii_case(name)),
                false => expected.iter().position(|column| column.eq_ignore_ascii_case(name)),
            };
            at.and_then(|at| places.get(at)).map(|place| Expression::column(place.clone()))
        };
        let column = |field: &firesteel_spark_tree::Field| {
            let value = fixed(&field.name).or_else(|| source(&field.name));
            if value.is_none() && target.by_name {
                return Err(missing_column(table, &field.name));
            }
            let value = value
                .unwrap_or(Expression::Literal(firesteel_spark_tree::Literal::Null(field.data_type.clone())));
            let cast = Expression::Cast {
                child: Box::new(value),
                to: field.data_type.clone(),
                mode: CastMode::Ansi,
            };
            Ok(Expression::Alias { child: Box::new(cast), names: vec![field.name.clone()], metadata: None })
        };
        let expressions = table.schema.iter().map(column).collect::<Result<_, _>>()?;
        let renamed: Relation = Node::ToDf { input: Box::new(input), columns: places.clone() }.into();
        Ok(Node::Project { input: Box::new(renamed), expressions }.into())
    }
}

fn no_path(format: Option<&str>) -> Condition {
    match format {
        Some(format) if !firesteel_spark_files::is_format(format) => {
            Condition::unsupported(format!("the format {format}")).instead("parquet")
        }
        _ => Condition::new("PATH_NOT_SPECIFIED", "42K03", "a write needs a path: save(\"…\")"),
    }
}

fn options_of(table: &Table) -> firesteel_spark_tree::Options {
    match &table.rows {
        Rows::Files { options, .. } => options.clone(),
        Rows::View(_) => firesteel_spark_tree::Options::new(),
    }
}

fn arity(table: &Table, given: &[firesteel_spark_tree::Field], expected: &[&str]) -> Condition {
    let kind = if given.len() < expected.len() { "NOT_ENOUGH_DATA_COLUMNS" } else { "TOO_MANY_DATA_COLUMNS" };
    let quoted =
        |names: Vec<&str>| names.into_iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ");
    let message =
        format!("{} has {} columns to write, and {} were given", table.name, expected.len(), given.len());
    Condition::new(format!("INSERT_COLUMN_ARITY_MISMATCH.{kind}"), "21S01", message)
        .raised_as("org.apache.spark.sql.AnalysisException")
        .with("tableName", format!("`{}`", table.name))
        .with("tableColumns", quoted(expected.to_vec()))
        .with("dataColumns", quoted(given.iter().map(|field| field.name.as_str()).collect()))
}

fn missing_column(table: &Table, name: &str) -> Condition {
    let message = format!("the rows for {} have no column `{name}`", table.name);
    Condition::new("INCOMPATIBLE_DATA_FOR_TABLE.CANNOT_FIND_DATA", "KD000", message)
        .raised_as("org.apache.spark.sql.AnalysisException")
        .with("tableName", format!("`{}`", table.name))
        .with("colName", format!("`{name}`"))
}
