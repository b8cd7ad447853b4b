// SPDX-License-Identifier: MIT OR Apache-2.0
// Opens a document's file, and refuses one of another type or version. Opening for writing folds
// the journal, so both are compared before that.
#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "detect/other_store.hpp"
#include "kladde/document/earlier_file.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/document/types/type_match.hpp"
#include "kladde/document/types/versions.hpp"
#include "kladde/write/store_core.hpp"
#include "model/repair_advice.hpp"

namespace varve::kladde::detail {

namespace {

constexpr unsigned k_snapshot_attempts = 5;

Result<void> check_root_type(const Fingerprint& found, const Fingerprint& wanted,
                             const std::string& path) {
  if (found == wanted) {
    return {};
  }
  return fail(ErrorCode::unsupported, k_schema_mismatch,
              "the file's root type has the fingerprint " + base::to_hex(found) + ", not " +
                  base::to_hex(wanted) +
                  "; `varve get --root` shows its value, and Document::open_evolving "
                  "converts it",
              path);
}

// Two versions may have one layout, as when a step has turned euros into cents.
Result<void> check_version(std::optional<std::uint64_t> found, std::uint32_t wanted,
                           const std::string& path) {
  if (found.value_or(1) == wanted) {
    return {};
  }
  if (!found) {
    return fail(ErrorCode::unsupported, "ambiguous-version",
                base::format("the file has no version, but this program expects version {}; open "
                             "it with Document::open_evolving, which stores its version",
                             wanted),
                path);
  }
  return fail(ErrorCode::unsupported, k_unknown_version,
              base::format("the file has version {0}, but this program expects version {1}, in "
                           "which its values may have another meaning; use Document::open_evolving "
                           "with the file's Migrations, or pass {0} to Document::open if the "
                           "program is written for that version",
                           *found, wanted),
              path);
}

// The types to load the store with, if it has exactly this type and version.
Result<TypeTable> exact_types(Store& store, const TypeTable& table, std::uint32_t version,
                              const StoreOptions& options, const std::string& path) {
  VARVE_TRY(check_root_type(store.roots().root_fingerprint, type_fingerprint(table), path));
  const auto stored = schema_in(store, options, path);
  if (!stored && stored.error().reason != word::type_table) {
    return std::unexpected(stored.error());
  }
  // A file that has lost its descriptors opens by its fingerprint alone. A purge then stores these
  // types, so they need the version that the caller has stated.
  if (!stored || stored->empty()) {
    return version == 1 ? table : with_version(table, version);
  }
  if (has_moved_namesakes(*stored, table)) {
    return fail(ErrorCode::unsupported, k_schema_mismatch,
                "alternatives of one name have another order in the file; Document::open_evolving "
                "converts it",
                path);
  }
  VARVE_TRY(check_version(version_in(*stored), version, path));
  return table;
}

// Makes the refusal of another type name how `stored` differs from `table`.
Error with_difference(Error refusal, const TypeTable& stored, const TypeTable& table) {
  if (stored.empty()) {
    return refusal;
  }
  if (const auto match = match_types(stored, table); !match) {
    refusal.message = match.error().message;
  } else if (!match->first_change.empty()) {
    refusal.message = match->first_change + "; Document::open_evolving converts the file";
  }
  return refusal;
}

Result<HeapPointer> load_heap(io::FileSystem& files, const std::string& path,
                              const StoreOptions& options, const ChooseType& choose,
                              WrittenValue written) {
  for (unsigned attempt = 1;; ++attempt) {
    TypeTable table;
    VARVE_ASSIGN(auto store,
                 open_document_store(files, path, options, [&](Store& opened) -> Result<void> {
                   VARVE_ASSIGN(table, choose(opened));
                   return {};
                 }));
    HeapPointer heap(new Heap(files, path, std::move(table), options, std::move(store)));
    auto loaded = heap->load(std::exchange(written, {}));
    if (loaded) {
      return heap;
    }
    if (loaded.error().code != ErrorCode::locked || attempt == k_snapshot_attempts) {
      return std::unexpected(std::move(loaded).error());
    }
  }
}

Result<HeapPointer> load_exact_heap(io::FileSystem& files, const std::string& path,
                                    const TypeTable& table, const StoreOptions& options,
                                    std::uint32_t version, WrittenValue written) {
  const Fingerprint wanted = type_fingerprint(table);
  VARVE_ASSIGN(const auto found, root_type_in(files, path));
  VARVE_TRY(check_root_type(found.value_or(wanted), wanted, path));
  const auto choose = [&](Store& store) {
    return exact_types(store, table, version, options, path);
  };
  return load_heap_or_explain(files, path, options, choose, std::move(written));
}

}  // namespace

Result<std::optional<Fingerprint>> root_type_in(io::FileSystem& files, const std::string& path) {
  VARVE_ASSIGN(const auto file, files.open_file(path, io::OpenMode::read));
  VARVE_ASSIGN(const Slots slots, read_slots(*file));
  if (!slots.governing) {
    return std::nullopt;
  }
  const Header& header = slots.slot[*slots.governing].header;
  if (const Slot& other = slots.slot[1 - *slots.governing];
      header.root_allocation == 0 && other.has_magic && !other.valid()) {
    return fail(ErrorCode::damaged, word::other_slot,
                "the header that names the root value is corrupt; `" + model::repair_command(path) +
                    "` shows what can be recovered",
                path);
  }
  return header.root_fingerprint;
}

Result<std::unique_ptr<Store>> open_document_store(
    io::FileSystem& files, const std::string& path, const StoreOptions& options,
    const std::function<Result<void>(Store&)>& accept) {
  Result<void> accepted;
  // The heap has every byte in memory, so the store's cache serves only loading and flushing.
  StoreCore::Use use{.cache_pages = 512,
                     .stay_pinned = true,
                     .short_pauses = true,
                     .end_pages_on_request = EndPages::of_this_run,
                     .marks_syncs = true,
                     .refuses_lost_header = true};
  if (accept) {
    use.accept = [&](Store& store) { return accepted = accept(store); };
  }
  auto store = StoreCore::open(files, path, options, use);
  VARVE_TRY(accepted);
  if (!store && store.error().code == ErrorCode::damaged) {
    store.error().message += "; " + model::repair_advice(path);
  }
  return store;
}

Result<TypeTable> schema_in(Store& store, const StoreOptions& options, const std::string& path) {
  const Id id = store.roots().schema_table;
  if (id == 0) {
    return TypeTable();
  }
  if (store.size(id) > options.max_memory_bytes) {
    return fail(ErrorCode::limit, word::limit, "the schema exceeds the memory limit", path);
  }
  base::Bytes encoded(store.size(id));
  VARVE_TRY(store.read(id, 0, encoded));
  return decode_type_table(encoded);
}

Result<std::unique_ptr<Store>> peek_at(io::FileSystem& files, const std::string& path,
                                       StoreOptions options) {
  options.read_only = true;
  return open_document_store(files, path, options);
}

TypeTable readable_schema(io::FileSystem& files, const std::string& path,
                          const StoreOptions& options) {
  const auto store = peek_at(files, path, options);
  TypeTable stored = store ? schema_in(**store, options, path).value_or(TypeTable()) : TypeTable();
  if (!stored.empty() && type_fingerprint(stored) != (*store)->roots().root_fingerprint) {
    stored.clear();
  }
  return stored;
}

Result<HeapPointer> load_heap_or_explain(io::FileSystem& files, const std::string& path,
                                         const StoreOptions& options, const ChooseType& choose,
                                         WrittenValue written) {
  bool has_chosen = false;
  const auto choose_once = [&](Store& store) {
    has_chosen = true;
    return choose(store);
  };
  auto heap = load_heap(files, path, options, choose_once, std::move(written));
  if (!heap && !has_chosen && !options.read_only) {
    if (const auto snapshot = peek_at(files, path, options)) {
      VARVE_TRY(choose(**snapshot));
    }
  }
  return heap;
}

Result<HeapPointer> open_written_heap(io::FileSystem& files, const std::string& path,
                                      const TypeTable& table, const StoreOptions& options,
                                      std::uint32_t version, WrittenValue written) {
  VARVE_TRY(encode_type_table(table));
  auto heap = load_exact_heap(files, path, table, options, version, std::move(written));
  if (!heap) {
    Error refusal = std::move(heap).error();
    detect::name_other_store(files, path, detect::Product::documents, refusal);
    if (refusal.reason == k_schema_mismatch) {
      refusal = with_difference(std::move(refusal), readable_schema(files, path, options), table);
    }
    return std::unexpected(with_rollback_advice(
        std::move(refusal), files, path, options, [&](const std::string& earlier) {
          const auto store = peek_at(files, earlier, options);
          return store && exact_types(**store, table, version, options, earlier);
        }));
  }
  if (options.read_only) {
    (*heap)->reopen = [&anchored = files.anchored(), path, table, options, version] {
      return open_heap(anchored, path, table, options, version);
    };
  }
  return heap;
}

Result<HeapPointer> open_heap(io::FileSystem& files, const std::string& path,
                              const TypeTable& table, const StoreOptions& options,
                              std::uint32_t version) {
  return open_written_heap(files, path, table, options, version, {});
}

}  // namespace varve::kladde::detail
