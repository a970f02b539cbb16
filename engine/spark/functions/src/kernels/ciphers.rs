//! `aes_encrypt` and `aes_decrypt`. The initialisation vector stands before the encrypted bytes.

use crate::call::{Call, rows};
use crate::error::{Fault, Result, runtime};
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::consts::{U12, U16};
use aes::cipher::{
    BlockCipherDecrypt, BlockCipherEncrypt, BlockModeDecrypt, BlockModeEncrypt, BlockSizeUser, KeyInit,
    KeyIvInit,
};
use aes_gcm::AesGcm;
use aes_gcm::aead::{Aead, Payload};
use arrow::array::ArrayRef;
use firesteel_spark_tree::Condition;

const BLOCK: usize = 16;

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Ecb,
    Cbc,
    Gcm,
}

impl Mode {
    fn of(mode: &str, padding: &str, aad: &[u8]) -> Result<Self> {
        match (mode.to_uppercase().as_str(), padding.to_uppercase().as_str(), aad) {
            ("GCM", "DEFAULT" | "NONE", _) => Ok(Self::Gcm),
            ("ECB", "DEFAULT" | "PKCS", []) => Ok(Self::Ecb),
            ("CBC", "DEFAULT" | "PKCS", []) => Ok(Self::Cbc),
            _ => Err(Condition::unsupported(format!(
                "AES-{mode} with the padding {padding} and {} further bytes to authenticate",
                aad.len()
            ))
            .into()),
        }
    }

    fn vector_bytes(self) -> usize {
        match self {
            Self::Ecb => 0,
            Self::Cbc => BLOCK,
            Self::Gcm => 12,
        }
    }
}

struct Work<'a> {
    mode: Mode,
    encrypts: bool,
    key: &'a [u8],
    vector: &'a [u8],
    payload: Payload<'a, 'a>,
}

fn wrong(kind: &'static str, message: String) -> Fault {
    runtime(kind, "22023", message).into()
}

impl Work<'_> {
    fn run(self) -> Result<Vec<u8>> {
        if self.vector.len() != self.mode.vector_bytes() {
            return Err(wrong(
                "INVALID_PARAMETER_VALUE.AES_IV_LENGTH",
                format!("this mode has a vector of {} bytes", self.mode.vector_bytes()),
            ));
        }
        let done = match self.key.len() {
            16 => self.with::<aes::Aes128>(),
            24 => self.with::<aes::Aes192>(),
            32 => self.with::<aes::Aes256>(),
            other => {
                return Err(wrong(
                    "INVALID_PARAMETER_VALUE.AES_KEY_LENGTH",
                    format!("a key has 16, 24 or 32 bytes, not {other}"),
                ));
            }
        };
        done.ok_or_else(|| {
            wrong(
                "INVALID_PARAMETER_VALUE.AES_CRYPTO_ERROR",
                "the bytes were not encrypted with this key and mode".to_owned(),
            )
        })
    }

    fn with<C: BlockCipherEncrypt + BlockCipherDecrypt + BlockSizeUser<BlockSize = U16> + KeyInit>(
        self,
    ) -> Option<Vec<u8>> {
        let Self { mode, encrypts, key, vector, payload } = self;
        match (mode, encrypts) {
            (Mode::Gcm, true) => {
                AesGcm::<C, U12>::new_from_slice(key).ok()?.encrypt(vector.try_into().ok()?, payload).ok()
            }
            (Mode::Gcm, false) => {
                AesGcm::<C, U12>::new_from_slice(key).ok()?.decrypt(vector.try_into().ok()?, payload).ok()
            }
            (Mode::Cbc, true) => Some(
                cbc::Encryptor::<C>::new_from_slices(key, vector)
                    .ok()?
                    .encrypt_padded_vec::<Pkcs7>(payload.msg),
            ),
            (Mode::Cbc, false) => cbc::Decryptor::<C>::new_from_slices(key, vector)
                .ok()?
                .decrypt_padded_vec::<Pkcs7>(payload.msg)
                .ok(),
            (Mode::Ecb, true) => {
                Some(ecb::Encryptor::<C>::new_from_slice(key).ok()?.encrypt_padded_vec::<Pkcs7>(payload.msg))
            }
            (Mode::Ecb, false) => {
                ecb::Decryptor::<C>::new_from_slice(key).ok()?.decrypt_padded_vec::<Pkcs7>(payload.msg).ok()
            }
        }
    }
}

pub(crate) fn encrypt(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |msg: bytes, key: bytes, mode: text, padding: text, given: bytes, aad: bytes| {
        let (mode, random) = (Mode::of(mode, padding, aad)?, rand::random::<[u8; BLOCK]>());
        let vector = if given.is_empty() { &random[..mode.vector_bytes()] } else { given };
        Ok(Some(
            [vector, &Work { mode, encrypts: true, key, vector, payload: Payload { msg, aad } }.run()?]
                .concat(),
        ))
    })
}

pub(crate) fn decrypt<const TRY: bool>(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.octets, |input: bytes, key: bytes, mode: text, padding: text, aad: bytes| {
        let plain = Mode::of(mode, padding, aad).and_then(|mode| {
            let (vector, msg) = input.split_at(mode.vector_bytes().min(input.len()));
            Work { mode, encrypts: false, key, vector, payload: Payload { msg, aad } }.run()
        });
        if TRY { Ok(plain.ok()) } else { plain.map(Some) }
    })
}
