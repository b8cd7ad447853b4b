// SPDX-License-Identifier: MIT OR Apache-2.0
// Stores in use, for the tests and the screenshots.
"use strict";
const assert = require("assert");
const { execFileSync, spawn, spawnSync } = require("child_process");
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
  const env = { ...process.env, PYTHONDONTWRITEBYTECODE: "1",
    PYTHONPATH: [process.env.PYTHONPATH, path.resolve(varve, "../../../bindings/python"), __dirname].filter(Boolean).join(":") };
  const background = (program, words, more = {}) => {
    children.push(spawn(program, words, { cwd, env: { ...env, ...more }, stdio: ["ignore", "pipe", "ignore"] }));
    return children.at(-1);
  };
  return { cwd, background,
    python: (program) => String(execFileSync("python3", ["-c", program], { cwd, env })),
    // For a command whose exit code is not 0.
    attempt: (...words) => spawnSync(varve, words, { cwd, encoding: "utf8" }),
    run: (words, records = []) => execFileSync(varve, words, { cwd, input: lines(records), stdio: "pipe", encoding: "utf8" }),
    // Resolves to the first output of a server.
    start: async (...words) => String(await once(background(varve, words).stdout, "data")) };
}

// Resolves to the address of an explorer of these stores.
const explore = async (place, ...stores) => /http\S+/.exec(await place.start("serve", "--listen", "127.0.0.1:0", ...stores))[0];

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

module.exports = { workplace, explore, servedQueue };
