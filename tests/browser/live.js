// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores in use, for content.js and the screenshots.
"use strict";
const assert = require("assert");
const { execFileSync, spawn } = require("child_process");
const { once } = require("events");
const fs = require("fs");
const net = require("net");
const os = require("os");
const path = require("path");

// Runs the program in a new directory. Its processes and the directory end with this process.
function workplace(varve) {
  const cwd = fs.mkdtempSync(path.join(os.tmpdir(), "varve-browser-"));
  const children = [];
  process.on("exit", () => {
    for (const child of children) child.kill("SIGKILL");
    fs.rmSync(cwd, { recursive: true, maxRetries: 5 });
  });
  const lines = (records) => records.map((record) => `${JSON.stringify(record)}\n`).join("");
  return { cwd,
    run: (words, records = []) => execFileSync(varve, words, { cwd, input: lines(records), stdio: "pipe" }),
    // Resolves to the first output of a server.
    async start(...words) {
      children.push(spawn(varve, words, { cwd, stdio: ["ignore", "pipe", "ignore"] }));
      return String(await once(children.at(-1).stdout, "data"));
    } };
}

// Serves the new queue "jobs", with a worker for `tasks`: functions of a job's arguments and of one that
// reports its progress. Resolves to a function that makes a request.
async function servedQueue(place, tasks) {
  place.run(["init", "--format", "tay", "--format-version", "2", "jobs"]);
  await place.start("job", "serve", "jobs", "--socket", `${place.cwd}/socket`);
  const socket = net.connect(`${place.cwd}/socket`);
  const replies = [];
  const ask = (type, fields) => new Promise((resolve) => {
    const body = Buffer.from(JSON.stringify({ version: 1, type, request_id: "r", ...fields }));
    const head = Buffer.alloc(4);
    head.writeUInt32BE(body.length);
    replies.push(resolve);
    socket.write(Buffer.concat([head, body]));
  });
  const execute = async ({ task, args, execution_id, reservation_id }) => {
    const report = (progress) => ask("heartbeat", { progress: { execution_id, ...progress } });
    try {
      ask("succeeded", { execution_id, reservation_id, result: await tasks[task](args, report) });
    } catch (error) {
      ask("failed", { execution_id, reservation_id, error });
    }
  };
  let input = Buffer.alloc(0);
  socket.on("data", (data) => {
    input = Buffer.concat([input, data]);
    for (let end; input.length >= 4 && input.length >= (end = 4 + input.readUInt32BE()); input = input.subarray(end)) {
      const message = JSON.parse(input.subarray(4, end));
      assert.notStrictEqual(message.type, "error", JSON.stringify(message));
      (message.type === "execute" ? execute : replies.shift())(message);
    }
  });
  await ask("hello", { mode: "embedded", runtime_id: "browser", max_concurrency: 8 });
  await ask("register_tasks", { tasks: Object.keys(tasks) });
  return ask;
}

module.exports = { workplace, servedQueue };
