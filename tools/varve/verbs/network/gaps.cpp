// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve gaps`: lists the gaps that an archive records, and accepts them.
#include <utility>

#include "cli/exit_codes.hpp"
#include "cli/open.hpp"
#include "record/archive/accept_gaps.hpp"
#include "terminal/table.hpp"

namespace varve::cli {

namespace {

Result<int> run_gaps(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const auto gaps,
               serve::accept_gaps(*target.format, session.context().files, target.path,
                                  session.arguments().values("accept"), session.has("dry-run")));
  terminal::Table table(4);
  Json listed = Json::array();
  for (const model::Gap& gap : gaps) {
    listed.push(gap.listed_json().set("text", gap.text()));
    table.add({gap.id(), std::string(model::k_gap_state_names.at(std::to_underlying(gap.state))),
               std::string(model::k_gap_origin_names.at(std::to_underlying(gap.listed_origin))),
               terminal::printable(gap.text())});
  }
  if (session.json()) {
    session.print_json(Json::object()
                           .set("schema", "varve.gaps/1")
                           .set("path", target.path)
                           .set("gaps", std::move(listed)));
  } else {
    session.out().print(gaps.empty() ? "the archive lists no gap\n"
                                     : table.text(session.width(), 0));
    if (session.has("dry-run")) {
      session.out().print("this was a dry run; nothing was changed\n");
    }
  }
  return k_done;
}

const Registration k_gaps({
    .name = "gaps",
    .group = Group::write,
    .order = 9,
    .summary = "list the gaps of an archive, or accept one as a permanent loss",
    .description =
        "Prints the id, state, origin and bounds of each gap that the archive records. A gap is "
        "open until a feed or a recorder has refetched its records, or you accept it.\n\n"
        "After that, `verify`, `info` and readers of the state no longer warn of it, and a feed "
        "does not fetch it. Readers of the log still name it, because its events are missing. "
        "Stop the archive's writer before you accept a gap.",
    .operands = {{"ARCHIVE", "the directory of a jss archive"}},
    .examples = {{"gaps archive/", "list the gaps"},
                 {"gaps --accept 5d1c0a7be3f49a26 archive/", "stop the warnings about one"}},
    .options = {{"accept", "ID", "mark this gap as accepted", 0, true}},
    .shared = k_json_option | k_dry_run_option,
    .run = run_gaps,
    .page = "docs/guide/backup.md",
});

}  // namespace

}  // namespace varve::cli
