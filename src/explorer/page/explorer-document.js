// SPDX-License-Identifier: MIT OR Apache-2.0
// A document as a tree. The server sends an outline, and each branch is read when it is opened.
import { bytesText, copyButton, counted, el, notice, problem } from "./explorer-dom.js";
import { indented, sourceOf } from "./explorer-parse.js";
import { records } from "./explorer-records.js";

const innerPath = (path, step) => `${path}/${step.replaceAll("~", "~0").replaceAll("/", "~1")}`;

function faultOf({ findings }) {
  const fault = findings.find((finding) => finding.severity === "error");
  return fault ? notice(fault.message) : "";
}

const leaf = (context, label, path, { json, bytes }) => el("div", { class: "leaf" }, label, ": ",
  el("span", { class: json.startsWith('"') ? "j-string" : "j-number" }, json),
  bytes && ["… ", el("a", { href: context.address("record", { key: path }) }, `Show all ${bytesText(bytes)}`)]);

function node(context, name, path, outline) {
  const label = el("span", { class: "j-key" }, name || '""');
  if ("json" in outline) return leaf(context, label, path, outline);
  if (outline.size === "0") return leaf(context, label, path, { json: outline.list ? "[]" : "{}" });
  const size = el("span", { class: "soft" });
  const more = el("button", { type: "button", hidden: true }, "Show more");
  const branch = el("details", { open: "entries" in outline }, el("summary", {}, label, size), more);
  let shown = 0;
  const draw = ({ list, size: count, entries = [] }) => {
    size.textContent = ` ${counted(count, list ? "item" : "key")}`;
    more.before(...entries.map(([step, inner]) => node(context, step, innerPath(path, step), inner)));
    shown += entries.length;
    more.hidden = shown === 0 || shown >= Number(count);
  };
  const read = async () => {
    more.disabled = true;
    try {
      // That path selects the whole value.
      if (path === "/") throw { title: "This key has no path. ", message: "“Copy JSON” includes its value." };
      const told = await context.api.ask("outline", { path, start: shown }, { signal: context.signal });
      more.before(faultOf(told));
      if ("json" in told.outline) branch.replaceWith(leaf(context, label, path, told.outline)); // it has changed
      else draw(told.outline);
    } catch (error) {
      more.before(problem(error));
    }
    more.disabled = false;
  };
  draw(outline);
  more.addEventListener("click", read);
  if (!branch.open) branch.addEventListener("toggle", read, { once: true });
  return branch;
}

export async function documentTree(context) {
  const { panel, api, signal } = context;
  let told;
  try {
    told = await api.ask("outline", {}, { signal });
  } catch (error) {
    if (error.status !== 404) throw error;
    await records({ ...context, parameters: { face: "state" } });
    if (!signal.aborted) panel.prepend(el("p", { class: "soft" }, "This file has no typed value. These are its allocations."));
    return;
  }
  context.dated(told);
  const whole = async () => indented(sourceOf((await api.ask("record", { key: "/", typed: 1 }, { signal })).document.resolved));
  panel.replaceChildren(el("div", { class: "head" }, el("h2", {}, "Document"), el("span", { class: "spring" }),
    copyButton("Copy JSON", whole)),
  faultOf(told), el("div", { class: "card tree mono" }, node(context, told.type || "value", "", told.outline)));
}
