//! The settings of S3A, of EMR's file system and of OSS.

use super::store_options::{Options, StoreSettings, flag, required, set_option, set_proxy};
use super::{Settings, setting};
use crate::aws;

pub(super) const ENDPOINT: [&str; 4] = ["aws_endpoint", "aws_endpoint_url", "endpoint", "endpoint_url"];
/// It wins over the others, wherever it stands.
pub(super) const S3_ENDPOINT: &str = "aws_endpoint_url_s3";

/// These stores take a bucket only in the host's name.
const ONLY_VIRTUAL_HOSTS: [&str; 3] = [".aliyuncs.com", ".myqcloud.com", ".myhuaweicloud.com"];

const CANNED_ACLS: [&str; 8] = [
    "private",
    "public-read",
    "public-read-write",
    "authenticated-read",
    "aws-exec-read",
    "log-delivery-write",
    "bucket-owner-read",
    "bucket-owner-full-control",
];

/// What `object_store` has no option for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct S3Requests {
    /// For each request that creates an object.
    pub creation_headers: Vec<(String, String)>,
    pub storage_class: Option<String>,
    /// Of KMS, as pairs of key and value.
    pub encryption_context: Vec<(String, String)>,
    pub deletes_one_by_one: bool,
    pub lacks_conditional_puts: bool,
}

impl StoreSettings {
    pub fn s3_endpoint(&self) -> Option<&str> {
        self.option(&[S3_ENDPOINT]).or(self.option(&ENDPOINT))
    }

    pub fn s3_requests(&self) -> Result<S3Requests, String> {
        let mut headers = Vec::new();
        if let Some(name) = self.hadoop("fs.s3a.acl.default").or(self.hadoop("fs.s3.canned.acl")) {
            let letters = |name: &str| name.to_lowercase().replace(['-', '_'], "");
            let acl = CANNED_ACLS.iter().find(|acl| letters(acl) == letters(name));
            let acl = acl.ok_or_else(|| format!("fs.s3a.acl.default can be {}", CANNED_ACLS.join(", ")))?;
            // It is the default, and a bucket without ACLs would refuse the header.
            headers.extend((*acl != "private").then(|| ("x-amz-acl".to_owned(), (*acl).to_owned())));
        }
        if let Some(encoding) = self.hadoop("fs.s3a.object.content.encoding") {
            headers.push(("content-encoding".to_owned(), encoding.to_owned()));
        }
        for (name, value) in &self.of_hadoop {
            if let Some(name) = name.strip_prefix("fs.s3a.create.header.") {
                headers.push((format!("x-amz-meta-{name}"), value.clone()));
            }
        }

        let pair = |pair: &str| {
            let (key, value) =
                pair.split_once('=').ok_or("fs.s3a.encryption.context is like key=value,key=value")?;
            Ok::<_, String>((key.trim().to_owned(), value.trim().to_owned()))
        };
        let context = self.hadoop("fs.s3a.encryption.context").unwrap_or_default();
        Ok(S3Requests {
            creation_headers: headers,
            storage_class: self.hadoop("fs.s3a.create.storage.class").map(str::to_uppercase),
            encryption_context: context.split_terminator(',').map(pair).collect::<Result<_, _>>()?,
            deletes_one_by_one: flag(&self.of_hadoop, "fs.s3a.multiobjectdelete.enable") == Some(false),
            lacks_conditional_puts: flag(&self.of_hadoop, "fs.s3a.create.conditional.enabled") == Some(false),
        })
    }
}

/// Whether a session has one of S3A's staging committers, with which an append deletes the files that are there.
pub fn replaces_by_committer(settings: &Settings) -> bool {
    let is = |name: &str, values: &[&str]| {
        setting(settings, name).is_some_and(|value| values.contains(&&*value.to_lowercase()))
    };
    let protocol = settings.get("spark.sql.sources.commitProtocolClass");
    protocol.is_some_and(|class| class.trim().ends_with(".PathOutputCommitProtocol"))
        && is("fs.s3a.committer.name", &["directory", "partitioned"])
        && is("fs.s3a.committer.staging.conflict-mode", &["replace"])
}

/// S3A has an older name for these, also among the settings of one bucket.
pub fn current_name(name: &str) -> String {
    name.replace(".server-side-encryption-algorithm", ".encryption.algorithm")
        .replace(".server-side-encryption.key", ".encryption.key")
}

pub(super) fn translate(options: &mut Options, settings: &Settings, bucket: &str) -> Result<(), String> {
    if let Some(endpoint) = settings.get("fs.s3a.endpoint") {
        set_endpoint(options, settings, endpoint, bucket);
    }
    set_proxy(options, settings, "fs.s3a.proxy.");
    set_encryption(options, settings)
}

fn set_endpoint(options: &mut Options, settings: &Settings, endpoint: &str, bucket: &str) {
    let is_plain = flag(settings, "fs.s3a.connection.ssl.enabled") == Some(false);
    let (scheme, address) =
        endpoint.split_once("://").unwrap_or((if is_plain { "http" } else { "https" }, endpoint));
    let host = address.split([':', '/']).next().unwrap_or_default();

    // The path works on most servers, also where S3A would take a host's name.
    let is_domain =
        host.contains('.') && host.parse::<std::net::Ipv4Addr>().is_err() && !aws::is_amazons(host);
    let wants_virtual_host = match flag(settings, "fs.s3a.path.style.access") {
        Some(path_style) => !path_style && is_domain,
        None => ONLY_VIRTUAL_HOSTS.iter().any(|end| host.ends_with(end)),
    };
    if wants_virtual_host && !bucket.is_empty() && !bucket.contains('.') {
        set_option(
            options,
            "aws_endpoint",
            &format!("{scheme}://{bucket}.{}", address.trim_end_matches('/')),
        );
        set_option(options, "aws_virtual_hosted_style_request", "true");
    } else {
        set_option(options, "aws_endpoint", &format!("{scheme}://{address}"));
    }
}

fn set_encryption(options: &mut Options, settings: &Settings) -> Result<(), String> {
    const KEY: &str = "fs.s3a.encryption.key";
    let emr_key = settings.get("fs.s3.serversideencryption.kms.keyid");
    let of_emr = (flag(settings, "fs.s3.enableserversideencryption") == Some(true))
        .then_some(if emr_key.is_some() { "SSE-KMS" } else { "AES256" });
    let algorithm = settings.get("fs.s3a.encryption.algorithm").map(String::as_str);
    let Some(algorithm) = algorithm.or(of_emr) else { return Ok(()) };

    let (kind, key_option) = match algorithm.to_uppercase().as_str() {
        "AES256" => ("AES256", None),
        "SSE-KMS" => ("aws:kms", Some("aws_sse_kms_key_id")),
        "DSSE-KMS" => ("aws:kms:dsse", Some("aws_sse_kms_key_id")),
        "SSE-C" => required(settings, KEY).map(|_| ("sse-c", Some("aws_sse_customer_key_base64")))?,
        _ => {
            return Err("fs.s3a.encryption.algorithm can be AES256, SSE-KMS, DSSE-KMS or SSE-C, and a catalog's s3.sse.type \
                        can be s3, kms, dsse-kms or custom"
                .to_owned());
        }
    };
    set_option(options, "aws_server_side_encryption", kind);
    if let Some((option, key)) = key_option.zip(settings.get(KEY).or(emr_key)) {
        set_option(options, option, key);
    }
    Ok(())
}

/// OSS speaks S3, with the bucket in the host's name and without conditional puts.
pub(super) fn translate_oss(options: &mut Options, settings: &Settings, bucket: &str) -> Result<(), String> {
    required(settings, "fs.oss.accesskeyid")?;
    let endpoint = required(settings, "fs.oss.endpoint")?.trim_end_matches('/');
    let (scheme, host) = endpoint.split_once("://").unwrap_or(("https", endpoint));

    set_option(options, "aws_endpoint", &format!("{scheme}://{bucket}.{host}"));
    set_option(options, "aws_virtual_hosted_style_request", "true");
    set_option(options, "aws_conditional_put", "disabled");
    set_proxy(options, settings, "fs.oss.proxy.");
    Ok(())
}
