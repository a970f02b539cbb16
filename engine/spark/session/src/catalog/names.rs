//! Names in a query, looked up where its session is.

use super::binding::{
    Binding, BoundQuery, BoundRead, BoundTable, CachedRelation, effective_conf, reads_alike,
};
use super::binding::{DefinitionId, table_key};
use super::local::local;
use super::{Definition, Locals, Table, TableName, views};
use crate::connector::ReadRequest;
use crate::context::StatementContext;
use crate::errors::{invalid_plan, of_engine};
use crate::file_literal;
use crate::ml::InSession;
use crate::session::Registered;
use crate::session_cache::{FrameCaches, Subject};
use arrow::array::RecordBatch;
use datafusion::execution::FunctionRegistry;
use datafusion::logical_expr::{LogicalPlan, ScalarUDF};
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::{DEFAULT_CATALOG, TableKind, ViewDefinition};
use firesteel_sources::format::PREDICATES;
use firesteel_spark_files::address_of;
use firesteel_spark_ml::{is_libsvm, read_libsvm};
use firesteel_spark_plans as plans;
use firesteel_spark_plans::{Resolved, ResolverContext, Source};
use firesteel_spark_python::{Environment, Language};
use firesteel_spark_sql::FILE_LITERAL;
use firesteel_spark_tree::{
    Condition, DataType, Expression, Field, Node, Opaque, Options, PythonFunction, Relation, TIME_TRAVEL,
};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::rc::Rc;
use std::sync::Arc;

/// Views in each other, as in Spark. Only a view that reads itself gets there.
const NESTING_MAX: usize = 100;

/// A bound query with its columns: what a temporary view holds.
#[derive(Debug)]
pub struct View {
    pub query: BoundQuery,
    /// Whether each reader binds its names anew. Otherwise a DataFrame may replace a view that it reads.
    pub(crate) is_by_names: bool,
    pub(crate) has_file_literal: bool,
    pub schema: Vec<Field>,
}

impl View {
    /// For `CREATE VIEW`: names mean what they do when the view is read. Fails if one is its own.
    pub fn by_names(self, name: &str) -> Result<Self, Condition> {
        let own = self.query.binding.inputs().tables.get(&vec![name.to_lowercase()]).cloned();
        if own.is_some_and(|own| own.table.is_temporary()) {
            return Err(recursive(name));
        }
        let query = BoundQuery { binding: self.query.binding.unbound(), ..self.query };
        Ok(Self { query, is_by_names: true, ..self })
    }
}

impl StatementContext<'_> {
    /// Analyses a query, and fixes what its names mean.
    pub fn bind(&self, relation: Relation) -> Result<View, Condition> {
        let binding = Binding::new(self.functions.conf.clone(), self.session.database());
        let has_file_literal = Cell::new(false);
        let resolved = self.analyze(|cx| {
            let names = Names::with(cx, Arc::clone(&binding));
            let resolved = names.resolve(&relation);
            has_file_literal.set(names.uses.borrow().has_file_literal);
            resolved
        })?;
        self.session.outlines().insert(binding.id, &resolved);
        let query = BoundQuery { relation: Arc::new(relation), binding };
        Ok(View {
            query,
            is_by_names: false,
            has_file_literal: has_file_literal.get(),
            schema: resolved.rows.fields(),
        })
    }
}

/// What a query has named, also inside the views that it reads.
#[derive(Debug, Clone, Default)]
pub struct Uses {
    /// Tables and views of catalogs: database and name in lower case.
    pub stored: BTreeSet<(String, String)>,
    /// The kind and name of something that ends with the session.
    pub temporary: Option<(&'static str, String)>,
    /// The name of an option that holds a password or a key.
    pub secret_option: Option<String>,
    /// Whether it has a file literal, whose types follow the files of the moment.
    pub has_file_literal: bool,
}

/// The resolver's view of a session.
pub struct Names<'a> {
    pub cx: &'a StatementContext<'a>,
    pub binding: Arc<Binding>,
    /// The variables of a script, or the parameters of a function. A view sees neither.
    pub(super) locals: Locals,
    /// How many seeds it has given, and how many queries it has run.
    seeds: Cell<u64>,
    fetches: Cell<usize>,
    nesting: usize,
    /// Inside a stored view, whose names never mean what its reader's session has.
    pub(super) is_stored: bool,
    /// The rows of a stored view's query, while they are given the view's columns.
    input: Option<plans::Rows>,
    pub(super) uses: Rc<RefCell<Uses>>,
    /// Inside the views that it has read.
    observed: RefCell<Vec<plans::Observed>>,
}

impl ResolverContext for Names<'_> {
    fn source(&self, relation: &Relation) -> Result<Source, Condition> {
        let cx = self.cx;
        let rows = match &relation.node {
            Node::Table { name, options } => return self.table(name, options),
            Node::Read { format: None, options, paths, .. } if options.contains_key(FILE_LITERAL) => {
                self.uses.borrow_mut().has_file_literal = true;
                let read =
                    file_literal::with_format(cx, options, paths).and_then(|read| self.read(&read.into()));
                read.map_err(file_literal::with_similar_name)?
            }
            Node::Read { format: Some(format), schema, options, paths }
                if let Some(source) = cx.session.registered(Registered::Source, format) =>
            {
                self.resolve(&cx.read_from_python(&source, schema.as_ref(), options, paths)?)?.rows
            }
            Node::Read { format, schema, options, paths } if is_libsvm(format.as_deref()) => {
                read_libsvm(&InSession { cx, names: Some(self) }, schema.as_ref(), options, paths)?
            }
            Node::Read { .. } => self.read(relation)?,
            Node::Stream(read) => return self.stream_source(relation.plan_id, read),
            Node::Local { data, schema } => local(data.as_deref(), schema.as_ref())?,
            Node::CachedRelation(_) if let Some(rows) = &self.input => rows.clone(),
            Node::CachedRelation(id) => match self.kept(id)? {
                CachedRelation::DataFrame(query) => self.enter(&query, self.nesting)?.rows,
                CachedRelation::Checkpoint(rows) => plans::Rows::clone(&rows),
                CachedRelation::Memory(table) => table.rows()?,
            },
            Node::Catalog { command, arguments } => {
                super::run_command(cx, *command, arguments)?.into_rows()?
            }
            _ => return Err(invalid_plan("a relation has no input")),
        };
        Ok(Source { rows, name: Vec::new() })
    }

    fn library(&self, call: &Opaque, inputs: Vec<plans::Rows>) -> Result<plans::Rows, Condition> {
        if let Some(call) = call.get() {
            return crate::graph::rows(self.cx, self, call, inputs);
        }
        if let Some(call) = call.get() {
            return crate::ml::rows(self.cx, self, call, inputs);
        }
        let dataset = call.get().ok_or_else(|| invalid_plan("a call of an unknown library"))?;
        Ok(self.enter(dataset, self.nesting)?.rows)
    }

    fn bound(&self, id: &str) -> Result<Option<Resolved>, Condition> {
        match self.input.is_none().then(|| self.kept(id)).transpose()? {
            Some(CachedRelation::DataFrame(query)) => self.enter(&query, self.nesting).map(Some),
            Some(CachedRelation::Checkpoint(_) | CachedRelation::Memory(_)) | None => Ok(None),
        }
    }

    fn frames_with(&self, plan_id: i64, parts: &[String]) -> Vec<i64> {
        self.binding.remember("column of another DataFrame", &format!("{plan_id} {parts:?}"), || {
            let cx = self.cx;
            let other = cx.session.bound(plan_id).filter(|_| cx.finds_relatives);
            let other = other.and_then(|other| cx.analyze(|cx| Names::of(cx).enter(&other, 0)).ok());
            other.map(|other| other.frames_with(parts, &cx.functions)).unwrap_or_default()
        })
    }

    fn seed(&self) -> i64 {
        self.next_seed() ^ self.cx.batch.map_or(0, |batch| batch.salt())
    }

    fn stream(&self) -> Option<&dyn plans::StreamContext> {
        self.cx.batch.map(|batch| batch as _)
    }

    fn rows(&self, plan: LogicalPlan) -> Result<Vec<RecordBatch>, Condition> {
        let number = self.fetches.replace(self.fetches.get() + 1);
        let known = self.binding.inputs().fetched.get(&number).cloned();
        if let Some(batches) = known {
            return Ok(batches);
        }
        let batches = self.current_rows(plan)?;
        Ok(self.binding.inputs().fetched.entry(number).or_insert(batches).clone())
    }

    fn current_rows(&self, plan: LogicalPlan) -> Result<Vec<RecordBatch>, Condition> {
        self.cx.run(self.cx.query(plan))?.collect()
    }

    fn cached(&self, plan_id: i64, rows: plans::Rows) -> Result<plans::Rows, Condition> {
        self.cx.cached(&Subject::DataFrame(plan_id), rows)
    }

    fn observation(&self, name: &str, plan_id: i64) -> Option<Arc<String>> {
        self.cx.observation(name, plan_id)
    }

    fn function(&self, name: &str, gives_table: bool) -> Option<Arc<PythonFunction>> {
        let kind = if gives_table { Registered::Table } else { Registered::Function };
        let look_up = || self.cx.session.registered(kind, name).filter(|_| !self.is_stored);
        let function =
            self.binding.remember(if gives_table { "table function" } else { "function" }, name, look_up)?;
        self.binding.note_object(DefinitionId::Python(Arc::clone(&function)));
        self.uses.borrow_mut().temporary.get_or_insert_with(|| ("function", name.to_owned()));
        Some(function)
    }

    fn test_function(&self, name: &str) -> Option<Arc<ScalarUDF>> {
        name.starts_with("test_").then(|| self.cx.engine.context().udf(name).ok())?
    }

    fn check_settings(&self, part: plans::Part<'_>) -> Result<(), Condition> {
        self.cx.check_part(part)
    }

    fn environment(&self, language: Language) -> Result<Environment, Condition> {
        self.cx.environment(language)
    }

    fn notify(&self, notice: String) {
        self.cx.engine.notify(notice);
    }

    fn parse(&self, text: &str) -> Result<Expression, Condition> {
        firesteel_spark_sql::parse_expression_with(text, &self.cx.functions.conf.clone().into())
    }
}

impl<'a> Names<'a> {
    pub fn of(cx: &'a StatementContext<'a>) -> Self {
        Self::with(cx, Binding::new(cx.functions.conf.clone(), cx.session.database()))
    }

    fn with(cx: &'a StatementContext<'a>, binding: Arc<Binding>) -> Self {
        let (seeds, fetches, uses) = Default::default();
        Self {
            cx,
            binding,
            seeds,
            fetches,
            nesting: 0,
            is_stored: false,
            input: None,
            uses,
            observed: RefCell::default(),
            locals: cx.locals.clone(),
        }
    }

    /// For the body of a SQL function. Each call has a binding of its own, the same for every action.
    pub(super) fn of_function<'p>(
        &self,
        cx: &'p StatementContext<'p>,
        function: &plans::SqlFunction,
        locals: Locals,
    ) -> Names<'p> {
        let new = || Binding::new(cx.functions.conf.clone(), function.database.clone());
        let number = self.seeds.replace(self.seeds.get() + 1);
        let binding = Arc::clone(self.binding.inputs().calls.entry(number).or_insert_with(new));
        let (is_stored, uses) = (self.is_stored || !function.is_temporary, Rc::clone(&self.uses));
        Names { locals, nesting: self.nesting + 1, is_stored, uses, ..Names::with(cx, binding) }
    }

    pub fn resolve(&self, relation: &Relation) -> Result<Resolved, Condition> {
        let outer = self.observed.take();
        let resolved = plans::resolve(relation, self, &self.cx.functions);
        let in_views = self.observed.replace(outer);

        let mut resolved = resolved?;
        for observed in in_views {
            if resolved.observed.iter().all(|known| known.name != observed.name) {
                resolved.observed.push(observed);
            }
        }
        Ok(resolved)
    }

    fn next_seed(&self) -> i64 {
        let number = self.seeds.replace(self.seeds.get() + 1);
        BuildHasherDefault::<DefaultHasher>::default().hash_one((self.binding.id, number)).cast_signed()
    }

    pub fn uses(&self) -> Uses {
        self.uses.borrow().clone()
    }

    fn kept(&self, id: &str) -> Result<CachedRelation, Condition> {
        let known = self.binding.inputs().relations.get(id).cloned();
        let relation = known.or_else(|| self.cx.session.kept(id)).ok_or_else(|| gone(id))?;
        Ok(self.binding.inputs().relations.entry(id.to_owned()).or_insert(relation).clone())
    }

    /// Resolves a DataFrame or a temporary view that this query reads.
    fn enter(&self, query: &BoundQuery, nesting: usize) -> Result<Resolved, Condition> {
        let resolve = || {
            let conf = effective_conf(&query.binding.conf, &self.cx.functions.conf);
            let other = (conf != self.cx.functions.conf).then(|| self.cx.with_conf(&conf));
            let cx = other.as_ref().unwrap_or(self.cx);
            let resolve = |cx: &StatementContext<'_>| {
                let inside = Names::with(cx, Arc::clone(&query.binding));
                Names { nesting, locals: Locals::default(), uses: Rc::clone(&self.uses), ..inside }
                    .resolve(&query.relation)
            };

            // A filter or a sort may name a column that a cached DataFrame has left out.
            let mut resolved = resolve(cx);
            for fewer in [FrameCaches::OfViews, FrameCaches::None] {
                let misses_column =
                    resolved.as_ref().is_err_and(|error| error.name.starts_with("UNRESOLVED_COLUMN"));
                if misses_column && cx.frame_caches == FrameCaches::All {
                    let mut uncached = cx.clone();
                    uncached.frame_caches = fewer;
                    resolved = resolve(&uncached);
                }
            }
            resolved
        };
        let resolved = match &self.cx.analysis {
            Some(analysis) => analysis.outline(self.cx, query.binding.id, resolve)?,
            None => resolve()?,
        };
        self.binding.reads_from(&query.binding)?;
        Ok(resolved)
    }

    fn read(&self, relation: &Relation) -> Result<plans::Rows, Condition> {
        let Node::Read { format, schema, options, paths } = &relation.node else {
            return Err(invalid_plan("a relation is no read"));
        };
        let format = format.as_deref();
        let name = self.cx.format_or_default(format);
        let connector = self.cx.connectors().of_format(name);
        if options.contains_key(PREDICATES) && !connector.capabilities().takes_predicates {
            return Err(Condition::unsupported(format!("reading {name} with predicates")));
        }

        let address = |path: &String| address_of(&self.cx.data_path(path).ok()?).ok();
        let addresses: Vec<String> = paths.iter().chain(options.get("path")).filter_map(address).collect();
        self.binding.inputs().addresses.extend(addresses);

        let rows = connector
            .read(self, &ReadRequest { relation, format, schema: schema.as_ref(), options, paths })?;
        self.cx.note_read(paths, options, || rows.fields());
        Ok(rows)
    }

    /// The files of a `Read`, as they were when it was first resolved or last refreshed.
    pub fn bound_files(&self, request: &ReadRequest<'_>) -> Result<plans::Rows, Condition> {
        let ReadRequest { relation, format, schema, options, paths } = *request;
        let cx = self.cx;
        let node = &relation.node;

        // A plain client sends the same read with each action.
        let resent = relation.plan_id.filter(|_| !cx.client_binds);
        let conf = &cx.functions.conf;
        let bound = self.binding.inputs().reads.iter().find(|read| read.node == *node).cloned();
        let known = bound.or_else(|| {
            cx.session.cache().read(resent?, node).filter(|read| read.conf.as_ref() == Some(conf))
        });
        let read = match known {
            Some(read) if read.conf.as_ref().is_some_and(|planned| reads_alike(planned, conf)) => read,
            stale => {
                let schema = stale.map(|read| DataType::Struct(read.schema)).or_else(|| schema.cloned());
                let scan = cx.read(format, schema.as_ref(), options, paths)?;
                let files = firesteel_spark_files::files_of(&scan.plan).map_err(|error| of_engine(&error))?;
                let rows = plans::Rows::of(scan.with_files, &scan.schema)?;
                let read = BoundRead {
                    node: node.clone(),
                    rows,
                    schema: scan.schema,
                    files: files.into(),
                    conf: Some(conf.clone()),
                };
                if let Some(plan_id) = resent {
                    cx.session.cache().has_read(plan_id, read.clone());
                }
                read
            }
        };
        let (rows, mut inputs) = (read.rows.clone(), self.binding.inputs());
        inputs.reads.retain(|known| known.node != *node);
        inputs.reads.push(read);
        Ok(rows)
    }

    fn stored_view(
        &self,
        table: &Table,
        view: &ViewDefinition,
        binding: Arc<Binding>,
        nesting: usize,
    ) -> Result<plans::Rows, Condition> {
        let cx = self.cx.with_captured(&view.settings);
        let uses = Rc::clone(&self.uses);
        let inside =
            Names { nesting, locals: Locals::default(), is_stored: true, uses, ..Names::with(&cx, binding) };
        let rows = inside.resolve(&cx.parse_query(&view.text)?)?.rows;
        inside.conform(rows, table, &view.query_columns, &view.schema_mode)
    }

    /// Gives the rows of a view's query the view's columns.
    fn conform(
        self,
        rows: plans::Rows,
        table: &Table,
        query_columns: &[String],
        schema_mode: &str,
    ) -> Result<plans::Rows, Condition> {
        match views::conformed(
            table,
            query_columns,
            schema_mode,
            &rows.fields(),
            self.cx.functions.case_sensitive,
        )? {
            Some(conformed) => Ok(Names { input: Some(rows), ..self }.resolve(&conformed)?.rows),
            None => Ok(rows),
        }
    }

    fn temporary_view(
        &self,
        table: &Table,
        view: &View,
        binding: &Arc<Binding>,
        nesting: usize,
    ) -> Result<plans::Rows, Condition> {
        let query = BoundQuery { binding: Arc::clone(binding), ..view.query.clone() };
        let Resolved { rows, observed, .. } = self.enter(&query, nesting)?;
        self.observed.borrow_mut().extend(observed);
        if !view.is_by_names {
            return Ok(rows);
        }

        let query_columns: Vec<String> = view.schema.iter().map(|field| field.name.clone()).collect();
        let conf = effective_conf(&binding.conf, &self.cx.functions.conf);
        let own = (conf != self.cx.functions.conf).then(|| self.cx.with_conf(&conf));
        Names::of(own.as_ref().unwrap_or(self.cx)).conform(rows, table, &query_columns, "BINDING")
    }

    /// What the name means now.
    pub(super) fn current(&self, name: &[String]) -> Result<Option<Arc<Table>>, Condition> {
        if let Some(view) =
            self.cx.temporary_view(name).filter(|_| !self.is_stored && !self.binding.means_stored_table(name))
        {
            return Ok(Some(view));
        }
        let mut qualified = self.cx.qualify(name)?;
        if name.len() == 1 {
            qualified = TableName { database: self.binding.database.clone(), ..qualified };
        }
        Ok(self.cx.load(&qualified)?.map(Arc::new))
    }

    /// Notes what a name means, and returns the binding for the query of a view.
    fn bind_table(&self, key: Vec<String>, table: &Arc<Table>) -> Arc<Binding> {
        let binding = match &table.definition {
            Definition::Temporary(view) if view.is_by_names => view.query.binding.unbound(),
            Definition::Temporary(view) => Arc::clone(&view.query.binding),
            Definition::Stored(_, metadata) => {
                let database = metadata.view().map_or(&metadata.database, |view| &view.database);
                Binding::new(self.binding.conf.clone(), database.clone())
            }
        };
        let bound = BoundTable { table: Arc::clone(table), binding: Arc::clone(&binding) };
        self.binding.inputs().tables.insert(key, bound);
        binding
    }

    /// A view stays as it was bound. A table is as its catalog has it now.
    fn now(&self, bound: &Arc<Table>) -> Result<Option<Arc<Table>>, Condition> {
        match &bound.definition {
            Definition::Stored(catalog, metadata) if !bound.is_view() => {
                let (database, name) = (metadata.database.clone(), metadata.name.clone());
                Ok(self.cx.load(&TableName { catalog: Arc::clone(catalog), database, name })?.map(Arc::new))
            }
            _ => Ok(Some(Arc::clone(bound))),
        }
    }

    /// The columns that a table had when it was bound, from its rows as they are now.
    pub fn as_bound(
        &self,
        rows: plans::Rows,
        table: &str,
        now: &[Field],
        schema: &[Field],
    ) -> Result<plans::Rows, Condition> {
        let column = |old: &Field| {
            let is_same =
                |new: &Field| new.name.eq_ignore_ascii_case(&old.name) && new.data_type == old.data_type;
            now.iter().any(is_same).then(|| Expression::column(&old.name)).ok_or_else(|| {
                let message = format!(
                    "the column `{}` of the table `{table}` has changed since the DataFrame was made; read the table again",
                    old.name
                );
                Condition::new("INCOMPATIBLE_TABLE_CHANGE_AFTER_ANALYSIS.COLUMNS_MISMATCH", "51024", message)
                    .raised_as("org.apache.spark.sql.AnalysisException")
            })
        };
        let expressions = schema.iter().map(column).collect::<Result<_, _>>()?;
        self.above(rows, |input| Node::Project { input, expressions })
    }

    /// Resolves one more step over rows that are resolved.
    pub fn above(
        &self,
        rows: plans::Rows,
        step: impl FnOnce(Box<Relation>) -> Node,
    ) -> Result<plans::Rows, Condition> {
        let input = Box::new(Node::CachedRelation(String::new()).into());
        let names = Names { input: Some(rows), ..Names::of(self.cx) };
        Ok(names.resolve(&step(input).into())?.rows)
    }

    pub fn table(&self, name: &[String], options: &Options) -> Result<Source, Condition> {
        if let Some(key) = options.keys().find(|key| firesteel_common::names_a_secret(key)) {
            self.uses.borrow_mut().secret_option = Some(key.clone());
        }
        let key = table_key(name);
        let known = self.binding.inputs().tables.get(&key).cloned();
        let is_new = known.is_none();
        let nesting = self.nesting + usize::from(is_new);
        let found = match &known {
            Some(known) => self.now(&known.table),
            None => self.current(name),
        };
        if !matches!(found, Ok(Some(_)))
            && let Some(rows) = self.below_table(name, options)?
        {
            return Ok(Source { rows, name: name.to_vec() });
        }
        let is_lake = |format: &str| self.cx.connectors().of_format(format).capabilities().is_versioned;
        let forbids_files = !self.cx.functions.conf.flag("spark.sql.runSQLOnFiles", true);
        let table = match (found?, name) {
            (Some(table), _) => table,
            (None, _) if forbids_files => return Err(super::no_table(name)),
            // `` parquet.`/data/x` ``
            (None, [format, path])
                if known.is_none()
                    && (is_lake(format) && path.contains('/') || self.cx.check_format(format).is_ok()) =>
            {
                if !is_lake(format) && TIME_TRAVEL.iter().any(|key| options.contains_key(*key)) {
                    return Err(Condition::unsupported(format!("an earlier version of {format} files")));
                }
                let (format, paths) = (Some(format.clone()), vec![path.clone()]);
                let read = Node::Read { format, schema: None, options: options.clone(), paths };
                return Ok(Source { rows: self.read(&read.into())?, name: Vec::new() });
            }
            // Only a path has such characters, so the first part was meant as a format.
            (None, [format, path]) if path.contains(['/', '.']) => {
                self.cx.check_format(format)?;
                return Err(super::no_table(name));
            }
            (None, _) => return Err(super::hints::no_table_with_hint(self.cx, name)),
        };
        let travels = TIME_TRAVEL.iter().any(|key| options.contains_key(*key));
        if travels && !self.cx.is_versioned(&table) {
            return Err(Condition::unsupported(format!(
                "an earlier version of `{}`, which is no lake table,",
                table.name
            ))
            .instead("USING delta, or spark.sql.sources.default=delta"));
        }
        let (schema, binding) = match known {
            Some(known) => (known.table.schema.clone(), known.binding),
            None => (table.schema.clone(), self.bind_table(key.clone(), &table)),
        };
        let mut rows = match &table.definition {
            _ if nesting > NESTING_MAX => return Err(recursive(&table.name)),
            Definition::Temporary(view) => {
                self.uses.borrow_mut().temporary.get_or_insert_with(|| ("view", table.name.clone()));
                self.temporary_view(&table, view, &binding, nesting)?
            }
            Definition::Stored(catalog, metadata) => {
                self.cx.authorize(&table, Privilege::Select)?;
                table.check_supported()?;
                let in_warehouse = (catalog.name() == DEFAULT_CATALOG)
                    .then(|| (metadata.database.clone(), table.name.to_lowercase()));
                self.uses.borrow_mut().stored.extend(in_warehouse);
                self.cx.note_table_read(&table);
                self.cx.session.cache().follow(&table.subject(), metadata);
                match &metadata.kind {
                    TableKind::Table(_) => self.cx.open(&table).scan(self, options)?,
                    TableKind::View(view) => self.stored_view(&table, view, Arc::clone(&binding), nesting)?,
                }
            }
        };
        let (has_cache, is_by_names) = match &table.definition {
            Definition::Temporary(view) => {
                // A global view's cache goes by its name, which another view may have now.
                let is_current =
                    || self.cx.temporary_view(name).is_some_and(|current| Arc::ptr_eq(&current, &table));
                (table.database.is_none() || is_current(), view.is_by_names)
            }
            Definition::Stored(..) => (options.is_empty(), table.is_view()),
        };
        if has_cache
            && (!is_by_names || self.cx.session.cache().follow_view(&table.subject(), &binding, is_new))
        {
            rows = self.cx.cached(&table.subject(), rows)?;
        }
        if table.schema != schema && !travels {
            rows = self.as_bound(rows, &table.name, &table.schema, &schema)?;
        }
        let name = match &table.database {
            Some(database) => {
                let catalog = table.catalog_name().unwrap_or(&self.cx.functions.catalog);
                [catalog]
                    .into_iter()
                    .chain(database.split_terminator('.'))
                    .chain([table.name.as_str()])
                    .map(str::to_owned)
                    .collect()
            }
            None => vec![table.name.clone()],
        };
        Ok(Source { rows, name })
    }
}

pub fn recursive(name: &str) -> Condition {
    Condition::new("RECURSIVE_VIEW", "42K0H", format!("the view `{name}` reads itself; give it another name"))
}

fn gone(id: &str) -> Condition {
    let message = format!("there is no DataFrame {id} here any more");
    Condition::new("CONNECT_INVALID_PLAN.DATAFRAME_NOT_FOUND", "56K00", message).with("dfId", id)
}
