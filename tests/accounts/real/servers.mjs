// SPDX-License-Identifier: MIT OR Apache-2.0
// Runs a directory and two account servers on loopback, until stdin ends:  servers.mjs DIRECTORY
//
// It prints JSON lines. The first has the addresses. Then {event} is a line for `varve append`,
// made from the servers' own streams, and {paging} names an account whose next page of records is
// held back for a moment, so that the test can change it in the middle of a listing.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";

import { Secp256k1Keypair } from "@atproto/crypto";
import { decode, decodeAll } from "@atproto/lex-cbor";
import { lexToJson } from "@atproto/lex-json";
import { PDS } from "@atproto/pds";
import { readCar } from "@atproto/repo";
import plcPackage from "@did-plc/server";

const PAGE_DELAY_MS = 300;
const secret = () => randomBytes(32).toString("hex");
const print = (line) => console.log(JSON.stringify(line));

// Both servers would otherwise listen on every interface.
function startOnLoopback(server) {
  const listen = server.app.listen.bind(server.app);
  server.app.listen = (port) => listen(port, "127.0.0.1");
  return server.start();
}

async function freePort() {
  const server = net.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

function delayLaterPages(app) {
  const handle = app.handle.bind(app);
  app.handle = (request, ...rest) => {
    const query = new URLSearchParams(request.url.split("?")[1]);
    if (query.has("repo") && query.has("cursor") && !request.headers["x-test"]) {
      print({ paging: query.get("repo") });
      setTimeout(handle, PAGE_DELAY_MS, request, ...rest);
    } else {
      handle(request, ...rest);
    }
  };
}

// A #sync is left out: Jetstream would answer it with a download of its own.
async function printEvents(frame, url, plc) {
  const [{ t: type }, body] = decodeAll(frame);
  if (type === "#commit") {
    const { blocks } = await readCar(body.blocks);
    for (const { action, path, cid } of body.ops) {
      const [collection, rkey] = path.split("/");
      const record = cid ? lexToJson(decode(blocks.get(cid))) : undefined;
      print({ event: { kind: action, did: body.repo, rev: body.rev, collection, rkey, record } });
    }
  } else if (type === "#account" || type === "#identity") {
    // Like a relay, believe only the server that the account names.
    const document = await (await fetch(`${plc}/${body.did}`)).json();
    if (document.service[0].serviceEndpoint === url) {
      print({ event: { kind: type.slice(1), did: body.did, record: body } });
    }
  }
}

async function startAccountServer(directory, plc, adminPassword, rotationKey) {
  const port = await freePort();
  fs.mkdirSync(directory, { recursive: true });
  const server = await PDS.fromEnv({
    port,
    hostname: "localhost",
    devMode: true,
    dataDirectory: directory,
    blobstoreDiskLocation: `${directory}/blobs`,
    didPlcUrl: plc, // the default is the public directory
    crawlers: [],
    inviteRequired: false,
    jwtSecret: secret(),
    adminPassword,
    plcRotationKeyK256PrivateKeyHex: rotationKey,
  });
  delayLaterPages(server.app);
  await startOnLoopback(server);

  const url = `http://localhost:${port}`;
  const stream = new WebSocket(`ws://127.0.0.1:${port}/xrpc/com.atproto.sync.subscribeRepos`);
  stream.binaryType = "arraybuffer";
  let printed = Promise.resolve();
  stream.onmessage = ({ data }) => {
    printed = printed.then(() => printEvents(new Uint8Array(data), url, plc));
  };
  await once(stream, "open");
  return { url, server };
}

const directory = await startOnLoopback(
  plcPackage.PlcServer.create({ db: plcPackage.Database.mock(), port: 0 }),
);
const plc = `http://localhost:${directory.address().port}`;
const admin = secret();
const rotationKey = secret();
const hosts = [];
for (const name of ["a", "b"]) {
  hosts.push(await startAccountServer(`${process.argv[2]}/${name}`, plc, admin, rotationKey));
}
print({ plc, admin, hosts: hosts.map(({ url }) => url) });

// A line {did, url, key} moves an account in the directory. A person would confirm that by mail.
// A line {did, handle} changes the handle that it claims there.
const signer = await Secp256k1Keypair.import(rotationKey);
const { plcClient } = hosts[0].server.ctx;
for await (const line of process.stdin) {
  const { did, url, key, handle } = JSON.parse(line);
  if (handle) {
    await plcClient.updateHandle(did, signer, handle);
    continue;
  }
  await plcClient.updateAtprotoSigningKey(did, signer, key);
  await plcClient.updatePds(did, signer, url);
}
process.exit(0);
