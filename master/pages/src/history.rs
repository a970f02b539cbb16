//! Reads an ended application's record before its page is made: pages are made from what is in memory.

use super::WebContext;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use firesteel_common::ApplicationId;
use firesteel_master_node::consumption::Consumption;
use firesteel_proto::v1::Progress;
use std::sync::Arc;

/// What the master had in memory of the named application when the request came. Its record may take the place of that before
/// the page is made, too late to be loaded.
#[derive(Clone)]
pub(crate) struct BeforeRecord {
    pub id: ApplicationId,
    pub progress: Arc<Progress>,
    pub consumption: Arc<Consumption>,
}

fn before_record(context: &WebContext, path: &str) -> Option<BeforeRecord> {
    let state = context.published.borrow().state.clone();
    let id = state.find_application(application_in(path)?).ok()?.id.clone();
    let consumption = context.soft.consumption(&id);
    let progress = context.soft.latest_progress(&id)?;
    Some(BeforeRecord { id, progress, consumption })
}

/// For every address that names an application: `/app/ID…`, `/sql/ID` and `…/applications/ID…`.
pub async fn load(State(context): State<WebContext>, mut request: Request, next: Next) -> Response {
    // First: what is gone from memory by now has its record in the state that is read below.
    if let Some(before) = before_record(&context, request.uri().path()) {
        request.extensions_mut().insert(before);
    }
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
