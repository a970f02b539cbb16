//! Every route, RPC and kind of statement, asked by each kind of user, against `rights.txt`.

use firesteel_proto::masters::Masters;
use firesteel_proto::v1;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::port::Port;
use firesteel_tests::status::named_application;
use firesteel_tests::{pyspark, web};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use tonic::Code;

/// Each with its user, who may do all that those before may.
const LEVELS: [(&str, &str); 7] = [
    ("viewer", "view"),
    ("user", "ben"),
    ("SELECT", "reader"),
    ("MODIFY", "writer"),
    ("owner", "ana"),
    ("admin", "admin"),
    ("nobody", ""),
];
const PEOPLE: [&str; 4] = ["view", "ben", "ana", "admin"];

pub const MASTER_SOURCES: &str = "master/pages/src";
pub const WORKER_SOURCES: &str = "worker/src";

struct Right {
    level: &'static str,
    request: &'static str,
    /// A query or a body.
    argument: &'static str,
}

impl Right {
    fn is_held_by(&self, user: &str) -> bool {
        let needed = LEVELS.iter().position(|(level, _)| *level == self.level).unwrap();
        LEVELS[needed..].iter().any(|(_, holder)| *holder == user)
    }
}

fn rights(section: &str) -> Vec<Right> {
    let (_, rest) = include_str!("rights.txt").split_once(&format!("[{section}]\n")).unwrap();
    let right = |line: &'static str| {
        let (level, rest) = line.split_once(' ').unwrap();
        let (request, argument) = rest.split_once(" | ").unwrap_or((rest, ""));
        Right { level, request: request.trim(), argument }
    };
    rest.lines()
        .take_while(|line| !line.is_empty())
        .filter(|line| !line.starts_with('#'))
        .map(right)
        .collect()
}

fn sources(path: &Path) -> Vec<(PathBuf, String)> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path);
    match std::fs::read_dir(&path) {
        Ok(entries) => entries.flat_map(|entry| sources(&entry.unwrap().path())).collect(),
        Err(_) => vec![(path.clone(), std::fs::read_to_string(path).unwrap())],
    }
}

/// The text up to the bracket that closes a call.
fn arguments(text: &str) -> &str {
    let mut depth = 1;
    let is_end = |c: char| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        depth == 0
    };
    text[..text.find(is_end).unwrap()].trim()
}

/// `METHOD /path`. Axum does not list a router's routes, so they are read from the sources.
pub fn routes(directory: &str) -> BTreeSet<String> {
    let files = sources(directory.as_ref());
    let constant = |name: &str| {
        let (module, name) = name.rsplit_once("::").unwrap();
        let module = module.replace("::", "/");
        let is_module =
            |file: &Path| [".rs", "/mod.rs"].iter().any(|end| file.ends_with(format!("src/{module}{end}")));
        let (_, text) = files.iter().find(|(file, _)| is_module(file)).unwrap();
        text.split_once(&format!("const {name}: &str = ")).unwrap().1
    };

    let mut routes = BTreeSet::new();
    for (file, text) in &files {
        let prefix = match file.to_str().unwrap().rsplit_once("/src/api/").map(|(_, name)| name) {
            None => "",
            Some("spark.rs") => "/api/v1",
            Some("submissions.rs") => "/v1/submissions",
            Some(_) => "/api/firesteel/v1",
        };
        for call in text.split(".route(").skip(1).map(arguments) {
            let (path, handlers) = call.split_once(',').unwrap();
            let path = if path.starts_with('"') { path } else { constant(path) }.split('"').nth(1).unwrap();
            for method in ["get", "post", "put", "patch", "delete", "any"] {
                if [' ', '.', '('].iter().any(|before| handlers.contains(&format!("{before}{method}("))) {
                    routes.insert(format!("{} {prefix}{path}", method.to_uppercase()));
                }
            }
        }
    }
    routes
}

fn rpcs() -> BTreeSet<String> {
    let mut rpcs = BTreeSet::new();
    for (_, text) in sources("proto/firesteel".as_ref()) {
        for service in text.split("\nservice ").skip(1) {
            let name = service.split(' ').next().unwrap();
            let methods = service.split("\n  rpc ").skip(1).map(|rpc| rpc.split('(').next().unwrap());
            rpcs.extend(methods.map(|method| format!("{name}/{method}")));
        }
    }
    rpcs
}

#[test]
fn the_table_has_every_route_and_rpc() {
    for (section, served) in
        [("routes", routes(MASTER_SOURCES)), ("worker routes", routes(WORKER_SOURCES)), ("rpcs", rpcs())]
    {
        let listed = BTreeSet::from_iter(rights(section).iter().map(|right| right.request.to_owned()));
        assert_eq!(Vec::from_iter(served.symmetric_difference(&listed)), [""; 0]);
    }
}

/// A cluster in which ana has an application, a schedule, a source and a sync.
struct Team {
    cluster: Cluster,
    application: String,
    closed: Port,
}

impl Team {
    fn start() -> Self {
        let mut cluster = Cluster::start_for_team(&["ana", "ben"]);
        cluster.add_worker();
        let script = cluster.script("one.sql", "SELECT 1");
        assert_eq!(cluster.run_as("ana", &["--deploy-mode=cluster", script.to_str().unwrap()]).code, 0);

        let application = named_application(&cluster, "one.sql")["id"].as_str().unwrap().to_owned();
        let team = Self { cluster, application, closed: Port::take() };
        team.restore();
        team
    }

    /// Makes again what a request may have removed. What is still there is refused.
    fn restore(&self) {
        let port = self.closed.number();
        let source =
            format!("CREATE SOURCE shop TYPE postgresql SERVERS '127.0.0.1:{port}' DATABASE 'd' TABLE 't'");
        for statement in [&source, "CREATE SYNC shop FROM shop INTO t"] {
            self.cluster.run_as("ana", &["-e", statement]);
        }
        self.cluster.run_as(
            "ana",
            &["--deploy-mode=cluster", "--name=yearly", "--every=0 0 29 2 *", "-e", "SELECT 1"],
        );
    }

    fn is_route_refused(&self, user: &str, right: &Right) -> bool {
        let (method, path) = right.request.split_once(' ').unwrap();
        let worker = self.cluster.workers[0].ready_text("worker_id");
        let parts = path.split('/').map(|part| match part {
            // A drain would take the only worker away.
            "{id}" if method == "GET" && path.contains("/worker") => &worker,
            "{id}" => &self.application,
            "{name}" => "shop",
            "{process}" => "driver-0",
            "{format}" => "csv",
            _ if part.starts_with('{') => "1",
            _ => part,
        });
        let path = Vec::from_iter(parts).join("/");
        let (path, what) = match method {
            "GET" => (format!("{path}?{}", right.argument), web::Ask::Get),
            _ if path.contains("/v1/") => (path, web::Ask::Json(method, right.argument)),
            _ => (format!("{path}?{}", right.argument), web::Ask::Form(right.argument)),
        };

        let answer =
            web::ask(&self.cluster.ui(), &path, what, self.cluster.security(user).as_deref()).unwrap();
        // A form comes back with the cause, and Spark's protocol has it in the body.
        answer.starts_with("HTTP/1.1 403") || answer.contains("belongs to ana, ")
    }

    fn is_worker_route_refused(&self, user: &str, right: &Right) -> bool {
        let ui = self.cluster.workers[0].ready_text("ui");
        let path = right.request.strip_prefix("GET ").unwrap();
        let answer =
            web::ask(ui.trim_end_matches('/'), path, web::Ask::Get, self.cluster.security(user).as_deref());
        !answer.unwrap().starts_with("HTTP/1.1 200")
    }

    fn is_rpc_refused(&self, user: &str, right: &Right) -> bool {
        let application_id = self.application.clone();
        let code = match right.request {
            "Client/ReadLog" => {
                let process = Some(v1::ProcessId { application_id, name: "driver-0".to_owned() });
                self.call(user, right, v1::ReadLogRequest { process, stream: 1, ..Default::default() })
            }
            "Client/ChangeStanding" => {
                let change = v1::StandingChange::Stop.into();
                self.call(
                    user,
                    right,
                    v1::ChangeStandingRequest { name: "yearly".to_owned(), change, ..Default::default() },
                )
            }
            "Client/ReachDriver" => {
                let driver = Some(v1::ProcessId { application_id, name: "driver-0".to_owned() });
                self.call(user, right, v1::TunnelChunk { driver, ..Default::default() })
            }
            "Client/ReportDriverEnd" => {
                let end = Some((&firesteel_common::ProcessEnd::Exited { code: 0 }).into());
                self.call(
                    user,
                    right,
                    v1::ReportDriverEndRequest { application_id, end, token: String::new() },
                )
            }
            "Drivers/Attach" => {
                let hello =
                    v1::driver_message::Kind::Hello(v1::DriverHello { application_id, ..Default::default() });
                self.call(user, right, v1::DriverMessage { kind: Some(hello) })
            }
            // A string is a message with one field.
            _ if right.argument == "application" => self.call(user, right, application_id),
            _ => self.call(user, right, ()),
        };
        matches!(code, Code::PermissionDenied | Code::Unauthenticated | Code::Unimplemented)
    }

    fn call<M: prost::Message + 'static>(&self, user: &str, right: &Right, message: M) -> Code {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let masters = Masters::with(&self.cluster.url.parse().unwrap(), self.cluster.credentials(user));
            let mut client = tonic::client::Grpc::new(masters.leader().await.unwrap().channel.clone());
            client.ready().await.unwrap();

            let path = format!("/firesteel.v1.{}", right.request).parse().unwrap();
            let codec = tonic_prost::ProstCodec::<M, ()>::default();
            let answer = client.server_streaming(tonic::Request::new(message), path, codec).await;
            answer.map_or_else(|status| status.code(), |_| Code::Ok)
        })
    }

    fn is_statement_refused(&self, user: &str, right: &Right) -> bool {
        let said = self.cluster.run_as(user, &["-e", right.request]).stderr;
        assert!(!said.contains("expected"), "{said}");
        said.contains("belongs to ana") || said.contains("view may view")
    }
}

fn walk(section: &str, is_refused: fn(&Team, &str, &Right) -> bool) {
    let team = Team::start();
    let mut wrong = Vec::new();
    for right in rights(section) {
        for user in PEOPLE {
            if is_refused(&team, user, &right) == right.is_held_by(user) {
                wrong.push(format!("{user}: {}", right.request));
            }
            let removes =
                ["drop", "delete", "remove"].iter().any(|word| right.request.to_lowercase().contains(word));
            if removes && right.is_held_by(user) {
                team.restore();
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn routes_follow_the_table() {
    walk("routes", Team::is_route_refused);
}

#[test]
fn a_workers_routes_follow_the_table() {
    walk("worker routes", Team::is_worker_route_refused);
}

#[test]
fn rpcs_follow_the_table() {
    walk("rpcs", Team::is_rpc_refused);
}

#[test]
fn statements_about_syncs_follow_the_table() {
    walk("syncs", Team::is_statement_refused);
}

/// Prints what each line of its argument comes to.
const RUNNER: &str = r#"
import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
for line in open(sys.argv[1]).read().splitlines():
    try:
        exec(line) if line.startswith("spark.") else spark.sql(line).collect()
        print("done")
    except Exception as error:
        # Who has the right still cannot destroy a lake table with plain files.
        outcomes = {"INSUFFICIENT_PERMISSIONS": "refused", "plain files would destroy": "done"}
        print(next((outcome for words, outcome in outcomes.items() if words in str(error)), repr(str(error))))
"#;

/// Each user gets a database of ana's.
#[test]
fn statements_about_tables_follow_the_table() {
    let users = ["ben", "reader", "writer", "ana", "admin"];
    let Some(cluster) = pyspark::with_workers(Cluster::start_for_team(&users[..4]), 1) else { return };
    let filled = |right: &Right, user: &str| {
        let text = right.request.replace("$dir", "$top/warehouse/$db.db");
        let text = text.replace("$data", "$top/data");
        text.replace("$top", &cluster.dir().to_string_lossy()).replace("$db", &format!("for_{user}"))
    };
    let run = |user: &str, lines: Vec<String>| {
        let mut command =
            pyspark::submit(&cluster, &["--num-executors=1"], &cluster.script("run.py", RUNNER));
        command.arg(cluster.script("lines.txt", &lines.join("\n")));
        let printed = pyspark::printed(cluster.equip(&mut command, user));
        assert_eq!(printed.lines().count(), lines.len(), "{printed}");
        printed
    };

    let setup = users.iter().flat_map(|user| rights("setup").into_iter().map(|right| filled(&right, user)));
    let printed = run("ana", setup.collect());
    assert!(printed.lines().all(|line| line == "done"), "{printed}");

    let mut wrong = Vec::new();
    for user in users {
        for right in rights("scripts").iter().filter(|_| user != "admin") {
            let run = cluster.run_as(user, &["--num-executors=1", "-e", &filled(right, user)]);
            if !(if right.is_held_by(user) { run.code == 0 } else { run.stderr.contains("belongs to ana") }) {
                wrong.push(format!("{user}: {}: {}", right.request, run.stderr));
            }
        }

        let rights = rights("tables");
        let printed = run(user, rights.iter().map(|right| filled(right, user)).collect());
        for (right, outcome) in rights.iter().zip(printed.lines()) {
            if outcome != if right.is_held_by(user) { "done" } else { "refused" } {
                wrong.push(format!("{user}: {}: {outcome}", right.request));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
