//! A real browser, driven over its DevTools protocol through two pipes: no driver program, no port.
//! <https://chromedevtools.github.io/devtools-protocol/>

use crate::{missing_tool, tools};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

/// Names the browser's program; else the usual places are looked at.
const BROWSER: &str = "FIRESTEEL_TEST_BROWSER";
const PLACES: [&str; 4] = [
    "/usr/bin/chromium",
    "/usr/bin/chromium-browser",
    "/usr/bin/google-chrome",
    "/usr/bin/google-chrome-stable",
];
const DEADLINE: Duration = Duration::from_secs(90);

/// The browser, or `None`, which is reported.
///
/// # Panics
/// Without a browser where one is required.
pub fn program(test: &str) -> Option<PathBuf> {
    tools::declare_use("browser");
    let named = std::env::var_os(BROWSER).map(PathBuf::from);
    let found = match &named {
        Some(path) => Some(path.clone()).filter(|path| path.is_file()),
        None => PLACES.iter().map(PathBuf::from).find(|path| path.is_file()),
    };
    if found.is_none() {
        let looked = named.map_or_else(|| PLACES.join(", "), |path| path.display().to_string());
        missing_tool(&format!("{test}: there is no browser at {looked} (set {BROWSER} to one)"));
    }
    found
}

pub struct Browser {
    /// The reader has no mouse: Tab leads to an element, Enter uses it.
    pub by_keyboard: bool,
    child: Child,
    to: ChildStdin,
    from: BufReader<ChildStdout>,
    next_id: u64,
    events: Vec<Value>,
    /// The window that is looked at.
    window: Window,
    _profile: TempDir,
}

/// A window of the browser.
#[derive(Debug, PartialEq, Eq)]
pub struct Window(String);

/// How a page is looked at.
#[derive(Debug, Clone, Copy)]
pub struct Look {
    pub dark: bool,
    pub width: u32,
    pub script: bool,
}

impl Browser {
    pub async fn start(program: &Path) -> Self {
        let profile = tempfile::tempdir().unwrap();
        // The protocol's pipes are descriptors 3 and 4.
        let mut child = Command::new("/bin/sh")
            .args(["-c", "exec \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1", "sh"])
            .arg(program)
            .args(["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"])
            .args(["--no-first-run", "--disable-extensions", "--disable-background-networking"])
            .args(["--hide-scrollbars", "--remote-debugging-pipe"])
            // A cluster's certificates are signed by an authority of its own, and an attacker's names lead here.
            .args(["--ignore-certificate-errors", "--host-resolver-rules=MAP *.example 127.0.0.1"])
            .arg(format!("--user-data-dir={}", profile.path().display()))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let (to, from) = (child.stdin.take().unwrap(), BufReader::new(child.stdout.take().unwrap()));
        let window = Window(String::new());
        let mut browser = Self {
            by_keyboard: false,
            child,
            to,
            from,
            next_id: 0,
            events: Vec::new(),
            window,
            _profile: profile,
        };
        browser.new_window().await;
        browser
    }

    /// Opens another window, which shares cookies with the others, and turns to it; returns the one that was looked at before.
    pub async fn new_window(&mut self) -> Window {
        let before = std::mem::replace(&mut self.window, Window(String::new()));
        // A tab behind another one would be hidden.
        let target = json!({ "url": "about:blank", "newWindow": true });
        let target = self.call("Target.createTarget", target).await;
        let attach = json!({ "targetId": target["targetId"], "flatten": true });
        let attached = self.call("Target.attachToTarget", attach).await;
        self.window = Window(attached["sessionId"].as_str().unwrap().to_owned());
        for domain in ["Page", "Runtime", "Log", "Network"] {
            self.call(&format!("{domain}.enable"), json!({})).await;
        }
        self.call("Page.setLifecycleEventsEnabled", json!({ "enabled": true })).await;
        before
    }

    /// Turns to another window; returns the one that was looked at before.
    pub fn turn_to(&mut self, window: Window) -> Window {
        std::mem::replace(&mut self.window, window)
    }

    pub async fn call(&mut self, method: &str, params: Value) -> Value {
        self.next_id += 1;
        let id = self.next_id;
        let mut message = json!({ "id": id, "method": method, "params": params });
        if !self.window.0.is_empty() {
            message["sessionId"] = self.window.0.clone().into();
        }
        let mut bytes = message.to_string().into_bytes();
        bytes.push(0);
        self.to.write_all(&bytes).await.unwrap();
        loop {
            let answer = self.message().await;
            if answer["id"] == id {
                assert!(answer["error"].is_null(), "{method}: {}", answer["error"]);
                return answer["result"].clone();
            }
            self.events.push(answer);
        }
    }

    async fn message(&mut self) -> Value {
        let mut bytes = Vec::new();
        let reading = self.from.read_until(0, &mut bytes);
        tokio::time::timeout(DEADLINE, reading).await.expect("the browser answers").unwrap();
        assert_eq!(bytes.pop(), Some(0), "the browser has ended: {:?}", self.child.try_wait());
        serde_json::from_slice(&bytes).unwrap()
    }

    /// The next event of this window that is wanted.
    async fn event(&mut self, method: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let waiting = async {
            loop {
                let window = &self.window.0;
                let is_it = |event: &Value| {
                    event["method"] == method && event["sessionId"] == *window && wanted(&event["params"])
                };
                if let Some(at) = self.events.iter().position(is_it) {
                    return self.events.remove(at)["params"].clone();
                }
                let message = self.message().await;
                self.events.push(message);
            }
        };
        let late = format!("{method} does not come");
        tokio::time::timeout(DEADLINE, waiting).await.expect(&late)
    }

    pub async fn look(&mut self, look: Look) {
        let scheme = if look.dark { "dark" } else { "light" };
        let features = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.call("Emulation.setEmulatedMedia", features).await;
        let metrics =
            json!({ "width": look.width, "height": 900, "deviceScaleFactor": 1, "mobile": look.width < 640 });
        self.call("Emulation.setDeviceMetricsOverride", metrics).await;
        self.call("Emulation.setScriptExecutionDisabled", json!({ "value": !look.script })).await;
    }

    pub async fn open(&mut self, url: &str) {
        self.forget();
        let answer = self.call("Page.navigate", json!({ "url": url })).await;
        assert!(answer["errorText"].is_null(), "{url}: {answer}");
        self.loads(|loader| *loader == answer["loaderId"]).await;
    }

    /// Forgets what has happened in this window.
    fn forget(&mut self) {
        let window = &self.window.0;
        self.events.retain(|event| event["sessionId"] != *window);
    }

    /// Waits until another page has been loaded than those that were waited for before.
    pub async fn loaded(&mut self) {
        self.loads(|_| true).await;
    }

    async fn loads(&mut self, wanted: impl Fn(&Value) -> bool) {
        let is_it =
            |params: &Value| params["frame"]["parentId"].is_null() && wanted(&params["frame"]["loaderId"]);
        let navigated = self.event("Page.frameNavigated", is_it).await;
        let loader = &navigated["frame"]["loaderId"];
        let is_loaded = |params: &Value| params["name"] == "load" && params["loaderId"] == *loader;
        self.event("Page.lifecycleEvent", is_loaded).await;
    }

    /// Where the window is, from the path on.
    pub async fn at(&mut self) -> String {
        self.eval("location.pathname + location.search").await.as_str().unwrap().to_owned()
    }

    /// Presses the mouse on the link or button of this name, in the middle of it, as a reader would; not on one that something
    /// else covers.
    pub async fn click(&mut self, name: &str) {
        let name = json!(name);
        self.press(&format!(
            "[...document.querySelectorAll('a, button, summary')].find((e) => (e.ariaLabel ?? e.innerText).trim() === {name})"
        ))
        .await;
        if self.by_keyboard {
            self.key("Enter", false).await;
        }
    }

    /// [`click`](Self::click), where it leads to another page: returns once that is there.
    pub async fn follow(&mut self, name: &str) {
        self.forget();
        self.click(name).await;
        self.loaded().await;
    }

    /// Clicks on what is a download, and reads the file under the name that the browser gives it.
    pub async fn download(&mut self, name: &str) -> (String, Vec<u8>) {
        let dir = tempfile::tempdir().unwrap();
        let there = json!({ "behavior": "allow", "downloadPath": dir.path(), "eventsEnabled": true });
        self.call("Browser.setDownloadBehavior", there).await;
        self.click(name).await;
        loop {
            let progress = self.event("Page.downloadProgress", |_| true).await;
            match progress["state"].as_str().unwrap() {
                "inProgress" => {}
                state => break assert_eq!(state, "completed"),
            }
        }
        let files: Vec<_> = std::fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().path()).collect();
        let [file] = &files[..] else { panic!("not one file: {files:?}") };
        let named = file.file_name().unwrap().to_str().unwrap().to_owned();
        (named, std::fs::read(file).unwrap())
    }

    /// Writes into the field that the selector finds, after what is there.
    pub async fn write(&mut self, selector: &str, text: &str) {
        self.press(&format!("document.querySelector({})", json!(selector))).await;
        self.type_text(text).await;
    }

    /// Types where the cursor is.
    pub async fn type_text(&mut self, text: &str) {
        self.call("Input.insertText", json!({ "text": text })).await;
    }

    /// Presses Tab or Enter.
    pub async fn key(&mut self, key: &str, with_control: bool) {
        let (code, text) = if key == "Tab" { (9, "") } else { (13, if with_control { "" } else { "\r" }) };
        for kind in ["keyDown", "keyUp"] {
            let event = json!({ "type": kind, "key": key, "windowsVirtualKeyCode": code, "text": text, "modifiers": 2 * u8::from(with_control) });
            self.call("Input.dispatchKeyEvent", event).await;
        }
    }

    async fn tab_to(&mut self, element: &str) {
        for _ in 0..100 {
            if self.eval(&format!("document.activeElement === {element}")).await == true {
                return;
            }
            self.key("Tab", false).await;
        }
        panic!("Tab does not reach {element} at {}", self.at().await);
    }

    async fn press(&mut self, element: &str) {
        if self.by_keyboard {
            return self.tab_to(element).await;
        }
        let place = self
            .eval(&format!(
                "(() => {{
                    const element = {element};
                    if (!element) return 'it is not there';
                    element.scrollIntoView({{ block: 'center' }});
                    const {{ left, top, width, height }} = element.getBoundingClientRect();
                    const [x, y] = [left + width / 2, top + height / 2];
                    return element.contains(document.elementFromPoint(x, y)) ? {{ x, y }} : 'something covers it';
                }})()"
            ))
            .await;
        assert!(place.is_object(), "{element}: {place} at {}", self.at().await);
        for kind in ["mouseMoved", "mousePressed", "mouseReleased"] {
            let (x, y) = (&place["x"], &place["y"]);
            let event = json!({ "type": kind, "x": x, "y": y, "button": "left", "clickCount": 1 });
            self.call("Input.dispatchMouseEvent", event).await;
        }
    }

    /// The value of an expression, or of the promise that it is.
    pub async fn eval(&mut self, expression: &str) -> Value {
        self.eval_in(None, expression).await
    }

    /// As [`eval`](Self::eval), in a world of its own beside the page's: the same document, other scripts. What the page's
    /// content security policy forbids scripts of the page stays forbidden, and nothing of theirs is changed.
    pub async fn eval_beside(&mut self, expressions: &[&str]) -> Value {
        let tree = self.call("Page.getFrameTree", json!({})).await;
        let world = json!({ "frameId": tree["frameTree"]["frame"]["id"], "worldName": "beside" });
        let world = self.call("Page.createIsolatedWorld", world).await["executionContextId"].clone();
        let mut value = Value::Null;
        for expression in expressions {
            value = self.eval_in(Some(&world), expression).await;
        }
        value
    }

    async fn eval_in(&mut self, world: Option<&Value>, expression: &str) -> Value {
        let mut params = json!({ "expression": expression, "awaitPromise": true, "returnByValue": true, "userGesture": true });
        if let Some(world) = world {
            params["contextId"] = world.clone();
        }
        let answer = self.call("Runtime.evaluate", params).await;
        let shown: String = expression.chars().take(1000).collect();
        assert!(answer["exceptionDetails"].is_null(), "{shown}: {answer}");
        answer["result"]["value"].clone()
    }

    /// Waits until the expression is true on the page.
    pub async fn until(&mut self, expression: &str) {
        let wait = format!(
            "new Promise((done, fail) => {{
                const look = () => {{ if ({expression}) {{ watch.disconnect(); done(true); }} }};
                const watch = new MutationObserver(look);
                watch.observe(document, {{ subtree: true, childList: true, attributes: true, characterData: true }});
                setTimeout(() => fail(new Error('never: ' + {})), 60000);
                look();
            }})",
            json!(expression)
        );
        self.eval(&wait).await;
    }

    /// What has gone wrong since the page was opened: errors on the console, of scripts and against the content security policy;
    /// and what it has asked of others.
    pub fn complaints(&self, origin: &str) -> Vec<String> {
        let mut found = Vec::new();
        for event in self.events.iter().filter(|event| event["sessionId"] == self.window.0) {
            let params = &event["params"];
            match event["method"].as_str().unwrap_or_default() {
                "Runtime.exceptionThrown" => found.push(params["exceptionDetails"].to_string()),
                "Runtime.consoleAPICalled" if params["type"] == "error" => {
                    found.push(params["args"].to_string())
                }
                "Log.entryAdded" if params["entry"]["level"] == "error" => {
                    found.push(params["entry"].to_string())
                }
                "Network.requestWillBeSent" => {
                    let url = params["request"]["url"].as_str().unwrap_or_default();
                    if !url.starts_with(origin) && !url.starts_with("data:") {
                        found.push(format!("asked for {url}"));
                    }
                }
                "Page.javascriptDialogOpening" => found.push(format!("a dialog: {}", params["message"])),
                _ => {}
            }
        }
        found
    }

    pub async fn screenshot(&mut self, path: &Path) {
        let params = json!({ "format": "png", "captureBeyondViewport": true });
        let picture = self.call("Page.captureScreenshot", params).await;
        let bytes = from_base64(picture["data"].as_str().unwrap());
        assert!(bytes.starts_with(b"\x89PNG"));
        std::fs::write(path, bytes).unwrap();
    }

    pub async fn close(mut self) {
        let _ = self.child.start_kill();
        let _ = self.child.wait().await;
    }
}

/// RFC 4648.
fn from_base64(text: &str) -> Vec<u8> {
    let value = |c: u8| match c {
        b'A'..=b'Z' => c - b'A',
        b'a'..=b'z' => c - b'a' + 26,
        b'0'..=b'9' => c - b'0' + 52,
        b'+' => 62,
        _ => 63,
    };
    let digits: Vec<u8> = text.bytes().filter(|c| *c != b'=').map(value).collect();
    let mut bytes = Vec::with_capacity(digits.len() * 3 / 4);
    for group in digits.chunks(4) {
        let bits =
            group.iter().fold(0u32, |bits, digit| bits << 6 | u32::from(*digit)) << (6 * (4 - group.len()));
        bytes.extend(bits.to_be_bytes().into_iter().skip(1).take(group.len() * 6 / 8));
    }
    bytes
}

#[test]
fn base64_is_read() {
    for (text, bytes) in
        [("", &b""[..]), ("Zg==", b"f"), ("Zm8=", b"fo"), ("Zm9v", b"foo"), ("Zm9vYg==", b"foob")]
    {
        assert_eq!(from_base64(text), bytes);
    }
}
