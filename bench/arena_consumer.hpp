// SPDX-License-Identifier: MIT OR Apache-2.0
// An outbox whose consumer is another process, compared with LMDB and SQLite. In all three, each
// batch is durable when it is appended, and the consumer durably notes each batch that it has
// taken. Include this in one source only, since it replaces fsync and fdatasync in order to count
// them.
#pragma once

#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <format>

#include "arena/log/consumer.hpp"
#include "bench/arena_outbox.hpp"

namespace varve::bench {
inline std::atomic<std::uint64_t> g_syncs = 0;  // of this process, by any library
}  // namespace varve::bench

// NOLINTBEGIN(misc-definitions-in-headers,readability-inconsistent-declaration-parameter-name)
extern "C" int fsync(int descriptor) {
  ++varve::bench::g_syncs;
  return static_cast<int>(::syscall(SYS_fsync, descriptor));
}
extern "C" int fdatasync(int descriptor) {
  ++varve::bench::g_syncs;
  return static_cast<int>(::syscall(SYS_fdatasync, descriptor));
}
// NOLINTEND(misc-definitions-in-headers,readability-inconsistent-declaration-parameter-name)

namespace varve::bench {

inline constexpr std::uint64_t k_appends_per_drop = 20;

class StandaloneOutbox {
 public:
  StandaloneOutbox(const std::string& path, std::size_t record_bytes)
      : journal_(arena::Journal::open_or_create(io::posix_file_system(), path, {.standalone = true})
                     .value()),
        record_(outbox_record(record_bytes)) {}

  void append(std::uint64_t first, std::uint64_t end) {
    const std::vector<base::ByteSpan> records(end - first, base::as_bytes(record_));
    must(journal_->append_numbered(records, arena::Durability::synced) == first, "append");
    if (++appends_ % k_appends_per_drop == 0) {
      const auto dropped = journal_->drop_consumed();
      must(dropped && !dropped->obstacle, "drop_consumed");
    }
  }

 private:
  std::unique_ptr<arena::Journal> journal_;
  std::string record_;
  std::uint64_t appends_ = 0;
};

class ConsumedPlainLog {
 public:
  ConsumedPlainLog(const std::string& path, std::size_t record_bytes)
      : outbox_(path, record_bytes) {}

  void append(std::uint64_t first, std::uint64_t end) {
    outbox_.append(first, end);
    if (++appends_ % k_appends_per_drop == 0) {
      must(outbox_.log.drop_consumed().has_value(), "drop_consumed");
    }
  }

 private:
  PlainLogOutbox outbox_;
  std::uint64_t appends_ = 0;
};

// Each kind of consumer waits for up to `limit` records from `first` on, and returns their count.
std::uint64_t take_from_log(auto& consumer, std::uint64_t first, std::uint64_t limit) {
  const auto batch = consumer.read_batch(limit, std::chrono::minutes(1));
  must(batch && !batch->empty() && batch->front().number == first && consumer.commit(), "take");
  return batch->size();
}

class LogConsumer {
 public:
  LogConsumer(const std::string& path, std::size_t /*record_bytes*/)
      : consumer_(arena::Consumer::open(io::posix_file_system(), path, "bench").value()) {}

  std::uint64_t take(std::uint64_t first, std::uint64_t limit) {
    return take_from_log(*consumer_, first, limit);
  }

 private:
  std::unique_ptr<arena::Consumer> consumer_;
};

class PlainLogConsumer {
 public:
  PlainLogConsumer(const std::string& path, std::size_t /*record_bytes*/)
      : consumer_(Consumer::open(path, "bench").value()) {}

  std::uint64_t take(std::uint64_t first, std::uint64_t limit) {
    return take_from_log(consumer_, first, limit);
  }

 private:
  Consumer consumer_;
};

// Deletes what it has read, which notes its place and frees the space in one transaction.
template <class Store>
class TableConsumer {
 public:
  TableConsumer(const std::string& path, std::size_t record_bytes) : store_(path, record_bytes) {}

  std::uint64_t take(std::uint64_t first, std::uint64_t limit) {
    while (!store_.read_if_present(first, first + limit)) {
      std::this_thread::sleep_for(k_outbox_pause);
    }
    store_.drop(first, first + limit);
    return limit;
  }

 private:
  Store store_;
};

// The writer in this process, and the consumer in a child that sleeps between two runs.
template <class Writer, class Taker>
class TwoProcesses {
 public:
  TwoProcesses(const std::string& path, std::uint64_t batch, std::size_t record_bytes)
      : batch_(batch) {
    std::array<int, 2> ends{};
    must(::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends.data()) == 0, "socketpair");
    child_ = ::fork();  // first, since no peer may be opened before a fork and used after it
    must(child_ >= 0, "fork");
    socket_ = ends[child_ == 0 ? 1 : 0];
    ::close(ends[child_ == 0 ? 0 : 1]);
    if (child_ == 0) {
      consume(path, record_bytes);
    }
    writer_.emplace(path, record_bytes);
  }
  ~TwoProcesses() {
    send(0);
    ::waitpid(child_, nullptr, 0);
    ::close(socket_);
  }
  TwoProcesses(const TwoProcesses&) = delete;
  TwoProcesses& operator=(const TwoProcesses&) = delete;

  // Returns once the consumer has noted the last record.
  void deliver(std::uint64_t batches) {
    const std::uint64_t syncs_before = g_syncs;
    const std::uint64_t end = end_ + batches * batch_;
    send(end);
    for (; end_ < end; end_ += batch_) {
      writer_->append(end_, end_ + batch_);
    }
    consumer_syncs_ += receive();
    writer_syncs_ += g_syncs - syncs_before;
  }
  void note_syncs(Runner& runner, const std::string& name) const {
    const auto records = static_cast<double>(end_);
    runner.note(name, static_cast<double>(writer_syncs_ + consumer_syncs_) / records,
                "syncs per record");
    runner.note(name + ", the consumer alone",
                static_cast<double>(consumer_syncs_ * batch_) / records, "syncs per batch");
  }

 private:
  [[noreturn]] void consume(const std::string& path, std::size_t record_bytes) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::optional<Taker> taker;
    for (std::uint64_t end = receive(); end != 0; end = receive()) {
      if (!taker) {
        taker.emplace(path, record_bytes);
      }
      g_syncs = 0;
      while (end_ < end) {
        end_ += taker->take(end_, std::min(batch_, end - end_));
      }
      send(g_syncs);
    }
    ::_exit(0);
  }
  void send(std::uint64_t value) const {
    must(::write(socket_, &value, sizeof value) == sizeof value, "write");
  }
  std::uint64_t receive() const {
    std::uint64_t value = 0;
    must(::read(socket_, &value, sizeof value) == sizeof value, "the other process");
    return value;
  }

  std::uint64_t batch_;
  pid_t child_ = 0;
  int socket_ = -1;
  std::optional<Writer> writer_;
  std::uint64_t end_ = 0;
  std::uint64_t writer_syncs_ = 0;
  std::uint64_t consumer_syncs_ = 0;
};

inline void outbox_with_consumer(Runner& runner, const std::string& directory, std::uint64_t batch,
                                 std::size_t record_bytes = k_outbox_record_bytes) {
  // With batches of 100, each run fills and removes a segment, and includes SQLite's checkpoints.
  const std::uint64_t batches = runner.quick() || record_bytes > 1000 ? 40 : 400;
  const std::string kind =
      record_bytes >= 1000 ? std::format(" of {} KB messages", record_bytes / 1000) : "";
  const Measurement measurement{
      std::format("outbox{} with a consumer process, batches of {}", kind, batch), "records",
      batches * batch};
  if (!runner.wants(measurement.name)) {
    return;
  }
  const std::string path = std::format("{}/consumed-{}-{}-", directory, batch, record_bytes);
  TwoProcesses<SqliteOutbox, TableConsumer<SqliteOutbox>> sqlite(path + "sqlite", batch,
                                                                 record_bytes);
  TwoProcesses<LmdbOutbox, TableConsumer<LmdbOutbox>> lmdb(path + "lmdb", batch, record_bytes);
  TwoProcesses<StandaloneOutbox, LogConsumer> log(path + "log", batch, record_bytes);
  TwoProcesses<ConsumedPlainLog, PlainLogConsumer> plain(path + "plain", batch, record_bytes);
  runner.compare(measurement, {{"SQLite, WAL", k_limit, [&] { sqlite.deliver(batches); }},
                               {"LMDB", k_peer, [&] { lmdb.deliver(batches); }},
                               {"log, standalone", k_ours, [&] { log.deliver(batches); }},
                               {"varve::Log", k_ours, [&] { plain.deliver(batches); }}});
  sqlite.note_syncs(runner, measurement.name + ": SQLite");
  lmdb.note_syncs(runner, measurement.name + ": LMDB, not counting its O_DSYNC write after each");
  log.note_syncs(runner, measurement.name + ": log");
}

}  // namespace varve::bench
