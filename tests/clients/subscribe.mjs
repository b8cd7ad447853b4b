// SPDX-License-Identifier: MIT OR Apache-2.0
// Subscribes with each client, with and without a filter, and prints [subscriber, event] per line:
//   node subscribe.mjs ws://127.0.0.1:PORT CURSOR
import { JetstreamSubscription } from "@atcute/jetstream";
import { Jetstream } from "@skyware/jetstream";
import WebSocket from "ws";

const url = process.argv[2];
const cursor = Number(process.argv[3]);
const print = (subscriber, event) => console.log(JSON.stringify([subscriber, event]));
const onError = (error) => print("error", String(error));

async function drain(subscriber, subscription) {
  for await (const event of subscription) {
    print(subscriber, event);
  }
}

for (const [suffix, wantedCollections] of [["", undefined], ["-feed", ["app.bsky.feed.*"]]]) {
  const endpoint = `${url}/subscribe`;
  const skyware = new Jetstream({ endpoint, ws: WebSocket, cursor, wantedCollections });
  for (const kind of ["commit", "identity", "account"]) {
    skyware.on(kind, (event) => print(`skyware${suffix}`, event));
  }
  skyware.on("error", onError);
  skyware.start();
  const options = { url, cursor, wantedCollections, ws: { WebSocket }, onError };
  drain(`atcute${suffix}`, new JetstreamSubscription(options));
}
