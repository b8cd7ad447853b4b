// SPDX-License-Identifier: MIT OR Apache-2.0
// The write-ahead log. A position is a pair of generation and offset.
#include <atomic>
#include <memory>
#include <tuple>

#include "base/bytes.hpp"
#include "io/per_process.hpp"
#include "requests.hpp"
#include "store/backup_directory.hpp"
#include "varve/arena_consumer.hpp"

namespace varve::python {

namespace {

using PositionPair = std::pair<std::uint64_t, std::uint64_t>;

PositionPair pair_of(arena::Position position) { return {position.generation, position.offset}; }

std::vector<base::ByteSpan> payloads_of(const std::vector<std::string>& records) {
  std::vector<base::ByteSpan> payloads;
  payloads.reserve(records.size());
  for (const std::string& record : records) {
    payloads.push_back(base::as_bytes(record));
  }
  return payloads;
}

arena::Durability durability_of(bool sync) {
  return sync ? arena::Durability::synced : arena::Durability::written;
}

std::vector<PositionPair> append_records(arena::Journal& journal,
                                         const std::vector<std::string>& records, bool sync) {
  const auto positions = unwrap(journal.append_all(payloads_of(records), durability_of(sync)));
  std::vector<PositionPair> out(positions.size());
  std::ranges::transform(positions, out.begin(), pair_of);
  return out;
}

// A list of (number, position, payload).
template <class Read>
py::list copied_batch(std::mutex& turn, Read read) {
  std::vector<std::tuple<std::uint64_t, PositionPair, std::string>> copies;
  {
    const InHandle away;
    const std::scoped_lock lock(turn);
    for (const arena::NumberedRecord& record : unwrap(read())) {
      copies.emplace_back(record.number, pair_of(record.position), base::as_text(record.payload));
    }
  }
  py::list out;
  for (const auto& [number, position, payload] : copies) {
    out.append(py::make_tuple(number, position, py::bytes(payload)));
  }
  return out;
}

// Calls take turns, since a payload is valid only until the next one. A forked child opens its own
// reader, because a thread of the parent may have been waiting in this one.
class SharedLogReader {
 public:
  SharedLogReader(const std::string& path, const std::string& key_file, bool durable)
      : files_(io::posix_file_system().anchored()), path_(path), options_{key_file, durable} {
    reader();
  }

  PositionPair first() {
    const std::scoped_lock lock(open_.get().mutex);
    return pair_of(unwrap(reader().first()));
  }

  // (position, next, payload), or None. Without `wait_ms` the record must be at the position.
  py::object record(PositionPair at, std::optional<std::uint32_t> wait_ms) {
    std::optional<arena::Record> found;
    std::string payload;
    {
      const InHandle away;
      const std::scoped_lock lock(open_.get().mutex);
      const arena::Position position{at.first, at.second};
      found = wait_ms ? unwrap(reader().next(position, std::chrono::milliseconds(*wait_ms)))
                      : unwrap(reader().read(position));
      if (found) {
        payload = base::as_text(found->payload);
      }
    }
    if (!found) {
      return py::none();
    }
    return py::make_tuple(pair_of(found->position), pair_of(found->next), py::bytes(payload));
  }

  std::uint64_t first_number() {
    const std::scoped_lock lock(open_.get().mutex);
    return unwrap(reader().first_number());
  }

  std::uint64_t skip_damage(std::uint64_t number) {
    const std::scoped_lock lock(open_.get().mutex);
    return unwrap(reader().skip_damage(number));
  }

  py::list numbered(std::uint64_t number, std::size_t limit, std::uint32_t wait_ms) {
    return copied_batch(open_.get().mutex, [&] {
      return reader().read_batch(number, limit, std::chrono::milliseconds(wait_ms));
    });
  }

  void close() {
    const std::scoped_lock lock(open_.get().mutex);
    closed_ = true;
    open_.get().reader.reset();
  }

 private:
  arena::LogReader& reader() {
    if (closed_) {
      refuse("closed", "the reader is closed");
    }
    std::unique_ptr<arena::LogReader>& own = open_.get().reader;
    if (!own) {
      own = unwrap(arena::LogReader::open(files_, store::store_path(files_, path_), options_));
    }
    return *own;
  }

  struct Open {
    std::mutex mutex;  // guards the reader
    std::unique_ptr<arena::LogReader> reader;
  };

  io::FileSystem& files_;
  std::string path_;
  arena::ReaderOptions options_;
  std::atomic<bool> closed_ = false;
  io::PerProcess<Open> open_;
};

// Calls take turns. A forked child finds the consumer closed, since the name stays the parent's.
class SharedConsumer {
 public:
  SharedConsumer(const std::string& path, const std::string& name) {
    open_.get().consumer = unwrap(arena::Consumer::open(io::posix_file_system(), path, name));
  }

  py::list read_batch(std::size_t limit, std::uint32_t wait_ms) {
    return copied_batch(open_.get().mutex, [&] {
      return consumer().read_batch(limit, std::chrono::milliseconds(wait_ms));
    });
  }
  void commit(std::optional<std::uint64_t> last) {
    const std::scoped_lock lock(open_.get().mutex);
    unwrap(consumer().commit(last));
  }
  std::pair<std::uint64_t, std::uint64_t> skip_damage() {
    const std::scoped_lock lock(open_.get().mutex);
    const arena::RecordNumbers skipped = unwrap(consumer().skip_damage());
    return {skipped.first, skipped.end};
  }
  std::uint64_t place() {
    const std::scoped_lock lock(open_.get().mutex);
    return consumer().place();
  }
  void remove() {
    const std::scoped_lock lock(open_.get().mutex);
    unwrap(consumer().remove());
  }
  void close() {
    const std::scoped_lock lock(open_.get().mutex);
    open_.get().consumer.reset();
  }

 private:
  arena::Consumer& consumer() {
    if (!open_.get().consumer) {
      refuse("closed", "the consumer is closed, or was opened before this process forked");
    }
    return *open_.get().consumer;
  }

  struct Open {
    std::mutex mutex;  // guards the consumer
    std::unique_ptr<arena::Consumer> consumer;
  };
  io::PerProcess<Open> open_;
};

}  // namespace

void define_log(py::module_& module) {
  const py::call_guard<InHandle> without_gil;
  py::class_<arena::Journal>(module, "Log")
      .def(py::init([](const std::string& path, const std::string& key_file, bool create,
                       bool keep_valid_prefix, std::optional<std::uint64_t> segment_bytes,
                       bool lazy_drop, bool without_holes, bool standalone) {
        const InHandle away;
        arena::JournalOptions options;
        options.key_file = key_file;
        options.keep_valid_prefix = keep_valid_prefix;
        options.segment_bytes = segment_bytes;
        options.lazy_drop = lazy_drop;
        options.without_holes = without_holes;
        options.standalone = standalone;
        const auto open = create ? arena::Journal::open_or_create : arena::Journal::open;
        io::FileSystem& files = io::posix_file_system();
        return unwrap(open(files, store::store_path(files, path), options));
      }))
      .def("warning",
           [](const arena::Journal& journal) {
             const Json* const warning = journal.opening().written.detail.find("warning");
             return py::bytes(warning != nullptr ? *warning->as_text() : "");
           })
      .def("append_all", &append_records, without_gil)
      .def(
          "sync", [](arena::Journal& journal) { unwrap(journal.sync()); }, without_gil)
      .def(
          "end",
          [](arena::Journal& journal) {
            const arena::JournalEnd end = journal.end();
            if (end.generation.empty() && journal.poisoned()) {
              unwrap(journal.flush());  // fails with the reason
            }
            return pair_of(end.position);
          },
          without_gil)
      .def(
          "drop_before",
          [](arena::Journal& journal, PositionPair at) {
            return pair_of(unwrap(journal.drop_before({at.first, at.second})));
          },
          without_gil)
      .def(
          "append_numbered",
          [](arena::Journal& journal, const std::vector<std::string>& records, bool sync) {
            return unwrap(journal.append_numbered(payloads_of(records), durability_of(sync)));
          },
          without_gil)
      .def(
          "numbers",
          [](arena::Journal& journal) {
            const arena::RecordNumbers numbers = unwrap(journal.numbers());
            return std::pair(numbers.first, numbers.end);
          },
          without_gil)
      .def(
          "drop_before_number",
          [](arena::Journal& journal, std::uint64_t number) {
            unwrap(journal.drop_before_number(number));
          },
          without_gil)
      .def("drop_consumed",
           [](arena::Journal& journal) {
             const arena::ConsumedRecords consumed = [&] {
               const InHandle away;
               return unwrap(journal.drop_consumed());
             }();
             return py::make_tuple(consumed.dropped,
                                   py::bytes(consumed.obstacle ? consumed.obstacle->text() : ""));
           })
      .def(
          "truncate_after",
          [](arena::Journal& journal, std::uint64_t number) {
            unwrap(journal.truncate_after(number));
          },
          without_gil)
      .def(
          "restart_at",
          [](arena::Journal& journal, std::uint64_t number) { unwrap(journal.restart_at(number)); },
          without_gil)
      .def("close", [](arena::Journal& journal) { unwrap(journal.close()); }, without_gil);
  py::class_<SharedLogReader>(module, "LogReader")
      .def(py::init<const std::string&, const std::string&, bool>(), without_gil)
      .def("first", &SharedLogReader::first, without_gil)
      .def("record", &SharedLogReader::record)
      .def("skip_damage", &SharedLogReader::skip_damage, without_gil)
      .def("first_number", &SharedLogReader::first_number, without_gil)
      .def("numbered", &SharedLogReader::numbered)
      .def("close", &SharedLogReader::close, without_gil);
  py::class_<SharedConsumer>(module, "Consumer")
      .def(py::init<const std::string&, const std::string&>(), without_gil)
      .def("read_batch", &SharedConsumer::read_batch)
      .def("commit", &SharedConsumer::commit, without_gil)
      .def("skip_damage", &SharedConsumer::skip_damage, without_gil)
      .def("place", &SharedConsumer::place, without_gil)
      .def("remove", &SharedConsumer::remove, without_gil)
      .def("close", &SharedConsumer::close, without_gil);
}

}  // namespace varve::python
