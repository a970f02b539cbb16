//! Functions by their names, from the [table](crate::table).

use crate::signature::Signature;
use crate::table::{Does, Entry, HELPERS, OWN, REFUSED, SKETCHES, TABLE};
use crate::udf::Udf;
use crate::{Session, Typed, udf};
use datafusion::logical_expr::ScalarUDF;
use firesteel_expressions::Infallible;
use firesteel_spark_tree::Condition;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

type Built = Result<Typed, Condition>;

struct Known {
    /// By every name.
    entries: HashMap<&'static str, (&'static Entry, Signature)>,
    helpers: HashMap<&'static str, (&'static Entry, Signature)>,
}

/// By the name that executors know, without `spark_`. Apart from [`KNOWN`], which an executor's first task would wait for in vain.
static FUNCTIONS: LazyLock<HashMap<&'static str, Arc<ScalarUDF>>> = LazyLock::new(|| {
    let listed = TABLE.iter().chain(SKETCHES).chain(HELPERS).filter_map(|entry| {
        let first = entry.names.split(' ').next().unwrap_or_default();
        match entry.does {
            Does::Rows(kernel) => Some((first, kernel, false)),
            Does::Chance(kernel) => Some((first, kernel, true)),
            Does::Build(_) | Does::Operator(_) => None,
        }
    });
    let all = OWN.iter().map(|(name, kernel)| (*name, *kernel, false)).chain(listed);
    let function = |(name, kernel, volatile)| {
        let function = ScalarUDF::from(Udf::new(name, kernel, volatile));
        (name, Arc::new(if INFALLIBLE.contains(&name) { Infallible(function).into() } else { function }))
    };
    all.map(function).collect()
});

/// The kernels that have an answer for all arguments, and are cheap: a filter evaluates what cannot fail first, and may do so twice.
const INFALLIBLE: [&str; 14] = [
    "btrim",
    "char_length",
    "concat",
    "contains",
    "endswith",
    "field",
    "isnan",
    "left",
    "long_as_decimal",
    "right",
    "startswith",
    "substring",
    "trim_end",
    "trim_start",
];

static KNOWN: LazyLock<Known> = LazyLock::new(|| {
    let mut known = Known { entries: HashMap::new(), helpers: HashMap::new() };
    for (entry, is_helper) in TABLE
        .iter()
        .chain(SKETCHES)
        .map(|entry| (entry, false))
        .chain(HELPERS.iter().map(|entry| (entry, true)))
    {
        let signature = Signature::parse(entry.signature);
        for name in entry.names.split(' ') {
            let names = if is_helper { &mut known.helpers } else { &mut known.entries };
            names.insert(name, (entry, signature.clone()));
        }
    }
    known
});

/// Whether there is a scalar function of this name, in lower case.
pub(crate) fn has(name: &str) -> bool {
    KNOWN.entries.contains_key(name) || is_refused(name)
}

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    KNOWN.entries.keys().copied()
}

/// The texts of the arguments that a call with so many leaves to their defaults.
pub fn defaults(name: &str, given: usize) -> Vec<String> {
    KNOWN.entries.get(name).map_or_else(Vec::new, |(_, signature)| signature.defaults(given))
}

fn is_refused(name: &str) -> bool {
    REFUSED.iter().any(|start| name.starts_with(start))
}

/// Fails for a function of Spark's that is missing here. `name` is in lower case.
pub fn check_not_refused(name: &str) -> Result<(), Condition> {
    match is_refused(name) && !KNOWN.entries.contains_key(name) {
        true => Err(Condition::unsupported(format!("the function `{name}`"))),
        false => Ok(()),
    }
}

pub(crate) fn functions() -> Vec<Arc<ScalarUDF>> {
    FUNCTIONS.values().cloned().collect()
}

/// A function that executors know as `spark_NAME`.
pub(crate) fn own(name: &str) -> Result<Arc<ScalarUDF>, Condition> {
    FUNCTIONS.get(name).cloned().ok_or_else(|| crate::unresolved(name))
}

/// A call by the name that a user wrote, in lower case.
pub(crate) fn scalar(name: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    check_not_refused(name)?;
    let found = KNOWN.entries.get(name);
    if found.is_none() && crate::lambdas::has(name) {
        return crate::higher_order(
            name,
            arguments.into_iter().map(crate::Argument::Value).collect(),
            session,
        );
    }
    run(name, found, arguments, session)
}

/// A function that users cannot name.
pub fn helper(name: &str, arguments: Vec<Typed>, session: &Session) -> Built {
    let arguments = arguments.into_iter().map(crate::without_collation).collect();
    run(name, KNOWN.helpers.get(name).or(KNOWN.entries.get(name)), arguments, session)
}

fn run(
    name: &str,
    found: Option<&(&'static Entry, Signature)>,
    arguments: Vec<Typed>,
    session: &Session,
) -> Built {
    let (entry, signature) = found.ok_or_else(|| crate::unresolved(name))?;
    match entry.does {
        Does::Operator(build) => build(arguments, session),
        Does::Build(build) => build(signature.bind(name, arguments, session)?, session),
        Does::Rows(_) | Does::Chance(_) => {
            let first = entry.names.split(' ').next().unwrap_or_default();
            let bound = signature.bind(name, arguments, session)?;
            udf::call(own(first)?, bound.arguments, bound.data_type, bound.nullable, session)
        }
    }
}

/// One of ours over arguments that are as it wants them.
pub(crate) fn call(
    name: &str,
    arguments: Vec<Typed>,
    like: (firesteel_spark_tree::DataType, bool),
    session: &Session,
) -> Built {
    udf::call(own(name)?, arguments, like.0, like.1, session)
}
