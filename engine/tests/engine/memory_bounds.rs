//! Each operator and aggregate that a plan can have declares the bound of its memory in `memory_bounds.txt`.

use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use arrow::compute::cast;
use datafusion::execution::{FunctionRegistry, SessionStateBuilder};
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::prelude::{SessionConfig, SessionContext, col};
use datafusion_proto::physical_plan::AsExecutionPlan;
use datafusion_proto::protobuf::PhysicalPlanNode;
use firesteel_runtime::session::with_extensions;
use firesteel_spark_functions::{self as functions, Kind};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

const BOUNDS: [&str; 5] = ["fixed", "sketch", "spills", "must fit", "not planned"];

/// The bound of each name of a kind.
fn declared(kind: &str) -> BTreeMap<String, &'static str> {
    let mut heading = Vec::new();
    let mut bounds = BTreeMap::new();
    for line in
        include_str!("memory_bounds.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        if !line.starts_with(' ') {
            heading = line.split(" | ").collect();
            assert!(BOUNDS.contains(&heading[1]), "{line}");
        } else if heading[0] == kind {
            bounds.extend(line.split_whitespace().map(|name| (name.to_owned(), heading[1])));
        }
    }
    bounds
}

fn assert_declared(kind: &str, names: BTreeSet<String>) {
    let declared: BTreeSet<_> = declared(kind).into_keys().collect();
    let [missing, unknown] = [&names - &declared, &declared - &names];
    assert!(
        missing.is_empty() && unknown.is_empty(),
        "memory_bounds.txt lacks {missing:?}, and has no use for {unknown:?}"
    );
}

fn add_operators(directory: &Path, names: &mut BTreeSet<String>) {
    for path in directory.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() && !path.ends_with("tests") {
            add_operators(&path, names);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let source = std::fs::read_to_string(path).unwrap();
            names.extend(source.split(" ExecutionPlan for ").skip(1).map(first_word));
        }
    }
}

fn first_word(text: &str) -> String {
    text.chars().take_while(char::is_ascii_alphanumeric).collect()
}

fn context() -> SessionContext {
    let builder = SessionStateBuilder::new()
        .with_default_features()
        .with_config(SessionConfig::new().with_target_partitions(1));
    let mut state = with_extensions(builder).build();
    functions::register(&mut state).unwrap();
    SessionContext::new_with_state(state)
}

#[test]
fn each_operator_declares_its_bound() {
    // An empty message under each field number names the operators that DataFusion can send to an executor.
    let sent = (1..200u16).filter_map(|field| {
        let key = field << 3 | 2;
        PhysicalPlanNode::try_decode(&[key as u8 | 0x80, (key >> 7) as u8, 0]).ok()?.physical_plan_type
    });
    let mut names = sent.map(|operator| first_word(&format!("{operator:?}"))).collect();

    add_operators(Path::new(env!("CARGO_MANIFEST_DIR")), &mut names);
    assert_declared("operator", names);
}

#[test]
fn each_aggregate_declares_its_bound() {
    let state = context().state();
    let of_engine = state
        .aggregate_functions()
        .values()
        .map(|function| function.name().trim_start_matches("spark_").to_owned());
    let of_spark =
        functions::names().into_iter().filter(|name| functions::kind(name) == Some(Kind::Aggregate));
    assert_declared("aggregate", of_engine.chain(of_spark.map(str::to_owned)).collect());
}

/// The size of a state after a few distinct numbers, and after many. `None` unless there is such an aggregate of numbers.
async fn state_bytes(context: &SessionContext, name: &str, arguments: usize) -> Option<[usize; 2]> {
    let numbers: ArrayRef = Arc::new(Int64Array::from_iter_values(0..9));
    let rows = context.read_batch(RecordBatch::try_from_iter([("n", numbers)]).unwrap()).unwrap();
    let call = context.udaf(name).ok()?.call([col("n"), -col("n")][..arguments].to_vec());
    let query = rows.aggregate(Vec::new(), vec![call]).ok()?;
    let plan = query.create_physical_plan().await.ok()?;
    let aggregate = plan.downcast_ref::<AggregateExec>()?;
    let call = &aggregate.aggr_expr()[0];

    let bytes = |rows: i64| {
        let numbers: ArrayRef = Arc::new(Int64Array::from_iter_values(0..rows));
        let types = call
            .expressions()
            .into_iter()
            .map(|argument| argument.data_type(&aggregate.input_schema()).unwrap());
        let mut state = call.create_accumulator().ok()?;
        state.update_batch(&types.map(|own| cast(&numbers, &own).unwrap()).collect::<Vec<_>>()).ok()?;
        Some(state.size())
    };
    Some([bytes(10)?, bytes(10_000)?])
}

#[tokio::test]
async fn fixed_states_do_not_grow_and_others_are_counted() {
    let context = context();
    let mut measured = 0;

    for (name, bound) in declared("aggregate").into_iter().filter(|(_, bound)| *bound != "sketch") {
        let of_spark = format!("spark_{name}");
        for (call, arguments) in [(&name, 1), (&of_spark, 1), (&of_spark, 2)] {
            let Some([few, many]) = state_bytes(&context, call, arguments).await else { continue };
            assert_eq!(many > few + 10_000, bound != "fixed", "{call}: {few} and {many} bytes");
            measured += 1;
        }
    }
    assert!(measured > 30, "{measured}");
}
