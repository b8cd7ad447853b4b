// SPDX-License-Identifier: MIT OR Apache-2.0
// An outbox whose two halves run as separate processes. Each may be killed at any moment.
//
//   example_arena_outbox LOG send           appends each line of its input durably
//   example_arena_outbox LOG deliver NAME   prints the lines that NAME has not taken yet
#include <iostream>
#include <string>

#include "varve/arena_consumer.hpp"

namespace {

using namespace varve;

Result<void> send(const std::string& path) {
  arena::JournalOptions options;
  options.standalone = true;
  VARVE_ASSIGN(const auto log,
               arena::Journal::open_or_create(io::posix_file_system(), path, options));
  for (std::string line;;) {
    // Dropping comes first, so that a restart frees space if the last append found the disk full.
    VARVE_ASSIGN(const arena::ConsumedRecords consumed, log->drop_consumed());
    if (consumed.obstacle) {
      std::cerr << consumed.obstacle->text() << '\n';
    }
    if (!std::getline(std::cin, line)) {
      return log->close();
    }
    line += '\n';
    VARVE_TRY(log->append(std::as_bytes(std::span(line))));
  }
}

Result<void> deliver(const std::string& path, const std::string& name) {
  VARVE_ASSIGN(const auto consumer, arena::Consumer::open(io::posix_file_system(), path, name));
  while (true) {
    VARVE_ASSIGN(const auto batch, consumer->read_batch(100));
    if (batch.empty()) {
      return {};
    }
    for (const arena::NumberedRecord& record : batch) {
      std::cout << std::string_view(reinterpret_cast<const char*>(record.payload.data()),
                                    record.payload.size());
    }
    if (!std::cout.flush()) {
      return fail(ErrorCode::io, "write", "the batch was not delivered");
    }
    VARVE_TRY(consumer->commit());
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
