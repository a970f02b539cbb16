//! The optimizer is checked against its absence: a random query gives the same rows with all rules and with only those that a plan
//! needs, on one partition and on many. No other engine is asked, so a minute checks many queries.
//!
//! `FIRESTEEL_TEST_SEEDS=1000..3000` has other seeds checked. A difference is shrunk, and comes with the rules that it needs.

use crate::spark_answers::start_application;
use arrow::array::RecordBatch;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::execution::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::simplify_expressions::SimplifyExpressions;
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::topk_aggregation::TopKAggregation;
use datafusion::physical_plan::{ExecutionPlan, collect, displayable};
use firesteel_common::settings::Rule;
use firesteel_engine::driver::local::ready;
use firesteel_engine::registry::registry;
use firesteel_engine::rules::{optimizer_rules, physical_rules};
use firesteel_engine::session::config;
use firesteel_engine::settings::Settings;
use firesteel_judge::choices::Choices;
use firesteel_judge::nested::nested_table;
use firesteel_judge::repeated::repeating;
use firesteel_judge::rewritten::{Rewritable, rewritable};
use firesteel_judge::shrink::{is_simpler, simpler};
use firesteel_judge::tables::{Format, Source, Table, tables};
use firesteel_runtime::plans::optimized::{Sharing, optimized};
use firesteel_runtime::plans::rules::Rule as PhysicalRule;
use firesteel_runtime::plans::rules::wrapped::{LogicalRule, wrapped};
use firesteel_sources::PlanTarget;
use firesteel_spark_session::{ScriptSession, StatementContext};
use firesteel_spark_sql::parse_statement;
use firesteel_spark_tree::Statement;
use futures::FutureExt;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, mpsc};

const QUERIES_OF_A_SEED: u64 = 50;
const PANIC: &str = "a panic";
const SHRINKING_ATTEMPTS: usize = 300;

/// Without these, a plan cannot be run, or means something else. All other logical and physical rules are optional.
const NEEDED: [&str; 17] = [
    "rewrite_set_comparison",
    "replace_distinct_aggregate",
    "decorrelate_predicate_subquery",
    "scalar_subquery_to_join",
    "decorrelate_lateral_join",
    "eliminate_duplicated_expr",
    "guards",
    "whole_below_limits",
    "RenumberLambdaVariables",
    "OutputRequirements",
    "join_selection",
    "know_less",
    "EnsureRequirements",
    "EnsureCooperative",
    "restore_sorts",
    "SanityCheckPlan",
    "whole_null_peers",
];

#[derive(Clone)]
struct Rules {
    logical: Vec<LogicalRule>,
    physical: Vec<PhysicalRule>,
}

impl Rules {
    fn all() -> Self {
        Self { logical: optimizer_rules(), physical: physical_rules(PlanTarget::ThisProcess) }
    }

    fn only(&self, is_kept: impl Fn(&str) -> bool) -> Self {
        let mut rules = self.clone();
        rules.logical.retain(|rule| is_kept(rule.name()));
        rules.physical.retain(|rule| is_kept(rule.name()));
        rules
    }

    /// Only a join with keys can be null-aware, so that of `NOT IN` needs its key found.
    fn needed(&self) -> Self {
        let key_finder = ExtractEquijoinPredicate::new();
        let mut rules = self.only(|name| NEEDED.contains(&name) || name == key_finder.name());
        for rule in rules.logical.iter_mut().filter(|rule| rule.name() == key_finder.name()) {
            *rule = wrapped(
                ExtractEquijoinPredicate::new(),
                &[|rule, plan, config| match &plan {
                    LogicalPlan::Join(join) if join.null_aware => rule.rewrite(plan, config),
                    _ => Ok(Transformed::no(plan)),
                }],
            );
        }
        rules
    }

    fn optional_names(&self) -> BTreeSet<String> {
        let logical = self.logical.iter().map(|rule| rule.name());
        let names = logical.chain(self.physical.iter().map(|rule| rule.name()));
        names.filter(|name| !NEEDED.contains(name)).map(str::to_owned).collect()
    }

    /// The same rules, each of which takes its name out of `idle` when it changes a plan.
    fn watched(self, idle: &IdleRules) -> Self {
        let logical =
            self.logical.into_iter().map(|rule| Arc::new(Watched { rule, idle: idle.clone() }) as _);
        let physical =
            self.physical.into_iter().map(|rule| Arc::new(Watched { rule, idle: idle.clone() }) as _);
        Self { logical: logical.collect(), physical: physical.collect() }
    }
}

type IdleRules = Arc<Mutex<BTreeSet<String>>>;

#[derive(Debug)]
struct Watched<R> {
    rule: R,
    idle: IdleRules,
}

impl OptimizerRule for Watched<LogicalRule> {
    fn name(&self) -> &str {
        self.rule.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.rule.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let before = self.idle.lock().unwrap().contains(self.name()).then(|| plan.clone());
        let after = self.rule.rewrite(plan, config)?;
        if after.transformed && before.is_some_and(|before| before != after.data) {
            self.idle.lock().unwrap().remove(self.name());
        }
        Ok(after)
    }
}

impl PhysicalOptimizerRule for Watched<PhysicalRule> {
    fn name(&self) -> &str {
        self.rule.name()
    }

    fn schema_check(&self) -> bool {
        self.rule.schema_check()
    }

    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        config: &ConfigOptions,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let after = self.rule.optimize(Arc::clone(&plan), config)?;
        let shown = |plan: &Arc<dyn ExecutionPlan>| displayable(plan.as_ref()).indent(true).to_string();

        let mut idle = self.idle.lock().unwrap();
        if idle.contains(self.name()) && !Arc::ptr_eq(&plan, &after) && shown(&plan) != shown(&after) {
            idle.remove(self.name());
        }
        Ok(after)
    }
}

/// How a query is run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Way {
    is_optimized: bool,
    partitions: usize,
}

const PLAIN: Way = Way { is_optimized: false, partitions: 1 };
const OPTIMIZED: Way = Way { is_optimized: true, partitions: 3 };
const OTHER_WAYS: [Way; 3] =
    [OPTIMIZED, Way { is_optimized: true, partitions: 1 }, Way { is_optimized: false, partitions: 3 }];

/// The tables of one seed, and a session on them for each way.
struct Database {
    tables: Vec<Table>,
    sessions: Vec<(Way, SessionState)>,
    /// It only plans: the plans run in the other sessions.
    spark: ScriptSession,
    _directory: tempfile::TempDir,
}

fn session(way: Way, rules: &Rules) -> SessionState {
    let excluded_rules = Rule::ALL.iter().copied().filter(|_| !way.is_optimized).collect();
    let settings = Settings { excluded_rules, ..Settings::default() };

    let mut config = config(&settings, 2).unwrap().with_target_partitions(way.partitions);
    config.options_mut().optimizer.join_reordering = way.is_optimized;
    if way == (Way { is_optimized: true, partitions: 1 }) {
        // These are off unless a user sets them.
        let options = config.options_mut();
        options.optimizer.enable_unions_to_filter = true;
        options.optimizer.filter_null_join_keys = true;
        options.execution.hash_join_buffering_capacity = 1 << 10;
    }
    if way.partitions > 1 {
        // Small tables are spread, and joined, as large ones are.
        config = config.with_batch_size(7).with_repartition_file_min_size(0);
        config.options_mut().optimizer.hash_join_single_partition_threshold = 300;
        config.options_mut().optimizer.hash_join_single_partition_threshold_rows = 10;
    }

    let builder = SessionStateBuilder::new().with_default_features().with_config(config);
    let builder = registry(&BTreeMap::new()).for_planning(builder, PlanTarget::ThisProcess);
    let rules = if way.is_optimized { rules.clone() } else { rules.needed() };
    builder.with_optimizer_rules(rules.logical).with_physical_optimizer_rules(rules.physical).build()
}

async fn batches(state: &SessionState, plan: &LogicalPlan) -> Result<Vec<RecordBatch>> {
    collect(ready(state, plan).await?, state.task_ctx()).await
}

/// The rows as lines, or the text of an error.
type Outcome = std::result::Result<Vec<String>, String>;

async fn outcome(state: &SessionState, plan: &std::result::Result<LogicalPlan, String>) -> Outcome {
    let run = batches(state, plan.as_ref()?);
    let batches = AssertUnwindSafe(run).catch_unwind().await.map_err(|_| PANIC.to_owned())?;

    let options = FormatOptions::default().with_null("NULL");
    let mut rows = Vec::new();
    for batch in batches.map_err(|error| error.to_string())? {
        let formatter = |column| ArrayFormatter::try_new(AsRef::as_ref(column), &options).unwrap();
        let columns = Vec::from_iter(batch.columns().iter().map(formatter));
        let line = |row| Vec::from_iter(columns.iter().map(|column| column.value(row).to_string())).join("|");
        rows.extend((0..batch.num_rows()).map(line));
    }
    Ok(rows)
}

fn sorted(mut rows: Vec<String>) -> Vec<String> {
    rows.sort();
    rows
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Symptom {
    Rows(Way),
    Error(Way),
    /// `p`, `NOT p` and `p IS NULL` do not add up.
    Partitions,
}

enum Verdict {
    Same,
    /// The query does not run without rules.
    NoAnswer(String),
    Different(Symptom, String),
}

impl Database {
    async fn new(seed: u64, rules: &Rules) -> Self {
        Self::of(tables(&mut Choices::seeded(seed), 3, 24, 1), seed, rules).await
    }

    async fn of(tables: Vec<Table>, seed: u64, rules: &Rules) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let ways = [PLAIN].into_iter().chain(OTHER_WAYS);
        let sessions = Vec::from_iter(ways.map(|way| (way, session(way, rules))));
        let mut statements = vec![nested_table(seed)];

        for table in &tables {
            for (name, source) in table.files() {
                let path = directory.path().join(&table.name).join(name);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                let bytes = match source {
                    Source::Text(text) => text.into_bytes(),
                    Source::Parquet(bytes) => bytes,
                    Source::Rows(_) => unreachable!("these tables have no layout"),
                };
                fs::write(path, bytes).unwrap();
            }
            statements.push(table.view(directory.path().to_str().unwrap()));
        }

        let spark = start_application(directory.path());
        spark.run(statements.join(";"), |_, _| Ok(())).await.unwrap();
        Self { tables, sessions, spark, _directory: directory }
    }

    /// Planning up to the analyzer is the same for all ways.
    async fn plan(&self, sql: &str) -> std::result::Result<LogicalPlan, String> {
        let (sender, receiver) = mpsc::channel();
        let statement = parse_statement(sql).map_err(|error| error.to_string())?;
        let resolve = move |cx: &StatementContext<'_>, _: &_| {
            let (cx, Statement::Query(relation)) = cx.prepare(statement)? else { panic!("not a query") };
            cx.resolve(&relation)?.plan().map(|plan| sender.send(plan).unwrap())
        };
        self.spark.on_executors(String::new(), resolve).await.map_err(|error| error.to_string())?;
        Ok(receiver.recv().unwrap())
    }

    fn session(&self, way: Way) -> &SessionState {
        &self.sessions.iter().find(|(own, _)| *own == way).unwrap().1
    }

    /// With `only`, it looks for that symptom alone.
    async fn check(&self, case: &Rewritable, only: Option<Symptom>) -> Verdict {
        let in_order = |rows| if case.is_ordered { rows } else { sorted(rows) };
        let plan = self.plan(&case.query).await;
        let expected = match outcome(self.session(PLAIN), &plan).await {
            Ok(rows) => in_order(rows),
            // Users have the rules, so only a panic with them counts.
            Err(error) => match outcome(self.session(OPTIMIZED), &plan).await {
                Err(error) if error == PANIC => return Verdict::Different(Symptom::Error(OPTIMIZED), error),
                _ => return Verdict::NoAnswer(error),
            },
        };

        for way in OTHER_WAYS {
            if only.is_some_and(|only| ![Symptom::Rows(way), Symptom::Error(way)].contains(&only)) {
                continue;
            }
            match outcome(self.session(way), &plan).await.map(in_order) {
                Ok(rows) if rows == expected => {}
                Ok(rows) => return Verdict::Different(Symptom::Rows(way), both(&expected, &rows)),
                Err(error) => return Verdict::Different(Symptom::Error(way), error),
            }
        }

        let Some(partitions) = &case.partitions else { return Verdict::Same };
        let mut rows = Vec::new();
        for sql in partitions {
            match outcome(self.session(OPTIMIZED), &self.plan(sql).await).await {
                Ok(part) => rows.extend(part),
                Err(error) => return Verdict::NoAnswer(error),
            }
        }

        let (expected, rows) = (sorted(expected), sorted(rows));
        match rows == expected {
            true => Verdict::Same,
            false => Verdict::Different(
                Symptom::Partitions,
                format!("{}\n{}", partitions[0], both(&expected, &rows)),
            ),
        }
    }

    /// The simplest query with this symptom that it finds, and how that differs.
    async fn shrink(&self, choices: Choices, symptom: Symptom) -> Option<(Rewritable, String)> {
        let (mut best, mut spans) = choices.taken();
        let mut found = None;
        let mut tried = BTreeSet::new();

        'simpler: loop {
            for candidate in simpler(&best, &spans) {
                let (case, choices) = rewritable(Choices::given(&candidate), &self.tables);
                let (taken, taken_spans) = choices.taken();
                if !is_simpler(&taken, &best) || !tried.insert((case.query.clone(), case.partitions.clone()))
                {
                    continue;
                }
                if tried.len() > SHRINKING_ATTEMPTS {
                    return found;
                }

                if let Verdict::Different(own, text) = self.check(&case, Some(symptom)).await
                    && own == symptom
                {
                    (best, spans, found) = (taken, taken_spans, Some((case, text)));
                    continue 'simpler;
                }
            }
            return found;
        }
    }

    /// The optional rules without each of which a query gives the plain rows.
    async fn culprits(&self, case: &Rewritable, way: Way, rules: &Rules) -> Vec<String> {
        let plan = self.plan(&case.query).await;
        let expected = outcome(self.session(PLAIN), &plan).await.map(sorted);

        let mut culprits = Vec::new();
        for name in rules.optional_names().into_iter().filter(|_| way.is_optimized) {
            let others = rules.only(|other| other != name);
            let builder = SessionStateBuilder::new_from_existing(self.session(way).clone());
            let state =
                builder.with_optimizer_rules(others.logical).with_physical_optimizer_rules(others.physical);
            if outcome(&state.build(), &plan).await.map(sorted) == expected {
                culprits.push(name);
            }
        }
        culprits
    }
}

fn both(expected: &[String], found: &[String]) -> String {
    let shown = |rows: &[String]| format!("{} rows: {}", rows.len(), rows[..rows.len().min(30)].join(", "));
    format!("expected {}\nfound    {}", shown(expected), shown(found))
}

fn choices(seed: u64, number: u64) -> Choices {
    Choices::seeded(seed.wrapping_mul(1_000_003).wrapping_add(number))
}

/// With the stack of the engine's program.
fn block_on<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> T {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder.worker_threads(1).thread_stack_size(64 << 20).enable_all().build().unwrap();
    runtime.block_on(runtime.spawn(work)).unwrap()
}

fn seeds(usual: Range<u64>) -> Range<u64> {
    let Ok(text) = std::env::var("FIRESTEEL_TEST_SEEDS") else { return usual };
    let (first, end) = text.split_once("..").expect("FIRESTEEL_TEST_SEEDS is a range such as 100..200");
    first.parse().unwrap()..end.parse().unwrap()
}

#[test]
fn random_queries_give_the_same_rows_with_and_without_rules() {
    block_on(async {
        let idle = Arc::new(Mutex::new(Rules::all().optional_names()));
        let rules = Rules::all().watched(&idle);

        let mut same = 0;
        let mut differences = 0;
        let mut unanswered = BTreeMap::<String, (u64, String)>::new();
        for seed in seeds(0..1) {
            let database = Database::new(seed, &rules).await;
            for number in 0..QUERIES_OF_A_SEED {
                let (case, choices) = rewritable(choices(seed, number), &database.tables);
                let (symptom, text) = match database.check(&case, None).await {
                    Verdict::Same => {
                        same += 1;
                        continue;
                    }
                    Verdict::NoAnswer(error) => {
                        let words = error.split(|character: char| !character.is_alphabetic());
                        let essence = Vec::from_iter(words.filter(|word| word.len() > 1).take(12)).join(" ");
                        let (count, shortest) = unanswered.entry(essence).or_insert((0, case.query.clone()));
                        *count += 1;
                        if case.query.len() < shortest.len() {
                            *shortest = case.query;
                        }
                        continue;
                    }
                    Verdict::Different(symptom, text) => (symptom, text),
                };

                let (case, text) = database.shrink(choices, symptom).await.unwrap_or((case, text));
                let culprits = match symptom {
                    Symptom::Rows(way) | Symptom::Error(way) => database.culprits(&case, way, &rules).await,
                    Symptom::Partitions => Vec::new(),
                };
                println!("seed {seed}, query {number}: {symptom:?}, not without {culprits:?}");
                println!("{}\n{text}\n", case.query);
                if let Symptom::Rows(way) = symptom {
                    let plan = database.plan(&case.query).await.unwrap();
                    let plan = ready(database.session(way), &plan).await.unwrap();
                    println!("{}", displayable(plan.as_ref()).indent(true));
                }
                differences += 1;
            }
        }

        println!("{same} queries give the same rows; without an answer: {unanswered:#?}");
        println!("rules that have changed no plan: {:?}", idle.lock().unwrap());
        assert_eq!(differences, 0);
        assert!(unanswered.values().map(|(count, _)| count).sum::<u64>() < same / 10);
    });
}

/// Few of the other queries have these shapes, and few of their tables have partitions.
#[test]
fn fused_groupings_and_pruned_partitions_give_the_same_rows() {
    const QUERIES: u64 = 40;

    block_on(async {
        let mut applied = Vec::new();
        for seed in seeds(0..1) {
            let mut tables = tables(&mut Choices::seeded(seed), 3, 24, 1);
            tables.iter_mut().for_each(|table| table.format = Format::Parquet);
            tables[0].is_partitioned = true;
            let database = Database::of(tables, seed, &Rules::all()).await;

            for number in 0..QUERIES {
                let (case, _) = repeating(choices(seed, number), &database.tables);
                match database.check(&case, None).await {
                    Verdict::Different(symptom, text) => {
                        panic!("seed {seed}: {symptom:?}: {}\n{text}", case.query)
                    }
                    Verdict::NoAnswer(error) => println!("seed {seed}: {error}"),
                    Verdict::Same => {
                        let plan = database.plan(&case.query).await.unwrap();
                        let improved = optimized(database.session(OPTIMIZED), &plan, Sharing::On, None).await;
                        applied.extend(improved.unwrap().rules);
                    }
                }
            }
        }

        for rule in [Rule::SubplanFusion, Rule::DynamicPartitionPruning] {
            let count = applied.iter().filter(|applied| **applied == rule).count();
            println!("{rule:?} has changed {count} plans");
            assert!(count >= 3, "{rule:?}");
        }
    });
}

/// The check has teeth: it finds the faults that two of our rules repair. Other differences are none of these.
#[test]
fn datafusions_own_rules_are_found_to_be_wrong() {
    let mut unmasked = Rules::all();
    let simplifier = unmasked.logical.iter_mut().find(|rule| rule.name() == "simplify_expressions");
    *simplifier.unwrap() = Arc::new(SimplifyExpressions::new());

    let mut unlimited = Rules::all();
    let top_groups = unlimited.physical.iter_mut().find(|rule| rule.name() == "LimitAggregation");
    *top_groups.unwrap() = Arc::new(TopKAggregation::new());

    block_on(async move {
        assert!(finds_wrong_rows(&unmasked, 1, |sql| sql.matches(" IN (").count() > 1).await);
        assert!(finds_wrong_rows(&unlimited, 12, |sql| sql.contains("OVER") && sql.contains("LIMIT")).await);
    });
}

#[test]
fn a_limit_keeps_its_sort_when_the_keys_are_not_selected() {
    const FIRST: &str = "SELECT min(id) FROM t0 WHERE k = (SELECT min(k) FROM t0)";
    const RANKED: &str =
        "SELECT id, rank() OVER (PARTITION BY k ORDER BY id) AS r FROM t0 ORDER BY k NULLS LAST, id LIMIT 1";
    block_on(async {
        for seed in [1010, 1013] {
            let database = Database::new(seed, &Rules::all()).await;
            let first = database.plan(FIRST).await;
            let expected = outcome(database.session(PLAIN), &first).await.unwrap();
            let ranked = database.plan(&format!("SELECT * FROM ({RANKED}) t ORDER BY 1, 2")).await;
            for (way, state) in &database.sessions {
                let found = outcome(state, &ranked).await;
                assert_eq!(found, Ok(vec![format!("{}|1", expected[0])]), "seed {seed}, {way:?}");
            }
        }
    });
}

/// Each with the seed of tables that show its fault. No later growth of the generator changes these.
#[test]
fn queries_that_once_differed_give_the_same_rows() {
    let found = [
        (10017, "SELECT count(*) FILTER (WHERE c = 0) FROM (SELECT count(*) AS c FROM t0) r"),
        (10017, "SELECT max_by(k, id) FROM (SELECT * FROM t0 ORDER BY id LIMIT 12) s"),
        (
            10017,
            "SELECT count(*) FROM (SELECT DISTINCT id FROM (SELECT id, row_number() OVER (PARTITION BY id ORDER BY id) AS n FROM t0) r WHERE n <= 2 LIMIT 3) d",
        ),
        (
            10267,
            "SELECT id FROM t0 WHERE s RLIKE '^[0-9]+$' AND CAST(s AS INT) > 9 AND (id = 0 OR CAST(s AS INT) < 99)",
        ),
        (12058, "SELECT id FROM t0 WHERE k <> 0 AND 12 / k > 2"),
        (
            12174,
            "SELECT count(*) OVER (ORDER BY n RANGE BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) FROM t0",
        ),
        (
            12174,
            "SELECT count(*) OVER (ORDER BY a.n RANGE BETWEEN 9 PRECEDING AND 1 PRECEDING) FROM t0 a, t0 b",
        ),
        (12174, "SELECT id FROM t0 WHERE 'a' RLIKE '^[0-9]+$' AND CAST('a' AS BIGINT) > 9"),
        (20350, "SELECT max(b) FROM (SELECT DISTINCT id AS b FROM t2 ORDER BY b) r GROUP BY b"),
        (20450, "SELECT (SELECT CAST(array() AS ARRAY<BIGINT>) FROM t0 WHERE k > 99 LIMIT 1) AS c FROM t1"),
        (
            22276,
            "SELECT a.id FROM (VALUES (1)) one LEFT JOIN t1 a ON true JOIN t0 b ON a.k IS NOT DISTINCT FROM b.k \
             JOIN t0 c ON a.id = c.id AND a.id >= c.k WHERE a.id <> 0",
        ),
        (
            20788,
            "SELECT max(id) OVER (PARTITION BY k ORDER BY k) AS a, max(id) OVER (ORDER BY k, k) AS b FROM t0",
        ),
        (
            20788,
            "SELECT sum(id) OVER (PARTITION BY k) AS a, \
             sum(id) OVER (ORDER BY k ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING) AS b FROM t0",
        ),
        (31757, "SELECT id, k FROM (SELECT id, k FROM t1 ORDER BY id LIMIT 1) r ORDER BY 1 DESC, 2 LIMIT 13"),
        (
            33665,
            "SELECT s, count(*), max(c) FROM \
             (SELECT s, string_agg(s, ',') WITHIN GROUP (ORDER BY s DESC) AS c FROM t0 GROUP BY CUBE (s)) r GROUP BY s",
        ),
        (
            33665,
            "SELECT s, count(*), max(c) FROM (SELECT s, sum(n) AS c FROM \
             (SELECT s, rank() OVER (ORDER BY s DESC) AS n FROM t0) w GROUP BY CUBE (s)) r GROUP BY s",
        ),
        (
            34161,
            "SELECT sum(a), sum(q) FROM (SELECT a, (a + b) div a AS q FROM \
             (SELECT DISTINCT id AS a, id AS b FROM t0 ORDER BY a) r WHERE a <> 0) g",
        ),
        (36160, "SELECT id FROM t0 WHERE id > 0 AND 'a' RLIKE '^[0-9]+$' AND CAST('a' AS BIGINT) > 9"),
        (
            36160,
            "SELECT a.id FROM t0 a JOIN (VALUES (0)) r(c) \
             ON a.id IS NOT DISTINCT FROM r.c AND ('a' RLIKE '^[0-9]+$' AND CAST('a' AS BIGINT) > 9)",
        ),
        (12105, "SELECT max_by(k, id) FROM (SELECT * FROM t1 ORDER BY id LIMIT 11) s"),
    ];
    block_on(async move {
        for (seed, query) in found {
            let database = Database::new(seed, &Rules::all()).await;
            let case = Rewritable { query: query.to_owned(), is_ordered: false, partitions: None };
            match database.check(&case, None).await {
                Verdict::Same => {}
                Verdict::NoAnswer(text) | Verdict::Different(_, text) => panic!("{query}: {text}"),
            }
        }
    });
}

/// To save time, it runs only short queries that are `suspect`, and begins with a seed that has shown the fault.
async fn finds_wrong_rows(rules: &Rules, first_seed: u64, is_suspect: fn(&str) -> bool) -> bool {
    for seed in first_seed..first_seed + 20 {
        let database = Database::new(seed, rules).await;
        for number in 0..40 * QUERIES_OF_A_SEED {
            let (case, _) = rewritable(choices(seed, number), &database.tables);
            if case.query.len() > 300 || case.partitions.is_some() || !is_suspect(&case.query) {
                continue;
            }

            let verdict = database.check(&case, Some(Symptom::Rows(OPTIMIZED))).await;
            if let Verdict::Different(Symptom::Rows(_), text) = verdict {
                println!("seed {seed}, query {number}: {}\n{text}", case.query);
                return true;
            }
        }
    }
    false
}
