// SPDX-License-Identifier: MIT OR Apache-2.0
// The page stays true while stores change under it: through deletions, a running feed, damage and repairs. Also links
// that name nothing, side files, and a large document.
//   node changes.js BROWSER VARVE
"use strict";
const assert = require("assert");
const fs = require("fs");
const { eventually, explorerAt, launch, settled } = require("./checks.js");
const { explore, workplace } = require("./live.js");
const [executablePath, varve] = process.argv.slice(2);

const place = workplace(varve);
const pathOf = (name) => `${place.cwd}/${name}`;
const did = `did:plc:${"a".repeat(24)}`;
const collection = "app.bsky.feed.post";
const uriOf = (rkey) => `at://${did}/${collection}/${rkey}`;
const event = (kind, rkey, text, root) => ({ kind, did, collection, rkey, rev: "3kaaaaaaaaaa2",
  record: text && { $type: collection, text, createdAt: "2026-07-01T00:00:00Z",
    reply: root && { root: { uri: uriOf(root) }, parent: { uri: uriOf(root) } } } });

function flipBit(name, offset) {
  const bytes = fs.readFileSync(pathOf(name));
  bytes[offset] ^= 8;
  fs.writeFileSync(pathOf(name), bytes);
}

// The second segment of each has the deletion of a post of the first.
function makeArchive(name) {
  place.run(["init", "--format", "jss", name]);
  const handle = { kind: "identity", did, record: { handle: "ada.example.net" } };
  for (const events of [[handle, event("create", "regret", "Regretted"), event("create", "kept", "Kept")],
    [event("delete", "regret")], [event("create", "last", "Last")]]) {
    place.run(["append", name], events);
    place.run(["seal", name]);
  }
}

// The pantry of content.js, with 200,000 empty strings at the top of its shopping list.
function makeLargeDocument() {
  const records = JSON.parse(fs.readFileSync(`${__dirname}/pantry.json`));
  const pointers = Buffer.concat([Buffer.alloc(4 * 200_000), Buffer.from(records[2].bytes.$bytes, "base64")]);
  records[2].bytes.$bytes = pointers.toString("base64").replaceAll("=", "");
  place.run(["init", "--format", "kladde", "pantry"]);
  place.run(["append", "pantry"], records);
}

function makeStores() {
  makeLargeDocument();
  makeArchive("source");
  makeArchive("broken");
  flipBit("broken/seg_0000000001.jss", 280);
  place.python(`import varve
with varve.open_log("outbox") as log:
    log.append_batch([b"invoice %d" % n for n in range(30)])
    log.drop_before(20)`);
  place.run(["init", "--format", "tay", "--format-version", "2", "torn"]);
  place.run(["job", "add", "torn", "--worker", "mail"]);
  fs.appendFileSync(fs.globSync(pathOf("torn/epochs/*/segments/*")).sort().at(-1), "TAY");
}

async function deletedPosts({ page, open }, store) {
  const write = (...events) => place.run(["append", "source"], events);
  const root = `root-${store}`;
  write(event("create", root, "First draft"), event("create", `reply-${store}`, "A reply", root));
  const thread = `${store}/content?${new URLSearchParams({ thread: uriOf(root) })}`;
  await eventually(async () => assert.match(await open(thread), /First draft.*A reply/));
  await page.getByRole("link", { name: "Record", exact: true }).first().click();
  await page.waitForSelector("pre.json");
  await settled(page);
  assert.doesNotMatch(await page.textContent("#panel"), /deleted|later version/);
  const record = page.url().split("#/")[1];

  write(event("update", root, "Second draft"));
  await eventually(async () => assert.match(await open(record), /This record has a later version/));
  write(event("delete", root));
  await eventually(async () => assert.match(await open(record), /This record was deleted/));
  await page.getByRole("link", { name: "The deletion" }).click();
  await page.locator("pre.json", { hasText: '"kind": "delete"' }).waitFor();
  assert.match(await open(thread), /The thread's first post was deleted.*A reply/);
  assert.match(await open(`${store}/content?${new URLSearchParams({ q: uriOf(root) })}`), /This post was deleted(?!.*No posts match)/);
  assert.doesNotMatch(await open(`${store}/content`), /draft|Regretted|Do not publish/);
}

async function pastedProfiles({ page, open }) {
  for (const link of ["https://bsky.app/profile/ada.example.net", `https://bsky.app/profile/${did}?ref=x`, `at://${did}`]) {
    for (const field of ["q", "account"]) {
      await open(`broken/content?${new URLSearchParams({ [field]: link })}`);
      assert((await page.locator(".post .text").allTextContents()).includes("Kept"), `${field}=${link}`);
    }
  }
}

async function findingLinks({ page, open }, store) {
  await open(`${store}/findings`);
  const links = await page.locator(".finding a").evaluateAll((all) => all.map((link) => link.hash.slice(2)));
  for (const link of links) assert.doesNotMatch(await open(link), /Invalid request|has no file|No unit contains/, link);
  return links;
}

// `explain` prints a side file, and neither it nor the page calls the store damaged.
async function sideFile(explorer, store, file, content) {
  const printed = place.attempt("explain", store, `${file}@0`);
  assert.strictEqual(printed.status, 0, printed.stdout + printed.stderr);
  assert.match(printed.stdout, content);
  assert.deepStrictEqual((await findingLinks(explorer, store)).filter((link) => link.includes(file.split("/").at(-1))), []);
  const drawn = await explorer.open(`${store}/bytes?${new URLSearchParams({ file, offset: 0 })}`);
  assert.match(drawn, /side file/);
  assert.doesNotMatch(drawn, /damaged|WRONG/);
}

async function repair(browser, url, explorer) {
  assert((await findingLinks(explorer, "broken")).length > 0);
  const views = [];
  for (const view of ["overview", "findings", "map", "map?file=seg_0000000001.jss&offset=280"]) {
    const { page, open } = await explorerAt(browser, url);
    await open(`broken/${view}`);
    await page.locator("#panel .chip:is(.error, .hurt)").first().waitFor();
    views.push(page);
  }
  assert.strictEqual(place.attempt("repair", "broken", "--yes").status, 1);
  for (const page of views) {
    await page.locator("#verdict.clean").waitFor();
    await settled(page);
    assert.strictEqual(await page.locator("#panel .chip:is(.error, .hurt), #panel .damaged, #panel [role=alert]").count(), 0, page.url());
    await page.close();
  }

  // The deletion is lost, so `varve state` refuses, and the page warns.
  const { page, open } = explorer;
  assert.match(place.attempt("state", "broken").stderr, /open gap/);
  const warning = /open gap.*may have deleted some of these records/s;
  const text = await open("broken/content");
  assert.match(text, warning);
  assert.match(text, /Regretted/);
  await page.getByText("Download CSV").click();
  await page.locator(".doubts").nth(1).waitFor();
  assert.match(await open("broken/records?face=state"), warning);
  assert.match(await open("broken/record?key=2"), warning);
  await sideFile(explorer, "broken", "varve-gaps.jsonl", /"cause"/);
}

async function strayLinks(browser, url) {
  const { page, open } = await explorerAt(browser, url);
  assert.match(await open("elsewhere/record?key=2"), /^Unknown store. This server has no store elsewhere/);
  assert.strictEqual(await page.textContent("#title"), "");
  assert.match(await open("source%/content"), /This link is not valid/);
  assert.match(await open("source/nothing"), /no view nothing/);
  assert.match(await open("source/content?q=100%"), /No posts match/);
  await page.close();

  // The history has another site before the link.
  const visitor = await explorerAt(browser, url);
  await visitor.page.goto(`${url}explorer/icon.svg`);
  await visitor.open("source/record?key=2");
  await visitor.page.getByText("Next record").click();
  await visitor.page.getByRole("heading", { name: "Record 3" }).waitFor();
  await visitor.page.getByText("Back to the list").click();
  await visitor.page.waitForSelector("table.rows");
  assert(visitor.page.url().endsWith("#/source/records"), visitor.page.url());
  await visitor.page.close();
}

async function embeddedStores(explorer) {
  const { page, open } = explorer;
  await open("outbox/records");
  assert.strictEqual(await page.getByRole("link", { name: "State", exact: true }).count(), 0);
  const [firstRecord] = fs.globSync("**/first_record", { cwd: pathOf("outbox") });
  await sideFile(explorer, "outbox", firstRecord, /side file/);

  assert.match(place.attempt("verify", "torn").stdout, /^torn.*varve repair torn/s);
  await open("torn/overview");
  assert.match(await page.textContent(".verdict.torn .advice"), /varve repair torn/);
  await findingLinks(explorer, "torn");
}

async function largeDocument({ page, open }) {
  const answer = page.waitForResponse((response) => response.url().includes("/outline") && response.status() === 200);
  assert.match(await open("pantry/content"), /shopping 200,002 items.*rice: 3/);
  assert(Number((await answer).headers()["content-length"]) < 1000);
  const shopping = page.locator(".tree details details").first();
  await shopping.locator("summary").click();
  await shopping.getByText("Show more").click();
  await shopping.getByText('199: ""').waitFor();
  assert.strictEqual(await shopping.locator(".leaf").count(), 200);
}

async function main() {
  makeStores();
  const source = await explore(place, "source");
  place.background(varve, ["feed", source, "--table", "posts", "-o", "posts.db", "--from", "1", "--labeler", "none"]);
  await eventually(() => assert.match(place.attempt("cat", "posts.db.archive").stdout, /Last/));
  const url = await explore(place, "source", "posts.db.archive", "broken", "outbox", "torn", "pantry");
  const browser = await launch(executablePath);
  const explorer = await explorerAt(browser, url);
  for (const store of ["source", "posts.db.archive"]) await deletedPosts(explorer, store);
  await repair(browser, url, explorer);
  await pastedProfiles(explorer);
  await strayLinks(browser, url);
  await embeddedStores(explorer);
  await largeDocument(explorer);
  await browser.close();
  console.log("the page followed deletions, a feed and a repair");
}
main().then(() => process.exit(0));
