// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/archive/accept_gaps.hpp"

#include <algorithm>
#include <map>

#include "engine/replace/store_guard.hpp"
#include "jss/format.hpp"
#include "jss/read/archive.hpp"
#include "jss/read/gap_notes.hpp"
#include "remote/remote_http.hpp"
#include "store/damage_advice.hpp"

namespace varve::serve {

Result<std::vector<model::Gap>> accept_gaps(const Format& format, io::FileSystem& files,
                                            const std::string& path,
                                            std::span<const std::string> ids, bool is_dry_run) {
  if (&format != &jss::format() || is_remote(path)) {
    return fail(ErrorCode::invalid_argument, "gaps",
                "this is not a local archive; `varve info` shows the gaps of other stores");
  }
  VARVE_ASSIGN(const auto archive, jss::Archive::open(files, path));
  if (!archive->is_directory()) {
    return fail(ErrorCode::invalid_argument, "gaps", "name the directory of the archive");
  }
  if (ids.empty()) {
    return archive->gaps();
  }
  if (store::use_of_store(files, path) == store::StoreUse::backup) {
    return fail(ErrorCode::invalid_argument, "gaps", "this is a backup, so it is not changed");
  }
  // The archive's writer changes the list too.
  VARVE_ASSIGN(const auto guard, model::StoreGuard::take(format, files, path, {}));
  VARVE_ASSIGN(const auto folder, files.open_directory(archive->directory()->path()));
  VARVE_ASSIGN(auto gaps, jss::read_gaps(*folder));
  std::map<std::string, model::Gap::State> states;
  for (const std::string& id : ids) {
    const auto gap = std::ranges::find(gaps, id, &model::Gap::id);
    if (gap == gaps.end()) {
      return fail(ErrorCode::invalid_argument, "gaps",
                  "no gap has the id " + id + "; `varve gaps` without --accept lists them");
    }
    states[id] = gap->state = model::Gap::State::accepted;
  }
  if (!is_dry_run) {
    VARVE_TRY(jss::set_gap_states(*folder, states));
  }
  return gaps;
}

}  // namespace varve::serve
