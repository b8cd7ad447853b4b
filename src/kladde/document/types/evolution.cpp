// SPDX-License-Identifier: MIT OR Apache-2.0
// Document::open_evolving().
//
// 1. The stored version selects one of the program's types, and the stored descriptors are matched
//    to that type alone. A writer does this under the file's lock, before it changes a byte.
// 2. The value is loaded as it is stored.
// 3. It is converted by name, and then by each due step, from one heap in memory to the next.
// 4. A writer replaces the file by the result, once. A reader keeps the result in memory.

#include <algorithm>
#include <cerrno>

#include "base/format.hpp"
#include "detect/other_store.hpp"
#include "io/disk_reserve.hpp"
#include "kladde/codec/layout.hpp"
#include "kladde/document/earlier_file.hpp"
#include "kladde/document/heap.hpp"
#include "kladde/document/types/alternative_names.hpp"
#include "kladde/document/types/type_shape.hpp"
#include "kladde/document/types/value_conversion.hpp"
#include "kladde/document/types/versions.hpp"

namespace varve::kladde::detail {

namespace {

// What opening a file takes.
struct EvolutionPlan {
  std::size_t position = 0;        // in the history
  bool is_marked = false;          // the file has a version, and its other marks are current
  std::optional<TypeMatch> match;  // unless the file has the layout at that position
};

bool fits(const TypeTable& stored, const DeclaredType& type) {
  return match_types(stored, type.table, type.changes).has_value();
}

// Whether a file that fits the version at `oldest`, and no older one, must have that version.
bool is_certain(const History& history, const TypeTable& stored, std::size_t oldest) {
  const DeclaredType& type = history.types[oldest];
  // Steps would be skipped. That needs better evidence than a failure to fit the earlier versions,
  // which may be a mistake in their declarations. Of retired versions nothing is known.
  if (history.first > 1 ||
      (oldest > 0 && type_fingerprint(stored) != type_fingerprint(type.table))) {
    return false;
  }
  // A later version that has grown out of this one fits only because this one does. Any other
  // that fits may have written the file.
  return std::ranges::all_of(
      std::span(history.types).subspan(oldest + 1), [&](const DeclaredType& later) {
        return !fits(stored, later) || (fits(type.table, later) && !fits(later.table, type));
      });
}

// Of a file without a version. If it fits none, the result is the one to name in the refusal.
Result<std::size_t> position_by_types(const History& history, const TypeTable& stored,
                                      const std::string& path) {
  const std::size_t oldest =
      std::ranges::find_if(history.types,
                           [&](const DeclaredType& type) { return fits(stored, type); }) -
      history.types.begin();
  const bool fits_any = oldest < history.types.size();
  const bool certain = fits_any && is_certain(history, stored, oldest);
  if (!history.unversioned) {
    if (fits_any && !certain) {
      return fail(ErrorCode::unsupported, "ambiguous-version",
                  "the file has no version, and its types do not show which one it has; state that "
                  "with Migrations::unversioned_is",
                  path);
    }
    return certain ? oldest : 0;
  }
  VARVE_ASSIGN(const std::size_t stated, position_of_version(history, *history.unversioned, path));
  if (!certain && has_passed_step(stored, history, stated)) {
    return fail(ErrorCode::unsupported, "ambiguous-version",
                base::format("unversioned_is states version {0}, but the file records that it has "
                             "passed the next step; state its later version, or if it was "
                             "converted back, open it once with Migrations that end at version {0}",
                             history.first + stated),
                path);
  }
  if (!certain || oldest == stated) {
    return stated;
  }
  if (!fits(stored, history.types[stated])) {
    return oldest;
  }
  // Either the statement is meant for other files, or the stated type was edited since it wrote
  // this one. One reading would skip a step, and the other would repeat it.
  return fail(
      ErrorCode::unsupported, "ambiguous-version",
      base::format("the file has no version; its types show version {0}, but unversioned_is "
                   "states {1}; state {0} for this file, or declare version {1} with the "
                   "types that the file has",
                   history.first + oldest, history.first + stated),
      path);
}

// For a file without descriptors, as a salvage may leave it. Its version is lost with them, so it
// opens only if it has the newest layout and cannot have an older version.
Result<EvolutionPlan> plan_by_fingerprint(const History& history, const Fingerprint& found,
                                          const std::string& path) {
  const TypeTable& newest = history.types.back().table;
  const auto could_be = [&](const DeclaredType& type) { return fits(newest, type); };
  if (found == type_fingerprint(newest) && std::ranges::count_if(history.types, could_be) == 1) {
    return EvolutionPlan{history.steps.size(), false, std::nullopt};
  }
  return fail(ErrorCode::unsupported, k_schema_mismatch,
              "the file has no readable types and no version to match to the program's; restore a "
              "backup, or use Document::open with the type that wrote it",
              path);
}

Result<EvolutionPlan> plan_evolution(Store& store, const History& history,
                                     const StoreOptions& options, const std::string& path) {
  const Fingerprint found = store.roots().root_fingerprint;
  const auto stored = schema_in(store, options, path);
  if (!stored && stored.error().reason != word::type_table) {
    return std::unexpected(stored.error());
  }
  if (!stored || stored->empty() || type_fingerprint(*stored) != found) {
    return plan_by_fingerprint(history, found, path);
  }
  const auto version = version_in(*stored);
  VARVE_ASSIGN(const std::size_t position, version ? position_of_version(history, *version, path)
                                                   : position_by_types(history, *stored, path));
  const TypeTable& declared = history.types[position].table;
  const bool is_marked = version &&
                         alternative_names_in(*stored) == alternative_names_in(declared) &&
                         char_marks_in(*stored) == char_marks_in(declared);
  if (found == type_fingerprint(declared) && !has_moved_namesakes(*stored, declared)) {
    return EvolutionPlan{position, is_marked, std::nullopt};
  }
  auto match = match_types(*stored, declared, history.types[position].changes);
  if (!match) {
    match.error().path = path;
    if (history.types.size() > 1) {
      match.error().message.insert(0, base::format("in version {}, ", history.first + position));
    }
    return std::unexpected(std::move(match).error());
  }
  return EvolutionPlan{position, is_marked, *std::move(match)};
}

// Passes the value of `source`, converted to the newest type, to `store`.
Result<void> convert_to_newest(Heap& source, const History& history, const EvolutionPlan& plan,
                               const StoreValue& store) {
  std::vector<Conversion> due;
  if (plan.match) {
    due.push_back(conversion_by_name(*plan.match, history.types[plan.position]));
  }
  std::ranges::copy(std::span(history.steps).subspan(plan.position), std::back_inserter(due));
  HeapPointer between;
  for (std::size_t i = 0; i + 1 < due.size(); ++i) {
    const TypeTable& table = history.types[history.types.size() - due.size() + i].table;
    HeapPointer next;
    VARVE_TRY(due[i](root_of(between ? *between : source), [&](Encoder value) -> Result<void> {
      VARVE_ASSIGN(next, source.in_memory(table, value));
      return {};
    }));
    between = std::move(next);
  }
  return due.back()(root_of(between ? *between : source), store);
}

Result<WrittenValue> replace_value(Heap& heap, const History& history, const EvolutionPlan& plan,
                                   Encoder value) {
  // A program may remove a field, or run a step, in order to be rid of its values.
  const bool may_discard = plan.position < history.steps.size() || plan.match->discards_values;
  auto done = heap.migrate(versioned_schema(history, history.steps.size()), value,
                           may_discard ? OldFile::dropped : OldFile::kept);
  // The user has only opened the file, and may not expect that to write beside it.
  if (!done && (done.error().code == ErrorCode::io || done.error().reason == "path")) {
    Error& error = done.error();
    error.message += "; converting the document to the program's type replaces its file";
    if (io::is_out_of_space(error)) {
      error.message += ", which needs space for a copy";
    } else if (error.system_errno == EACCES || error.system_errno == EROFS) {
      error.message += ", which needs a writable directory";
    }
  }
  return done;
}

// A full disk must not keep the program from erasing something. The next opening tries again.
Result<void> store_version(Heap& heap, const History& history) {
  auto stored = heap.store_schema(versioned_schema(history, history.steps.size()));
  if (!stored && io::is_out_of_space(stored.error())) {
    return {};
  }
  return stored;
}

Result<HeapPointer> open_at_newest(io::FileSystem& files, const std::string& path,
                                   const History& history, const StoreOptions& options,
                                   WrittenValue written) {
  const std::size_t newest = history.steps.size();
  EvolutionPlan plan;
  const auto choose = [&](Store& store) -> Result<TypeTable> {
    VARVE_ASSIGN(plan, plan_evolution(store, history, options, path));
    return plan.match ? plan.match->stored : history.types[plan.position].table;
  };
  VARVE_TRY(root_type_in(files, path));
  for (std::string lost_header;;) {
    VARVE_ASSIGN(HeapPointer source,
                 load_heap_or_explain(files, path, options, choose, std::exchange(written, {})));
    source->carry_lost_header(lost_header);
    if (!plan.match && plan.position == newest) {
      if (!plan.is_marked && !options.read_only) {
        VARVE_TRY(store_version(*source, history));
      }
      return source;
    }
    HeapPointer converted;
    auto done = convert_to_newest(*source, history, plan, [&](Encoder value) -> Result<void> {
      if (!options.read_only) {
        VARVE_ASSIGN(written, replace_value(*source, history, plan, value));
        return {};
      }
      VARVE_ASSIGN(converted, source->in_memory(history.types[newest].table, value));
      return {};
    });
    if (!done) {
      done.error().path = done.error().path.empty() ? path : done.error().path;
      return std::unexpected(std::move(done).error());
    }
    if (converted) {
      converted->stand_in_for(*source);
      return converted;
    }
  }
}

}  // namespace

Result<HeapPointer> open_evolving_heap(io::FileSystem& files, const std::string& path,
                                       const History& history, Encoder initial,
                                       const StoreOptions& options) {
  io::FileSystem& anchored = files.anchored();  // a step may change the working directory
  for (const DeclaredType& type : history.types) {
    VARVE_TRY(encode_type_table(type.table));
  }
  VARVE_ASSIGN(WrittenValue written,
               create_missing_file(anchored, path, versioned_schema(history, history.steps.size()),
                                   initial, options));
  auto heap = open_at_newest(anchored, path, history, options, std::move(written));
  if (!heap) {
    detect::name_other_store(anchored, path, detect::Product::documents, heap.error());
    return std::unexpected(with_rollback_advice(
        std::move(heap).error(), anchored, path, options, [&](const std::string& earlier) {
          const auto store = peek_at(anchored, earlier, options);
          return store && plan_evolution(**store, history, options, earlier);
        }));
  }
  if (options.read_only) {
    (*heap)->reopen = [&anchored, path, history, options] {
      return open_at_newest(anchored, path, history, options, {});
    };
  }
  return heap;
}

}  // namespace varve::kladde::detail
