// SPDX-License-Identifier: MIT OR Apache-2.0
// Tay: checking, replay, restart, looking up, appending and group commit, beside bare system calls,
// on the file system that holds TMPDIR (or /tmp).
#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <thread>

#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "bench/scans.hpp"
#include "bench/tay_store.hpp"
#include "tay/commands/view.hpp"

namespace {

using namespace varve;
using bench::must;

constexpr int k_appends = 20;  // in one call of a contender
constexpr std::size_t k_payload_bytes = 400;

// One store to measure reading with, made when the first measurement needs it.
class Sample {
 public:
  Sample(std::string name, std::string path, const bench::JobsShape& shape)
      : name(std::move(name)),
        path(std::move(path)),
        events(shape.jobs * (shape.done ? 3 : 1)),
        shape_(shape) {}
  Sample(const Sample&) = delete;
  Sample& operator=(const Sample&) = delete;
  ~Sample() {
    for (const int file : files) {
      ::close(file);
    }
    std::filesystem::remove_all(path);
  }
  void make(bench::Runner& runner) {
    if (bytes != 0) {
      return;
    }
    job = bench::make_jobs(path, shape_);
    bytes = bench::segment_bytes(path);
    for (const std::string& file : bench::segment_files(path)) {
      files.push_back(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
    }
    runner.note(name + ": " + std::to_string(events) + " events, each",
                static_cast<double>(bytes) / static_cast<double>(events), "bytes");
  }

  std::string name;
  std::string path;
  std::uint64_t events;
  std::uint64_t bytes = 0;
  std::vector<int> files;  // its segments
  tay::JobId job{};        // one of the jobs

 private:
  bench::JobsShape shape_;
};

// Each thread takes the next 256 KiB of the store.
void read_and_hash(const Sample& sample, unsigned threads) {
  constexpr std::size_t k_block = std::size_t{256} << 10;
  std::vector<std::pair<int, off_t>> blocks;
  for (const int file : sample.files) {
    const off_t size = ::lseek(file, 0, SEEK_END);
    for (off_t at = 0; at < size; at += k_block) {
      blocks.emplace_back(file, at);
    }
  }
  std::atomic<std::size_t> next = 0;
  const auto work = [&] {
    std::vector<std::byte> buffer(k_block);
    for (std::size_t i = next++; i < blocks.size(); i = next++) {
      const ssize_t got = ::pread(blocks[i].first, buffer.data(), k_block, blocks[i].second);
      bench::keep(base::crc32c({buffer.data(), static_cast<std::size_t>(got)}));
    }
  };
  std::vector<std::jthread> others;
  for (unsigned i = 1; i < threads; ++i) {
    others.emplace_back(work);
  }
  work();
}

void verify(const Sample& sample, unsigned threads) {
  const auto view = bench::taken(tay::format().open(io::posix_file_system(), sample.path, {}));
  FindingList findings;
  VerifyRequest request;
  request.threads = threads;
  must(view->verify(request, findings).has_value() && findings.errors() == 0, "verify");
}

tay::RecoveryOptions recovery_options(unsigned threads) {
  tay::RecoveryOptions options;
  options.threads = threads;
  options.budgets = bench::no_budgets();
  return options;
}

// Every record by itself and in its place, without what it means.
void prove(const Sample& sample, unsigned threads) {
  tay::RecoveryOptions options = recovery_options(threads);
  options.semantic = false;
  must(tay::recover(io::posix_file_system(), sample.path, options).has_value(), "prove");
}

void recover(const Sample& sample, unsigned threads) {
  must(tay::recover(io::posix_file_system(), sample.path, recovery_options(threads)).has_value(),
       "recover");
}

std::unique_ptr<tay::JobStore> open_jobs(const Sample& sample, unsigned threads) {
  tay::JobStoreOptions options;
  options.threads = threads;
  options.budgets = bench::no_budgets();
  return bench::taken(tay::JobStore::open(io::posix_file_system(), sample.path, options));
}

void check(bench::Runner& runner, Sample& sample) {
  const std::string alone = "check " + sample.name + ", 1 thread";
  const std::string both = "check " + sample.name + ", the second core";
  if (runner.wants(alone) || runner.wants(both)) {
    sample.make(runner);
  }
  runner.compare({alone, "bytes", sample.bytes, bench::Timing::cpu},
                 {{"pread + CRC-32C", bench::k_limit, [&] { read_and_hash(sample, 1); }},
                  {"records proven", bench::k_ours, [&] { prove(sample, 1); }},
                  {"varve verify (with replay)", bench::k_ours, [&] { verify(sample, 1); }}});
  const auto rates = runner.compare(
      {both, "bytes", sample.bytes},
      {{"pread + CRC-32C, 1 thread", bench::k_limit, [&] { read_and_hash(sample, 1); }},
       {"pread + CRC-32C, 2 threads", bench::k_peer, [&] { read_and_hash(sample, 2); }},
       {"records proven, 1 thread", bench::k_ours, [&] { prove(sample, 1); }},
       {"records proven, 2 threads", bench::k_ours, [&] { prove(sample, 2); }},
       {"varve verify, 1 thread", bench::k_ours, [&] { verify(sample, 1); }},
       {"varve verify, 2 threads", bench::k_ours, [&] { verify(sample, 2); }}});
  if (!rates.empty()) {
    const double bare = rates[1] / rates[0];
    runner.note("the second core makes pread + CRC-32C faster by", bare, "times");
    runner.note("of that gain, records proven have", rates[3] / rates[2] / bare, "");
    runner.note("of that gain, varve verify has", rates[5] / rates[4] / bare, "");
  }
}

void replay(bench::Runner& runner, Sample& sample) {
  const std::string alone = "replay " + sample.name + ", 1 thread";
  const std::string clock = "replay " + sample.name + ", by the clock";
  if (runner.wants(alone) || runner.wants(clock)) {
    sample.make(runner);
  }
  runner.compare({alone, "events", sample.events, bench::Timing::cpu},
                 {{"recovery", bench::k_ours, [&] { recover(sample, 1); }},
                  {"JobStore::open", bench::k_ours, [&] { open_jobs(sample, 1); }}});
  const auto rates =
      runner.compare({clock, "events", sample.events},
                     {{"recovery, 1 thread", bench::k_ours, [&] { recover(sample, 1); }},
                      {"recovery, 2 threads", bench::k_ours, [&] { recover(sample, 2); }},
                      {"JobStore::open, 1 thread", bench::k_ours, [&] { open_jobs(sample, 1); }},
                      {"JobStore::open, 2 threads", bench::k_ours, [&] { open_jobs(sample, 2); }}});
  if (!rates.empty()) {
    const auto events = static_cast<double>(sample.events);
    runner.note("JobStore::open of " + sample.name + " takes", events / rates[2], "s");
    runner.note("and with 2 threads", events / rates[3], "s");
  }
}

// Looking for one thing in a store of many.
void look_up(bench::Runner& runner, Sample& sample) {
  const std::string closed = "look into " + sample.name;
  const std::string open = "look into " + sample.name + ", in the open job store";
  if (!runner.wants(closed) && !runner.wants(open)) {
    return;
  }
  sample.make(runner);
  const auto get = [&](const std::string& key) {
    const auto view = bench::taken(tay::format().open(io::posix_file_system(), sample.path, {}));
    FindingList findings;
    must(view->get(key, {}, findings).has_value(), "get");
  };
  const std::string job = base::to_hex(sample.job);
  const std::string sequence = std::to_string(sample.events / 2);
  const auto cold = [&](const std::function<void()>& work) {
    return [&sample, work] {
      bench::forget_pages(sample.path);
      work();
    };
  };
  runner.compare({closed, "looks", 1},
                 {{"get SEQUENCE", bench::k_ours, [&] { get(sequence); }},
                  {"get SEQUENCE, cold", bench::k_ours, cold([&] { get(sequence); })},
                  {"get JOB", bench::k_ours, [&] { get(job); }},
                  {"get JOB, cold", bench::k_ours, cold([&] { get(job); })},
                  {"JobStore::open, cold", bench::k_ours, cold([&] { open_jobs(sample, 2); })}});
  const auto store = open_jobs(sample, 2);
  runner.compare({open, "looks", 1}, {{"JobStore::find", bench::k_ours, [&] {
                                         must(store->find(sample.job).has_value(), "find");
                                       }}});
}

void append(bench::Runner& runner, const std::string& directory) {
  const std::vector<std::byte> payload(k_payload_bytes);
  const std::vector<std::byte> frame(k_payload_bytes + 28);
  const int bare = ::open((directory + "/bare").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  must(bare >= 0, "open");
  off_t end = 0;
  const auto write_bare = [&](bool sync) {
    for (int i = 0; i < k_appends; ++i) {
      must(::pwrite(bare, frame.data(), frame.size(), end) > 0, "pwrite");
      end += static_cast<off_t>(frame.size());
      must(!sync || ::fdatasync(bare) == 0, "fdatasync");
    }
  };
  tay::LogWriter writer = bench::new_log(directory + "/log", tay::k_max_sealed_bytes);
  const auto write_log = [&](bool sync, int batch) {
    for (int i = 0; i < k_appends; i += batch) {
      for (int k = 0; k < batch; ++k) {
        must(writer.add(1, 1, payload).has_value(), "add");
      }
      must(writer.commit(sync).has_value(), "commit");
    }
  };
  runner.compare({"append 428-byte records, not synced", "appends", k_appends},
                 {{"pwrite", bench::k_limit, [&] { write_bare(false); }},
                  {"tay, one by one", bench::k_ours, [&] { write_log(false, 1); }},
                  {"tay, 20 at once", bench::k_ours, [&] { write_log(false, 20); }}});
  runner.compare({"append 428-byte records, synced", "appends", k_appends},
                 {{"pwrite + fdatasync", bench::k_limit, [&] { write_bare(true); }},
                  {"tay, one by one", bench::k_ours, [&] { write_log(true, 1); }},
                  {"tay, 20 at once", bench::k_ours, [&] { write_log(true, 20); }}});
  ::close(bare);
}

void group_commit(bench::Runner& runner, const std::string& directory) {
  const int bare = ::open((directory + "/alone").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  must(bare >= 0, "open");
  const std::vector<std::byte> frame(k_payload_bytes + 28);
  off_t end = 0;
  tay::JobStoreOptions options;
  options.rotation_bytes = tay::k_max_sealed_bytes;
  options.budgets = bench::no_budgets();
  options.format_version = 1;
  auto store = tay::JobStore::create(io::posix_file_system(), directory + "/shared", options);
  must(store.has_value(), "create");
  tay::JobDefinition work;
  work.worker_key = "mail.send";
  const auto insert = [&](int callers, int each) {
    std::vector<std::jthread> threads;
    for (int t = 0; t < callers; ++t) {
      threads.emplace_back([&] {
        for (int i = 0; i < each; ++i) {
          must((*store)->insert((*store)->new_id(), work).has_value(), "insert");
        }
      });
    }
  };
  constexpr int k_alone = 100;  // syncs of a run that shares none
  for (const int callers : {1, 10, 100}) {
    // Enough that the start of a hundred threads does not count.
    const int each = callers == 1 ? k_alone : 200;
    const double share = static_cast<double>(k_alone) / (callers * each);
    runner.compare({"insert jobs, " + std::to_string(callers) + " callers", "inserts",
                    static_cast<std::uint64_t>(callers * each)},
                   {{"pwrite + fdatasync, one by one", bench::k_limit,
                     [&] {
                       for (int i = 0; i < k_alone; ++i) {
                         must(::pwrite(bare, frame.data(), frame.size(), end) > 0, "pwrite");
                         end += static_cast<off_t>(frame.size());
                         must(::fdatasync(bare) == 0, "fdatasync");
                       }
                     },
                     share},
                    {"JobStore, one caller", bench::k_peer, [&] { insert(1, k_alone); }, share},
                    {"JobStore, all callers", bench::k_ours, [&] { insert(callers, each); }}});
  }
  ::close(bare);
}

}  // namespace

int main(int argc, char** argv) {
  bench::Runner runner("tay", argc, argv);
  const std::string directory = bench::scratch_directory();
  {
    // Events as large as those of the fixtures.
    Sample small("10,000 jobs", directory + "/small", {10'000, 60});
    replay(runner, small);
  }
  {
    // As large as those that the original's own figures are of.
    Sample texts("10,000 jobs with texts", directory + "/texts", {10'000, 1070});
    check(runner, texts);
  }
  {
    Sample large("a million jobs", directory + "/large", {1'000'000, 60});
    check(runner, large);
    replay(runner, large);
    look_up(runner, large);
  }
  {
    Sample waiting("a million waiting jobs", directory + "/waiting", {1'000'000, 60, false});
    replay(runner, waiting);
  }
  append(runner, directory);
  group_commit(runner, directory);
  runner.note("peak resident memory", static_cast<double>(bench::peak_resident_bytes()), "bytes");
  std::filesystem::remove_all(directory);
  return runner.finish();
}
