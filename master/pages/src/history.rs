//! Reads an ended application's record before its page is made: pages are made from what is in memory.

use super::WebContext;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;

/// For every address that names an application: `/app/ID…`, `/sql/ID` and `…/applications/ID…`.
pub async fn load(State(context): State<WebContext>, request: Request, next: Next) -> Response {
    if let (Some(history), Some(id)) = (&context.history, application_in(request.uri().path())) {
        let state = context.published.borrow().state.clone();
        let named = state.find_application(id).ok();
        let is_its_page = request.uri().path().ends_with(&format!("/app/{id}"));
        let earlier = named.filter(|_| is_its_page).and_then(|app| super::last_run::before(&state, app));
        for record in [earlier, named].into_iter().flatten().filter_map(|app| app.record.as_ref()) {
            // What became of it is kept, and shown.
            let _ = history.load(record).await;
        }
    }
    next.run(request).await
}

pub fn application_in(path: &str) -> Option<&str> {
    let mut segments =
        path.split('/').skip_while(|segment| !matches!(*segment, "app" | "applications" | "sql"));
    segments.next()?;
    segments.next().filter(|id| !id.is_empty())
}
