//! From an application's settings to the options, the login and the region of one store.

use firesteel_common::aws::{self, Source};
use firesteel_common::hadoop::keytab::{self, InvalidKeytab};
use firesteel_common::hadoop::{StoreAddress, StoreSettings};
use firesteel_common::machine_identity;
use firesteel_common::pyspark::translated;
use firesteel_common::settings::STORE;
use std::collections::BTreeMap;

fn pairs(settings: &str) -> impl Iterator<Item = (&str, &str)> {
    settings.split_whitespace().filter_map(|setting| setting.split_once('='))
}

/// A setting that begins with `fs.` is Hadoop's, and any other a general option.
fn store([scope, user, host]: [&str; 3], settings: &str) -> Result<StoreSettings, String> {
    let all: Vec<_> = pairs(settings)
        .flat_map(|(key, value)| match key.starts_with("fs.") {
            true => translated(&format!("spark.hadoop.{key}"), value),
            false => vec![(format!("{STORE}{key}"), value.to_owned())],
        })
        .map(|(key, value)| (key[STORE.len()..].to_lowercase(), value))
        .collect();
    StoreAddress { scope, user, host }.settings(&all)
}

fn options(address: [&str; 3], settings: &str) -> Result<BTreeMap<String, String>, String> {
    store(address, settings).map(|store| BTreeMap::from_iter(store.options))
}

fn bucket(settings: &str) -> StoreSettings {
    store(["s3", "", "b"], settings).unwrap()
}

fn names(sources: &[Source]) -> Vec<String> {
    let name = |source: &Source| match source {
        Source::Keys(keys) => keys.id.clone(),
        other => other.to_string(),
    };
    sources.iter().map(name).collect()
}

#[test]
fn a_bucket_has_its_own_key_and_endpoint() {
    let settings = "fs.s3a.access.key=all fs.s3a.session.token=t fs.s3a.bucket.a.b.access.key=own fs.s3a.bucket.a.b.endpoint=there";
    let own = options(["s3", "", "a.b"], settings).unwrap();

    assert_eq!(Vec::from_iter(own.values()), ["own", "https://there"]);
    assert_eq!(options(["s3", "", "a"], settings).unwrap()["aws_access_key_id"], "all");
}

#[test]
fn a_container_has_its_own_token() {
    let settings = "fs.azure.sas.one.x.blob.core.windows.net=t";

    assert_eq!(
        options(["azure", "one", "x.blob.core.windows.net"], settings).unwrap()["azure_storage_sas_key"],
        "t"
    );
    assert!(options(["azure", "two", "x.blob.core.windows.net"], settings).unwrap().is_empty());
}

#[test]
fn only_the_store_that_a_setting_is_for_refuses_it() {
    for (scope, setting) in [
        ("s3", "fs.s3a.encryption.algorithm=CSE-KMS"),
        ("s3", "fs.s3a.bucket.b.server-side-encryption-algorithm=SSE-C"),
        ("azure", "fs.azure.account.auth.type.b=OAuth"),
        ("gcs", "fs.gs.encryption.key=k"),
    ] {
        for used in ["s3", "azure", "gcs", "hdfs"] {
            assert_eq!(options([used, "", "b"], setting).is_err(), used == scope, "{setting} on {used}");
        }
    }
}

#[test]
fn a_buckets_encryption_wins_under_either_name() {
    let settings = "fs.s3a.encryption.algorithm=AES256 fs.s3a.bucket.b.server-side-encryption-algorithm=SSE-KMS fs.s3a.encryption.key=k";
    assert_eq!(Vec::from_iter(options(["s3", "", "b"], settings).unwrap().values()), ["aws:kms", "k"]);
}

#[test]
fn oauth_takes_the_place_of_the_account_key() {
    let settings = "fs.azure.account.key=k fs.azure.account.auth.type.h=OAuth \
        fs.azure.account.oauth.provider.type=x.ClientCredsTokenProvider fs.azure.account.oauth2.client.id=id \
        fs.azure.account.oauth2.client.secret=s fs.azure.account.oauth2.client.endpoint=https://login/t/oauth2/token";
    let own = options(["azure", "c", "h"], settings).unwrap();

    assert_eq!(Vec::from_iter(own.values()), ["https://login", "id", "s", "t"]);
    assert_eq!(options(["azure", "c", "other"], settings).unwrap()["azure_storage_account_key"], "k");
}

#[test]
fn oss_gets_no_key_of_s3() {
    let settings = "fs.s3a.access.key=a fs.s3a.secret.key=b fs.oss.endpoint=oss-eu.example";
    assert!(options(["oss", "", "b"], settings).is_err());

    let own = options(["oss", "", "b"], &format!("{settings} fs.oss.accessKeyId=own")).unwrap();
    assert_eq!(own["aws_endpoint"], "https://b.oss-eu.example");
    assert!(!own.contains_key("aws_secret_access_key"));
}

#[test]
fn the_providers_that_are_named_are_asked_in_their_order() {
    let keys =
        "aws_access_key_id=general aws_secret_access_key=s fs.s3a.access.key=of_s3a fs.s3a.secret.key=s";
    for (providers, expected) in [
        ("", &["of_s3a"][..]),
        (
            "com.amazonaws.auth.EnvironmentVariableCredentialsProvider,com.amazonaws.auth.SimpleAWSCredentialsProvider",
            &["general", "of_s3a"],
        ),
        (
            "org.apache.hadoop.fs.s3a.TemporaryAWSCredentialsProvider,com.amazonaws.auth.ContainerCredentialsProvider",
            &["the container's role"],
        ),
        ("com.amazonaws.auth.WebIdentityTokenFileCredentialsProvider", &["the web identity"]),
        ("com.amazonaws.auth.DefaultAWSCredentialsProviderChain", &["general"]),
        (
            "com.amazonaws.auth.IAMInstanceCredentialsProvider",
            &["the container's role", "the machine's role"],
        ),
    ] {
        let store = bucket(&format!("{keys} fs.s3a.aws.credentials.provider={providers}"));
        assert_eq!(names(&store.s3_login().unwrap().sources), expected, "{providers}");
        assert_eq!(names(&store.service_login().unwrap().sources), ["general"], "Glue with {providers}");
    }
}

#[test]
fn a_login_that_cannot_work_is_refused_with_its_cause() {
    for (settings, cause) in [
        (
            "fs.s3a.aws.credentials.provider=com.amazonaws.auth.AssumedRoleCredentialProvider",
            "assumed.role.arn",
        ),
        (
            "fs.s3a.aws.credentials.provider=com.amazonaws.auth.SimpleAWSCredentialsProvider",
            "fs.s3a.access.key",
        ),
        ("fs.s3a.aws.credentials.provider=com.example.DefaultVaultProvider", "DefaultVaultProvider"),
        ("fs.s3a.access.key=a", "without its secret"),
    ] {
        let error = store(["s3", "", "b"], settings).and_then(|store| store.s3_login()).unwrap_err();
        assert!(error.contains(cause), "{settings}: {error}");
    }
}

#[test]
fn the_region_is_taken_from_an_endpoint_of_aws() {
    for (endpoint, region) in [
        ("s3.eu-west-1.amazonaws.com", Some("eu-west-1")),
        ("https://s3-us-gov-west-1.amazonaws.com/", Some("us-gov-west-1")),
        ("https://bucket.vpce-0a1b-2c.s3.cn-north-1.vpce.amazonaws.com.cn", Some("cn-north-1")),
        ("b-1.team.x1.c2.kafka.eu-central-1.amazonaws.com:9098", Some("eu-central-1")),
        ("s3.amazonaws.com", None),
        ("s3.eu-west-1.example.com", None),
    ] {
        assert_eq!(aws::region_of(endpoint), region, "{endpoint}");
    }

    let store = bucket("aws_region=us-west-2 fs.s3a.endpoint=s3.eu-west-1.amazonaws.com");
    assert_eq!((store.s3_region(), store.general_region()), (Some("eu-west-1"), Some("us-west-2")));
}

#[test]
fn an_application_with_its_own_client_secret_gets_no_identity_of_the_pod() {
    let mut conf = BTreeMap::from([(format!("{STORE}azure_client_secret"), "s".to_owned())]);
    machine_identity::add_to_conf(|name| Some(name.to_owned()), &mut conf);

    assert!(!conf.contains_key(&format!("{STORE}azure_federated_token_file")));
    assert!(conf.contains_key(&format!("{STORE}aws_role_arn")));
}

#[test]
fn a_login_for_one_account_leaves_the_others_the_identity_of_the_pod() {
    let secret = format!("{STORE}hadoop.fs.azure.account.oauth2.client.secret.other.dfs.core.windows.net");
    let mut conf = BTreeMap::from([(secret, "s".to_owned())]);
    machine_identity::add_to_conf(|name| Some(name.to_owned()), &mut conf);

    assert!(conf.contains_key(&format!("{STORE}azure_federated_token_file")));
}

#[test]
fn a_named_sas_token_signs_and_not_the_key_of_the_account() {
    let settings = "fs.azure.account.key=k fs.azure.account.auth.type=SAS fs.azure.sas.fixed.token=t";
    assert_eq!(Vec::from_iter(options(["azure", "c", "h"], settings).unwrap().into_values()), ["t"]);
}

#[test]
fn a_server_is_the_same_however_it_is_spelt() {
    let address = StoreAddress { scope: "s3", user: "", host: "b" };
    for (one, other, is_same) in [
        (
            "aws_endpoint_url=http://minio:9000",
            "aws_endpoint_url=http://minio:9000 fs.s3a.endpoint=http://MinIO:9000/",
            true,
        ),
        ("", "fs.s3a.endpoint=s3.amazonaws.com azure_endpoint=http://there", true),
        ("", "fs.s3a.bucket.other.endpoint=minio", true),
        ("", "fs.s3a.endpoint=minio", false),
        ("fs.s3a.endpoint=minio:9000", "fs.s3a.endpoint=minio:9001", false),
    ] {
        assert_eq!(address.is_same_server(&bucket(one), &bucket(other)), is_same, "{one} and {other}");
    }
}

#[test]
fn a_keytab_is_cut_down_to_one_principal() {
    let entry = |name: u8| [0, 0, 0, 9, 0, 1, 0, 1, b'R', 0, 1, name, 7];
    let whole = [&[5, 2][..], &entry(b'a'), &entry(b'b')].concat();

    for principal in ["b", "b@R"] {
        assert_eq!(keytab::of_principal(&whole, principal), Ok([&[5, 2][..], &entry(b'b')].concat()));
    }
    let other = keytab::of_principal(&whole, "b@OTHER").unwrap_err();
    assert_eq!(other.to_string(), "it has no key of b@OTHER, but of a@R, b@R");
    assert_eq!(keytab::of_principal(&whole[..whole.len() - 1], "b"), Err(InvalidKeytab::Damaged));
}

#[test]
fn the_id_of_a_service_principal_is_not_taken_for_a_managed_identity() {
    let mut conf = BTreeMap::new();
    machine_identity::add_to_conf(
        |name| name.starts_with("AZURE_CLIENT_").then(|| name.to_owned()),
        &mut conf,
    );

    assert_eq!(conf, BTreeMap::new());
}

#[test]
fn of_two_names_for_encryption_the_later_one_counts() {
    for [first, second] in
        [["server-side-encryption", "encryption"], ["encryption", "server-side-encryption"]]
    {
        let settings =
            format!("fs.s3a.encryption.algorithm=SSE-KMS fs.s3a.{first}.key=site fs.s3a.{second}.key=job");
        assert_eq!(bucket(&settings).option(&["aws_sse_kms_key_id"]), Some("job"), "{first}");
    }
}
