// SPDX-License-Identifier: MIT OR Apache-2.0
// The newest records of a log, and its consumers.
import { bytesText, card, doubts, el, empty, filterForm, grid, textField } from "./explorer-dom.js";
import { sourceOf } from "./explorer-parse.js";
import { logKey, plainPayload } from "./explorer-records.js";

const pageSize = 100;

function payloadText(payload) {
  const { text, hex } = plainPayload(payload);
  if (text !== undefined || hex !== undefined) return text ?? `hex ${hex}`;
  if (!payload) return "Open the record to see its content.";
  return payload.$bytes !== undefined ? JSON.stringify({ ...payload, $bytes: undefined }) : sourceOf(payload);
}

// Each consumer's place links to the record that it takes next.
function consumersOf(context, consumers = {}) {
  const rows = Object.entries(consumers).map(([name, { place, lag }]) => [name,
    Number(lag) ? el("a", { href: context.address("record", { key: logKey({ number: String(place) }) }) }, String(place))
      : String(place ?? "unknown"), String(lag ?? "unknown")]);
  return rows.length ? card("Consumers", grid(["name", "next record", "records behind"], rows, "consumers")) : "";
}

// A server's data directory has no log of its own, because each tenant numbers its records itself.
async function tenants(context) {
  const told = await context.api.ask("overview", {}, { signal: context.signal });
  context.dated(told);
  const rows = (told.store.info?.detail.tenants ?? []).map((one) =>
    [one.name ?? "", one.path, one.records ?? one.refused ?? "unknown"]);
  context.panel.replaceChildren(el("div", { class: "head" }, el("h2", {}, "Tenants")),
    el("p", { class: "soft" }, "This is a server's data directory. ",
      el("a", { href: context.address("records") }, "Records"), " lists the records of all its tenants."),
    grid(["tenant", "path", "records"], rows));
}

export async function newestRecords(context) {
  const { panel, api, signal, parameters: { start, generation, to } } = context;
  const told = await api.ask("records", { reverse: 1, numbers: 1, "f.number": to && `..${to}`, start, generation,
    limit: pageSize }, { signal }).catch((error) => {
    if (error.reason !== "tenants") throw error;
  });
  if (!told) return tenants(context);
  context.dated(told);
  const rows = told.rows.map(({ record }) => [
    el("a", { href: context.address("record", { key: logKey(record) }) }, record.number ?? "none"),
    bytesText(record.raw_len),
    el("code", { class: "clamp", onclick: (event) => event.target.classList.remove("clamp") }, payloadText(record.payload))]);
  const turn = (label, key, place, disabled) =>
    el("button", { "data-key": key, disabled, onclick: () => context.go("content", place) }, label);
  const field = textField("to", "up to number", to, "newest");
  Object.assign(field.querySelector("input"), { pattern: "[0-9,_ ]*", inputMode: "numeric", title: "a record's number" });
  const nothing = empty(to ? `The log has no record up to number ${to}.` : "There are no records.");
  const consumers = el("div");
  panel.replaceChildren(consumers, el("div", { class: "head" }, el("h2", {}, to ? `Records up to ${to}` : "Newest records")),
    filterForm((form) => context.go("content", { to: form.to.replace(/[,_ ]/g, "") || undefined }),
      field, el("button", { class: "main" }, "Show")),
    doubts(context, told), rows.length ? grid(["number", "size", "content"], rows, "log") : nothing,
    el("div", { class: "pager" }, turn("Newest", "p", {}, !start && !to),
      turn("Older", "n", { to, start: Number(told.start) + rows.length, generation: told.generation }, !told.more)));
  // The overview reads every header, so the records do not wait for it.
  const { detail } = (await api.ask("overview", {}, { signal })).store.info ?? {};
  consumers.append(consumersOf(context, detail?.consumers));
  if (detail?.dropped_records) nothing.append(" Earlier records were dropped.");
}
