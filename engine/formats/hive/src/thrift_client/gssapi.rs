//! The client of SASL's mechanism GSSAPI (RFC 4752), on MIT Kerberos.
//!
//! The library is loaded at run time, so that machines without Kerberos do not need it. The crates for GSSAPI link it, and
//! `hadoop-native` keeps its own client private.

use hadoop_native::security::sasl::SaslSession;
use hadoop_native::security::user::UserInfo;
use hadoop_native::{HadoopError, Result};
use libloading::Library;
use std::ffi::{c_int, c_void};
use std::ptr::null_mut;
use std::sync::LazyLock;

const LIBRARY: &str = if cfg!(target_os = "macos") { "libgssapi_krb5.dylib" } else { "libgssapi_krb5.so.2" };
/// Mutual authentication, replay and sequence detection, confidentiality and integrity.
const FLAGS: u32 = 2 | 4 | 8 | 16 | 32;
const CONTINUE_NEEDED: u32 = 1;
const ERRORS: u32 = 0xffff_0000;

// SASL's security layers.
const NO_LAYER: u8 = 1;
const INTEGRITY: u8 = 2;
const CONFIDENTIALITY: u8 = 4;

type Handle = *mut c_void;

#[repr(C)]
struct Buffer {
    length: usize,
    value: *const u8,
}

impl Buffer {
    const EMPTY: Self = Self { length: 0, value: std::ptr::null() };

    fn of(bytes: &[u8]) -> Self {
        Self { length: bytes.len(), value: bytes.as_ptr() }
    }
}

/// The functions of RFC 2744. The first argument gets the minor status.
struct Api {
    import_name: unsafe extern "C" fn(&mut u32, &Buffer, Handle, &mut Handle) -> u32,
    init_sec_context: unsafe extern "C" fn(
        &mut u32,
        Handle,
        &mut Handle,
        Handle,
        Handle,
        u32,
        u32,
        Handle,
        &Buffer,
        Handle,
        &mut Buffer,
        Handle,
        Handle,
    ) -> u32,
    wrap: unsafe extern "C" fn(&mut u32, Handle, c_int, u32, &Buffer, Handle, &mut Buffer) -> u32,
    unwrap: unsafe extern "C" fn(&mut u32, Handle, &Buffer, &mut Buffer, Handle, Handle) -> u32,
    display_status: unsafe extern "C" fn(&mut u32, u32, c_int, Handle, &mut u32, &mut Buffer) -> u32,
    release_buffer: unsafe extern "C" fn(&mut u32, &mut Buffer) -> u32,
    release_name: unsafe extern "C" fn(&mut u32, &mut Handle) -> u32,
    delete_sec_context: unsafe extern "C" fn(&mut u32, &mut Handle, Handle) -> u32,
    _library: Library,
}

static API: LazyLock<std::result::Result<Api, libloading::Error>> = LazyLock::new(|| {
    // SAFETY: the types are those of the library's header, and it is never unloaded.
    unsafe {
        let library = Library::new(LIBRARY)?;
        Ok(Api {
            import_name: *library.get("gss_import_name")?,
            init_sec_context: *library.get("gss_init_sec_context")?,
            wrap: *library.get("gss_wrap")?,
            unwrap: *library.get("gss_unwrap")?,
            display_status: *library.get("gss_display_status")?,
            release_buffer: *library.get("gss_release_buffer")?,
            release_name: *library.get("gss_release_name")?,
            delete_sec_context: *library.get("gss_delete_sec_context")?,
            _library: library,
        })
    }
});

impl Api {
    /// Runs a function with a place for its minor status and one for its output. Returns its major status and that output.
    fn call(&self, function: impl FnOnce(&mut u32, &mut Buffer) -> u32) -> Result<(u32, Vec<u8>)> {
        let mut minor = 0;
        let mut output = Buffer::EMPTY;
        let major = function(&mut minor, &mut output);
        let output = self.take(output);
        if major & ERRORS == 0 {
            return Ok((major, output));
        }

        let (status, kind) = if minor == 0 { (major, 1) } else { (minor, 2) };
        let mut text = Buffer::EMPTY;
        // SAFETY: the mechanism may be null.
        unsafe { (self.display_status)(&mut 0, status, kind, null_mut(), &mut 0, &mut text) };
        Err(HadoopError::SASLError(String::from_utf8_lossy(&self.take(text)).into_owned()))
    }

    fn take(&self, mut output: Buffer) -> Vec<u8> {
        if output.value.is_null() {
            return Vec::new();
        }
        // SAFETY: the library has filled it, and it is released once.
        unsafe {
            let bytes = std::slice::from_raw_parts(output.value, output.length).to_vec();
            (self.release_buffer)(&mut 0, &mut output);
            bytes
        }
    }
}

/// With the ticket of the default credential cache.
pub struct GssapiSession {
    api: &'static Api,
    server: Handle,
    context: Handle,
    is_established: bool,
    layer: u8,
}

// SAFETY: the handles belong to no thread, and are used only through `&mut self`.
unsafe impl Send for GssapiSession {}
// SAFETY: as above.
unsafe impl Sync for GssapiSession {}

impl GssapiSession {
    pub fn new(server_principal: &str) -> Result<Self> {
        let api = API.as_ref().map_err(|_| HadoopError::SASLError(format!("{LIBRARY} is not installed")))?;
        let name = Buffer::of(server_principal.as_bytes());
        let mut server = null_mut();
        // SAFETY: without a type, the name is a principal's.
        api.call(|minor, _| unsafe { (api.import_name)(minor, &name, null_mut(), &mut server) })?;
        Ok(Self { api, server, context: null_mut(), is_established: false, layer: NO_LAYER })
    }
}

impl SaslSession for GssapiSession {
    fn step(&mut self, challenge: Option<&[u8]>) -> Result<(Vec<u8>, bool)> {
        if self.is_established {
            let offered = self.decode(challenge.unwrap_or_default())?.first().copied().unwrap_or(0);
            let layer = [CONFIDENTIALITY, INTEGRITY]
                .into_iter()
                .find(|layer| offered & layer != 0)
                .unwrap_or(NO_LAYER);
            let size_byte = if layer == NO_LAYER { 0 } else { u8::MAX };
            let response = self.encode(&[layer, size_byte, size_byte, size_byte])?;
            self.layer = layer;
            return Ok((response, true));
        }

        let input = challenge.map_or(Buffer::EMPTY, Buffer::of);
        let none = null_mut();
        // SAFETY: the handles are the library's or null, which is the default of each optional argument.
        let (status, response) = self.api.call(|minor, output| unsafe {
            (self.api.init_sec_context)(
                minor,
                none,
                &mut self.context,
                self.server,
                none,
                FLAGS,
                0,
                none,
                &input,
                none,
                output,
                none,
                none,
            )
        })?;
        self.is_established = status & CONTINUE_NEEDED == 0;
        Ok((response, false))
    }

    fn has_security_layer(&self) -> bool {
        self.layer != NO_LAYER
    }

    fn encode(&mut self, plain: &[u8]) -> Result<Vec<u8>> {
        let encrypts = c_int::from(self.layer == CONFIDENTIALITY);
        // SAFETY: the library checks the context.
        let wrapped = self.api.call(|minor, output| unsafe {
            (self.api.wrap)(minor, self.context, encrypts, 0, &Buffer::of(plain), null_mut(), output)
        });
        Ok(wrapped?.1)
    }

    fn decode(&mut self, wrapped: &[u8]) -> Result<Vec<u8>> {
        // SAFETY: the library checks the context.
        let plain = self.api.call(|minor, output| unsafe {
            (self.api.unwrap)(minor, self.context, &Buffer::of(wrapped), output, null_mut(), null_mut())
        });
        match plain? {
            (0, plain) => Ok(plain),
            _ => Err(HadoopError::SASLError("a message has come twice or out of order".to_owned())),
        }
    }

    fn get_user_info(&self) -> Result<UserInfo> {
        Ok(UserInfo { real_user: None, effective_user: None })
    }
}

impl Drop for GssapiSession {
    fn drop(&mut self) {
        // SAFETY: both handles are this session's, or null.
        unsafe {
            (self.api.delete_sec_context)(&mut 0, &mut self.context, null_mut());
            (self.api.release_name)(&mut 0, &mut self.server);
        }
    }
}
