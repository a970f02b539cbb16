// Keeps this page up to date: replaces its parts in place as the master says how they have changed, counts ages on, follows logs.
// Everything on the page is there without it.

const main = document.getElementById("main");
const updated = document.getElementById("updated");
// What the master's clock is ahead of this one's, in milliseconds.
let ahead = 0;

const ago = (ms) => {
  const s = Math.floor(Math.max(0, ms) / 1000);
  if (s < 2) return "just now";
  if (s < 60) return `${s} s ago`;
  if (s < 3600) return `${Math.floor(s / 60)} min ago`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ago`;
  return `${Math.floor(s / 86400)} d ago`;
};
const duration = (ms) => {
  ms = Math.max(0, ms);
  const s = Math.floor(ms / 1000);
  if (ms < 1000) return `${Math.floor(ms)} ms`;
  if (ms < 10000) return `${s}.${Math.floor((ms % 1000) / 100)} s`;
  if (ms < 60000) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min ${s % 60} s`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor(s / 60) % 60} min`;
  return `${Math.floor(s / 86400)} d ${Math.floor(s / 3600) % 24} h`;
};
const say = (element, text) => { if (element.textContent !== text) element.textContent = text; };
const countOn = () => {
  const now = Date.now() + ahead;
  for (const time of main.querySelectorAll("time")) {
    const { since } = time.dataset;
    if (since) say(time, duration(Math.floor((now - since) / 1000) * 1000));
    else if (time.dateTime) say(time, ago(now - Date.parse(time.dateTime)));
  }
};

// Makes `old` like `fresh` and touches nothing that is the same, so that scrolling, focus and selection stay.
const morph = (old, fresh) => {
  if (old.nodeType !== fresh.nodeType || old.nodeName !== fresh.nodeName || old.id !== fresh.id) {
    old.replaceWith(fresh);
    return;
  }
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const { name } of [...old.attributes]) {
    // What the reader has opened stays open.
    if (!fresh.hasAttribute(name) && !(name === "open" && old.nodeName === "DETAILS")) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  morphChildren(old, fresh);
};
const morphChildren = (old, fresh) => {
  const wanted = [...fresh.childNodes];
  wanted.forEach((child, at) => {
    const there = old.childNodes[at];
    // A row that has come or gone does not change those behind it.
    const known = child.id && [...old.children].find((c) => c.id === child.id);
    if (known && known !== there) {
      old.insertBefore(known, there ?? null);
      morph(known, child);
    } else if (!there) {
      old.append(child);
    } else {
      morph(there, child);
    }
  });
  while (old.childNodes.length > wanted.length) old.lastChild.remove();
};
const replacePart = ({ name, html }) => {
  const part = document.getElementById(`part-${name}`);
  if (!part) return;
  const template = document.createElement("template");
  template.innerHTML = html;
  morphChildren(part, template.content);
};

// One stream at a time, none while nobody looks.
let stream = null;
let heard = 0;
let retry = 0;
const close = () => {
  clearTimeout(retry);
  if (stream) stream.close();
  stream = null;
};
const open = (url, listen) => {
  close();
  stream = new EventSource(url());
  listen(stream);
  stream.onerror = () => {
    heard = 0;
    if (!stream) return;
    const refused = stream.readyState === EventSource.CLOSED;
    // Never by the browser itself: it would ask for the old address, and a log would repeat what is there already.
    stream.close();
    clearTimeout(retry);
    retry = setTimeout(() => open(url, listen), refused ? 3000 : 1000);
    if (!refused) return;
    // The session may be over, or what the page shows forgotten: then the page itself says so.
    fetch(location.href, { method: "HEAD" }).then(({ status }) => {
      if (status === 401 || status === 404) location.reload();
    }, () => {});
  };
};
const whileLookedAt = (url, listen, wanted = () => true) => {
  const look = () => {
    if (document.hidden || !wanted()) close();
    else if (!stream) open(url, listen);
  };
  document.addEventListener("visibilitychange", look);
  window.addEventListener("pagehide", close);
  window.addEventListener("pageshow", look);
  look();
  return look;
};

const sayHowOld = () => {
  if (!updated) return;
  const silent = heard === 0 || Date.now() - heard > 10000;
  updated.dataset.state = silent ? "lost" : "live";
  say(updated, silent ? "reconnecting …" : `updated ${ago(Date.now() - heard)}`);
};

if (main.dataset.live) {
  whileLookedAt(() => main.dataset.live, (events) => {
    events.addEventListener("hello", ({ data }) => {
      // Another build of the master: its pages may be others.
      if (JSON.parse(data).assets !== main.dataset.assets) location.reload();
    });
    events.addEventListener("parts", ({ data }) => {
      const { now, parts } = JSON.parse(data);
      ahead = now - Date.now();
      heard = Date.now();
      parts.forEach(replacePart);
      countOn();
      sayHowOld();
    });
  });
  setInterval(() => {
    countOn();
    sayHowOld();
  }, 1000);
}

// A log that is followed.
const log = document.getElementById("log");
if (log && log.dataset.follow) {
  const LINES_MAX = 5000;
  const button = document.getElementById("follow");
  const broken = document.getElementById("broken");
  let offset = log.dataset.offset;
  let following = log.dataset.live === "true";
  let ended = false;
  const look = whileLookedAt(() => `${log.dataset.follow}&offset=${offset}`, (events) => {
    events.addEventListener("text", ({ data }) => {
      const { text, next } = JSON.parse(data);
      broken.hidden = true;
      const atEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 40;
      offset = next;
      log.append(text);
      log.normalize();
      const lines = log.textContent.split("\n");
      if (lines.length > LINES_MAX) log.textContent = lines.slice(-LINES_MAX).join("\n");
      if (atEnd) log.scrollTop = log.scrollHeight;
    });
    events.addEventListener("failed", ({ data }) => {
      say(broken, `Nothing more comes for now, and it is tried again: ${JSON.parse(data).why}`);
      broken.hidden = false;
    });
    events.addEventListener("end", () => {
      ended = true;
      broken.hidden = true;
      close();
      label();
    });
  }, () => following && !ended);
  const label = () => {
    button.hidden = false;
    button.disabled = ended;
    button.setAttribute("aria-pressed", String(following && !ended));
    say(button, ended ? "The log has ended" : following ? "■ Stop following" : "▶ Follow");
  };
  button.addEventListener("click", () => {
    following = !following;
    look();
    label();
  });
  label();
  log.scrollTop = log.scrollHeight;
}
