// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve gaps`: lists the gaps that an archive records, and accepts them.
#include <algorithm>
#include <map>
#include <utility>

#include "cli/exit_codes.hpp"
#include "cli/open.hpp"
#include "engine/replace/store_guard.hpp"
#include "jss/format.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/gap_notes.hpp"
#include "remote/remote_http.hpp"
#include "store/backup/backup_directory.hpp"
#include "terminal/table.hpp"

namespace varve::cli {

namespace {

// The folder of the archive's segments, which may lie in a server's data directory.
Result<std::unique_ptr<io::Directory>> open_gap_folder(Session& session, const Target& target) {
  if (target.format != &jss::format() || serve::is_remote(target.path)) {
    return fail(ErrorCode::invalid_argument, "gaps",
                "this is not a local archive; `varve info` shows the gaps of other stores");
  }
  VARVE_ASSIGN(const auto archive, jss::Archive::open(session.context().files, target.path));
  if (!archive->is_directory()) {
    return fail(ErrorCode::invalid_argument, "gaps", "name the directory of the archive");
  }
  return session.context().files.open_directory(archive->directory()->path());
}

Result<void> accept_gaps(Session& session, const Target& target, io::Directory& folder) {
  io::FileSystem& files = session.context().files;
  if (store::store_in_backup(files, io::split_path(target.path).parent)) {
    return fail(ErrorCode::invalid_argument, "gaps", "this is a backup, so it is not changed");
  }
  // The archive's writer changes the list too.
  VARVE_ASSIGN(const auto guard, model::StoreGuard::take(*target.format, files, target.path, {}));
  VARVE_ASSIGN(const auto gaps, jss::read_gaps(folder));
  std::map<std::string, model::Gap::State> states;
  for (const std::string& id : session.arguments().values("accept")) {
    const auto gap = std::ranges::find(gaps, id, &model::Gap::id);
    if (gap == gaps.end()) {
      return fail(ErrorCode::invalid_argument, "gaps",
                  "no gap has the id " + id + "; `varve gaps` without --accept lists them");
    }
    states[id] = model::Gap::State::accepted;
  }
  return session.has("dry-run") ? Result<void>() : jss::set_gap_states(folder, states);
}

Result<int> run_gaps(Session& session, const std::string& path) {
  VARVE_ASSIGN(const Target target, locate_target(session, path));
  VARVE_ASSIGN(const auto folder, open_gap_folder(session, target));
  if (session.has("accept")) {
    VARVE_TRY(accept_gaps(session, target, *folder));
  }
  VARVE_ASSIGN(auto gaps, jss::read_gaps(*folder));
  terminal::Table table(4);
  Json listed = Json::array();
  for (model::Gap& gap : gaps) {
    if (std::ranges::count(session.arguments().values("accept"), gap.id()) != 0) {
      gap.state = model::Gap::State::accepted;  // as a dry run would leave it
    }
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
    .options = {{"accept", "ID", "mark this gap as accepted; may be repeated", 0, true}},
    .shared = k_json_option | k_dry_run_option,
    .run = run_gaps,
    .page = "docs/safety/gaps.md",
});

}  // namespace

}  // namespace varve::cli
