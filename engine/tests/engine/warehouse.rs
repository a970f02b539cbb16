//! The warehouse as a catalog, on a disk and in an object store.

use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::catalog::{
    Catalog, CatalogError, Catalogs, DEFAULT_CATALOG, DatabaseMetadata, TableFiles, TableKind, TableMetadata,
    ViewDefinition,
};
use firesteel_sources::replacement::{announce, file_tag};
use firesteel_sources::warehouse::WarehouseSettings;
use futures::TryStreamExt;
use futures::future::join_all;
use object_store::memory::InMemory;
use object_store::path::Path as ObjectPath;
use object_store::{ObjectStore, ObjectStoreExt};
use std::path::Path;
use std::sync::Arc;

const SCHEMA: &str = r#"{"type":"struct","fields":[]}"#;

/// A directory on a disk or in a store, with any number of warehouses in it.
struct Site {
    root: String,
    runtime: Arc<RuntimeEnv>,
    store: Arc<dyn ObjectStore>,
    _directory: tempfile::TempDir,
}

fn sites() -> [Site; 2] {
    [true, false].map(|on_disk| {
        let (directory, runtime) = (tempfile::tempdir().unwrap(), Arc::new(RuntimeEnv::default()));
        let (root, store): (_, Arc<dyn ObjectStore>) = match on_disk {
            true => {
                let store = object_store::local::LocalFileSystem::new_with_prefix(directory.path()).unwrap();
                (directory.path().display().to_string(), Arc::new(store))
            }
            false => ("s3://bucket".to_owned(), Arc::new(InMemory::new())),
        };
        runtime.register_object_store(&"s3://bucket".parse().unwrap(), Arc::clone(&store));
        Site { root, runtime, store, _directory: directory }
    })
}

impl Site {
    fn open(&self, name: &str) -> Arc<dyn Catalog> {
        self.open_with(&WarehouseSettings { explicit: Some(self.path(name)), ..Default::default() })
    }

    fn open_with(&self, settings: &WarehouseSettings) -> Arc<dyn Catalog> {
        Arc::clone(
            Catalogs::open(settings, Arc::clone(&self.runtime), Arc::new(drop), Default::default())
                .get(DEFAULT_CATALOG)
                .unwrap(),
        )
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.root)
    }

    async fn put(&self, file: &str, text: &str) {
        self.store.put(&ObjectPath::from(file), text.to_owned().into()).await.unwrap();
    }

    async fn files(&self, below: &str) -> Vec<String> {
        let listed = self.store.list(Some(&below.into())).map_ok(|file| file.location.to_string());
        let mut files: Vec<String> = listed.try_collect().await.unwrap();
        files.sort();
        files
    }

    async fn copy(&self, from: &str, to: &str) {
        for file in self.files(from).await {
            let bytes = self.store.get(&file.as_str().into()).await.unwrap().bytes().await.unwrap();
            self.store.put(&file.replacen(from, to, 1).into(), bytes.into()).await.unwrap();
        }
    }

    /// A managed table with one file.
    async fn create(&self, catalog: &Arc<dyn Catalog>, database: &str, name: &str) -> TableMetadata {
        let location = catalog.new_location(database, name).await.unwrap();
        self.put(&format!("{}/k=1/rows", &location[self.root.len() + 1..]), name).await;
        let table = table(database, name, &location, true);
        catalog.create_table(&table).await.unwrap();
        table
    }
}

fn table(database: &str, name: &str, location: &str, is_managed: bool) -> TableMetadata {
    let (format, location) = ("csv".to_owned(), location.to_owned());
    let files =
        TableFiles { format, options: Default::default(), location, partition_by: Vec::new(), is_managed };
    TableMetadata {
        database: database.to_owned(),
        name: name.to_owned(),
        schema: SCHEMA.to_owned(),
        comment: None,
        properties: Default::default(),
        owner: None,
        created: None,
        kind: TableKind::Table(files),
    }
}

fn view(text: &str) -> TableMetadata {
    let view = ViewDefinition {
        text: text.to_owned(),
        database: "default".to_owned(),
        query_columns: Vec::new(),
        schema_mode: "COMPENSATION".to_owned(),
        settings: Default::default(),
    };
    TableMetadata { kind: TableKind::View(view), ..table("default", "v", "", false) }
}

fn database(name: &str, location: Option<String>) -> DatabaseMetadata {
    DatabaseMetadata { name: name.to_owned(), location, ..Default::default() }
}

async fn load(catalog: &Arc<dyn Catalog>, database: &str, name: &str) -> TableMetadata {
    catalog.load_table(database, name).await.unwrap().unwrap_or_else(|| panic!("no {database}.{name}"))
}

/// As the release before `Catalog` wrote it.
fn first_description(name: &str, path: &str) -> String {
    let fields = serde_json::json!({"version": 1, "name": name, "schema": SCHEMA, "format": "csv", "options": {},
        "path": path, "partition_by": [], "is_managed": true, "comment": null});
    fields.to_string()
}

#[test]
fn the_named_warehouse_comes_before_a_local_one_and_that_before_the_clusters() {
    let local = "/home/spark-warehouse";
    for (explicit, cluster, has_local, roots) in [
        (Some("file:../w/"), Some("/c"), true, &["/w"][..]),
        (Some("s3://b/w/"), None, true, &["s3://b/w"]),
        (None, Some("/c"), true, &[local, "/c"]),
        (None, Some("/c"), false, &["/c"]),
        (None, Some(local), true, &[local]),
        (None, None, false, &[local]),
    ] {
        let (explicit, cluster) = (explicit.map(str::to_owned), cluster.map(str::to_owned));
        let settings = WarehouseSettings { explicit, cluster, working_directory: Some("/home".to_owned()) };
        assert_eq!(settings.choose(|root| has_local && root == local), roots, "{settings:?}");
    }
}

#[tokio::test]
async fn a_table_of_the_cluster_that_a_local_warehouse_hides_is_refused() {
    let [site, _] = sites();
    let (cluster, local) = (site.open("cluster"), site.open("home/spark-warehouse"));
    for catalog in [&cluster, &local] {
        catalog.create_database(&database("shop", None)).await.unwrap();
        site.create(catalog, "default", "both").await;
    }
    site.create(&cluster, "shop", "theirs").await;
    let shared = site.create(&cluster, "default", "shared").await;
    let (cluster, working_directory) = (Some(site.path("cluster")), Some(site.path("home")));
    let both = site.open_with(&WarehouseSettings { explicit: None, cluster, working_directory });
    assert_eq!(both.list_tables("default").await.unwrap(), ["both", "shared"]);
    assert_eq!(load(&both, "default", "shared").await, shared);
    for (database, name) in [("default", "both"), ("shop", "theirs")] {
        let error = both.load_table(database, name).await.unwrap_err().to_string();
        assert!(error.contains(&site.path("cluster")) && error.contains("home/spark-warehouse"), "{error}");
    }
    let own = site.create(&local, "shop", "own").await;
    assert_eq!(load(&both, "shop", "own").await, own);
    assert_eq!(
        both.list_tables("shop").await.unwrap(),
        ["own"],
        "DROP DATABASE CASCADE must not reach the other"
    );
    assert_eq!(both.new_location("default", "new").await.unwrap(), site.path("home/spark-warehouse/new"));
}

#[tokio::test]
async fn a_copy_changes_only_what_lies_inside_it() {
    for site in sites() {
        let prod = site.open("prod");
        prod.create_database(&database("shop", None)).await.unwrap();
        prod.create_database(&database("far", Some(site.path("elsewhere")))).await.unwrap();
        for (database, name) in [("default", "t"), ("shop", "t"), ("far", "t")] {
            site.create(&prod, database, name).await;
        }
        prod.create_table(&table("default", "inside", &site.path("prod/raw"), false)).await.unwrap();
        for (file, name, path) in [
            ("prod", "old", "prod/old"),
            ("prod/shop.db", "old", "prod/shop.db/old"),
            ("prod/shop.db", "empty", "prod/shop.db/empty"),
            ("prod/shop.db", "located", "data/shop.db/located"),
        ] {
            site.put(&format!("{file}/_tables/{name}.json"), &first_description(name, &site.path(path)))
                .await;
            if name != "empty" {
                site.put(&format!("{path}/rows"), name).await;
            }
        }
        site.copy("prod", "test").await;
        let (test, before) = (site.open("test"), site.files("").await);
        for (database, name, path) in [
            ("default", "t", "test/t"),
            ("default", "old", "test/old"),
            ("default", "inside", "test/raw"),
            ("shop", "t", "test/shop.db/t"),
            ("shop", "old", "test/shop.db/old"),
            ("shop", "empty", "test/shop.db/empty"),
            ("shop", "located", "data/shop.db/located"),
            ("far", "t", "elsewhere/t"),
        ] {
            let table = load(&test, database, name).await;
            assert_eq!(table.files().unwrap().location, site.path(path));
            test.drop_table(&table).await.unwrap();
        }
        let kept = |file: &&String| !file.starts_with("test/") || file.ends_with("_database.json");
        assert_eq!(
            site.files("").await,
            Vec::from_iter(before.iter().filter(kept).cloned()),
            "{}",
            site.root
        );
        prod.drop_table(&load(&prod, "far", "t").await).await.unwrap();
        assert!(site.files("elsewhere").await.is_empty(), "they belong to the warehouse that created them");
    }
}

#[tokio::test]
async fn a_description_cannot_have_other_files_deleted() {
    for site in sites() {
        let catalog = site.open("w");
        site.put("precious/rows", "").await;
        site.put("w/other/rows", "").await;
        for path in ["w/../precious", "w/other", "w", "w/_tables"] {
            let mut description: serde_json::Value =
                first_description("t", &site.path(path)).parse().unwrap();
            description["warehouse"] = site.path("w").into();
            site.put("w/_tables/t.json", &description.to_string()).await;
            catalog.drop_table(&load(&catalog, "default", "t").await).await.unwrap();
            assert_eq!(site.files("").await, ["precious/rows", "w/other/rows"], "{path}");
        }
        for name in ["_tables", "..", "a/b", ""] {
            assert_eq!(
                catalog.new_location("default", name).await,
                Err(CatalogError::InvalidName(name.to_owned()))
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_creator_wins_and_no_change_is_lost() {
    for site in sites() {
        let create = async |n: i64| {
            let table = TableMetadata { created: Some(n), ..table("default", "T", "/x", false) };
            site.open("w").create_table(&table).await.is_ok().then_some(n)
        };
        let winners: Vec<_> = join_all((0..8).map(create)).await.into_iter().flatten().collect();
        let change = async |n: i64| {
            let add = |old: &TableMetadata| {
                let mut new = old.clone();
                new.properties.insert(n.to_string(), String::new());
                Ok::<_, CatalogError>(new)
            };
            site.open("w").update_table("default", "t", add).await.unwrap();
        };
        join_all((0..8).map(change)).await;
        let stored = load(&site.open("w"), "DEFAULT", "t").await;
        assert_eq!((Vec::from_iter(stored.created), stored.properties.len()), (winners, 8));
        assert_eq!(site.files("").await, ["w/_tables/t.json"]);
    }
}

#[tokio::test]
async fn a_renamed_table_takes_its_files_along() {
    for site in sites() {
        let catalog = site.open("w");
        let (old, taken) =
            (site.create(&catalog, "default", "old").await, site.create(&catalog, "default", "taken").await);
        assert_eq!(
            catalog.rename_table(&old, "Taken").await,
            Err(CatalogError::TableExists("default.Taken".to_owned()))
        );
        catalog.drop_table(&taken).await.unwrap();
        site.put("w/stray/rows", "").await;
        assert_eq!(
            catalog.rename_table(&old, "stray").await,
            Err(CatalogError::LocationNotEmpty(site.path("w/stray")))
        );
        catalog.rename_table(&old, "new").await.unwrap();
        assert_eq!(site.files("").await, ["w/_tables/new.json", "w/new/k=1/rows", "w/stray/rows"]);
        assert_eq!(load(&catalog, "default", "new").await.managed_location(), Some(&*site.path("w/new")));
        let again = site.create(&catalog, "default", "old").await;
        let stale = TableMetadata { created: Some(1), ..again };
        assert_eq!(catalog.drop_table(&stale).await, Err(CatalogError::Conflict("default.old".to_owned())));
    }
}

#[tokio::test]
async fn databases_last_until_they_are_dropped() {
    for site in sites() {
        let catalog = site.open("w");
        assert_eq!(catalog.list_databases().await.unwrap(), ["default"]);
        assert!(!Path::new(&site.path("w")).exists(), "reading creates nothing");
        catalog.create_database(&database("Empty", None)).await.unwrap();
        site.put("w/old.db/_tables/t.json", &first_description("t", &site.path("w/old.db/t"))).await;
        assert_eq!(catalog.drop_database("old").await, Err(CatalogError::DatabaseNotEmpty("old".to_owned())));
        catalog.drop_table(&load(&catalog, "old", "t").await).await.unwrap();
        assert_eq!(site.open("w").list_databases().await.unwrap(), ["default", "empty", "old"]);
        for name in ["empty", "old"] {
            catalog.drop_database(name).await.unwrap();
        }
        assert!(site.files("").await.is_empty());
    }
}

#[tokio::test]
async fn secrets_are_refused_and_damage_is_named() {
    let [site, _] = sites();
    let catalog = site.open("w");
    let with_option = |key: &str, value: &str| {
        let mut table = table("default", "t", "/x", false);
        if let TableKind::Table(files) = &mut table.kind {
            files.options.insert(key.to_owned(), value.to_owned());
        }
        table
    };
    for table in [
        with_option("password", "hunter2"),
        with_option("url", "jdbc:x://h/d?password=hunter2"),
        table("default", "t", "https://ana:hunter2@example.org/x", false),
        TableMetadata {
            properties: [("fs.s3a.secret.key".to_owned(), "hunter2".to_owned())].into(),
            ..view("")
        },
        view("SELECT * FROM csv.`https://example.org/x?sig=hunter2`"),
    ] {
        let error = catalog.create_table(&table).await.unwrap_err();
        assert!(
            matches!(error, CatalogError::Secret(_)) && !error.to_string().contains("hunter2"),
            "{error}"
        );
    }
    catalog.create_table(&view("SELECT * FROM a JOIN b ON a.token=b.token")).await.unwrap();
    for (text, why) in [("{", "EOF"), (r#"{"version": 2}"#, "a later release")] {
        site.put("w/_tables/bad.json", text).await;
        let error = catalog.load_table("default", "bad").await.unwrap_err().to_string();
        assert!(error.contains("w/_tables/bad.json") && error.contains(why), "{error}");
        assert_eq!(catalog.load_tables("default").await.unwrap().len(), 1);
    }
}

/// Drivers of the release before read every description, and know no table if one lacks these.
#[tokio::test]
async fn older_drivers_can_read_a_view() {
    let [site, _] = sites();
    site.open("w").create_table(&view("SELECT 1")).await.unwrap();
    let stored: serde_json::Value =
        std::fs::read_to_string(site.path("w/_tables/v.json")).unwrap().parse().unwrap();
    let first: serde_json::Value = first_description("v", "").parse().unwrap();
    for (key, value) in first.as_object().unwrap() {
        assert_eq!(std::mem::discriminant(&stored[key]), std::mem::discriminant(value), "{key}");
    }
    assert_eq!((&stored["version"], &stored["is_managed"]), (&1.into(), &false.into()));
}

#[tokio::test]
async fn an_interrupted_replacement_counts_once_its_files_are_committed() {
    for site in sites() {
        let catalog = site.open("w");
        let old = site.create(&catalog, "default", "t").await;
        let new = TableMetadata { schema: "other columns".to_owned(), created: Some(7), ..old.clone() };

        announce(catalog.as_ref(), &old, &new).await.unwrap();
        assert_eq!(load(&catalog, "default", "t").await.schema, old.schema);

        site.put(&format!("w/t/part-0-{}.csv", file_tag(&new)), "row").await;
        assert_eq!(load(&site.open("w"), "default", "t").await, new);
        catalog.drop_table(&new).await.unwrap();
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn another_account_is_refused_before_rows_are_written() {
    use rustix::process::{Uid, geteuid};
    use std::os::unix::fs::PermissionsExt;

    let [site, _] = sites();
    let catalog = site.open("w");
    site.create(&catalog, "default", "first").await;
    std::fs::set_permissions(&site.root, PermissionsExt::from_mode(0o755)).unwrap();
    std::fs::set_permissions(site.path("w/_tables"), PermissionsExt::from_mode(0o555)).unwrap();
    // Permissions do not hold for root. They are checked for the real user, which only this thread changes.
    if geteuid().is_root() {
        rustix::thread::set_thread_res_uid(Uid::from_raw(65534), Uid::ROOT, Uid::ROOT).unwrap();
    }

    let refused = catalog.new_location("default", "second").await;

    assert_eq!(refused, Err(CatalogError::NotWritable(site.path("w/_tables"))));
    std::fs::set_permissions(site.path("w/_tables"), PermissionsExt::from_mode(0o755)).unwrap();
}
