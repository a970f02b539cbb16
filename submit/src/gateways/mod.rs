//! `submit thrift-server` and `submit livy-server`. Both are clients of the masters, and pass each caller's token on. So they have no
//! rights of their own, and outlive any master.

mod batch;
mod livy;
mod thrift;

pub use livy::serve as serve_livy;
pub use thrift::{ThriftFlags, serve as serve_thrift};

use crate::cli::{Common, DefaultMaster, Submission, is_built_in};
use crate::exit::Failure;
use crate::security::Security;
use crate::settings::{self, Sources};
use clap::Args;
use firesteel_common::{ApplicationSpec, GatewayPort, MasterUrl};
use firesteel_proto::channel::is_loopback;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct GatewayFlags {
    /// The address to listen on; any but loopback needs a cluster with security, and TLS [default: 127.0.0.1]
    #[arg(long)]
    host: Option<String>,
    /// The port; 0 takes any free one [default: 10000 for Thrift, 10001 for Thrift over HTTP, 8998 for Livy]
    #[arg(long)]
    port: Option<u16>,
    /// The gateway's certificate with its chain, in PEM
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_certificate: Option<PathBuf>,
    /// The key of that certificate, in PEM
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    tls_key: Option<PathBuf>,
    /// Without security: other accounts of this machine that may use the port, with this account's rights. Names, ids,
    /// ranges of ids, or all
    #[arg(long, env = "FIRESTEEL_TRUST_ACCOUNTS", value_name = "ACCOUNT,…")]
    trust_accounts: Option<String>,
    /// A setting for all applications that the gateway starts, whose users can read it; may be repeated
    #[arg(short, long, value_name = "KEY=VALUE")]
    conf: Vec<String>,
    /// Write a JSON file with the address and the process id once the port answers
    #[arg(long, value_name = "FILE")]
    ready_file: Option<PathBuf>,
}

impl GatewayFlags {
    /// `host` and `port` count unless the flags say otherwise.
    fn port(&self, host: Option<&str>, port: u16, has_security: bool) -> Result<GatewayPort, Failure> {
        let host = self.host.as_deref().or(host).unwrap_or("127.0.0.1").to_owned();
        let tls = self.tls_certificate.clone().zip(self.tls_key.clone());
        if !is_loopback(&host) && !has_security {
            let why = "the cluster has no security, so anybody who reaches the port could run programs";
            return Err(Failure::usage(format!("refused to listen on {host}: {why}"))
                .hint("use --host 127.0.0.1, or give the cluster security and the gateway --security-dir"));
        }
        if !is_loopback(&host) && tls.is_none() {
            return Err(Failure::usage(format!(
                "refused to listen on {host}: users' tokens would travel in the clear"
            ))
            .hint("give --tls-certificate and --tls-key"));
        }
        Ok(GatewayPort {
            host,
            port: self.port.unwrap_or(port),
            tls,
            trusted_accounts: (!has_security).then(|| self.trust_accounts.clone().unwrap_or_default()),
            ready_file: self.ready_file.clone(),
        })
    }
}

/// A warning, unless Spark fetches the packages or the engine has what they hold.
fn unfetched_packages(spec: &ApplicationSpec) -> Option<String> {
    let packages =
        spec.conf.get("spark.jars.packages").filter(|_| !spec.runs_on_spark())?.split(',').map(str::trim);
    let missing = Vec::from_iter(packages.filter(|package| !package.is_empty() && !is_built_in(package)));
    (!missing.is_empty())
        .then(|| format!("these packages are not fetched, so name their jars: {}", missing.join(", ")))
}

/// The cluster behind a gateway.
struct Backend {
    master: MasterUrl,
    /// Without the operator's token.
    security: Security,
    /// Spark's files of settings. The operator's own cloud keys are left out.
    sources: Sources,
}

impl Backend {
    fn find(common: &Common, submission: &mut Submission) -> Result<Self, Failure> {
        submission.defaults.master = DefaultMaster::OwnCluster;
        let mut sources = crate::setting_files::read(common, submission)?;
        sources.aws.clear();

        let master = settings::resolve_master(common, &sources)?;
        let mut security = Security::load(settings::resolve_security_dir(common, &sources), &master)?;
        security.credentials.token = None;
        Ok(Self { master, security, sources })
    }

    fn has_security(&self) -> bool {
        self.security.authorities.is_some()
    }
}
