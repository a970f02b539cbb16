//! The rows of a table of plain files.

use firesteel_sources::replacement::is_of_another_definition;
use firesteel_spark_files::place::{self, Address};
use firesteel_spark_files::scan::{JSON_DEFAULTS, OF_A_TABLE, ONLY_PARTITIONS, read_partitions};
use firesteel_spark_plans::Rows;
use firesteel_spark_session::catalog::{Names, Table, local, not_a_table};
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_session::tables::stored;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{Condition, DataType, Field, Node, Options};

pub fn scan_table(names: &Names<'_>, table: &Table, options: &Options) -> Result<Rows, Condition> {
    let (metadata, files) =
        table.metadata().zip(table.files()).ok_or_else(|| not_a_table(&table.name, "a scan", "its query"))?;
    let mut options: Options = names
        .cx
        .hive_read_options(table)
        .into_iter()
        .chain(files.options.clone())
        .chain(options.clone())
        .chain(
            firesteel_spark_files::is_built_in(&files.format).then(|| (OF_A_TABLE.to_owned(), String::new())),
        )
        .collect();
    if files.format.eq_ignore_ascii_case("json") {
        let defaults = names.cx.json_defaults(table, &metadata.properties, &options)?;
        options.extend(defaults.map(|record| (JSON_DEFAULTS.to_owned(), record)));
    }
    let declared = stored(&table.schema, &[]);
    let fields: Vec<_> = declared.iter().cloned().map(Field::with_lengths_in_metadata).collect();
    let schema = DataType::Struct(fields.clone());
    let paths = std::slice::from_ref(&files.location);
    let scan = if table.is_in_metastore()
        && table.registered_partitions().is_some()
        && !has_stream_log(names, table)?
    {
        let catalog = table.stored_name()?.catalog;
        names.cx.check_files(Direction::Read, Some(&files.format), &options)?;
        names.cx.with_files(async |files| read_partitions(&files, catalog, metadata, &fields, &options).await)
    } else {
        // A store that cannot be opened must not look like a table without files.
        names.cx.check_store(&files.location)?;
        names.cx.with_files(async |own| own.location(&files.location))?;
        options.extend(names.cx.scanned_partitions(table)?.map(|list| (ONLY_PARTITIONS.to_owned(), list)));
        names.cx.read(Some(&files.format), Some(&schema), &options, paths)
    };

    let rows = match scan {
        Ok(mut scan) if scan.has_files => {
            let paths = firesteel_spark_files::files_of(&scan.plan).map_err(|error| of_engine(&error))?;
            if paths.iter().any(|path| is_of_another_definition(metadata, path)) {
                return Err(half_replaced(&table.name));
            }
            // Columns of directories come without their metadata.
            for column in scan.schema.iter_mut().filter(|column| scan.partition_by.contains(&column.name)) {
                let declared = declared.iter().find(|field| field.name.eq_ignore_ascii_case(&column.name));
                column.metadata =
                    declared.and_then(|field| field.clone().with_lengths_in_metadata().metadata);
            }
            let rows = Rows::of(scan.with_files, &scan.schema)?;
            match names.cx.filled_columns(table, &metadata.properties, &scan.plan)? {
                none if none.is_empty() => rows,
                columns => names.above(rows, |input| Node::WithColumns { input, columns })?,
            }
        }
        Err(fault) if fault.name != "PATH_NOT_FOUND" => return Err(fault),
        // A table has no directory until something is written.
        _ => local(None, Some(&schema))?,
    };
    rows.padded(&declared, names, &names.cx.functions)
}

/// A streaming sink registers no partition: its log says which files count.
fn has_stream_log(names: &Names<'_>, table: &Table) -> Result<bool, Condition> {
    let log = Address::parse(&format!("{}/_spark_metadata", table.location()))?;
    Ok(!table.is_hive_serde() && names.cx.with_files(async |files| place::exists(files.state, &log).await)?)
}

fn half_replaced(table: &str) -> Condition {
    let message = format!(
        "the files of `{table}` were written for other columns than it has: it is being replaced, or a replacement was \
         interrupted; run the query again, and if this remains, replace the table once more"
    );
    Condition::new("CONCURRENT_CATALOG_CHANGE", "40001", message)
}
