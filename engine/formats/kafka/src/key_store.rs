//! Java's key stores and trust stores as PEM, which librdkafka reads. Pure.
//!
//! The crates for JKS need a trust store's password, which Java does not, and take only ASCII in it.

use crate::client::keep_openssl_until_exit;
use openssl::pkcs12::Pkcs12;
use openssl::provider::Provider;
use openssl::sha::sha1;
use std::sync::LazyLock;

const JKS_MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
const DIGEST_BYTES: usize = 20;
const DAMAGED: &str = "it is damaged";
const WRONG_PASSWORD: &str = "its password is wrong, or it is damaged";

#[derive(Default)]
pub struct StoreContent {
    /// The first private key, and its certificates.
    pub key: String,
    pub chain: String,
    /// All certificates that count as authorities.
    pub trusted: String,
}

pub struct StorePasswords<'a> {
    pub store: Option<&'a str>,
    /// `None` if no key is wanted.
    pub key: Option<&'a str>,
}

/// The content says what it is.
pub fn read(bytes: &[u8], passwords: &StorePasswords<'_>) -> Result<StoreContent, &'static str> {
    keep_openssl_until_exit();
    if bytes.starts_with(&JKS_MAGIC) {
        return jks(bytes, passwords);
    }
    if let Ok(store) = Pkcs12::from_der(bytes) {
        return pkcs12(&store, passwords.store.unwrap_or_default()).ok_or(WRONG_PASSWORD);
    }

    let pem = String::from_utf8_lossy(bytes);
    let chain = pem_blocks(&pem, "CERTIFICATE");
    Ok(StoreContent { key: pem_blocks(&pem, "PRIVATE KEY"), trusted: chain.clone(), chain })
}

fn pem(label: &str, der: &[u8]) -> String {
    format!("-----BEGIN {label}-----\n{}-----END {label}-----\n", data_encoding::BASE64_MIME.encode(der))
}

fn pkcs12(store: &Pkcs12, password: &str) -> Option<StoreContent> {
    // Older Javas encrypt certificates with RC2.
    static LEGACY: LazyLock<Option<Provider>> =
        LazyLock::new(|| Provider::try_load(None, "legacy", true).ok());
    LazyLock::force(&LEGACY);

    let parsed = store.parse2(Some(password).filter(|password| !password.contains('\0'))?).ok()?;
    let certificates = parsed.cert.into_iter().chain(parsed.ca.into_iter().flatten());
    let chain: String =
        certificates.map(|own| Some(pem("CERTIFICATE", &own.to_der().ok()?))).collect::<Option<_>>()?;
    let key = parsed.pkey.map(|key| key.private_key_to_pkcs8()).transpose().ok()?;
    Some(StoreContent {
        key: key.map(|key| pem("PRIVATE KEY", &key)).unwrap_or_default(),
        trusted: chain.clone(),
        chain,
    })
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

struct JksInput<'a>(&'a [u8]);

impl<'a> JksInput<'a> {
    fn take(&mut self, count: usize) -> Result<&'a [u8], &'static str> {
        self.0.split_off(..count).ok_or(DAMAGED)
    }

    fn number(&mut self, width: usize) -> Result<usize, &'static str> {
        Ok(self.take(width)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    /// Bytes behind their length.
    fn counted(&mut self, width: usize) -> Result<&'a [u8], &'static str> {
        let count = self.number(width)?;
        self.take(count)
    }

    /// The content of a DER element.
    fn element(&mut self) -> Result<&'a [u8], &'static str> {
        let _tag = self.take(1)?;
        match self.number(1)? {
            length @ ..0x80 => self.take(length),
            width => self.counted(width - 0x80),
        }
    }

    fn certificate(&mut self) -> Result<String, &'static str> {
        let _type = self.counted(2)?;
        Ok(pem("CERTIFICATE", self.counted(4)?))
    }
}

fn jks(bytes: &[u8], passwords: &StorePasswords<'_>) -> Result<StoreContent, &'static str> {
    const PRIVATE_KEY: usize = 1;
    let (body, digest) = bytes.split_last_chunk().ok_or(DAMAGED)?;
    if passwords
        .store
        .is_some_and(|password| sha1(&[&utf16(password), &b"Mighty Aphrodite"[..], body].concat()) != *digest)
    {
        return Err(WRONG_PASSWORD);
    }

    let mut input = JksInput(body);
    let mut content = StoreContent::default();
    let _magic_and_version = input.take(8)?;
    for _ in 0..input.number(4)? {
        let kind = input.number(4)?;
        let _alias = input.counted(2)?;
        let _time = input.take(8)?;
        if kind != PRIVATE_KEY {
            content.trusted += &input.certificate()?;
            continue;
        }

        let key = input.counted(4)?;
        let chain = (0..input.number(4)?).map(|_| input.certificate()).collect::<Result<Vec<_>, _>>()?;
        content.trusted.extend(chain.first().cloned());
        if let Some(password) = passwords.key.filter(|_| content.key.is_empty()) {
            content.key = pem("PRIVATE KEY", &decrypted(key, &utf16(password))?);
            content.chain = chain.concat();
        }
    }
    Ok(content)
}

/// A salt, the key XORed with a chain of SHA-1 digests, and a digest of the key.
fn decrypted(key_info: &[u8], password: &[u8]) -> Result<Vec<u8>, &'static str> {
    let mut parts = JksInput(JksInput(key_info).element()?);
    let _algorithm = parts.element()?;
    let (salt, rest) = parts.element()?.split_first_chunk::<DIGEST_BYTES>().ok_or(DAMAGED)?;
    let (encrypted, digest) = rest.split_last_chunk().ok_or(DAMAGED)?;

    let stream =
        std::iter::successors(Some(*salt), |last| Some(sha1(&[password, last].concat()))).skip(1).flatten();
    let key = Vec::from_iter(encrypted.iter().zip(stream).map(|(byte, mask)| byte ^ mask));
    if sha1(&[password, &key].concat()) == *digest { Ok(key) } else { Err("kafka.ssl.key.password is wrong") }
}

/// The blocks whose label ends so.
fn pem_blocks(pem: &str, label: &str) -> String {
    let block = |rest: &str| {
        let own = rest.split_once("-----")?.0;
        let (inside, _) = rest.split_once("-----END ").filter(|_| own.ends_with(label))?;
        Some(format!("-----BEGIN {inside}-----END {own}-----\n"))
    };
    pem.split("-----BEGIN ").skip(1).filter_map(block).collect()
}
