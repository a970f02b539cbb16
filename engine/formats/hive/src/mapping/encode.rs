//! Our tables as Spark would store them, and for Hive where it can read them.

use super::*;
use crate::model::{EXTERNAL, MANAGED, Table, VIEW};
use firesteel_sources::catalog::{
    DEFAULT_CATALOG, HIDDEN, HIVE_SERDE, TableFiles, TableKind, TableMetadata, ViewDefinition,
};
use firesteel_types::hive_text::SERDE_CLASS;

/// A metastore's database may hold 4,000 bytes in a value.
const SCHEMA_PART_CHARS: usize = 1000;

pub fn encode(ours: &TableMetadata) -> Result<Table, String> {
    let mut table = Table {
        name: ours.name.to_lowercase(),
        database_name: ours.database.clone(),
        owner: ours.owner.clone(),
        parameters: ours.properties.clone(),
        ..Table::default()
    };
    table.parameters.retain(|key, _| !key.starts_with(HIDDEN));
    table.parameters.extend(ours.comment.clone().map(|comment| ("comment".to_owned(), comment)));
    table.storage_descriptor.number_of_buckets = -1;

    let fields = fields_of(&ours.schema)?;
    match &ours.kind {
        TableKind::View(view) => set_view(&mut table, view, &fields),
        // Its columns are in its log, and Delta refuses an entry with others.
        TableKind::Table(files) if files.format == "delta" => {
            set_files(&mut table, &TableFiles { partition_by: Vec::new(), ..files.clone() }, &[], false)?
        }
        TableKind::Table(files) => {
            set_files(&mut table, files, &fields, ours.properties.contains_key(HIVE_SERDE))?
        }
    }
    Ok(table)
}

/// A data source table whose columns only Spark's schema has; `None` for other kinds.
pub fn hidden_from_hive(mut table: Table) -> Option<Table> {
    table.parameter(PROVIDER)?;
    set_format(&mut table, &PLACEHOLDER);
    table.storage_descriptor.columns = placeholder_columns();
    Some(table)
}

fn placeholder_columns() -> Vec<Column> {
    vec![Column { name: "col".to_owned(), data_type: "array<string>".to_owned(), ..Column::default() }]
}

/// `stored` with what differs between the two others, and nothing else changed.
pub fn patched(stored: &Table, old: &TableMetadata, new: &TableMetadata) -> Result<Table, String> {
    let before = encode(old)?;
    let after = encode(new)?;
    let mut table = stored.clone();

    // The parameters of a schema or a view belong together.
    let changes_view = old.view() != new.view();
    let changes_schema = changes_view || old.schema != new.schema;
    let is_of_schema = |key: &str| {
        key == SCHEMA || [".part", ".numPart"].iter().any(|rest| key.starts_with(&format!("{SCHEMA}{rest}")))
    };
    let is_changed = |key: &str| {
        changes_schema && is_of_schema(key)
            || changes_view && key.starts_with("view.")
            || before.parameter(key) != after.parameter(key)
    };
    table.parameters.retain(|key, _| !is_changed(key));
    table.parameters.extend(after.parameters.clone().into_iter().filter(|(key, _)| is_changed(key)));

    if changes_view {
        table.view_original_text = after.view_original_text;
        table.view_expanded_text = after.view_expanded_text;
    }
    if changes_schema
        && (changes_view
            || stored.storage_descriptor.columns != placeholder_columns()
            || stored.parameter(PROVIDER).is_none())
    {
        table.storage_descriptor.columns = after.storage_descriptor.columns;
    }
    if let Some((old, new)) = old.files().zip(new.files())
        && old.location != new.location
    {
        set_location(&mut table, &new.location);
    }
    Ok(table)
}

/// Spark reads that of a data source table from the option `path`.
pub fn set_location(table: &mut Table, location: &str) {
    let location = with_scheme(location);
    let storage = &mut table.storage_descriptor;
    if table.parameters.contains_key(PROVIDER) {
        storage.serde_info.parameters.retain(|key, _| !key.eq_ignore_ascii_case("path"));
        storage.serde_info.parameters.insert("path".to_owned(), location.clone());
    }
    storage.location = Some(location);
}

fn set(table: &mut Table, key: &str, value: &str) {
    table.parameters.insert(key.to_owned(), value.to_owned());
}

fn is_for_hive(field: &Field) -> bool {
    use DataType::{
        CalendarInterval, DayTimeInterval, Null, Struct, Time, TimestampNtz, UserDefined, Variant,
        YearMonthInterval,
    };
    let is_foreign = |data_type: &DataType| match data_type {
        Struct(fields) => {
            fields.is_empty()
                || !fields.iter().all(|field| field.name.chars().all(|c| c.is_alphanumeric() || c == '_'))
        }
        CalendarInterval | DayTimeInterval { .. } | YearMonthInterval { .. } => true,
        Null | Time { .. } | TimestampNtz | UserDefined(_) | Variant => true,
        _ => false,
    };
    !field.name.contains([',', ':', ';']) && !field.data_type.contains(&is_foreign)
}

/// Without `for_hive`, Hive sees one column that stands for none.
fn set_columns(table: &mut Table, fields: &[Field], for_hive: Option<&[Field]>) {
    let json: Vec<char> = DataType::Struct(fields.to_vec()).json().chars().collect();
    let parts: Vec<String> = json.chunks(SCHEMA_PART_CHARS).map(String::from_iter).collect();
    SCHEMA_PARTS.write(&parts, &mut table.parameters);

    table.storage_descriptor.columns = match for_hive {
        Some(fields) => fields.iter().map(hive_column).collect(),
        None => placeholder_columns(),
    };
}

fn set_format(table: &mut Table, format: &HiveFormat) {
    let class = |name| Some(format!("{PACKAGE}{name}"));
    let storage = &mut table.storage_descriptor;
    storage.input_format = class(format.input);
    storage.output_format = class(format.output);
    storage.serde_info.serialization_library = class(format.serde);
}

fn set_files(
    table: &mut Table,
    files: &TableFiles,
    fields: &[Field],
    is_hive_serde: bool,
) -> Result<(), String> {
    let foreign = fields.iter().find(|field| !is_for_hive(field));
    if let Some(field) = foreign.filter(|_| is_hive_serde) {
        return Err(format!(
            "Hive has no such name or type as that of `{}`; create it USING parquet",
            field.name
        ));
    }

    let (data, keys) = fields.split_at(fields.len().saturating_sub(files.partition_by.len()));
    let format =
        FORMATS.iter().find(|format| foreign.is_none() && files.format.eq_ignore_ascii_case(format.name));
    set_format(table, format.unwrap_or(&PLACEHOLDER));
    set_columns(table, fields, format.map(|_| data));
    table.partition_keys = keys.iter().map(hive_column).collect();
    PARTITION_COLUMNS.write(&Vec::from_iter(keys.iter().map(|key| key.name.clone())), &mut table.parameters);

    let options = &mut table.storage_descriptor.serde_info.parameters;
    options.clone_from(&files.options);
    let serde = options.remove(SERDE_CLASS).filter(|_| is_hive_serde);
    // Hive's CSV reader knows only these spellings.
    for name in ["separatorChar", "quoteChar", "escapeChar"].into_iter().filter(|_| serde.is_some()) {
        let value = options.remove(&name.to_lowercase());
        options.extend(value.map(|value| (name.to_owned(), value)));
    }
    // Hive 2 knows only this spelling.
    options.extend(
        files.options.get("collection.delim").map(|value| ("colelction.delim".to_owned(), value.clone())),
    );
    if serde.is_some() {
        table.storage_descriptor.serde_info.serialization_library = serde;
    }
    if !is_hive_serde {
        set(table, PROVIDER, &files.format);
        set(table, PARTITION_PROVIDER, "catalog");
    }

    set_location(table, &files.location);
    table.table_type = if files.is_managed { MANAGED } else { EXTERNAL }.to_owned();
    // Without it the metastore makes the table managed, and deletes its files with it.
    if !files.is_managed {
        set(table, "EXTERNAL", "TRUE");
    }
    Ok(())
}

fn set_view(table: &mut Table, view: &ViewDefinition, fields: &[Field]) {
    VIEW.clone_into(&mut table.table_type);
    table.view_original_text = Some(view.text.clone());
    table.view_expanded_text = Some(view.text.clone());
    set_format(table, &PLACEHOLDER);
    set_columns(table, fields, fields.iter().all(is_for_hive).then_some(fields));

    let catalog = view.settings.get(CURRENT_CATALOG).map_or(DEFAULT_CATALOG, String::as_str);
    let namespace: Vec<_> =
        [catalog].into_iter().chain(view.database.split_terminator('.')).map(str::to_owned).collect();
    VIEW_NAMESPACE.write(&namespace, &mut table.parameters);
    VIEW_COLUMNS.write(&view.query_columns, &mut table.parameters);
    set(table, VIEW_MODE, &view.schema_mode);

    for (key, value) in view.settings.iter().filter(|(key, _)| key.starts_with("spark.sql.")) {
        set(table, &format!("{VIEW_SETTING}{key}"), value);
    }
}
