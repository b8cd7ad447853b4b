// SPDX-License-Identifier: MIT OR Apache-2.0
// The frame of the page: which store, which view, the theme and the keys. The address says it all:
// #/STORE/VIEW?parameters
import { apiOf, ask } from "./explorer-api.js";
import { byId, durationText, el, empty, problem, say, tick } from "./explorer-dom.js";
import { archive } from "./explorer-archive.js";
import { bytes } from "./explorer-bytes.js";
import { documentTree } from "./explorer-document.js";
import { findings } from "./explorer-findings.js";
import { job } from "./explorer-job.js";
import { newestRecords } from "./explorer-log.js";
import { map } from "./explorer-map.js";
import { overview } from "./explorer-overview.js";
import { queue } from "./explorer-queue.js";
import { record, records } from "./explorer-records.js";

const contents = { jss: ["Archive", archive], tay: ["Jobs", queue], kladde: ["Document", documentTree],
  arena: ["Log", newestRecords] };
const content = (context) => contents[context.store.format][1](context);
const views = { content, job, overview, map, records, record, findings, bytes };
const tabs = [["content"], ["overview", "Overview"], ["map", "Map"], ["records", "Records"],
  ["findings", "Findings"], ["bytes", "Bytes"]];
const tabOf = (view) => ({ record: "records", job: "content" })[view] ?? view;

let stores = [];
let leave = null;      // of the view that is shown
let current = null;    // { store, view, parameters, opening, asOf, outcome, steps }; null if the address has no view
let watching = null;
const visits = new Map(); // what the views of the latest history entries have kept
const maxVisits = 8;

export function addressOf(store, view, parameters = {}) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    for (const one of Array.isArray(value) ? value : [value]) {
      if (one !== undefined && one !== null && (one !== "" || name === "file")) query.append(name, one);
    }
  }
  return `#/${encodeURIComponent(store)}/${view}${query.size ? `?${query}` : ""}`;
}

// Throws { title, message } if the address names nothing.
function route() {
  const [, path, query] = /^#?([^?]*)\??(.*)$/s.exec(location.hash);
  const [, id, view] = path.split("/").map((part) => {
    try {
      return decodeURIComponent(part);
    } catch {
      throw { title: "This link is not valid. ", message: `${part} has a stray %. It may have been cut or mistyped.` };
    }
  });
  const store = id ? stores.find((s) => s.id === id) : stores[0];
  if (!store) throw { title: "Unknown store. ", message: id ? `This server has no store ${id}.` : "The server was started without a store." };
  if (view && !Object.hasOwn(views, view)) throw { title: "This link is not valid. ", message: `The explorer has no view ${view}.` };
  const parameters = {};
  for (const [name, value] of new URLSearchParams(query)) {
    parameters[name] = Object.hasOwn(parameters, name) ? [parameters[name], value].flat() : value;
  }
  return { store, view: view || "content", parameters, opening: !view };
}

// Leaves nothing of the last store on the page, which could be taken for the one that the link means.
function showDeadEnd(error) {
  current = null;
  leave?.abort();
  clearTimeout(watching);
  for (const id of ["tabs", "title", "format", "verdict"]) byId(id).replaceChildren();
  byId("damage").hidden = byId("refresh").hidden = true;
  byId("store").value = "";
  document.title = "Varve explorer";
  const panel = byId("panel");
  panel.replaceChildren(problem(error),
    el("ul", {}, stores.map((store) => el("li", {}, el("a", { href: addressOf(store.id, "") }, store.path)))));
  panel.dataset.address = location.hash;
  panel.removeAttribute("aria-busy");
}

function openTab(index) {
  const link = byId("tabs").children[index];
  link?.focus();
  link?.click();
}

// The tabs outlive the views, so they keep the focus and the number of errors.
function drawTabs() {
  const links = tabs.map(([name, title]) =>
    el("a", { role: "tab", id: `tab-${name}`, "aria-controls": "panel" },
      title ?? contents[current.store.format][0]));
  byId("tabs").replaceChildren(...links);
  links.forEach((link, i) => link.addEventListener("keydown", (event) => {
    const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
    if (!step) return;
    event.preventDefault();
    openTab((i + step + tabs.length) % tabs.length);
  }));
}

function selectTab() {
  const selected = tabOf(current.view);
  for (const [name] of tabs) {
    const link = byId(`tab-${name}`);
    link.href = addressOf(current.store.id, name);
    link.tabIndex = name === selected ? 0 : -1;
    link.setAttribute("aria-selected", String(name === selected));
  }
  byId("panel").setAttribute("aria-labelledby", `tab-${selected}`);
}

// What every view shows of the check: the verdict in the head, the number of errors at the tab.
export function showCheck(check) {
  const verdict = byId("verdict");
  const report = check.report;
  const word = report ? report.verdict : check.running ? "being checked" : "not checked";
  verdict.className = `chip ${report ? report.verdict : ""}`;
  verdict.textContent = `files ${word}` + (check.changed ? ` ${durationText(1000 * Math.ceil(check.age_s))} ago` : "");
  verdict.href = byId("damage").querySelector("a").href = addressOf(current.store.id, "overview");
  byId("damage").hidden = word !== "damaged" || tabOf(current.view) !== "content";
  if (word === "damaged" && current.opening && byId("panel").dataset.address === location.hash) {
    location.replace(verdict.href);
  }
  const tab = byId("tab-findings");
  tab?.querySelector(".count")?.remove();
  if (report && check.errors !== "0") {
    tab?.append(el("span", { class: "count", "aria-label": `${check.errors} errors` }, check.errors));
  }
}

function showAge() {
  if (!current) return;
  byId("refresh").hidden = !current.asOf;
  const age = Date.now() - current.asOf;
  byId("refresh").textContent = `↻ Read ${age < 2000 ? "just now" : `${durationText(age)} ago`}`;
}

// Calls `update` every few seconds while the page is visible, one call at a time.
function follow(update, signal) {
  setTimeout(async () => {
    if (signal.aborted) return;
    if (!document.hidden) await update().catch(() => {}); // the age shows that the view is stale
    follow(update, signal);
  }, 3000);
}

async function watch() {
  clearTimeout(watching);
  const { store } = current;
  let running = false;
  try {
    const told = await ask(`api/${encodeURIComponent(store.id)}/status`);
    if (store !== current?.store) return;
    // What the view shows of an earlier check is no longer true, as after a repair.
    if (current.outcome && told.check.outcome !== current.outcome) return show();
    running = told.check.running;
    showCheck(told.check);
    document.dispatchEvent(new CustomEvent("store-told", { detail: told }));
  } catch {
    // The view that is shown says what is wrong.
  }
  if (store !== current?.store) return;
  clearTimeout(watching);
  watching = setTimeout(watch, running ? 300 : 4000);
}

// How many entries of the history lie between this one and the explorer's last other view; 0 if there is none.
function stepsToOtherView(next) {
  if (history.state?.steps !== undefined) return history.state.steps;
  if (current?.store !== next.store) return 0;
  if (current.view !== next.view) return 1;
  return current.steps && current.steps + 1;
}

// What the view of this history entry has kept, if Back or Forward leads to it.
function visit(returning, steps) {
  if (!returning || !visits.has(history.state?.visit)) {
    visits.delete(history.state?.visit);
    history.replaceState({ visit: Math.random(), steps }, "");
    visits.set(history.state.visit, {});
    if (visits.size > maxVisits) visits.delete(visits.keys().next().value);
  }
  return visits.get(history.state.visit);
}

function show(event) {
  let next;
  try {
    next = route();
  } catch (error) {
    showDeadEnd(error);
    return;
  }
  const panel = byId("panel");
  const sameStore = current?.store === next.store;
  if (current) current.kept.scrolled = scrollY;
  next.steps = stepsToOtherView(next);
  const kept = next.kept = visit(event?.type === "hashchange", next.steps);
  current = next;
  leave?.abort();
  leave = new AbortController();
  if (!sameStore) drawTabs();
  selectTab();
  byId("title").textContent = next.store.path;
  byId("title").title = next.store.path;
  byId("format").textContent = next.store.format;
  byId("store").value = next.store.id;
  document.title = `${byId(`tab-${tabOf(next.view)}`).firstChild.data} of ${next.store.path}`;
  if (!sameStore) byId("verdict").textContent = "";
  if (!sameStore) byId("damage").hidden = true;
  showAge();
  const context = { api: apiOf(next.store), store: next.store, parameters: next.parameters,
    signal: leave.signal, panel, address: (view, p) => addressOf(next.store.id, view, p),
    go: (view, p) => {
      if (location.hash === context.address(view, p)) show();
      else location.hash = context.address(view, p);
    },
    // To the view that led here, or else to this address. It never leaves the explorer.
    back: (address) => {
      if (next.steps) history.go(-next.steps);
      else location.hash = address;
    },
    // The view is drawn again when a later check has another outcome.
    showsCheck: (check) => { next.outcome = check.outcome; },
    kept, scrollBack: () => scrollTo(0, kept.scrolled ?? 0),
    dated: (told) => { next.asOf = told.asOf; showAge(); },
    follow: (update) => follow(update, context.signal),
    // The same view with other parameters, without a step in the history.
    become: (p) => {
      // The address changes before the event that ends this view.
      if (panel.dataset.address !== location.hash) return;
      history.replaceState(history.state, "", addressOf(next.store.id, next.view, p));
      panel.dataset.address = location.hash;
      current.parameters = p;
    } };
  panel.replaceChildren();
  panel.dataset.address = location.hash;
  panel.setAttribute("aria-busy", "true");
  watch();
  views[next.view](context).catch((error) => {
    if (!context.signal.aborted) panel.append(problem(error));
  }).finally(() => {
    if (context.signal.aborted) return;
    panel.removeAttribute("aria-busy");
    if (kept.scrolled && scrollY === 0) context.scrollBack();
  });
  say(`${document.title}`);
}

const themes = ["auto", "light", "dark"];
function theme(step) {
  let chosen = "auto";
  try {
    chosen = localStorage.getItem("varve-theme") || "auto";
    if (step) {
      chosen = themes[(themes.indexOf(chosen) + 1) % themes.length];
      localStorage.setItem("varve-theme", chosen);
    }
  } catch {
    // Without storage the theme is the system's.
  }
  const dark = chosen === "dark" || (chosen === "auto" && matchMedia("(prefers-color-scheme: dark)").matches);
  document.documentElement.dataset.theme = dark ? "dark" : "light";
  byId("theme").textContent = `Theme: ${chosen}`;
  document.dispatchEvent(new Event("theme"));
}

function keys(event) {
  const field = event.target.closest("input, select, textarea");
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === "Escape") {
    if (field) field.blur();
    else if (!byId("keys").open) document.dispatchEvent(new Event("step-up"));
    return;
  }
  if (field || byId("keys").open) return;
  const number = "c12345".indexOf(event.key);
  if (number >= 0) {
    openTab(number);
  } else if (event.key === "/") {
    const first = byId("panel").querySelector("input:not([type=checkbox]), select");
    first?.closest("details")?.setAttribute("open", "");
    first?.focus();
  } else if (event.key === "?") {
    byId("keys").showModal();
  } else if (event.key === "t") {
    theme(1);
  } else if (event.key === "n" || event.key === "p") {
    byId("panel").querySelector(`[data-key="${event.key}"]:not(:disabled)`)?.click();
  } else {
    return;
  }
  event.preventDefault();
}

async function main() {
  theme(0);
  history.scrollRestoration = "manual"; // the browser would scroll the view that is being left
  byId("theme").addEventListener("click", () => theme(1));
  byId("help").addEventListener("click", () => byId("keys").showModal());
  byId("skip").addEventListener("click", (event) => {
    event.preventDefault();
    byId("panel").focus();
  });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => theme(0));
  document.addEventListener("keydown", keys);
  window.addEventListener("hashchange", show);
  try {
    stores = (await ask("api/stores")).stores;
  } catch (error) {
    byId("panel").replaceChildren(problem(error));
    return;
  }
  const picker = byId("store");
  picker.replaceChildren(...stores.map((s) => el("option", { value: s.id }, s.path)));
  picker.hidden = stores.length < 2;
  byId("title").classList.toggle("hidden", stores.length > 1);
  picker.addEventListener("change", () => {
    location.hash = addressOf(picker.value, tabOf(current?.view ?? "").replace("content", ""));
  });
  show();
  byId("refresh").addEventListener("click", show);
  setInterval(() => {
    showAge();
    tick();
  }, 1000);
  // A late verdict does not take the content away from somebody who is using it.
  for (const type of ["keydown", "pointerdown", "wheel"]) {
    document.addEventListener(type, () => { if (current) current.opening = false; });
  }
}
main();
