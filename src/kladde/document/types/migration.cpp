// SPDX-License-Identifier: MIT OR Apache-2.0
// Decides which steps of open_versioned() and migrate() are due. Both go by exact layouts.

#include <algorithm>

#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "kladde/document/earlier_file.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/document/types/alternative_names.hpp"
#include "kladde/document/types/versions.hpp"

namespace varve::kladde::detail {

namespace {

bool has_names_of(const TypeTable& stored, TypeTable table) {
  std::erase_if(table, is_names_mark);  // earlier releases wrote none
  return std::ranges::mismatch(stored, table, {}, &Type::name, &Type::name).in2 == table.end();
}

// The position in the history of a file that has the layout at `opened`.
Result<std::size_t> position_in(const History& history, std::size_t opened,
                                std::optional<std::uint64_t> version, const std::string& path) {
  const Fingerprint found = type_fingerprint(history.types[opened].table);
  if (!version && std::ranges::count(history.types, found, fingerprint_of_declared) == 1) {
    return opened;
  }
  if (!version && !history.unversioned) {
    return fail(ErrorCode::unsupported, "ambiguous-version",
                "the file has no version, and several versions have its layout; state which one "
                "it is with Migrations::unversioned_is",
                path);
  }
  const std::uint64_t number = version ? *version : *history.unversioned;
  VARVE_ASSIGN(const std::size_t position, position_of_version(history, number, path));
  if (type_fingerprint(history.types[position].table) != found) {
    return fail(ErrorCode::unsupported, k_schema_mismatch,
                base::format("the file does not have the layout declared for its version {}; add a "
                             "step instead of changing a released type",
                             number),
                path);
  }
  return position;
}

// Names how a file that has none of the listed layouts differs from that of its version.
std::unexpected<Error> unlisted_layout(Error refusal, io::FileSystem& files,
                                       const std::string& path, const History& history,
                                       const StoreOptions& options) {
  const TypeTable stored = readable_schema(files, path, options);
  const std::size_t newest = history.steps.size();
  const auto position =
      position_of_version(history, version_in(stored).value_or(history.first + newest), "");
  const TypeTable& table = history.types[position.value_or(newest)].table;
  return std::unexpected(with_rollback_advice(
      with_difference(std::move(refusal), stored, table), files, path, options,
      [&](const std::string& earlier) { return has_root_type(files, earlier, table); }));
}

Result<HeapPointer> open_at_version(io::FileSystem& files, const std::string& path,
                                    const TypeTable& table, std::uint64_t known,
                                    const StoreOptions& options) {
  VARVE_ASSIGN(HeapPointer heap, open_heap(files, path, table, options));
  VARVE_ASSIGN(const TypeTable schema, heap->stored_schema());
  if (const std::uint64_t now = version_in(schema).value_or(known); now != known) {
    return fail(
        ErrorCode::unsupported, "unknown-version",
        base::format("the file has changed from version {} to {}; use a release that knows it",
                     known, now),
        path);
  }
  return heap;
}

Result<WrittenValue> run_step(Heap& heap, const Conversion& convert, const TypeTable& schema,
                              const StoreOptions& options) {
  if (options.read_only) {
    return fail(ErrorCode::invalid_argument, "read_only",
                "the file needs a migration, but was opened read-only", heap.path());
  }
  VARVE_TRY(encode_type_table(schema));
  WrittenValue written;
  VARVE_TRY(convert(root_of(heap), [&](Encoder value) -> Result<void> {
    VARVE_ASSIGN(written, heap.migrate(schema, value, OldFile::dropped));
    return {};
  }));
  return written;
}

TypeTable with_marks_of(TypeTable table, const TypeTable& stored) {
  for (const Type& type : stored) {
    if (type.name.starts_with(k_mark_prefix)) {
      table = with_mark(std::move(table), type.name);
    }
  }
  return table;
}

Result<base::Sha256> digest_after(Heap& heap, const Conversion& convert, const TypeTable& table) {
  base::Sha256 digest{};
  VARVE_TRY(convert(root_of(heap), [&](Encoder value) -> Result<void> {
    VARVE_ASSIGN(digest, heap.digest_of(table, value));
    return {};
  }));
  return digest;
}

}  // namespace

// Every decision is made under the file's lock, so no two processes run the same step.
Result<HeapPointer> open_versioned_heap(io::FileSystem& files, const std::string& path,
                                        const History& history, Encoder initial,
                                        const StoreOptions& options) {
  io::FileSystem& anchored = files.anchored();  // a step may change the working directory
  const std::size_t newest = history.steps.size();
  VARVE_ASSIGN(
      WrittenValue written,
      create_missing_file(anchored, path, versioned_schema(history, newest), initial, options));
  std::string lost_header;
  bool is_placed = false;  // the file's version is known, so no other type is tried
  for (std::size_t index = newest;;) {
    auto opened =
        probe_heap(anchored, path, history.types[index].table, options, std::exchange(written, {}));
    if (!opened && opened.error().reason == k_schema_mismatch) {
      if (index == 0 || is_placed) {
        return unlisted_layout(std::move(opened).error(), anchored, path, history, options);
      }
      --index;
      continue;
    }
    VARVE_ASSIGN(HeapPointer heap, std::move(opened));
    heap->carry_lost_header(lost_header);
    VARVE_ASSIGN(const TypeTable stored, heap->stored_schema());
    const auto version = version_in(stored);
    VARVE_ASSIGN(const std::size_t position, position_in(history, index, version, path));
    is_placed = position != index;
    if (position != index) {
      index = position;
    } else if (index < newest) {
      VARVE_ASSIGN(written, run_step(*heap, history.steps[index],
                                     versioned_schema(history, index + 1), options));
      ++index;
    } else {
      if (!version && !options.read_only) {
        VARVE_TRY(heap->store_schema(versioned_schema(history, newest)));
      }
      heap->reopen = [&anchored, path, options, table = history.types[newest].table,
                      known = history.first + newest] {
        return open_at_version(anchored, path, table, known, options);
      };
      return heap;
    }
  }
}

Result<HeapPointer> open_migrated_heap(io::FileSystem& files, const std::string& path,
                                       const TypeTable& old, const TypeTable& table,
                                       const Conversion& convert, const Conversion& identity,
                                       const StoreOptions& options) {
  io::FileSystem& anchored = files.anchored();
  auto current = probe_heap(anchored, path, table, options);
  if (current && type_fingerprint(old) == type_fingerprint(table)) {
    VARVE_ASSIGN(const TypeTable stored, (*current)->stored_schema());
    if (has_names_of(stored, old) && !has_names_of(stored, table)) {
      // Earlier releases skipped such a step, so the file may have values of both meanings by now.
      VARVE_ASSIGN(const base::Sha256 before, digest_after(**current, identity, table));
      VARVE_ASSIGN(const base::Sha256 after, digest_after(**current, convert, table));
      if (before != after) {
        return fail(ErrorCode::unsupported, "ambiguous-version",
                    "the step changes the value but not its layout, so migrate cannot tell whether "
                    "it is due; use Document::open_versioned",
                    path);
      }
      if (!options.read_only) {
        VARVE_TRY((*current)->store_schema(with_marks_of(table, stored)));
      }
    }
  }
  if (current || current.error().reason != k_schema_mismatch) {
    return current;
  }
  VARVE_ASSIGN(HeapPointer heap, open_heap(anchored, path, old, options));
  VARVE_ASSIGN(const TypeTable stored, heap->stored_schema());
  const std::string step =
      base::format("{}migrated.{}.{}", k_mark_prefix, base::to_hex(type_fingerprint(old)),
                   base::to_hex(type_fingerprint(table)));
  const bool recorded = std::ranges::count(stored, step, &Type::name) != 0;
  // A file that has the old names again was converted back, unless all versions share a name.
  const bool undone = has_names_of(stored, old) && old.front().name != table.front().name;
  if (version_in(stored) || (recorded && !undone)) {
    return fail(ErrorCode::unsupported, k_schema_mismatch,
                "the file has the old type's layout, but has passed this step already or carries a "
                "version; use Document::open_versioned",
                path);
  }
  const TypeTable schema = with_marks_of(recorded ? table : with_mark(table, step), stored);
  std::string lost_header;
  heap->carry_lost_header(lost_header);
  VARVE_ASSIGN(WrittenValue written, run_step(*heap, convert, schema, options));
  heap.reset();
  VARVE_ASSIGN(heap, open_written_heap(anchored, path, table, options, std::move(written)));
  heap->carry_lost_header(lost_header);
  return heap;
}

}  // namespace varve::kladde::detail
