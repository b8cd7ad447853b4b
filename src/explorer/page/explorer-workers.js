// SPDX-License-Identifier: MIT OR Apache-2.0
// The workers of a queue, and the jobs that none of them takes. Only a job server knows these, and a summary from the
// log or from a server of an earlier release has neither.
import { chip, counted, el, elapsed, empty, grid, grouped } from "./explorer-dom.js";

const names = (list, more) => list.join(", ") + (more ? ", and more" : "");

function stateOf({ frozen, slots, running, runs }) {
  if (frozen) return "frozen";
  if (slots === 0) return "stopping";
  return running || runs?.length ? "executing" : "idle";
}

const maxNamedRuns = 5;

// A function that has outlasted its run is always named.
const runsOf = (context, runs = []) => runs.filter((run, i) => run.problem || i < maxNamedRuns).map((run) =>
  el("div", { class: run.problem ? "worker-run failure" : "worker-run" },
    el("a", { href: context.address("job", { id: run.id }) }, run.task), " for ", elapsed(run.started_at),
    run.problem && `: ${run.problem}`));

const row = (context, one) => [
  one.process ? `process ${one.process}${one.host ? ` on ${one.host}` : ""}` : one.runtime, chip(stateOf(one)),
  [one.slots ? `${grouped(one.running)} of ${grouped(one.slots)}` : grouped(one.running), ...runsOf(context, one.runs)],
  one.slots ? names(one.queues, one.more_queues) || "all" : "",
  one.any_task ? "any" : names(one.tasks, one.more_tasks)];

export function workers(context, { workers: list, worker_count: count }) {
  if (!list) return [];
  return [el("h2", { class: "apart" }, "Workers"),
    list.length ? grid(["worker", "state", "running jobs", "queues", "tasks"], list.map((one) => row(context, one)), "workers")
      : empty("No worker is connected."),
    count > list.length ? el("p", { class: "soft" }, `Only ${list.length} of ${counted(count, "worker")} are shown.`) : ""];
}

// A notice, if jobs cannot run for lack of a worker or a server.
export function unserved(context, { unserved: waits, worker_count: count, counts, stand_in: isStandIn }) {
  if (isStandIn) {
    return el("div", { class: "problem mild unserved" }, el("p", {}, el("b", {}, "The job server is away. "),
      "A stand-in stores new jobs and results, but no job starts until the server returns."));
  }
  if (!waits || (waits.length === 0 && (count > 0 || counts.available === 0))) return "";
  const item = ({ task, queue, jobs, waiting_since: since, frozen }) => el("li", {},
    el("a", { href: context.address("content", { task, queue, state: "available" }) }, `${counted(jobs, "job")} of ${task}`),
    ` in the queue ${queue}, for `, elapsed(since),
    frozen && "; the workers for this task do not answer");
  return el("div", { class: "problem mild unserved" },
    el("p", {}, el("b", {}, count ? "No worker takes these jobs. " : "No worker is connected. "),
      count ? "Start one that has the task and the queue." : "Jobs wait until you start one."),
    waits.length > 0 && el("ul", {}, waits.map(item)));
}
