// SPDX-License-Identifier: MIT OR Apache-2.0
// ClickHouse's HTTP interface on loopback, in front of the embedded engine. Prints its port.
//   node server.js DIRECTORY
"use strict";
const fs = require("fs");
const http = require("http");
const path = require("path");
const { Session } = require("chdb");

const directory = process.argv[2];
const session = new Session(path.join(directory, "engine"));

function execute(query, body) {
  if (query === null) return session.query(body.toString(), "TabSeparated");
  if (body.length === 0) return session.query(query, "TabSeparated");
  const file = path.join(directory, "rows");
  fs.writeFileSync(file, body);
  return session.query(query.replace(" FORMAT ", ` FROM INFILE '${file}' FORMAT `));
}

const server = http.createServer((request, response) => {
  const chunks = [];
  request.on("data", (chunk) => chunks.push(chunk));
  request.on("end", () => {
    const query = new URL(request.url, "http://127.0.0.1").searchParams.get("query");
    try {
      response.end(execute(query, Buffer.concat(chunks)));
    } catch (error) {
      response.writeHead(400).end(error.message);
    }
  });
});
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
