// SPDX-License-Identifier: MIT OR Apache-2.0
// Records as a table, with the filters that the format has, and one record in full.
import { card, chip, copyButton, counted, doubts, el, empty, grouped, notice, problem, roving, textField as text, timeText }
  from "./explorer-dom.js";
import { fateOf } from "./explorer-fate.js";
import { jobDetails, jobsOf } from "./explorer-job.js";
import { jsonView } from "./explorer-json.js";
import { indented, sourceOf } from "./explorer-parse.js";

const most = 100;
const screenful = 25;
const top = "18446744073709551615";

const numberKey = "@number:";

// What `get` takes for a record of a log. Its number still names it after a drop.
export const logKey = (row) => (row.number ? numberKey + row.number : `@${row.at.global}`);

// A payload of plain bytes as `text` if it is UTF-8 without a NUL, else as `hex`. Nothing for any other.
export function plainPayload(payload) {
  if (payload?.$bytes === undefined || Object.keys(payload).length > 1) return {};
  const bytes = Uint8Array.from(atob(payload.$bytes), (c) => c.charCodeAt(0));
  try {
    if (!bytes.includes(0)) return { text: new TextDecoder("utf-8", { fatal: true }).decode(bytes) };
  } catch { /* not UTF-8 */ }
  return { hex: Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ") };
}

const uriOf = ({ did, collection, rkey }) => did && collection && rkey && `at://${did}/${collection}/${rkey}`;

// What `get` takes for a row, or null where the row has no key of its own.
function keyOf(row, face, bySeq) {
  if (face === "log" && "number" in row) return logKey(row);
  if (face === "log") return (bySeq ? row.seq : row.frame) ?? null;
  return uriOf(row) || (row.job_id ?? row.id ?? null);
}

const plain = (value) => (value === null ? "" : typeof value === "object"
  ? Object.entries(value).map(([k, v]) => `${k} ${typeof v === "object" ? JSON.stringify(v) : v}`).join(" · ")
  : String(value));

const isNumber = (name, text) => /^-?\d+$/.test(text) && !/_id$|key$|^rev$|hex$|^text$/.test(name);

// By its type, or by its name and size: formats also have times in milliseconds.
const isTime = (name, value, type) => type === "timestamp_us" ||
  (/_at$/.test(name) && typeof value === "string" && /^\d{13}(\d{3})?$/.test(value));

function cellOf(name, value, type) {
  if (value === undefined || value === null) return el("td", { class: "soft" }, "");
  if (isTime(name, value, type)) {
    const us = type === "timestamp_us" || value.length > 14 ? value : `${value}000`;
    return el("td", {}, el("div", { class: "cell word", title: value }, value === "0" ? "" : timeText(us)));
  }
  if (typeof value === "object") {
    const text = name === "at" ? plain(value) : sourceOf(value).slice(0, 400);
    return el("td", {}, el("div", { class: name === "at" ? "cell" : "cell long mono" }, text));
  }
  const text = String(value);
  const number = isNumber(name, text);
  const token = /^(job_)?id$/.test(name) ? "cell token id" : "cell token";
  return el("td", { class: number ? "right" : null },
    el("div", { class: text.includes(" ") ? "cell" : text.length > 26 ? token : "cell word",
      title: text.length > 24 ? text.slice(0, 400) : null }, number ? grouped(text) : text.slice(0, 400)));
}

// A job's row begins with what an operator looks for.
function jobFirst(row) {
  if (!("worker_key" in row.record)) return row;
  const { worker_key: task, state, args = null, ...rest } = row.record;
  const time = `${rest.completed_at ?? rest.attempted_at ?? rest.inserted_at}000`;
  const error = row.error ?? null;
  return { ...row, record: { task, state, time, error, args, ...rest } };
}

// A numbered record begins with its number and its content.
function numberFirst(row) {
  if (!("number" in row.record)) return row;
  const { number, payload, ...rest } = row.record;
  const { text } = plainPayload(payload);
  return { ...row, record: { number, [text === undefined ? "payload" : "text"]: text ?? payload, ...rest } };
}

function table(page, columns, open) {
  const told = { rows: page.rows.map(jobFirst).map(numberFirst) };
  const typeOf = Object.fromEntries(columns.map((c) => [c.name, c.type]));
  if ("worker_key" in typeOf) typeOf.time = "timestamp_us";
  // Columns in which no row of the page says anything are left out.
  const says = (name, value) => value !== null && value !== "" && !(value === "0" && typeOf[name] === "timestamp_us");
  const all = new Set(told.rows.flatMap(({ record }) => Object.keys(record)));
  const names = [...all].filter((name) => told.rows.some(({ record }) =>
    name in record && says(name, record[name])));
  const first = (name) => told.rows.find(({ record }) => ![undefined, null].includes(record[name])).record[name];
  const rows = told.rows.map(({ record, cut_from_bytes: cut }, i) => el("tr", { onclick: (event) => {
    if (!getSelection().toString() && !event.target.closest("a")) open(i);
  } },
  names.map((name) => cellOf(name, record[name], typeOf[name])),
  cut ? el("td", {}, el("span", { class: "soft" }, `${grouped(cut)} bytes, truncated`)) : null));
  roving(rows, open);
  // Laying out a whole page takes longer than all else, so the rows that fill a screen are drawn first.
  const body = el("tbody", {}, rows.slice(0, screenful));
  requestAnimationFrame(() => setTimeout(() => body.append(...rows.slice(screenful))));
  return el("div", { class: "scroll" }, el("table", { class: "rows" },
    el("thead", {}, el("tr", {}, names.map((n) => el("th", { scope: "col",
      class: isNumber(n, String(first(n))) && !isTime(n, first(n), typeOf[n]) ? "right" : null }, n)))),
    body));
}

function field(spec, value) {
  const name = `f.${spec.name}`;
  const hint = spec.help + (spec.repeatable ? "; separate several values with spaces" : "");
  if (spec.choices.length && !spec.repeatable) {
    return el("label", { title: hint }, spec.name, el("select", { name }, [el("option", { value: "" }, "any"),
      ...spec.choices.map((c) => el("option", { value: c, selected: c === value }, c))]));
  }
  const list = spec.choices.length ? `choices-${spec.name}` : null;
  return el("label", { class: "wide", title: hint }, spec.name,
    el("input", { name, value: [value ?? ""].flat().join(" "), placeholder: spec.value, list,
      autocomplete: "off", spellcheck: "false" }),
    list ? el("datalist", { id: list }, spec.choices.map((c) => el("option", { value: c }))) : null);
}

// Parameters of the address to what a form says; places are left out, so that the list begins anew.
function submit(context, info, face, form) {
  const next = { face: face === "log" ? undefined : face };
  for (const [name, raw] of new FormData(form)) {
    const value = raw.trim();
    if (value === "") continue;
    if (name === "from" || name === "to") {
      next[name] = value.replace(/[,_ ]/g, "");
    } else if (info.filters[face].some((f) => `f.${f.name}` === name && f.repeatable)) {
      next[name] = value.split(/\s+/);
    } else {
      next[name] = value;
    }
  }
  context.go("records", next);
}

function formOf(context, info, face) {
  const { parameters } = context;
  const bySeq = face === "log" && info.has_seq, byTime = face === "log" && info.has_time;
  const shown = (time) => (/^-?\d+$/.test(time) && timeText(time)) || time;
  const form = el("form", { class: "form", onsubmit: (event) => {
    event.preventDefault();
    submit(context, info, face, form);
  } },
  info.filters[face].map((spec) => field(spec, parameters[`f.${spec.name}`])),
  bySeq ? [text("from", "from seq", parameters.from, "1"), text("to", "to seq", parameters.to, "")] : null,
  byTime ? [text("since", "since (UTC)", shown(parameters.since), "2026-07-02 13:46"),
    text("until", "before (UTC)", shown(parameters.until), "2026-07-03")] : null,
  face === "log" ? el("label", { class: "check" }, el("input", { type: "checkbox", name: "reverse", value: "1",
    checked: parameters.reverse === "1" }), "newest first") : null,
  face === "state" ? el("label", { class: "check", title: "replay the readable records even if the format rejects the log" },
    el("input", { type: "checkbox", name: "partial", value: "1", checked: parameters.partial === "1" }),
    "partial state") : null,
  el("button", { class: "main" }, "Show"),
  el("a", { class: "button", href: context.address("records", { face: face === "log" ? undefined : face }) }, "Clear"));
  // On a small screen the filters make way for the records, unless one is set.
  const set = Object.keys(parameters).some((name) => !["face", "after", "before", "start"].includes(name));
  return el("details", { class: "filters", open: set || innerWidth > 760 }, el("summary", {}, "Filters"), form);
}

const asked = (parameters) => Object.fromEntries(Object.entries(parameters).filter(([name]) =>
  name.startsWith("f.") || ["face", "reverse", "partial", "from", "to", "since", "until", "after", "before",
    "start"].includes(name)));
const without = (parameters) => ({ ...parameters, after: undefined, before: undefined, start: undefined });

function pager(context, told, bySeq) {
  const { parameters, go } = context;
  const start = Number(told.start);
  const to = (place) => () => go("records", { ...without(parameters), ...place });
  const button = (label, place, off, key) =>
    el("button", { type: "button", disabled: off, "data-key": key, onclick: to(place) }, label);
  const begins = bySeq ? parameters.after === undefined && parameters.before === undefined : start === 0;
  const empty_ = told.rows.length === 0;
  const turn = bySeq
    ? [button("First", {}, begins),
      button("Previous", { before: told.first_seq ?? parameters.after }, begins || empty_, "p"),
      button("Next", { after: told.last_seq }, empty_ || (!told.more && parameters.before === undefined), "n"),
      button("Last", { before: parameters.reverse === "1" ? "0" : top }, empty_ || parameters.reverse === "1")]
    : [button("First", {}, begins), button("Previous", { start: Math.max(0, start - most) || undefined }, begins, "p"),
      button("Next", { start: start + told.rows.length }, !told.more || empty_, "n")];
  const shown = empty_ ? "" : bySeq ? `seq ${grouped(told.first_seq)} to ${grouped(told.last_seq)}`
    : `records ${grouped(start + 1)} to ${grouped(start + told.rows.length)}`;
  return el("div", { class: "pager" }, turn, el("span", { class: "soft" }, shown));
}

const faces = (context, face) => el("div", { class: "segmented", role: "group", "aria-label": "Record view" },
  [["log", "Log"], ["state", "State"]].map(([name, title]) => el("a", { "aria-current": String(face === name),
    href: context.address("records", { face: name === "log" ? undefined : name }) }, title)));

// The rows of a page, with the way to the next ones.
function pageOf(context, told, info, face) {
  const { parameters } = context;
  const bySeq = face === "log" && info.has_seq;
  const open = (i) => {
    const key = keyOf(told.rows[i].record, face, bySeq);
    const place = { ...without(asked(parameters)), start: String(Number(told.start) + i) };
    context.go("record", key !== null ? { key, face: parameters.face } : place);
  };
  const columns = info.columns ? info.columns[face] : [];
  const warnings = told.warnings.map((warning) => notice(warning));
  return [...warnings, doubts(context, told), told.rows.length === 0
    ? empty(Number(told.start) || parameters.after ? "There are no more records." : "No records match.")
    : table(told, columns, open), pager(context, told, bySeq)];
}

// Whether the store is a program's own log. Its user knows records by their numbers, and it has no state.
async function isBareLog({ api, signal, store }) {
  return store.format === "arena" && (await api.ask("overview", {}, { signal })).store.info?.detail.store === null;
}

export async function records(context) {
  const { panel, api, signal, parameters } = context;
  const isBare = await isBareLog(context);
  const face = parameters.face === "state" && !isBare ? "state" : "log";
  // Where rows lie far apart the first ones are shown while the others are looked for.
  const backwards = parameters.before !== undefined;
  const query = { ...asked(parameters), face, numbers: isBare ? 1 : undefined };
  const first = api.ask("records", { ...query, limit: most, soon: backwards ? undefined : 45 }, { signal });
  first.catch(() => {}); // it is told below
  const { store: info } = await api.ask("overview", {}, { signal });
  const bySeq = face === "log" && info.has_seq;
  const list = el("div", {}, empty(face === "state"
    ? "Replaying the log; this can take a while for a large store…" : "Reading…"));
  panel.replaceChildren(el("div", { class: "head" }, el("h2", {}, "Records"), !isBare && faces(context, face),
    el("span", { class: "soft" }, face === "log" ? "all records, in order" : "the result of replaying the log")),
  formOf(context, info, face), list);
  const show = (told) => list.replaceChildren(...pageOf(context, told, info, face));
  try {
    let told = await first;
    context.dated(told);
    show(told);
    while (!backwards && told.more && told.rows.length < most) {
      const next = bySeq ? { after: told.last_seq }
        : { start: Number(told.start) + told.rows.length, generation: told.generation };
      const rest = await api.ask("records", { ...query, ...next, limit: most - told.rows.length }, { signal });
      told = { ...rest, start: told.start, first_seq: told.first_seq, last_seq: rest.last_seq ?? told.last_seq,
        rows: [...told.rows, ...rest.rows] };
      show(told);
    }
  } catch (error) {
    if (!signal.aborted) {
      list.replaceChildren(problem({ ...error, hint: face === "state" && parameters.partial !== "1"
        ? "Select “partial state” to replay the readable records." : undefined }));
    }
  }
}

// Where the bytes of a row lie: files are named by their number or their name.
async function placeOf(context, info, at) {
  if (!at) return null;
  if (at.page !== undefined) {
    return { file: "", offset: String((BigInt(at.page) << BigInt(info.info?.detail?.log2_page_size ?? 12)) +
      BigInt(at.offset ?? 0)) };
  }
  const { api, signal } = context;
  const told = await api.ask("map", {}, { signal });
  const numberOf = (name) => /(\d+)\.[a-z]+$/.exec(name)?.[1];
  const names = told.files.map((f) => f.name);
  const number = BigInt(/^\d+$/.test(at.segment) ? at.segment : -1);
  const file = names.find((n) => n === at.segment || n.endsWith(`/${at.segment}`)) ??
    names.find((n) => numberOf(n) !== undefined && BigInt(numberOf(n)) === number) ??
    (names.length === 1 ? names[0] : undefined);
  if (file === undefined) return null;
  if (at.offset !== undefined) return { file, offset: at.offset };
  if (at.block === undefined) return null;
  const { place } = await api.ask("map", { file, kind: "block", number: at.block }, { signal });
  return place === null ? null : { file, offset: place };
}

async function fetchRecord(context) {
  const { api, signal, parameters } = context;
  if (parameters.key !== undefined) {
    const isJob = context.store.format === "tay" && parameters.key.length === 32;
    const told = await api.ask("record", { key: parameters.key, typed: isJob ? 1 : undefined }, { signal });
    context.dated(told);
    return { document: told.document, job: told.queue && jobsOf(told.queue)[0], findings: told.findings };
  }
  const told = await api.ask("records", { ...asked(parameters), limit: 1 }, { signal });
  if (told.rows.length === 0) throw { title: "Record not found. ", message: "The position is past the end of the list." };
  return { document: told.rows[0].record, findings: told.findings, cut: told.rows[0].cut_from_bytes };
}

// Neighbours by number or by seq, where there are any.
function neighbours(context, info, found) {
  const { seq, number } = found.document;
  const { key, face } = context.parameters;
  const step = (label, letter, place) => el("button", { type: "button", "data-key": letter, onclick: async () => {
    const told = await context.api.ask("records", { ...place, limit: 1 }, { signal: context.signal });
    if (told.rows.length) context.go("record", { key: keyOf(told.rows[0].record, "log", info.has_seq) });
  } }, label);
  if (key?.startsWith(numberKey)) {
    return [...(number === "0" ? [] : [step("Previous record", "p", { "f.number": `..${BigInt(number) - 1n}`, reverse: 1 })]),
      step("Next record", "n", { "f.number": `${BigInt(number) + 1n}..` })];
  }
  if (!info.has_seq || face === "state" || seq === undefined || key === undefined) return [];
  return [step("Previous record", "p", { before: seq }), step("Next record", "n", { after: seq })];
}

export async function record(context) {
  const { panel, api, signal, parameters } = context;
  const list = context.address("records", { ...parameters, key: undefined, start: undefined });
  const { store: info } = await api.ask("overview", {}, { signal });
  const back = (event) => {
    event.preventDefault();
    context.back(list);
  };
  const head = el("div", { class: "head" }, el("a", { href: list, onclick: back }, "Back to the list"),
    el("h2", { class: "wrap" }, "Record ", el("span", { class: "mono" }, parameters.key?.replace(numberKey, "") ?? "")));
  document.addEventListener("step-up", back, { signal });
  panel.replaceChildren(head, empty("Reading…"));
  let found;
  try {
    found = await fetchRecord(context);
  } catch (error) {
    if (!signal.aborted) panel.replaceChildren(head, problem(error));
    return;
  }
  const bytes = el("span"), fate = el("div");
  const { text: content } = context.store.format === "arena" ? plainPayload(found.document.payload) : {};
  head.append(el("span", { class: "spring" }), ...neighbours(context, info, found), bytes,
    copyButton("Copy JSON", () => indented(sourceOf(found.document))));
  panel.replaceChildren(head, fate,
    found.findings.some((f) => f.severity === "error") ? el("div", { class: "problem mild" }, el("p", {},
      chip("damaged"), " ", found.findings[0].message)) : "",
    found.cut ? el("p", { class: "soft" }, `The record is ${counted(found.cut, "byte")} as JSON, so its payload ` +
      "is omitted here. Use varve get to print it.") : "",
    ...(found.job ? jobDetails(context, found.job) : []),
    content ? card("Text", el("div", { class: "payload mono" }, content)) : "", jsonView(sourceOf(found.document)));
  placeOf(context, info, found.document.at).then((place) => {
    if (place) bytes.append(el("a", { class: "button", href: context.address("bytes", place) }, "Bytes"));
  }).catch(() => {});
  const { kind, seq, uri = uriOf(found.document) } = found.document;
  if (context.store.format !== "jss" || !uri || kind === "delete") return;
  // Without an index this can take a scan of the archive.
  fate.append(el("p", { class: "soft" }, "Checking whether this record is still live…"));
  const told = await fateOf(context, uri, "This record", seq).catch((error) => ({ news: [problem(error)], doubts: "" }));
  fate.replaceChildren(...told.news, told.doubts);
}
