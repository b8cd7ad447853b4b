// SPDX-License-Identifier: MIT OR Apache-2.0
// A queue at a glance, and its newest jobs. With a filter, only the jobs.
import { chart } from "./explorer-chart.js";
import { card, chip, clockText, counted, el, elapsed, empty, filterForm, grid, grouped, relative, textField }
  from "./explorer-dom.js";
import { incomplete, jobAsker, jobsOf, progressOf, stateChips } from "./explorer-job.js";
import { unserved, workers } from "./explorer-workers.js";

const states = ["scheduled", "available", "executing", "retryable", "discarded", "completed", "cancelled"];

const waited = (since) => (clockText(since) && since <= Date.now() ? elapsed(since) : "");
const count = (context, n, filter) => (n === 0 ? "" : el("a", { href: context.address("content", filter) }, grouped(n)));

function tiles(context, { counts, waiting_since: since }) {
  return el("div", { class: "tiles states" }, states.map((state) => el("a", {
    class: `tile ${counts[state] ? state : ""}`, href: context.address("content", { state }),
    "aria-current": String(context.parameters.state === state) },
  el("b", {}, grouped(counts[state])), el("span", {}, state))),
  el("div", { class: "tile" }, el("b", {}, waited(since) || "—"), el("span", {}, "oldest waiting")));
}

function outcomes({ timeline }) {
  const series = [["completed", "holds"], ["retryable", "noticed"], ["discarded", "hurt"],
    ["cancelled after an error", "strong"]]
    .map(([name, colour], i) => ({ name, colour, indexes: [i],
      total: timeline.buckets.reduce((sum, bucket) => sum + (bucket[i + 1] ?? 0), 0) }))
    .filter((one) => one.total);
  return card("Successes and failures", timeline.buckets.length ? chart(timeline, series) : empty("No job has ended yet."));
}

function errors(context, tasks) {
  const rows = tasks.map((task) => el("div", { class: "error-group" },
    el("div", { class: "byline" }, el("b", {}, task.name),
      ["discarded", "retryable", "cancelled"].filter((state) => task.counts[state]).map((state) => el("a", { class: `chip ${state}`,
        href: context.address("content", { task: task.name, state }) }, `${grouped(task.counts[state])} ${state}`)),
      el("span", { class: "spring" }), relative(task.at)),
    el("a", { class: "clamp", href: context.address("job", { id: task.id }) },
      task.message || "failed")));
  return card("Errors by task", rows.length ? el("div", { class: "error-groups" }, rows)
    : empty("No job has failed."));
}

const queues = (context, list) => grid(["queue", ...states, "oldest waiting"],
  list.toSorted((a, b) => a.name.localeCompare(b.name)).map(({ name, counts, paused, waiting_since: since }) => [
    [el("a", { href: context.address("content", { queue: name }) }, name), " ", paused && chip("paused")],
    ...states.map((state) => count(context, counts[state], { queue: name, state })), waited(since)]), "counts");

const schedules = (context, list) => grid(["task", "schedule", "rule", "last run", "next run"], list.map((one) => [
  el("a", { href: context.address("content", { task: one.task }) }, one.task), one.id,
  one.cron ? [el("code", {}, one.cron), ` ${one.timezone}`] : `every ${grouped(one.every_ms / 1000)} s`,
  relative(one.last_at),
  one.problem ? el("span", { class: "failure" }, one.problem) : [`${clockText(one.next_at)} UTC, `, relative(one.next_at)]]));

function dashboard(context, { summary, schedules: stored }) {
  const active = stored.schedules.filter((one) => !one.cancelled);
  const section = (title, list, draw) => (list.length ? [el("h2", { class: "apart" }, title), draw(context, list)] : []);
  return [el("div", { class: "columns even" }, outcomes(summary), errors(context, summary.failures)),
    ...section("Queues", summary.queues, queues),
    summary.cut ? el("p", { class: "soft" }, "Only the 100 largest queues and groups of errors are shown.") : "",
    ...workers(context, summary),
    ...section("Schedules", active, schedules)];
}

function jobList(context, told) {
  const { parameters } = context;
  const { matches, next } = told.jobs, jobs = jobsOf(told);
  if (jobs.length === 0 && !next) return [empty("No jobs match.")];
  const turn = (label, key, after, disabled) =>
    el("button", { "data-key": key, disabled, onclick: () => context.go("content", { ...parameters, after }) }, label);
  return [grid(["task", "state", "queue", "attempt", "added", "arguments"], jobs.map((one) => [
    el("a", { href: context.address("job", { id: one.id }) }, one.task), stateChips(one), one.queue,
    one.story.attempt, relative(one.inserted_at),
    [el("code", { class: "clamp" }, one.story.args.slice(0, 400)), progressOf(one),
      !one.story.error_is_past && el("span", { class: "failure clamp" }, one.story.error)]]), "jobs"),
  el("div", { class: "pager" }, turn("Newest", "p", undefined, !parameters.after), turn("Older", "n", next, !next),
    el("span", { class: "soft" }, next && !parameters.q ? counted(matches - jobs.length, "older job") : ""))];
}

function filters(context) {
  const { state, queue: name, task, q } = context.parameters;
  return filterForm(({ id, ...rest }) => (id ? context.go("job", { id }) : context.go("content", rest)),
    textField("q", "text", q, "in the error or the arguments", "grow"), textField("task", "task", task), textField("queue", "queue", name),
    el("label", {}, "state", el("select", { name: "state" }, ["", ...states].map((value) =>
      el("option", { value, selected: value === state }, value || "any")))),
    textField("id", "job id"), el("button", { class: "main" }, "Show"),
    el("a", { class: "button", href: context.address("content") }, "Clear"));
}

export async function queue(context) {
  const { panel, signal, parameters } = context;
  const top = el("div"), list = el("div");
  const ask = jobAsker(context);
  const update = async () => {
    const told = await ask({ ...parameters, summary: 1 });
    // Drawing again would take away the focus or the selection.
    if ([top, list].some((part) => part.querySelector(":focus-visible, :active") ||
      (!getSelection().isCollapsed && part.contains(getSelection().anchorNode)))) return;
    context.dated(told);
    const scrolled = top.querySelector(".error-groups")?.scrollTop;
    top.replaceChildren(incomplete(told),
      told.served ? "" : el("p", { class: "soft" }, "No job server answers, so this was read from the log."),
      unserved(context, told.summary), tiles(context, told.summary), ...(Object.keys(parameters).length ? [] : dashboard(context, told)));
    top.querySelector(".error-groups")?.scrollTo(0, scrolled);
    list.replaceChildren(...jobList(context, told));
  };
  panel.replaceChildren(empty("Reading…"));
  await update().finally(() => signal.aborted || panel.replaceChildren());
  panel.append(top, el("h2", { class: "apart" }, "Newest jobs"), filters(context), list);
  context.follow(update);
}
