// SPDX-License-Identifier: MIT OR Apache-2.0
// An outbox whose two halves run as separate processes. Each may be killed at any moment.
//
//   example_arena_outbox LOG send           appends each line of its input durably
//   example_arena_outbox LOG deliver NAME   prints the lines that NAME has not taken yet
#include <iostream>
#include <string>

#include "varve/log.hpp"

namespace {

using namespace varve;

Result<void> send(const std::string& path) {
  VARVE_ASSIGN(Log log, Log::open(path));
  for (std::string line;;) {
    // Dropping comes first, so that a restart frees space if the last append found the disk full.
    if (const auto dropped = log.drop_consumed(); !dropped) {
      std::cerr << dropped.error().text() << '\n';
    }
    if (!std::getline(std::cin, line)) {
      return log.close();
    }
    VARVE_TRY(log.append(line + '\n'));
  }
}

Result<void> deliver(const std::string& path, const std::string& name) {
  VARVE_ASSIGN(Consumer consumer, Consumer::open(path, name));
  while (true) {
    VARVE_ASSIGN(const auto batch, consumer.read_batch(100));
    if (batch.empty()) {
      return {};
    }
    for (const LogRecord& record : batch) {
      std::cout << record.payload;
    }
    if (!std::cout.flush()) {
      return fail(ErrorCode::io, "write", "the batch was not delivered");
    }
    VARVE_TRY(consumer.commit());
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::string_view verb = argc > 2 ? argv[2] : "";
  if (!(verb == "send" && argc == 3) && !(verb == "deliver" && argc == 4)) {
    std::cerr << "usage: example_arena_outbox LOG send | LOG deliver NAME\n";
    return 64;
  }
  const auto done = verb == "send" ? send(argv[1]) : deliver(argv[1], argv[3]);
  if (!done) {
    std::cerr << done.error().text() << '\n';
    return exit_code(done.error());
  }
  return 0;
}
