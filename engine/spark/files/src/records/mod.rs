//! XML files and Hive's text files. They are cut into records here, and a [`RecordCodec`] does the rest.

mod read;
mod xml_document;
mod xml_tags;

pub use read::RecordReader;
pub use xml_document::XmlDocument;

use crate::{Files, options};
use arrow::array::{ArrayRef, RecordBatch, StringArray};
use arrow::datatypes::{FieldRef, Schema};
use datafusion::error::Result;
use firesteel_sources::files::ignored::IgnoredFiles;
use firesteel_spark_functions::time::pattern::ParserPolicy;
use firesteel_spark_functions::{RecordCodec, RecordFormat};
use firesteel_spark_tree::hive_text::{FOOTER_LINES, HEADER_LINES, SERDE_CLASS, TextSerDe};
use firesteel_spark_tree::{Condition, Options};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RecordOptions {
    pub codec: RecordCodec,
    pub encoding: String,
    pub ignored: IgnoredFiles,
    pub corrupt_column: String,
    /// Whether an XML file is parsed as a whole, as since Spark 4.1, and not row by row.
    #[serde(default)]
    pub is_one_document: bool,
    /// So many lines at the start and at the end of each file are no rows.
    pub header_lines: usize,
    pub footer_lines: usize,
}

impl RecordOptions {
    pub fn of(format: RecordFormat, given: &Options, files: &Files<'_>) -> Result<Self, Condition> {
        // The package spark-xml, which Spark 3 needs, has a default.
        let has_row_tag = given.contains_key("rowtag") || files.session.conf.is_spark_3();
        if format == RecordFormat::Xml && !has_row_tag {
            let message = "XML needs the name of the element that is a row: option(\"rowTag\", …)";
            return Err(Condition::new("XML_ROW_TAG_MISSING", "42KDF", message).with("rowTag", "`rowTag`"));
        }

        let is_delimiter = |key: &str| key.ends_with(".delim") || key == "serialization.format";
        if given
            .iter()
            .any(|(key, value)| is_delimiter(key) && value.parse::<i8>().is_ok_and(i8::is_negative))
        {
            return Err(Condition::unsupported("a negative number as a separator")
                .instead("the character, with serialization.encoding"));
        }

        let corrupt_column = options::corrupt_column(given, files);
        let mut all = given.clone();
        all.insert("columnnameofcorruptrecord".to_owned(), corrupt_column.clone());
        all.insert("casesensitive".to_owned(), files.session.case_sensitive.to_string());
        all.insert("preferstimestampntz".to_owned(), files.infers_ntz().to_string());
        if files.session.conf.is_spark_3() {
            all.entry("ignoresurroundingspaces".to_owned()).or_insert_with(|| "false".to_owned());
        }

        let serde = given.get(SERDE_CLASS).and_then(|class| TextSerDe::of_class(class));
        if matches!(serde, Some(TextSerDe::OpenXJson | TextSerDe::HiveJson))
            && !options::flag(given, "ignore.malformed.json", false)?
        {
            all.insert("mode".to_owned(), "FAILFAST".to_owned());
        }
        let lines = |name: &str| {
            let count = given
                .get(name)
                .filter(|_| format == RecordFormat::HiveText)
                .map_or(Ok(0), |count| count.trim().parse());
            count.map_err(|_| options::invalid(format!("{name} has to be a number of lines")))
        };

        let time_zone = options::time_zone(given, files.session);
        let default_encoding = given.get("serialization.encoding").map_or("UTF-8", String::as_str);
        Ok(Self {
            codec: RecordCodec {
                format,
                options: all,
                time_zone,
                parser_policy: ParserPolicy::of(files.session),
            },
            encoding: options::encoding(given, default_encoding)?,
            ignored: options::ignored_files(given, files)?,
            corrupt_column,
            is_one_document: format == RecordFormat::Xml
                && !files.flag("spark.sql.legacy.useLegacyXMLParser", false),
            header_lines: lines(HEADER_LINES)?,
            footer_lines: lines(FOOTER_LINES)?,
        })
    }

    pub fn check_writable(&self) -> Result<(), Condition> {
        let what = match self.codec.serde() {
            Some(TextSerDe::OpenXJson | TextSerDe::HiveJson) => "writing a table with a SerDe for JSON",
            _ if self.footer_lines > 0 => "writing a table with skip.footer.line.count",
            _ => return Ok(()),
        };
        Err(Condition::unsupported(what).instead("a table USING json or csv"))
    }

    /// What a table that skips a header gets as that, from the names of its columns.
    pub fn header_line(&self, columns: &Schema) -> Result<String> {
        let name = |column: &FieldRef| {
            (column.name().clone(), Arc::new(StringArray::from(vec![column.name().as_str()])) as ArrayRef)
        };
        let names = RecordBatch::try_from_iter(columns.fields().iter().map(name))?;
        Ok(self.codec.print(names.into())?.iter().flatten().collect())
    }

    pub fn is_xml(&self) -> bool {
        self.codec.format == RecordFormat::Xml
    }

    fn follows_declaration(&self) -> bool {
        !["encoding", "charset"].iter().any(|name| self.codec.options.contains_key(*name))
    }

    fn text<'a>(&'a self, name: &str, default: &'a str) -> &'a str {
        self.codec.options.get(name).map_or(default, String::as_str)
    }

    pub fn header(&self, columns: &Schema) -> Result<String> {
        if self.header_lines > 0 {
            return Ok((self.header_line(columns)? + "\n").repeat(self.header_lines));
        }

        let usual = format!("version=\"1.0\" encoding=\"{}\" standalone=\"yes\"", self.encoding);
        Ok(match (self.text("declaration", &usual), self.text("roottag", "ROWS")) {
            _ if !self.is_xml() => String::new(),
            ("", root) => format!("<{root}>\n"),
            (declaration, root) => format!("<?xml {declaration}?>\n<{root}>\n"),
        })
    }

    pub fn write(&self, rows: &RecordBatch, out: &mut String) -> Result<()> {
        for record in self.codec.print(rows.clone().into())?.iter().flatten() {
            out.push_str(record.trim_matches('\n'));
            out.push('\n');
        }
        Ok(())
    }

    /// The root's tag may have attributes.
    pub fn footer(&self) -> String {
        let root = self.text("roottag", "ROWS").split_whitespace().next().filter(|_| self.is_xml());
        root.map(|name| format!("</{name}>\n")).unwrap_or_default()
    }
}
