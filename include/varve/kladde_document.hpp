// SPDX-License-Identifier: MIT OR Apache-2.0
// Durable C++ values in a kladde file: integers, floats, bool, std::string, std::vector, std::map,
// std::unordered_map, std::optional, std::variant of structs, and the structs, enums and compact
// containers of kladde_codec.hpp, nested freely.
//
//   VARVE_ASSIGN(auto note, kladde::Document<Note>::open_or_create(files, "note.kladde"));
//   VARVE_TRY(note.root().field(&Note::lines).push_back("water the beans"));
//
// The whole value is kept in memory, so reads do no I/O. Each mutation is one transaction of the
// store, or part of the enclosing Document::transact(); one that fails changes nothing.
#pragma once

#include <concepts>
#include <functional>
#include <memory>
#include <optional>

#include "varve/kladde_codec.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde {

template <class T>
class Ref;
template <class T>
class Document;

namespace detail {

// Where a value is stored: a place of fixed offset, and the steps from there through enums and
// packed values, whose contents move. `fault` is set instead if the way there failed.
struct Location {
  struct Step {
    std::size_t index = 0;         // of a field, a variant or an element
    std::uint64_t generation = 0;  // of a packed vector's allocation
  };
  Heap* heap = nullptr;
  Id id = 0;
  std::uint32_t offset = 0;
  std::uint32_t first_type = 0;  // of the value at the offset
  std::uint32_t type = 0;        // of the value after the steps
  std::uint64_t generation = 0;
  const char* fault = nullptr;
  std::vector<Step> steps = {};
};

// A borrowed value together with the function that encodes it.
struct Encoder {
  const void* value;
  Result<void> (*encode)(Output& out, const void* value);
};
template <class T>
Encoder encoder_of(const T& value) {
  return {&value, [](Output& out, const void* erased) {
            return Codec<T>::encode(out, *static_cast<const T*>(erased));
          }};
}
template <class K>
std::span<const std::byte> key_bytes(const K& key) {
  if constexpr (std::is_same_v<K, std::string> || ByteString<K>) {
    return std::as_bytes(std::span(key));
  } else {
    return std::as_bytes(std::span(&key, 1));
  }
}

Location field_of(const Location& record, std::size_t position);
Location element_of(const Location& vector, std::size_t index);
Location entry_of(const Location& map, std::span<const std::byte> key);
// The fields of one variant of an enum, as a struct.
Location variant_of(const Location& choice, std::size_t index);
VARVE_NODISCARD Result<Input> input_at(const Location& location);
VARVE_NODISCARD Result<std::size_t> variant_index(const Location& choice);
// The bytes of the value of `key`; null if the map does not have it.
VARVE_NODISCARD Result<const std::byte*> find_entry(const Location& map,
                                                    std::span<const std::byte> key);
// The same for up to k_keys_per_batch keys.
inline constexpr std::size_t k_keys_per_batch = 256;
VARVE_NODISCARD Result<void> find_entries(const Location& map,
                                          std::span<const std::span<const std::byte>> keys,
                                          const std::byte** values);
enum class Counted : std::uint8_t { bytes, elements, entries };
VARVE_NODISCARD Result<std::size_t> count_of(const Location& container, Counted what);
VARVE_NODISCARD Result<void> assign(const Location& location, Encoder value);
// Without an index or offset, these two append.
VARVE_NODISCARD Result<void> insert_element(const Location& vector,
                                            std::optional<std::size_t> index, Encoder value);
VARVE_NODISCARD Result<void> replace_text(const Location& text, std::optional<std::size_t> offset,
                                          std::size_t length, std::string_view replacement);
VARVE_NODISCARD Result<void> erase_elements(const Location& vector, std::size_t index,
                                            std::size_t count);
VARVE_NODISCARD Result<void> put_entry(const Location& map, std::span<const std::byte> key,
                                       Encoder value);
VARVE_NODISCARD Result<bool> erase_entry(const Location& map, std::span<const std::byte> key);
std::unexpected<Error> nested_too_deeply();

struct HeapDeleter {
  void operator()(Heap* heap) const;
};
using HeapPointer = std::unique_ptr<Heap, HeapDeleter>;
VARVE_NODISCARD Result<void> create_heap(io::FileSystem& files, const std::string& path,
                                         const TypeTable& table, Encoder initial,
                                         const StoreOptions& options);
VARVE_NODISCARD Result<HeapPointer> open_heap(io::FileSystem& files, const std::string& path,
                                              const TypeTable& table, const StoreOptions& options);
// Reads the value at `root`, converts it, and passes the result to `store`.
using StoreValue = std::function<Result<void>(Encoder)>;
using Conversion = std::function<Result<void>(const Location& root, const StoreValue& store)>;
template <class Old, class New, class Convert>
Conversion conversion_of(Convert convert) {
  return [shared = std::make_shared<Convert>(std::move(convert))](
             const Location& root, const StoreValue& store) -> Result<void> {
    VARVE_ASSIGN(Old value, Ref<Old>(root).get());
    VARVE_ASSIGN(const New converted, Result<New>((*shared)(std::move(value))));
    return store(encoder_of(converted));
  };
}
struct History {
  std::uint32_t first = 1;  // the version of layouts[0]
  std::optional<std::uint32_t> unversioned;
  std::vector<TypeTable> layouts;
  std::vector<Conversion> steps;  // from each layout to the next
};
VARVE_NODISCARD Result<HeapPointer> open_versioned_heap(io::FileSystem& files,
                                                        const std::string& path,
                                                        const History& history, Encoder initial,
                                                        const StoreOptions& options);
VARVE_NODISCARD Result<HeapPointer> open_migrated_heap(
    io::FileSystem& files, const std::string& path, const TypeTable& old, const TypeTable& table,
    const Conversion& convert, const Conversion& identity, const StoreOptions& options);
VARVE_NODISCARD Result<void> close_heap(Heap& heap);
VARVE_NODISCARD Result<void> purge_heap(Heap& heap);
Location root_of(Heap& heap);
// Fails inside a transaction.
VARVE_NODISCARD Result<Store*> idle_store(Heap& heap);

// A transaction, or a savepoint within one. Rolls back unless commit() succeeds.
class Scope {
 public:
  explicit Scope(Heap& heap);
  ~Scope();
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;
  VARVE_NODISCARD Result<void> commit();

 private:
  Heap& heap_;
  std::size_t mark_;
  bool committed_ = false;
};

// An iteration in progress. The heap keeps `next` in step with changes of the container.
struct Walk {
  explicit Walk(Location walked);
  ~Walk();
  Walk(const Walk&) = delete;
  Walk& operator=(const Walk&) = delete;
  // These set the last three members; false at the end.
  VARVE_NODISCARD Result<bool> next_entry();
  VARVE_NODISCARD Result<bool> next_element();

  Location container;
  std::size_t next = 0;  // a slot of a map, or an element of a vector
  std::uint32_t serial = 0;
  Input key{};
  Input value{};
  Location location;  // of the value
};

// What for_each() passes for a T: see Ref.
template <class T>
auto view_of(Input in, const Location& location) {
  if constexpr (Scalar<T> || Enum<T>) {
    T value{};
    Codec<T>::decode(in, value);
    return value;
  } else if constexpr (std::same_as<T, std::string>) {
    const auto bytes = take_content(in, Layout::packed);
    return std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  } else if constexpr (ByteString<T>) {
    const auto bytes = take_content(in, Layout::slotted);
    return std::span(reinterpret_cast<const typename T::value_type*>(bytes.data()), bytes.size());
  } else {
    return Ref<T>(location);
  }
}

// Calls a visitor of for_each(), and returns whether to continue.
template <class Visit, class First, class Second>
VARVE_NODISCARD Result<bool> visit_with(Visit& visit, First first, Second second) {
  using Returned = std::invoke_result_t<Visit&, First&, Second&>;
  if constexpr (std::is_void_v<Returned>) {
    visit(first, second);
    return true;
  } else if constexpr (std::same_as<Returned, Result<void>>) {
    VARVE_TRY(visit(first, second));
    return true;
  } else {
    return visit(first, second);
  }
}

// What a reference to any type offers.
template <class T>
class RefBase {
 public:
  explicit RefBase(Location location) : location_(std::move(location)) {}

  // A copy of the value. ErrorCode::limit if containers nest deeper than 256 levels in it.
  VARVE_NODISCARD Result<T> get() const {
    VARVE_ASSIGN(Input in, input_at(location_));
    T value{};
    if (!Codec<T>::decode(in, value)) {
      return nested_too_deeply();
    }
    return value;
  }
  // Replaces the value and frees all that the old one owned.
  VARVE_NODISCARD Result<void> set(const T& value) const {
    return assign(location_, encoder_of(value));
  }

 protected:
  const Location& location() const { return location_; }

 private:
  Location location_;
};

}  // namespace detail

// A reference to a value in a document; it must not outlive the document. Navigation does not fail:
// an index out of range or a missing key is reported (ErrorCode::invalid_argument) by the first
// call that reads or writes. So is a reference that has become stale: one into a container that has
// since been replaced, lost an element, had one inserted before its end, or had a change rolled
// back. A reference into a SmallVector names a position, and does not become stale.
//
// Vectors and maps have for_each(), which copies nothing. Its visitor gets a number or an enum by
// value, a std::string as std::string_view, a byte string as std::span, and any other value as a
// Ref. It returns void, bool (false stops), Result<void> or Result<bool>; an error or an exception
// ends the iteration. It may change the document, and erase from the container: each element that
// stays is visited once. A view survives erase(), put() and set(), but not an edit of that very
// string in place, nor the end of the visit.
template <class T>
class Ref : public detail::RefBase<T> {
 public:
  using detail::RefBase<T>::RefBase;
};

template <detail::Struct T>
class Ref<T> : public detail::RefBase<T> {
 public:
  using detail::RefBase<T>::RefBase;
  template <class M>
  Ref<M> field(M T::* member) const {
    return Ref<M>(detail::field_of(this->location(), detail::Codec<T>::position_of(member)));
  }
};

// Text is UTF-8. Sizes and offsets count bytes, and a range may not split a character.
template <detail::Text T>
class Ref<T> : public detail::RefBase<T> {
 public:
  using detail::RefBase<T>::RefBase;
  VARVE_NODISCARD Result<std::size_t> size() const {
    return detail::count_of(this->location(), detail::Counted::bytes);
  }
  VARVE_NODISCARD Result<void> append(std::string_view text) const {
    return detail::replace_text(this->location(), std::nullopt, 0, text);
  }
  VARVE_NODISCARD Result<void> replace(std::size_t offset, std::size_t length,
                                       std::string_view text) const {
    return detail::replace_text(this->location(), offset, length, text);
  }
};

template <class T>
class Ref<std::optional<T>> : public detail::RefBase<std::optional<T>> {
 public:
  using detail::RefBase<std::optional<T>>::RefBase;
  VARVE_NODISCARD Result<bool> has_value() const {
    VARVE_ASSIGN(const std::size_t index, detail::variant_index(this->location()));
    return index == 1;
  }
  // Its calls fail while the optional is empty.
  Ref<T> value() const {
    return Ref<T>(detail::field_of(detail::variant_of(this->location(), 1), 0));
  }
};

template <class... A>
class Ref<std::variant<A...>> : public detail::RefBase<std::variant<A...>> {
 public:
  using detail::RefBase<std::variant<A...>>::RefBase;
  VARVE_NODISCARD Result<std::size_t> index() const {
    return detail::variant_index(this->location());
  }
  // Its calls fail while the variant has another alternative.
  template <class T>
    requires(std::same_as<T, A> || ...)
  Ref<T> as() const {
    constexpr std::array matches{std::same_as<T, A>...};
    const auto position = std::ranges::find(matches, true) - matches.begin();
    return Ref<T>(detail::variant_of(this->location(), static_cast<std::size_t>(position)));
  }
};

template <detail::Vector V>
class Ref<V> : public detail::RefBase<V> {
  using T = typename V::value_type;

 public:
  using detail::RefBase<V>::RefBase;
  VARVE_NODISCARD Result<std::size_t> size() const {
    return detail::count_of(this->location(), detail::Counted::elements);
  }
  Ref<T> at(std::size_t index) const { return Ref<T>(detail::element_of(this->location(), index)); }
  VARVE_NODISCARD Result<void> push_back(const T& value) const {
    return detail::insert_element(this->location(), std::nullopt, detail::encoder_of(value));
  }
  VARVE_NODISCARD Result<void> insert(std::size_t index, const T& value) const {
    return detail::insert_element(this->location(), index, detail::encoder_of(value));
  }
  VARVE_NODISCARD Result<void> erase(std::size_t index, std::size_t count = 1) const {
    return detail::erase_elements(this->location(), index, count);
  }
  VARVE_NODISCARD Result<void> pop_back() const {
    VARVE_ASSIGN(const std::size_t count, size());
    return erase(count - 1);
  }
  // Calls visit(index, element) in order. `index` is the element's position at the time.
  template <class Visit>
  VARVE_NODISCARD Result<void> for_each(Visit visit) const {
    detail::Walk walk(this->location());
    for (bool more = true; more;) {
      VARVE_ASSIGN(more, walk.next_element());
      if (more) {
        VARVE_ASSIGN(more, detail::visit_with(visit, walk.next - 1,
                                              detail::view_of<T>(walk.value, walk.location)));
      }
    }
    return {};
  }
};

// Keys are integers, strings or byte strings. The first keyed access builds a hash index in memory.
template <detail::Map M>
class Ref<M> : public detail::RefBase<M> {
  using K = typename M::key_type;
  using V = typename M::mapped_type;

 public:
  using detail::RefBase<M>::RefBase;
  VARVE_NODISCARD Result<std::size_t> size() const {
    return detail::count_of(this->location(), detail::Counted::entries);
  }
  Ref<V> at(const K& key) const {
    return Ref<V>(detail::entry_of(this->location(), detail::key_bytes(key)));
  }
  VARVE_NODISCARD Result<bool> contains(const K& key) const {
    VARVE_ASSIGN(const std::byte* bytes,
                 detail::find_entry(this->location(), detail::key_bytes(key)));
    return bytes != nullptr;
  }
  VARVE_NODISCARD Result<std::optional<V>> find(const K& key) const {
    VARVE_ASSIGN(const std::byte* bytes,
                 detail::find_entry(this->location(), detail::key_bytes(key)));
    return value_at(bytes);
  }
  // As find() for each key. Faster in a large map, because the cache misses overlap.
  VARVE_NODISCARD Result<std::vector<std::optional<V>>> find_all(std::span<const K> keys) const {
    std::vector<std::optional<V>> found;
    found.reserve(keys.size());
    std::array<std::span<const std::byte>, detail::k_keys_per_batch> batch;
    std::array<const std::byte*, detail::k_keys_per_batch> values{};
    while (!keys.empty()) {
      const std::size_t count = std::min(keys.size(), batch.size());
      std::ranges::transform(keys.first(count), batch.begin(), detail::key_bytes<K>);
      VARVE_TRY(detail::find_entries(this->location(), {batch.data(), count}, values.data()));
      for (std::size_t i = 0; i < count; ++i) {
        VARVE_ASSIGN(found.emplace_back(), value_at(values[i]));
      }
      keys = keys.subspan(count);
    }
    return found;
  }
  // Inserts the key or replaces its value.
  VARVE_NODISCARD Result<void> put(const K& key, const V& value) const {
    return detail::put_entry(this->location(), detail::key_bytes(key), detail::encoder_of(value));
  }
  // Returns whether the map had the key.
  VARVE_NODISCARD Result<bool> erase(const K& key) const {
    return detail::erase_entry(this->location(), detail::key_bytes(key));
  }
  // Calls visit(key, value) in no particular order. An entry that the visitor adds may be visited.
  template <class Visit>
  VARVE_NODISCARD Result<void> for_each(Visit visit) const {
    detail::Walk walk(this->location());
    for (bool more = true; more;) {
      VARVE_ASSIGN(more, walk.next_entry());
      if (more) {
        VARVE_ASSIGN(more, detail::visit_with(visit, detail::view_of<K>(walk.key, walk.location),
                                              detail::view_of<V>(walk.value, walk.location)));
      }
    }
    return {};
  }

 private:
  VARVE_NODISCARD Result<std::optional<V>> value_at(const std::byte* bytes) const {
    std::optional<V> value;
    detail::Input in{this->location().heap, bytes, false, 0};
    if (bytes != nullptr && !detail::Codec<V>::decode(in, value.emplace())) {
      return detail::nested_too_deeply();
    }
    return value;
  }
};

// The versions of a document, for Document::open_versioned(). T is the type of the newest one.
//
//   const auto versions = Migrations<ShopV1>().then<ShopV2>(to_cents).then<Shop>(drop_trial);
template <class T>
class Migrations {
 public:
  // `first` is the number of the oldest version. Raise it when you remove the oldest steps.
  explicit Migrations(std::uint32_t first = 1)
      : history_{first, std::nullopt, {Document<T>::types()}, {}} {}
  // Adds the next version. `convert` takes a T and returns a New or a Result<New>; New may be T.
  template <class New, std::invocable<T> Convert>
  [[nodiscard]] Migrations<New> then(Convert convert) const {
    Migrations<New> next;
    next.history_ = history_;
    next.history_.layouts.push_back(Document<New>::types());
    next.history_.steps.push_back(detail::conversion_of<T, New>(std::move(convert)));
    return next;
  }
  // States the version of a file that has none, in case several versions have its layout.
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

// A file whose root is a T. Not thread-safe. Durability is that of Store: a completed mutation
// survives the death of the process, and a power cut once sync() or close() has returned. A change
// after which the file would not open with the same options fails with ErrorCode::limit.
template <class T>
class Document {
 public:
  // The file appears with its type and root, or not at all. EEXIST if the path exists.
  VARVE_NODISCARD static Result<Document> create(io::FileSystem& files, const std::string& path,
                                                 const T& initial = {},
                                                 const StoreOptions& options = {}) {
    VARVE_TRY(detail::create_heap(files, path, types(), detail::encoder_of(initial), options));
    return open(files, path, options);
  }
  // Fails without writing (ErrorCode::unsupported, reason "schema-mismatch") if the file has
  // another type; ErrorCode::damaged if its value is invalid; ErrorCode::limit if it is larger than
  // `options.max_memory_bytes`. With `options.read_only` it is a snapshot, and mutations fail.
  VARVE_NODISCARD static Result<Document> open(io::FileSystem& files, const std::string& path,
                                               const StoreOptions& options = {}) {
    VARVE_ASSIGN(detail::HeapPointer heap, detail::open_heap(files, path, types(), options));
    return Document(std::move(heap));
  }
  VARVE_NODISCARD static Result<Document> open_or_create(io::FileSystem& files,
                                                         const std::string& path,
                                                         const T& initial = {},
                                                         const StoreOptions& options = {}) {
    return options.read_only || files.identity_of(path) ? open(files, path, options)
                                                        : create(files, path, initial, options);
  }
  // Creates the file at the newest version, or opens it and runs the steps that are due. Each step
  // replaces value and version together, as migrate() replaces a value, so it takes effect once. A
  // file without a version gets the one that has its layout. Fails with ErrorCode::unsupported and
  // the reason "ambiguous-version" if several have it, "schema-mismatch" if none has, and
  // "unknown-version" if the file's version is not listed.
  VARVE_NODISCARD static Result<Document> open_versioned(io::FileSystem& files,
                                                         const std::string& path,
                                                         const Migrations<T>& versions,
                                                         const T& initial = {},
                                                         const StoreOptions& options = {}) {
    VARVE_ASSIGN(detail::HeapPointer heap,
                 detail::open_versioned_heap(files, path, versions.history_,
                                             detail::encoder_of(initial), options));
    return Document(std::move(heap));
  }
  // Opens a file whose root is a T, or converts one whose root is an Old. `convert` takes the Old
  // and returns a T or a Result<T>. The file is replaced atomically: after a crash it has the old
  // value or the new one, and an error or an exception from `convert` leaves the old one. Needs
  // memory for both values, and disk space for both files. It goes by layout, so prefer
  // open_versioned(). It refuses a step that the file has passed ("schema-mismatch"). Between equal
  // layouts it only renames types, and refuses a due step that changes the value
  // ("ambiguous-version").
  template <class Old, std::invocable<Old> Convert>
  VARVE_NODISCARD static Result<Document> migrate(io::FileSystem& files, const std::string& path,
                                                  Convert convert,
                                                  const StoreOptions& options = {}) {
    const auto step = detail::conversion_of<Old, T>(std::ref(convert));
    VARVE_ASSIGN(
        detail::HeapPointer heap,
        detail::open_migrated_heap(files, path, Document<Old>::types(), types(), step,
                                   detail::conversion_of<Old, Old>(std::identity()), options));
    return Document(std::move(heap));
  }
  // The descriptor table that the file stores.
  static TypeTable types() {
    detail::Descriptors all;
    all.index_of<T>();
    return std::move(all.table);
  }

  Ref<T> root() { return Ref<T>(detail::root_of(*heap_)); }

  // Runs `body`, which returns Result<void>, as one transaction that reads its own writes. If it
  // fails or throws, all its mutations are undone. Calls may nest; the outermost one commits.
  template <std::invocable Body>
  VARVE_NODISCARD Result<void> transact(Body body) {
    detail::Scope scope(*heap_);
    VARVE_TRY(body());
    return scope.commit();
  }

  // As those of Store; not allowed inside transact().
  VARVE_NODISCARD Result<void> sync() { return with_store(&Store::sync); }
  VARVE_NODISCARD Result<void> flush() { return with_store(&Store::flush); }
  VARVE_NODISCARD Result<void> compact() { return with_store(&Store::compact); }
  VARVE_NODISCARD Result<void> close() { return detail::close_heap(*heap_); }
  // Replaces the file, atomically and durably, by one that has only the current value: no erased
  // key and no overwritten byte. References into maps that had erased keys become stale. Needs disk
  // space for both files; not allowed inside transact() or for_each().
  VARVE_NODISCARD Result<void> purge() { return detail::purge_heap(*heap_); }

 private:
  explicit Document(detail::HeapPointer heap) : heap_(std::move(heap)) {}
  VARVE_NODISCARD Result<void> with_store(Result<void> (Store::*call)()) {
    VARVE_ASSIGN(Store * store, detail::idle_store(*heap_));
    return (store->*call)();
  }

  detail::HeapPointer heap_;
};

}  // namespace varve::kladde
