// SPDX-License-Identifier: MIT OR Apache-2.0
// What must be true of every view of the explorer.
"use strict";
const assert = require("assert");
const { setTimeout: sleep } = require("timers/promises");
const { chromium } = require("playwright-core");

const patienceMs = 60e3;

// Playwright drives a stock Firefox through WebDriver BiDi. Its later releases send a command that Firefox ESR 153 lacks.
const launch = (executablePath, downloadsPath) => (executablePath.includes("firefox")
  ? require("playwright-esr").firefox.launch({ executablePath, downloadsPath, channel: "moz-firefox" })
  : chromium.launch({ executablePath, downloadsPath }));

// Before a screenshot in Firefox, Playwright adds the style `body {}`, which the page's policy blocks.
const isAboutPlaywright = (error) => error.message.includes("sha256-YjaKGiklmzC6wjXA513HAMmzus8VE61XCOT+SmwNZWA=");

// Repeats `check` until it stops throwing.
async function eventually(check) {
  for (const end = Date.now() + patienceMs; ; await sleep(100)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > end) throw error;
    }
  }
}

// A page that fails the test at an error of its scripts. `open(address)` resolves to the text of that view.
async function explorerAt(browser, url) {
  const page = await browser.newPage();
  page.setDefaultTimeout(patienceMs);
  page.on("pageerror", assert.fail);
  const open = async (address) => {
    if (page.url() === `${url}#/${address}`) await page.reload();
    else await page.goto(`${url}#/${address}`);
    await settled(page);
    return page.textContent("#panel");
  };
  return { page, open };
}

// Waits until the view of the current address is complete.
async function settled(page) {
  await page.waitForFunction(() => document.querySelector("#progress").hidden &&
    document.querySelector("#panel > *") && !/…$/.test(document.querySelector("#panel").textContent.trim()) &&
    document.querySelector("#panel:not([aria-busy])")?.dataset.address === location.hash);
  const width = await page.evaluate("document.documentElement.scrollWidth");
  assert(width <= page.viewportSize().width, `${page.url()}: ${width} pixels wide`);
}

// Colours of texts against what is behind them: at least 4.5 to 1 (WCAG AA).
async function contrast(page) {
  const poor = await page.evaluate(() => {
    const parse = (c) => {
      const [r, g, b, a = 1] = c.match(/[\d.]+/g).map(Number);
      return { r, g, b, a };
    };
    const light = ({ r, g, b }) => {
      const f = (v) => (v / 255 <= 0.03928 ? v / 255 / 12.92 : ((v / 255 + 0.055) / 1.055) ** 2.4);
      return 0.2126 * f(r) + 0.7152 * f(g) + 0.0722 * f(b);
    };
    const behind = (e) => {
      for (; e; e = e.parentElement) {
        const c = parse(getComputedStyle(e).backgroundColor);
        if (c.a === 1) return c;
      }
      return { r: 255, g: 255, b: 255 };
    };
    const out = [];
    for (const e of document.querySelectorAll("body *")) {
      const own = [...e.childNodes].some((n) => n.nodeType === 3 && n.textContent.trim());
      if (!own || !e.checkVisibility() || e.closest(":disabled, .hidden, .skip")) continue;
      const a = light(parse(getComputedStyle(e).color)), b = light(behind(e));
      const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
      if (ratio < 4.5) out.push(`${ratio.toFixed(2)} ${e.tagName}.${e.className} ${e.textContent.slice(0, 30)}`);
    }
    return out;
  });
  assert.deepStrictEqual(poor, [], page.url());
}

module.exports = { launch, isAboutPlaywright, eventually, explorerAt, settled, contrast };
