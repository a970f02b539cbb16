// The SQL console's editor: colours, completion, Ctrl-Enter, and the place of a mistake. Without this it is a plain text area.

const KEYWORDS = `ALL ALTER AND AS ASC BETWEEN BY CACHE CASE CAST COLUMNS CREATE CROSS DATABASE DESC DESCRIBE DISTINCT DROP ELSE END EXCEPT
  EXISTS EXPLAIN EXTERNAL FALSE FROM FULL GROUP HAVING IF IN INNER INSERT INTERSECT INTERVAL INTO IS JOIN LATERAL LEFT LIKE LIMIT LOCATION NOT
  NULL OFFSET ON OPTIONS OR ORDER OUTER OVER OVERWRITE PARTITION PARTITIONED REPLACE RIGHT SELECT SET SHOW STORED TABLE TABLES TEMPORARY THEN TO
  TRUE UNION USING VALUES VIEW WHEN WHERE WINDOW WITH`.split(/\s+/);
const TOKEN = /(--[^\n]*|\/\*[^]*?(?:\*\/|$))|('[^']*'?)|"[^"]*"?|`[^`]*`?|(\d[\d.]*)|([\p{L}_][\p{L}\d_]*)/gu;
const COMPLETIONS_MAX = 8;
// Colouring a longer script at each key would make typing slow.
const COLOURED_MAX = 50000;

const tokens = (text) => [...text.matchAll(TOKEN)].map(({ 0: token, 1: comment, 2: string, 3: number, 4: word, index }) => {
  const isKeyword = word && KEYWORDS.includes(word.toUpperCase());
  const kind = comment ? "comment" : string ? "string" : number ? "digits" : isKeyword ? "keyword" : word ? "word" : "quoted";
  return { token, kind, from: index, to: index + token.length };
});

const element = (name, className, text = "") => Object.assign(document.createElement(name), { className, textContent: text });

// The text area stays on top with invisible letters, so that editing, undo and screen readers work as ever.
const colour = (editor) => {
  const layer = element("pre", "colours");
  layer.setAttribute("aria-hidden", "true");
  editor.before(layer);
  const follow = () => { layer.scrollTop = editor.scrollTop; };
  const paint = () => {
    const text = editor.value.length > COLOURED_MAX ? "" : editor.value;
    editor.classList.toggle("coloured", text !== "");
    layer.replaceChildren();
    let end = 0;
    for (const { token, kind, from, to } of tokens(text)) {
      layer.append(text.slice(end, from), element("span", kind, token));
      end = to;
    }
    layer.append(`${text.slice(end)}\n`);
    follow();
  };
  editor.addEventListener("input", paint);
  editor.addEventListener("scroll", follow);
  paint();
};

// From the tables beside the editor, the script's own names and the keywords. Tab takes the first; Escape lets Tab leave again.
const complete = (editor) => {
  const bar = document.getElementById("completions");
  let typed = null;
  const offer = () => {
    const all = editor.value.length > COLOURED_MAX ? [] : tokens(editor.value);
    typed = all.find(({ kind, token, to }) => kind === "word" && token.length > 1 && to === editor.selectionEnd);
    const known = [...document.querySelectorAll("#tables :is(summary, dt) code")].map((name) => name.textContent);
    const names = new Set([...known, ...all.filter(({ kind }) => kind === "word").map(({ token }) => token), ...KEYWORDS]);
    const fits = (name) => typed && name.length > typed.token.length && name.toLowerCase().startsWith(typed.token.toLowerCase());
    bar.replaceChildren(...[...names].filter(fits).slice(0, COMPLETIONS_MAX).map((name) => {
      const button = Object.assign(element("button", "", name), { type: "button", tabIndex: -1 });
      button.addEventListener("click", () => take(name));
      return button;
    }));
  };
  const take = (name) => {
    editor.focus();
    editor.setSelectionRange(typed.from, typed.to);
    // Unlike setRangeText, this can be undone.
    document.execCommand("insertText", false, name);
    bar.replaceChildren();
  };
  editor.addEventListener("input", offer);
  editor.addEventListener("keydown", (event) => {
    if (event.key === "Escape") bar.replaceChildren();
    if (event.key === "Tab" && !event.shiftKey && bar.firstChild && typed.to === editor.selectionEnd) {
      event.preventDefault();
      take(bar.firstChild.textContent);
    }
  });
};

const editor = document.getElementById("script");
if (editor) {
  colour(editor);
  complete(editor);
  editor.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) editor.form.requestSubmit();
  });
  editor.selectionStart = editor.value.length;
  // A mistake is selected once, and only while the text is still the one that ran.
  const watch = new MutationObserver(() => select());
  const select = () => {
    const mistake = document.getElementById("mistake");
    if (!mistake) return;
    watch.disconnect();
    if (editor.value !== editor.defaultValue) return;
    const above = editor.value.split("\n").slice(0, mistake.dataset.line - 1);
    const start = above.reduce((sum, line) => sum + line.length + 1, mistake.firstChild.textContent.length);
    editor.setSelectionRange(start, start + mistake.querySelector("mark").textContent.length);
  };
  watch.observe(document.getElementById("main"), { subtree: true, childList: true });
  select();
}
