//! Encryption at rest. Commands carry passwords in many fields, so whole records are encrypted.
//!
//! Each master does it for its own disk: masters with and without a key can be in one cluster.

use firesteel_common::Secret;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use std::borrow::Cow;
use std::sync::Arc;

/// No plain record begins so: that of the log has a count of at least 1 in place of the zeros, and a snapshot is JSON.
const MAGIC: &[u8] = b"ENC1\0\0\0\0";

/// The default leaves records plain.
#[derive(Debug, Clone, Default)]
pub struct Encryption(Option<Arc<LessSafeKey>>);

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecryptError {
    #[error("it is encrypted\nhint: give the --security-dir whose storage-key it was written with")]
    NoKey,
    #[error(
        "it is encrypted with another key, or damaged\nhint: give the --security-dir whose storage-key it was written with"
    )]
    WrongKey,
}

impl Encryption {
    pub fn new(key: Option<&Secret>) -> Self {
        Self(key.map(|key| {
            let extracted = Salt::new(HKDF_SHA256, MAGIC).extract(key.expose().as_bytes());
            let derived = extracted.expand(&[], &CHACHA20_POLY1305).expect("HKDF gives 32 bytes");
            Arc::new(LessSafeKey::new(UnboundKey::from(derived)))
        }))
    }

    pub fn has_key(&self) -> bool {
        self.0.is_some()
    }

    /// The record opens only with the same `place`.
    pub fn seal(&self, place: &[u8], mut record: Vec<u8>) -> Vec<u8> {
        let Some(key) = &self.0 else { return record };

        let nonce: [u8; NONCE_LEN] = rand::random();
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(place), &mut record)
            .expect("a record has less than 256 GiB");
        [MAGIC, &nonce, &record].concat()
    }

    /// A record from before there was a key is returned as it is.
    pub fn open<'r>(&self, place: &[u8], record: &'r [u8]) -> Result<Cow<'r, [u8]>, DecryptError> {
        let Some(sealed) = record.strip_prefix(MAGIC) else { return Ok(record.into()) };
        let key = self.0.as_ref().ok_or(DecryptError::NoKey)?;
        let (nonce, sealed) = sealed.split_first_chunk().ok_or(DecryptError::WrongKey)?;

        let mut bytes = sealed.to_vec();
        let opened = key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(place), &mut bytes);
        let length = opened.map_err(|_| DecryptError::WrongKey)?.len();
        bytes.truncate(length);
        Ok(bytes.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_opens_with_its_key_in_its_place() {
        let [own, other] = ["a", "b"].map(|key| Encryption::new(Some(&Secret::new(key))));
        let sealed = own.seal(b"here", b"hunter2".to_vec());

        assert!(!String::from_utf8_lossy(&sealed).contains("hunter2"));
        assert_eq!(&*own.open(b"here", &sealed).unwrap(), b"hunter2");
        assert_eq!(&*own.open(b"here", b"older").unwrap(), b"older");
        assert_eq!(own.open(b"there", &sealed), Err(DecryptError::WrongKey));
        assert_eq!(other.open(b"here", &sealed), Err(DecryptError::WrongKey));
        assert_eq!(Encryption::default().open(b"here", &sealed), Err(DecryptError::NoKey));
    }
}
