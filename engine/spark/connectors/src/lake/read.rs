//! Reads of lake tables by their directories or names.

use super::{named_by_path, open_by_path, read_lake};
use firesteel_spark_files::Scan;
use firesteel_spark_lakes::lake::SparkFormat;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::catalog::Names;
use firesteel_spark_tree::{Condition, DataType, Options};

/// Each action reads the newest version, with the columns that the first has found.
pub fn newest(
    names: &Names<'_>,
    scan: Scan,
    given: Option<&DataType>,
    options: &Options,
    paths: &[String],
) -> Result<Rows, Condition> {
    if given
        .is_some_and(|given| given.simple_string() != DataType::Struct(scan.schema.clone()).simple_string())
    {
        let message = "a lake table has its own schema; leave out .schema(…)";
        return Err(Condition::new("DELTA_UNSUPPORTED_SCHEMA_DURING_READ", "0AKDC", message));
    }
    let bound = names
        .binding
        .remember("columns of a lake table", &format!("{paths:?} {options:?}"), || scan.schema.clone());
    let rows = Rows::of(scan.with_files, &scan.schema)?;
    if bound == scan.schema { Ok(rows) } else { names.as_bound(rows, &paths.join(""), &scan.schema, &bound) }
}

/// `spark.read.format("iceberg").load(…)`, of a directory or a name.
pub(super) fn load_lake(
    names: &Names<'_>,
    format: &'static dyn SparkFormat,
    given: Option<&DataType>,
    options: &Options,
    paths: &[String],
) -> Result<Rows, Condition> {
    let (([path], _) | ([], Some(path))) = (paths, options.get("path")) else {
        return Err(firesteel_lake::error::invalid(format!(
            "{} tables are read by one name or path",
            format.name()
        )));
    };
    let name = named_by_path(format, path)?;
    match names.below_table(&name, options)? {
        Some(rows) if path.contains('/') => Ok(rows),
        _ if path.contains('/') => {
            let open = open_by_path(names.cx, format, path)?;
            newest(names, read_lake(names, &open, options)?, given, options, paths)
        }
        _ if given.is_some() => {
            Err(firesteel_lake::error::invalid("a lake table has its own schema; leave out .schema(…)"))
        }
        _ => Ok(names.table(&name, options)?.rows),
    }
}
