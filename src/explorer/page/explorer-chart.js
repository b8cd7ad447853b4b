// SPDX-License-Identifier: MIT OR Apache-2.0
// Stacked bars over time, with a legend of totals.
import { clockText, durationText, el, grouped } from "./explorer-dom.js";

const minBars = 24;

function swatch(colour, height) {
  const part = el("i");
  part.style.background = `var(--${colour})`;
  if (height) part.style.height = height;
  return part;
}

// `timeline` is the server's. A series is { name, colour, total, indexes, href }, and adds up the
// counts at `indexes`. `pick(since, until)`, if given, is called when a bar is clicked.
export function chart(timeline, series, pick) {
  const step = 1000 * timeline.step_s;
  const buckets = new Map(timeline.buckets.map(([start, ...counts]) => [1000 * start,
    series.map(({ indexes }) => indexes.reduce((sum, i) => sum + Number(counts[i] ?? 0), 0))]));
  const end = Math.max(...buckets.keys()) + step;
  const first = Math.min(...buckets.keys(), end - minBars * step);
  const peak = Math.max(1, ...[...buckets.values()].map((counts) => counts.reduce((a, b) => a + b, 0)));
  const bars = [];
  for (let at = first; at < end; at += step) {
    const parts = series.map((one, i) => ({ ...one, count: buckets.get(at)?.[i] })).filter((one) => one.count);
    bars.push(el("div", { onclick: pick && (() => pick(clockText(at), clockText(at + step))),
      title: [`${clockText(at)} UTC`, ...parts.map((one) => `${one.name}: ${grouped(one.count)}`)].join("\n") },
    parts.map((one) => swatch(one.colour, `${(100 * one.count) / peak}%`))));
  }
  const label = (ms) => el("span", {}, clockText(ms).slice(0, step < 60e3 ? 19 : 16));
  const scale = `${grouped(peak)} per ${{ 1: "second", 60: "minute", 3600: "hour", 86400: "day" }[timeline.step_s] ??
    durationText(step)}`;
  return [el("div", { class: "axis" }, scale),
    el("div", { class: pick ? "chart picks" : "chart", role: "img", "aria-label": `At most ${scale}` }, bars),
    el("div", { class: "axis" }, label(first), "UTC", label(end)),
    el("div", { class: "legend" }, series.map((one) => el(one.href ? "a" : "span", { href: one.href },
      swatch(one.colour), `${one.name} `, el("b", {}, grouped(one.total)))))];
}
