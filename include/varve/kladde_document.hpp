// SPDX-License-Identifier: MIT OR Apache-2.0
// Durable C++ values in a kladde file: integers, floats, bool, std::string, filesystem::path,
// vector, deque, list, array, C arrays, pair, tuple, map, unordered_map, set, unordered_set,
// optional, unique_ptr, variant, monostate, chrono durations and times of the system clock, the
// structs and enums of kladde_codec.hpp and kladde_declare.hpp, and the compact containers of
// kladde_encoding.hpp, nested freely. kladde_reflection.hpp makes the macros unnecessary.
//
//   VARVE_ASSIGN(auto file, kladde::Document<Note>::open_evolving("note.kladde"));
//   VARVE_ASSIGN(Note note, file.root().get());
//   note.lines.push_back("water the beans");
//   VARVE_TRY(file.root().set(note));  // writes only the new line
//
// The whole value is kept in memory, so reads do no I/O. Each mutation is one transaction of the
// store, or part of the enclosing Document::transact(); one that fails changes nothing.
#pragma once

#include <concepts>
#include <functional>
#include <memory>
#include <optional>

#include "varve/kladde_defaults.hpp"
#include "varve/kladde_ref.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

namespace detail {

struct HeapDeleter {
  void operator()(Heap* heap) const;
};
using HeapPointer = std::unique_ptr<Heap, HeapDeleter>;
Result<HeapPointer> create_heap(io::FileSystem& files, const std::string& path,
                                const TypeTable& table, Encoder initial,
                                const StoreOptions& options);
Result<HeapPointer> open_heap(io::FileSystem& files, const std::string& path,
                              const TypeTable& table, const StoreOptions& options,
                              std::uint32_t version = 1);
// Reads the value at `root`, converts it, and passes the result to `store`.
using StoreValue = std::function<Result<void>(Encoder)>;
using Conversion = std::function<Result<void>(const Location& root, const StoreValue& store)>;
template <class Old, class New, class Convert>
Conversion conversion_of(Convert convert) {
  return [shared = std::make_shared<Convert>(std::move(convert))](
             const Location& root, const StoreValue& store) -> Result<void> {
    auto old = detail::hold_result([&] { return Ref<Old>(root).get(); });
    VARVE_TRY(old->value);
    auto converted = detail::hold_result([&] { return (*shared)(*std::move(old->value)); });
    if constexpr (std::same_as<decltype(converted->value), New>) {
      return store(encoder_of(converted->value));
    } else {
      auto result = detail::hold_result([&] { return Result<New>(std::move(converted->value)); });
      VARVE_TRY(result->value);
      return store(encoder_of(*result->value));
    }
  };
}
struct History {
  std::uint32_t first = 1;  // the version of layouts[0]
  std::optional<std::uint32_t> unversioned;
  std::vector<DeclaredType> types;
  std::vector<Conversion> steps;  // from each type to the next
};
Result<HeapPointer> open_evolving_heap(io::FileSystem& files, const std::string& path,
                                       const History& history, Encoder initial,
                                       const StoreOptions& options);
Result<void> close_heap(Heap& heap);
Result<void> purge_heap(Heap& heap);
Result<bool> refresh_heap(Heap& heap);
Location root_of(Heap& heap);
// Fails inside a transaction.
Result<Store*> idle_store(Heap& heap);

// A transaction, or a savepoint within one. Rolls back unless commit() succeeds.
class Scope {
 public:
  explicit Scope(Heap& heap);
  ~Scope();
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;
  Result<void> commit();

 private:
  Heap& heap_;
  std::size_t mark_;
  bool committed_ = false;
};

}  // namespace detail

// The versions of a document, for Document::open_evolving(). T is the type of the newest one.
//
//   const auto versions = Migrations<ShopV1>().then<ShopV2>(to_cents).then<Shop>(drop_trial);
template <class T>
class Migrations {
 public:
  // `first` is the number of the oldest version. Raise it when you remove the oldest steps.
  explicit Migrations(std::uint32_t first = 1)
      : history_{first, std::nullopt, {detail::DefaultsCollector::run<T>()}, {}} {}
  // Adds the next version. `convert` takes a T and returns a New or a Result<New>; New may be T.
  template <class New, std::invocable<T> Convert>
  [[nodiscard]] Migrations<New> then(Convert convert) const {
    Migrations<New> next;
    detail::DeclaredType newest = std::exchange(next.history_, history_).types.front();
    next.history_.types.push_back(std::move(newest));
    next.history_.steps.push_back(detail::conversion_of<T, New>(std::move(convert)));
    return next;
  }
  // States the version of a file that has none, in case it could have several.
  [[nodiscard]] Migrations unversioned_is(std::uint32_t number) const {
    Migrations stated = *this;
    stated.history_.unversioned = number;
    return stated;
  }

 private:
  template <class>
  friend class Migrations;
  friend class Document<T>;
  detail::History history_;
};

// A file whose root is a T. Not thread-safe. A mutation is on disk when its call returns, or that
// of the outermost transact(), unless StoreOptions::defer_sync is set. After a failed write or
// sync, the file may have the change or not: open it again. A change after which the file would not
// open with the same options fails with ErrorCode::limit.
template <class T>
class Document {
 public:
  // Opens the file, or creates it with `initial`. Of several processes that call it at once, one
  // gets the file and the others ErrorCode::locked. Fails with ErrorCode::damaged if the value is
  // invalid or damage may have taken a saved change, and ErrorCode::limit if it is larger than
  // `options.max_memory_bytes`. With `options.read_only` the file must exist, the document is a
  // snapshot, and mutations fail.
  //
  // It converts a file that an earlier declaration of T wrote. Fields, enumerators and alternatives
  // are matched by name at any depth, and may be added or reordered. A new field takes its default
  // member value. A number may be widened, a value made optional, and a container replaced by
  // another of its kind. VARVE_KLADDE_RENAMED and VARVE_KLADDE_REMOVED declare what became of a
  // field. Any other difference fails without writing (ErrorCode::unsupported, reason
  // "schema-mismatch"), and so does a version above 1 ("unknown-version").
  //
  // A conversion replaces the file atomically, and needs memory for both values and disk space for
  // both files. Unless a step runs or a field is removed, the earlier file stays as
  // ".NAME.earlier", for rolling the program back. With `options.read_only`, the value is converted
  // in memory instead, now and by each refresh().
  static Result<Document> open_evolving(io::FileSystem& files, const std::string& path,
                                        const T& initial = detail::hold<T>()->value,
                                        const StoreOptions& options = {}) {
    return open_evolving(files, path, Migrations<T>(), initial, options);
  }
  // The same with numbered steps. The file is matched by name only to the type of its own version,
  // and then passes every later step; all of that takes effect together or not at all. A file
  // without a version that could have several fails with "ambiguous-version". A read-only document
  // keeps the steps' functions for refresh(), so what they refer to must outlive it.
  template <std::same_as<Migrations<T>> Versions>  // so that braces are never taken for versions
  static Result<Document> open_evolving(io::FileSystem& files, const std::string& path,
                                        const Versions& versions,
                                        const T& initial = detail::hold<T>()->value,
                                        const StoreOptions& options = {}) {
    VARVE_ASSIGN(detail::HeapPointer heap,
                 detail::open_evolving_heap(files, path, versions.history_,
                                            detail::encoder_of(initial), options));
    return Document(std::move(heap));
  }
  // For a file that must not exist: EEXIST if the path does. The file appears with its type and
  // root, or not at all. It has no version.
  static Result<Document> create(io::FileSystem& files, const std::string& path,
                                 const T& initial = detail::hold<T>()->value,
                                 const StoreOptions& options = {}) {
    VARVE_ASSIGN(detail::HeapPointer heap,
                 detail::create_heap(files, path, types(), detail::encoder_of(initial), options));
    return Document(std::move(heap));
  }
  // For a file that must exist, and must not be converted. Fails as open_evolving() does, and also
  // without writing (ErrorCode::unsupported) if the file has another type than T
  // ("schema-mismatch") or another version than `version` ("unknown-version"). A file without a
  // version opens only as version 1 ("ambiguous-version").
  static Result<Document> open(io::FileSystem& files, const std::string& path,
                               const StoreOptions& options = {}, std::uint32_t version = 1) {
    VARVE_ASSIGN(detail::HeapPointer heap,
                 detail::open_heap(files, path, types(), options, version));
    return Document(std::move(heap));
  }

  // The same calls for a file of the operating system.
  static Result<Document> open_evolving(const std::string& path,
                                        const T& initial = detail::hold<T>()->value,
                                        const StoreOptions& options = {}) {
    return open_evolving(io::posix_file_system(), path, initial, options);
  }
  template <std::same_as<Migrations<T>> Versions>
  static Result<Document> open_evolving(const std::string& path, const Versions& versions,
                                        const T& initial = detail::hold<T>()->value,
                                        const StoreOptions& options = {}) {
    return open_evolving(io::posix_file_system(), path, versions, initial, options);
  }
  static Result<Document> create(const std::string& path,
                                 const T& initial = detail::hold<T>()->value,
                                 const StoreOptions& options = {}) {
    return create(io::posix_file_system(), path, initial, options);
  }
  static Result<Document> open(const std::string& path, const StoreOptions& options = {},
                               std::uint32_t version = 1) {
    return open(io::posix_file_system(), path, options, version);
  }

  // The descriptor table that the file stores.
  static TypeTable types() {
    detail::Descriptors all;
    all.index_of<T>();
    return std::move(all).finish();
  }

  Ref<T> root() { return Ref<T>(detail::root_of(*heap_)); }

  // Runs `body`, which returns Result<void>, as one transaction that reads its own writes. If it
  // fails or throws, all its mutations are undone. Calls may nest; the outermost one commits.
  template <std::invocable Body>
  Result<void> transact(Body body) {
    detail::Scope scope(*heap_);
    VARVE_TRY(body());
    return scope.commit();
  }

  // Brings a read-only document up to date with its file, and returns whether the file had changed.
  // It applies the new transactions, or loads the file again if they are no longer in it.
  // References into containers may become stale, and those to the root and its fields only if the
  // file was replaced. Fails as opening does, and then keeps its value. Not allowed inside
  // transact() or for_each(). A writer is always up to date.
  Result<bool> refresh() { return detail::refresh_heap(*heap_); }

  // As those of Store; not allowed inside transact(). Only StoreOptions::defer_sync needs sync().
  Result<void> sync() { return with_store(&Store::sync); }
  Result<void> flush() { return with_store(&Store::flush); }
  Result<void> compact() { return with_store(&Store::compact); }
  Result<void> close() { return detail::close_heap(*heap_); }
  // StoreStatus::lost_header shows whether opening found the newer header invalid in a way that a
  // crash explains. If there was no crash, the value may be an older one.
  Result<StoreStatus> status() {
    VARVE_ASSIGN(Store * store, detail::idle_store(*heap_));
    return store->status();
  }
  // Replaces the file, atomically and durably, by one that has only the current value: no erased
  // key and no overwritten byte. It also deletes the ".NAME.earlier" of a conversion, unless that
  // has been written to since. References into maps that had erased keys become stale. Needs disk
  // space for both files; not allowed inside transact() or for_each().
  Result<void> purge() { return detail::purge_heap(*heap_); }

 private:
  explicit Document(detail::HeapPointer heap) : heap_(std::move(heap)) {}
  Result<void> with_store(Result<void> (Store::*call)()) {
    VARVE_ASSIGN(Store * store, detail::idle_store(*heap_));
    return (store->*call)();
  }

  detail::HeapPointer heap_;
};

}  // namespace varve::kladde
