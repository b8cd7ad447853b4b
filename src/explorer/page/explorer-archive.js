// SPDX-License-Identifier: MIT OR Apache-2.0
// An archive: its events over time, then the newest rows of a table, a search or a thread.
import { chart } from "./explorer-chart.js";
import { card, clockText, counted, doubts, el, empty, filterForm, grouped, notice, problem, textField, textOf }
  from "./explorer-dom.js";
import { fateOf } from "./explorer-fate.js";
import { csvOf, post, tableOf, threadOf } from "./explorer-posts.js";

const postType = "app.bsky.feed.post";
const pageRows = 50;
const threadRows = 100;
const maxRowsAfterPost = 1000;
const maxDownloadRows = 100_000;
const colouredSeries = 6;
// A reply can be recorded before the post that it answers, if that post's host lags.
const threadMarginUs = 3600e6;
// A post's URI, and its link in Bluesky's web application.
const postAddresses = [/^at:\/\/(?<author>[^/\s]+)\/app\.bsky\.feed\.post\/(?<rkey>[^/\s]+)$/,
  /^(https?:\/\/)?[\w.-]+\/profile\/(?<author>[^/\s]+)\/post\/(?<rkey>[^/\s?#]+)\S*$/];
// The same for an account.
const accountAddresses = [/^at:\/\/(?<author>[^/\s]+)\/?$/, /^(https?:\/\/)?[\w.-]+\/profile\/(?<author>[^/\s?#]+)\/?([?#]\S*)?$/];

// The archive's tables, and the one that the address shows: by default, the first that has rows.
async function tablesOf({ api, parameters: { table, thread, q, account }, signal }) {
  const wantsPosts = thread || addressedPost(q) || addressedPost(account);
  const { tables: all, first, warnings } = await api.ask("tables", { first: table || wantsPosts ? undefined : 1 }, { signal });
  const isPosts = (one) => one.builtin && one.type === postType;
  const posts = all.findLast(isPosts).name;
  const name = table ?? (wantsPosts ? posts : first);
  const shown = all.find((one) => one.name === name) ?? { name, builtin: true };
  return { all, warnings, posts, shown: { ...shown, isPosts: isPosts(shown) } };
}

async function activity(context) {
  const tables = new Map(context.kept.tables.all.toReversed().map(({ type, name }) => [type, name]));
  const told = await context.api.ask("activity", {}, { signal: context.signal });
  const unreadable = Number(told.unreadable_blocks);
  const omission = unreadable ? notice(`The counts leave out ${counted(unreadable, "unreadable block")}. The overview says why, and what to do.`) : "";
  if (told.buckets.length === 0) return [omission || empty("The archive has no events yet.")];
  const all = told.series.map(({ name, total }, i) => ({ name: textOf(name), total: Number(total), indexes: [i] }));
  const largest = all.filter((one) => one.name).sort((a, b) => b.total - a.total).slice(0, colouredSeries);
  const rest = all.filter((one) => one.total && !largest.includes(one));
  const series = largest.map((one, i) => ({ ...one, name: tables.get(one.name) ?? one.name, colour: `series-${i}`,
    href: tables.has(one.name) ? context.address("content", { table: tables.get(one.name) })
      : context.address("records", { "f.collection": one.name, "f.kind": "commit", reverse: 1 }) }));
  if (rest.length) {
    series.push({ name: "other", colour: "plain", indexes: rest.flatMap((one) => one.indexes),
      total: rest.reduce((sum, one) => sum + one.total, 0) });
  }
  const parts = chart(told, series, (since, until) => context.go("content", { ...context.parameters, since, until }));
  if (told.estimated) parts[0].append(el("span", {}, "bars estimated from the indexes"));
  // The tables below are all empty for an application that records only its own types.
  const own = series.filter((one) => one.href && one.name.includes("."));
  if (own.length && !all.some((one) => one.total && tables.has(one.name))) {
    parts.push(notice("This archive has no records for the tables below. Show the events of ",
      ...own.flatMap((one, i) => [i ? ", " : "", el("a", { href: one.href }, one.name)]), "."));
  }
  return [...parts, omission];
}

// Undefined for a handle that the archive does not know.
async function didOf({ api, signal }, account) {
  if (account.startsWith("did:")) return account;
  return (await api.ask("accounts", { handle: account.replace(/^@/, "") }, { signal })).accounts[0]?.did;
}

const addressed = (forms, text = "") => forms.map((form) => form.exec(text.trim())).find(Boolean)?.groups;
const addressedPost = (text) => addressed(postAddresses, text);
const addressedAccount = (text) => addressed(accountAddresses, text)?.author.replaceAll(/%3A/gi, ":");

// The parameters of the request `table` for what the address selects.
async function selectionOf(context) {
  const { thread, since, until, resyncs } = context.parameters;
  let { q, account } = context.parameters;
  if (addressedAccount(q)) [q, account] = [undefined, q];
  account = addressedAccount(account) ?? account;
  const { name: table, builtin, isPosts } = context.kept.tables.shown;
  // In another table, the same search finds the post's likes or reposts.
  const pasted = isPosts && (addressedPost(q) ?? addressedPost(account));
  if (pasted) {
    const author = await didOf(context, pasted.author);
    // Most handles are not in the feed, but a post's key is nearly unique by itself.
    if (!author) return { name: table, rkey: pasted.rkey, resyncs: 1 };
    return { name: table, uri: `at://${author}/app.bsky.feed.post/${pasted.rkey}`, resyncs: 1 };
  }
  const did = account && await didOf(context, account);
  if (account && !did) {
    throw { title: "Unknown handle. ", message: `The archive has no identity event for ${account}. Enter the account's DID.` };
  }
  return { name: table, q, did, thread, since, until, now: since || until ? Date.now() * 1000 : undefined,
    // An application's history arrives as resyncs.
    resyncs: q || did || thread || !builtin ? 1 : resyncs };
}

// The rows of a selection, as far as they have been read.
class Reader {
  rows = [];
  accounts = new Map();
  notices = new Map();
  doubts = new Set();
  hasDeletedPost = false;
  next = {};
  words = [];
  olderPosts = new Map(); // by URI: the rows of a lookup, which has at most one
  namedRows = 0; // whose accounts have been read

  constructor(context, selection) {
    this.context = context;
    this.selection = { ...selection };
    if (selection.rkey) {
      this.notices.set("rkey", notice("The archive does not know that handle, so this finds the post's key in any account."));
    }
  }

  has(uri) {
    return this.rows.some((row) => row.uri === uri);
  }

  get olderRows() {
    return [...this.olderPosts.values()].flat().filter((row) => !this.has(row.uri));
  }

  // Looks up a post of the thread that its pages have not reached.
  async readOlderPost(uri) {
    if (!this.next || this.has(uri) || this.olderPosts.has(uri)) return;
    const lookup = new Reader(this.context, { name: this.context.kept.tables.posts, uri, resyncs: 1 });
    await lookup.readUpTo(1, (told) => this.learn(told));
    this.olderPosts.set(uri, lookup.rows);
  }

  // Calls `progress` with each answer.
  async readUpTo(count, progress) {
    const { context, selection } = this;
    const begun = Date.now();
    let soon;
    // A thread opens at the post that was clicked.
    const { post: clicked } = context.parameters;
    const lacksPost = () => clicked && this.rows.length < maxRowsAfterPost && !this.has(clicked);
    while (this.next && (this.rows.length < count || lacksPost())) {
      const wanted = this.rows.length < count ? count : Math.min(2 * this.rows.length, maxRowsAfterPost);
      // Some rows turn out to be deleted, so asking for only a few would need many requests.
      const limit = Math.max(pageRows, wanted - this.rows.length) + 10;
      const told = await context.api.ask("table", { ...selection, to: this.next.to, limit, soon },
        { signal: context.signal });
      // Each answer with rows checks all later events for their deletion, so those must become rare.
      if (told.rows.length) soon = Date.now() - begun;
      this.rows = this.rows.concat(told.rows);
      this.next = told.next;
      this.words = told.words;
      this.learn(told);
      for (const warning of told.warnings) this.notices.set(warning, notice(warning));
      const root = told.rows.find((row) => row.uri === selection.thread && row.kind === "create");
      if (root) selection.since = Math.max(0, root.witnessed_at - threadMarginUs);
      progress(told);
    }
  }

  learn(told) {
    for (const one of told.accounts) this.accounts.set(one.did, { ...this.accounts.get(one.did), ...one });
    const slow = told.findings.find((one) => one.code === "no-index");
    if (slow) this.notices.set(slow.code, notice(textOf(slow.message)));
    for (const sentence of told.doubts) this.doubts.add(textOf(sentence));
    if (told.doubts.length) this.notices.set("doubts", doubts(this.context, { doubts: [...this.doubts] }));
  }

  // Says so if a post that the address names was deleted.
  async readFates() {
    const { thread, uri } = this.selection;
    const wanted = new Map([[thread, "The thread's first post"], [uri ?? this.context.parameters.post, "This post"]]);
    for (const [one, what] of wanted) {
      if (!one || this.notices.has(one) || this.has(one) || this.olderPosts.get(one)?.length) continue;
      const { news } = await fateOf(this.context, one, what);
      this.notices.set(one, el("div", {}, news));
      this.hasDeletedPost ||= news.length > 0;
    }
  }

  // A handle or status may be much older than the rows, so this can take much longer than they did.
  async readAccounts(fromRow) {
    const dids = [...new Set([...this.rows.slice(fromRow), ...this.olderRows].flatMap((row) => [row.did, row.subject_did]))]
      .filter((did) => /^did:[\w.:%-]{1,80}$/.test(did));
    const count = this.rows.length;
    while (dids.length) {
      const did = dids.splice(0, 64); // within the limits on the length of an address
      this.learn(await this.context.api.ask("accounts", { did }, { signal: this.context.signal }));
    }
    this.namedRows = count;
  }
}

function downloadButton(context, messages) {
  const button = el("button", { type: "button", onclick: async () => {
    button.disabled = true;
    button.textContent = "Reading…";
    try {
      const reader = new Reader(context, { ...await selectionOf(context), download: 1 });
      await reader.readUpTo(maxDownloadRows, () => { button.textContent = `${counted(reader.rows.length, "row")}…`; });
      if (reader.rows.length === 0) throw { title: "Nothing to download. ", message: "No rows match." };
      const href = URL.createObjectURL(csvOf(reader.rows.slice(0, maxDownloadRows), reader.accounts));
      el("a", { href, download: `${context.store.id}-${reader.selection.name}.csv` }).click();
      setTimeout(() => URL.revokeObjectURL(href), 60e3);
      messages.replaceChildren(...reader.notices.values(), reader.next || reader.rows.length > maxDownloadRows
        ? notice(`The file has only the newest ${grouped(maxDownloadRows)} rows. Use varve export for all of them.`) : "");
    } catch (error) {
      messages.replaceChildren(problem(error));
    }
    button.disabled = false;
    button.textContent = "Download CSV";
  } }, "Download CSV");
  return button;
}

function controls(context) {
  const { q, account, thread, since, until, resyncs } = context.parameters;
  const { all, warnings, posts, shown: { name: table, builtin } } = context.kept.tables;
  const messages = el("div", {}, warnings.map((text) => notice(text)));
  const title = thread ? [el("a", { href: context.address("content", { table: posts }) }, "Newest posts"), el("h2", {}, "Thread")]
    : el("div", { class: "segmented tables", role: "group", "aria-label": "Table" }, all.filter((one) => one.recorded || one.name === table).map(({ name, type }) =>
      el("a", { href: context.address("content", { table: name, account, since, until, resyncs }),
        title: type, "aria-current": String(name === table) }, name)));
  const download = downloadButton(context, messages);
  const toggle = builtin && !q && !account && el("a", { title: "A resync sends an account's old records again.",
    href: context.address("content", { ...context.parameters, resyncs: resyncs ? undefined : 1 }) },
  resyncs ? "Leave out resyncs" : "Include resyncs");
  return [el("div", { class: "head" }, title, el("span", { class: "spring" }), thread ? download : toggle),
    thread ? "" : filterForm((values) => context.go("content", { table, resyncs, ...values }),
      textField("q", "words", q, "text, or a link", "grow"), textField("account", "account", account, "handle or DID", "wide"),
      textField("since", "recorded since (UTC)", since, "e.g. 2h ago"),
      textField("until", "recorded before (UTC)", until, "e.g. 2026-07-03"),
      el("button", { class: "main" }, "Search"),
      el("a", { class: "button", href: context.address("content", { table }) }, "Clear"), download),
    messages];
}

async function showRows(context, list) {
  // Back finds the pages that were loaded, without reading them again.
  const reader = context.kept.reader ??= new Reader(context, await selectionOf(context));
  reader.context = context;
  const { name, thread } = reader.selection;
  const { builtin, isPosts } = context.kept.tables.shown;
  const view = { context, accounts: reader.accounts, get words() { return reader.words; } };
  const body = el("div"), status = el("span", { class: "soft", role: "status" }, "Reading…");
  const more = el("button", { "data-key": "n", hidden: true }, "Show older");
  list.replaceChildren(body, el("div", { class: "pager" }, more, status));
  const draw = ({ rows } = reader) => body.replaceChildren(...reader.notices.values(), rows.length === 0 ? ""
    : thread ? threadOf(view, [...rows, ...reader.olderRows])
      : isPosts ? el("div", { class: "list" }, rows.map((row) => post(view, row))) : tableOf(view, rows));
  const read = async (count, before = reader.rows.length) => {
    const found = () => counted(reader.rows.length, builtin && name.endsWith("s") ? name.slice(0, -1) : "row");
    more.hidden = true;
    await reader.readUpTo(count, (told) => {
      if (reader.rows.length === told.rows.length) context.dated(context.kept.dated = told);
      if (told.rows.length || !told.next) draw();
      if (told.next) status.textContent = `${found()}; searching before ${clockText(told.next.witnessed_at / 1000)} UTC…`;
    });
    if (thread && reader.next) {
      await reader.readOlderPost(context.parameters.post ?? thread);
      await reader.readOlderPost(thread);
      draw();
    }
    more.hidden = !reader.next;
    status.textContent = reader.next ? `The newest ${found()}.` : reader.rows.length ? `${found()} in all.` : `No ${builtin ? name : "rows"} match.`;
    const known = JSON.stringify([reader.notices.size, reader.doubts.size, ...reader.accounts]);
    if (before === 0 && !context.kept.scrolled) body.querySelector('.post[aria-current="true"]')?.scrollIntoView({ block: "center" });
    await reader.readFates();
    if (reader.hasDeletedPost && reader.rows.length === 0) status.textContent = "";
    await reader.readAccounts(before);
    if (known !== JSON.stringify([reader.notices.size, reader.doubts.size, ...reader.accounts])) draw();
  };
  const step = thread ? threadRows : pageRows;
  more.addEventListener("click", () => read(reader.rows.length + step).catch((error) => list.append(problem(error))));
  if (context.kept.dated) {
    context.dated(context.kept.dated);
    draw();
    context.scrollBack();
  }
  await read(step, reader.namedRows);
}

export async function archive(context) {
  context.kept.tables ??= await tablesOf(context);
  const { q, account, thread } = context.parameters;
  const events = context.kept.events ??= el("div", { class: "activity" }, empty("Counting…")), list = el("div", {}, empty("Reading…"));
  const withChart = !q && !account && !thread;
  context.panel.replaceChildren(withChart ? card(["Events ", el("small", { class: "soft" }, "including updates and deletes")], events) : "",
    ...controls(context), list);
  await Promise.all([showRows(context, list).catch((error) => list.lastChild.replaceWith(problem(error))),
    withChart && activity(context).catch((error) => [problem(error)]).then((parts) => events.replaceChildren(...parts))]);
}
