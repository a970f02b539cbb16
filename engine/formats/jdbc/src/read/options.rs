//! The options of a read.

use crate::column::TypeOptions;
use crate::error::{Result, invalid, other, unsupported};
use crate::options::Properties;
use firesteel_sources::format::PREDICATES;
use firesteel_types::{DataType, Field};
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
pub struct ReadOptions {
    pub types: TypeOptions,
    pub custom_schema: Vec<Field>,
    pub partitioning: Partitioning,
    pub pushes_filters: bool,
    pub pushes_limit: bool,
    pub pushes_aggregates: bool,
    pub session_init: Option<String>,
    /// What stands before each `SELECT`, such as a `WITH`.
    pub prepare_query: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Partitioning {
    Automatic,
    /// One condition for each split, in the database's SQL.
    Predicates(Vec<String>),
    Strides {
        column: String,
        lower: String,
        upper: String,
    },
}

/// The columns that an option lists, as in `id BIGINT, name STRING`.
pub fn fields(properties: &mut Properties, option: &str) -> Result<Vec<Field>> {
    match properties.take(option).filter(|text| !text.trim().is_empty()).map(|text| DataType::from_ddl(&text))
    {
        None => Ok(Vec::new()),
        Some(Ok(DataType::Struct(fields))) => Ok(fields),
        Some(Ok(_)) => Err(invalid(format!("{option} has to list columns with their types"))),
        Some(Err(error)) => {
            Err(invalid(format!("{option} has to list columns with Spark's types: {}", error.message)))
        }
    }
}

impl ReadOptions {
    pub fn parse(
        properties: &mut Properties,
        num_partitions: Option<u64>,
        settings: &BTreeMap<String, String>,
    ) -> Result<Self> {
        let setting = |key: &str| settings.get(key).map(|value| value.trim().to_lowercase());
        let strides = ["partitionColumn", "lowerBound", "upperBound"].map(|name| properties.take(name));
        let partitioning = match (properties.take(PREDICATES), strides, num_partitions) {
            (None, [None, None, None], _) => Partitioning::Automatic,
            (Some(json), [None, None, None], _) => {
                Partitioning::Predicates(serde_json::from_str(&json).map_err(other)?)
            }
            (None, [Some(column), Some(lower), Some(upper)], Some(_)) => {
                Partitioning::Strides { column, lower, upper }
            }
            _ => {
                return Err(invalid(
                    "partitionColumn, lowerBound, upperBound and numPartitions go together, and not with predicates; without \
                     any of them a large table of PostgreSQL is split by itself",
                ));
            }
        };
        let zero_date_is_null = match properties
            .take("zeroDateTimeBehavior")
            .map(|value| value.to_lowercase().replace('_', ""))
        {
            None => false,
            Some(value) if value == "exception" || value == "converttonull" => value != "exception",
            Some(value) => {
                return Err(unsupported(format!("zeroDateTimeBehavior={value}"), "use CONVERT_TO_NULL"));
            }
        };
        let prefers_ntz = setting("spark.sql.timestampType").is_some_and(|name| name == "timestamp_ntz");
        let is_on = |key: &str| setting(key).map(|value| value == "true");
        let types = TypeOptions {
            prefers_ntz: properties.flag("preferTimestampNTZ")?.unwrap_or(prefers_ntz),
            has_time_type: is_on("spark.sql.timeType.enabled").unwrap_or(false)
                && is_on("spark.sql.legacy.jdbc.timeMapping.enabled") != Some(true),
            tinyint_is_number: properties.flag("tinyInt1isBit")? == Some(false),
            zero_date_is_null,
        };
        Ok(Self {
            types,
            custom_schema: fields(properties, "customSchema")?,
            partitioning,
            pushes_filters: properties.flag("pushDownPredicate")?.unwrap_or(true),
            pushes_limit: properties.flag("pushDownLimit")?.unwrap_or(true),
            pushes_aggregates: properties.flag("pushDownAggregate")?.unwrap_or(true),
            session_init: properties.take("sessionInitStatement"),
            prepare_query: properties.take("prepareQuery").map(|prefix| prefix + "\n").unwrap_or_default(),
        })
    }
}
