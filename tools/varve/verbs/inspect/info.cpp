// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve info`: one screen about a store.

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "cli/open.hpp"
#include "encoders/report_json.hpp"
#include "exports/dataset/directory.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"

namespace varve::cli {

namespace {

using terminal::printable_value;
using terminal::Table;

constexpr std::size_t k_most_detail_lines = 30;  // one screen

std::string range_of(const std::optional<std::uint64_t>& first,
                     const std::optional<std::uint64_t>& last) {
  return first && last ? base::format("{} to {}", *first, *last) : std::string();
}

// Nested members as dotted names; lists are counted, not printed.
void add_detail(Table& table, std::size_t& lines, const std::string& prefix, const Json& json) {
  if (const Json::Object* members = json.as_object()) {
    for (const auto& [key, value] : *members) {
      // These only say that reading changed nothing.
      if (!lists_word("mutation activation", key)) {
        add_detail(table, lines, prefix.empty() ? key : prefix + '.' + key, value);
      }
    }
    return;
  }
  if (++lines > k_most_detail_lines) {
    return;
  }
  const Json::Array* elements = json.as_array();
  const bool long_list = elements != nullptr && json.text().size() > 60;
  table.add({terminal::printable(prefix),
             long_list ? terminal::grouped(elements->size()) + " (--json lists them)"
                       : printable_value(json)});
}

// What an operator asks of a queue first.
std::string queue_summary(const Json& detail, const Session& session) {
  const Json::Object* const states = detail.find("states")->as_object();
  if (states == nullptr) {
    return "The jobs of a large queue are counted only with --full.\n\n";
  }
  Table table({Table::Align::left, Table::Align::right});
  for (const auto& [state, count] : *states) {
    const std::uint64_t jobs = *count.as_uint64();
    const bool has_failed = jobs != 0 && lists_word("retryable discarded", state);
    table.add({has_failed ? session.style().red(state) : state, terminal::grouped(jobs)});
  }
  return session.style().bold(terminal::counted(*detail.find("jobs")->as_uint64(), "job")) + '\n' +
         table.text(session.width(), 2) + '\n';
}

void add_queue_settings(Table& table, const Json& detail) {
  for (const char* const key : {"lock", "schedules"}) {
    if (const Json* const value = detail.find(key)) {
      table.add({key, printable_value(*value)});
    }
  }
  const Json* const manifest = detail.find("MANIFEST");
  if (const Json* const kept =
          manifest != nullptr ? manifest->find("terminal_retention") : nullptr) {
    const Json::Object* const period = kept->as_object();
    table.add({"retention", period != nullptr
                                ? period->front().second.text() + ' ' + period->front().first
                                : printable_value(*kept)});
  }
}

void add_missing_accounts(Table& table, const Json& detail) {
  constexpr std::size_t k_max_shown_accounts = 20;
  std::size_t count = 0;
  for (const Json& one : elements_of(detail, "missing_accounts")) {
    if (++count <= k_max_shown_accounts) {
      table.add({"missing",
                 printable_value(*one.find("did")) + ": " + printable_value(*one.find("reason"))});
    }
  }
  if (count > k_max_shown_accounts) {
    table.add({"missing", terminal::counted(count - k_max_shown_accounts, "more account") +
                              ", which --json lists"});
  }
  if (const Json* const unasked = detail.find("unasked_accounts")) {
    table.add({"incomplete", "accounts whose history has yet to be fetched: " + unasked->text()});
  }
}

void add_recording(Table& table, const Json& detail) {
  const auto add = [&](const char* name, const std::string& value) { table.add({name, value}); };
  for (const Json& gap : elements_of(detail, "gaps")) {
    const Json* const state = gap.find("state");
    if (const std::string word = state != nullptr ? printable_value(*state) : "open";
        word == "open") {
      add("gap", printable_value(*gap.find("text")));
    } else {
      add("closed gap", word + "; `varve gaps` shows the events that the log lacks");
    }
  }
  for (const Json& one : elements_of(detail, "incomplete_accounts")) {
    add("incomplete",
        base::format("{}: its resync at seq {} may be unfinished",
                     printable_value(*one.find("did")), printable_value(*one.find("sync_seq"))));
  }
  for (const Json& one : elements_of(detail, "refetch")) {
    add("incomplete",
        printable_value(one) + ": `record` has not finished fetching the records again");
  }
  add_missing_accounts(table, detail);
  if (const Json* const seq = detail.find("backfill_to_seq")) {
    add("incomplete",
        "`record` has not finished its backfill, which ends at the server's seq " + seq->text());
  }
  for (const Json& range : elements_of(detail, "sources")) {
    add("source", base::format("seq {} to {} from {}", printable_value(*range.find("first_seq")),
                               printable_value(*range.find("last_seq")),
                               printable_value(*range.find("source"))));
  }
}

std::string title_of(const StoreInfo& info) {
  std::string title = base::format("{} version {}", info.format, info.version);
  if (const Json* const version = info.detail.find("document_version")) {
    title += ", document version " + (version->is_null() ? "unknown" : version->text());
  }
  return title;
}

std::string info_text(const StoreInfo& info, const Session& session) {
  Table table(2);
  const auto add = [&](const char* name, const std::string& value) {
    if (!value.empty()) {
      table.add({name, value});
    }
  };
  const auto add_count = [&](const char* name, const std::optional<std::uint64_t>& count) {
    table.add(
        {name, count ? terminal::grouped(*count) : "unknown without a full scan (varve verify)"});
  };
  add("path", terminal::printable(info.path));
  add("size", base::format("{} bytes ({} allocated)", terminal::grouped(info.bytes),
                           terminal::grouped(info.bytes_allocated)));
  add("segments", terminal::grouped(info.segments));
  add_count("units", info.units);
  add_count("records", info.records);
  add("seq", range_of(info.first_seq, info.last_seq));
  if (info.first_time_us && info.last_time_us) {
    add("time",
        terminal::rfc3339(*info.first_time_us) + " to " + terminal::rfc3339(*info.last_time_us));
  }
  if (info.compression_ratio) {
    add("compression", base::format("{:.2f} to 1", *info.compression_ratio));
  }
  if (info.sealed) {
    add("sealed", *info.sealed ? "yes" : "no");
  }
  add("tail", terminal::printable(info.tail));
  add_recording(table, info.detail);
  const bool shows_queue =
      terminal::is_terminal(session.context().output) && info.detail.find("states") != nullptr;
  if (shows_queue) {
    add_queue_settings(table, info.detail);
  }

  const terminal::Style& style = session.style();
  std::string out = style.bold(title_of(info)) + '\n' + table.text(session.width(), 2);
  if (shows_queue) {
    return queue_summary(info.detail, session) + out + "\n--json prints the format's own fields.\n";
  }
  Table detail(2);
  std::size_t lines = 0;
  add_detail(detail, lines, "", info.detail);
  if (!detail.empty()) {
    out += '\n' + detail.text(session.width(), 2);
  }
  if (lines > k_most_detail_lines) {
    out += base::format("  and {} more fields; --json prints all of them\n",
                        lines - k_most_detail_lines);
  }
  return out;
}

// A Parquet dataset is not a store, but nothing else shows what it lacks.
void print_dataset(Session& session, const std::string& path,
                   const output::DatasetSummary& dataset) {
  const output::DatasetState& state = dataset.state;
  if (session.json()) {
    session.print_json(Json::object()
                           .set("schema", "varve.dataset/1")
                           .set("path", path)
                           .set("rows", state.rows)
                           .set("skipped_damage", state.has_gaps)
                           .set("gaps", model::gaps_json(dataset.gaps)));
    return;
  }
  Table table(2);
  table.add({"path", terminal::printable(path)});
  table.add({"rows", terminal::grouped(state.rows)});
  for (const model::Gap& gap : dataset.gaps) {
    table.add({"gap", gap.text()});
  }
  if (state.has_gaps) {
    table.add({"gap", "an export skipped damaged data"});
  }
  session.out().print(session.style().bold("Parquet dataset") + '\n' +
                      table.text(session.width(), 2));
}

Result<int> print_info(Session& session, const std::string& path) {
  if (const auto dataset = output::read_dataset_summary(session.context().files, path)) {
    print_dataset(session, path, *dataset);
    return k_done;
  }
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const auto view, open_view(session, target));
  VARVE_ASSIGN(const StoreInfo info, view->info());
  if (session.json()) {
    session.print_json(output::info_json(info));
  } else {
    session.print_report(info_text(info, session));
  }
  return k_done;
}

Result<int> run_info(Session& session, const std::string& /*first*/) {
  int code = k_done;
  bool first = true;
  for (const std::string& path : session.arguments().operands) {
    if (!std::exchange(first, false) && !session.json()) {
      session.out().print("\n");
    }
    code = combined_exit_code(code, session.conclude(print_info(session, path), path));
  }
  return code;
}

const Registration k_info({
    .name = "info",
    .group = Group::look,
    .order = 1,
    .summary = "summarise a store: format, size, records, time range and tail",
    .description = "Reads a store's headers and footers and prints a summary. Values that require "
                   "a full scan are omitted, or null with --json.",
    .operands = {{"STORE", "file or directory of any format", false, true}},
    .examples = {{"info events.jss", "identify a file"},
                 {"info --json archive/ | jq .records", "extract one value in a script"}},
    .shared = k_json_option | k_open_options,
    .run = run_info,
    .page = "docs/guide/start.md",
});

}  // namespace

}  // namespace varve::cli
