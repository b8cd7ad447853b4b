// SPDX-License-Identifier: MIT OR Apache-2.0
// Reading at a position compared with a bare pread, and the state of a binary log compared with
// that of its JSON twin.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <format>
#include <random>
#include <string>
#include <vector>

#include "arena/codec/layout.hpp"
#include "arena/codec/manifest.hpp"
#include "arena/payload/txn3.hpp"
#include "bench/arena_logs.hpp"
#include "bench/harness.hpp"
#include "varve/arena_reader.hpp"

namespace varve::bench {

inline void read_at_positions(Runner& runner, const std::string& directory, std::uint64_t records) {
  constexpr std::size_t k_reads = 10'000;
  constexpr std::size_t k_payload_bytes = 100;
  const Measurement measurement{std::format("read at a position among {} records", records),
                                "reads", k_reads, Timing::cpu};
  if (!runner.wants(measurement.name)) {
    return;
  }
  const std::string path = directory + "/positions";
  std::vector<std::pair<arena::Position, std::size_t>> frames;  // with their lengths
  std::vector<int> files;
  {
    const auto journal = new_journal(path, false, 256 << 10);
    const std::string payload = payload_of(k_payload_bytes, 1);
    for (std::uint64_t i = 0; i < records; ++i) {
      const auto appended = journal->append(base::as_bytes(payload));
      must(appended.has_value(), "append");
      if (i % (records / k_reads) == 0) {
        frames.emplace_back(appended->position,
                            journal->end().global_offset - appended->global_offset);
      }
    }
    for (std::uint32_t i = 0; i <= journal->end().segment; ++i) {
      files.push_back(::open((path + "/" + arena::segment_name(i)).c_str(), O_RDONLY | O_CLOEXEC));
      must(files.back() >= 0, "open");
    }
    must(journal->close().has_value(), "close");
  }
  std::ranges::shuffle(frames, std::mt19937(1));
  const auto reader = arena::LogReader::open(io::posix_file_system(), path);
  must(reader.has_value(), "open");
  const auto bare = [&] {
    std::byte frame[2 * k_payload_bytes];
    for (const auto& [position, bytes] : frames) {
      const int file = files[position.offset / arena::k_large_segment_bytes];
      const auto offset = static_cast<off_t>(position.offset % arena::k_large_segment_bytes);
      must(::pread(file, frame, bytes, offset) > 0, "pread");
    }
  };
  const auto ours = [&] {
    for (const auto& frame : frames) {
      must((*reader)->read(frame.first).has_value(), "read");
    }
  };
  runner.compare(measurement,
                 {{"pread of the frame", k_limit, bare}, {"LogReader::read", k_ours, ours}});
  std::ranges::for_each(files, ::close);
  std::filesystem::remove_all(path);
}

// A transaction of one document with 40 terms.
inline std::string document_transaction(std::uint64_t number) {
  std::string text;
  std::string terms;
  for (std::uint64_t i = 0; i < 40; ++i) {
    const std::string word = std::format("w{:02}x{}", i, (number * 31 + i * 7) % 997);
    text += word + " ";
    terms += std::format("{}\"{}\":1", i == 0 ? "" : ",", word);
  }
  const std::string id = std::format("doc-{}", number);
  return std::string(arena::k_txn2_magic) +
         std::format(R"([{{"Document":{{"id":"{}","source_uri":null,"version":"1","metadata":{{}},)"
                     R"("chunks":[{{"id":"{}","text":"{}","start_byte":0,"end_byte":{},)"
                     R"("vector":{{"dim":4096,"indices":[3,77,1024,2900]}},"embedding":null,)"
                     R"("terms":{{{}}},"word_count":40,"stemmed":true}}]}}}}])",
                     id, arena::default_chunk_id(id, 0), text, text.size(), terms);
}

inline void state_of_both_forms(Runner& runner, const std::string& directory) {
  constexpr std::uint64_t k_documents = 20'000;
  const Measurement measurement{"state of 20,000 documents", "documents", k_documents, Timing::cpu};
  if (!runner.wants(measurement.name)) {
    return;
  }
  const auto write = [&](const std::string& path, bool binary) {
    must(arena::create_store(io::posix_file_system(), path).has_value(), "create");
    const auto journal = arena::Journal::open(io::posix_file_system(), path, {.sync_each = false});
    must(journal.has_value(), "open");
    for (std::uint64_t i = 0; i < k_documents; ++i) {
      const std::string json = document_transaction(i);
      std::vector<arena::Mutation> mutations;
      must(!arena::decode_transaction(base::as_bytes(json), {}, mutations), "decode");
      std::string payload;
      (binary ? arena::encode_txn3 : arena::encode_transaction)(mutations, payload);
      must((*journal)->append(base::as_bytes(payload)).has_value(), "append");
    }
    must((*journal)->close().has_value(), "close");
  };
  const auto state = [&](const std::string& path) {
    struct Discard final : BatchSink {
      Result<bool> consume(Batch) override { return true; }
    } sink;
    ScanRequest request;
    request.face = Face::state;
    request.threads = 1;
    FindingList findings;
    const auto view = open_store(path);
    must(view.has_value(), "open");
    const auto summary = (*view)->scan(request, sink, findings);
    must(summary.has_value() && summary->rows == 2 * k_documents, "state");
  };
  const std::string json_store = directory + "/txn2";
  const std::string binary_store = directory + "/txn3";
  write(json_store, false);
  write(binary_store, true);
  runner.compare(measurement, {{"HMS-TXN-2", k_limit, [&] { state(json_store); }},
                               {"HMS-TXN-3", k_ours, [&] { state(binary_store); }}});
}

}  // namespace varve::bench
