// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds posts and failed jobs in stores that are being written, through a proxy at /varve/.
//   node content.js BROWSER DIRECTORY VARVE
"use strict";
const assert = require("assert");
const { execSync } = require("child_process");
const { once } = require("events");
const fs = require("fs");
const http = require("http");
const path = require("path");
const { contrast, eventually, isAboutPlaywright, launch, settled } = require("./checks.js");
const { explore, servedQueue, workplace } = require("./live.js");
const [executablePath, directory, varve] = process.argv.slice(2);

const markup = "<img src=x><u>u</u>";
const formula = '=SUM(1,2) "élection"';
const looks = [[1280, "light"], [400, "dark"], ...(process.env.VARVE_ALL_SCREENSHOTS ? [[1280, "dark"], [400, "light"]] : [])];
const place = workplace(varve);
const downloads = `${place.cwd}/downloads`;

const did = (letter) => `did:plc:${letter.repeat(24)}`;
const collection = "app.bsky.feed.post";
const post = (who, rkey, text, parent) => ({ kind: "create", did: did(who), collection, rkey, rev: "3kaaaaaaaaaa2",
  record: { text, createdAt: new Date().toISOString(), reply: parent && {
    root: { uri: `at://${did("a")}/${collection}/root` }, parent: { uri: `at://${did(parent[0])}/${collection}/${parent[1]}` } } } });

// A video without text, and more replies than a thread loads at once.
function longThread() {
  const root = { uri: `at://${did("f")}/${collection}/clip` };
  const ref = { $link: "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku" };
  const video = { $type: "blob", ref, mimeType: "video/mp4", size: 1 };
  return [{ ...post("f", "clip"), record: { text: "", embed: { $type: "app.bsky.embed.video", video, alt: "A heron" } } },
    ...Array.from({ length: 1200 }, (_, i) => ({ ...post("g", `r${i}`),
      record: { text: ["A heron's neck", "A heron\u2019s legs"][i] ?? `Reply ${i}`, reply: { root, parent: root } } }))];
}

function makeArchive() {
  execSync(`python3 "${__dirname}/../oracle/make_jss.py" --out feed --events 600 --seed 1`, { cwd: place.cwd });
  place.run(["append", "feed"], [
    ...longThread(),
    { kind: "identity", did: did("a"), record: { handle: "ada.example.net" } },
    post("a", "root", "Who counts the votes?\nA long question, asked again and again. ".repeat(3)),
    post("b", "first", `ÉLECTION ${markup}`, ["a", "root"]),
    post("c", "second", formula, ["a", "root"]),
    post("a", "third", "Thanks.", ["b", "first"]),
    { kind: "account", did: did("c"), record: { active: false, status: "takendown" } },
    ...Array.from({ length: 70 }, (_, i) => post("d", `n${i}`, `News of the day, part ${i}`)),
    { ...post("e", "old", "Years ago"), kind: "create_resync" }]);
  place.run(["init", "--format", "jss", "moods"]);
  place.run(["append", "moods"], [{ ...post("a", "today", "calm"), collection: "org.example.status" }]);
}

// The log of the guide, after its first drop.
function makeOutbox() {
  place.python(`import varve
with varve.open_log("outbox") as log, varve.Consumer("outbox", "mailer") as mailer:
    log.append_batch([f"invoice {n} für Zoë".encode() for n in range(303)])
    mailer.read_batch(limit=120)
    mailer.commit()
    log.drop_consumed()`);
}

function makeEmbedded() {
  place.run(["init", "--format", "arena", "--bare", "log"]);
  place.run(["append", "log"], ["debit 5", "\0\x01", markup].map((text) => ({ payload: { $bytes: btoa(text).replaceAll("=", "") } })));
  makeOutbox();
  // struct Pantry { vector<string> shopping; map<string, uint64_t> stock; }, with the markup as a key.
  place.run(["init", "--format", "kladde", "pantry"]);
  place.run(["append", "pantry"], JSON.parse(fs.readFileSync(`${__dirname}/pantry.json`)));
}

let reportProgress;

async function makeQueue() {
  const endless = (args, report) => new Promise(() => { reportProgress = report; });
  const ask = await servedQueue(place, { "mail.send": () => ({ sent: true }), export: endless, report: () => {
    throw { type: "ValueError", message: `the printer is empty ${markup}`,
      traceback: `Traceback (most recent call last):\n  File "report.py", line 7, in report\n    print_page("${markup}")` };
  } });
  await ask("schedule", { declaration_id: "nightly", task: "backup", args: {}, cron: "0 3 * * *" });
  await ask("enqueue", { task: "export", args: {}, options: { timeout: 3600 } });
  const resize = await ask("enqueue", { task: "resize", args: {}, options: { queue: markup } });
  await ask("enqueue", { task: "publish", args: {}, options: { after: [resize.job_id] } });
  place.run(["job", "add", "jobs", "--worker", "report", "--max-attempts", "1", "--args",
    `{"month":7,"${markup}":9007199254740993}`]);
  return ask;
}

async function proxy(target) {
  const server = http.createServer((request, response) => {
    assert(request.url.startsWith("/varve/"), request.url);
    http.get(target + request.url.slice("/varve/".length), (answer) =>
      answer.pipe(response.writeHead(answer.statusCode, answer.headers)));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return `http://127.0.0.1:${server.address().port}/varve/`;
}

// Checks the view at each size, and resolves to its text.
async function look(page, name) {
  for (const [width, colorScheme] of looks) {
    await page.setViewportSize({ width, height: 900 });
    while (await page.getAttribute("html", "data-theme") !== colorScheme) await page.dispatchEvent("#theme", "click");
    await settled(page);
    await contrast(page);
    await page.screenshot({ path: path.join(directory, `content-${name}-${width}-${colorScheme}.png`) });
  }
  assert.strictEqual(await page.locator("img, u").count(), 0, "markup stays text");
  return page.textContent("#panel");
}

async function findPosts(page) {
  const find = async (words) => {
    const before = page.url();
    await page.fill('input[name="q"]', words);
    await page.keyboard.press("Enter");
    await page.waitForURL((url) => url.href !== before);
    await settled(page);
    return page.locator(".post .text").allTextContents();
  };
  for (const word of ["heron's", "heron\u2019s"]) {
    await find(word);
    assert.deepStrictEqual(await page.locator("mark").allTextContents(), ["heron\u2019s", "heron's"]);
  }
  for (const address of [`at://${did("a")}/${collection}/third`, `https://bsky.app/profile/${did("a")}/post/third`,
    " https://bsky.app/profile/ada.example.net/post/third?ref=share", "bsky.app/profile/unknown.example.net/post/third"]) {
    assert.deepStrictEqual(await find(address), ["Thanks."], address);
    assert.strictEqual((await page.textContent("#panel")).includes("any account"), address.includes("unknown"));
  }
  assert.deepStrictEqual(await find(`at://${did("b")}/${collection}/third`), []);

  await find(`at://${did("g")}/${collection}/r0`);
  await page.getByRole("link", { name: "Thread" }).click();
  await page.getByText("Show older").waitFor();
  await settled(page);
  assert.match(await page.locator(".post").first().textContent(), /Video: A heron/);
  assert.match(await page.textContent('.post[aria-current="true"]'), /neck/);
  assert.doesNotMatch(await page.textContent("#panel"), /not shown here|legs/);
  while (await page.getByText("Show older").isVisible()) {
    await page.getByText("Show older").click();
    await page.locator(".pager", { hasText: "in all" }).or(page.locator(".pager button:visible")).waitFor();
  }
  assert.strictEqual(await page.locator(".post").count(), 1201);
  await page.getByText("Newest posts").click();
}

async function useArchive(page) {
  const texts = () => page.locator(".post .text").allTextContents();
  const search = async (name, value) => {
    await page.fill(`input[name="${name}"]`, value);
    await page.keyboard.press("Enter");
    await page.waitForURL(new RegExp(`${name}=`));
  };
  assert.doesNotMatch(await look(page, "archive"), /ÉLECTION|Years ago/);
  assert.match(await page.textContent(".legend"), /posts \d+/);
  await page.getByText("Show older").click();
  await page.waitForFunction(() => document.querySelectorAll(".post").length > 100);
  await settled(page);

  // A thread opens at the clicked post, and Back returns to the same place in the same pages.
  const loaded = await texts(), reply = page.locator(".post", { hasText: "Thanks." });
  await page.setViewportSize({ width: 400, height: 300 });
  await reply.getByRole("link", { name: "Thread" }).scrollIntoViewIfNeeded();
  const scrolled = await page.evaluate("scrollY");
  await reply.getByRole("link", { name: "Thread" }).click();
  await page.waitForSelector(".thread");
  await settled(page);
  const { y, height } = await reply.boundingBox();
  assert(y >= 0 && y + height <= 300, `the clicked post is at ${y}`);
  await page.goBack();
  await page.waitForSelector(".list");
  await settled(page);
  assert.deepStrictEqual([await texts(), await page.evaluate("scrollY")], [loaded, scrolled]);

  await search("q", '"VOTES? a long"\u3000question');
  await settled(page);
  assert.deepStrictEqual((await page.locator("mark").allTextContents()).slice(0, 2), ["votes?\nA long", "question"]);
  await page.getByText("Clear").click();
  await settled(page);

  await search("q", "élection");
  await look(page, "search");
  assert.deepStrictEqual(await texts(), [formula, `ÉLECTION ${markup}`]);
  assert.deepStrictEqual(await page.locator(".post .chip").allTextContents(), ["hidden: takendown"]);
  await page.getByText("Download CSV").click();
  const read = "import csv, json; print(json.dumps(list(csv.DictReader(open(0, encoding='utf-8-sig')))))";
  await eventually(() => { // Firefox does not report a download
    const [file] = fs.globSync(`${downloads}/*`);
    const rows = JSON.parse(execSync(`python3 -c "${read}"`, { input: fs.readFileSync(file) }));
    assert.deepStrictEqual(rows.map((row) => [row.text, row.hidden]), [[`'${formula}`, "true"], [`ÉLECTION ${markup}`, "false"]]);
  });

  await page.getByRole("link", { name: "Thread" }).last().click();
  assert.match(await look(page, "thread"), /@ada\.example\.net.*Who counts.*ÉLECTION.*Thanks.*SUM.*4 posts in all/s);
  await page.getByText("Newest posts").click();
  await search("account", "@Ada.example.net");
  await settled(page);
  assert.deepStrictEqual((await texts()).map((text) => text.slice(0, 3)), ["Tha", "Who"]);
  await page.getByText("Clear").click();
  await settled(page);
  await page.getByRole("link", { name: "likes", exact: true }).click();
  assert.match(await look(page, "likes"), /subject_uri.*at:\/\/did/);
}

async function useQueue(page) {
  await page.waitForSelector(".tile.discarded");
  const dashboard = await look(page, "queue");
  assert.match(dashboard, /\d (s|min)oldest waiting.*nightly0 3 \* \* \*.*03:00:00 UTC/);
  assert.doesNotMatch(dashboard, /No job server/);
  await page.click(".tile.discarded");
  await look(page, "discarded");
  await page.getByRole("link", { name: "report" }).click();
  const text = await look(page, "job");
  for (const part of [`ValueError: the printer is empty ${markup}`, `print_page("${markup}")`, '"month": 7',
    `"${markup}": 9007199254740993`]) assert(text.includes(part), `${part} in ${text}`);
  place.run((await page.textContent(".command")).split(" ").slice(1));
  await page.locator(".run").nth(1).waitFor(); // the page shows the second attempt by itself
  for (const words of ["PRINTER is", '"month":7', '"month": 7']) {
    await page.getByText(/^(All jobs|Clear)$/).click();
    await page.fill('input[name="q"]', words);
    await page.keyboard.press("Enter");
    await page.waitForURL(/q=/);
    await settled(page);
    assert.deepStrictEqual(await page.locator(".jobs tbody a").allTextContents(), ["report"]);
  }
  await page.getByText("Clear").click();
  await page.click(".tile.completed");
  await settled(page);
  await page.getByRole("link", { name: "mail.send" }).first().click();
  await page.getByText('"sent"').waitFor();
  assert.match(await page.textContent(".facts"), /attempt1 of 1.*completed\d{4}-/);
}

async function useWorkers(page) {
  await page.getByText("All jobs").click();
  await page.locator(".workers tbody tr").waitFor();
  assert.match(await page.textContent(".workers tbody"), /^browserexecuting\d of 8export for \d+ (s|min).*allexport, mail.send, report$/);
  const notice = await page.textContent(".unserved");
  assert(notice.includes(`1 job of resize in the queue ${markup}`) && notice.startsWith("No worker takes"), notice);
  await page.click(".unserved a");
  await page.waitForURL(/task=resize/);
  await settled(page);
  assert.deepStrictEqual(await page.locator(".jobs tbody a").allTextContents(), ["resize"]);
  await reportProgress({ done: 1500, total: 4000, message: markup });
  await page.click(".tile.executing");
  await page.locator(".jobs .job-progress", { hasText: `1,500 of 4,000: ${markup}` }).waitFor();
  await page.getByRole("link", { name: "export", exact: true }).click();
  await page.locator(".facts progress[max='4000'][value='1500']").waitFor();
  await look(page, "progress");
  await reportProgress({ done: 1 / 3 });
  await page.locator(".facts .job-progress", { hasText: /^0.33$/ }).waitFor();
}

async function useDependent(page) {
  await page.getByText("All jobs").click();
  await page.click(".tile.scheduled");
  await settled(page);
  await page.getByRole("link", { name: "publish", exact: true }).click();
  assert.match(await look(page, "dependent"), /after[0-9a-f]{32}, available/);
  await page.locator(".facts a:has(code)").click();
  await page.getByRole("heading", { name: "resize" }).waitFor();
}

async function useOutbox(page) {
  const listed = () => page.locator(".grid.log :is(a, code)").allTextContents();
  const opened = async (number) => {
    await page.getByRole("heading", { name: `Record ${number}` }).waitFor();
    await page.locator(".payload", { hasText: `invoice ${number} für Zoë` }).waitFor();
  };
  await page.waitForSelector(".grid.consumers");
  assert.match(await look(page, "outbox"), /mailer120183/);
  assert.deepStrictEqual((await listed()).slice(0, 2), ["302", "invoice 302 für Zoë"]);
  await page.fill('input[name="to"]', "121");
  await page.keyboard.press("Enter");
  await page.getByText("Records up to 121").waitFor();
  assert.deepStrictEqual(await listed(), ["121", "invoice 121 für Zoë", "120", "invoice 120 für Zoë"]);
  await page.click(".grid.consumers a");
  await opened(120);
  await page.getByText("Next record").click();
  await opened(121);
  await look(page, "outbox-record");
  await page.getByText("Previous record").click();
  await opened(120);
  await page.click("#tab-records");
  await page.waitForSelector("table.rows");
  assert.match(await look(page, "outbox-records"), /numbertextframe.*120invoice 120 für Zoë0/);
  await page.locator("table.rows tbody tr").nth(2).click();
  await opened(122);
}

async function main() {
  makeArchive();
  makeEmbedded();
  const ask = await makeQueue();
  let written = 0;
  const write = () => {
    place.run(["append", "feed"], [{ ...post("d", `w${written++}`), collection: "org.example.tick" }]);
    ask("enqueue", { task: "mail.send", args: { to: `user${written}@example.net` } });
    setTimeout(write, 300);
  };
  write();
  const url = await proxy(await explore(place, "feed", "jobs", "pantry", "log", "outbox", "moods"));
  const browser = await launch(executablePath, downloads);
  const page = await browser.newPage({ reducedMotion: "reduce" });
  page.on("console", (message) => assert.fail(message.text()));
  page.on("pageerror", (error) => assert(isAboutPlaywright(error), error));
  page.on("request", (request) => assert(request.url().startsWith(url), request.url()));
  await page.goto(url);
  await findPosts(page);
  await useArchive(page);
  await page.selectOption("#store", "jobs");
  await useQueue(page);
  await useWorkers(page);
  await useDependent(page);
  await page.selectOption("#store", "pantry");
  assert((await look(page, "document")).includes(`${markup}: 18446744073709551615`));
  await page.selectOption("#store", "outbox");
  await useOutbox(page);
  await page.goto(url);
  await page.selectOption("#store", "log");
  await look(page, "log");
  assert.deepStrictEqual(await page.locator(".grid :is(a, code)").allTextContents(), ["2", markup, "1", "hex 00 01", "0", "debit 5"]);
  await page.getByRole("link", { name: "1", exact: true }).click();
  assert.match(await page.textContent("pre.json"), /"AAE"/);
  await page.goto(url);
  await page.selectOption("#store", "moods");
  await page.getByText("no records for the tables below").getByRole("link", { name: "org.example.status" }).click();
  await page.locator("table.rows", { hasText: "calm" }).waitFor();
  await browser.close();
  console.log(`posts and jobs were found during ${written} writes to each store`);
}
setTimeout(() => assert.fail("the test hangs"), 600e3);
main().then(() => process.exit(0));
