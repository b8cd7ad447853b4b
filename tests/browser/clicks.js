// SPDX-License-Identifier: MIT OR Apache-2.0
// How long clicks in the explorer take in a browser: from the click until the view has been drawn.
//   node clicks.js BROWSER URL
// The server behind URL has one jss archive, large enough to say something. Places are drawn by chance.
"use strict";
const { launch } = require("./checks.js");
const [executablePath, url] = process.argv.slice(2);
const clicks = 30;

// Runs in the page: goes to an address and resolves once an element that fits `ready` is new and drawn.
const drawn = ([hash, ready]) => new Promise((resolve) => {
  const begin = performance.now();
  const old = document.querySelector(ready);
  const observer = new MutationObserver(() => {
    const now = document.querySelector(ready);
    if (!now || now === old) return;
    observer.disconnect();
    requestAnimationFrame(() => setTimeout(() => resolve(performance.now() - begin)));
  });
  observer.observe(document.body, { childList: true, subtree: true });
  location.hash = hash;
});

async function main() {
  const browser = await launch(executablePath);
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.goto(url);
  // The check of the whole archive takes a core, and is over once there is a verdict.
  await page.waitForFunction(() => /clean|damaged/.test(document.querySelector("#verdict").textContent),
    null, { timeout: 600000 });
  await page.waitForTimeout(1000);
  const api = async (path) => (await page.request.get(new URL(path, url).href)).json();
  const { id } = (await api("/api/stores")).stores[0];
  const { store } = await api(`/api/${id}/overview`);
  const { files } = await api(`/api/${id}/map`);
  const below = (n) => Math.floor(Math.random() * Number(n));
  const seq = () => 1 + below(store.info.records);
  const some = () => files[below(files.length)];
  const rows = "table.rows tbody tr";
  const kinds = [
    ["page behind a seq", () => `records?after=${seq()}`, rows],
    ["page before a seq", () => `records?before=${seq()}`, rows],
    ["next page", (i) => `records?after=${i * 100}`, rows],
    ["one record", () => `record?key=${seq()}`, "#panel h2"],
    ["map of all files, of one", (i) => (i % 2 ? "map" : `map?file=${some().name}`), "#panel canvas, a.file"],
    ["findings, overview", (i) => (i % 2 ? "findings" : "overview"), "#panel h2"],
    ["bytes", () => { const f = some(); return `explain?file=${f.name}&offset=${below(f.bytes)}`; }, "#panel table"],
  ];
  for (const [name, place, ready] of kinds) {
    const times = [];
    for (let i = 0; i < clicks; ++i) {
      times.push(await page.evaluate(drawn, [`#/${id}/${place(i)}`, ready]));
      await page.waitForTimeout(120);
    }
    times.sort((a, b) => a - b);
    console.log(`${name}: median ${times[clicks / 2].toFixed(0)} ms, slowest ${times[clicks - 1].toFixed(0)} ms`);
  }
  await browser.close();
}

main().catch((error) => { console.error(error); process.exit(1); });
