// SPDX-License-Identifier: MIT OR Apache-2.0
#include "io/warn.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <functional>

#include "varve/file_system.hpp"
#include "varve/warning.hpp"

namespace varve {

namespace {

std::atomic<WarningHandler> warning_handler = nullptr;

void write_warning(const std::string& path, const std::string& message) {
  // If the host has closed stderr, a store's file may have its number. Those are close-on-exec.
  if (::fcntl(STDERR_FILENO, F_GETFD) == 0) {
    const std::string line = "varve: warning: " + path + ": " + message + '\n';
    (void)!::write(STDERR_FILENO, line.data(), line.size());
  }
}

}  // namespace

void set_warning_handler(WarningHandler handler) { warning_handler = handler; }

void io::warn(const std::string& path, const std::string& message) {
  static std::atomic<std::size_t> last = 0;
  const std::size_t key = std::hash<std::string>()(split_path(path).parent + message);
  if (last.exchange(key) == key) {
    return;
  }
  if (const WarningHandler handler = warning_handler) {
    handler(path, message);
  } else {
    write_warning(path, message);
  }
}

}  // namespace varve
