// SPDX-License-Identifier: MIT OR Apache-2.0
// The write-ahead log.
#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "arena/log/consumer.hpp"
#include "arena/log/plain_log.hpp"
#include "base/bytes.hpp"
#include "bindings/python/requests.hpp"
#include "io/per_process.hpp"
#include "store/backup/backup_directory.hpp"
#include "varve/log.hpp"

namespace varve::python {

inline auto bounds_of(arena::RecordNumbers numbers) {
  return std::pair(numbers.first, numbers.end);
}

}  // namespace varve::python

template <>
struct pybind11::detail::type_caster<varve::arena::RecordNumbers>
    : varve::python::CastThrough<varve::python::bounds_of> {};

namespace varve::python {

namespace {

// The named tuples of varve/_log.py.
struct RecordTypes {
  py::type record;
  py::type position;
};

// As type(*fields), without the Python code of a named tuple's constructor.
py::object named_tuple(const py::type& type, const auto&... fields) {
  const py::tuple arguments = py::make_tuple(py::make_tuple(fields...));
  PyObject* const made =
      PyTuple_Type.tp_new(reinterpret_cast<PyTypeObject*>(type.ptr()), arguments.ptr(), nullptr);
  if (made == nullptr) {
    throw py::error_already_set();
  }
  return py::reinterpret_steal<py::object>(made);
}

// Calls read(shared.use()) without the GIL, and keeps the handle's lock until the payloads are in
// Python's objects, so that they are copied only once.
py::list read_records(auto& shared, const RecordTypes& types, const auto& read) {
  std::unique_lock<std::mutex> lock;
  std::span<const arena::NumberedRecord> records;
  {
    const InHandle away;
    auto held = shared.use();
    records = unwrap(read(held));
    if (!records.empty()) {
      lock = std::move(held.lock);
    }
  }
  py::list out(records.size());
  for (std::size_t i = 0; const auto& [number, position, payload] : records) {
    out[i++] = named_tuple(types.record, number,
                           named_tuple(types.position, position.generation, position.offset),
                           py::bytes(base::as_text(payload)));
  }
  return out;
}

// During shutdown, a daemon thread that waits for the GIL in read_records() never releases the
// mutex. The result may then not own it.
std::unique_lock<std::mutex> take_turn(std::mutex& mutex) {
  return Py_IsInitialized() != 0 ? std::unique_lock(mutex)
                                 : std::unique_lock(mutex, std::try_to_lock);
}

template <class T>
struct OpenInProcess {
  std::mutex mutex;  // guards the object
  std::unique_ptr<T> object;
};

// Calls take turns, since a payload is valid only until the next one. A forked child opens its own
// reader, because a thread of the parent may have been waiting in this one.
class SharedLogReader {
 public:
  SharedLogReader(const std::string& path, const std::string& key_file)
      : files_(io::posix_file_system().anchored()),
        path_(path),
        options_{.key_file = key_file, .durable = true} {
    use();
  }

  Held<arena::LogReader, std::unique_lock<std::mutex>> use() {
    auto& [mutex, reader] = open_.get();
    auto lock = take_turn(mutex);
    if (!lock || closed_) {
      refuse("closed", "the reader is closed");
    }
    if (!reader) {
      reader = unwrap(arena::LogReader::open(files_, store::store_path(files_, path_), options_));
    }
    return {std::move(lock), *reader};
  }

  void close() {
    if (const auto lock = take_turn(open_.get().mutex)) {
      closed_ = true;
      open_.get().object.reset();
    }
  }

 private:
  io::FileSystem& files_;
  std::string path_;
  arena::ReaderOptions options_;
  std::atomic<bool> closed_ = false;
  io::PerProcess<OpenInProcess<arena::LogReader>> open_;
};

// Calls take turns. A forked child finds the consumer closed, since the name stays the parent's.
class SharedConsumer {
 public:
  SharedConsumer(const std::string& path, const std::string& name, bool at_end) {
    const auto open = at_end ? arena::Consumer::open_at_end : arena::Consumer::open;
    open_.get().object = unwrap(open(io::posix_file_system(), path, name));
  }

  Held<arena::Consumer, std::unique_lock<std::mutex>> use() {
    auto& [mutex, consumer] = open_.get();
    auto lock = take_turn(mutex);
    if (!lock || !consumer) {
      refuse("closed", "the consumer is closed, or was opened before this process forked");
    }
    return {std::move(lock), *consumer};
  }

  void close() {
    if (const auto lock = take_turn(open_.get().mutex)) {
      open_.get().object.reset();
    }
  }

 private:
  io::PerProcess<OpenInProcess<arena::Consumer>> open_;
};

struct CopiedReplay {
  Log::Impl::Replay replay;
  std::size_t copied_bytes = 0;
};

// The next records of a replay as (number, payload). Empty at its end. The caller may leave its
// loop at any record, so a call copies only about as much as all earlier ones.
auto copied_records(Log& log, CopiedReplay& pass) {
  constexpr std::size_t k_min_bytes = std::size_t{2} << 10;
  constexpr std::size_t k_max_bytes = std::size_t{1} << 20;
  unwrap(log.numbers());  // fails if the log was closed, or belongs to another process
  Log::Impl& inside = Log::Impl::of(log);
  std::vector<std::pair<std::uint64_t, RawText>> copies;
  const std::size_t end_bytes =
      pass.copied_bytes + std::clamp(pass.copied_bytes, k_min_bytes, k_max_bytes);
  auto resumed = inside.resume(pass.replay, [&](std::uint64_t number, std::string_view record) {
    pass.copied_bytes += sizeof(RawText) + record.size();
    copies.emplace_back(number, RawText{std::string(record)});
    return pass.copied_bytes < end_bytes;
  });
  if (copies.empty()) {  // otherwise the records come first, and the next call meets the error
    unwrap(std::move(resumed));
  }
  if (pass.replay.rest.first == pass.replay.rest.end) {
    inside.reader.finish(pass.replay);
  }
  return copies;
}

// Only tests pass the two options: they cannot afford segments of several megabytes.
Log open_numbered_log(const std::string& path, std::optional<std::uint64_t> segment_bytes,
                      bool lazy_drop) {
  const InHandle away;
  io::FileSystem& files = io::posix_file_system();
  return unwrap(Log::Impl::open(files, store::store_path(files, path),
                                {.segment_bytes = segment_bytes, .lazy_drop = lazy_drop}));
}

void define_numbered_log(py::module_& module) {
  const py::class_<CopiedReplay> replays(module, "Replay");
  py::class_<Log> logs(module, "NumberedLog");
  logs.def(py::init(&open_numbered_log), py::arg("path"), py::arg("segment_bytes") = py::none(),
           py::arg("lazy_drop") = false);
  auto def = handle_methods(logs);
  def("warning", [](const Log& log) { return RawText{log.warning()}; });
  def("append_batch",
      [](Log& log, const std::vector<std::string_view>& records,
         std::optional<std::uint64_t> expected) { return log.append_batch(records, expected); });
  def("append_unsynced",
      [](Log& log, std::string_view record, std::optional<std::uint64_t> expected) {
        return log.append_unsynced(record, expected);
      });
  def("sync", &Log::sync);
  def("begin_replay", [](Log& log, std::uint64_t from) {
    return CopiedReplay{unwrap(Log::Impl::of(log).begin_replay(from))};
  });
  def("records", &copied_records);
  def("read", [](Log& log, std::uint64_t number) { return RawText{unwrap(log.read(number))}; });
  def("numbers", [](Log& log) {
    const LogNumbers numbers = unwrap(log.numbers());
    return std::pair(numbers.first, numbers.end);
  });
  def("drop_before", &Log::drop_before);
  def("drop_consumed", &Log::drop_consumed);
  def("truncate_from", &Log::truncate_from);
  def("restart_at", &Log::restart_at);
  def("close", &Log::close);
}

void define_log_reader(py::module_& module) {
  py::class_<SharedLogReader> readers(module, "LogReader");
  readers.def(py::init<const std::string&, const std::string&>(), py::call_guard<InHandle>());
  auto def = handle_methods(readers);
  readers.def("numbered", [](SharedLogReader& shared, const RecordTypes& types,
                             std::uint64_t number, std::size_t limit, std::uint32_t wait_ms) {
    return read_records(shared, types, [&](const auto& reader) {
      return reader->read_batch(number, limit, std::chrono::milliseconds(wait_ms));
    });
  });
  def("first_number", [](SharedLogReader& shared) { return shared.use()->first_number(); });
  def("skip_damage", [](SharedLogReader& shared, std::uint64_t number) {
    return shared.use()->skip_damage(number);
  });
  def("close", &SharedLogReader::close);
}

void define_consumer(py::module_& module) {
  py::class_<SharedConsumer> consumers(module, "Consumer");
  consumers.def(py::init<const std::string&, const std::string&, bool>(),
                py::call_guard<InHandle>());
  auto def = handle_methods(consumers);
  consumers.def("read_batch", [](SharedConsumer& shared, const RecordTypes& types,
                                 std::size_t limit, std::uint32_t wait_ms) {
    return read_records(shared, types, [&](const auto& consumer) {
      return consumer->read_batch(limit, std::chrono::milliseconds(wait_ms));
    });
  });
  def("commit", [](SharedConsumer& shared, std::optional<std::uint64_t> last) {
    return shared.use()->commit(last);
  });
  def("skip_damage", [](SharedConsumer& shared) { return shared.use()->skip_damage(); });
  def("place", [](SharedConsumer& shared) { return shared.use()->place(); });
  def("remove", [](SharedConsumer& shared) { return shared.use()->remove(); });
  def("close", &SharedConsumer::close);
}

void define_log(py::module_& module) {
  py::class_<RecordTypes>(module, "RecordTypes").def(py::init<py::type, py::type>());
  define_numbered_log(module);
  define_log_reader(module);
  define_consumer(module);
}

const ModulePart k_log_part(define_log);

}  // namespace

}  // namespace varve::python
