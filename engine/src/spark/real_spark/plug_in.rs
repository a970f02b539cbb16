//! The driver's side of `ClusterManager.java`, which says in lines of JSON what Spark wants of executors.

use super::executor::Orders;
use super::installation::Installation;
use super::{Settings, own_address, shared_secret};
use crate::driver::Attached;
use crate::spark::jvm_runtime::cache_directory;
use firesteel_common::real_spark::granted_mib;
use firesteel_common::settings::{EXECUTOR_MEMORY, Property, SPARK_EXECUTOR};
use firesteel_common::{PythonLaunch, Secret};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::error::Error;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

const SOURCE: &str = include_str!("ClusterManager.java");
const LOGIN_TIME_MAX: Duration = Duration::from_secs(5);
/// What a builder may change, and the masters have to know.
const SHAPE: [&str; 4] =
    ["spark.app.name", "spark.executor.cores", "spark.executor.instances", "spark.cores.max"];

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    /// A `SparkContext` begins. It ends with the connection.
    Start {
        driver_url: String,
        conf: Settings,
        java_options: Vec<String>,
        variables: Settings,
    },
    /// Dynamic allocation wants so many executors in all.
    Want(u32),
    Release(Vec<u32>),
}

pub struct PlugIn {
    listener: TcpListener,
    secret: Secret,
    home: PathBuf,
    release: String,
    has_python: bool,
    /// What Spark was started with.
    given: Settings,
}

impl PlugIn {
    /// Compiles it, and adds to `conf` what makes Spark use it.
    pub async fn prepare(
        launch: &PythonLaunch,
        spark: &Installation,
        conf: &mut Settings,
    ) -> Result<Self, Box<dyn Error>> {
        let application = &launch.application;
        let classes = compiled(spark, &cache_directory(launch)).await?.display().to_string();
        // Java 11 has no Unix sockets.
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let secret = shared_secret(&application.token);

        let class_path = conf.remove("spark.driver.extraClassPath").into_iter().chain([classes]);
        let fixed = [
            // Spark's launcher takes only the masters whose names it knows, by their beginning.
            ("spark.master", format!("spark+{}", application.master)),
            ("spark.driver.extraClassPath", Vec::from_iter(class_path).join(":")),
            ("spark.firesteel.port", listener.local_addr()?.port().to_string()),
            ("spark.firesteel.application", application.application.to_string()),
            ("spark.authenticate", "true".to_owned()),
            ("spark.authenticate.secret", secret.expose().to_owned()),
            ("spark.network.crypto.enabled", "true".to_owned()),
            ("spark.shuffle.service.enabled", "false".to_owned()),
            ("spark.dynamicAllocation.shuffleTracking.enabled", "true".to_owned()),
        ];
        conf.extend(fixed.map(|(key, value)| (key.to_owned(), value)));
        if let Some(address) =
            own_address(&application.master).filter(|_| env::var_os("SPARK_LOCAL_IP").is_none())
        {
            conf.entry("spark.driver.host".to_owned()).or_insert(address);
        }

        let has_python = crate::spark::jar::main_class(launch).is_none();
        let (home, release) = (spark.home.clone(), spark.release.clone());
        Ok(Self { listener, secret, home, release, has_python, given: conf.clone() })
    }

    /// Returns only with a failure.
    pub async fn serve(self, attached: &Attached) -> Box<dyn Error> {
        tokio::select! {
            Err(failure) = self.serve_contexts(attached) => failure,
            never = report_lost_executors(attached) => match never {},
        }
    }

    async fn serve_contexts(&self, attached: &Attached) -> Result<Infallible, Box<dyn Error>> {
        let mut given_back = None;
        loop {
            let Some(connection) = self.accept().await? else { continue };
            if let Some(wish) = given_back.take() {
                attached.ask_for_executors(wish).await;
            }
            let mut lines = connection.lines();
            while let Ok(Some(line)) = lines.next_line().await {
                match serde_json::from_str(&line)? {
                    Message::Start { driver_url, conf, java_options, variables } => {
                        let (home, release) = (self.home.clone(), self.release.clone());
                        let orders = Orders { driver_url, home, release, conf, java_options, variables };
                        attached.configure(self.application_settings(&orders)?).await?;
                    }
                    Message::Want(count) => attached.wish(|wish| wish.maximum = Some(count)),
                    Message::Release(numbers) => attached.wish(|wish| wish.released.extend(numbers)),
                }
            }

            // Executors that are started from now on would find no driver, and count as failures.
            attached.configure([(SPARK_EXECUTOR.about.name.to_owned(), String::new())].into()).await?;
            given_back = attached.give_executors_back();
        }
    }

    /// `None` for a caller without the secret.
    async fn accept(&self) -> std::io::Result<Option<BufReader<TcpStream>>> {
        let mut connection = BufReader::new(self.listener.accept().await?.0);
        let mut shown = vec![0; self.secret.expose().len()];
        let read = tokio::time::timeout(LOGIN_TIME_MAX, connection.read_exact(&mut shown)).await;
        let is_ours = matches!(read, Ok(Ok(_))) && self.secret.matches(&String::from_utf8_lossy(&shown));
        Ok(is_ours.then_some(connection))
    }

    /// A change of these makes the masters replace the executors.
    fn application_settings(&self, orders: &Orders) -> Result<Settings, Box<dyn Error>> {
        let conf = &orders.conf;
        let mut settings = conf.clone();
        settings.retain(|key, value| SHAPE.contains(&key.as_str()) && self.given.get(key) != Some(value));

        let memory_mib = granted_mib(conf, "executor", heap_mib(conf)?, self.has_python)?;
        settings.insert(EXECUTOR_MEMORY.about.name.to_owned(), format!("{memory_mib}m"));
        settings.insert(SPARK_EXECUTOR.about.name.to_owned(), serde_json::to_string(orders)?);
        Ok(settings)
    }
}

pub fn heap_mib(conf: &Settings) -> Result<u64, Box<dyn Error>> {
    let key = "spark.executor.memory";
    Ok(EXECUTOR_MEMORY.value(&Property::of(key, conf.get(key).map_or("1g", String::as_str)))?.mib())
}

/// Spark sees only that a connection has closed. The worker knows why.
async fn report_lost_executors(attached: &Attached) -> Infallible {
    use firesteel_common::ExecutorState::{Failed, Lost};
    let mut view = attached.view.clone();
    let mut reported = BTreeSet::new();
    while view.changed().await.is_ok() {
        let executors = view.borrow_and_update().executors.clone().unwrap_or_default();
        for executor in executors.iter().filter(|executor| matches!(executor.state, Failed | Lost)) {
            if reported.insert(executor.number) {
                eprintln!("warning: executor {} has ended: {}", executor.number, executor.message);
            }
        }
    }
    std::future::pending().await
}

/// The interfaces are internal to Spark, so the plug-in is compiled against each release. Returns the directory of its classes.
async fn compiled(spark: &Installation, cache: &Path) -> Result<PathBuf, Box<dyn Error>> {
    let mut hasher = DefaultHasher::new();
    (SOURCE, &spark.release, &spark.java).hash(&mut hasher);
    let classes = cache.join(format!("cluster-manager-{:016x}", hasher.finish()));
    if classes.exists() {
        return Ok(classes);
    }

    let work = tempfile::tempdir_in(cache)?;
    let source = match spark.release.starts_with("2.12") {
        true => SOURCE.replace("scala.collection.immutable.Seq", "scala.collection.Seq"),
        false => SOURCE.to_owned(),
    };
    fs::write(work.path().join("ClusterManager.java"), source)?;
    let services = work.path().join("META-INF/services");
    fs::create_dir_all(&services)?;
    fs::write(
        services.join("org.apache.spark.scheduler.ExternalClusterManager"),
        "firesteel.ClusterManager\n",
    )?;

    let javac = spark.java.with_file_name("javac");
    let mut build = tokio::process::Command::new(&javac);
    build.args([
        "-J-Xmx256m",
        "-J-XX:TieredStopAtLevel=1",
        "-J-XX:-UsePerfData",
        "-proc:none",
        "-nowarn",
        "-d",
        ".",
    ]);
    let built = build
        .args(["-cp", &spark.class_path(), "ClusterManager.java"])
        .current_dir(work.path())
        .output()
        .await;
    let output = match built {
        Ok(built) if built.status.success() => None,
        Ok(built) => Some(Vec::from_iter(String::from_utf8_lossy(&built.stderr).lines().take(10)).join("\n")),
        Err(error) => Some(error.to_string()),
    };
    if let Some(output) = output {
        let hint = "that takes Spark 3.5 or 4, and a JDK that it runs on, not a JRE";
        let message =
            format!("{} cannot compile the plug-in for Spark {}: {output}", javac.display(), spark.version());
        return Err(firesteel_common::with_hint(message, hint).into());
    }

    // Another driver may have been faster.
    fs::rename(work.path(), &classes).or_else(|error| if classes.exists() { Ok(()) } else { Err(error) })?;
    Ok(classes)
}
