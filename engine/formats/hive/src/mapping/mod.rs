//! Between a metastore's tables and ours, as Spark's `HiveExternalCatalog` describes them. Pure.

mod avro;
mod decode;
mod encode;

pub use avro::avro_schema;
pub use decode::{decode, hive_format};
pub use encode::{encode, hidden_from_hive, patched, set_location};

use crate::model::Column;
use firesteel_sources::catalog::Properties;
use firesteel_types::{DataType, Field};

pub const PROVIDER: &str = "spark.sql.sources.provider";
/// `catalog` if a data source table's partitions are registered.
const PARTITION_PROVIDER: &str = "spark.sql.partitionProvider";
const SCHEMA: &str = "spark.sql.sources.schema";
const CREATE_VERSION: &str = "spark.sql.create.version";
const VIEW_SETTING: &str = "view.sqlConfig.";
const VIEW_MODE: &str = "view.schemaMode";
const CURRENT_CATALOG: &str = "spark.sql.defaultCatalog";
const TEXT: &str = "hivetext";

/// A list in a table's parameters: the key of its length, and what stands before the number of an item.
struct ParameterList(&'static str, &'static str);

const SCHEMA_PARTS: ParameterList =
    ParameterList("spark.sql.sources.schema.numParts", "spark.sql.sources.schema.part");
const PARTITION_COLUMNS: ParameterList =
    ParameterList("spark.sql.sources.schema.numPartCols", "spark.sql.sources.schema.partCol");
const BUCKET_COLUMNS: ParameterList =
    ParameterList("spark.sql.sources.schema.numBucketCols", "spark.sql.sources.schema.bucketCol");
const SORT_COLUMNS: ParameterList =
    ParameterList("spark.sql.sources.schema.numSortCols", "spark.sql.sources.schema.sortCol");
const VIEW_COLUMNS: ParameterList = ParameterList("view.query.out.numCols", "view.query.out.col");
const VIEW_NAMESPACE: ParameterList =
    ParameterList("view.catalogAndNamespace.numParts", "view.catalogAndNamespace.part");

impl ParameterList {
    fn read(&self, parameters: &Properties) -> Option<Vec<String>> {
        let count: usize = parameters.get(self.0)?.parse().ok()?;
        (0..count).map(|at| parameters.get(&format!("{}.{at}", self.1)).cloned()).collect()
    }

    fn write(&self, items: &[String], parameters: &mut Properties) {
        parameters.extend((!items.is_empty()).then(|| (self.0.to_owned(), items.len().to_string())));
        parameters
            .extend(items.iter().enumerate().map(|(at, item)| (format!("{}.{at}", self.1), item.clone())));
    }
}

/// Its classes are below [`PACKAGE`].
struct HiveFormat {
    name: &'static str,
    serde: &'static str,
    input: &'static str,
    output: &'static str,
}

const PACKAGE: &str = "org.apache.hadoop.";
const LAZY_SERDE: &str = "hive.serde2.lazy.LazySimpleSerDe";

const FORMATS: [HiveFormat; 4] = [
    HiveFormat {
        name: "parquet",
        serde: "hive.ql.io.parquet.serde.ParquetHiveSerDe",
        input: "hive.ql.io.parquet.MapredParquetInputFormat",
        output: "hive.ql.io.parquet.MapredParquetOutputFormat",
    },
    HiveFormat {
        name: "orc",
        serde: "hive.ql.io.orc.OrcSerde",
        input: "hive.ql.io.orc.OrcInputFormat",
        output: "hive.ql.io.orc.OrcOutputFormat",
    },
    HiveFormat {
        name: "avro",
        serde: "hive.serde2.avro.AvroSerDe",
        input: "hive.ql.io.avro.AvroContainerInputFormat",
        output: "hive.ql.io.avro.AvroContainerOutputFormat",
    },
    HiveFormat {
        name: TEXT,
        serde: LAZY_SERDE,
        input: "mapred.TextInputFormat",
        output: "hive.ql.io.HiveIgnoreKeyTextOutputFormat",
    },
];

/// Stands for what Hive cannot read.
const PLACEHOLDER: HiveFormat = HiveFormat {
    name: "",
    serde: LAZY_SERDE,
    input: "mapred.SequenceFileInputFormat",
    output: "hive.ql.io.HiveSequenceFileOutputFormat",
};

pub fn is_statistic(key: &str) -> bool {
    let of_hive =
        ["COLUMN_STATS_ACCURATE", "numFiles", "numFilesErasureCoded", "numRows", "rawDataSize", "totalSize"];
    key.starts_with("spark.sql.statistics.") || of_hive.contains(&key)
}

/// A metastore would take a bare path for one of its own default file system.
pub fn with_scheme(location: &str) -> String {
    if location.starts_with('/') { format!("file:{location}") } else { location.to_owned() }
}

pub fn hive_column(field: &Field) -> Column {
    let data_type = field.clone().with_lengths_in_type().data_type.simple_string();
    // The whole comment is in Spark's schema.
    let comment = field.comment().map(|comment| comment.chars().take(255).collect());
    Column { name: field.name.to_lowercase(), data_type, comment, ..Column::default() }
}

fn fields_of(json: &str) -> Result<Vec<Field>, String> {
    match DataType::from_json(json).map_err(|error| error.message)? {
        DataType::Struct(fields) => Ok(fields),
        _ => Err("its schema is no struct".to_owned()),
    }
}
