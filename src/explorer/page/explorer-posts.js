// SPDX-License-Identifier: MIT OR Apache-2.0
// The rows of an archive's tables: as posts, as a thread, as a table and as CSV.
import { clockText, el, grid, textOf } from "./explorer-dom.js";

const timeOf = (us) => (us === null ? "" : clockText(Math.floor(us / 1000)));

// `view` is { context, accounts, words }. `accounts` maps a DID to what is known of it.
function account(view, did) {
  const known = view.accounts.get(did) ?? {};
  return [el("a", { class: "account", title: textOf(did), href: view.context.address("content", { account: textOf(did) }) },
    known.handle ? `@${known.handle}` : textOf(did)), " ",
  known.hidden && el("span", { class: "chip warning", title: "Do not show this account's records to the public." },
    `hidden: ${known.status || "inactive"}`)];
}

function marked({ words }, text) {
  if (words.length === 0) return text;
  const any = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replaceAll(" ", "\\s+")
    .replace(/['\u2019]/g, "['\u2019]")).join("|");
  return text.split(new RegExp(`(${any})`, "iu")).map((part, i) => (i % 2 ? el("mark", {}, part) : part));
}

export function post(view, row) {
  const { address, parameters } = view.context;
  const thread = address("content", { thread: textOf(row.reply_root_uri ?? row.uri), post: textOf(row.uri) });
  const extras = [...(row.image_alts ?? []).map((alt) => `Image${alt && ": "}${alt}`),
    ...(row.video ? [row.video_alt ? `Video: ${row.video_alt}` : "Video"] : []),
    ...(row.links ?? []).map((link) => `Link: ${link}`), ...(row.quoted_uri ? [`Quotes: ${row.quoted_uri}`] : [])];
  return el("article", { class: "post", "aria-current": String(row.uri === parameters.post) },
    el("div", { class: "byline" }, account(view, row.did),
      el("time", { title: `Recorded at ${timeOf(row.witnessed_at)} UTC` }, `${timeOf(row.created_at ?? row.witnessed_at)} UTC`),
      el("span", { class: "soft" }, [row.reply_parent_uri && !parameters.thread && "reply",
        row.kind === "create_resync" && "resync", ...(row.langs ?? [])].filter(Boolean).join(" · ")),
      el("span", { class: "pair" }, !parameters.thread && el("a", { href: thread }, "Thread"),
        el("a", { href: address("record", { key: row.seq }) }, "Record"))),
    el("p", { class: "text", dir: "auto" }, marked(view, textOf(row.text))),
    extras.map((line) => el("p", { class: "soft extra" }, line)));
}

// Each post below its parent. Posts whose parent is missing, or which form a cycle, follow the rest.
export function threadOf(view, newestFirst) {
  const rows = newestFirst.toReversed();
  const root = view.context.parameters.thread;
  const replies = Map.groupBy(rows, (row) => row.reply_parent_uri);
  const uris = new Set(rows.map((row) => row.uri));
  const drawn = new Map();
  const pending = [...rows.filter((row) => row.uri === root), ...rows.filter((row) => !uris.has(row.reply_parent_uri)),
    ...rows].map((row) => [row, row.uri === root ? 0 : 1]).reverse();
  while (pending.length) {
    const [row, depth] = pending.pop();
    if (drawn.has(row)) continue;
    const article = post(view, row);
    article.style.setProperty("--depth", Math.min(depth, 6));
    if (row.reply_parent_uri && !uris.has(row.reply_parent_uri)) {
      article.prepend(el("p", { class: "soft extra" }, "Replies to a post that is not shown here."));
    }
    drawn.set(row, article);
    for (const reply of (replies.get(row.uri) ?? []).toReversed()) pending.push([reply, depth + 1]);
  }
  return el("div", { class: "thread" }, [...drawn.values()]);
}

export function tableOf(view, rows) {
  const names = Object.keys(rows[0]).filter((name) => !/^(uri|did|seq|kind|witnessed_at|created_at)$/.test(name))
    .filter((name) => name !== "invalid" || rows.some((row) => row.invalid !== null));
  const cell = (name, value) => (name.endsWith("_did") && value ? account(view, value) : marked(view, textOf(value)));
  return grid(["account", "created (UTC)", ...names, "record"], rows.map((row) => [account(view, row.did),
    el("time", {}, timeOf(row.created_at ?? row.witnessed_at)), ...names.map((name) => cell(name, row[name])),
    el("a", { href: view.context.address("record", { key: row.seq }) }, row.seq)]));
}

// For a spreadsheet: a byte order mark, readable times, and an apostrophe before what would be a formula.
export function csvOf(rows, accounts) {
  const names = Object.keys(rows[0]);
  const field = (value) => `"${textOf(value).replace(/^(\s*[=+\-@]|[\t\r])/, "'$&").replaceAll('"', '""')}"`;
  const lines = [[...names.map((name) => name.replace(/_at$/, "_at_utc")), "handle", "hidden"], ...rows.map((row) => [
    ...names.map((name) => (name.endsWith("_at") ? timeOf(row[name]) : row[name])),
    accounts.get(row.did)?.handle, accounts.get(row.did)?.hidden ?? false])];
  return new Blob(["\ufeff", ...lines.map((line) => `${line.map(field).join(",")}\r\n`)], { type: "text/csv" });
}
