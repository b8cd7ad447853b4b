// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading an arena: verify and opening beside the bare loop over the same frames, opening after a
// crash beside other stores, and getting one frame.
#pragma once

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <deque>
#include <filesystem>
#include <span>
#include <string>
#include <thread>
#include <vector>

#include "arena/codec/codec.hpp"
#include "arena/codec/manifest.hpp"
#include "arena/commands/view.hpp"
#include "bench/arena_logs.hpp"
#include "bench/arena_peers.hpp"
#include "bench/harness.hpp"
#include "bench/kladde_peers.hpp"

namespace varve::bench {

// What proving the frames of a segment takes at least: reading them in pieces, LZ4, CRC-32.
class BareFrames {
 public:
  explicit BareFrames(const std::string& path) : file_(::open(path.c_str(), O_RDONLY | O_CLOEXEC)) {
    must(file_ >= 0, "open");
    std::byte header[arena::k_header_bytes];
    std::uint64_t at = 0;
    cuts_.push_back(0);
    for (;; at += arena::decode_header(header).frame_bytes()) {
      must(::pread(file_, header, sizeof header, static_cast<off_t>(at)) == sizeof header, "pread");
      if (arena::decode_header(header).raw_len == 0) {
        break;
      }
      ++frames_;
      if (at - cuts_.back() >= (256 << 10)) {
        cuts_.push_back(at);
      }
    }
    cuts_.push_back(at);
  }
  ~BareFrames() { ::close(file_); }
  BareFrames(const BareFrames&) = delete;
  BareFrames& operator=(const BareFrames&) = delete;

  std::size_t frames() const { return frames_; }

  void check(unsigned threads) const {
    const std::size_t pieces = cuts_.size() - 1;
    std::vector<std::jthread> others;
    for (unsigned i = 1; i < threads; ++i) {
      others.emplace_back([=, this] { check(pieces * i / threads, pieces * (i + 1) / threads); });
    }
    check(0, pieces / threads);
  }

 private:
  void check(std::size_t first, std::size_t end) const {
    std::vector<std::byte> piece;
    std::vector<std::byte> payload;
    for (std::size_t i = first; i < end; ++i) {
      const std::size_t length = cuts_[i + 1] - cuts_[i];
      piece.resize(std::max(piece.size(), length));
      must(::pread(file_, piece.data(), length, static_cast<off_t>(cuts_[i])) ==
               static_cast<ssize_t>(length),
           "pread");
      for (std::size_t at = 0; at < length;) {
        const arena::FrameHeader header = arena::decode_header(piece.data() + at);
        std::span<const std::byte> found(piece.data() + at + 16, header.comp_len);
        if (header.compressed()) {
          payload.resize(std::max<std::size_t>(payload.size(), header.raw_len));
          const int size = static_cast<int>(header.raw_len);
          must(LZ4_decompress_safe(reinterpret_cast<const char*>(found.data()),
                                   reinterpret_cast<char*>(payload.data()),
                                   static_cast<int>(header.comp_len), size) == size,
               "LZ4");
          found = std::span(payload).first(header.raw_len);
        }
        must(base::crc32(found) == header.crc32, "CRC");
        at += header.frame_bytes();
      }
    }
  }

  int file_;
  std::size_t frames_ = 0;
  std::vector<std::uint64_t> cuts_;
};

inline void verify(Runner& runner, const std::string& directory) {
  constexpr std::size_t k_frames = 32'000;
  const std::string name = "verify 32,000 frames of 4 KiB";
  if (!runner.wants(name + ", 1 thread") && !runner.wants(name + ", 2 threads")) {
    return;
  }
  const std::string path = directory + "/verify";
  std::uint32_t last_segment = 0;
  {
    const auto journal = new_journal(path, false, 256 << 10);
    for (std::uint64_t i = 0; i < k_frames; ++i) {
      must(journal->append(base::as_bytes(payload_of(4096, i))).has_value(), "append");
    }
    last_segment = journal->end().segment;
    must(journal->close().has_value(), "close");
  }
  // A file that was written to a moment ago is taken for a live one, whose end is looked for first.
  std::this_thread::sleep_for(std::chrono::seconds(3));
  std::deque<BareFrames> segments;
  std::size_t frames = 0;
  for (std::uint32_t i = 0; i <= last_segment; ++i) {
    frames += segments.emplace_back(path + "/" + arena::segment_name(i)).frames();
  }
  must(frames == k_frames, "the limit reads every frame");
  const auto bare = [&](unsigned threads) {
    for (const BareFrames& segment : segments) {
      segment.check(threads);
    }
  };
  const auto ours = [&](unsigned threads) {
    auto view = arena::ArenaView::open(io::posix_file_system(), path, {});
    FindingList findings;
    VerifyRequest request;
    request.threads = threads;
    must((*view)->verify(request, findings).has_value() && findings.errors() == 0, "verify");
  };
  runner.compare({name + ", 1 thread", "bytes", k_frames * 4096, Timing::cpu},
                 {{"pread + LZ4 + CRC", k_limit, [&] { bare(1); }},
                  {"varve verify", k_ours, [&] { ours(1); }}});
  runner.compare({name + ", 2 threads", "bytes", k_frames * 4096},
                 {{"pread + LZ4 + CRC", k_limit, [&] { bare(2); }},
                  {"varve verify", k_ours, [&] { ours(2); }},
                  {"pread + LZ4 + CRC, 1 thread", k_peer, [&] { bare(1); }},
                  {"varve verify, 1 thread", k_ours, [&] { ours(1); }}});
}

// Ten segments of 1 GiB. Opening walks the last one only, so that only its frames are real; those
// before it are sparse and end early, which the format allows.
inline void open_ten_gib(Runner& runner, const std::string& directory) {
  const Measurement measurement{"open a 10 GiB arena, 900 MiB of frames in the last segment",
                                "opens", 1};
  if (!runner.wants(measurement.name)) {
    return;
  }
  const std::string path = directory + "/ten";
  must(arena::create_store(io::posix_file_system(), path, {.version = 2, .bare = true}).has_value(),
       "create");
  for (std::uint32_t i = 1; i < 10; ++i) {
    const std::string segment = path + "/" + arena::segment_name(i);
    const int file = ::open(segment.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    must(file >= 0 && ::ftruncate(file, off_t{1} << 30) == 0, "segment");
    ::close(file);
  }
  {
    auto journal = arena::Journal::open(io::posix_file_system(), path,
                                        {.sync_each = false, .segment_bytes = 0});
    must(journal.has_value(), "open");
    const std::string payload = payload_of(1 << 16, 1);
    while ((*journal)->end().segment == 9 &&
           (*journal)->end().offset < (std::uint64_t{900} << 20)) {
      must((*journal)->append(base::as_bytes(payload)).has_value(), "append");
    }
    must((*journal)->end().segment == 9, "the last segment holds all frames");
    must((*journal)->close().has_value(), "close");
  }
  const BareFrames bare(path + "/" + arena::segment_name(9));
  const auto open = [&](unsigned threads) {
    must(arena::Journal::open(io::posix_file_system(), path, {.threads = threads}).has_value(),
         "open");
  };
  runner.compare(measurement, {{"pread + LZ4 + CRC, 2 threads", k_limit, [&] { bare.check(2); }},
                               {"to append, 2 threads", k_ours, [&] { open(2); }},
                               {"pread + LZ4 + CRC, 1 thread", k_peer, [&] { bare.check(1); }},
                               {"to append, 1 thread", k_ours, [&] { open(1); }},
                               {"to read, with info", k_ours, [&] {
                                  auto view =
                                      arena::ArenaView::open(io::posix_file_system(), path, {});
                                  must(view.has_value() && (*view)->info().has_value(), "info");
                                }}});
  std::filesystem::remove_all(path);
}

// A million records of 100 bytes, written by a process that is killed before it closes its store.
// Each opening finds a copy of what it left, since opening a store may tidy it up.
class Crashed {
 public:
  template <class Write>
  Crashed(const std::string& path, Write write) : left_(path + "-left"), path_(path) {
    in_child([&] { write(left_); });
  }
  void restore() const {
    std::filesystem::remove_all(path_);
    in_child([&] {  // std::filesystem::copy would fill the holes of a log
      must(::execlp("cp", "cp", "-R", left_.c_str(), path_.c_str(), nullptr) != -1, "cp");
    });
    ::sync();
  }
  const std::string& path() const { return path_; }

 private:
  template <class Work>
  static void in_child(Work work) {
    const pid_t child = ::fork();
    must(child >= 0, "fork");
    if (child == 0) {
      work();
      ::_exit(0);  // nothing is closed, and no destructor runs
    }
    int status = 0;
    must(::waitpid(child, &status, 0) == child && status == 0, "the child process");
  }

  std::string left_;
  std::string path_;
};

inline void open_after_crash(Runner& runner, const std::string& directory) {
  constexpr std::uint32_t k_records = 1'000'000;
  const Measurement measurement{"open after a crash, 1 million records of 100 B", "opens", 1};
  if (!runner.wants(measurement.name)) {
    return;
  }
  std::vector<std::string> payloads;
  for (std::uint64_t i = 0; i < 1000; ++i) {
    payloads.push_back(payload_of(100, i));
  }
  const auto each = [&](auto append) {
    for (std::uint32_t i = 0; i < k_records; ++i) {
      append(payloads[i % payloads.size()]);
    }
  };
  const auto in_thousands = [&](auto& store) {
    std::vector<Put> puts(payloads.size());
    for (std::uint32_t i = 0; i < k_records; i += 1000) {
      for (std::uint32_t k = 0; k < 1000; ++k) {
        puts[k] = {i + k, base::as_bytes(payloads[k])};
      }
      store.commit(puts);
    }
  };
  const Crashed arena(directory + "/crashed-arena", [&](const std::string& path) {
    const auto journal = new_journal(path, false, 256 << 10);
    each([&](const std::string& payload) {
      must(journal->append(base::as_bytes(payload)).has_value(), "append");
    });
    must(journal->flush().has_value(), "flush");
    ::_exit(0);
  });
  const Crashed level(directory + "/crashed-level", [&](const std::string& path) {
    LevelLog store(path, leveldb::Options().write_buffer_size);
    each([&](const std::string& payload) { store.append(payload, false); });
    ::_exit(0);
  });
  const Crashed rocks(directory + "/crashed-rocks", [&](const std::string& path) {
    RocksLog store(path, rocksdb::Options().write_buffer_size);
    each([&](const std::string& payload) { store.append(payload, false); });
    ::_exit(0);
  });
  const Crashed sqlite(directory + "/crashed-sqlite", [&](const std::string& path) {
    std::filesystem::create_directory(path);
    Sqlite store(path + "/db", "NORMAL");
    in_thousands(store);
    ::_exit(0);
  });
  const Crashed lmdb(directory + "/crashed-lmdb", [&](const std::string& path) {
    std::filesystem::create_directory(path);
    Lmdb store(path + "/db", false);
    in_thousands(store);
    ::_exit(0);
  });
  // What is open is closed, and the copy renewed, outside of the time that is taken.
  const auto contender = [](const char* name, Role role, const Crashed& store, auto open) {
    const auto opened = std::make_shared<decltype(open())>();
    return Contender{name, role, [=] { *opened = open(); }, 1,
                     [opened, &store] {
                       opened->reset();
                       store.restore();
                     }};
  };
  runner.compare(
      measurement,
      {contender("LevelDB", k_limit, level,
                 [&] {
                   return std::make_unique<LevelLog>(level.path(),
                                                     leveldb::Options().write_buffer_size);
                 }),
       contender("arena, to append", k_ours, arena,
                 [&] {
                   auto journal = arena::Journal::open(io::posix_file_system(), arena.path(), {});
                   must(journal.has_value(), "open");
                   return *std::move(journal);
                 }),
       contender("RocksDB", k_peer, rocks,
                 [&] {
                   return std::make_unique<RocksLog>(rocks.path(),
                                                     rocksdb::Options().write_buffer_size);
                 }),
       contender("LMDB", k_peer, lmdb,
                 [&] { return std::make_unique<Lmdb>(lmdb.path() + "/db", false); }),
       contender("SQLite", k_peer, sqlite,
                 [&] { return std::make_unique<Sqlite>(sqlite.path() + "/db", "NORMAL"); })});
}

// One frame of 200,000 by each kind of key, from opening the store to the rendered record.
inline void get_one(Runner& runner, const std::string& directory) {
  constexpr std::uint64_t k_frames = 200'000;
  const std::string name = "get one of 200,000 transactions";
  if (!runner.wants(name + ", warm") && !runner.wants(name + ", cold")) {
    return;
  }
  const std::string path = directory + "/get";
  must(arena::create_store(io::posix_file_system(), path).has_value(), "create");
  std::uint64_t place = 0;
  {
    auto journal = arena::Journal::open(io::posix_file_system(), path,
                                        {.sync_each = false, .buffer_bytes = 256 << 10});
    must(journal.has_value(), "open");
    for (std::uint64_t i = 0; i < k_frames; ++i) {
      std::string payload("HMS-TXN-2\0", 10);
      payload += R"([{"Vector":{"id":"v)" + std::to_string(i) +
                 R"(","vector":{"dim":4096,"indices":[1,20,300,)" + std::to_string(301 + i % 3000) +
                 "]}}}]";
      const auto appended = (*journal)->append(base::as_bytes(payload));
      must(appended.has_value(), "append");
      place = i == k_frames / 2 ? appended->global_offset : place;
    }
    must((*journal)->close().has_value(), "close");
  }
  const std::string segment = path + "/vectors_data.bin/seg_0.bin";
  const int file = ::open(segment.c_str(), O_RDONLY | O_CLOEXEC);
  must(file >= 0, "open");
  const auto get = [&](const std::string& key) {
    return [&path, key] {
      auto view = arena::ArenaView::open(io::posix_file_system(), path, {});
      FindingList findings;
      must(view.has_value() && (*view)->get(key, {}, findings).has_value(), "get");
    };
  };
  const auto bare = [&] {
    std::byte bytes[4096];
    must(::pread(file, bytes, sizeof bytes, static_cast<off_t>(place)) > 0, "pread");
    base::Buffer room;
    base::ByteSpan payload;
    const arena::FrameHeader header = arena::decode_header(bytes);
    must(!arena::check_data(header, {bytes + 16, header.comp_len}, room.reserve(header.raw_len),
                            payload),
         "frame");
  };
  const auto forget = [&] { (void)::posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED); };
  for (const bool cold : {false, true}) {
    const std::function<void()> prepare = cold ? std::function<void()>(forget) : nullptr;
    runner.compare({name + (cold ? ", cold" : ", warm"), "gets", 1},
                   {{"pread + LZ4 + CRC of the frame", k_limit, bare, 1, prepare},
                    {"get @OFFSET", k_ours, get("@" + std::to_string(place)), 1, prepare},
                    {"get NUMBER", k_ours, get(std::to_string(k_frames / 2)), 1, prepare},
                    {"get ID", k_ours, get("v" + std::to_string(k_frames / 2)), 1, prepare}});
  }
  ::close(file);
}

}  // namespace varve::bench
