//! Rows for a table that exists: `INSERT`, `insertInto`, appends and `writeTo`.

use crate::catalog::{Names, Table, column_index, not_a_table, repeated};
use crate::constants::with_defaults;
use crate::context::StatementContext;
use firesteel_sources::catalog::TableFiles;
use firesteel_sources::files::hive::NULL_NAME;
use firesteel_spark_files::STATIC_PARTITION;
use firesteel_spark_plans::{Assignment, StorePolicy};
use firesteel_spark_tree::{
    Condition, Expression, Field, InsertTarget, Literal, Node, Relation, SaveMode, Write, WriteTarget,
};

const ANALYSIS: &str = "org.apache.spark.sql.AnalysisException";

impl StatementContext<'_> {
    /// `replaced`: the partitions that an overwrite replaces, beside those that `target` fixes.
    pub fn insert(
        &self,
        mut write: Write,
        table: &Table,
        target: &InsertTarget,
        replaced: &[(String, Expression)],
    ) -> Result<(), Condition> {
        if let Some(options) = table.jdbc_options() {
            return self.insert_into_jdbc(&write, table, options, target);
        }
        let Some(TableFiles { format, location, partition_by, options, .. }) = table.files() else {
            return Err(not_a_table(&table.name, "INSERT", "the table that it reads"));
        };
        let columns = self.written_columns(table)?;
        let mut fixed = Vec::new();
        for (name, value) in &target.partition {
            let column = crate::catalog::partition_column(table, name)?;
            fixed.extend(value.clone().map(|value| (column.name.clone(), value)));
        }
        if table.is_lake_table() {
            return self.insert_into_lake_table(write, table, target, &fixed, None);
        }
        for (name, value) in fixed.iter().chain(replaced) {
            let text = self.partition_value(&columns[column_index(&table.name, &columns, name)?], value)?;
            write.options.insert(
                format!("{STATIC_PARTITION}{}", name.to_lowercase()),
                text.filter(|text| !text.is_empty()).unwrap_or_else(|| NULL_NAME.to_owned()),
            );
        }
        let input = self.in_table_order(&write.input, table, target, &fixed)?;
        let input = self.resolve(&input)?;
        let casts: Vec<(String, String)> = input
            .fields()
            .iter()
            .zip(&columns)
            .map(|(from, to)| (from.data_type.sql(), to.data_type.sql()))
            .collect();
        let assignment = Assignment { table: &table.name, columns: &columns, by_name: target.by_name };
        let input = input.assigned(assignment, &Names::of(self), &self.functions)?;
        write.target = WriteTarget::Path(location.clone());
        write.format = Some(format.clone());
        write.partition_by.clone_from(partition_by);
        let mode = write.options.remove_entry("partitionoverwritemode");
        write.options.extend(options.clone().into_iter().chain(mode));
        if write.mode != SaveMode::Overwrite {
            write.mode = SaveMode::Append;
        }
        self.write_files(&input, &write).map_err(|error| overflow_of_column(error, &columns, &casts))?;
        let now = self.load(&self.qualify(&target.table)?)?;
        if now.as_ref().and_then(Table::files).is_none_or(|now| now.location != *location) {
            let message = format!(
                "`{}` was dropped or renamed during the write; the new rows are in {location}",
                table.name
            );
            return Err(Condition::new("CONCURRENT_CATALOG_CHANGE", "40001", message));
        }
        Ok(())
    }

    /// `writeTo(table).overwrite(condition)`. Whole partitions are the least that can be replaced.
    pub fn overwrite_where(&self, mut write: Write, condition: Expression) -> Result<(), Condition> {
        let WriteTarget::Insert(target) = write.target.clone() else { return self.save(write) };
        let table = self.table(&target.table)?;
        if table.is_lake_table() && target.partition.is_empty() {
            write.options.insert("partitionoverwritemode".to_owned(), "static".to_owned());
            let condition =
                Some(condition).filter(|holds| *holds != Expression::Literal(Literal::Boolean(true)));
            return self.insert_into_lake_table(write, &table, &target, &[], condition);
        }
        let is_partition = |(name, _): &(String, _)| crate::catalog::partition_column(&table, name).is_ok();
        let replaced = equalities(condition).filter(|pairs| {
            let names: Vec<String> = pairs.iter().map(|(name, _)| name.to_lowercase()).collect();
            pairs.iter().all(is_partition) && repeated(&names).is_none()
        });
        let replaced = replaced.ok_or_else(|| {
            Condition::unsupported("writeTo(…).overwrite with this condition")
                .instead("lit(True), or partition columns that equal constants")
        })?;
        write.options.insert("partitionoverwritemode".to_owned(), "static".to_owned());
        self.insert(write, &table, &target, &replaced)
    }

    /// `fixed` are the values in `PARTITION (…)`, and `replaced` the rows that an overwrite replaces, if not all.
    fn insert_into_lake_table(
        &self,
        mut write: Write,
        table: &Table,
        target: &InsertTarget,
        fixed: &[(String, Expression)],
        mut replaced: Option<Expression>,
    ) -> Result<(), Condition> {
        if let Some(mode) =
            write.options.get("overwrite-mode").filter(|_| table.lake_format().is_some()).cloned()
        {
            write.options.entry("partitionoverwritemode".to_owned()).or_insert(mode);
        }
        let is_dynamic = self.with_files(async |files| files.overwrites_dynamically(&write.options))?;
        if write.mode != SaveMode::Overwrite {
            write.mode = SaveMode::Append;
        } else if !is_dynamic || fixed.len() == table.partition_by().len() {
            let equals = |(name, value): &(String, Expression)| {
                let column = &table.schema[column_index(&table.name, &table.schema, name)?];
                Ok(Expression::call("<=>", vec![Expression::column(name), self.as_partition(column, value)]))
            };
            let all =
                fixed.iter().map(equals).collect::<Result<Vec<_>, Condition>>()?.into_iter().chain(replaced);
            replaced = all.reduce(|one, other| Expression::call("and", vec![one, other]));
            write.options.insert("partitionoverwritemode".to_owned(), "static".to_owned());
        }
        let open = self.lake_table(table)?;
        let evolves = match open {
            Some(_) => crate::lake::merges_schema(&write.options)?,
            None => {
                crate::write_options::flag(&write.options, "mergeschema")?.unwrap_or(self.merges_schemas())
            }
        };
        let input = match target.by_name && fixed.is_empty() && evolves {
            true => self.resolve(&write.input)?,
            false => {
                let assignment =
                    Assignment { table: &table.name, columns: &table.schema, by_name: target.by_name };
                let input = self.resolve(&self.in_table_order(&write.input, table, target, fixed)?)?;
                input.assigned(assignment, &Names::of(self), &self.functions)?
            }
        };
        match open {
            Some(open) => self.insert_into_lake(open, &input, &write, replaced),
            None => self.save_delta(&input, table.delta_location().unwrap_or_default(), &write, replaced),
        }
    }

    /// The query with a column for each of the table's, in its order.
    pub fn in_table_order(
        &self,
        query: &Relation,
        table: &Table,
        target: &InsertTarget,
        fixed: &[(String, Expression)],
    ) -> Result<Relation, Condition> {
        let fixed_value =
            |field: &Field| fixed.iter().find(|(name, _)| *name == field.name).map(|(_, value)| value);
        let mut expected: Vec<&Field> =
            table.schema.iter().filter(|field| fixed_value(field).is_none()).collect();
        if !target.columns.is_empty() {
            expected = listed_columns(table, &target.columns, &expected)?;
        }
        let named = |name: &str| expected.iter().position(|field| self.is_same_name(&field.name, name));
        let default = |at: usize, alias: Option<&str>| {
            let field =
                if target.by_name { alias.and_then(named) } else { Some(at) }.and_then(|at| expected.get(at));
            field.map_or(
                Ok(Expression::Literal(Literal::Null(firesteel_spark_tree::DataType::Null))),
                |field| self.column_default(field),
            )
        };
        let (query, given) =
            with_defaults(query, default, |query| Ok((query.clone(), self.resolve(query)?.fields())))?;
        if given.len() > expected.len() || (given.len() < expected.len() && !target.by_name) {
            return Err(arity(table, &given, &expected));
        }
        // The query's names may repeat, so its columns are called by their positions.
        let positions: Vec<String> = (0..given.len()).map(|at| format!("__{at}")).collect();
        let mut sources: Vec<Option<usize>> = vec![None; expected.len()];
        for (at, field) in given.iter().enumerate() {
            let to = if target.by_name { named(&field.name) } else { Some(at) };
            let to = to.ok_or_else(|| {
                incompatible("EXTRA_COLUMNS", table, &field.name, "is in the rows, and is no column to write")
            })?;
            if sources[to].replace(at).is_some() {
                return Err(incompatible(
                    "AMBIGUOUS_COLUMN_NAME",
                    table,
                    &field.name,
                    "is in the rows twice",
                ));
            }
        }
        let sources: std::collections::HashMap<&str, usize> =
            expected.iter().zip(sources).filter_map(|(field, at)| Some((field.name.as_str(), at?))).collect();
        let column = |field: &Field| match (fixed_value(field), sources.get(field.name.as_str())) {
            (Some(value), _) => Ok(self.as_partition(field, value)),
            (None, Some(at)) => Ok(Expression::column(positions[*at].clone())),
            (None, None) if field.nullable || field.default_sql().is_some() => self.column_default(field),
            (None, None) => Err(incompatible(
                "CANNOT_FIND_DATA",
                table,
                &field.name,
                "is NOT NULL, and is missing in the rows",
            )),
        };
        let expressions = table.schema.iter().map(column).collect::<Result<_, _>>()?;
        let input = Box::new(Node::ToDf { input: Box::new(query), columns: positions.clone() }.into());
        Ok(Node::Project { input, expressions }.into())
    }

    pub fn is_same_name(&self, one: &str, other: &str) -> bool {
        one == other || (!self.functions.case_sensitive && one.to_lowercase() == other.to_lowercase())
    }

    /// `PARTITION (n = '1')` is cast whatever its type is.
    pub fn as_partition(&self, field: &Field, value: &Expression) -> Expression {
        let (to, mode) =
            (field.data_type.clone().without_lengths(), StorePolicy::of(&self.functions).cast_mode());
        Expression::Cast { child: Box::new(value.clone()), to, mode }
    }
}

/// The columns behind the table's name. `open` are those that `PARTITION` leaves.
fn listed_columns<'t>(
    table: &'t Table,
    names: &[String],
    open: &[&Field],
) -> Result<Vec<&'t Field>, Condition> {
    let lower: Vec<String> = names.iter().map(|name| name.to_lowercase()).collect();
    if let Some(name) = repeated(&lower) {
        return Err(Condition::new(
            "COLUMN_ALREADY_EXISTS",
            "42711",
            format!("the list of columns has `{name}` twice"),
        )
        .with("columnName", format!("`{name}`")));
    }
    let column = |name: &String| match &table.schema[column_index(&table.name, &table.schema, name)?] {
        field if open.iter().any(|open| open.name == field.name) => Ok(field),
        _ => Err(incompatible("EXTRA_COLUMNS", table, name, "has its value in PARTITION already")),
    };
    names.iter().map(column).collect()
}

/// `a = 1 AND b = 2` as pairs; `true` has none.
fn equalities(condition: Expression) -> Option<Vec<(String, Expression)>> {
    let Expression::Function { name, arguments, .. } = condition else {
        return (condition == Expression::Literal(Literal::Boolean(true))).then(Vec::new);
    };
    match (name.as_str(), <[Expression; 2]>::try_from(arguments).ok()?) {
        ("and", [one, other]) => Some([equalities(one)?, equalities(other)?].concat()),
        ("==" | "=", [Expression::Column { parts, .. }, Expression::Literal(value)])
        | ("==" | "=", [Expression::Literal(value), Expression::Column { parts, .. }])
            if !matches!(value, Literal::Null(_)) =>
        {
            Some(vec![(parts.join("."), Expression::Literal(value))])
        }
        _ => None,
    }
}

/// Names the column if the overflow is that of a cast which the write has added. `casts` has the types of each column's.
fn overflow_of_column(error: Condition, columns: &[Field], casts: &[(String, String)]) -> Condition {
    let parameter = |name: &str| error.parameters.get(name).map(|text| text.trim_matches('"').to_owned());
    let decimal = || Some(format!("DECIMAL({},{})", parameter("precision")?, parameter("scale")?));
    let target = match error.name.split('.').next() {
        Some("CAST_OVERFLOW") => parameter("targetType"),
        Some("NUMERIC_VALUE_OUT_OF_RANGE") => decimal(),
        _ => None,
    };
    let is_it = |(from, to): &(String, String)| {
        from != to
            && target.as_ref() == Some(to)
            && parameter("sourceType").is_none_or(|source| source == *from)
    };
    let Some((at, (from, to))) = casts.iter().enumerate().find(|(_, cast)| is_it(cast)) else { return error };
    let message =
        format!("a {from} value does not fit the {to} column `{}`; try_cast makes it NULL", columns[at].name);
    Condition::new("CAST_OVERFLOW_IN_TABLE_INSERT", "22003", message)
        .raised_as("org.apache.spark.SparkArithmeticException")
        .with("sourceType", format!("\"{from}\""))
        .with("targetType", format!("\"{to}\""))
        .with("columnName", format!("`{}`", columns[at].name))
}

pub fn arity(table: &Table, given: &[Field], expected: &[&Field]) -> Condition {
    let kind = if given.len() < expected.len() { "NOT_ENOUGH_DATA_COLUMNS" } else { "TOO_MANY_DATA_COLUMNS" };
    let quoted = |fields: Vec<&Field>| {
        fields.iter().map(|field| format!("`{}`", field.name)).collect::<Vec<_>>().join(", ")
    };
    let message =
        format!("{} has {} columns to write, and {} were given", table.name, expected.len(), given.len());
    Condition::new(format!("INSERT_COLUMN_ARITY_MISMATCH.{kind}"), "21S01", message)
        .raised_as(ANALYSIS)
        .with("tableName", format!("`{}`", table.name))
        .with("tableColumns", quoted(expected.to_vec()))
        .with("dataColumns", quoted(given.iter().collect()))
}

fn incompatible(kind: &str, table: &Table, column: &str, why: &str) -> Condition {
    let message = format!("`{}` cannot be written: `{column}` {why}", table.name);
    Condition::new(format!("INCOMPATIBLE_DATA_FOR_TABLE.{kind}"), "KD000", message)
        .raised_as(ANALYSIS)
        .with("tableName", format!("`{}`", table.name))
        .with("colName", format!("`{column}`"))
}
