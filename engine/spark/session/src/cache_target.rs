//! Whose cache a command means. Spark finds caches by their plans, so a DataFrame, its view and
//! `spark.table(view)` share one. Here it belongs to the DataFrame, which the others read.

use crate::catalog::{Binding, BoundQuery, CachedRelation, Definition, Table};
use crate::session_cache::Subject;
use firesteel_spark_tree::Node;
use std::sync::Arc;

pub struct CacheTarget {
    pub subject: Subject,
    /// Of a bound DataFrame or a temporary view.
    pub(crate) binding: Option<Arc<Binding>>,
    /// The table or SQL view that a DataFrame reads as it is. It is uncached and refreshed with the DataFrame, but
    /// not cached with it: all its readers would miss what other sessions write.
    pub(crate) table: Option<Subject>,
}

impl CacheTarget {
    pub fn of_frame(plan_id: i64, relation: Option<CachedRelation>) -> Self {
        let subject = Subject::DataFrame(plan_id);
        match relation {
            Some(CachedRelation::DataFrame(query)) => Self::of_query(subject, &query),
            _ => Self { subject, binding: None, table: None },
        }
    }

    pub(crate) fn of_table(table: &Table) -> Self {
        let subject = table.subject();
        let Definition::Temporary(view) = &table.definition else {
            return Self { subject, binding: None, table: None };
        };

        if view.is_by_names {
            return Self { subject, binding: Some(Arc::clone(&view.query.binding)), table: None };
        }
        Self::of_query(subject, &view.query)
    }

    fn of_query(subject: Subject, query: &BoundQuery) -> Self {
        match Self::named_by(query) {
            Some(below) if matches!(below.subject, Subject::DataFrame(_)) => below,
            below => Self {
                subject,
                binding: Some(Arc::clone(&query.binding)),
                table: below.map(|below| below.subject),
            },
        }
    }

    /// What a query reads, if it does nothing else.
    fn named_by(query: &BoundQuery) -> Option<Self> {
        match &query.relation.node {
            Node::CachedRelation(id) => {
                let relation = query.binding.inputs().relations.get(id).cloned();
                let frame = relation.filter(|relation| matches!(relation, CachedRelation::DataFrame(_)))?;
                Some(Self::of_frame(query.relation.plan_id?, Some(frame)))
            }
            Node::Table { name, options } if options.is_empty() => {
                let table = Arc::clone(&query.binding.inputs().table(name)?.table);
                Some(Self::of_table(&table))
            }
            _ => None,
        }
    }

    pub(crate) fn subjects(&self) -> impl Iterator<Item = &Subject> {
        std::iter::once(&self.subject).chain(&self.table)
    }
}
