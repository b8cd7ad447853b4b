// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/write/write_report.hpp"

#include <fmt/format.h>

#include "cli/exit_codes.hpp"
#include "cli/store_entries.hpp"
#include "encoders/report_json.hpp"
#include "terminal/numbers.hpp"
#include "terminal/table.hpp"
#include "verbs/read/gap_warnings.hpp"
#include "verbs/write/consequence_text.hpp"
#include "verbs/write/file_lists.hpp"

namespace varve::cli {

namespace {

using terminal::printable;
using terminal::Table;

std::string actions_text(const WriteReport& report, std::size_t width) {
  Table table({Table::Align::left, Table::Align::left, Table::Align::left});
  for (const WriteReport::Action& action : report.actions) {
    std::string place;
    if (action.length != 0) {
      place = fmt::format("{} at byte {}", terminal::counted(action.length, "byte"), action.offset);
    } else if (action.offset != 0) {
      place = fmt::format("at byte {}", action.offset);
    }
    table.add({printable(action.what), printable(action.file), place});
  }
  return table.text(width, 2);
}

std::string detail_text(const Json& detail, std::size_t width) {
  Table table({Table::Align::left, Table::Align::left});
  if (const Json::Object* members = detail.as_object()) {
    for (const auto& [key, value] : *members) {
      if (is_file_list(key) || key == "gaps" || key == model::k_consequences_key) {
        continue;
      }
      table.add({printable(key),
                 value.as_text() != nullptr ? printable(*value.as_text()) : value.text()});
    }
  }
  return table.text(width, 2);
}

}  // namespace

void print_write_report(Session& session, const Target& target, const WriteReport& report) {
  warn_of_gaps(session, target.path, report.detail);
  if (session.json()) {
    session.print_json(
        output::write_json(session.command().name, target.path, target.format->name(), report));
    return;
  }
  const char* state = report.actions.empty()
                          ? (report.dry_run ? "nothing would be written" : "nothing to write")
                      : report.dry_run ? "would write (nothing was changed)"
                                       : "wrote";
  session.print_report(
      fmt::format("{} {}: {}\n", session.command().name, printable(target.path),
                  session.style().bold(state)) +
      actions_text(report, session.width()) + file_lists_text(report.detail, session.width()) +
      detail_text(report.detail, session.width()) + consequences_text(session, report.detail));
}

Result<int> run_write(Session& session, const std::string& path, const WriteCall& call) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const WriteReport report, call(target, write_request(session, target)));
  print_write_report(session, target, report);
  return k_done;
}

Result<int> run_change(Session& session, const std::string& path, const WriteCall& call) {
  return run_write(session, path, [&](const Target& target, const WriteRequest& request) {
    auto report = call(target, request);
    if (report && !report->actions.empty()) {
      if (const auto unknown = unknown_entries(session, target); !unknown.empty()) {
        report->detail.set("possibly_stale", Json::Array(unknown.begin(), unknown.end()));
      }
    }
    return report;
  });
}

}  // namespace varve::cli
