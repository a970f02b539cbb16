//! A key in S3 or Google's storage is any text, and a `Path` of `object_store` is not. So odd keys are escaped in listings, and are
//! themselves again in requests. The marker of a folder, `t/`, is listed as `t`, and goes when that is deleted.

use super::patience::{buffered, unsendable};
use crate::panics::lock;
use async_trait::async_trait;
use base64::prelude::{BASE64_STANDARD, Engine};
use firesteel_sources::files::listing::first_page_keys;
use futures::{StreamExt, TryStreamExt, stream};
use http::{HeaderValue, Method, StatusCode};
use md5::{Digest, Md5};
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpRequestBody, HttpResponse, HttpService};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use quick_xml::escape;
use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt::Write;
use std::sync::Mutex;

/// A noncharacter of Unicode. Two hexadecimal digits follow it.
const ESCAPE: char = '\u{FDD0}';
const ESCAPE_IN_URL: &str = "%EF%B7%90";
/// For the names that no path has. They are hidden: Hadoop does not read what is below them either.
const ODD_NAMES: [(&str, &str); 3] = [("", "_\u{FDD0}E0"), (".", ".\u{FDD0}E1"), ("..", ".\u{FDD0}E2")];

/// Begins the token of the next page, for a server that knows only the first version of listings.
const AFTER_KEY: &str = "after-key:";
const MARKERS_MAX: usize = 1 << 20;
const DELETED_AT_ONCE: usize = 16;

/// What S3 leaves as it is in a path.
pub const PATH: AsciiSet = NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'/');

/// A slash at the end stays.
pub fn escaped(key: &str) -> Cow<'_, str> {
    let (names, end) = key.strip_suffix('/').map_or((key, ""), |names| (names, "/"));
    let is_odd = |c: char| c.is_ascii_control() || c == ESCAPE;
    let odd_name = |name: &str| ODD_NAMES.iter().find(|(odd, _)| *odd == name).map(|(_, escaped)| *escaped);
    if key.is_empty() || !names.contains(is_odd) && names.split('/').all(|name| odd_name(name).is_none()) {
        return key.into();
    }

    let escape_name = |name: &str| {
        let mut escaped = String::new();
        for c in name.chars() {
            match is_odd(c) {
                true => _ = write!(escaped, "{ESCAPE}{:02X}", u32::from(c) & 0xFF),
                false => escaped.push(c),
            }
        }
        odd_name(name).map_or(escaped, str::to_owned)
    };
    (Vec::from_iter(names.split('/').map(escape_name)).join("/") + end).into()
}

pub fn unescaped(path: &str) -> String {
    let unescape_name = |name: &str| {
        if let Some((odd, _)) = ODD_NAMES.iter().find(|(_, escaped)| *escaped == name) {
            return (*odd).to_owned();
        }
        let mut parts = name.split(ESCAPE);
        let mut key = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            match part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
                Some(byte) => {
                    _ = write!(key, "{}{}", if byte.is_ascii() { byte.into() } else { ESCAPE }, &part[2..])
                }
                None => _ = write!(key, "{ESCAPE}{part}"),
            }
        }
        key
    };
    Vec::from_iter(path.split('/').map(unescape_name)).join("/")
}

/// The XML with the texts of these elements changed.
fn with_texts(xml: &str, element: &str, mut change: impl FnMut(&str) -> Option<String>) -> String {
    let (open, close) = (format!("<{element}>"), format!("</{element}>"));
    let mut changed = String::with_capacity(xml.len());
    let mut rest = xml;
    while let Some((before, behind)) = rest.split_once(&open)
        && let Some((text, after)) = behind.split_once(&close)
    {
        let new = escape::unescape(text).ok().and_then(|text| change(&text));
        changed.extend([before, &open, &new.map_or(text.into(), escape::escape), &close]);
        rest = after;
    }
    changed + rest
}

fn escaped_if_odd(key: &str) -> Option<String> {
    if let Cow::Owned(escaped) = escaped(key) { Some(escaped) } else { None }
}

fn has_parameter(request: &HttpRequest, name: &str) -> bool {
    request
        .uri()
        .query()
        .is_some_and(|query| query.split('&').any(|pair| pair.split('=').next() == Some(name)))
}

/// With another path or query.
fn readdress(request: &mut HttpRequest, path_and_query: &str) -> Result<(), HttpError> {
    let mut parts = request.uri().clone().into_parts();
    parts.path_and_query = Some(path_and_query.parse().map_err(unsendable)?);
    *request.uri_mut() = http::Uri::from_parts(parts).map_err(unsendable)?;
    Ok(())
}

/// A path in a URL, with its key's own characters.
fn unescaped_in_url(path: &str) -> Result<String, HttpError> {
    let key = unescaped(&percent_decode_str(path).decode_utf8_lossy());
    // An HTTP client would take another object for it.
    if key.split('/').any(|name| name == "." || name == "..") {
        return Err(unsendable(std::io::Error::other(format!("no URL can name the key {key}"))));
    }
    Ok(utf8_percent_encode(&key, &PATH).to_string())
}

#[derive(Debug)]
pub struct AnyKeys {
    client: HttpClient,
    deletes_one_by_one: bool,
    /// The paths under which markers were listed.
    markers: Mutex<HashSet<String>>,
}

fn address_of_listing(request: &HttpRequest) -> String {
    let mut query = url::form_urlencoded::Serializer::new(String::new());
    for (name, value) in url::form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes()) {
        match (name.as_ref(), value.strip_prefix(AFTER_KEY)) {
            ("continuation-token", Some(key)) => query.append_pair("marker", &unescaped(key)),
            ("prefix" | "start-after", _) => query.append_pair(&name, &unescaped(&value)),
            _ => query.append_pair(&name, &value),
        };
    }
    if let Some(keys) = first_page_keys().filter(|_| !has_parameter(request, "continuation-token")) {
        query.append_pair("max-keys", &keys.to_string());
    }
    format!("{}?{}", request.uri().path(), query.finish())
}

impl AnyKeys {
    pub fn new(client: HttpClient, deletes_one_by_one: bool) -> Self {
        Self { client, deletes_one_by_one, markers: Mutex::default() }
    }

    async fn list(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let address = address_of_listing(&request);
        readdress(&mut request, &address)?;

        // A body that breaks off is an error of the request here, so that is repeated.
        let (mut head, body) = buffered(self.client.execute(request).await?).await?;
        head.headers.remove(http::header::CONTENT_LENGTH);
        if !head.status.is_success() {
            return Ok(HttpResponse::from_parts(head, body.into()));
        }

        let mut last = String::new();
        let mut markers = Vec::new();
        let body = with_texts(&body, "Key", |key| {
            key.clone_into(&mut last);
            markers.extend(key.ends_with('/').then(|| escaped(key).trim_end_matches('/').to_owned()));
            escaped_if_odd(key)
        });
        let mut body = with_texts(&body, "Prefix", escaped_if_odd);
        self.note_markers(markers);

        // `object_store` would take the first page for the whole listing.
        if body.contains("<IsTruncated>true<") && !body.contains("<NextContinuationToken>") {
            with_texts(&body, "NextMarker", |key| {
                key.clone_into(&mut last);
                None
            });
            let token = format!("{AFTER_KEY}{}", escaped(&last));
            let token = format!("<NextContinuationToken>{}</NextContinuationToken>", escape::escape(token));
            body = body.replacen("<IsTruncated>", &format!("{token}<IsTruncated>"), 1);
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }

    fn note_markers(&self, listed: Vec<String>) {
        let mut markers = lock(&self.markers);
        if markers.len() > MARKERS_MAX {
            markers.clear();
        }
        markers.extend(listed);
    }

    /// S3's `DeleteObjects`.
    async fn delete_all(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let xml = String::from_utf8_lossy(request.body().as_bytes().map_or(&[], |bytes| bytes)).into_owned();
        let mut paths = Vec::new();
        with_texts(&xml, "Key", |path| {
            paths.push(path.to_owned());
            None
        });
        let marked = Vec::from_iter(paths.iter().filter(|path| lock(&self.markers).contains(*path)).cloned());

        // The names of markers and of objects could be more than one request takes.
        let mut answer =
            self.delete_keys(&mut request, marked.iter().map(|path| unescaped(path) + "/").collect()).await?;
        if answer.0.status.is_success() && !answer.1.contains("<Error>") {
            answer =
                self.delete_keys(&mut request, paths.iter().map(|path| unescaped(path)).collect()).await?;
            if answer.0.status.is_success() {
                marked.iter().for_each(|path| _ = lock(&self.markers).remove(path));
            }

            // A policy for `t/*` allows deleting the marker `t/`, and not the `t` that has stood for it.
            let is_of_marker = |error: &str| {
                marked.iter().any(|path| error.contains(&format!("<Key>{}</Key>", escape::escape(path))))
            };
            let mut errors = answer.1.split("<Error>");
            let mut kept = errors.next().unwrap_or_default().to_owned();
            for error in errors {
                match error.split_once("</Error>") {
                    Some((error, after)) if is_of_marker(error) => kept.push_str(after),
                    _ => kept.extend(["<Error>", error]),
                }
            }
            answer.1 = kept;
        }
        if answer.0.status.is_success() && !answer.1.contains("<Error>") && answer.1.contains("<DeleteResult")
        {
            // The library cannot read a result without entries, and looks only at errors.
            answer.1 = "<DeleteResult><Deleted><Key>all</Key></Deleted></DeleteResult>".to_owned();
        }

        let (mut head, body) = answer;
        head.headers.remove(http::header::CONTENT_LENGTH);
        Ok(HttpResponse::from_parts(head, with_texts(&body, "Key", escaped_if_odd).into()))
    }

    async fn delete_keys(
        &self,
        request: &mut HttpRequest,
        keys: Vec<String>,
    ) -> Result<(http::response::Parts, String), HttpError> {
        let done = || (http::Response::new(()).into_parts().0, "<DeleteResult/>".to_owned());
        // XML has no way to write most control characters.
        let (single, together): (Vec<_>, Vec<_>) = keys
            .into_iter()
            .partition(|key| self.deletes_one_by_one || key.contains(|c: char| c.is_ascii_control()));

        let bucket = request.uri().path().trim_end_matches('/').to_owned();
        let deletions: Vec<_> = single
            .iter()
            .map(|key| {
                let mut one = HttpRequest::new(HttpRequestBody::empty());
                *one.method_mut() = Method::DELETE;
                *one.uri_mut() = request.uri().clone();
                let path = unescaped_in_url(&utf8_percent_encode(&escaped(key), &PATH).to_string());
                let addressed = path.and_then(|path| readdress(&mut one, &format!("{bucket}/{path}")));
                async move {
                    addressed?;
                    buffered(self.client.execute(one).await?).await
                }
            })
            .collect();
        let answers: Vec<_> = stream::iter(deletions).buffered(DELETED_AT_ONCE).try_collect().await?;
        let has_failed = |status: StatusCode| !status.is_success() && status != StatusCode::NOT_FOUND;
        if let Some(failure) = answers.into_iter().find(|(head, _)| has_failed(head.status)) {
            return Ok(failure);
        }
        if together.is_empty() {
            return Ok(done());
        }

        let object = |key: &String| format!("<Object><Key>{}</Key></Object>", escape::escape(key));
        let objects: String = together.iter().map(object).collect();
        let xml = format!("<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{objects}</Delete>");
        let digest = HeaderValue::try_from(BASE64_STANDARD.encode(Md5::digest(&xml))).map_err(unsendable)?;
        let headers = request.headers_mut();
        // Directory buckets take no MD5, and their requests are signed already.
        if !headers.contains_key("x-amz-s3session-token") {
            headers.insert("content-md5", digest);
            for stale in ["x-amz-checksum-sha256", "x-amz-content-sha256", "content-length"] {
                headers.remove(stale);
            }
            *request.body_mut() = xml.into();
        }
        buffered(self.client.execute(request.clone()).await?).await
    }

    /// As Google's storage is asked: `/BUCKET/KEY`.
    async fn delete_one(&self, request: HttpRequest, path: &str) -> Result<HttpResponse, HttpError> {
        let path = percent_decode_str(path).decode_utf8_lossy();
        let key = path.splitn(3, '/').nth(2).unwrap_or_default();
        if request.uri().query().is_some() || !lock(&self.markers).contains(key) {
            return self.client.execute(request).await;
        }

        let mut of_marker = request.clone();
        readdress(&mut of_marker, &format!("{}%2F", request.uri().path()))?;
        let answer = self.client.execute(of_marker).await?;
        if !answer.status().is_success() && answer.status() != StatusCode::NOT_FOUND {
            return Ok(answer);
        }
        lock(&self.markers).remove(key);
        let of_object = self.client.execute(request).await?;
        Ok(if of_object.status().is_client_error() { answer } else { of_object })
    }
}

#[async_trait]
impl HttpService for AnyKeys {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.method() == Method::GET && has_parameter(&request, "list-type") {
            return self.list(request).await;
        }
        if request.method() == Method::POST && has_parameter(&request, "delete") {
            return self.delete_all(request).await;
        }

        let path = request.uri().path().to_owned();
        if path.contains(ESCAPE_IN_URL) {
            let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
            readdress(&mut request, &(unescaped_in_url(&path)? + &query))?;
        }
        for name in ["x-amz-copy-source", "x-goog-copy-source"] {
            let source = request.headers().get(name).and_then(|source| source.to_str().ok());
            if let Some(source) = source.filter(|source| source.contains(ESCAPE_IN_URL)) {
                let source = HeaderValue::try_from(unescaped_in_url(source)?).map_err(unsendable)?;
                request.headers_mut().insert(name, source);
            }
        }

        match *request.method() {
            Method::DELETE => self.delete_one(request, &path).await,
            _ => self.client.execute(request).await,
        }
    }
}
