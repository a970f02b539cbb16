//! `submit doctor URL`: where a store is, who asks it, and which of the rights that jobs need it has.

use super::address::{self, Kind};
use super::aws::Origin;
use super::remote::Remote;
use super::s3::{Bucket, Signer};
use super::{StoreFactory, changes};
use firesteel_common::aws;
use firesteel_common::hadoop::{GoogleLogin, StoreSettings, USER};
use firesteel_common::store_check::{Finding, Verdict};
use firesteel_sources::aws::{AwsAccount, AwsClient, AwsIdentity};
use firesteel_sources::directory::CONTROL_DIRECTORY;
use firesteel_sources::files::directories::{delete_if_empty, is_directory};
use firesteel_sources::files::listing::with_short_first_page;
use futures::{StreamExt, TryStreamExt};
use object_store::path::Path;
use object_store::{Error, ObjectMeta, ObjectStore, ObjectStoreExt, PutPayload, Result};
use std::sync::Arc;
use url::{Position, Url};

/// A file that can be read is looked for among so many.
const LISTED_MAX: usize = 100;

/// What a kind of store calls the right that an operation needs.
struct Rights {
    list: &'static str,
    read: &'static str,
    write: &'static str,
    delete: &'static str,
    abort: &'static str,
}

fn rights(kind: Kind) -> Rights {
    let all = |read, write| Rights { list: read, read, write, delete: write, abort: write };
    match kind {
        Kind::S3 | Kind::Oss => Rights {
            list: "s3:ListBucket on the bucket, for this prefix",
            read: "s3:GetObject, and with a KMS key kms:Decrypt",
            write: "s3:PutObject, and with a KMS key kms:GenerateDataKey",
            delete: "s3:DeleteObject",
            abort: "s3:AbortMultipartUpload",
        },
        Kind::Google => Rights {
            list: "storage.objects.list",
            read: "storage.objects.get",
            write: "storage.objects.create",
            delete: "storage.objects.delete",
            abort: "storage.multipartUploads.create and .abort",
        },
        Kind::Azure => all("the role Storage Blob Data Reader", "the role Storage Blob Data Contributor"),
        Kind::Hdfs | Kind::Http => all("the permission to read it", "the permission to write it"),
    }
}

fn finding(what: &str, verdict: Verdict, how: impl ToString, hint: impl ToString) -> Finding {
    let how = firesteel_common::redacted(&how.to_string()).into_owned();
    Finding { what: what.to_owned(), verdict, how, hint: hint.to_string() }
}

fn good(what: &str, how: impl ToString) -> Finding {
    finding(what, Verdict::Good, how, "")
}

/// With the store's own hint, or else the right that is missing.
fn bad(what: &str, error: &dyn std::fmt::Display, right: &str) -> Finding {
    let text = error.to_string();
    let (cause, hint) = text.split_once("\nhint: ").unwrap_or((&text, ""));
    let is_denied = ["403", "AccessDenied", "Permission denied"].iter().any(|sign| cause.contains(sign));
    match (hint, is_denied) {
        ("", true) => finding(what, Verdict::Bad, "denied", format!("it needs {right}")),
        ("", false) => {
            finding(what, Verdict::Bad, cause, "the settings that count are in submit config show --origin")
        }
        _ => finding(what, Verdict::Bad, cause, hint),
    }
}

fn outcome<T>(what: &str, result: &Result<T>, right: &str) -> Finding {
    result.as_ref().map_or_else(|error| bad(what, error, right), |_| good(what, "allowed"))
}

/// It writes a few hidden files below the address, and deletes them.
pub async fn examine(written: &str, mut options: Vec<(String, String)>) -> Vec<Finding> {
    let inside = address::inside(written).unwrap_or_else(|| written.to_owned());
    let parsed = Url::parse(&inside).ok().and_then(|url| {
        let path = percent_encoding::percent_decode_str(url.path()).decode_utf8_lossy().into_owned();
        Some((Url::parse(&url[..Position::AfterPort]).ok()?, Path::parse(path).ok()?, Kind::of(&url)?))
    });
    let Some((root, path, kind)) = parsed else {
        let hint = "give one like s3://BUCKET/PATH, abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH, gs://BUCKET/PATH or hdfs://HOST/PATH";
        return vec![finding("address", Verdict::Bad, "it is no address of a store", hint)];
    };

    // Somebody is waiting.
    options.splice(
        ..0,
        [("retry_timeout", "10s"), ("read_timeout", "10s")]
            .map(|(name, time)| (name.to_owned(), time.to_owned())),
    );
    let factory = StoreFactory::new(options, changes::current(), std::env::temp_dir());
    let (opened, settings) = match factory.open(&root, None) {
        Ok(opened) => opened,
        Err(error) => return vec![bad("settings", &crate::error_text::friendly(&error), "")],
    };
    let bucket = opened.bucket.clone();
    let store = Remote::new(opened, None, root.to_string());

    let login = match &bucket {
        Some(bucket) => aws_login(bucket, &settings, &factory).await,
        None if kind == Kind::Hdfs && needs_kerberos(&settings) && settings.option(&[USER]).is_none() => {
            finding(
                "login",
                Verdict::Bad,
                "Kerberos, without a ticket",
                "run kinit, or give --principal and --keytab",
            )
        }
        None => good("login", other_login(kind, &settings)),
    };
    if login.verdict == Verdict::Bad {
        return vec![server(&root, &settings, bucket.as_deref()).await, login];
    }

    let rights = rights(kind);
    let (mut findings, is_file) = reads(&store, &path, &rights).await;
    let is_unreached = findings.iter().all(|found| found.verdict == Verdict::Bad && found.how != "denied");
    if !is_file && !is_unreached && kind != Kind::Http {
        findings.extend(writes(&store, &path, &rights).await);
    }
    // Only now is the bucket's region known.
    [server(&root, &settings, bucket.as_deref()).await, login].into_iter().chain(findings).collect()
}

async fn server(root: &Url, settings: &StoreSettings, bucket: Option<&Bucket>) -> Finding {
    let proxy = settings
        .option(&["proxy_url", "aws_proxy_url"])
        .map(|proxy| format!(", through {proxy}"))
        .unwrap_or_default();
    let Some(bucket) = bucket else {
        let named =
            settings.option(&["azure_endpoint", "azure_storage_endpoint", "google_base_url", "base_url"]);
        return good("server", named.map_or_else(|| address::shown(root, ""), str::to_owned) + &proxy);
    };

    let region = bucket.region().await;
    let endpoint = settings.s3_endpoint().filter(|_| root.scheme() != "https");
    let endpoint = endpoint.map_or_else(|| format!("https://{}", aws::host("s3", &region)), str::to_owned);
    good("server", format!("{endpoint}, in the region {region}{proxy}"))
}

async fn aws_login(bucket: &Bucket, settings: &StoreSettings, factory: &StoreFactory) -> Finding {
    let Signer::Login(login) = &bucket.signer else { return good("login", "the keys of a catalog") };
    let (keys, origin) = match login.keys().await {
        Ok(Some(found)) => found,
        Ok(None) => return good("login", "anonymous"),
        Err(error) => return bad("login", &super::explain::explained(error), "sts:AssumeRole"),
    };

    let source =
        if let Origin::Source(source) = origin { source.to_string() } else { "lent keys".to_owned() };
    let role = login.chain().role.as_ref().map(|role| format!(", as {}", role.arn)).unwrap_or_default();
    let end: String = keys.key_id.chars().skip(keys.key_id.chars().count().saturating_sub(4)).collect();
    let mut told = format!("{source}{role}, with the key …{end}");

    // The keys of another store are not sent to AWS.
    let sts = settings
        .given_option(&["aws_endpoint_url_sts"])
        .map(str::to_owned)
        .or(std::env::var("AWS_ENDPOINT_URL_STS").ok());
    if (sts.is_some() || bucket.is_amazons)
        && let Ok(client) = factory.aws_client(&AwsIdentity::default())
        && let Some(arn) = caller(AwsClient { login: Arc::clone(login) as _, ..client }, sts).await
    {
        told = format!("{arn}, by {told}");
    }
    good("login", told)
}

/// Every identity may ask this.
async fn caller(sts: AwsClient, endpoint: Option<String>) -> Option<String> {
    let endpoint = sts.endpoint("sts", endpoint).await;
    let headers = [("content-type", "application/x-www-form-urlencoded")];
    let form = "Action=GetCallerIdentity&Version=2011-06-15".to_owned();
    let (_, body) = sts.post("sts", &endpoint, &headers, form).await.ok()?;
    Some(str::from_utf8(&body).ok()?.split_once("<Arn>")?.1.split_once("</Arn>")?.0.to_owned())
}

fn other_login(kind: Kind, settings: &StoreSettings) -> String {
    let has = |part: &str| settings.options.iter().any(|(name, _)| name.contains(part));
    let client = settings
        .option(&["azure_client_id", "azure_storage_client_id", "client_id"])
        .unwrap_or("of this machine");
    match kind {
        Kind::Azure if has("account_key") || has("storage_access_key") || has("master_key") => {
            "the account's key".to_owned()
        }
        Kind::Azure if has("federated_token_file") => format!("the workload identity {client}"),
        Kind::Azure if has("client_secret") => format!("the service principal {client}"),
        Kind::Azure if has("sas_") => "a SAS token".to_owned(),
        Kind::Azure => format!("the managed identity {client}"),
        Kind::Google => match settings.google_login() {
            Ok(GoogleLogin::Anonymous) => "anonymous",
            Ok(GoogleLogin::InOptions) => "the key file of a service account",
            Ok(GoogleLogin::ServiceAccount { email, .. }) => email,
            Ok(GoogleLogin::User { .. }) => "a user's refresh token",
            _ if has("application_credentials") => "GOOGLE_APPLICATION_CREDENTIALS",
            _ => "gcloud's default credentials, or else the machine's service account",
        }
        .to_owned(),
        Kind::Hdfs => {
            let of_process = || std::env::var("HADOOP_USER_NAME").or_else(|_| std::env::var("USER")).ok();
            let user = settings.option(&[USER]).map(str::to_owned).or_else(of_process);
            let how = if needs_kerberos(settings) { ", by Kerberos" } else { "" };
            format!("the user {}{how}", user.as_deref().unwrap_or("of this process"))
        }
        _ => "as the address says".to_owned(),
    }
}

fn needs_kerberos(settings: &StoreSettings) -> bool {
    settings
        .option(&["hadoop.security.authentication"])
        .is_some_and(|how| !how.eq_ignore_ascii_case("simple"))
}

/// Also returns whether the path is a file.
async fn reads(store: &Remote, path: &Path, rights: &Rights) -> (Vec<Finding>, bool) {
    if !path.is_root() && store.head(path).await.is_ok_and(|file| file.size > 0) {
        return (vec![outcome("read", &store.get_range(path, 0..1).await, rights.read)], true);
    }

    let listed: Result<Vec<ObjectMeta>> =
        with_short_first_page(store.list(Some(path)).take(LISTED_MAX).try_collect()).await;
    let mut findings = vec![outcome("list", &listed, rights.list)];
    match listed.iter().flatten().find(|file| file.size > 0) {
        Some(file) => {
            findings.push(outcome("read", &store.get_range(&file.location, 0..1).await, rights.read))
        }
        None if listed.is_ok() => findings[0].how = "allowed; there are no files".to_owned(),
        None => {}
    }
    (findings, false)
}

async fn writes(store: &Remote, path: &Path, rights: &Rights) -> Vec<Finding> {
    let control = path.clone().join(CONTROL_DIRECTORY);
    let directory = control.clone().join(format!("doctor-{}", uuid::Uuid::new_v4().simple()));
    let [file, copy] = ["file", "copy"].map(|name| directory.clone().join(name));

    // The files bring their directories with them, also those of a mistyped path.
    let mut outermost_new = control;
    while let Some(parent) = outermost_new.parent().filter(|parent| !parent.is_root())
        && !is_directory(store, &parent).await
    {
        outermost_new = parent;
    }

    let written = store.put(&file, PutPayload::from_static(b"doctor")).await;
    let mut findings = vec![outcome("write", &written, rights.write)];
    if written.is_err() {
        return findings;
    }

    // A write of plain files copies each of them.
    findings.push(outcome("copy", &store.copy(&file, &copy).await, rights.read));
    let upload = async {
        // The guarded upload only logs a failed abort.
        store.unguarded().put_multipart(&copy).await?.abort().await
    };
    findings.push(outcome("abort an upload", &upload.await, rights.abort));
    findings.push(match store.honours_conditions(&file).await {
        Ok(true) => good("conditional puts", "honoured"),
        Ok(false) => {
            let hint = "Firesteel's writers of lake tables take turns by lock files; other engines must not write the same tables";
            finding("conditional puts", Verdict::Warning, "the store ignores the condition", hint)
        }
        Err(error) => finding("conditional puts", Verdict::Warning, error, "plain files can be written here, and no Delta table"),
    });

    let mut deleted = Ok(());
    for file in [&copy, &file] {
        deleted = deleted.and(store.delete(file).await.or_else(|error| match error {
            Error::NotFound { .. } => Ok(()),
            other => Err(other),
        }));
    }
    let mut last = outcome("delete", &deleted, rights.delete);
    if deleted.is_err() {
        last.hint += &format!(". The files in /{directory} stay");
    }
    findings.push(last);
    let _ = delete_if_empty(store, &outermost_new).await;
    findings
}
