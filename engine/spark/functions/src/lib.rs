//! Spark's functions, casts and operators, with Spark's meaning, as expressions that executors know by name.
//!
//! Every entry takes values with their types ([`Typed`]) and gives one; what does not fit is a [`Condition`] as Spark names it.

mod aggregates;
mod binary;
mod build;
mod call;
mod cast;
mod coerce;
mod collations;
mod conform;
mod documents;
mod error;
pub mod formats;
mod generators;
mod java_regex;
pub mod json;
mod kernels;
mod keys;
mod lambdas;
mod literal;
mod lookup;
mod operators;
mod origins;
mod repeats;
mod shared_json_parse;
mod signature;
mod table;
mod text;
pub mod time;
mod types;
mod udf;
mod variant;
mod wire;

pub use aggregates::frame_summary::inside_window;
pub use aggregates::gathered::{added_in_order, observes_order, with_row_order};
pub use aggregates::large_groups::{GroupWindows, pivot_cells, with_ranked_values, with_sketches};
pub use binary::avro::avro_type;
pub use build::{
    Position, arrays_zip, evaluate, extract, field, is_cast, is_session_window, known_value, seed_position,
    update_field, with_sessions,
};
pub use cast::{cast, written_cast};
pub use coerce::{common_type, common_type_by_position, is_floating, is_integral, is_number};
pub use collations::{collation_key, collation_refused, without_collation};
pub use conform::conform;
pub use documents::infer::{RAW_FIELDS, json_fields, merge_raw_fields};
pub use documents::json::RAW_ELEMENTS;
pub use documents::messages::{
    Encoding, Hint, MessageDecoder, MessageLayout, RegistrySchemas, SEVERAL_DOCUMENTS, message_columns,
    message_documents, message_fields, schema_id,
};
pub use documents::records::{RecordCodec, RecordFormat, XmlSchema};
pub use documents::xml_file::{XmlFile, XmlPart};
pub use keys::{equality_key, needs_equality_key, sort_key};
pub use lambdas::captures::with_list_views;
pub use lambdas::{higher_order, lambda_parameters, lambda_variable};
pub use literal::literal;
pub use lookup::{check_not_refused, defaults, helper};
pub use origins::{SEND_ORIGINS, set_origin};
pub use shared_json_parse::SharedJsonParse;
pub use text::hive::hive_strings;
pub use text::number as number_text;
pub use text::printable::printable;
pub use types::{arrow_type, spark_type};
pub use udf::{own_arguments, own_call};
pub use wire::wire_type;

use aggregates::Aggregation;
use datafusion::logical_expr::expr::Sort;
use datafusion::logical_expr::registry::FunctionRegistry;
use datafusion::logical_expr::{AggregateUDF, Expr, HigherOrderUDF, ScalarUDF, WindowFrame};
use firesteel_spark_tree::{Condition, DataType, SqlConf};
use std::sync::Arc;

/// An expression of DataFusion's, and what Spark says of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Typed {
    pub expr: Expr,
    pub data_type: DataType,
    pub nullable: bool,
}

/// What functions need to know of a session's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    /// `spark.sql.ansi.enabled`
    pub ansi: bool,
    /// `spark.sql.session.timeZone`
    pub time_zone: String,
    /// `spark.sql.caseSensitive`
    pub case_sensitive: bool,
    /// `spark.sql.mapKeyDedupPolicy` is `LAST_WIN`.
    pub last_key_wins: bool,
    /// The start of the query in microseconds since 1970: `current_timestamp()` is the same everywhere in it.
    pub now: i64,
    pub user: String,
    pub catalog: String,
    pub database: String,
    /// All settings, for those that few functions read.
    pub conf: SqlConf,
}

impl Session {
    pub fn new(conf: SqlConf) -> Self {
        Self {
            ansi: conf.flag("spark.sql.ansi.enabled", true),
            time_zone: conf.get("spark.sql.session.timeZone").unwrap_or("UTC").to_owned(),
            case_sensitive: conf.flag("spark.sql.caseSensitive", false),
            last_key_wins: conf.is("spark.sql.mapKeyDedupPolicy", "LAST_WIN"),
            now: 0,
            user: String::new(),
            catalog: conf.get("spark.sql.defaultCatalog").unwrap_or("spark_catalog").to_owned(),
            database: "default".to_owned(),
            conf,
        }
    }
}

impl Default for Session {
    fn default() -> Self {
        Self::new(SqlConf::default())
    }
}

/// What a name stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// [`scalar`]; with lambdas among its arguments [`higher_order`].
    Scalar,
    /// [`aggregate`], and [`window`] with `OVER`.
    Aggregate,
    /// [`window`] only.
    Window,
    /// [`generator`]
    Generator,
}

/// One key of an order, `WITHIN GROUP (ORDER BY …)` among them.
#[derive(Debug, Clone, PartialEq)]
pub struct Order {
    pub value: Typed,
    pub descending: bool,
    pub nulls_first: bool,
}

/// `OVER (…)`. Without a frame: all rows up to the current one and its peers where there is an order, else all rows.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Over {
    pub partition_by: Vec<Expr>,
    pub order_by: Vec<Sort>,
    pub frame: Option<WindowFrame>,
    /// Of the function before it: `percentile_cont(0.5) WITHIN GROUP (…) OVER (…)`.
    pub within_group: Vec<Order>,
    /// The times at which each row's RANGE begins and ends, where the session's zone decides how long a day is.
    pub zoned_bounds: Option<[Expr; 2]>,
}

/// An argument of a function that takes lambdas.
#[derive(Debug, Clone, PartialEq)]
pub enum Argument {
    Value(Typed),
    /// Names as they stand in `body`, where each is an `Expr::LambdaVariable` of the type that [`lambda_parameters`] gave.
    Lambda {
        parameters: Vec<String>,
        body: Typed,
    },
}

/// A function that gives several rows: `Unnest` of `rows`, then its columns.
#[derive(Debug, Clone, PartialEq)]
pub struct Generated {
    /// An array with one element for each row.
    pub rows: Typed,
    /// Name, type and nullability of what comes out. With `of_fields` they are the fields of a struct, in this order; else there is one,
    /// the element itself.
    pub columns: Vec<(String, DataType, bool)>,
    pub of_fields: bool,
    /// An empty or missing array gives one row of NULLs.
    pub outer: bool,
}

/// What `name` (in any case) is; nothing if Spark has no such function, or we do not.
pub fn kind(name: &str) -> Option<Kind> {
    let name = name.to_lowercase();
    let known = [
        (table::has(&name) || lambdas::has(&name), Kind::Scalar),
        (aggregates::has(&name), Kind::Aggregate),
        (aggregates::has_window(&name), Kind::Window),
        (generators::has(&name), Kind::Generator),
    ];
    known.into_iter().find(|(known, _)| *known).map(|(_, kind)| kind)
}

/// A function or operator (`+`, `==`, `in`, `when`, `upper`) over values.
pub fn scalar(name: &str, arguments: Vec<Typed>, session: &Session) -> Result<Typed, Condition> {
    let name = &name.to_lowercase();
    if collations::has_collation(&arguments) || arguments.iter().any(collations::is_explicit) {
        return collations::call(name, arguments, session);
    }
    repeats::once_each(arguments, &|arguments| table::scalar(name, arguments, session))
}

/// An aggregate. It may be an expression *over* aggregate functions: who builds the plan collects those in it (`find_aggregate_exprs`).
pub fn aggregate(
    name: &str,
    arguments: Vec<Typed>,
    distinct: bool,
    filter: Option<Typed>,
    order: Vec<Order>,
    ignore_nulls: Option<bool>,
    session: &Session,
) -> Result<Typed, Condition> {
    collations::over_rows(&name.to_lowercase(), arguments, distinct, |name, arguments| {
        let over = None;
        aggregates::aggregate(Aggregation {
            name,
            arguments,
            distinct,
            filter,
            order,
            ignore_nulls,
            over,
            session,
        })
    })
}

/// A window function, or an aggregate, `OVER` something. It may be an expression over window functions (`find_window_exprs`).
pub fn window(
    name: &str,
    arguments: Vec<Typed>,
    distinct: bool,
    filter: Option<Typed>,
    ignore_nulls: Option<bool>,
    over: Over,
    session: &Session,
) -> Result<Typed, Condition> {
    collations::over_rows(&name.to_lowercase(), arguments, distinct, |name, arguments| {
        if aggregates::has_window(name) {
            return aggregates::window(name, arguments, ignore_nulls, &over, session);
        }
        let (order, over) = (over.within_group.clone(), Some(over));
        aggregates::aggregate(Aggregation {
            name,
            arguments,
            distinct,
            filter,
            order,
            ignore_nulls,
            over,
            session,
        })
    })
}

/// `explode`, `posexplode`, `inline`, `stack`, `json_tuple` and their `_outer` kin.
pub fn generator(name: &str, arguments: Vec<Typed>, session: &Session) -> Result<Generated, Condition> {
    if collations::has_collation(&arguments) {
        return Err(collation_refused(&format!("`{name}`")));
    }
    generators::generator(&name.to_lowercase(), arguments, session)
}

/// The text that `show()` prints for a value, `NULL` included.
pub fn shown(value: Typed, session: &Session) -> Result<Typed, Condition> {
    let value = cast::for_text(without_collation(value), session)?;
    let units = text::interval_units(&value.data_type);
    let units =
        Typed { expr: datafusion::logical_expr::lit(units), data_type: DataType::String, nullable: false };
    table::call("shown", vec![value, units], (DataType::String, false), session)
}

/// All functions of ours, which executors have to know by name.
pub fn registry() -> Vec<Arc<ScalarUDF>> {
    [table::functions(), keys::FUNCTIONS.to_vec(), collations::functions().collect()].concat()
}

pub fn aggregate_registry() -> Vec<Arc<AggregateUDF>> {
    aggregates::functions()
}

pub fn window_registry() -> Vec<Arc<datafusion::logical_expr::WindowUDF>> {
    aggregates::zoned_frames::functions().collect()
}

pub fn higher_order_registry() -> Vec<Arc<HigherOrderUDF>> {
    lambdas::functions()
}

/// Makes all of them known to a session or an executor.
pub fn register(to: &mut dyn FunctionRegistry) -> datafusion::error::Result<()> {
    for function in registry() {
        to.register_udf(function)?;
    }
    for function in aggregate_registry() {
        to.register_udaf(function)?;
    }
    for function in window_registry() {
        to.register_udwf(function)?;
    }
    for function in higher_order_registry() {
        to.register_higher_order_function(function)?;
    }
    Ok(())
}

/// The names of all functions, sorted.
pub fn names() -> std::collections::BTreeSet<&'static str> {
    let others = aggregates::names().chain(lambdas::names()).chain(generators::NAMES.iter().copied());
    lookup::names().chain(others).filter(|name| !name.ends_with("_of")).collect()
}

pub fn is_time_zone(name: &str) -> bool {
    time::zone::Zone::find(name).is_some()
}

/// There is no such function; names the nearest.
pub fn unresolved(name: &str) -> Condition {
    let nearest = firesteel_common::nearest(name, names().into_iter());
    let hint = nearest.map_or_else(String::new, |nearest| format!(". Did you mean `{nearest}`?"));
    Condition::new("UNRESOLVED_ROUTINE", "42883", format!("there is no function `{name}`{hint}"))
        .with("routineName", format!("`{name}`"))
        .with("searchPath", "[`system`.`builtin`, `system`.`session`, `spark_catalog`.`default`]")
}
