// SPDX-License-Identifier: MIT OR Apache-2.0
// node server.mjs DID DATABASE: a labeler on loopback. It prints its port, then issues the label on
// each line of its input, and prints that label's seq.
import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";
import { LabelerServer } from "@skyware/labeler";

const [did, dbPath] = process.argv.slice(2);
const server = new LabelerServer({ did, dbPath, signingKey: randomBytes(32).toString("hex") });
await server.app.listen({ host: "127.0.0.1", port: 0 });
console.log(server.app.server.address().port);
for await (const line of createInterface({ input: process.stdin }))
  console.log((await server.createLabel(JSON.parse(line))).id);
process.exit();
