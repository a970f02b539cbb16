//! `USING hive`, `format("hive")`, and the tables that are Hive's by default in Spark 3.

use crate::StatementContext;
use crate::catalog::Table;
use firesteel_spark_sql::set_hive_format;
use firesteel_spark_tree::{Condition, MetadataChange, TableDefinition};

const TEXT: &str = "hivetext";

/// Spark's options, and the properties of the SerDe that they stand for.
const DELIMITERS: [(&str, &str); 5] = [
    ("fielddelim", "field.delim"),
    ("escapedelim", "escape.delim"),
    ("collectiondelim", "collection.delim"),
    ("mapkeydelim", "mapkey.delim"),
    ("linedelim", "line.delim"),
];

pub(crate) fn names_hive(new: &TableDefinition) -> bool {
    new.format.as_ref().is_some_and(|format| format.eq_ignore_ascii_case("hive"))
}

/// Gives a table of Hive the format and the options of its files.
pub(crate) fn resolve_format(new: &mut TableDefinition) -> Result<(), Condition> {
    if names_hive(new) {
        new.format = None;
        new.options.remove("outputformat");
        for name in ["fileformat", "inputformat", "serde"].map(|key| new.options.remove(key)).iter().flatten()
        {
            set_hive_format(new, name)?;
        }
        if new.format.is_none() {
            set_hive_format(new, "textfile")?;
        }
    }
    if new.format.as_deref() != Some(TEXT) {
        return Ok(());
    }

    for (option, property) in DELIMITERS {
        let value = new.options.remove(option);
        new.options.extend(value.map(|value| (property.to_owned(), value)));
    }
    // A SerDe also reads the table's properties.
    new.options.extend(new.properties.clone().into_iter().filter(|(key, _)| is_serde_property(key)));
    if new.options.remove("line.delim").is_some_and(|separator| separator != "\n") {
        return Err(Condition::unsupported("LINES TERMINATED BY anything but '\\n'"));
    }
    Ok(())
}

/// They have become options when the table was created.
pub(crate) fn changes_serde(table: &Table, change: &MetadataChange) -> bool {
    let is_text = table.files().is_some_and(|files| files.format == TEXT);
    is_text
        && match change {
            MetadataChange::SetProperties(new) => new.keys().any(|key| is_serde_property(key)),
            MetadataChange::UnsetProperties(keys) => keys.iter().any(|key| is_serde_property(key)),
            _ => false,
        }
}

fn is_serde_property(key: &str) -> bool {
    key.starts_with("serialization.") || key.ends_with(".delim") || key == "timestamp.formats"
}

impl StatementContext<'_> {
    /// Such a table is overwritten partition by partition. Where no other program looks for its files, they stay
    /// Parquet, which holds every value.
    pub(crate) fn apply_hive_default(&self, new: &mut TableDefinition) -> Result<(), Condition> {
        let is_default = self.functions.conf.flag("spark.sql.legacy.createHiveTableByDefault", false);
        if !is_default
            || new.format.is_some()
            || self.connector_of_new(new)?.name() != self.connectors().of_format(TEXT).name()
        {
            return Ok(());
        }
        set_hive_format(new, if new.location.is_some() { "textfile" } else { "parquet" })
    }
}
