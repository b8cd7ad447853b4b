// SPDX-License-Identifier: MIT OR Apache-2.0
// What each kind of work costs in stores of 1,000, 10,000 and 100,000 records, for every format.
// Work that grows with the store is given as records a second, the rest as calls a second; "of the
// limit" compares with the smallest store, so 1.00 means that the cost is as linear (or as
// constant) as it is stated in docs/reference/performance.md.
#include <cstdio>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "bench/harness.hpp"
#include "bench/scans.hpp"
#include "encoders/text/json_lines.hpp"

namespace {

using namespace varve;
using bench::must;
using bench::taken;

constexpr std::uint64_t k_sizes[] = {1'000, 10'000, 100'000};
constexpr std::size_t k_text_bytes = 100;

// The text of a record: its number first.
std::string text_of(std::uint64_t number) {
  std::string out = std::to_string(1'000'000'000 + number) + "-";
  while (out.size() < k_text_bytes) {
    out += static_cast<char>('a' + (number + out.size() * out.size()) % 26);
  }
  return out;
}

struct Store {
  const Format& format;
  std::string path;
  std::uint64_t records;

  // The record in the middle, as `get` takes it.
  std::string key() const {
    const std::uint64_t number = records / 2;
    return format.name() == "arena" ? text_of(number) : std::to_string(number + 1);
  }
};

// Makes the store anew and appends its records, synced once at the end.
void append(const Store& store, const std::vector<std::string>& lines) {
  std::filesystem::remove_all(store.path);
  if (store.format.name() == "jss") {
    std::filesystem::create_directory(store.path);
  }
  WriteRequest request;
  request.threads = 1;
  taken(store.format.init(io::posix_file_system(), store.path, request));
  if (store.format.name() == "tay") {
    for (const char* cap : {"retained-jobs", "retained-bytes", "retained-nodes"}) {
      request.options[cap] = "1000000000000";
    }
  }
  const auto appender =
      taken(store.format.open_appender(io::posix_file_system(), store.path, request));
  for (std::uint64_t i = 0; i < store.records; ++i) {
    must(appender->append_line(lines[i]).has_value(), "append");
  }
  must(appender->end_of_input().has_value() && appender->sync().has_value() &&
           appender->close().has_value(),
       "close");
}

std::unique_ptr<StoreView> open(const Store& store) {
  return taken(store.format.open(io::posix_file_system(), store.path, {}));
}

void verify(const Store& store) {
  FindingList findings;
  VerifyRequest request;
  request.threads = 1;
  must(taken(open(store)->verify(request, findings)).verdict == Verdict::clean, "verify");
}

// One of the store's two faces as JSON Lines, into nothing.
void print(const Store& store, Face face) {
  class Sink final : public output::ByteSink {
   public:
    Result<bool> write(std::string_view text) override {
      bench::keep(text.size());
      return true;
    }
  } out;
  const auto view = open(store);
  const output::LineRenderer renderer(*view, face, {});
  output::LineSink sink(renderer, out);
  FindingList findings;
  ScanRequest request;
  request.face = face;
  request.threads = 1;
  request.mapper = &renderer;
  must(taken(view->scan(request, sink, findings)).verdict == Verdict::clean, "scan");
}

void get(const Store& store, StoreView& view) {
  FindingList findings;
  std::string out;
  taken(view.get(store.key(), {}, findings)).document.write(out);
  bench::keep(out.size());
}

// One kind of work in each size; `grows`: with the number of records.
void compare(bench::Runner& runner, const std::vector<Store>& stores, const std::string& work,
             bool grows, const std::function<void(const Store&)>& run) {
  std::vector<bench::Contender> contenders;
  const double largest = static_cast<double>(stores.back().records);
  for (const Store& store : stores) {
    contenders.push_back({std::to_string(store.records) + " records",
                          contenders.empty() ? bench::k_limit : bench::k_ours,
                          [&run, &store] { run(store); },
                          grows ? static_cast<double>(store.records) / largest : 1});
  }
  runner.compare({std::string(stores[0].format.name()) + " " + work, grows ? "records" : "calls",
                  grows ? stores.back().records : 1, bench::Timing::cpu},
                 contenders);
}

void measure(bench::Runner& runner, const Format& format, const std::string& directory) {
  std::vector<Store> stores;
  std::vector<std::string> lines;
  for (const std::uint64_t records : k_sizes) {
    stores.push_back(
        {format, directory + "/" + std::string(format.name()) + std::to_string(records), records});
  }
  for (std::uint64_t i = 0; i < stores.back().records; ++i) {
    lines.push_back(format.probe_record(i, text_of(i)).value().line);
  }
  for (const Store& store : stores) {
    append(store, lines);
  }
  compare(runner, stores, "open", false, [](const Store& store) { open(store); });
  compare(runner, stores, "verify", true, verify);
  compare(runner, stores, "cat", true, [](const Store& store) { print(store, Face::log); });
  compare(runner, stores, "state", true, [](const Store& store) { print(store, Face::state); });
  std::map<std::string, std::unique_ptr<StoreView>> views;
  for (const Store& store : stores) {
    views[store.path] = open(store);
  }
  compare(runner, stores, "get by key", false,
          [&](const Store& store) { get(store, *views[store.path]); });
  compare(runner, stores, "append", true, [&](const Store& store) { append(store, lines); });
}

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("growth", argc, argv);
  const std::string directory = bench::scratch_directory();
  for (const Format* format : formats()) {
    if (runner.wants(format->name())) {
      measure(runner, *format, directory);
    }
  }
  std::filesystem::remove_all(directory);
  return runner.finish();
}
