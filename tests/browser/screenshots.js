// SPDX-License-Identifier: MIT OR Apache-2.0
// The manual's pictures of an archive, of a queue after a minute of work, and of damage.
//   node screenshots.js CHROMIUM VARVE SAMPLES DOCS
"use strict";
const fs = require("fs");
const { setTimeout: sleep } = require("timers/promises");
const { chromium } = require("playwright-core");
const { settled } = require("./checks.js");
const { servedQueue, workplace } = require("./live.js");
const [executablePath, varve, samples, docs] = process.argv.slice(2);

async function work(place) {
  const task = (type, message) => async ({ fails }) => {
    await sleep(150);
    if (fails) throw { type, message };
  };
  const ask = await servedQueue(place, { "mail.send": task("SMTPRecipientsRefused", "550 mailbox unavailable"),
    "webhook.deliver": task("TimeoutError", "hooks.example.net did not answer in 10 s"),
    "image.resize": task("ValueError", "the image has no pixels"), "report.build": () => sleep(600e3) });
  await ask("schedule", { declaration_id: "nightly", task: "report.build", args: {}, cron: "0 3 * * *" });
  const add = (name, queue, fails, options) => ask("enqueue", { task: name, args: { fails }, options: { queue, retries: 0, ...options } });
  place.run(["job", "policy", "jobs", "reports", "--concurrency", "2"]);
  for (let i = 0; i < 280; ++i) {
    await add("mail.send", "mail", i % 41 === 7, i % 20 ? {} : { delay: 3600 });
    await add("image.resize", "default", i === 60);
    await add("webhook.deliver", "default", i > 262, { retries: 9 });
    if (i % 40 === 0) await add("report.build", "reports", false, { timeout: 600 });
    await sleep(170 + 70 * Math.sin(i / 25));
  }
}

async function main() {
  const place = workplace(varve);
  for (const name of ["archive", "damaged"]) fs.cpSync(`${samples}/${name}`, `${place.cwd}/${name}`, { recursive: true });
  const browser = await chromium.launch({ executablePath, args: ["--no-sandbox", "--disable-lcd-text"] });
  await work(place);
  const [url] = /http\S+/.exec(await place.start("serve", "--listen", "127.0.0.1:0", "archive", "jobs", "damaged"));
  for (const [file, address, height] of [["explorer-queue", "jobs", 750], ["explorer-archive", "archive", 699],
    ["explorer", "damaged/map?file=seg_0000000001.jss", 420]]) {
    const page = await browser.newPage({ viewport: { width: 1200, height } });
    await page.goto(`${url}#/${address}`);
    await page.waitForSelector("#verdict:is(.clean, .damaged)");
    await settled(page);
    await page.screenshot({ path: `${docs}/${file}.png` });
  }
  await browser.close();
}
main().then(() => process.exit(0));
