// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a record of an archive is still live.
import { clockText, doubts, el, notice } from "./explorer-dom.js";

// Notices, unless the record is live or unknown. `what` names it, and `seq` is that of the version that is shown.
export async function fateOf(context, uri, what, seq) {
  const told = await context.api.ask("fate", { uri }, { signal: context.signal }).catch((error) => {
    if (error.status !== 400) throw error;
    return { fate: "unknown", doubts: [] }; // a reply may name anything as its thread
  });
  const { fate, latest } = told;
  const event = (text) => [el("a", { href: context.address("record", { key: latest.seq }) }, text),
    ` was recorded at ${clockText(Math.floor(latest.witnessed_at / 1000))} UTC.`];
  const news = [];
  if (fate === "deleted") {
    news.push(notice(el("b", {}, `${what} was deleted. `),
      event(latest.kind === "delete" ? "The deletion" : "The event that removed all records of its account")));
  } else if (latest && seq !== undefined && latest.seq !== seq) {
    news.push(notice(el("b", {}, `${what} has a later version. `), event("That version")));
  }
  if (fate === "hidden") news.push(notice(el("b", {}, "Its account is hidden. "), "Do not show it to the public."));
  return { news, doubts: fate === "deleted" ? "" : doubts(context, told) };
}
