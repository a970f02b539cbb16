//! What a plan asks of Python. Columns are known by their names in the plan, which are unique.

use crate::exec::PythonExec;
use arrow::datatypes::{Field, FieldRef};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::PlansItself;
use firesteel_spark_functions::arrow_type;
use firesteel_spark_tree::DataType;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

/// A pickle with an accumulator names this function of `firesteel/rdd/accumulators.py`.
const PYTHON_ACCUMULATOR: &[u8] = b"accumulator_in_function";
/// `firesteel/function_state.py` puts this behind the pickle of a function that may remember rows.
const KEEPS_STATE: &[u8] = b"firesteel.keeps_state";
/// Java's serialization names each superclass of an object.
const JVM_ACCUMULATOR: &[u8] = b"org.apache.spark.util.AccumulatorV2";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Language {
    #[default]
    Python,
    Jvm,
}

/// What a function finds around it. Names of parcels are those on the executors' shelves.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Environment {
    #[serde(default)]
    pub language: Language,
    /// The parcels with our classes and Spark's client, for a JVM.
    #[serde(default)]
    pub class_path: Vec<String>,
    /// Tried in this order, before the worker's own. A relative one is in an archive.
    pub interpreters: Vec<PathBuf>,
    /// The script's PySpark: its version, and its parcel.
    pub pyspark: Option<(String, String)>,
    /// The parcel of each name that `SparkFiles.get` knows.
    pub files: BTreeMap<String, String>,
    /// Those of the files that are packages.
    pub includes: Vec<String>,
    /// Where the script finds its own modules. They count where an executor sees them.
    pub paths: Vec<PathBuf>,
    pub directory: Option<PathBuf>,
    pub variables: BTreeMap<String, String>,
    /// The settings that PySpark's conversions read.
    pub settings: BTreeMap<String, String>,
    /// What `TaskContext.getLocalProperty` answers, as the script has encoded it.
    pub properties: String,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Column {
    pub id: String,
    /// What the function calls it.
    pub name: String,
    #[serde(serialize_with = "to_json", deserialize_with = "from_json")]
    pub data_type: DataType,
    pub nullable: bool,
    /// A JSON object.
    pub metadata: Option<String>,
}

fn to_json<S: Serializer>(data_type: &DataType, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&data_type.json())
}

fn from_json<'de, D: Deserializer<'de>>(from: D) -> Result<DataType, D::Error> {
    DataType::from_json(&String::deserialize(from)?).map_err(serde::de::Error::custom)
}

/// How rows go in and out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Flow {
    /// Each batch is answered at once, with as many rows. It takes a process only for a round of some batches.
    Batches,
    /// Each row gets an answer, sooner or later.
    Rows,
    /// Other rows come out, with the keys of their group behind them.
    Groups,
}

/// Which rows have to be in one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Meeting {
    None,
    All,
    By(Vec<String>),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Sorted {
    pub id: String,
    pub descending: bool,
    pub nulls_first: bool,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Work {
    pub name: String,
    #[serde(skip)]
    pub command: Arc<[u8]>,
    pub python_version: String,
    /// How the function is called, for `firesteel/worker/task.py`.
    pub call: serde_json::Value,
    pub environment: Environment,
    pub sends: Vec<Column>,
    pub makes: Vec<Column>,
    pub flow: Flow,
    pub meeting: Meeting,
    /// Begins with the keys.
    pub order: Vec<Sorted>,
    /// The function is called anew when one of them changes. Without any, a partition is one group.
    pub keys: Vec<Column>,
    /// The only key is the number of the script's partition.
    pub key_is_partition: bool,
    /// Whether rows that a later step drops may as well be dropped before.
    pub is_pure: bool,
    /// A scalar function that its author has marked with `asNondeterministic`.
    pub is_nondeterministic: bool,
    /// Conditions on these columns stay above it, although it is pure.
    pub held_columns: Vec<String>,
    /// A row with NULL in this column is not sent. It only makes sure that its partition gets a call.
    pub row_number: Option<String>,
}

impl Work {
    /// Whether it may remember rows, so that each of the script's partitions needs one copy of it to itself.
    pub fn keeps_state(&self) -> bool {
        self.is_nondeterministic || self.command.ends_with(KEEPS_STATE)
    }

    pub(crate) fn made(&self) -> Vec<FieldRef> {
        let keys = self.keys.iter().filter(|_| self.flow == Flow::Groups);
        let field =
            |column: &Column, name: &str| Field::new(name, arrow_type(&column.data_type), true).into();
        let own = self.makes.iter().map(|column| field(column, &column.id));
        own.chain(keys.map(|key| field(key, &key.name))).collect()
    }
}

impl fmt::Debug for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Work").field(&self.name).finish()
    }
}

impl PlansItself for Work {
    fn name(&self) -> &str {
        "Python"
    }

    fn reads(&self) -> Vec<String> {
        let met = if let Meeting::By(ids) = &self.meeting { ids.as_slice() } else { &[] };
        let columns = self.sends.iter().chain(&self.keys).map(|column| &column.id);
        columns.chain(self.order.iter().map(|key| &key.id)).chain(met).cloned().collect()
    }

    fn makes(&self) -> Vec<FieldRef> {
        self.made()
    }

    fn keeps_rows(&self) -> bool {
        self.flow != Flow::Groups
    }

    fn lets_filter_pass(&self, column: &str) -> bool {
        self.is_pure && !self.held_columns.iter().any(|held| held == column)
    }

    fn lets_safe_filter_pass(&self) -> bool {
        self.is_pure && !self.held_columns.is_empty() && !self.has_accumulators()
    }

    fn lets_limit_pass(&self) -> bool {
        self.is_pure
    }

    fn is_needless_unread(&self) -> bool {
        self.keeps_rows()
    }

    fn is_narrow(&self) -> bool {
        self.meeting == Meeting::None && self.order.is_empty()
    }

    fn has_accumulators(&self) -> bool {
        let name = match self.environment.language {
            Language::Python => PYTHON_ACCUMULATOR,
            Language::Jvm => JVM_ACCUMULATOR,
        };
        memchr::memmem::find(&self.command, name).is_some()
    }

    fn operator(&self, input: Arc<dyn ExecutionPlan>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(PythonExec::new(input, Arc::new(self.clone()))?))
    }
}
