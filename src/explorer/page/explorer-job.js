// SPDX-License-Identifier: MIT OR Apache-2.0
// One job: why it failed or what it returned, its arguments, its attempts, and how to retry it.
import { card, chip, clockText, copyButton, durationText, el, empty, grid, grouped, notice, problem, relative }
  from "./explorer-dom.js";
import { jsonView } from "./explorer-json.js";

// By a job's diagnostic code, for a failure whose text the store does not have.
export const failures = [null, "returned an error", "raised an exception", "threw a value", "the worker died",
  "timed out", "returned an invalid result", "interrupted", "its dependency was unavailable"];

export const hasFailed = (one) => one.state === "retryable" || one.state === "discarded";
export const errorOf = (one) => one.last_error?.message || failures[one.diagnostic];
// The log shows the attempts that a job has forfeited, by giving up or expiring, as if they had run.
const realAttempt = (one) => one.attempt - (one.forfeited_attempts ?? 0);
export const attemptText = (one) => `${realAttempt(one)} of ${one.retries_forever ? "infinity" : one.max_attempts}`;
function startOf(one) {
  if (!one.forfeited_attempts) return one.attempted_at;
  return realAttempt(one) === 0 ? null : one.attempts?.at(-1).started_at ?? one.attempted_at;
}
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

const tracebackOf = (error) => (error?.traceback
  ? el("pre", { class: "json traceback", tabindex: 0 }, error.traceback.replaceAll("\t", "    ")) : null);

// The attempts that the store keeps next to the log, the newest first.
function recentAttempts({ attempts }) {
  return [...attempts].reverse().map((run) => {
    const outcome = run.ended_at === null ? "running" : run.error.split("\n")[0] || "succeeded";
    const title = `Attempt ${run.attempt} on ${run.worker}, ${clockText(run.started_at)} UTC: ${outcome}`;
    return run.traceback ? el("details", {}, el("summary", { class: "wrap" }, title), tracebackOf(run)) : el("p", { class: "wrap" }, title);
  });
}

// The jobs that it waits for or that have failed, the failed ones first.
function awaitedJobs(context, { after, always }) {
  const states = ["missing", "discarded", "cancelled", "still_running", "retryable", "executing", "available", "scheduled"];
  const all = states.flatMap((state) => (after[state] ?? []).map((id) => [id, state]));
  const shown = all.slice(0, 20);
  return card("Waits for",
    grid(["job", "state"], shown.map(([id, state]) => [
      state === "missing" ? el("code", {}, id) : el("a", { href: context.address("job", { id }) }, el("code", {}, id)),
      state === "still_running" ? "ended, but its function still runs" : chip(state)])),
    all.length > shown.length && el("p", { class: "soft" }, `And ${grouped(all.length - shown.length)} more.`),
    always && el("p", { class: "soft" }, "It starts even if one of them has failed."));
}

export function jobDetails(context, one, attempts) {
  const link = (name) => el("a", { href: context.address("content", { [name]: one[name] }) }, one[name]);
  const time = (ms) => clockText(ms) && [`${clockText(ms)} UTC, `, relative(ms)];
  const facts = [["id", el("code", {}, one.id)], ["task", link("task")], ["queue", link("queue")],
    ["attempt", attemptText(one)], ["runs", one.runs !== realAttempt(one) && one.runs?.toString()],
    ["progress", progressOf(one)], ["timeout", `${one.timeout_ms / 1000} s`],
    ["added", time(one.inserted_at)], ["started", time(startOf(one))], ["ended", time(one.ended_at)],
    ["due", time(one.eligible_at)], ["expires", time(one.expires_at ?? null)], ["lock", one.lock],
    ["lock held by", one.lock_holder && el("a", { href: context.address("job", { id: one.lock_holder }) }, one.lock_holder)],
  ].filter(([, value]) => value);
  // Such a job is retried together with the one that has failed.
  const isStopped = !one.always && one.runs === 0 && (one.after?.discarded ?? one.after?.cancelled);
  const command = `varve job retry ${shellWord(context.store.path.replace(/^-/, "./-"))} ${one.id}`;
  return [el("div", { class: "columns" },
    el("div", {},
      "result" in one ? card("Result", jsonView(one.result)) : null,
      errorOf(one) ? card(hasFailed(one) || one.state === "cancelled" ? "Error" : "Error of an earlier attempt",
        el("p", { class: "failure" }, errorOf(one)),
        tracebackOf(one.last_error)) : null,
      one.after ? awaitedJobs(context, one) : null,
      card("Arguments", jsonView(one.args)), attempts, one.attempts ? card("Workers and errors", ...recentAttempts(one)) : null),
    el("div", {},
      card("Job", el("dl", { class: "facts" }, facts.flatMap(([name, value]) => [el("dt", {}, name), el("dd", {}, value)]))),
      hasFailed(one) && !isStopped ? card("Retry it", el("pre", { class: "json command" }, command),
        !context.store.path.startsWith("/") && el("p", { class: "soft" }, "Run it in the directory where varve serve was started."),
        copyButton("Copy the command", () => command)) : null))];
}

// The runs whose records are still in the log.
async function attemptsOf(context, { id, forfeited_attempts: forfeited = 0 }) {
  const runs = [];
  for (let told = { more: true }; told.more;) {
    told = await context.api.ask("records", { "f.job": id, after: told.last_seq, limit: 500 }, { signal: context.signal });
    for (const { record: { type, event } } of told.rows) {
      const kind = event?.kind ?? type, run = runs.at(-1);
      if (kind === "inserted") runs.length = 0; // an expired job had the same id
      if (kind === "started") runs.push({ number: event.attempt, at: Number(event.at) });
      if (["finished", "succeeded", "cancelled"].includes(kind) && run && !run.outcome) {
        run.took = `${(event.at - run.at) / 1000} s`;
        run.outcome = kind === "cancelled" ? kind : failures[event.diagnostic?.code] ?? "succeeded";
      }
    }
  }
  runs.length = Math.max(runs.length - forfeited, 0);
  return runs.length === 0 ? el("p", { class: "soft" }, "A compaction has removed their records.")
    : grid(["attempt", "started (UTC)", "took", "outcome"], runs.reverse().map((run) =>
      [String(run.number), clockText(run.at), run.took ?? durationText(Date.now() - run.at), run.outcome ?? "running"]));
}

export async function job(context) {
  const { panel, signal, parameters: { id } } = context;
  document.addEventListener("step-up", () => context.go("content"), { signal });
  const ask = jobAsker(context);
  let shown;
  const update = async () => {
    const told = await ask({ id });
    const [one] = told.jobs.jobs;
    if (!id || !one) {
      if (!shown) panel.replaceChildren(incomplete(told));
      throw { title: "Job not found. ", message: "Finished jobs are removed after the queue's retention." };
    }
    context.dated(told);
    // Drawing again takes away the selection, so only a change does that.
    if (shown === JSON.stringify(one)) return;
    shown = JSON.stringify(one);
    const attempts = empty("Reading the log…");
    const hasRun = startOf(one) !== null || (one.runs ?? errorOf(one));
    panel.replaceChildren(incomplete(told),
      el("div", { class: "head" }, el("a", { href: context.address("content") }, "All jobs"),
        el("h2", { class: "wrap" }, one.task), chip(one.state), el("span", { class: "spring" }),
        el("a", { class: "button", href: context.address("records", { "f.job": id }) }, "Log records")),
      ...jobDetails(context, one, hasRun ? card("Attempts", attempts) : null));
    if (hasRun) attempts.replaceWith(await attemptsOf(context, one).catch(problem));
  };
  await update();
  context.follow(update);
}
