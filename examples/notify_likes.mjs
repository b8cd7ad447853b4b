// SPDX-License-Identifier: MIT OR Apache-2.0
// Notifies the author of a post about each live like, and keeps each post's number of likes. See
// docs/guide/feed.md#act-on-each-change.
//
//   varve feed URL --table posts --table likes --changes -o app.db
//   npm install better-sqlite3 && node notify_likes.mjs app.db
//
// For PostgreSQL, install pg, and pass an address such as postgresql:///app.
//
// A notification is a row of the table `notifications`, and a count one of `like_counts`. Both
// commit together with the deletion of their change, so a crash neither loses nor repeats them.
import { setTimeout as sleep } from "node:timers/promises";

// A short transaction, because the feed cannot write to SQLite meanwhile.
const BATCH = 500;
const POLL_MS = 20;
// A pooler in transaction mode, such as PgBouncer, delivers no notification.
const POSTGRES_POLL_MS = 1000;
// Anyone can like any text, and PostgreSQL refuses a much longer key.
const MAX_SUBJECT_BYTES = 2000;

const TABLES = [
  "notifications (like_uri text primary key, recipient text not null, sender text not null)",
  "like_counts (subject_uri text primary key, likes integer not null)",
];
const TAKE = `delete from varve_changes
  where id in (select id from varve_changes order by id limit ${BATCH}) returning *`;
// The views have neither a like that was withdrawn since, nor a hidden account.
const NOTIFY = `insert into notifications
  select l.uri, p.did, l.did from active_likes l join active_posts p on p.uri = l.subject_uri
  where l.uri = $1 on conflict do nothing returning *`;
// The table, unlike the view, also has the likes of an account that was just hidden.
const SUBJECT_OF_LIKE = "select subject_uri from likes where uri = $1";
const SUBJECTS_OF_ACCOUNT = "select distinct subject_uri from likes where did = $1";
// Counting again is right whatever the change was, and however late it is handled.
const RECOUNT = `insert into like_counts
  select cast($1 as text), count(distinct did) from active_likes where subject_uri = $2
  on conflict (subject_uri) do update set likes = excluded.likes`;

async function openSqlite(path) {
  const { default: Database } = await import("better-sqlite3");
  const db = new Database(path, { timeout: 60_000 });
  const statements = new Map();
  const query = (text, ...values) => {
    if (!statements.has(text)) statements.set(text, db.prepare(text.replace(/\$\d/g, "?")));
    const statement = statements.get(text);
    return statement.reader ? statement.all(values) : statement.run(values);
  };
  return {
    begin: "begin immediate",
    findTable: "select 1 from sqlite_schema where name = 'varve_changes'",
    indexSubjects: "create index if not exists likes_subject on likes (subject_uri)",
    readJson: JSON.parse,
    query,
    async waitForChanges() {
      while (query("select 1 from varve_changes limit 1").length === 0) await sleep(POLL_MS);
    },
  };
}

async function openPostgres(connectionString) {
  const { default: pg } = await import("pg");
  const client = new pg.Client({ connectionString });
  let wake;
  const nextNotification = () => new Promise((resolve) => (wake = resolve));
  let notified = nextNotification();
  client.on("notification", () => wake());
  await client.connect();
  await client.query("listen varve_changes");
  return {
    begin: "begin",
    findTable: "select 1 where to_regclass('varve_changes') is not null",
    indexSubjects: "create index if not exists likes_subject on likes using spgist (subject_uri)",
    readJson: (parsed) => parsed,
    query: async (text, ...values) => (await client.query(text, values)).rows,
    // It returns at once if a notification came while the last changes were handled.
    async waitForChanges() {
      const timer = setTimeout(wake, POSTGRES_POLL_MS);
      await notified;
      clearTimeout(timer);
      notified = nextNotification();
    },
  };
}

// The subjects whose count the change may have altered.
async function subjectsOf(db, change) {
  let rows = [];
  if (change.table_name === "accounts") {
    rows = await db.query(SUBJECTS_OF_ACCOUNT, change.did);
  } else if (change.table_name === "likes") {
    rows = [db.readJson(change.old), ...(await db.query(SUBJECT_OF_LIKE, change.uri))];
  }
  const subjects = rows.map((row) => row?.subject_uri);
  return subjects.filter((uri) => uri && Buffer.byteLength(uri) <= MAX_SUBJECT_BYTES);
}

// Returns the number of changes.
async function handleChanges(db) {
  const sent = [];
  const subjects = new Set();
  await db.query(db.begin);
  const changes = await db.query(TAKE);
  // `returning` promises no order.
  for (const change of changes.sort((a, b) => a.id - b.id)) {
    if (change.table_name === "likes" && change.action === "create" && change.live) {
      sent.push(...(await db.query(NOTIFY, change.uri)));
    }
    for (const subject of await subjectsOf(db, change)) subjects.add(subject);
  }
  for (const subject of subjects) await db.query(RECOUNT, subject, subject);
  await db.query("commit");
  for (const one of sent) console.log(`${one.recipient}: ${one.sender} has sent ${one.like_uri}`);
  return changes.length;
}

const [address] = process.argv.slice(2);
if (!address) {
  console.error("usage: node notify_likes.mjs SQLITE_FILE | POSTGRESQL_ADDRESS");
  process.exit(64);
}
const db = await (/^postgres(ql)?:/.test(address) ? openPostgres : openSqlite)(address);
for (const table of TABLES) await db.query(`create table if not exists ${table}`);
// A deployment may start this program before the feed.
while ((await db.query(db.findTable)).length === 0) {
  console.error("waiting for `varve feed --changes` to create its table");
  await sleep(1000);
}
await db.query(db.indexSubjects);
for (;;) {
  if ((await handleChanges(db)) < BATCH) await db.waitForChanges();
}
