// SPDX-License-Identifier: MIT OR Apache-2.0
// Brings jobs into every state, with a worker on this machine and with one behind TLS, and compares each job's page
// with `varve job show`.
//   node jobs.js BROWSER VARVE
"use strict";
const assert = require("assert");
const { once } = require("events");
const fs = require("fs");
const net = require("net");
const tls = require("tls");
const { eventually, explorerAt, launch, settled } = require("./checks.js");
const { explore, workplace } = require("./live.js");
const [executablePath, varve] = process.argv.slice(2);

const compact = (json) => json.replace(/\s/g, "");

function printedStory(text) {
  const [, state, attempt] = /^\w+ {2}(\w+), attempt (.*)/.exec(text);
  const story = { state, attempt, facts: [], runs: [] };
  for (const line of text.split("\n").slice(1)) {
    const [, name, value] = /^ {2}([a-z]+) +(.*)/.exec(line) ?? /^() +([0-9a-f]{32}, .*)/.exec(line) ?? [];
    const fact = value?.replace(/(\d)T(\d\d:\d\d:\d\d)Z/, "$1 $2 UTC").replaceAll("`", "");
    if (name === "attempt") story.runs.push(`Attempt ${fact}`);
    else if (name === "args" || name === "result") story[name] = compact(value);
    else if (name === "worker" || name === "error") story[name] = value;
    else if (name !== undefined) story.facts.push([name, fact]);
  }
  return story;
}

const drawnStory = (page) => page.evaluate(() => {
  const all = (selector) => [...document.querySelectorAll(selector)];
  const card = (title) => all(".card").find((one) => one.firstChild.textContent === title)?.lastChild.textContent.replace(/\s/g, "");
  const [, [, task], [, queue], [, attempt], ...facts] = all(".facts dt").map((name) =>
    [name.textContent, name.nextSibling.textContent.replace(/ UTC \(.*?\)/, " UTC")]);
  return JSON.parse(JSON.stringify({ state: all(".head .chip")[0].textContent, attempt, facts,
    runs: all(".run").map((run) => run.textContent), worker: `${task} in the queue ${queue}`,
    args: card("Arguments"), result: card("Result"), error: all("p.failure")[0]?.textContent }));
});

// Stands in for the nginx of docs/guide/queue.md. Resolves to its address.
async function tlsProxy(place) {
  place.python(`import pathlib, sys; sys.path.append("${__dirname}/../queue"); import proxy
proxy.create_certificates(pathlib.Path(), "127.0.0.1")`);
  const [key, cert, ca] = ["server.key", "server.pem", "ca.pem"].map((name) => fs.readFileSync(`${place.cwd}/${name}`));
  const server = tls.createServer({ key, cert, ca, requestCert: true }, (client) => {
    const socket = net.connect(`${place.cwd}/socket`).on("error", () => client.destroy());
    client.on("error", () => socket.destroy()).pipe(socket).pipe(client);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return `tls://127.0.0.1:${server.address().port}`;
}

class Shop {
  place = workplace(varve);
  ids = [];

  async start(browser, isRemote) {
    const { place } = this;
    place.run(["init", "--format", "tay", "--format-version", "2", "jobs"]);
    this.server = place.background(varve, ["job", "serve", "jobs", "--socket", `${place.cwd}/socket`]);
    await once(this.server.stdout, "data");
    this.worker = place.background("python3", ["-m", "varve.tasks", "shop", "--no-server"],
      isRemote ? { JOBS_URL: await tlsProxy(place) } : {});
    Object.assign(this, await explorerAt(browser, await explore(place, "jobs")));
  }

  async stop() {
    for (const child of [this.worker, this.server]) {
      child.kill("SIGKILL");
      await once(child, "exit");
    }
  }

  job(action, ...words) {
    return this.place.run(["job", action, "jobs", ...words]).trim();
  }

  // Without the breaks of long lines.
  show(id) {
    return this.job("show", id).replace(/\n {8,}(?! |[0-9a-f]{32}, )/g, " ");
  }

  // Each call is Python, and `last` is the handle of the one before it.
  enqueue(...calls) {
    const ids = this.place.python(`from shop import *\n${calls.map((call) => `last = ${call}; print(last.id)`).join("\n")}`)
      .trim().split("\n");
    this.ids.push(...ids);
    return ids;
  }

  release(id) {
    fs.writeFileSync(`${this.place.cwd}/${id}`, "");
  }

  // Waits until `job show` matches, and then until the page says the same. Resolves to that story.
  async agrees(id, pattern) {
    await eventually(() => assert.match(this.show(id), pattern));
    await this.open(`jobs/job?id=${id}`);
    return eventually(async () => {
      const story = await drawnStory(this.page);
      assert.deepStrictEqual(story, printedStory(this.show(id)));
      return story;
    });
  }

  offersRetry() {
    return this.page.getByText("Retry it").isVisible();
  }
}

async function waitingJobs(shop) {
  const [done, later, unserved, cancelled] = shop.enqueue('echo.enqueue(**{"order": 42, "price": 2.0, "10": 1, "9": 2})',
    "echo.using(delay=3600, expires=60, lock='printer').enqueue()", "echo.using(queue='paused').enqueue()", "echo.using(delay=3600).enqueue()");
  const story = await shop.agrees(done, /completed, attempt 1 of 3/);
  assert.deepStrictEqual([story.args, story.result], ['{"10":1,"9":2,"order":42,"price":2.0}', "2.0"]);
  await shop.agrees(later, /scheduled.*expires.*lock +printer/s);
  await shop.agrees(unserved, /available/);
  shop.job("cancel", cancelled);
  await shop.agrees(cancelled, /cancelled/);

  await shop.open(`jobs/content?${new URLSearchParams({ q: '"order": 42,' })}`);
  assert.deepStrictEqual(await shop.page.locator(".jobs code").allTextContents(), [story.args]);
  const mistyped = done.slice(1);
  const refusal = `'${mistyped}' is not a job's id`;
  assert((await shop.open(`jobs/job?id=${mistyped}`)).includes(refusal));
  assert(shop.place.attempt("job", "show", "jobs", mistyped).stderr.includes(refusal));
  assert.match(await shop.open(`jobs/job?id=${"7".repeat(32)}`), /The store has no job 7{32}/);
}

async function forfeitedAttempts(shop) {
  const [gaveUp, expired] = shop.enqueue("give_up.enqueue()", "echo.using(queue='expiring', expires=0.1).enqueue()");
  assert.strictEqual((await shop.agrees(gaveUp, /discarded, attempt 1 of 3/)).runs.length, 1);
  assert(await shop.offersRetry());
  shop.job("retry", gaveUp);
  const { runs } = await shop.agrees(gaveUp, /discarded.*runs +2/s);
  assert.deepStrictEqual(runs.map((run) => run.endsWith("card declined")), [true, true]);

  assert.deepStrictEqual((await shop.agrees(expired, /discarded, attempt 0 of 3/)).runs, []);
  shop.job("retry", expired);
  assert.deepStrictEqual((await shop.agrees(expired, /available/)).runs, []);
  shop.job("resume", "expiring");
  assert.deepStrictEqual((await shop.agrees(expired, /completed, attempt 1 of 3/)).runs, []);
  assert.doesNotMatch(await shop.page.textContent("#panel"), /returned an error/);
}

async function postponedAndFailedJobs(shop) {
  const { page } = shop;
  const [postponed, failed] = shop.enqueue("postpone.enqueue()", "fail.enqueue()");
  assert.strictEqual((await shop.agrees(postponed, /retryable.*\n {2}postponed/s)).error, undefined);
  assert.deepStrictEqual(await page.locator(".head .chip").allTextContents(), ["retryable", "postponed"]);
  await shop.agrees(failed, /retryable, attempt 1 of 3.*printer is empty/s);
  assert(await shop.offersRetry());
  await eventually(async () => {
    assert.doesNotMatch(await shop.open("jobs/content"), /interrupted/);
    assert.deepStrictEqual((await page.locator(".error-group b").allTextContents()).sort(), ["shop.fail", "shop.give_up"]);
  });
  for (const id of [postponed, failed]) {
    shop.release(id);
    shop.job("retry", id);
  }
  await shop.agrees(postponed, /completed.*runs +2/s);
  assert.doesNotMatch(await page.textContent("#panel"), /interrupted|postponed|rror/);
  assert.match((await shop.agrees(failed, /completed, attempt 2 of 3/)).runs[0], /: completed$/);
  assert.match(await page.textContent("#panel"), /Earlier error/);
}

async function hangingJobs(shop) {
  const { page } = shop;
  const [hung, lockedOut] = shop.enqueue("hang.using(lock='door').enqueue()", "echo.using(lock='door').enqueue()");
  await shop.agrees(lockedOut, new RegExp(`door, held by ${hung}`));
  assert.match((await shop.agrees(hung, /executing/)).runs[0], /: running$/);
  const clock = page.locator('dt:text-is("started") + dd time');
  const age = await clock.textContent();
  await eventually(async () => assert.notStrictEqual(await clock.textContent(), age));
  shop.release(hung);
  await page.locator(".head .chip.completed").waitFor();

  const [overdue, dependent] = shop.enqueue("hang.using(timeout=0.2).enqueue()", "echo.using(after=last).enqueue()");
  await shop.agrees(overdue, /function +running on .* since .*blocks the retry/);
  assert(!await shop.offersRetry());
  await shop.agrees(dependent, new RegExp(`after +${overdue}`));
  await shop.open("jobs/content");
  const named = page.locator(".workers .worker-run.failure");
  assert.match(await named.textContent(), /^shop\.hang for \d+ (s|min): .* blocks the retry$/);
  assert((await named.getByRole("link").getAttribute("href")).endsWith(overdue));
  shop.job("cancel", overdue);
  await shop.agrees(overdue, /cancelled.*function +running/s);
  await shop.agrees(dependent, /ended, but its function still runs|cancelled/);
  shop.release(overdue);
  await shop.agrees(dependent, /discarded, attempt 0 of 3/);
}

async function dependentJobs(shop) {
  const [first, waiting] = shop.enqueue("echo.using(delay=3600).enqueue()", "echo.using(after=last).enqueue()");
  await shop.agrees(waiting, new RegExp(`scheduled.*after +${first}, scheduled`, "s"));
  const always = shop.job("add", "--worker", "shop.echo", "--after", first, "--after", waiting, "--always");
  await shop.agrees(always, new RegExp(`${first}.*${waiting}.*always|${waiting}.*${first}.*always`, "s"));
  const [failed, stopped] = shop.enqueue("give_up.enqueue()", "echo.using(after=last).enqueue()");
  assert.deepStrictEqual((await shop.agrees(stopped, new RegExp(`discarded, attempt 0 of 3.*${failed}, discarded`, "s"))).runs, []);
  assert(!await shop.offersRetry());
  await shop.page.locator(".facts a:has(code)").click();
  await shop.page.getByRole("heading", { name: "shop.give_up" }).waitFor();
  await settled(shop.page);
}

// The same jobs from a replay of the log, and then as a restore has held them.
async function unservedJobs(shop) {
  await shop.stop();
  for (const id of shop.ids) await shop.agrees(id, /attempt/);
  shop.place.run(["backup", "jobs", "-o", "backup"]);
  fs.rmSync(`${shop.place.cwd}/jobs`, { recursive: true });
  shop.place.attempt("repair", "jobs", "--restore", "backup", "--yes");
  const [held] = /[0-9a-f]{32}/.exec(shop.job("list", "--held"));
  await shop.agrees(held, /held +by a salvage/);
}

async function main() {
  const browser = await launch(executablePath);
  for (const isRemote of [false, true]) {
    const shop = new Shop();
    await shop.start(browser, isRemote);
    for (const queue of ["paused", "expiring"]) shop.job("pause", queue);
    for (const part of [waitingJobs, forfeitedAttempts, postponedAndFailedJobs, hangingJobs, dependentJobs]) await part(shop);
    await (isRemote ? shop.stop() : unservedJobs(shop));
    await shop.page.close();
    console.log(`the pages of ${shop.ids.length} jobs of a ${isRemote ? "remote" : "local"} worker agree with job show`);
  }
  await browser.close();
}
main().then(() => process.exit(0));
