//! Reads and writes of databases that need their JDBC driver.

use firesteel_common::settings::JAVA_HOME;
use firesteel_jdbc::FORMAT;
use firesteel_jdbc::driver::{DriverOptions, DriverTable, DriverWrite, Jar};
use firesteel_jdbc::error::condition;
use firesteel_jdbc::write::Mode;
use firesteel_spark_plans::{Resolved, Rows};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Names;
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, Field, Options};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

/// `None` for a database whose protocol the engine speaks.
pub fn parse(cx: &StatementContext<'_>, options: &Options) -> Result<Option<DriverOptions>, Condition> {
    DriverOptions::parse(options, cx.functions.conf.all()).map_err(condition)
}

/// With the application's jars, which go to the executors now.
fn with_jars(
    cx: &StatementContext<'_>,
    direction: Direction,
    options: DriverOptions,
) -> Result<DriverOptions, Condition> {
    cx.check_files(direction, Some(FORMAT), &Options::new())?;
    if firesteel_shadow::Shadow::current().is_some() {
        let message =
            format!("a shadow run cannot keep the driver of {} from changing its database", options.scheme());
        return Err(Condition::new("SHADOW_REFUSED", firesteel_sources::shadow::REFUSED_STATE, message));
    }

    let lists = [("spark.jars", ','), ("spark.driver.extraClassPath", ':')];
    let entries =
        lists.into_iter().flat_map(|(key, separator)| cx.setting(key).unwrap_or_default().split(separator));
    let named: Vec<PathBuf> = entries.flat_map(|entry| jars_at(cx, entry.trim())).collect();
    let jars = cx
        .begun_engine()?
        .bring_jars(&cx.session.artifacts.all(), &named)
        .map_err(|error| of_engine(&error))?;
    let jars = jars.into_iter().map(|(parcel, path)| Jar { parcel, path }).collect();
    Ok(options.with_jvm(jars, cx.setting(JAVA_HOME.about.name)))
}

/// What the driver's machine has for one entry of a class path.
fn jars_at(cx: &StatementContext<'_>, entry: &str) -> Vec<PathBuf> {
    let entry = ["file:", "local:"].iter().find_map(|scheme| entry.strip_prefix(scheme)).unwrap_or(entry);
    let mut paths: Vec<PathBuf> = match cx.absolute(entry).strip_suffix('*') {
        Some(directory) => {
            Path::new(directory).read_dir().into_iter().flatten().flatten().map(|file| file.path()).collect()
        }
        None => vec![cx.absolute(entry).into()],
    };
    // A sandbox shows files that it does not open.
    let opens = |path: &Path| path.is_file() && std::fs::File::open(path).is_ok();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "jar") && opens(path));
    paths.sort();
    paths
}

/// `declared` are the columns that the statement or the catalog lists.
pub fn open(
    cx: &StatementContext<'_>,
    options: DriverOptions,
    declared: Option<&[Field]>,
) -> Result<DriverTable, Condition> {
    cx.wait(DriverTable::open(with_jars(cx, Direction::Read, options)?, declared))?.map_err(condition)
}

/// A DataFrame keeps the columns that it has first found. `key` tells it from the query's other reads.
pub fn read(
    names: &Names<'_>,
    key: &str,
    options: DriverOptions,
    declared: Option<&[Field]>,
) -> Result<Rows, Condition> {
    let known =
        names.binding.remember("table behind a JDBC driver", key, Arc::<OnceLock<Arc<DriverTable>>>::default);
    let table = match known.get() {
        Some(table) => table,
        None => open(names.cx, options, declared).map(|table| known.get_or_init(|| Arc::new(table)))?,
    };
    let fields = table.fields();
    let scan = super::scan_of(Arc::clone(table) as _, fields.clone(), Some(table.split_count()))?;
    Rows::of(scan.with_files, &scan.schema)?.padded(&fields, names, &names.cx.functions)
}

/// As Spark, it ignores `partitionBy`.
pub fn write(
    cx: &StatementContext<'_>,
    input: &Resolved,
    fields: Vec<Field>,
    options: DriverOptions,
    mode: &Mode,
) -> Result<(), Condition> {
    cx.check_no_transaction(&format!("a write to {}", options.scheme()))?;
    firesteel_spark_files::check_names(&fields, cx.functions.case_sensitive)?;
    let planned = DriverWrite::plan(with_jars(cx, Direction::Write, options)?, fields, mode);
    let Some(mut write) = cx.wait(planned)?.map_err(condition)? else { return Ok(()) };

    cx.report_at_end(&input.observed)?;
    for batch in cx.run(cx.query(input.plan()?))? {
        write.push(&batch?).map_err(condition)?;
    }
    let notices = cx.wait(write.publish())?.map_err(condition)?;
    notices.into_iter().for_each(|notice| cx.engine.notify(notice));
    Ok(())
}
