// SPDX-License-Identifier: MIT OR Apache-2.0
// The content of the embedded stores: a document as a tree, and the newest records of a log.
import { bytesText, copyButton, counted, el, empty, grid, notice } from "./explorer-dom.js";
import { gaps, records } from "./explorer-records.js";

const pageSize = 100;
const maxOpenEntries = 12;

// Children are drawn when their parent is opened, a page at a time.
function node(name, value, depth) {
  const label = el("span", { class: "j-key" }, name || '""');
  const entries = typeof value === "object" && value && !JSON.isRawJSON?.(value) ? Object.entries(value) : [];
  if (entries.length === 0) {
    return el("div", { class: "leaf" }, label, ": ",
      el("span", { class: typeof value === "string" ? "j-string" : "j-number" }, JSON.stringify(value)));
  }
  const more = el("button", { type: "button" }, "Show more");
  const branch = el("details", { open: depth === 0 || (depth < 3 && entries.length <= maxOpenEntries) },
    el("summary", {}, label, el("span", { class: "soft" }, ` ${counted(entries.length, Array.isArray(value) ? "item" : "key")}`)),
    more);
  const extend = () => {
    more.before(...entries.splice(0, pageSize).map(([key, inner]) => node(key, inner, depth + 1)));
    if (entries.length === 0) more.remove();
  };
  more.addEventListener("click", extend);
  if (branch.open) extend();
  else branch.addEventListener("toggle", extend, { once: true });
  return branch;
}

export async function documentTree(context) {
  const { panel, api, signal } = context;
  let told;
  try {
    told = await api.ask("record", { key: "/", typed: 1 }, { signal });
  } catch (error) {
    if (error.status !== 404) throw error;
    await records({ ...context, parameters: { face: "state" } });
    if (!signal.aborted) panel.prepend(el("p", { class: "soft" }, "This file has no typed value. These are its allocations."));
    return;
  }
  context.dated(told);
  const { type, resolved } = told.document;
  const fault = told.findings.find((finding) => finding.severity === "error");
  panel.replaceChildren(el("div", { class: "head" }, el("h2", {}, "Document"), el("span", { class: "spring" }),
    copyButton("Copy JSON", () => JSON.stringify(resolved, null, 2))),
  fault ? notice(fault.message) : "", el("div", { class: "card tree mono" }, node(type || "value", resolved, 0)));
}

// Text if the bytes are text, else hexadecimal.
function payloadText(payload) {
  if (payload?.$bytes === undefined) return JSON.stringify(payload) ?? "Open the record to see its content.";
  const { $bytes, ...decoded } = payload;
  if (Object.keys(decoded).length) return JSON.stringify(decoded);
  const bytes = Uint8Array.from(atob($bytes), (c) => c.charCodeAt(0));
  const text = new TextDecoder().decode(bytes);
  return text.includes("\ufffd") || text.includes("\0")
    ? `hex ${Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ")}` : text;
}

export async function newestRecords(context) {
  const { panel, api, signal, parameters: { start, generation } } = context;
  const told = await api.ask("records", { reverse: 1, numbers: 1, start, generation, limit: pageSize }, { signal });
  context.dated(told);
  const rows = told.rows.map(({ record }) => {
    const text = payloadText(record.payload);
    return [el("a", { href: context.address("record", { key: `@${record.at.global}` }) }, String(record.number ?? record.frame)),
      bytesText(record.raw_len), el("code", { class: "clamp", onclick: (event) => event.target.classList.remove("clamp") }, text)];
  });
  const turn = (label, key, place, disabled) =>
    el("button", { "data-key": key, disabled, onclick: () => context.go("content", place) }, label);
  panel.replaceChildren(el("div", { class: "head" }, el("h2", {}, "Newest records")), gaps(context, told),
    rows.length ? grid(["number", "size", "content"], rows, "log") : empty("There are no records."),
    el("div", { class: "pager" }, turn("Newest", "p", {}, !start),
      turn("Older", "n", { start: Number(told.start) + rows.length, generation: told.generation }, !told.more)));
}
