//! A session: settings, views, functions, caches and the open transaction.

use crate::analysis::Outlines;
use crate::artifacts::Artifacts;
use crate::catalog::{ApplicationCatalog, BoundQuery, CachedRelation, Table, VariableScope};
use crate::engine::{Engine, EngineSession};
use crate::extensions::{Extensions, lock};
use crate::session_cache::SessionCache;
use crate::settings::Settings;
use crate::transaction::OpenTransaction;
use datafusion::error::DataFusionError;
use firesteel_sources::catalog::{Catalogs, DEFAULT_DATABASE, FunctionMetadata};
use firesteel_sources::warehouse::WarehouseSettings;
use firesteel_spark_tree::PythonFunction;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use tokio::sync::OnceCell;

/// The setting with the catalog of names that have none. `USE` changes it, so views and DataFrames keep it like other settings.
pub const CURRENT_CATALOG: &str = "spark.sql.defaultCatalog";

pub struct Session {
    pub user: String,
    pub shared: Arc<ApplicationCatalog>,
    pub artifacts: Arc<Artifacts>,
    pub variables: Arc<VariableScope>,
    pub extensions: Arc<Extensions>,
    pub ml_objects: Arc<crate::ml::MlObjects>,
    pub graph_results: Arc<crate::graph::GraphResults>,
    engine: OnceCell<Arc<dyn EngineSession>>,
    /// Stands in for `engine` until that is needed.
    in_driver: OnceLock<Option<Arc<dyn EngineSession>>>,
    catalogs: Arc<OnceLock<Catalogs>>,
    state: Arc<Mutex<State>>,
    /// Inside `foreachBatch`: the query's, which gets each change too. It is locked second.
    query_state: Option<Arc<Mutex<State>>>,
    views: Arc<Mutex<TemporaryViews>>,
    objects: Arc<Mutex<Objects>>,
    cache: Arc<Mutex<SessionCache>>,
    outlines: Arc<Mutex<Outlines>>,
    transaction: Arc<Mutex<Option<OpenTransaction>>>,
}

/// A session's views, by their names in lower case.
type TemporaryViews = BTreeMap<String, Arc<Table>>;

/// What a session has in Python. Each kind has names of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Registered {
    Function,
    Table,
    Source,
}

#[derive(Clone)]
struct State {
    settings: Settings,
    /// The one that `USE` chose. Its catalog is in the settings.
    database: Option<String>,
}

/// What the client has sent or registered.
#[derive(Default, Clone)]
struct Objects {
    /// Checkpoints and bound DataFrames, by their ids.
    kept: BTreeMap<String, CachedRelation>,
    /// By their names in lower case.
    python: BTreeMap<(Registered, String), Arc<PythonFunction>>,
    sql_functions: BTreeMap<String, Arc<FunctionMetadata>>,
}

impl Session {
    pub fn new(user: &str, shared: Arc<ApplicationCatalog>, initial: &BTreeMap<String, String>) -> Self {
        Self {
            user: user.to_owned(),
            cache: shared.new_cache(),
            shared,
            artifacts: Arc::default(),
            variables: Arc::default(),
            extensions: Arc::default(),
            ml_objects: Default::default(),
            graph_results: Default::default(),
            engine: OnceCell::new(),
            in_driver: OnceLock::new(),
            catalogs: Arc::default(),
            outlines: Arc::default(),
            transaction: Arc::default(),
            views: Arc::default(),
            query_state: None,
            objects: Arc::default(),
            state: Arc::new(Mutex::new(State { settings: Settings::new(initial), database: None })),
        }
    }

    /// Another session that begins with this one's settings, views and files.
    pub fn fork(&self) -> Self {
        let state = self.state().clone();
        let mut objects = self.objects().clone();
        objects.kept.retain(|_, relation| !matches!(relation, CachedRelation::DataFrame(_)));

        let copy = Self {
            catalogs: Arc::new(OnceLock::clone(&self.catalogs)),
            variables: Arc::new(VariableScope::clone(&self.variables)),
            views: self.copy_of_views(),
            objects: Arc::new(Mutex::new(objects)),
            ..Self::new(&self.user, Arc::clone(&self.shared), state.settings.all())
        };
        copy.state().database = state.database;
        copy.artifacts.copy(&self.artifacts);
        copy
    }

    /// A streaming query's session. Its settings, database, views and transaction are its own.
    /// The rest is shared, so that a batch can be joined with the script's DataFrames and caches.
    pub fn for_query(&self) -> Self {
        let State { settings, database } = self.state().clone();
        Self {
            state: Arc::new(Mutex::new(State { settings: settings.for_query(), database })),
            transaction: Arc::default(),
            ..self.with_views(self.copy_of_views())
        }
    }

    /// The script's `spark` inside a function of `foreachBatch`. The settings that it changes and the
    /// transaction that it starts hold for the batch's writes too, which would otherwise silently run without them.
    pub fn inside(&self, query: &Self) -> Self {
        Self {
            query_state: Some(Arc::clone(&query.state)),
            transaction: Arc::clone(&query.transaction),
            ..self.with_views(Arc::clone(&self.views))
        }
    }

    fn copy_of_views(&self) -> Arc<Mutex<TemporaryViews>> {
        Arc::new(Mutex::new(lock(&self.views).clone()))
    }

    fn with_views(&self, views: Arc<Mutex<TemporaryViews>>) -> Self {
        Self {
            user: self.user.clone(),
            shared: Arc::clone(&self.shared),
            artifacts: Arc::clone(&self.artifacts),
            variables: Arc::clone(&self.variables),
            extensions: Arc::clone(&self.extensions),
            ml_objects: Arc::clone(&self.ml_objects),
            graph_results: Arc::clone(&self.graph_results),
            engine: self.engine.clone(),
            in_driver: OnceLock::new(),
            catalogs: Arc::clone(&self.catalogs),
            state: Arc::clone(&self.state),
            query_state: None,
            views,
            objects: Arc::clone(&self.objects),
            cache: Arc::clone(&self.cache),
            outlines: Arc::clone(&self.outlines),
            transaction: Arc::clone(&self.transaction),
        }
    }

    fn objects(&self) -> MutexGuard<'_, Objects> {
        lock(&self.objects)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // Each change is one assignment: a panic leaves nothing half done.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The session on the engine. The first call begins it, with the settings that there are by then.
    pub async fn engine(&self, engine: &dyn Engine) -> Result<&Arc<dyn EngineSession>, DataFusionError> {
        self.engine
            .get_or_try_init(|| {
                let settings = self.state().settings.begin().clone();
                async move { engine.session(&settings).await }
            })
            .await
    }

    /// `None` once the session on the engine has begun, or if its settings are wrong: beginning it will say so.
    pub fn in_driver(&self, engine: &dyn Engine) -> Option<Arc<dyn EngineSession>> {
        let begin = || {
            let settings = self.settings(|settings| settings.all().clone());
            engine.in_driver(&settings).ok().map(|session| Arc::new(session) as _)
        };
        if self.engine.initialized() { None } else { self.in_driver.get_or_init(begin).clone() }
    }

    /// They are chosen when they are first needed, and stay.
    pub fn catalogs(&self, engine: &Arc<dyn EngineSession>) -> &Catalogs {
        self.catalogs.get_or_init(|| {
            let (settings, told) =
                (self.settings(|settings| WarehouseSettings::of(settings.all())), Arc::clone(engine));
            Catalogs::open(
                &settings,
                engine.context().runtime_env(),
                Arc::new(move |notice| told.notify(notice)),
                self.shared.own_partitions.clone(),
            )
        })
    }

    /// `with` must not ask the session for anything else: it is locked.
    pub fn settings<T>(&self, with: impl FnOnce(&mut Settings) -> T) -> T {
        let settings = &mut self.state().settings;
        match &self.query_state {
            Some(query) => settings.inside(&mut lock(query).settings, with),
            None => with(settings),
        }
    }

    pub fn view(&self, name: &str) -> Option<Arc<Table>> {
        lock(&self.views).get(&name.to_lowercase()).cloned()
    }

    pub fn views(&self) -> Vec<Arc<Table>> {
        lock(&self.views).values().cloned().collect()
    }

    /// False if there is one, and it is not to be replaced.
    pub fn add_view(&self, view: Table, replace: bool) -> bool {
        let key = view.name.to_lowercase();
        let mut views = lock(&self.views);
        if !replace && views.contains_key(&key) {
            return false;
        }
        let view = Arc::new(view);
        let replaced = views.insert(key, Arc::clone(&view));
        drop(views);
        if let Some(replaced) = replaced {
            self.cache().hand_over(&replaced, &view);
            self.uncache(replaced);
        }
        true
    }

    pub fn drop_view(&self, name: &str) -> bool {
        let dropped = lock(&self.views).remove(&name.to_lowercase());
        dropped.map(|view| self.uncache(view)).is_some()
    }

    /// Drops the cached rows of a view that is gone, and of what only the view has read.
    fn uncache(&self, view: Arc<Table>) {
        let subject = view.subject();
        drop(view);
        let mut cache = self.cache();
        cache.unpersist(&subject);
        cache.drop_unreachable();
    }

    pub fn register(&self, kind: Registered, function: Arc<PythonFunction>) {
        self.objects().python.insert((kind, function.name.to_lowercase()), function);
    }

    pub fn drop_function(&self, name: &str) -> bool {
        let (mut state, name) = (self.objects(), name.to_lowercase());
        let before = state.python.len();
        state.python.retain(|(kind, known), _| *kind == Registered::Source || *known != name);
        state.sql_functions.remove(&name).is_some() || state.python.len() < before
    }

    /// False if a function has its name, and is not to be replaced.
    pub fn add_sql_function(&self, function: FunctionMetadata, replace: bool) -> bool {
        let name = function.name.to_lowercase();
        let is_free = replace || !self.functions().contains(&name);
        if is_free {
            self.drop_function(&name);
            self.objects().sql_functions.insert(name, Arc::new(function));
        }
        is_free
    }

    pub fn sql_function(&self, name: &str) -> Option<Arc<FunctionMetadata>> {
        self.objects().sql_functions.get(&name.to_lowercase()).cloned()
    }

    pub fn registered(&self, kind: Registered, name: &str) -> Option<Arc<PythonFunction>> {
        self.objects().python.get(&(kind, name.to_lowercase())).cloned()
    }

    /// The names of the functions that it has registered.
    pub fn functions(&self) -> Vec<String> {
        let state = self.objects();
        state
            .python
            .keys()
            .filter(|(kind, _)| *kind != Registered::Source)
            .map(|(_, name)| name.clone())
            .chain(state.sql_functions.keys().cloned())
            .collect()
    }

    pub fn database(&self) -> String {
        let state = self.state();
        let settings = state.settings.all();
        let of_catalog =
            || self.shared.connectors.default_namespace(settings, settings.get(CURRENT_CATALOG)?);
        state.database.clone().or_else(of_catalog).unwrap_or_else(|| DEFAULT_DATABASE.to_owned())
    }

    /// What `START TRANSACTION` has begun.
    pub fn transaction(&self) -> MutexGuard<'_, Option<OpenTransaction>> {
        self.transaction.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn use_database(&self, name: &str) {
        for state in self.query_state.iter().chain([&self.state]) {
            lock(state).database = Some(name.to_owned());
        }
    }

    pub fn keep(&self, id: &str, relation: CachedRelation) {
        self.objects().kept.insert(id.to_owned(), relation);
    }

    pub fn kept(&self, id: &str) -> Option<CachedRelation> {
        self.objects().kept.get(id).cloned()
    }

    /// The bound DataFrame that the client knows by this number.
    pub fn bound(&self, plan_id: i64) -> Option<BoundQuery> {
        self.objects().kept.values().find_map(|kept| match kept {
            CachedRelation::DataFrame(query) if query.relation.plan_id == Some(plan_id) => {
                Some(query.clone())
            }
            _ => None,
        })
    }

    /// The client has dropped these. They last as long as a view or another DataFrame reads them.
    pub fn forget<'i>(&self, ids: impl IntoIterator<Item = &'i str>) {
        for id in ids {
            self.release_observation(id);
            let forgotten = self.objects().kept.remove(id);
            drop(forgotten);
        }
        self.cache().drop_unreachable();
    }

    pub fn outlines(&self) -> MutexGuard<'_, Outlines> {
        self.outlines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn cache(&self) -> MutexGuard<'_, SessionCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
