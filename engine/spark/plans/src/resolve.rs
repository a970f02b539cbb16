//! One query, from the tree to a plan.

use crate::faults::{Fault, Result};
use crate::lower::has;
use crate::observe::Observed;
use crate::relation::join_hints::named_hints;
use crate::scope::{Frame, Scope};
use crate::show::Drawing;
use crate::{Finish, Part, ResolverContext, Rows, Stream};
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::logical_expr::{Expr, LogicalPlan};
use firesteel_operators::{Arrangement, step_as};
use firesteel_spark_functions::{Session, seed_position};
use firesteel_spark_python::Work;
use firesteel_spark_tree::{Condition, DataType, Field, Node, Relation, SqlConf};

/// A query that can run.
#[derive(Debug, Clone)]
pub struct Resolved {
    /// What a view of the query holds.
    pub rows: Rows,
    pub finish: Finish,
    pub observed: Vec<Observed>,
    pub(crate) conf: SqlConf,
}

impl From<Rows> for Resolved {
    fn from(rows: Rows) -> Self {
        Self { rows, finish: Finish::Stream, observed: Vec::new(), conf: SqlConf::default() }
    }
}

pub(crate) fn is_nondeterministic(expr: &Expr) -> bool {
    // With a seed such a function is immutable, but each resolution draws another seed.
    let is_seeded = |part: &Expr| {
        let Expr::ScalarFunction(call) = part else { return false };
        call.name().strip_prefix("spark_").and_then(|name| seed_position(name.strip_suffix("_of")?)).is_some()
    };
    expr.is_volatile() || has(expr, is_seeded)
}

impl Resolved {
    /// What the client is told: names (they may repeat), types, nullability.
    pub fn fields(&self) -> Vec<Field> {
        match &self.finish {
            Finish::Stream | Finish::Last(_) => {
                self.rows.fields().into_iter().map(Field::with_collation_in_metadata).collect()
            }
            Finish::Draw(drawing) => vec![Field::new(drawing.column(), DataType::String, false)],
        }
    }

    /// Its columns are the [fields](Self::fields), in their order, unless the last step makes others of them.
    pub fn plan(&self) -> std::result::Result<LogicalPlan, Condition> {
        Ok(self.rows.clone().result(&self.conf)?)
    }

    /// How many of its expressions may have another value the next time that it runs, as `rand()` has.
    pub fn nondeterministic_expressions(&self) -> std::result::Result<usize, Condition> {
        let mut count = 0;
        let visited = self.plan()?.apply_with_subqueries(|node| {
            count += node.expressions().iter().filter(|expr| is_nondeterministic(expr)).count();
            count += usize::from(step_as::<Work>(node).is_some_and(|call| call.is_nondeterministic));
            Ok(TreeNodeRecursion::Continue)
        });
        visited.map_err(Fault::from)?;
        Ok(count)
    }

    /// Those of [`Self::nondeterministic_expressions`] that are calls of a user's function.
    pub fn nondeterministic_calls(&self) -> std::result::Result<usize, Condition> {
        let mut count = 0;
        let visited = self.plan()?.apply_with_subqueries(|node| {
            count += usize::from(step_as::<Work>(node).is_some_and(|call| call.is_nondeterministic));
            Ok(TreeNodeRecursion::Continue)
        });
        visited.map_err(Fault::from)?;
        Ok(count)
    }

    /// How many tables and other sources of rows it reads, with those of its subqueries.
    pub fn leaves(&self) -> std::result::Result<usize, Condition> {
        let mut count = 0;
        let visited = self.plan()?.apply_with_subqueries(|node| {
            count += usize::from(node.inputs().is_empty());
            Ok(TreeNodeRecursion::Continue)
        });
        visited.map_err(Fault::from)?;
        Ok(count)
    }

    /// The plan for a writer of files: behind the fields stand the columns that the arrangement names.
    pub fn arranged(
        &self,
        catalog: &dyn ResolverContext,
        session: &Session,
    ) -> std::result::Result<(LogicalPlan, Arrangement), Condition> {
        Ok(Resolver::new(catalog, session).arranged(self.rows.clone())?)
    }

    /// The same for a writer that numbers its files, among which sorted rows may be divided.
    pub fn arranged_in_files(
        &self,
        catalog: &dyn ResolverContext,
        session: &Session,
    ) -> std::result::Result<(LogicalPlan, Arrangement), Condition> {
        let resolver = Resolver::new(catalog, session);
        Ok(resolver.arranged(resolver.in_sorted_files(self.rows.clone())?)?)
    }
}

/// Looks up every name in a query. Needs stack in proportion to the query's depth.
pub fn resolve(
    relation: &Relation,
    catalog: &dyn ResolverContext,
    session: &Session,
) -> std::result::Result<Resolved, Condition> {
    let mut resolver = Resolver::new(catalog, session);
    let (rows, finish) = match &relation.node {
        Node::Tail { input, limit } => (resolver.relation(input)?, Finish::Last(*limit as usize)),
        Node::ShowString { input, rows, truncate, vertical } => {
            resolver.drawn(input, Drawing::text(*rows, *truncate, *vertical))?
        }
        Node::HtmlString { input, rows, truncate } => {
            resolver.drawn(input, Drawing::html(*rows, *truncate))?
        }
        _ => (resolver.relation(relation)?, Finish::Stream),
    };
    catalog.check_settings(Part::Relation(&relation.node, &rows))?;
    Ok(Resolved { rows, finish, observed: resolver.observed, conf: session.conf.clone() })
}

pub(crate) struct Resolver<'a> {
    pub catalog: &'a dyn ResolverContext,
    pub session: &'a Session,
    /// The names of `WITH`, the innermost last.
    pub common: Vec<(String, Rows)>,
    /// The queries around a subquery, the innermost last.
    pub outer: Vec<Scope>,
    pub nesting: crate::nesting::Nesting,
    pub observed: Vec<Observed>,
    /// For each relation that has been resolved below the nodes that still are: whether it is a stream.
    streams: Vec<Option<Stream>>,
    /// For the same relations: [`Scope::filtered`].
    filtered: Vec<Vec<String>>,
    /// The ids of the nullable columns that a `to_avro` without a schema reads in the current node.
    pub(crate) written_as_unions: Vec<String>,
}

impl<'a> Resolver<'a> {
    pub fn new(catalog: &'a dyn ResolverContext, session: &'a Session) -> Self {
        Self {
            catalog,
            session,
            common: Vec::new(),
            outer: Vec::new(),
            nesting: Default::default(),
            observed: Vec::new(),
            streams: Vec::new(),
            filtered: Vec::new(),
            written_as_unions: Vec::new(),
        }
    }

    pub fn relation(&mut self, relation: &Relation) -> Result<Rows> {
        if let Some(rows) = self.bound(relation)? {
            self.streams.push(rows.stream);
            self.filtered.push(rows.scope.filtered.clone());
            return Ok(rows);
        }
        let first_child = self.streams.len();
        let outer_hints = self.nesting.join_hints.len();
        self.nesting.join_hints.extend(named_hints(relation));
        let mut rows = self.node(relation)?;
        self.nesting.join_hints.truncate(outer_hints);

        self.follow_filters(&relation.node, first_child, &mut rows)?;
        self.follow_streams(&relation.node, first_child, &mut rows)?;
        self.catalog.check_settings(Part::Relation(&relation.node, &rows))?;
        rows.scope.frames.iter_mut().for_each(|frame| frame.is_input = false);
        let Some(plan_id) = relation.plan_id else { return Ok(rows) };
        rows.scope.frames.push(Frame {
            plan_id,
            columns: rows.scope.columns.as_slice().into(),
            hidden: rows.scope.keys.clone(),
            is_input: true,
        });
        Ok(self.catalog.cached(plan_id, rows)?)
    }

    #[inline(never)]
    fn follow_filters(&mut self, node: &Node, first_child: usize, rows: &mut Rows) -> Result<()> {
        use crate::filtered_nulls::{changes_a_union, filtered_ids, refusal, union_mark};

        let inputs = self.filtered.split_off(first_child);
        rows.scope.filtered = filtered_ids(node, &inputs, rows, self.session);
        if changes_a_union(node, &rows.scope) {
            return Err(refusal("Pass the schema that the consumers have, or filter first"));
        }
        rows.scope.filtered.extend(self.written_as_unions.drain(..).map(|id| union_mark(&id)));
        self.filtered.push(rows.scope.filtered.clone());
        Ok(())
    }

    /// What is made of a stream is one.
    #[inline(never)]
    fn follow_streams(&mut self, node: &Node, first_child: usize, rows: &mut Rows) -> Result<()> {
        let children = self.streams.split_off(first_child);
        // A name of `WITH` counts where it is read.
        if !matches!(node, Node::With { .. }) {
            rows.stream = Stream::of_all(children.iter().copied().chain([rows.stream]));
        }
        self.streams.push(rows.stream);
        self.check_stream(node, &children, rows)
    }

    #[inline(never)]
    fn bound(&mut self, relation: &Relation) -> Result<Option<Rows>> {
        let Node::CachedRelation(id) = &relation.node else { return Ok(None) };
        let Some(query) = self.catalog.bound(id)? else { return Ok(None) };
        query.observed.into_iter().try_for_each(|observed| self.observe(observed))?;
        Ok(Some(query.rows))
    }

    /// A DataFrame that a query reads twice is observed once.
    pub fn observe(&mut self, observed: Observed) -> Result<()> {
        match self.observed.iter().find(|known| known.name == observed.name) {
            None => self.observed.push(observed),
            Some(known) if known.plan_id == observed.plan_id => {}
            Some(_) => {
                let message =
                    format!("two observations are called {}; give each its own name", observed.name);
                return Err(
                    Fault::new("DUPLICATED_METRICS_NAME", "42710", message).with("metricName", observed.name)
                );
            }
        }
        Ok(())
    }

    /// One row more than is shown tells whether there are more.
    fn drawn(&mut self, input: &Relation, mut drawing: Drawing) -> Result<(Rows, Finish)> {
        let mut rows = self.relation(input)?;
        drawing.header = rows.scope.columns.iter().map(|column| column.name.clone()).collect();
        self.end_observed_rows_at_limit(&mut rows, drawing.rows + 1)?;
        rows.preview(drawing.rows + 1, &self.session.conf)?;
        let texts = self.map_columns(rows, |column| {
            Ok(Some(firesteel_spark_functions::shown(column.typed(), self.session)?))
        })?;
        Ok((texts, Finish::Draw(drawing)))
    }
}
