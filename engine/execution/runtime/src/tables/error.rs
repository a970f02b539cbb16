//! What is wrong with a table's files, in the words that reach the user.

use datafusion::arrow::datatypes::DataType;
use datafusion::error::DataFusionError;
use firesteel_sources::files::hive::{NAME_BYTES_MAX, NULL_NAME};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    #[error("no files to read at {location}\nhint: {why}")]
    Nothing { location: String, why: WhyNothing },
    #[error(
        "the partition column {column} is declared as {data_type}, and the directory {place} has {text:?} for it\nhint: declare it as \
         VARCHAR, or rename the directory; NULL is {column}={NULL_NAME}"
    )]
    Value { column: String, data_type: DataType, place: String, text: String },
    #[error("{NULL_NAME} as a value of the partition column {column} would be read as NULL")]
    NullName { column: String },
    #[error(
        "a value of the partition column {column} is too long for the name of a directory: {beginning}… makes {bytes} bytes, and \
         {NAME_BYTES_MAX} are possible\nhint: leave {column} out of PARTITIONED BY"
    )]
    TooLong { column: String, beginning: String, bytes: usize },
    #[error(
        "{location} has files in directories for {}, and {example} is not in such ones\nhint: name the columns and PARTITIONED BY (…), or \
         give LOCATION the part that belongs together",
        names(.columns)
    )]
    MixedPartitions { location: String, columns: Vec<String>, example: String },
    #[error(
        "{location} is divided by {}, not by {}\nhint: PARTITIONED BY ({})",
        names(.found), names(.declared), .found.join(", ")
    )]
    OtherPartitions { location: String, found: Vec<String>, declared: Vec<String> },
    #[error(
        "the column {column} is {one} in some files and {other} in others, as in {file}\nhint: name the columns with their types: CREATE \
         EXTERNAL TABLE … ({column} {one}, …) …"
    )]
    Types { column: String, one: DataType, other: DataType, file: String },
    #[error(
        "{column} is in the names of directories ({column}=…), not in the files\nhint: add PARTITIONED BY ({column}) to the statement"
    )]
    Undivided { column: String },
    #[error("{0}")]
    Location(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WhyNothing {
    #[error("the path does not exist on the machine where the driver runs")]
    Missing,
    #[error("the path does not exist; there is {0} beside it")]
    Misspelt(String),
    #[error("{file} is empty; name the columns to create a table without rows")]
    Empty { file: String },
    #[error(
        "nothing there is named as {format}; name the columns to create an empty table, or to read what has other names"
    )]
    Others { format: String },
}

impl From<TableError> for DataFusionError {
    fn from(error: TableError) -> Self {
        Self::External(Box::new(error))
    }
}

fn names(columns: &[String]) -> String {
    match columns {
        [] => "no column".to_owned(),
        columns => columns.join(", "),
    }
}
