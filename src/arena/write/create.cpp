// SPDX-License-Identifier: MIT OR Apache-2.0
// New, empty stores (sections 1.1, 1.2 and 7 step 2).
#include "arena/write/create.hpp"

#include <algorithm>
#include <cerrno>
#include <functional>

#include "arena/codec/entries.hpp"
#include "arena/write/journal.hpp"
#include "base/text_coding.hpp"
#include "engine/files/inner_swap.hpp"
#include "io/create_or_undo.hpp"
#include "io/publish.hpp"
#include "io/sync_ancestors.hpp"

namespace varve::arena {

namespace {

constexpr std::uint32_t k_tenant_schema = 5;
constexpr std::uint64_t k_max_embedding_dimensions = 65536;
// A segment that ends early keeps its full length, as a hole. Version 3 has the shortest.
constexpr std::uint32_t k_log_version = 3;

Result<void> publish_text(io::Directory& directory, std::string_view name,
                          const std::string& text) {
  return io::publish_bytes(directory, name, base::as_bytes(text), io::Replace::no,
                           io::system_environment());
}

StoreSchema schema_of(const CreateOptions& options, const std::optional<EmbeddingSpace>& space) {
  StoreSchema schema;
  schema.version = k_oldest_schema;
  schema.dimensions = options.dimensions;
  schema.meaning_enabled = options.meaning_enabled;
  schema.text_encoder = "multiscale-words-v1";
  schema.vector_encoder = "signed-projection-v2";
  schema.metric = "jaccard";
  if (space) {
    schema.version = k_tenant_schema;
    schema.embedding_space = Json::object()
                                 .set("model", space->model)
                                 .set("revision", space->revision)
                                 .set("dimensions", space->dimensions)
                                 .set("normalization", "l2")
                                 .set("metric", "cosine")
                                 .text();
  }
  return schema;
}

// Only an empty directory or the root of an empty volume may be there.
Result<void> refuse_if_occupied(io::FileSystem& files, const std::string& path) {
  const auto identity = files.identity_of(path);
  if (!identity) {
    return is_missing(identity.error()) ? Result<void>()
                                        : Result<void>(std::unexpected(identity.error()));
  }
  if (identity->type != io::FileType::directory) {
    return fail_errno(EEXIST, "init", path);
  }
  VARVE_ASSIGN(const auto directory, files.open_directory(path));
  VARVE_ASSIGN(const auto entries, directory->list());
  return std::ranges::all_of(entries, io::is_lost_and_found)
             ? Result<void>()
             : Result<void>(fail_errno(EEXIST, "init", path));
}

// The manifest and the first segment of a bare arena. The caller holds the store's lock.
Result<void> create_empty_log(io::Directory& directory, const SegmentShape& shape) {
  const Geometry geometry = *geometry_of(k_log_version);
  const std::string manifest = manifest_text({geometry.version, geometry.segment_bytes});
  VARVE_TRY(io::publish_bytes(directory, k_manifest_name, base::as_bytes(manifest),
                              io::Replace::no_under_lock, io::system_environment()));
  VARVE_TRY(create_segment_file(directory, 0, geometry, shape));
  return {};
}

Result<void> create_empty_standalone_log(io::Directory& directory) {
  // Before the manifest, which makes the directory a log.
  VARVE_TRY(directory.open_file(k_standalone_name, io::OpenMode::create));
  VARVE_TRY(directory.sync());
  return create_empty_log(directory, {std::nullopt, true});
}

// Calls `create` where there is nothing, or only what an interrupted creation left. The store's
// lock keeps a second creator away.
Result<void> create_if_absent(io::FileSystem& files, const std::string& path,
                              const std::function<Result<void>(io::Directory&)>& create) {
  VARVE_ASSIGN(const auto directory, files.make_directories(path));
  const auto is_staged = [](const io::DirectoryEntry& entry) {
    return entry.name.starts_with("." + std::string(k_manifest_name) + ".");
  };
  const auto is_data = [&](const io::DirectoryEntry& entry) {
    return entry.name != k_lock_name && entry.name != k_standalone_name && !is_staged(entry) &&
           !io::is_lost_and_found(entry);
  };
  const auto is_of_store = [&](const io::DirectoryEntry& entry) {
    return is_data(entry) && model::kind_of(k_entries, entry.name) != model::EntryKind::unknown;
  };
  VARVE_ASSIGN(auto entries, directory->list());
  if (std::ranges::any_of(entries, is_of_store)) {
    return {};
  }
  if (std::ranges::any_of(entries, is_data)) {
    VARVE_TRY(model::refuse_inner_swap(files, path));
    return fail(ErrorCode::not_a_store, "not-empty",
                "the directory has other files and no log; name a new or empty directory", path);
  }
  VARVE_ASSIGN(const auto lock, directory->open_file(k_lock_name, io::OpenMode::create));
  VARVE_TRY(lock->lock(io::LockKind::exclusive));
  VARVE_ASSIGN(entries, directory->list());
  if (std::ranges::any_of(entries, is_data)) {
    return {};
  }
  for (const io::DirectoryEntry& entry : entries) {
    if (is_staged(entry)) {
      VARVE_TRY(directory->remove_file(entry.name));
    }
  }
  VARVE_TRY(io::sync_ancestors(files, path));
  return create(*directory);
}

}  // namespace

Result<WriteReport> create_store(io::FileSystem& files, const std::string& path,
                                 const CreateOptions& options) {
  return create_store(files, path, options, std::nullopt);
}

Result<WriteReport> create_store(io::FileSystem& files, const std::string& path,
                                 const CreateOptions& options,
                                 const std::optional<EmbeddingSpace>& space) {
  if (space &&
      (options.bare || space->dimensions == 0 || space->dimensions > k_max_embedding_dimensions ||
       space->model.empty() || space->revision.empty() || !base::is_utf8(space->model) ||
       !base::is_utf8(space->revision))) {
    return fail(ErrorCode::invalid_argument, "embedding-dimensions",
                "an embedding space needs --embedding-dimensions of 1 to 65536, names that are "
                "not empty, and a store that is not --bare");
  }
  const auto geometry = geometry_of(options.version);
  if (!geometry || options.version < 2) {
    return fail(ErrorCode::invalid_argument, "version",
                "the format version of a new store must be 2, 3 or 4");
  }
  if (options.dimensions == 0 || options.dimensions > k_max_dimensions) {
    return fail(ErrorCode::invalid_argument, "dimensions", "the dimensions must be 1 to 1000000");
  }
  VARVE_TRY(refuse_if_occupied(files, path));
  const std::string schema = schema_text(schema_of(options, space));
  const std::string manifest = manifest_text({options.version, geometry->segment_bytes});
  const std::string prefix = options.bare ? "" : std::string(k_arena_directory) + "/";
  WriteReport report;
  report.dry_run = options.dry_run;
  if (!options.bare) {
    report.actions.push_back({std::string(k_schema_name), "create", 0, schema.size()});
  }
  report.actions.push_back({prefix + std::string(k_manifest_name), "create", 0, manifest.size()});
  report.actions.push_back({prefix + segment_name(0), "create", 0, geometry->new_segment_bytes()});
  const std::string schema_sidecar = std::string(k_schema_name).append(k_sidecar_suffix);
  const std::string manifest_sidecar = std::string(k_manifest_name).append(k_sidecar_suffix);
  if (space) {
    report.actions.push_back({schema_sidecar, "create", 0, sidecar_text(schema).size()});
    report.actions.push_back(
        {prefix + manifest_sidecar, "create", 0, sidecar_text(manifest).size()});
  }
  if (options.dry_run) {
    return report;
  }
  const auto create = [&]() -> Result<void> {
    VARVE_ASSIGN(auto arena, files.make_directories(path));
    VARVE_TRY(io::sync_ancestors(files, path));
    if (space) {
      VARVE_TRY(publish_text(*arena, schema_sidecar, sidecar_text(schema)));
    }
    if (!options.bare) {
      // First, since the engine refuses an arena without it.
      VARVE_TRY(publish_text(*arena, k_schema_name, schema));
      VARVE_TRY(arena->make_directory(k_arena_directory, 0700));
      VARVE_TRY(arena->sync());
      VARVE_ASSIGN(arena, arena->open_directory(k_arena_directory));
    }
    if (space) {
      VARVE_TRY(publish_text(*arena, manifest_sidecar, sidecar_text(manifest)));
    }
    VARVE_TRY(publish_text(*arena, k_manifest_name, manifest));
    VARVE_TRY(create_segment_file(*arena, 0, *geometry));
    return {};
  };
  VARVE_TRY(io::create_or_undo(files, path,
                               {segment_name(0), k_manifest_name, manifest_sidecar,
                                k_arena_directory, k_schema_name, schema_sidecar},
                               create));
  return report;
}

Result<WriteReport> create_standalone_log(io::FileSystem& files, const std::string& path,
                                          const WriteRequest& request) {
  for (const char* name : {"format-version", "dimensions", "no-meaning", "embedding-dimensions",
                           "embedding-model", "embedding-revision"}) {
    if (request.options.contains(name)) {
      return fail(ErrorCode::invalid_argument, name,
                  "--" + std::string(name) + " does not apply to a standalone log");
    }
  }
  VARVE_TRY(refuse_if_occupied(files, path));
  WriteReport report;
  report.dry_run = request.dry_run;
  for (const std::string& name :
       {std::string(k_standalone_name), std::string(k_manifest_name), segment_name(0)}) {
    report.actions.push_back({name, "create", 0, 0});
  }
  if (request.dry_run) {
    return report;
  }
  const auto create = [&]() -> Result<void> {
    VARVE_ASSIGN(const auto directory, files.make_directories(path));
    VARVE_TRY(io::sync_ancestors(files, path));
    {
      VARVE_ASSIGN(const auto lock,
                   directory->open_file(k_lock_name, io::OpenMode::create_exclusive));
      VARVE_TRY(lock->lock(io::LockKind::exclusive));
      VARVE_TRY(create_empty_standalone_log(*directory));
    }
    // Opening adds the notes and the reserve with which a log restarts on a full disk.
    return Journal::Impl(files, path, {}, std::nullopt, nullptr).open();
  };
  VARVE_TRY(io::create_or_undo(files, path,
                               {k_first_record_name, k_committed_end_name, ".varve-",
                                segment_name(0), k_manifest_name, k_standalone_name, k_lock_name},
                               create));
  return report;
}

Result<void> create_standalone_if_absent(io::FileSystem& files, const std::string& path) {
  return create_if_absent(files, path, create_empty_standalone_log);
}

Result<void> create_log_if_absent(io::FileSystem& files, const std::string& path,
                                  const JournalOptions& options) {
  const JournalOptions chosen = with_stored_choice(options, StoreMap());
  return create_if_absent(files, path, [&](io::Directory& directory) {
    return create_empty_log(directory, {chosen.segment_bytes, chosen.without_holes});
  });
}

}  // namespace varve::arena
