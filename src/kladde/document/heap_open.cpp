// SPDX-License-Identifier: MIT OR Apache-2.0
// Opens a document's file, and refuses one of another type. Opening for writing folds the journal,
// so the type is compared before that.
#include "base/text_coding.hpp"
#include "detect/other_store.hpp"
#include "kladde/document/earlier_file.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/document/types/type_match.hpp"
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
                  "; `varve get --root` shows its value, and Document::migrate converts it",
              path);
}

// A file that has lost its descriptors opens by its fingerprint alone.
Result<void> check_namesakes(Store& store, const TypeTable& table, const StoreOptions& options,
                             const std::string& path) {
  const auto stored = schema_in(store, options, path);
  if (!stored && stored.error().reason != word::type_table) {
    return std::unexpected(stored.error());
  }
  if (!stored || !has_moved_namesakes(*stored, table)) {
    return {};
  }
  return fail(ErrorCode::unsupported, k_schema_mismatch,
              "alternatives of one name have another order in the file; Document::open_evolving "
              "converts it",
              path);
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
                     .end_pages_on_request = EndPages::of_this_run};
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

Result<HeapPointer> probe_heap(io::FileSystem& files, const std::string& path,
                               const TypeTable& table, const StoreOptions& options,
                               WrittenValue written) {
  VARVE_TRY(encode_type_table(table));
  const Fingerprint wanted = type_fingerprint(table);
  VARVE_ASSIGN(const auto found, detect::naming_other_store(files, path, detect::Product::documents,
                                                            root_type_in(files, path)));
  VARVE_TRY(check_root_type(found.value_or(wanted), wanted, path));
  const bool needs_names = has_namesakes(table);
  const auto choose = [&](Store& store) -> Result<TypeTable> {
    VARVE_TRY(check_root_type(store.roots().root_fingerprint, wanted, path));
    if (needs_names) {
      VARVE_TRY(check_namesakes(store, table, options, path));
    }
    return table;
  };
  const auto load = needs_names ? load_heap_or_explain : load_heap;
  return detect::naming_other_store(files, path, detect::Product::documents,
                                    load(files, path, options, choose, std::move(written)));
}

bool has_root_type(io::FileSystem& files, const std::string& path, const TypeTable& table) {
  const auto found = root_type_in(files, path);
  return found && *found == type_fingerprint(table);
}

Result<HeapPointer> open_written_heap(io::FileSystem& files, const std::string& path,
                                      const TypeTable& table, const StoreOptions& options,
                                      WrittenValue written) {
  auto heap = probe_heap(files, path, table, options, std::move(written));
  if (heap || heap.error().reason != k_schema_mismatch) {
    return heap;
  }
  return std::unexpected(with_rollback_advice(
      with_difference(std::move(heap).error(), readable_schema(files, path, options), table), files,
      path, options,
      [&](const std::string& earlier) { return has_root_type(files, earlier, table); }));
}

Result<HeapPointer> open_heap(io::FileSystem& files, const std::string& path,
                              const TypeTable& table, const StoreOptions& options) {
  return open_written_heap(files, path, table, options, {});
}

}  // namespace varve::kladde::detail
