// SPDX-License-Identifier: MIT OR Apache-2.0
// Asking the server. An answer that is not ready is asked for again; a view that is left gives up.
import { byId } from "./explorer-dom.js";
import { parseJson } from "./explorer-parse.js";

const wait = (ms, signal) => new Promise((resolve, reject) => {
  const timer = setTimeout(resolve, ms);
  signal?.addEventListener("abort", () => {
    clearTimeout(timer);
    reject(signal.reason);
  }, { once: true });
});

const titles = { 400: "Invalid request. ", 404: "Not found. ",
  422: "The store cannot be read. ", 500: "Server error. ", 503: "The server is busy. " };

let busy = 0;
function count(step) {
  busy += step;
  byId("progress").hidden = busy === 0;
}

// The document under a path, with `asOf`, the time in milliseconds at which the store was so.
// Throws { title, message, status } where there is none.
export async function ask(path, parameters = {}, { signal, method = "GET" } = {}) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    for (const one of Array.isArray(value) ? value : [value]) {
      if (one !== undefined && one !== null && one !== "") query.append(name, one);
      else if (one === "" && name === "file") query.append(name, "");
    }
  }
  // Every retry must be the same query, also for a relative time such as "1h ago".
  if (!query.has("now") && (query.has("since") || query.has("until"))) query.set("now", Date.now() * 1000);
  const url = path + (query.size ? `?${query}` : "");
  let shown = false;
  const slow = setTimeout(() => { shown = true; count(1); }, 150);
  try {
    for (let again = 40; ; again = Math.min(400, again * 1.5)) {
      let response;
      try {
        response = await fetch(url, { method, signal, headers: { Accept: "application/json" } });
      } catch (error) {
        if (signal?.aborted) throw signal.reason;
        throw { title: "The server is not responding. ", message: "Is varve serve still running?" };
      }
      if (!response.headers.get("Content-Type")?.includes("json")) {
        throw { title: "The server is not responding. ", message: `The status is ${response.status}.` };
      }
      const json = parseJson(await response.text());
      if (response.status === 200) return { ...json, asOf: Date.now() - 1000 * response.headers.get("Age") };
      if (response.status !== 202) {
        throw { title: titles[response.status], message: json.message, status: response.status,
          code: json.code, reason: json.reason };
      }
      if (json.check?.needs_asking) {
        throw { title: "The store has not been checked. ", message: "Large stores are checked only on request. " +
          "Select “Check every byte” on the overview." };
      }
      await wait(again, signal);
    }
  } finally {
    clearTimeout(slow);
    if (shown) count(-1);
  }
}

export const apiOf = (store) => ({
  path: store.path,
  format: store.format,
  id: store.id,
  ask: (what, parameters, options) =>
    ask(`api/${encodeURIComponent(store.id)}/${what}`, parameters, options),
});
