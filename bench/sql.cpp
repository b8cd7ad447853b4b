// SPDX-License-Identifier: MIT OR Apache-2.0
// SQL over a jss archive beside the bare scan of the columns that the statement names, and how much
// is read for a DID that few blocks hold. The archive is made in VARVE_BENCH_DATA and kept there.
#include <algorithm>
#include <cinttypes>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>

#include "bench/archive.hpp"
#include "bench/harness.hpp"
#include "bench/scans.hpp"
#include "query/session/sql.hpp"
#include "store/open.hpp"

namespace {

using namespace varve;

std::uint64_t scan(const std::string& path, std::vector<std::string> columns, unsigned threads) {
  const auto view = bench::taken(open_store(path));
  bench::RowCounter sink;
  FindingList findings;
  ScanRequest request;
  request.columns = std::move(columns);
  request.threads = threads;
  bench::taken(view->scan(request, sink, findings));
  return sink.rows;
}

class LastRow final : public query::SqlSink {
 public:
  Result<void> columns(std::span<const std::string>) override { return {}; }
  Result<bool> row(std::span<const query::SqlValue> values) override {
    ++rows;
    if (const auto* count = std::get_if<std::int64_t>(&values.back())) {
      last = *count;
    }
    return true;
  }
  std::uint64_t rows = 0;
  std::int64_t last = 0;
};

LastRow ask(const std::string& path, const std::string& statement, unsigned threads) {
  io::FileSystem& files = io::posix_file_system();
  const auto located = bench::taken(store::locate(formats(), files, path));
  query::StoreSource source;
  source.format = located.format;
  source.files = &files;
  source.path = located.path;
  source.open.threads = threads;
  source.request.threads = threads;
  const auto tables = bench::taken(query::StoreTables::open(std::move(source)));
  FindingList findings;
  LastRow sink;
  bench::taken(query::run_sql(*tables, statement, findings, sink));
  return sink;
}

// Bytes that this process has asked the system for so far.
std::uint64_t bytes_read() {
  std::ifstream io("/proc/self/io");
  std::string name;
  std::uint64_t value = 0;
  while (io >> name >> value) {
    if (name == "rchar:") {
      return value;
    }
  }
  return 0;
}

// The number of a JSON document under that name.
std::uint64_t number_of(const Json& document, const char* name) {
  const Json* value = document.find(name);
  bench::must(value != nullptr && value->as_uint64() != nullptr, name);
  return *value->as_uint64();
}

// The DIDs of one block in the middle of the archive.
std::set<std::string> some_dids(StoreView& view, std::uint64_t events) {
  class Dids final : public BatchSink {
   public:
    Result<bool> consume(Batch batch) override {
      const Column& did = batch.columns[static_cast<std::size_t>(batch.schema->find("did"))];
      for (std::size_t row = 0; row < batch.rows; ++row) {
        all.emplace(did.bytes(row));
      }
      return false;
    }
    std::set<std::string> all;
  } dids;
  FindingList findings;
  ScanRequest request;
  request.columns = {"did"};
  request.predicate.seq_first = events / 2;
  bench::taken(view.scan(request, dids, findings));
  return std::move(dids.all);
}

// The blocks that have rows of a DID, by the seq of the first of these rows, and their bytes.
std::map<std::uint64_t, std::uint64_t> blocks_of(StoreView& view, const std::string& did) {
  class Firsts final : public BatchSink {
   public:
    Result<bool> consume(Batch batch) override {
      if (batch.rows != 0) {
        seqs.push_back(batch.columns[0].value<std::uint64_t>(0));
      }
      return true;
    }
    std::vector<std::uint64_t> seqs;
  } firsts;
  FindingList findings;
  ScanRequest request;
  request.columns = {"seq"};
  request.predicate.terms = {{"did", did}};
  bench::taken(view.scan(request, firsts, findings));
  std::map<std::uint64_t, std::uint64_t> bytes;
  for (const std::uint64_t seq : firsts.seqs) {
    request.predicate.seq_first = request.predicate.seq_last = seq;
    bytes[seq] = number_of(bench::taken(view.plan(request)), "bytes_to_read");
  }
  return bytes;
}

// What a query for a DID reads besides the blocks that have its rows, if these are at most five.
void note_bytes(bench::Runner& runner, const std::string& path, std::uint64_t events) {
  constexpr std::size_t k_dids = 25;
  if (!runner.wants("bytes")) {
    return;
  }
  const auto view = bench::taken(open_store(path));
  const std::uint64_t archive = bench::taken(view->info()).bytes;
  std::vector<double> shares;
  for (const std::string& did : some_dids(*view, events)) {
    if (shares.size() == k_dids) {
      break;
    }
    // Blooms let a few blocks through that do not have it.
    ScanRequest request;
    request.predicate.terms = {{"did", did}};
    if (number_of(bench::taken(view->plan(request)), "blocks_to_read") > 15) {
      continue;
    }
    const auto blocks = blocks_of(*view, did);
    if (blocks.size() > 5) {
      continue;
    }
    std::uint64_t own = 0;
    for (const auto& [seq, bytes] : blocks) {
      own += bytes;
    }
    const std::uint64_t before = bytes_read();
    ask(path, "select seq, record from log where did = '" + did + "'", 1);
    const std::uint64_t read = bytes_read() - before;
    shares.push_back(100.0 * static_cast<double>(read - own) / static_cast<double>(archive));
  }
  bench::must(shares.size() == k_dids, "finding DIDs that few blocks hold");
  std::ranges::sort(shares);
  runner.note("bytes read besides the blocks of a DID, median of 25", shares[k_dids / 2],
              "% of the archive");
  runner.note("the most of them", shares.back(), "% of the archive");
}

// Made like the traffic of a relay: few accounts write much, most write seldom; half of the bytes
// of an event are random (names, revisions, hashes).
class Events {
 public:
  std::string line(std::uint64_t number) {
    const std::string& collection = k_collections[random_() % k_collections.size()];
    return R"({"kind":"create","witnessed_at":)" +
           std::to_string(1'783'000'000'000'000 + number * 1'500) + R"(,"did":")" + did() +
           R"(","collection":")" + collection + R"(","rkey":")" + name() + R"(","rev":")" + name() +
           R"(","record":{"$type":")" + collection + R"(","subject":{"uri":"at://)" + did() +
           "/app.bsky.feed.post/" + name() + R"(","cid":"bafyrei)" + hash() +
           R"("},"createdAt":"2026-07-02T12:00:00.000Z"}})";
  }

 private:
  static constexpr std::uint64_t k_accounts = 2'000'000;
  // As often as they stand here.
  inline static const std::vector<std::string> k_collections{
      "app.bsky.feed.like",   "app.bsky.feed.like",    "app.bsky.feed.like",
      "app.bsky.feed.like",   "app.bsky.feed.post",    "app.bsky.feed.post",
      "app.bsky.feed.repost", "app.bsky.graph.follow", "app.bsky.graph.block"};

  static std::string letters(std::uint64_t bits, int count) {
    std::string out;
    for (; count > 0; --count, bits >>= 5) {
      out += "234567abcdefghijklmnopqrstuvwxyz"[bits & 31];
    }
    return out;
  }
  std::string name() { return "3m" + letters(random_(), 11); }
  std::string hash() {
    return letters(random_(), 12) + letters(random_(), 12) + letters(random_(), 12) +
           letters(random_(), 12);
  }
  std::string did() {
    const double place = static_cast<double>(random_() >> 11) * 0x1p-53;
    const auto account = static_cast<std::uint64_t>(std::pow(place, 8) * k_accounts);
    // Any two numbers that only this account has.
    return "did:plc:" + letters((account + 1) * 0x9E3779B97F4A7C15, 12) +
           letters((account + 1) * 0xC2B2AE3D27D4EB4F, 12);
  }
  std::mt19937_64 random_{7};
};

// The archive that is kept in a directory, a gigabyte; made the first time.
std::string archive_in(const std::string& directory) {
  constexpr std::uint64_t k_events = 11'500'000;
  const std::string archive = directory + "/archive";
  if (!std::filesystem::exists(archive)) {
    std::fprintf(stderr, "making an archive of %" PRIu64 " events\n", k_events);
    std::filesystem::remove_all(archive + ".part");
    std::filesystem::create_directories(directory);
    Events events;
    bench::make_archive(archive + ".part", k_events, {},
                        [&](std::uint64_t number) { return events.line(number); });
    const Format& format = *find_format("jss");
    bench::must(format.seal(io::posix_file_system(), archive + ".part", {}).has_value(), "seal");
    std::filesystem::rename(archive + ".part", archive);
  }
  return archive;
}

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("sql", argc, argv);
  const char* data = std::getenv("VARVE_BENCH_DATA");
  const std::string path = archive_in(data == nullptr ? "build/bench/data/sql" : data);
  const std::uint64_t events = scan(path, {"seq"}, 2);
  for (const unsigned threads : {1U, 2U}) {
    const std::string on = std::to_string(threads) + (threads == 1 ? " thread" : " threads");
    runner.compare(
        {"an archive of " + std::to_string(events) + " events, " + on, "events", events,
         bench::Timing::wall},
        {{"bare scan of collection", bench::k_limit,
          [&] { bench::keep(scan(path, {"collection"}, threads)); }},
         {"select collection, count(*) group by 1", bench::k_ours,
          [&] {
            bench::keep(ask(path, "select collection, count(*) from log group by 1", threads).last);
          }},
         {"the same row by row: count(seq)", bench::k_ours, [&] {
            bench::keep(
                ask(path, "select collection, count(seq) from log group by 1", threads).last);
          }}});
  }
  note_bytes(runner, path, events);
  return runner.finish();
}
