//! `AnalyzePlan`: what a plan is like, without running it.

use crate::convert::{Reader, invalid, plan_id, relation_id, schema_to_wire, to_wire};
use crate::protocol::analyze_plan_request::Analyze;
use crate::protocol::analyze_plan_request::explain::ExplainMode;
use crate::protocol::analyze_plan_response::{self as answers, Result as Answer};
use crate::protocol::{self as wire};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::cache_target::CacheTarget;
use firesteel_spark_session::catalog::CachedRelation;
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_session::session_cache::{MEMORY_AND_DISK, StorageLevel};
use firesteel_spark_tree::{Condition, DataType, Node, Relation};
use prost::bytes::Bytes;
use std::hash::{DefaultHasher, Hash, Hasher};

/// Keeps a script's DataFrame under `id`, and returns the names of its columns.
pub fn bind(cx: &StatementContext<'_>, id: &str, plan: Option<wire::Plan>) -> Result<Vec<String>, Condition> {
    let mut reader = Reader::new(cx.session);
    let relation = reader.query(plan)?;
    let view = cx.bind(relation).map_err(|error| match reader.last_sql.as_str() {
        "" => error,
        text => error.located_in(text),
    })?;
    cx.session.keep(id, CachedRelation::DataFrame(view.query));
    Ok(view.schema.into_iter().map(|field| field.name).collect())
}

pub fn analyze(cx: &StatementContext<'_>, question: Analyze) -> Result<Answer, Condition> {
    let read = |plan: Option<wire::Plan>| Reader::new(cx.session).query(plan);
    let target = |relation: &Bytes| {
        let bound = relation_id(relation).and_then(|id| cx.session.kept(&id));
        plan_id(relation)
            .map(|id| CacheTarget::of_frame(id, bound))
            .ok_or_else(|| invalid("a relation with a number is missing"))
    };
    let fields = |relation: Relation| cx.analyze(|cx| Ok(cx.resolve(&relation)?.fields()));
    let cache = || cx.session.cache();
    Ok(match question {
        Analyze::Schema(of) => {
            Answer::Schema(answers::Schema { schema: Some(schema_to_wire(&fields(read(of.plan)?)?)) })
        }
        Analyze::Explain(of) => {
            let mode = match of.explain_mode() {
                ExplainMode::Extended => "extended",
                ExplainMode::Codegen => "codegen",
                ExplainMode::Cost => "cost",
                ExplainMode::Formatted => "formatted",
                ExplainMode::Simple | ExplainMode::Unspecified => "simple",
            };
            let explain_string = cx.explain(&read(of.plan)?, mode)?;
            Answer::Explain(answers::Explain { explain_string })
        }
        Analyze::TreeString(of) => {
            let levels = of.level.and_then(|level| usize::try_from(level).ok());
            let tree_string = DataType::Struct(fields(read(of.plan)?)?).tree_string(levels);
            Answer::TreeString(answers::TreeString { tree_string })
        }
        Analyze::IsLocal(of) => {
            let is_local = matches!(read(of.plan)?.node, Node::Local { .. } | Node::Catalog { .. });
            Answer::IsLocal(answers::IsLocal { is_local })
        }
        Analyze::IsStreaming(of) => {
            let relation = read(of.plan)?;
            let is_streaming = cx.analyze(|cx| Ok(cx.resolve(&relation)?.rows.stream().is_some()))?;
            Answer::IsStreaming(answers::IsStreaming { is_streaming })
        }
        Analyze::InputFiles(of) => {
            let plan = cx.resolve(&read(of.plan)?)?.plan()?;
            let files =
                cx.wait(firesteel_spark_files::scan::input_files(&cx.engine.context().state(), &plan))?;
            Answer::InputFiles(answers::InputFiles { files: files.map_err(|error| of_engine(&error))? })
        }
        Analyze::SparkVersion(_) => Answer::SparkVersion(answers::SparkVersion {
            version: cx.functions.conf.spark_version().to_owned(),
        }),
        Analyze::DdlParse(text) => {
            let parsed = DataType::from_ddl_with(&text.ddl_string, &cx.functions.conf)?;
            Answer::DdlParse(answers::DdlParse { parsed: Some(to_wire(&parsed)) })
        }
        Analyze::JsonToDdl(text) => {
            let ddl_string = DataType::from_json(&text.json_string)?.ddl();
            Answer::JsonToDdl(answers::JsonToDdl { ddl_string })
        }
        Analyze::SameSemantics(of) => {
            let result = text(&read(of.target_plan)?) == text(&read(of.other_plan)?);
            Answer::SameSemantics(answers::SameSemantics { result })
        }
        Analyze::SemanticHash(of) => {
            let mut hasher = DefaultHasher::new();
            text(&read(of.plan)?).hash(&mut hasher);
            #[allow(clippy::cast_possible_truncation)]
            let result = hasher.finish() as i32;
            Answer::SemanticHash(answers::SemanticHash { result })
        }
        Analyze::Persist(of) => {
            let target = target(&of.relation)?;
            cache().persist_target(&target, of.storage_level.map_or(MEMORY_AND_DISK, level_of_wire));
            Answer::Persist(answers::Persist {})
        }
        Analyze::Unpersist(of) => {
            let target = target(&of.relation)?;
            cache().unpersist_target(&target);
            Answer::Unpersist(answers::Unpersist {})
        }
        Analyze::GetStorageLevel(of) => {
            let subject = target(&of.relation)?.subject;
            let storage_level = cache()
                .level(&subject)
                .map_or(wire::StorageLevel { replication: 1, ..Default::default() }, level_to_wire);
            Answer::GetStorageLevel(answers::GetStorageLevel { storage_level: Some(storage_level) })
        }
    })
}

/// What two relations have in common that give the same rows: all but the numbers of their nodes.
fn text(relation: &Relation) -> String {
    let text = format!("{relation:?}");
    let mut parts = text.split("plan_id: ");
    let mut same = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        same.push_str(part.split_once([',', ' ', '}']).map_or("", |(_, rest)| rest));
    }
    same
}

fn level_of_wire(level: wire::StorageLevel) -> StorageLevel {
    let wire::StorageLevel { use_disk, use_memory, use_off_heap, deserialized, replication } = level;
    StorageLevel { use_disk, use_memory, use_off_heap, deserialized, replication }
}

fn level_to_wire(level: StorageLevel) -> wire::StorageLevel {
    let StorageLevel { use_disk, use_memory, use_off_heap, deserialized, replication } = level;
    wire::StorageLevel { use_disk, use_memory, use_off_heap, deserialized, replication }
}
