// SPDX-License-Identifier: MIT OR Apache-2.0
// Job stores for the benchmark of tay, made through the engine itself.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "bench/harness.hpp"
#include "tay/queue/engine/job_engine.hpp"
#include "tay/write/activation.hpp"
#include "tay/write/initialize.hpp"
#include "varve/tay.hpp"

namespace varve::bench {

inline tay::Budgets no_budgets() {
  tay::Budgets out;
  out.retained_jobs = out.retained_bytes = out.retained_nodes = tay::k_no_limit;
  out.activation_window_ms = tay::k_no_limit;
  return out;
}

// The writer of a new store without jobs.
inline tay::LogWriter new_log(const std::string& path, std::uint64_t rotation_bytes) {
  auto owner = tay::initialize(io::posix_file_system(), path, {});
  must(owner.has_value(), "initialize");
  auto candidate = tay::recover(*std::move(owner), {});
  must(candidate.has_value(), "recover");
  tay::LogWriterOptions options;
  options.durability = tay::Durability::write;
  options.rotation_bytes = rotation_bytes;
  options.budgets = no_budgets();
  auto writer = tay::activate(*candidate, options);
  must(writer.has_value(), "activate");
  return *std::move(writer);
}

// What a store consists of. With three events a job, of which the last two never differ in size,
// the text decides what an event weighs.
struct JobsShape {
  std::size_t jobs = 0;
  std::size_t text_bytes = 0;  // in the arguments
  bool done = true;            // each job was inserted, started and finished; else inserted
};

inline std::vector<std::string> segment_files(const std::string& store) {
  std::vector<std::string> out;
  for (const auto& entry : std::filesystem::directory_iterator(store + "/segments")) {
    out.push_back(entry.path());
  }
  std::ranges::sort(out);
  return out;
}

inline std::uint64_t segment_bytes(const std::string& store) {
  std::uint64_t total = 0;
  for (const std::string& file : segment_files(store)) {
    total += std::filesystem::file_size(file);
  }
  return total;
}

// Gives the id of the job in the middle.
inline tay::JobId make_jobs(const std::string& path, const JobsShape& shape) {
  constexpr std::size_t k_batch = 1000;
  tay::JobEngine engine(tay::JobTable(false), new_log(path, tay::k_default_rotation_bytes), {});
  tay::JobDefinition work;
  work.worker_key = "mail.send";
  work.args_json = "{\"text\":\"" + std::string(shape.text_bytes, 'x') + "\"}";
  const auto definition = tay::encode_job_definition(work);
  must(definition.has_value(), "encode_job_definition");
  tay::JobId middle{};
  for (std::size_t i = 0; i < shape.jobs; ++i) {
    tay::JobId id{};
    io::system_environment().random(id);
    const auto job = engine.insert(engine.prepare(id, *definition));
    must(job.has_value(), "insert");
    if (shape.done) {
      must(engine.start(job->job).has_value(), "start");
      const std::uint64_t run = engine.job(job->job).execution;
      must(engine.finish(job->job, run, tay::Outcome::success, {}).has_value(), "finish");
    }
    if (i % k_batch == k_batch - 1 || i + 1 == shape.jobs) {
      must(engine.writer().commit().has_value(), "commit");
    }
    middle = i == shape.jobs / 2 ? id : middle;
  }
  must(engine.writer().sync().has_value(), "sync");
  return middle;
}

// Makes the next reader fetch the store from the disk.
inline void forget_pages(const std::string& store) {
  for (const std::string& file : segment_files(store)) {
    const int descriptor = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
    ::fdatasync(descriptor);
    ::posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED);
    ::close(descriptor);
  }
}

}  // namespace varve::bench
