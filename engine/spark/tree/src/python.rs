//! A user's function in Python, as PySpark has pickled it. One for a JVM takes the same way through plans.

use crate::DataType;
use std::fmt;
use std::sync::Arc;

#[derive(Clone, PartialEq)]
pub struct PythonFunction {
    pub name: String,
    /// How it is called: PySpark's `PythonEvalType`, or one of ours below.
    pub eval_type: i32,
    pub command: Arc<[u8]>,
    /// `None` for a table function, whose `analyze` says it.
    pub returns: Option<DataType>,
    pub is_deterministic: bool,
    /// `3.12`: a pickled function runs in no other.
    pub python_version: String,
    /// JSON that only Python reads: a data source's options, what `analyze` has found.
    pub notes: String,
    /// With this, `command` is a serialized `UdfPacket`, and Python's fields are empty.
    pub jvm: Option<JvmFunction>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct JvmFunction {
    pub call: JvmCall,
    /// The types of its input encoders, of which a Java UDF has none. A struct without fields is any `Row`.
    pub inputs: Vec<DataType>,
    pub nullable: bool,
    /// Its arguments are the columns of one object of a Dataset.
    pub is_typed: bool,
    /// Of `registerJavaFunction`, in place of a command.
    pub class_name: Option<String>,
}

/// `engine/jvm/firesteel/worker/Call.java` knows these names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JvmCall {
    Scalar,
    Aggregate,
    MapPartitions,
    Reduce,
    MapGroups,
    Cogroup,
}

/// What a function takes and gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PythonKind {
    /// A value for each row.
    Scalar,
    /// The same, by a generator that sees all batches of a partition.
    Iterator,
    Aggregate,
    /// Rows for a partition or for a group.
    Map,
    /// Rows for each row.
    Table,
}

impl PythonFunction {
    /// A table function that takes and gives Arrow.
    pub const ARROW_TABLE: i32 = 302;
    pub const ANALYZE: i32 = 900;
    pub const SOURCE_SCHEMA: i32 = 910;
    pub const SOURCE_PARTITIONS: i32 = 911;
    pub const SOURCE_READ: i32 = 912;
    pub const SOURCE_WRITER: i32 = 913;
    pub const SOURCE_WRITE: i32 = 914;
    pub const SOURCE_COMMIT: i32 = 915;
    pub const STREAM_CALL: i32 = 916;
    pub const STREAM_PARTITIONS: i32 = 917;

    /// `None` for functions with state, which belong to streams.
    pub fn kind(&self) -> Option<PythonKind> {
        if let Some(jvm) = &self.jvm {
            return Some(match jvm.call {
                JvmCall::Scalar => PythonKind::Scalar,
                JvmCall::Aggregate => PythonKind::Aggregate,
                _ => PythonKind::Map,
            });
        }

        Some(match self.eval_type {
            100 | 101 | 200 | 250 => PythonKind::Scalar,
            204 | 251 => PythonKind::Iterator,
            202 | 217 | 252 | 254 => PythonKind::Aggregate,
            201 | 205..=207 | 209 | 210 | 215 | 216 | Self::ANALYZE..=Self::STREAM_PARTITIONS => {
                PythonKind::Map
            }
            300..=Self::ARROW_TABLE => PythonKind::Table,
            _ => return None,
        })
    }
}

/// A closure may hold secrets, and megabytes.
impl fmt::Debug for PythonFunction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PythonFunction").field(&self.name).finish()
    }
}
