//! Messages become the tree.
//!
//! A child is read when its parent has been: a message of any depth decodes without recursion, and how deep a query may be is decided here.

mod catalog;
mod data_type;
mod delta;
mod expression;
mod graph;
mod jvm;
mod literal;
mod ml;
mod python;
mod relation;
mod sources;
mod statement;
mod stream;
mod zip;

pub use data_type::{schema_to_wire, to_wire, tree_type};
pub use delta::delta_command;
pub use firesteel_spark_session::errors::invalid_plan as invalid;
pub use ml::ml_literal;
pub use python::{python_data_source, python_function, python_table_function};
pub use relation::{plan_id, relation_id};
pub use stream::{pickled_function, write_stream};

use crate::protocol as wire;
use firesteel_spark_session::errors::{DEPTH_MAX, too_deep};
use firesteel_spark_session::ml::MlObjects;
use firesteel_spark_tree::{Condition, Origin, Relation, SqlConf, Statement};
use prost::Message;
use prost::bytes::Bytes;

/// What a query may name that came before it.
pub trait SessionInputs {
    /// The bytes of an artifact, by their hash.
    fn artifact(&self, hash: &str) -> Option<Vec<u8>>;

    /// The tree of a bound DataFrame.
    fn tree_of(&self, id: &str) -> Option<std::sync::Arc<Relation>>;

    fn ml_objects(&self) -> &MlObjects;

    /// The settings as they are now.
    fn conf(&self) -> SqlConf;
}

/// Reads one plan.
pub struct Reader<'a> {
    session: &'a dyn SessionInputs,
    conf: SqlConf,
    depth: usize,
    /// Relations that are named by their number: subqueries.
    references: Vec<(i64, Bytes)>,
    /// The script's line that the query was made in, as far as it is known.
    pub call_site: Option<String>,
    /// The last text of SQL that was read, for the place of a fault in it.
    pub last_sql: String,
}

/// What a plan is: rows that are wanted, or something to do.
#[derive(Debug, Clone, PartialEq)]
pub enum Plan {
    Rows(Relation),
    Command(Box<wire::command::CommandType>),
    /// A change of a Delta table, which its client sends as a relation. It runs when it is executed, never when it is analysed.
    Change(Box<Statement>),
}

impl<'a> Reader<'a> {
    pub fn new(session: &'a dyn SessionInputs) -> Self {
        Self {
            session,
            conf: session.conf(),
            depth: 0,
            references: Vec::new(),
            call_site: None,
            last_sql: String::new(),
        }
    }

    pub fn plan(&mut self, plan: Option<wire::Plan>) -> Result<Plan, Condition> {
        use wire::plan::OpType;
        match plan.and_then(|plan| plan.op_type).ok_or_else(|| missing("Plan.op_type"))? {
            OpType::Root(relation) => {
                if let Some(wire::relation::RelType::Extension(extension)) =
                    decode::<wire::Relation>(&relation, "Relation")?.rel_type
                    && !graph::is_graph_call(&extension)
                    && let change @ Statement::Lake(_) = self.delta_relation(&extension)?
                {
                    return Ok(Plan::Change(Box::new(change)));
                }
                Ok(Plan::Rows(self.relation(&relation)?))
            }
            OpType::Command(command) => {
                let command = command.command_type.ok_or_else(|| missing("Command.command_type"))?;
                Ok(Plan::Command(Box::new(command)))
            }
            OpType::CompressedOperation(_) => Err(Condition::unsupported("a compressed plan")),
        }
    }

    /// A query, where a command is no answer.
    pub fn query(&mut self, plan: Option<wire::Plan>) -> Result<Relation, Condition> {
        match self.plan(plan)? {
            Plan::Rows(relation) => Ok(relation),
            Plan::Command(_) | Plan::Change(_) => {
                Err(invalid("a relation was expected, and this is a command"))
            }
        }
    }

    /// One level down: for each relation and each expression.
    fn deeper<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T, Condition>) -> Result<T, Condition> {
        if self.depth == DEPTH_MAX {
            return Err(too_deep());
        }
        self.depth += 1;
        let value = read(self);
        self.depth -= 1;
        value
    }

    fn origin(&mut self, origin: Option<&wire::Origin>) -> Origin {
        let Some(wire::origin::Function::PythonOrigin(python)) =
            origin.and_then(|origin| origin.function.as_ref())
        else {
            return Origin::UNKNOWN;
        };
        if self.call_site.is_none() {
            self.call_site = Some(python.call_site.clone()).filter(|site| !site.is_empty());
        }
        Origin::of_call_site(&python.call_site)
    }
}

/// Decodes a child. Without bytes there was none.
fn decode<M: Message + Default>(bytes: &Bytes, what: &str) -> Result<M, Condition> {
    if bytes.is_empty() {
        return Err(missing(what));
    }
    M::decode(bytes.clone()).map_err(|error| invalid(format!("{what}: {error}")))
}

fn missing(what: &str) -> Condition {
    Condition::new(
        "CONNECT_INVALID_PLAN.INVALID_ONE_OF_FIELD_NOT_SET",
        "56K00",
        format!("{what} is missing in the plan"),
    )
    .with("fullName", format!("spark.connect.{what}"))
    .with("name", what.rsplit('.').next().unwrap_or(what))
}

/// Options are compared without case.
pub fn options<'o>(
    options: impl IntoIterator<Item = (&'o String, &'o String)>,
) -> firesteel_spark_tree::Options {
    firesteel_spark_tree::options::from_pairs(
        options.into_iter().map(|(key, value)| (key.clone(), value.clone())),
    )
}

/// Spark refuses a path that is both an argument and an option. One of them would go unread, or unwritten.
pub fn check_one_path(
    paths: &[String],
    options: &firesteel_spark_tree::Options,
    condition: &str,
) -> Result<(), Condition> {
    let is_named =
        |option: &str| paths.iter().any(|path| path.trim_end_matches('/') == option.trim_end_matches('/'));
    let other =
        ["path", "paths"].into_iter().find(|key| options.get(*key).is_some_and(|option| !is_named(option)));

    match other.filter(|_| !paths.is_empty()) {
        Some(key) => {
            let message =
                format!("the call has a path, and the option `{key}` names another; leave one of them out");
            Err(Condition::new(condition, "42000", message))
        }
        None => Ok(()),
    }
}

/// Counts that the protocol has as signed numbers.
fn count(value: i32, what: &str) -> Result<u32, Condition> {
    u32::try_from(value).map_err(|_| {
        Condition::new(
            "INVALID_PARAMETER_VALUE.INTEGER",
            "22023",
            format!("{what} cannot be {value}: it counts something"),
        )
        .with("parameter", what)
        .with("invalidValue", value.to_string())
    })
}

/// One statement of SQL, with the values that came with it.
fn sql(reader: &mut Reader<'_>, text: &wire::Sql) -> Result<Statement, Condition> {
    use firesteel_spark_tree::Expression;
    let constant = |value: &wire::expression::Literal| literal::tree_literal(value).map(Expression::Literal);
    let mut arguments = firesteel_spark_sql::Arguments::from(reader.conf.clone());
    // Clients before 4.0 send constants.
    for (name, value) in &text.args {
        arguments.named.insert(name.clone(), constant(value)?);
    }
    for (name, value) in &text.named_arguments {
        arguments.named.insert(name.clone(), reader.expression(value)?);
    }
    arguments.positional = text.pos_args.iter().map(constant).collect::<Result<_, _>>()?;
    arguments.positional.extend(reader.expressions(&text.pos_arguments)?);
    reader.last_sql = firesteel_spark_sql::substituted(&text.query, reader.conf.all())?;
    firesteel_spark_sql::parse_statement_with(&reader.last_sql, &arguments)
}
