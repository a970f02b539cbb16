//! The JVM that runs `Bridge.java`, and connections through it. One JVM serves a process, so that embedded databases work.
//!
//! A request and an answer are each a count of frames, and then each frame with its length. The first one says what it is.

use super::options::{Database, JvmOptions};
use super::vendors::Described;
use crate::error::{self, Result, of_server, other, unsupported};
use firesteel_common::Secret;
use firesteel_common::java_options::argument_file;
use firesteel_sources::SourceError;
use std::fs::Permissions;
use std::io::{BufRead, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufStream};
use tokio::net::TcpStream;

/// It holds only the rows on their way.
const HEAP: &str = "-Xmx384m";

static JVMS: Mutex<Vec<Jvm>> = Mutex::new(Vec::new());

/// It ends when its standard input closes.
struct Jvm {
    options: JvmOptions,
    child: Child,
    port: u16,
    secret: Secret,
}

impl Jvm {
    /// Its port and its secret. It is started if it does not run. Blocks.
    fn address(options: &JvmOptions, jar_directory: Option<&Path>) -> Result<(u16, Secret)> {
        let mut jvms = JVMS.lock().unwrap_or_else(PoisonError::into_inner);
        jvms.retain_mut(|jvm| matches!(jvm.child.try_wait(), Ok(None)));
        let jvm = match jvms.iter().find(|jvm| jvm.options == *options) {
            Some(running) => running,
            None => jvms.push_mut(Self::start(options, jar_directory)?),
        };
        Ok((jvm.port, jvm.secret.clone()))
    }

    fn start(options: &JvmOptions, jar_directory: Option<&Path>) -> Result<Self> {
        let no_jdk = |cause: &dyn std::fmt::Display| {
            let hint = "that takes a JDK 17 or later where the driver and the executors run; firesteel.jvm.javaHome names one";
            other(firesteel_common::with_hint(
                format!("cannot start a JVM for the JDBC driver: {cause}"),
                hint,
            ))
        };
        let java =
            options.java_home.as_ref().map(|home| home.join("bin/java")).or_else(firesteel_os::find_java);
        let jars = options
            .jars
            .iter()
            .map(|jar| jar_directory.map_or_else(|| jar.path.clone(), |all| all.join(&jar.parcel)));
        // Java compiles the neighbours of a source file, too, so nobody else may write beside it.
        let private =
            tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir().map_err(other)?;
        let (source, properties) = (private.path().join("Bridge.java"), private.path().join("arguments"));
        std::fs::write(&source, include_str!("Bridge.java")).map_err(other)?;
        std::fs::write(&properties, argument_file(options.properties.iter().map(Secret::expose)))
            .map_err(other)?;

        let mut command = Command::new(java.ok_or_else(|| no_jdk(&"there is no java"))?);
        command.args([HEAP, "-XX:+UseSerialGC", "-XX:-UsePerfData", "-XX:+ExitOnOutOfMemoryError"]);
        command.args(["-Xlog:disable", "-XX:+DisplayVMOutputToStderr", "--enable-native-access=ALL-UNNAMED"]);
        command.arg(format!("@{}", properties.display()));
        command.arg(format!("-Duser.timezone={}", options.time_zone));
        command.arg(format!("-Djava.io.tmpdir={}", std::env::temp_dir().display()));
        command.arg("-cp").arg(std::env::join_paths(jars).map_err(other)?).arg(source);
        if let Some(directory) = options.directory.as_ref().filter(|directory| directory.read_dir().is_ok()) {
            command.current_dir(directory);
        }
        firesteel_os::confinement::confine(&mut command);
        // Ctrl-C in a shell is meant for the query.
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(|error| no_jdk(&error))?;

        let secret = Secret::new(uuid::Uuid::new_v4().simple().to_string());
        let mut port = String::new();
        if let (Some(input), Some(output)) = (&mut child.stdin, &mut child.stdout) {
            // A JVM that has failed shows by its missing port.
            let _ = writeln!(input, "{}", secret.expose());
            let _ = std::io::BufReader::new(output).read_line(&mut port);
        }
        match port.trim().parse() {
            Ok(port) => Ok(Self { options: options.clone(), child, port, secret }),
            Err(_) => Err(no_jdk(&format!("it has ended with {}", child.wait().map_err(other)?))),
        }
    }
}

/// One JDBC connection. Dropping it cancels its query, and rolls its transaction back.
pub struct Connection {
    stream: BufStream<TcpStream>,
    scheme: String,
    /// What an error must not repeat.
    secrets: Vec<Secret>,
    quote: String,
    pub has_transactions: bool,
    /// Whether `CREATE` and `DROP` are rolled back with a transaction.
    pub has_transactional_ddl: bool,
}

impl Connection {
    pub async fn open(database: &Database, jar_directory: Option<&Path>) -> Result<Self> {
        let (jvm, jar_directory) = (database.jvm.clone(), jar_directory.map(Path::to_owned));
        let started = tokio::task::spawn_blocking(move || Jvm::address(&jvm, jar_directory.as_deref()));
        let (port, secret) = started.await.map_err(other)??;
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await.map_err(other)?;
        stream.set_nodelay(true).map_err(other)?;
        stream.write_all(secret.expose().as_bytes()).await.map_err(other)?;

        let passwords = database.properties.iter().filter(|(name, _)| firesteel_common::names_a_secret(name));
        let mut connection = Self {
            stream: BufStream::new(stream),
            scheme: database.scheme.clone(),
            secrets: [&database.url].into_iter().chain(passwords.map(|(_, value)| value)).cloned().collect(),
            quote: String::new(),
            has_transactions: false,
            has_transactional_ddl: false,
        };
        let seconds = database.query_seconds.to_string();
        let mut request = vec!["connect", database.url.expose(), &database.driver_class, &seconds];
        request.extend(database.properties.iter().flat_map(|(name, value)| [name, value.expose()]));
        if let [quote, transactions, ddl] = &connection.texts(&request).await?[..] {
            connection.quote =
                Some(quote.trim()).filter(|quote| !quote.is_empty()).unwrap_or("\"").to_owned();
            connection.has_transactions = transactions == "true";
            connection.has_transactional_ddl = ddl == "true";
        }
        Ok(connection)
    }

    pub fn quoted(&self, name: &str) -> String {
        let quote = &self.quote;
        format!("{quote}{}{quote}", name.replace(quote, &quote.repeat(2)))
    }

    /// The JVM runs them all, even if this process ends meanwhile.
    pub async fn execute(&mut self, statements: &[&str]) -> Result<()> {
        self.texts(&[&["execute"], statements].concat()).await.map(drop)
    }

    pub async fn describe(&mut self, query: &str) -> Result<Vec<Described>> {
        let number = |text: &String| text.parse().unwrap_or(0);
        let described = |[name, jdbc_type, type_name, precision, scale, is_signed]: &[String; 6]| Described {
            name: name.clone(),
            jdbc_type: number(jdbc_type),
            type_name: type_name.clone(),
            precision: number(precision),
            scale: number(scale),
            is_signed: is_signed == "true",
        };
        Ok(self.texts(&["describe", query]).await?.as_chunks().0.iter().map(described).collect())
    }

    pub async fn texts(&mut self, request: &[&str]) -> Result<Vec<String>> {
        self.send(&Vec::from_iter(request.iter().map(|text| text.as_bytes()))).await?;
        Ok(self.receive().await?.iter().map(|frame| String::from_utf8_lossy(frame).into_owned()).collect())
    }

    pub async fn send(&mut self, frames: &[&[u8]]) -> Result<()> {
        let sending = async {
            self.stream.write_u32(frames.len() as u32).await?;
            for frame in frames {
                self.stream.write_u32(u32::try_from(frame.len()).map_err(std::io::Error::other)?).await?;
                self.stream.write_all(frame).await?;
            }
            self.stream.flush().await
        };
        sending.await.map_err(|error| self.lost(&error))
    }

    /// The frames after `ok`.
    pub async fn receive(&mut self) -> Result<Vec<Vec<u8>>> {
        let receiving = async {
            let mut frames = Vec::new();
            for _ in 0..self.stream.read_u32().await? {
                let mut frame = vec![0; self.stream.read_u32().await? as usize];
                self.stream.read_exact(&mut frame).await?;
                frames.push(frame);
            }
            Ok(frames)
        };
        let mut frames: Vec<Vec<u8>> = receiving.await.map_err(|error| self.lost(&error))?;
        match &frames[..] {
            [outcome, ..] if outcome == b"ok" => Ok(frames.split_off(1)),
            [outcome, class] if outcome == b"no driver" => {
                Err(self.no_driver(&String::from_utf8_lossy(class)))
            }
            [_, state, message] => {
                Err(self.failure(&String::from_utf8_lossy(state), &String::from_utf8_lossy(message)))
            }
            _ => Err(other("the JVM has sent an unknown answer")),
        }
    }

    fn lost(&self, error: &std::io::Error) -> SourceError {
        let message = format!(
            "the JVM with the driver has ended ({error}); with wide rows, lower fetchsize or batchsize"
        );
        of_server(&self.scheme, error::CONNECTION_LOST, &message)
    }

    fn no_driver(&self, class: &str) -> SourceError {
        let driver = if class.is_empty() { "its JDBC driver" } else { class };
        unsupported(
            format!("{} without {driver}", self.scheme),
            "give the driver's jar with --jars or spark.jars; SQL that runs on a worker needs it at a path that jobs there may read",
        )
    }

    fn failure(&self, state: &str, message: &str) -> SourceError {
        let sqlstate = match state {
            "42P01" | "42S02" | "42S04" | "42X05" | "S0002" => error::NO_TABLE,
            _ if state.starts_with("08") => error::UNREACHABLE,
            _ if state.starts_with("28") => error::LOGIN,
            _ if state.starts_with("22") => error::BAD_VALUE,
            _ if state.starts_with("23") => error::CONSTRAINT,
            _ if state.starts_with("42") => error::SYNTAX,
            _ => error::OTHER,
        };
        let secrets = self.secrets.iter().map(Secret::expose).filter(|secret| !secret.is_empty());
        let message = secrets.fold(message.to_owned(), |message, secret| message.replace(secret, "***"));
        of_server(&self.scheme, sqlstate, &message)
    }
}
