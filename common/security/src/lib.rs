//! Who is who on the network: authorities and their certificates, users' tokens, and TLS on every socket.
//!
//! A cluster has two authorities. What the masters' has signed is a master, what the workers' has signed is a worker: the root
//! that a certificate chains to *is* the role, and nothing in a certificate needs to be interpreted. Names in them are the same
//! for all holders of a role ([`MASTERS_NAME`], [`WORKERS_NAME`]), so that machines may come and go without new certificates.
//! People have tokens. An application's processes have an authority of their own, which all of them derive from its token.

mod access;
mod accounts;
mod application;
mod authority;
mod directory;
mod gateway;
mod listener;
mod open_connections;
mod socket;
mod tls;
mod tokens;

pub use access::{Access, OwnerRules};
pub use accounts::Accounts;
pub use application::{ApplicationIdentity, ApplicationSecurity};
pub use authority::{Authority, Issued, MASTERS_NAME, Validity, WORKERS_NAME};
pub use directory::{
    InitError, MasterSecurity, RENEW_DAYS, RENEW_WITHIN, SecurityError, TokenChange, UserSecurity,
    WorkerSecurity, add_token, add_token_by_hash, init, list_tokens, made_with, renew, revoke_token,
    set_owners, user_files,
};
pub use gateway::{BasicLogin, GatewayError, GatewayListener, do_as, is_from_a_browser};
pub use listener::{Caller, Listener};
pub use open_connections::raise_open_files_limit;
pub use socket::Socket;
pub use tls::{
    ClientTls, EXPIRED, Identity, OwnCertificate, Refusal, Roots, ServerTls, TlsError, default_provider,
    refusal,
};
pub use tokens::{Denied, Entry, Tokens, TokensError, User, new_token, token_hash};
