//! `STORED AS` and `ROW FORMAT` of Hive's tables.

use crate::parser::Parser;
use firesteel_spark_tree::hive_text::{SERDE_CLASS, TextSerDe};
use firesteel_spark_tree::{Condition, TableDefinition};

const TEXT: &str = "hivetext";

/// The keywords of `STORED AS`, and the last names of input formats and SerDes, with our format for each.
const FORMATS: [(&str, &str); 13] = [
    ("textfile", TEXT),
    ("TextInputFormat", TEXT),
    ("LazySimpleSerDe", TEXT),
    ("parquet", "parquet"),
    ("MapredParquetInputFormat", "parquet"),
    ("ParquetHiveSerDe", "parquet"),
    ("parquetfile", "parquet"),
    ("orc", "orc"),
    ("OrcInputFormat", "orc"),
    ("OrcSerde", "orc"),
    ("avro", "avro"),
    ("AvroContainerInputFormat", "avro"),
    ("AvroSerDe", "avro"),
];

/// The clauses of `ROW FORMAT DELIMITED` in their order, and the property that each sets.
const DELIMITERS: [(&[&str], &str); 6] = [
    (&["FIELDS", "TERMINATED", "BY"], "field.delim"),
    (&["ESCAPED", "BY"], "escape.delim"),
    (&["COLLECTION", "ITEMS", "TERMINATED", "BY"], "collection.delim"),
    (&["MAP", "KEYS", "TERMINATED", "BY"], "mapkey.delim"),
    (&["LINES", "TERMINATED", "BY"], "line.delim"),
    (&["NULL", "DEFINED", "AS"], "serialization.null.format"),
];

/// Makes it a table of Hive, with the format that a keyword or a class stands for.
pub fn set_hive_format(table: &mut TableDefinition, name: &str) -> Result<(), Condition> {
    let mut last = name.rsplit('.').next().unwrap_or(name);
    if TextSerDe::of_class(name).is_some() {
        table.options.insert(SERDE_CLASS.to_owned(), name.to_owned());
        last = "textfile";
    }
    let Some((_, format)) = FORMATS.iter().find(|(known, _)| known.eq_ignore_ascii_case(last)) else {
        return Err(Condition::unsupported(format!("Hive's {name}"))
            .instead("TEXTFILE, PARQUET, ORC or AVRO, or USING csv or json"));
    };
    if table.format.as_ref().is_some_and(|named| named != format) {
        return Err(Condition::unsupported(format!("{name} beside another format")));
    }

    table.format = Some((*format).to_owned());
    table.is_hive_serde = true;
    Ok(())
}

impl Parser<'_> {
    pub fn stored_as(&mut self, table: &mut TableDefinition) -> Result<(), Condition> {
        if !self.take("INPUTFORMAT") {
            return set_hive_format(table, &self.name()?);
        }

        set_hive_format(table, &self.string()?)?;
        self.expect("OUTPUTFORMAT")?;
        self.string().map(drop)
    }

    pub fn row_format(&mut self, table: &mut TableDefinition) -> Result<(), Condition> {
        if self.take("SERDE") {
            set_hive_format(table, &self.string()?)?;
            if self.take_all(&["WITH", "SERDEPROPERTIES"]) {
                table.options.extend(self.properties()?);
            }
            return Ok(());
        }

        self.expect("DELIMITED")?;
        for (words, property) in DELIMITERS {
            if self.take_all(words) {
                table.options.insert(property.to_owned(), self.string()?);
            }
        }
        set_hive_format(table, "textfile")
    }
}
