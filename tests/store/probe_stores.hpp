// SPDX-License-Identifier: MIT OR Apache-2.0
// Small stores of any format, made of its probe records, and the program run in the background.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <thread>

#include "tests/support.hpp"
#include "varve/store.hpp"

namespace varve::test {

inline const std::vector<std::string> k_format_names = {"arena", "kladde", "tay", "jss"};

inline std::string probe_line(const Format& format, std::uint64_t number) {
  return format.probe_record(number, std::to_string(1000 + number) + "-probe").value().line;
}

// Appends the probe records [first, last) and leaves the store open.
inline std::unique_ptr<Appender> append_probes(const Format& format, io::FileSystem& files,
                                               const std::string& path, std::uint64_t first,
                                               std::uint64_t last) {
  auto appender = format.open_appender(files, path, {}).value();
  for (std::uint64_t number = first; number < last; ++number) {
    EXPECT_TRUE(appender->append_line(probe_line(format, number)));
    EXPECT_TRUE(appender->sync());
  }
  return appender;
}

// Three records per segment; all segments but the last are sealed where the format can do that.
inline void make_probe_store(const Format& format, io::FileSystem& files, const std::string& path,
                             std::uint64_t segments = 2) {
  if (format.name() == "jss") {
    ASSERT_TRUE(files.make_directories(path));
  }
  const auto made = format.init(files, path, {});
  ASSERT_TRUE(made) << made.error().text();
  for (std::uint64_t segment = 0; segment < segments; ++segment) {
    std::ignore = format.seal(files, path, {});
    ASSERT_TRUE(append_probes(format, files, path, 3 * segment, 3 * segment + 3)->close());
  }
}

// The program as a child process whose stdout and stderr go to the file `log`.
class BackgroundTool {
 public:
  BackgroundTool(std::vector<std::string> arguments, const fs::path& log) {
    arguments.insert(arguments.begin(), VARVE_TEST_TOOL);
    const int out = ::open(log.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    child_ = ::fork();
    if (child_ == 0) {
      std::signal(SIGHUP, SIG_DFL);  // also when the tests run under nohup
      detail::become(arguments, {}, 0, out, out);
    }
    ::close(out);
  }
  BackgroundTool(const BackgroundTool&) = delete;
  BackgroundTool& operator=(const BackgroundTool&) = delete;
  ~BackgroundTool() { stop(SIGKILL); }

  // False if the process ended before the condition held.
  bool wait_until(const std::function<bool()>& condition) {
    while (child_ > 0 && !condition()) {
      if (::waitpid(child_, &status_, WNOHANG) != 0) {
        child_ = 0;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return child_ > 0;
  }

  // Sends the signal and returns the exit code, or -1 if the signal killed the process.
  int stop(int number) {
    if (child_ > 0) {
      ::kill(child_, number);
      ::waitpid(std::exchange(child_, 0), &status_, 0);
    }
    return WIFEXITED(status_) ? WEXITSTATUS(status_) : -1;
  }

 private:
  pid_t child_ = 0;
  int status_ = 0;
};

}  // namespace varve::test
