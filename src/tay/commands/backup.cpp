// SPDX-License-Identifier: MIT OR Apache-2.0
// `backup`: the cold copy of section 17, or a copy beside a running owner.
#include <algorithm>
#include <utility>

#include "engine/copy_catalogue.hpp"
#include "engine/tree_walk.hpp"
#include "tay/commands/append.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/snapshot.hpp"
#include "tay/write/ownership.hpp"

namespace varve::tay {

namespace {

// Deeper than any directory of a store, v2 included.
constexpr int k_most_levels = 6;

// STORE comes last, and before it what says which epoch is the truth.
int rank(const model::CopyMember& member) {
  return member.path == k_store_name ? 2 : member.path == k_current_name ? 1 : 0;
}

// Every regular file below; what is neither file nor directory is counted, not copied.
Result<void> add_everything(io::FileSystem& files, const std::string& path,
                            model::CopyRequest& out) {
  VARVE_ASSIGN(const auto root, files.open_directory(path));
  std::uint64_t left_out = 0;
  VARVE_TRY(model::walk_tree(*root, [&](const model::TreeEntry& entry) -> Result<bool> {
    const bool too_deep =
        entry.identity.type == io::FileType::directory && entry.depth + 1 == k_most_levels;
    const bool added = !too_deep && out.add(entry.path, entry.identity);
    left_out += added ? 0 : 1;
    return added;
  }));
  std::ranges::stable_sort(out.members, {}, rank);
  if (left_out != 0) {
    out.detail.set("not_copied", left_out);
  }
  return {};
}

// While its owner goes on writing: the units that are whole now.
Result<void> add_what_is_whole(io::FileSystem& files, const std::string& path, unsigned threads,
                               model::CopyRequest& out) {
  VARVE_ASSIGN(Snapshot snapshot, take_snapshot(files, path, k_entry_limit));
  if (snapshot.version != 1 || !snapshot.store_id || !snapshot.problems.empty()) {
    return fail(ErrorCode::locked, "store_busy",
                "another process owns the store, and it is not one that can be copied meanwhile",
                path);
  }
  LogPassOptions options = reading_options(snapshot, {}, threads);
  options.writer_present = true;
  VARVE_ASSIGN(const LogPassResult pass,
               run_log_pass(*snapshot.segments_directory, snapshot.segments, options));
  for (const Refusal& refusal : pass.refusals) {
    if (refusal.kind != RefusalKind::incomplete_tail) {
      return std::unexpected(to_error(refusal));
    }
  }
  out.directories.push_back(std::string(k_segments_name));
  if (snapshot.listing.lock) {
    out.members.push_back({std::string(k_lock_name), 0, std::nullopt, *snapshot.listing.lock});
  }
  for (const Segment& segment : snapshot.segments) {
    out.members.push_back(
        {snapshot.segments_prefix + segment.name, segment.end, std::nullopt, segment.identity});
  }
  out.members.push_back(
      {std::string(k_store_name), k_store_bytes, std::nullopt, *snapshot.listing.store});
  out.detail.set("records", pass.totals.intact);
  return {};
}

}  // namespace

Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request) {
  model::CopyRequest copy;
  copy.format = "tay";
  copy.source_path = path;
  copy.source_directory = path;
  copy.store_name = model::copy_name(path);
  copy.target = target;
  // Held to the end of the copy. Without a lock file nobody can own the store.
  const auto owner = Ownership::take(files, path);
  const bool busy = !owner && owner.error().kind == RefusalKind::ownership_busy;
  copy.detail.set("lock", owner ? "held" : busy ? "busy" : std::string_view(owner.error().word));
  if (busy) {
    VARVE_TRY(add_what_is_whole(files, path, request.threads, copy));
  } else {
    VARVE_TRY(add_everything(files, path, copy));
  }
  return model::copy_with_catalogue(files, copy, request);
}

}  // namespace varve::tay
