//! `spark.read.json(lines)` and `csv(lines)`, where the lines are a Dataset.

use crate::expression::{Value, null, text};
use crate::faults::{Fault, Result, quoted};
use crate::resolve::Resolver;
use crate::rows::Rows;
use crate::scope::new_id;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr::Unnest;
use firesteel_spark_functions::{RAW_ELEMENTS, RAW_FIELDS, Typed, merge_raw_fields};
use firesteel_spark_tree::{Condition, DataType, Field, Options};

const CORRUPT_OPTION: &str = "columnNameOfCorruptRecord";

impl Resolver<'_> {
    /// Only the distinct types of each field reach the driver.
    fn schema_of_json_lines(&self, rows: &Rows, options: &Options) -> Result<DataType> {
        // Spark takes NULL for a malformed line.
        let line = self.call("nvl", [rows.scope.columns[0].typed(), text("{")])?;
        let raw =
            self.call_with_options("schema_of_json", [line], &with_option(options, RAW_FIELDS, "true"))?;
        let fields = self.project(rows.clone(), vec![exploded(self.call("split", [raw, text("\n")])?)])?;

        let distinct = self.total("collect_set", [fields.scope.columns[0].typed()])?;
        let all = Value::named(self.call("concat_ws", [text("\n"), distinct])?, "fields");
        let found = self.first_line(&self.aggregate(fields, Vec::new(), vec![all])?)?;
        Ok(merge_raw_fields(&found.unwrap_or_default(), flag(options, "dropFieldIfAllNull", false)?))
    }

    /// `spark.read.json(lines)`
    pub(super) fn parse(
        &self,
        mut rows: Rows,
        format: &str,
        schema: Option<&DataType>,
        options: &Options,
    ) -> Result<Rows> {
        let [lines] = rows.scope.columns.as_slice() else {
            let names = quoted(rows.scope.columns.iter().map(|column| &column.name)).replace("`.`", "`, `");
            return Err(Fault::new(
                "DATAFRAME_INPUT_NOT_SINGLE_COLUMN",
                "42K09",
                format!("lines are one column, not {names}"),
            ));
        };
        let lines = lines.typed();

        let corrupt =
            option(options, CORRUPT_OPTION).or(self.session.conf.get("spark.sql.columnNameOfCorruptRecord"));
        let given = &with_option(options, CORRUPT_OPTION, corrupt.unwrap_or("_corrupt_record"));

        // The functions that parse one value know no such mode.
        let drops_malformed =
            option(given, "mode").is_some_and(|mode| mode.eq_ignore_ascii_case("DROPMALFORMED"));
        let options = &if drops_malformed { with_option(given, "mode", "PERMISSIVE") } else { given.clone() };

        let mut seen = None;
        if format == "csv" {
            self.filter(&mut rows, self.call("trim", [lines])?.expr.not_eq(text("").expr))?;

            let line_end = text(&line_end_pattern(options)?);
            let line = self.call("regexp_replace", [rows.scope.columns[0].typed(), line_end, text("")])?;
            rows = self.project(rows, vec![Value::named(line, "line")])?;
            seen = Some(self.schema_of_csv_lines(&mut rows, schema, options)?);
        } else if format == "json" {
            self.filter(&mut rows, self.call("rlike", [lines, text(r"\S")])?.expr.is_not_false())?;
            seen = schema.is_none().then(|| self.schema_of_json_lines(&rows, given)).transpose()?;
        }

        let Some(schema) = schema.or(seen.as_ref()) else {
            let what = format!("reading {format} from a DataFrame without a schema");
            return Err(Condition::unsupported(what).instead("spark.read.schema(…)").into());
        };

        self.parse_records(rows, format, schema, options, drops_malformed)
    }

    fn parse_records(
        &self,
        rows: Rows,
        format: &str,
        schema: &DataType,
        options: &Options,
        drops_malformed: bool,
    ) -> Result<Rows> {
        let DataType::Struct(fields) = schema else {
            return Err(Fault::new(
                "INVALID_SCHEMA.NON_STRUCT_TYPE",
                "42K07",
                "lines need a struct as their schema",
            ));
        };
        let corrupt = corrupt_column(options);
        let mut parsed_fields = fields.clone();
        // Parsing needs a column.
        if (drops_malformed || fields.is_empty()) && !fields.iter().any(|field| field.name == corrupt) {
            parsed_fields.push(Field::new(corrupt, DataType::String, true));
        }
        let corrupt_at = parsed_fields.iter().position(|field| field.name == corrupt);

        let rows = if format == "json" { self.json_records(rows, options)? } else { rows };
        let mut line = rows.scope.columns[0].typed();
        // Spark takes NULL for a malformed line, and has no text to keep of it.
        let fails_fast = option(options, "mode").is_some_and(|mode| mode.eq_ignore_ascii_case("FAILFAST"));
        if format == "json" && (drops_malformed || fails_fast) {
            line = self.call("nvl", [line, text("NULL")])?;
        }

        let arguments = [line, text(&DataType::Struct(parsed_fields).ddl())];
        let record = self.call_with_options(&format!("from_{format}"), arguments, options)?;

        let mut rows = self.project(rows, vec![Value::named(record, "record")])?;
        let mut columns = self.fields_of(&rows.scope.columns[0].typed())?;
        if let Some(at) = corrupt_at.filter(|_| drops_malformed) {
            self.filter(&mut rows, columns[at].typed.expr.clone().is_null())?;
        }

        columns.truncate(fields.len());
        self.project(rows, columns)
    }

    /// A line with an array becomes a line for each element. Any other stays, as does a malformed array.
    fn json_records(&self, rows: Rows, options: &Options) -> Result<Rows> {
        let line = rows.scope.columns[0].typed();
        let is_array = self.call("rlike", [line.clone(), text(r"^\s*\[")])?;
        let array = self.call("if", [is_array, line.clone(), null(&DataType::String)?])?;

        let raw = with_option(options, RAW_ELEMENTS, "true");
        let elements = self.call_with_options("from_json", [array, text("ARRAY<STRING>")], &raw)?;
        let all = self.call("coalesce", [elements, self.call("array", [line])?])?;
        self.project(rows, vec![exploded(all)])
    }

    fn call_with_options(
        &self,
        name: &str,
        arguments: impl IntoIterator<Item = Typed>,
        options: &Options,
    ) -> Result<Typed> {
        let options = Vec::from_iter(options.iter().flat_map(|(key, value)| [text(key), text(value)]));
        let options = (!options.is_empty()).then(|| self.call("map", options)).transpose()?;
        self.call(name, arguments.into_iter().chain(options))
    }

    /// Drops comments, and with a header each line that equals the first. Returns that header.
    fn keep_csv_records(&self, rows: &mut Rows, options: &Options) -> Result<Option<String>> {
        let line = rows.scope.columns[0].typed();
        if let Some(comment) = option(options, "comment").filter(|comment| !comment.is_empty()) {
            self.filter(rows, !self.call("startswith", [line.clone(), text(comment)])?.expr)?;
        }

        let header = if flag(options, "header", false)? { self.first_line(rows)? } else { None };
        if let Some(header) = &header {
            self.filter(rows, line.expr.not_eq(text(header).expr))?;
        }
        Ok(header)
    }

    fn first_line(&self, rows: &Rows) -> Result<Option<String>> {
        let mut first = rows.clone();
        first.limit(0, Some(1), &self.session.conf)?;

        let line = self.fetch(first, 1)?.into_iter().flatten().flatten().next();
        Ok(line.map(|line| self.text_of(line)).transpose()?.flatten())
    }

    fn schema_of_csv_lines(
        &self,
        rows: &mut Rows,
        declared: Option<&DataType>,
        options: &Options,
    ) -> Result<DataType> {
        let header = self.keep_csv_records(rows, options)?;
        let checks_header = header.is_some() && !flag(options, "enforceSchema", true)?;
        if let Some(declared) = declared.filter(|_| !checks_header) {
            return Ok(declared.clone());
        }

        let first = if header.is_some() { header.clone() } else { self.first_line(rows)? };
        let Some(first) = first else { return Ok(DataType::Struct(Vec::new())) };

        let count = self.csv_types(self.call_with_options("schema_of_csv", [text(&first)], options)?)?.len();
        let strings = Vec::from_iter((0..count).map(|at| format!("_c{at} STRING"))).join(", ");
        let cells = |line: Typed| {
            self.fields_of(&self.call_with_options("from_csv", [line, text(&strings)], options)?)
        };

        let mut names = vec![None; count];
        if header.is_some() {
            names = cells(text(first.trim_start_matches('\u{feff}')))?
                .into_iter()
                .map(|cell| self.text_of(cell.typed))
                .collect::<Result<_>>()?;
        }
        if let Some(declared) = declared {
            return check_header(&names, declared, options).map(|()| declared.clone());
        }

        let mut types = vec![DataType::String; count];
        if flag(options, "inferSchema", false)? {
            types = self.types_of_cells(rows, cells(rows.scope.columns[0].typed())?, options)?;
        }

        let field = |(name, data_type)| Field { name, data_type, nullable: true, metadata: None };
        Ok(DataType::Struct(safe_names(&names).into_iter().zip(types).map(field).collect()))
    }

    /// For each column, the type that all of its values have in common.
    fn types_of_cells(&self, rows: &Rows, cells: Vec<Value>, options: &Options) -> Result<Vec<DataType>> {
        // Each value is a line of its own, whatever it holds.
        let mut whole = options.clone();
        whole.retain(|key, _| {
            !["sep", "delimiter", "quote", "comment"].contains(&key.to_lowercase().as_str())
        });
        whole.extend(
            [("sep", "\u{1}"), ("quote", "\u{2}")].map(|(key, value)| (key.to_owned(), value.to_owned())),
        );

        let mut totals = Vec::new();
        for cell in cells {
            let own = self.call_with_options("schema_of_csv", [cell.typed.clone()], &whole)?;
            let known = self.call("nvl2", [cell.typed, own, null(&DataType::String)?])?;
            let all = self.call("concat_ws", [text(";"), self.total("collect_set", [known])?])?;
            totals.push(Value::named(all, "types"));
        }

        let found = self.fetch(self.aggregate(rows.clone(), Vec::new(), totals)?, 1)?;
        let mut types = Vec::new();
        for listed in found.into_iter().flatten().flatten() {
            let listed = self.text_of(listed)?.unwrap_or_default();
            let each = listed
                .split_terminator(';')
                .map(|ddl| self.csv_types(text(ddl)))
                .collect::<Result<Vec<_>>>()?;
            types.push(
                each.concat()
                    .into_iter()
                    .reduce(|one, other| common_csv_type(one, other, options))
                    .unwrap_or(DataType::String),
            );
        }
        Ok(types)
    }

    /// Of what `schema_of_csv` gives.
    fn csv_types(&self, ddl: Typed) -> Result<Vec<DataType>> {
        match DataType::from_ddl(&self.text_of(ddl)?.unwrap_or_default())? {
            DataType::Struct(fields) => Ok(fields.into_iter().map(|field| field.data_type).collect()),
            _ => Ok(Vec::new()),
        }
    }
}

/// A regular expression for the separators at the end of a CSV line.
fn line_end_pattern(options: &Options) -> Result<String> {
    let separator: String = match option(options, "lineSep").unwrap_or("\n") {
        "" => return Err(Fault::new("INVALID_LINE_SEPARATOR.EMPTY", "22023", "lineSep cannot be empty")),
        "\r\n" => r"\r?\n".to_owned(),
        other => other.chars().map(|letter| format!(r"\x{{{:x}}}", u32::from(letter))).collect(),
    };
    Ok(format!(r"(?:{separator})+\z"))
}

/// Of an array of strings.
fn exploded(array: Typed) -> Value {
    let list = Unnest { expr: Box::new(array.expr.alias(new_id("lines"))), outer: false };
    Value::named(Typed { expr: Expr::Unnest(list), data_type: DataType::String, nullable: true }, "line")
}

fn option<'o>(options: &'o Options, name: &str) -> Option<&'o str> {
    options.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
}

fn with_option(options: &Options, name: &str, value: &str) -> Options {
    let mut changed = options.clone();
    changed.retain(|key, _| !key.eq_ignore_ascii_case(name));
    changed.insert(name.to_owned(), value.to_owned());
    changed
}

fn flag(options: &Options, name: &str, default: bool) -> Result<bool> {
    let Some(value) = option(options, name) else { return Ok(default) };
    let wrong = |_| {
        Fault::new("INVALID_OPTIONS", "42K06", format!("the option {name} is true or false, not {value}"))
    };
    value.to_lowercase().parse().map_err(wrong)
}

fn corrupt_column(options: &Options) -> &str {
    option(options, CORRUPT_OPTION).unwrap_or_default()
}

fn check_header(header: &[Option<String>], schema: &DataType, options: &Options) -> Result<()> {
    let DataType::Struct(fields) = schema else { return Ok(()) };
    let declared =
        fields.iter().map(|field| field.name.as_str()).filter(|name| *name != corrupt_column(options));
    let declared = Vec::from_iter(declared).join(", ");
    let found = Vec::from_iter(header.iter().map(|name| name.as_deref().unwrap_or_default())).join(", ");
    if found.to_lowercase() == declared.to_lowercase() {
        return Ok(());
    }

    let message = format!(
        "the CSV header ({found}) does not conform to the schema ({declared}), and enforceSchema is false"
    );
    Err(Fault::new("INVALID_OPTIONS", "42K06", message))
}

/// As Spark's `makeSafeHeader`: a missing name and one that is there twice get their column's index.
fn safe_names(header: &[Option<String>]) -> Vec<String> {
    let count = |name: &str| {
        header.iter().flatten().filter(|other| other.to_lowercase() == name.to_lowercase()).count()
    };
    let safe = |(index, name): (usize, &Option<String>)| match name.as_deref() {
        None | Some("") => format!("_c{index}"),
        Some(name) if count(name) > 1 => format!("{name}{index}"),
        Some(name) => name.to_owned(),
    };
    header.iter().enumerate().map(safe).collect()
}

fn common_csv_type(one: DataType, other: DataType, options: &Options) -> DataType {
    // Otherwise a date is no timestamp.
    let has_default_formats = option(options, "dateFormat").or(option(options, "timestampFormat")).is_none();

    // Only a whole number beyond BIGINT is taken for a decimal.
    let rank = |data_type: &DataType| match data_type {
        DataType::Integer => Some(0),
        DataType::Long => Some(1),
        DataType::Decimal { precision, .. } => Some(2 + u32::from(*precision)),
        DataType::Double => Some(u32::MAX),
        _ => None,
    };

    match (rank(&one), rank(&other), one, other) {
        (Some(own), Some(others), one, other) => {
            if own >= others {
                one
            } else {
                other
            }
        }
        (_, _, one, other) if one == other => one,
        (_, _, DataType::Date, DataType::Timestamp) | (_, _, DataType::Timestamp, DataType::Date)
            if has_default_formats =>
        {
            DataType::Timestamp
        }
        _ => DataType::String,
    }
}
