//! What a user of Spark said, before any name in it is looked up.
//!
//! A client's messages and a text in Spark's SQL become this tree; the crate `plans` turns it into what the engine runs. Whoever adds a
//! way to ask adds a way to this tree, and nothing behind it changes.

mod catalog_command;
mod expression;
mod lake;
mod literal;
mod opaque;
mod origin;
mod procedural;
mod python;
mod relation;
mod statement;

pub use catalog_command::CatalogCommand;
pub use expression::{
    CastMode, Expression, Frame, FrameBound, FrameUnit, SortOrder, SubqueryKind, TableArgument,
};
pub use firesteel_types::{
    Collation, Condition, DataType, Field, Generation, Identity, IntervalUnit, Options, PartitionTransform,
    SPARK_VERSION, SqlConf, UserDefined, quote_text, quoted_if_needed, syntax, tokens,
};
pub use firesteel_types::{hive_text, options};
pub use lake::{
    CloneSource, ColumnAssignment, LakeStatement, Merge, MergeAction, MergeClause, RowChange, TIME_TRAVEL,
    TIMESTAMP_EXPRESSION, TableMaintenance,
};
pub use literal::Literal;
pub use opaque::Opaque;
pub use origin::Origin;
pub use procedural::{
    Catch, Compound, DeferredStatement, ExecuteImmediate, FunctionDefinition, Handler, LoopKind, ScriptStep,
    VariableStatement,
};
pub use python::{JvmCall, JvmFunction, PythonFunction, PythonKind};
pub use relation::{
    AsOfDirection, AsOfJoin, CommonTable, Generator, GroupKind, JoinCondition, JoinKind, Node, Pivot,
    Relation, Sampling, SetOperator, Unpivot,
};
pub use statement::{
    Buckets, CLUSTER_BY, ColumnChange, ColumnPosition, InsertTarget, MetadataChange, NewColumn, SaveMode,
    Statement, TableChange, TableDefinition, ViewDefinition, Write, WriteTarget,
};
