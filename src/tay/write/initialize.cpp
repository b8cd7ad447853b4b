// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/initialize.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "engine/files/tree_walk.hpp"
#include "io/create_or_undo.hpp"
#include "io/sync_ancestors.hpp"
#include "tay/read/log_pass.hpp"
#include "tay/read/refusal.hpp"
#include "tay/write/epoch_writer.hpp"
#include "tay/write/segment_files.hpp"

namespace varve::tay {

namespace {

// What a directory holds of an initialization.
struct Beginnings {
  std::unique_ptr<io::Directory> segments;  // null: to be made
  std::optional<Id> store_id;               // of the first header, if it is there
};

std::unexpected<Error> in_the_way(const std::string& path, std::string message) {
  auto out = fail_errno(EEXIST, "init", path);
  out.error().message = std::move(message);
  return out;
}

// The bare first header that a crash between steps 4 and 5 leaves.
Result<Id> read_bare_header(const io::Directory& segments, const Listing& listing,
                            const std::string& path) {
  std::vector<Segment> walked = segments_of(listing);
  VARVE_ASSIGN(const LogPassResult result, run_log_pass(segments, walked, {}));
  const Segment& first = walked.front();
  if (walked.size() != 1 || !result.refusals.empty() || !first.header || first.sealed ||
      first.records != 0 || first.id != 1) {
    return in_the_way(path,
                      "the directory has segments with data but no STORE file; run `varve repair`");
  }
  return first.header->store_id;
}

// Whether the entry can be left from an interrupted initialization of a Store v2.
bool is_v2_beginning(const model::TreeEntry& entry) {
  const std::string& name = entry.name;
  if (entry.parent.empty()) {
    return entry.is_directory() ? name == k_epochs_name
                                : name == k_lock_name || name == k_store_v2_name ||
                                      name.starts_with(k_marker_stage_prefix) ||
                                      name.starts_with(k_current_stage_prefix);
  }
  if (entry.parent == k_epochs_name) {
    const io::DirectoryEntry listed{name, entry.identity};
    return is_candidate(listed) || epoch_id_of(listed);
  }
  return entry.is_directory()
             ? name == k_segments_name
             : name == k_manifest_name ||
                   (name == segment_name(1) && entry.identity.size_bytes <= k_header_bytes);
}

Result<Beginnings> judge_v2(const io::Directory& root, const std::string& path) {
  if (root.identity_of(k_current_name) || root.identity_of(k_store_name)) {
    return in_the_way(path, "a store already exists here");
  }
  const bool has_marker = root.identity_of(k_store_v2_name).has_value();
  const auto only_beginnings = [&](const model::TreeEntry& entry) -> Result<model::Treatment> {
    if (is_v2_beginning(entry) && (entry.is_file() || entry.is_directory())) {
      return model::Treatment{model::Treatment::member};
    }
    if (has_marker) {
      return in_the_way(path,
                        "this looks like a damaged queue, because its file CURRENT is missing; "
                        "delete nothing; run `varve repair`");
    }
    return in_the_way(path, "the directory is not empty: it contains " + entry.path);
  };
  VARVE_TRY(model::survey_tree(root, only_beginnings, model::Unreadable::fail));
  return Beginnings();
}

Result<Beginnings> judge(const io::Directory& root, const std::string& path, unsigned version) {
  if (version == 2) {
    return judge_v2(root, path);
  }
  Beginnings out;
  VARVE_ASSIGN(const Listing listing, list_store(root, k_entry_limit, false, out.segments));
  if (listing.store || listing.v2_root) {
    return in_the_way(path, "a store already exists here");
  }
  if (!listing.problems.empty()) {
    return in_the_way(path, listing.problems.front().message);
  }
  if (!listing.ignored.empty()) {
    return in_the_way(path, "the directory is not empty: it contains " + listing.ignored.front());
  }
  if (!listing.canonical.empty()) {
    VARVE_ASSIGN(out.store_id, read_bare_header(*out.segments, listing, path));
  }
  return out;
}

Result<void> check_store_id(const InitializeOptions& options, const Beginnings& found) {
  if (options.store_id && is_zero(*options.store_id)) {
    return fail(ErrorCode::invalid_argument, "store_id", "a store id must not be all zeros");
  }
  if (options.store_id && found.store_id && *options.store_id != *found.store_id) {
    return fail(ErrorCode::invalid_argument, "store_id",
                "the first segment already exists and has a different store id");
  }
  return {};
}

Id choose_store_id(const InitializeOptions& options, const Beginnings& found,
                   io::Environment& environment) {
  Id id = found.store_id.value_or(options.store_id.value_or(Id{}));
  while (is_zero(id)) {
    environment.random(id);
  }
  return id;
}

// Steps 1 to 3: the directory and its lock, made durable.
Result<Ownership> take_directory(io::FileSystem& files, const std::string& path, bool fresh) {
  VARVE_ASSIGN(auto root, files.make_directories(path));
  auto lock = root->open_file(k_lock_name, io::OpenMode::create_exclusive);
  if (!lock && lock.error().system_errno == EEXIST) {
    if (fresh) {
      return in_the_way(path, "another process is creating a store here");
    }
    lock = root->open_file(k_lock_name, io::OpenMode::read_write);
  }
  if (!lock) {
    return std::unexpected(std::move(lock).error());
  }
  VARVE_TRY((*lock)->lock(io::LockKind::exclusive));
  return Ownership::adopt(files, path, std::move(root), *std::move(lock));
}

// The first epoch, then STORE-V2, then CURRENT, which makes the directory a store.
Result<void> make_store_v2(Ownership& owner, const Id& store_id, const InitializeOptions& options,
                           io::Environment& environment) {
  io::Directory& root = owner.root();
  const AccessPattern access{&root, std::string(k_lock_name)};
  // An earlier attempt may have failed to sync its directory, so that is not reused.
  if (const auto earlier = root.open_directory(k_epochs_name)) {
    VARVE_ASSIGN(const auto entries, (*earlier)->list());
    for (const io::DirectoryEntry& entry : entries) {
      std::ignore = remove_epoch(**earlier, entry.name);
    }
    VARVE_TRY(root.remove_directory(k_epochs_name));
  }
  VARVE_TRY(root.make_directory(k_epochs_name, 0700));
  VARVE_ASSIGN(const auto epochs, root.open_directory(k_epochs_name));
  VARVE_TRY(io::take_after(*epochs, root));
  VARVE_TRY(root.sync());

  const InitialJobs none;
  const InitialJobs& initial = options.initial != nullptr ? *options.initial : none;
  Manifest manifest;
  manifest.store_id = store_id;
  manifest.source_frontier = initial.source_frontier;
  set_retention(manifest, options.retention.value_or(k_keep_forever));
  LogWriterOptions writing;
  writing.budgets = initial.budgets;
  writing.environment = &environment;
  VARVE_ASSIGN(const NewEpoch epoch, write_epoch(*epochs, std::move(manifest), initial.jobs,
                                                 initial.state, writing, access));
  Bytes bytes;
  encode_marker(k_store_v2_magic, store_id, bytes);
  VARVE_ASSIGN(auto marker,
               stage_root_file(root, k_marker_stage_prefix, bytes, environment, access));
  VARVE_TRY(marker.publish(k_store_v2_name, io::Replace::yes));
  bytes.clear();
  encode_current(epoch.current, bytes);
  VARVE_ASSIGN(auto current,
               stage_root_file(root, k_current_stage_prefix, bytes, environment, access));
  VARVE_TRY(current.publish(k_current_name, io::Replace::no_under_lock));
  return owner.check();
}

// Steps 2 to 5.
Result<void> make_store(Ownership& owner, Beginnings found, const InitializeOptions& options,
                        io::Environment& environment) {
  io::Directory& root = owner.root();
  VARVE_TRY(io::sync_ancestors(owner.files(), owner.path()));
  VARVE_TRY(root.sync());
  VARVE_TRY(owner.lock().sync());
  VARVE_TRY(root.sync());
  const Id store_id = choose_store_id(options, found, environment);
  if (options.version == 2) {
    return make_store_v2(owner, store_id, options, environment);
  }
  if (!found.segments) {
    VARVE_TRY(root.make_directory(k_segments_name, 0700));
    VARVE_ASSIGN(found.segments, root.open_directory(k_segments_name));
  }
  VARVE_TRY(root.sync());
  owner.hold_segments(std::move(found.segments));
  io::Directory& segments = *owner.segments();
  if (!found.store_id) {
    VARVE_TRY(make_segment(segments, {1, 1, store_id}, environment));
  }
  VARVE_TRY(owner.check());
  VARVE_TRY(sync_file(segments, segment_name(1)));
  VARVE_TRY(segments.sync());
  VARVE_TRY(make_store_marker(root, store_id, environment));
  return owner.check();
}

// True if `path` is there, and may be taken all the same.
Result<bool> is_there(io::FileSystem& files, const std::string& path,
                      const InitializeOptions& options) {
  if (path.empty() || path == "/") {
    return fail(ErrorCode::invalid_argument, "data_directory",
                "the store needs a directory of its own", path);
  }
  const auto identity = files.identity_of(path);
  if (!identity) {
    if (identity.error().system_errno == ENOENT) {
      return false;
    }
    return std::unexpected(identity.error());
  }
  if (const auto root = files.open_directory(path)) {
    const auto entries = (*root)->list();
    if (entries && std::ranges::any_of(*entries, io::is_lost_and_found)) {
      return in_the_way(
          path,
          "the original engine refuses a data directory that contains lost+found; create "
          "the store in a subdirectory, such as " +
              path + "/jobs");
    }
  }
  if (!options.existing) {
    return in_the_way(path, "the path already exists");
  }
  if (identity->type != io::FileType::directory) {
    return in_the_way(path, "the path exists and is not a directory");
  }
  return true;
}

}  // namespace

Result<Ownership> initialize(io::FileSystem& files, const std::string& path,
                             const InitializeOptions& options) {
  io::Environment& environment =
      options.environment != nullptr ? *options.environment : io::system_environment();
  VARVE_TRY(is_there(files, path, options));
  // Without the lock, the files of another creator may vanish while they are judged.
  if (auto allowed = may_initialize(files, path, options);
      !allowed && allowed.error().system_errno != ENOENT) {
    return std::unexpected(std::move(allowed).error());
  }
  VARVE_ASSIGN(Ownership owner, take_directory(files, path, !options.existing));
  // Under the lock once more: only now is it certain that nobody else is at it.
  VARVE_ASSIGN(Beginnings found, judge(owner.root(), path, options.version));
  VARVE_TRY(check_store_id(options, found));
  VARVE_TRY(make_store(owner, std::move(found), options, environment));
  return owner;
}

Result<void> may_initialize(io::FileSystem& files, const std::string& path,
                            const InitializeOptions& options) {
  if (options.version != 1 && options.version != 2) {
    return fail(ErrorCode::invalid_argument, "format_version", "the format version must be 1 or 2");
  }
  if (options.retention && options.version == 1) {
    return fail(ErrorCode::invalid_argument, "retention",
                "a Store v1 keeps every job; a retention needs format version 2");
  }
  VARVE_TRY(check_retention(options.retention.value_or(k_keep_forever)));
  VARVE_ASSIGN(const bool there, is_there(files, path, options));
  Beginnings found;
  if (there) {
    VARVE_ASSIGN(const auto root, files.open_directory(path));
    VARVE_ASSIGN(found, judge(*root, path, options.version));
  }
  return check_store_id(options, found);
}

}  // namespace varve::tay
