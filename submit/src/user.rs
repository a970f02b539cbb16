//! Whose name applications go by. Only a name: rights come with authentication.

pub fn name() -> String {
    let known = uzers::get_current_username().and_then(|name| name.into_string().ok());
    known
        .or_else(|| std::env::var("USER").ok())
        .unwrap_or_else(|| format!("uid {}", uzers::get_current_uid()))
}
