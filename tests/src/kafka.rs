//! A real Apache Kafka of the tests' own, which `scripts/get-kafka.sh` provides.

use crate::port::Port;
use crate::procs::wait_for;
use crate::programs::target_dir;
use crate::pyspark::{environment, file, library};
use crate::tools;
use firesteel_security::{Authority, Validity, new_token};
use std::fs::{self, File, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

pub const USER: &str = "firesteel";

/// One broker on loopback, with a plain listener and one that demands TLS and a login. It creates no topic by itself.
pub struct Broker {
    server: Option<Child>,
    plain: Port,
    secured: Port,
    controller: Port,
    password: String,
    home: TempDir,
}

impl Broker {
    /// `None` where there are no jars, which is reported.
    ///
    /// # Panics
    /// Without them where they are required.
    pub fn start() -> Option<Self> {
        tools::find("kafka", jars())?;
        let mut broker = Self {
            server: None,
            plain: Port::take(),
            secured: Port::take(),
            controller: Port::take(),
            password: new_token().expect("random bytes").expose().to_owned(),
            home: tempfile::tempdir().expect("temporary directory"),
        };
        broker.write_files().expect("the broker's files");
        let mut format = broker.java("kafka.tools.StorageTool");
        format.args([
            "format",
            "--standalone",
            "--cluster-id=ZmlyZXN0ZWVsLXRlc3RzIQ",
            "--config=server.properties",
        ]);
        format.arg(format!("--add-scram=SCRAM-SHA-512=[name={USER},password={}]", broker.password));
        assert!(format.status().expect("Java runs").success(), "{}", broker.log());
        broker.restart();
        Some(broker)
    }

    pub fn servers(&self) -> String {
        format!("127.0.0.1:{}", self.plain.number())
    }

    /// Takes SCRAM-SHA-512, PLAIN and unsigned tokens, over TLS. A client certificate has to be of its authority.
    pub fn secured_servers(&self) -> String {
        format!("127.0.0.1:{}", self.secured.number())
    }

    pub fn password(&self) -> &str {
        &self.password
    }

    /// The authority that has signed the broker's certificate.
    pub fn ca_file(&self) -> PathBuf {
        self.file("ca.pem")
    }

    /// What the scripts in `tests/pyspark/kafka` find the broker and their libraries by.
    pub fn variables(&self) -> [(&'static str, String); 6] {
        let libraries = ["kafka", "delta", "iceberg", "paimon"].map(library);
        let path = std::env::join_paths(libraries.into_iter().chain([file("kafka"), file("checks")]))
            .expect("paths without colons");
        [
            ("KAFKA_SERVERS", self.servers()),
            ("KAFKA_SECURED_SERVERS", self.secured_servers()),
            ("KAFKA_CA_FILE", self.ca_file().display().to_string()),
            ("KAFKA_PASSWORD_FILE", self.file("password").display().to_string()),
            ("PYTHONPATH", path.to_string_lossy().into_owned()),
            ("PYTHONDONTWRITEBYTECODE", "1".to_owned()),
        ]
    }

    /// A plain Python with these variables.
    pub fn python(&self) -> Command {
        let mut python = Command::new(environment().join("bin/python"));
        python.envs(self.variables()).env("TZ", "UTC");
        python
    }

    pub fn kill(&mut self) {
        if let Some(mut server) = self.server.take() {
            let _ = server.kill();
            let _ = server.wait();
        }
    }

    /// Starts it with the same ports and data, after killing it if it runs. Returns when it serves.
    pub fn restart(&mut self) {
        self.kill();
        File::create(self.file("log")).expect("an empty log");
        let server = self.java("kafka.Kafka").arg("server.properties").spawn().expect("Java runs");
        self.server = Some(server);
        wait_for("the broker ready", Duration::from_secs(240), || {
            let log = self.log();
            let has_ended = self.server.as_mut().is_some_and(|server| !matches!(server.try_wait(), Ok(None)));
            assert!(!has_ended, "the broker has ended\n{log}");
            if log.contains("Kafka Server started") { Ok(()) } else { Err(log) }
        });
    }

    fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(self.file("log")).unwrap_or_default()).into_owned()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    fn java(&self, class: &str) -> Command {
        let log = File::options().create(true).append(true).open(self.file("log")).expect("log file");
        let mut java = Command::new("java");
        // These halve the CPU time of a start.
        java.args(["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]);
        java.arg("-cp").arg(jars().join("*")).arg(class).current_dir(self.home.path());
        java.stdin(Stdio::null()).stdout(log.try_clone().expect("log file")).stderr(log);
        java
    }

    fn write_files(&self) -> Result<(), Box<dyn std::error::Error>> {
        let authority = Authority::new("Firesteel's tests", Validity::days(2))?;
        let issued = authority.issue(&["localhost", "127.0.0.1"], Validity::days(2))?;
        let [plain, secured, controller] = [&self.plain, &self.secured, &self.controller].map(Port::number);
        let password = &self.password;
        let properties = format!(
            "process.roles=broker,controller
             node.id=1
             listeners=PLAINTEXT://127.0.0.1:{plain},SASL_SSL://127.0.0.1:{secured},CONTROLLER://127.0.0.1:{controller}
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
             controller.listener.names=CONTROLLER
             controller.quorum.bootstrap.servers=127.0.0.1:{controller}
             broker.heartbeat.interval.ms=500
             broker.session.timeout.ms=4000
             log.dirs=data
             log.retention.ms=-1
             log.cleaner.dedupe.buffer.size=4194304
             auto.create.topics.enable=false
             offsets.topic.num.partitions=1
             offsets.topic.replication.factor=1
             transaction.state.log.num.partitions=1
             transaction.state.log.replication.factor=1
             transaction.state.log.min.isr=1
             ssl.keystore.type=PEM
             ssl.keystore.location=server.pem
             sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN,OAUTHBEARER
             listener.name.sasl_ssl.ssl.client.auth=requested
             ssl.truststore.type=PEM
             ssl.truststore.location=ca.pem
             listener.name.sasl_ssl.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;
             listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
             listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_{USER}=\"{password}\";
            "
        );
        for (name, text, mode) in [
            ("ca.pem", authority.certificate(), 0o644),
            ("server.pem", &format!("{}\n{}", issued.key.as_str(), issued.certificate.as_str()), 0o600),
            ("server.properties", &properties, 0o600),
            ("password", password, 0o600),
        ] {
            let mut file = File::create(self.file(name))?;
            file.set_permissions(Permissions::from_mode(mode))?;
            file.write_all(text.as_bytes())?;
        }
        // Drivers, who may be other users, read the authority's certificate.
        Ok(fs::set_permissions(self.home.path(), Permissions::from_mode(0o755))?)
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.kill();
    }
}

fn jars() -> PathBuf {
    target_dir().join("kafka")
}
