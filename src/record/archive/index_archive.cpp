// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/archive/index_archive.hpp"

#include <utility>

#include "jss/format.hpp"
#include "jss/index/index_upkeep.hpp"
#include "remote/remote_http.hpp"

namespace varve::serve {

Result<WriteReport> index_archive(const Format& format, io::FileSystem& files,
                                  const std::string& path, const WriteRequest& request,
                                  bool remove) {
  if (format.name() != jss::format().name() || is_remote(path)) {
    return fail(ErrorCode::invalid_argument, "usage", "only a local jss archive can be indexed");
  }
  VARVE_ASSIGN(
      jss::IndexReport done,
      jss::update_index(
          files, path, {.remove = remove, .dry_run = request.dry_run, .threads = request.threads}));
  WriteReport report{std::move(done.actions), request.dry_run};
  report.detail.set("built", done.built)
      .set("current", done.current)
      .set("removed", done.removed)
      .set("skipped", done.skipped)
      .set("index_bytes", done.index_bytes)
      .set("segment_bytes", done.segment_bytes);
  return report;
}

}  // namespace varve::serve
