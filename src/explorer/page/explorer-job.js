// SPDX-License-Identifier: MIT OR Apache-2.0
// One job, as `varve job show` describes it. The server writes its story (model/job_story.hpp), and this only draws it.
import { card, chip, clockText, copyButton, el, grouped, notice, problem, relative, textOf, withCode } from "./explorer-dom.js";
import { jsonView } from "./explorer-json.js";

export const jobsOf = (told) => told.jobs.jobs.map((one, i) => ({ ...one, story: told.stories[i] }));
export const stateChips = (one) => [chip(one.state), one.story.postponed && [" ", chip("postponed")]].flat();
export const incomplete = (told) => (told.problem ? notice(el("b", {}, "Some data could not be read. "), told.problem) : "");

// What a running job last reported.
export function progressOf({ progress }) {
  if (!progress) return null;
  const { done, total, message } = JSON.parse(JSON.stringify(progress)); // rounds integers beyond 53 bits
  const amount = (n) => grouped(Math.round(n * 100) / 100);
  return el("span", { class: "job-progress" },
    total > 0 && el("progress", { max: total, value: done, "aria-label": "progress" }),
    `${amount(done)}${total === null ? "" : ` of ${amount(total)}`}${message ? `: ${message}` : ""}`);
}

// Returns a function that asks for jobs. The explorer reuses an answer while the store is unchanged, but workers,
// progress and the server's own death do not change it. So an answer of the job server is only used in its round.
export function jobAsker({ api, signal }) {
  let roundMs;
  return async function ask(parameters) {
    const round = roundMs && `${roundMs}-${Math.floor(Date.now() / roundMs)}`;
    const told = await api.ask("jobs", { ...parameters, round }, { signal });
    if (!told.served) return told;
    roundMs = told.jobs.jobs.some((one) => one.state === "executing") ? 2e3 : 10e3;
    return round ? told : ask(parameters);
  };
}

const shellWord = (text) => (/^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

const tracebackOf = ({ traceback }) => (traceback
  ? el("pre", { class: "json traceback", tabindex: 0 }, traceback.replaceAll("\t", "    ")) : null);

function runOf(run) {
  const title = `Attempt ${run.attempt} at ${clockText(run.started_at)} UTC on ${run.worker}: ${run.outcome}`;
  return run.traceback ? el("details", {}, el("summary", { class: "run wrap" }, title), tracebackOf(run))
    : el("p", { class: "run wrap" }, title);
}

function partOf(context, { text, time, job: id }) {
  if (id) return el("a", { href: context.address("job", { id }) }, el("code", {}, id));
  if (time === undefined) return withCode(textOf(text));
  return clockText(time) ? [`${clockText(time)} UTC (`, relative(time), ")"] : textOf(time);
}

function retryCard({ store }, id) {
  const command = `varve job retry ${shellWord(store.path.replace(/^-/, "./-"))} ${id}`;
  return card("Retry it", el("pre", { class: "json command" }, command),
    !store.path.startsWith("/") && el("p", { class: "soft" }, "Run it in the directory where varve serve was started."),
    copyButton("Copy the command", () => command));
}

export function jobDetails(context, one) {
  const { story } = one;
  const link = (name) => el("a", { href: context.address("content", { [name]: one[name] }) }, one[name]);
  const facts = [["id", el("code", {}, one.id)], ["task", link("task")], ["queue", link("queue")], ["attempt", story.attempt],
    ...story.facts.map(({ name, parts }) => [name, parts.flatMap((part) => partOf(context, part))]),
    ["progress", progressOf(one)]].filter(([, value]) => value);
  return [el("div", { class: "columns" },
    el("div", {},
      story.result && card("Result", jsonView(story.result)),
      story.error && card(story.error_is_past ? "Earlier error" : "Error",
        el("p", { class: story.error_is_past ? "failure past" : "failure" }, story.error), tracebackOf(story)),
      card("Arguments", jsonView(story.args)),
      story.runs.length > 0 && card("Attempts", ...story.runs.map(runOf))),
    el("div", {},
      card("Job", el("dl", { class: "facts" }, facts.flatMap(([name, value]) => [el("dt", {}, name), el("dd", {}, value)]))),
      story.needs_retry && retryCard(context, one.id)))];
}

export async function job(context) {
  const { panel, signal, parameters: { id } } = context;
  document.addEventListener("step-up", () => context.go("content"), { signal });
  const ask = jobAsker(context);
  let shown;
  const update = async () => {
    const told = await ask({ id });
    const [one] = id ? jobsOf(told) : [];
    context.dated(told);
    // Drawing again takes away the selection, so only a change does that.
    const state = JSON.stringify([one, told.problem]);
    if (shown === state) return;
    shown = state;
    const all = el("a", { href: context.address("content") }, "All jobs");
    if (!one) {
      panel.replaceChildren(incomplete(told), el("div", { class: "head" }, all), problem({ title: "Job not found. ",
        message: `The store has no job ${id ?? "without an id"}. Jobs that have ended are removed after the queue's retention.` }));
      return;
    }
    panel.replaceChildren(incomplete(told),
      el("div", { class: "head" }, all, el("h2", { class: "wrap" }, one.task), stateChips(one), el("span", { class: "spring" }),
        el("a", { class: "button", href: context.address("records", { "f.job": id }) }, "Log records")),
      ...jobDetails(context, one));
  };
  await update();
  context.follow(update);
}
