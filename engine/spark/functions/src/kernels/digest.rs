//! Digests and checksums.

use crate::call::{Call, rows};
use crate::error::Result;
use crate::kernels::encoding::hex_of;
use arrow::array::ArrayRef;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};

/// `sha2(bytes, 256)`; NULL for a width that there is not.
pub(crate) fn sha2(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes, bits: int| {
        let digest = match bits {
            224 => Sha224::digest(bytes).to_vec(),
            0 | 256 => Sha256::digest(bytes).to_vec(),
            384 => Sha384::digest(bytes).to_vec(),
            512 => Sha512::digest(bytes).to_vec(),
            _ => return Ok(None),
        };
        Ok(Some(hex_of(&digest).to_lowercase()))
    })
}

pub(crate) fn sha1(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes| Ok(Some(hex_of(&sha1::Sha1::digest(bytes)).to_lowercase())))
}

pub(crate) fn crc32(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.longs, |value: bytes| Ok(Some(crc32fast::hash(value).into())))
}

pub(crate) fn hmac(call: &Call<'_>) -> Result<ArrayRef> {
    fn signed<D: Digest + hmac::digest::common::BlockSizeUser>(
        key: &[u8],
        message: &[u8],
    ) -> Option<Vec<u8>> {
        use hmac::{KeyInit, Mac};
        Some(
            hmac::SimpleHmac::<D>::new_from_slice(key)
                .ok()?
                .chain_update(message)
                .finalize()
                .into_bytes()
                .to_vec(),
        )
    }
    rows!(call.octets, |key: bytes, message: bytes, algorithm: text| Ok(
        match algorithm.to_uppercase().replace('-', "").as_str() {
            "MD5" => signed::<md5::Md5>(key, message),
            "SHA1" => signed::<sha1::Sha1>(key, message),
            "SHA224" => signed::<Sha224>(key, message),
            "SHA256" => signed::<Sha256>(key, message),
            "SHA384" => signed::<Sha384>(key, message),
            "SHA512" => signed::<Sha512>(key, message),
            _ =>
                return Err(
                    crate::error::invalid_parameter("HMAC_ALGORITHM", "hmac", "algorithm", algorithm).into()
                ),
        }
    ))
}

pub(crate) fn md5(call: &Call<'_>) -> Result<ArrayRef> {
    rows!(call.texts, |bytes: bytes| Ok(Some(hex_of(&md5::Md5::digest(bytes)).to_lowercase())))
}
