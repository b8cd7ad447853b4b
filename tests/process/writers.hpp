// SPDX-License-Identifier: MIT OR Apache-2.0
// Every public writer behind one interface, and the accidents of a host process.
#pragma once

#include <functional>
#include <memory>
#include <ostream>
#include <set>
#include <string>
#include <vector>

#include "tests/support.hpp"
#include "varve/store.hpp"

namespace varve::test {

using RecordNumbers = std::set<unsigned>;

// What callbacks throw. It is no std::exception, so nothing catches it by accident.
struct HostFault {};

class AnyWriter {
 public:
  virtual ~AnyWriter() = default;
  // Stores the record of that number, which is below 16, and makes it durable.
  virtual Result<void> add(unsigned number) = 0;
  // Rewrites files without changing the records: a compaction, a rotation or a flush.
  virtual Result<void> upkeep() = 0;
  virtual Result<void> close() = 0;
  // Calls the writer with a callback that throws HostFault. Returns if the writer takes none.
  virtual void call_throwing_callback() {}
  // False once close() has destroyed the writer.
  virtual bool is_open() const { return true; }
};

template <class Concrete, class... Arguments>
Result<std::unique_ptr<AnyWriter>> open_writer(const std::string& path, Arguments&... arguments) {
  auto writer = std::make_unique<Concrete>(arguments...);
  VARVE_TRY(writer->open(path));
  return writer;
}

// Longer than a kladde page, so that half of it can be written.
inline std::string text_of_record(unsigned number) {
  return std::string(5000, static_cast<char>('a' + number));
}

struct WriterKind {
  std::string name;
  std::function<Result<void>(const std::string& path)> create;
  std::function<Result<std::unique_ptr<AnyWriter>>(const std::string& path)> open;
  // The records of a store that no writer has open. Half a record fails the test.
  std::function<RecordNumbers(const std::string& path)> stored;
  bool takes_callback = false;
  bool has_thread = false;  // for as long as it is open

  friend std::ostream& operator<<(std::ostream& out, const WriterKind& kind) {
    return out << kind.name;
  }
};

std::vector<WriterKind> writer_kinds();

// The JSON Lines of one face of a store.
Result<std::string> rendered_rows(StoreView& view, Face face, unsigned threads = 1);
Verdict verdict_of_store(const std::string& path);

class InDirectory {
 public:
  explicit InDirectory(const fs::path& directory) { fs::current_path(directory); }
  ~InDirectory() {
    std::error_code ignored;
    fs::current_path(before_, ignored);
  }
  InDirectory(const InDirectory&) = delete;
  InDirectory& operator=(const InDirectory&) = delete;

 private:
  fs::path before_ = fs::current_path();
};

// Runs `body` in a forked child, and returns whether the child ended in time with no failed
// expectation. The parent runs `meanwhile`.
inline bool passes_in_child(
    const std::function<void()>& body, const std::function<void()>& meanwhile = [] {}) {
  std::fflush(nullptr);
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(120);
    body();
    std::fflush(nullptr);
    ::_exit(::testing::Test::HasFailure() ? 1 : 0);
  }
  meanwhile();
  int status = -1;
  return ::waitpid(child, &status, 0) == child && status == 0;
}

// The sanitizers' allocators can deadlock in the child of a threaded process.
inline bool can_fork_with_threads() { return !address_sanitized() && !thread_sanitized(); }

template <class T>
std::string reason_of(const Result<T>& result) {
  return result ? "(success)" : result.error().reason;
}

}  // namespace varve::test
