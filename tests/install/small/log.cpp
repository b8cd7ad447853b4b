// SPDX-License-Identifier: MIT OR Apache-2.0
// Appends a record to a log and prints it.
#include <varve/arena_reader.hpp>

#include <cstdio>

int main() {
  auto& files = varve::io::posix_file_system();
  const auto log = varve::arena::Journal::open_or_create(files, "log").value();
  if (!log->append(std::as_bytes(std::span("hello\n", 6))) || !log->close()) {
    return 1;
  }
  const auto reader = varve::arena::LogReader::open(files, "log").value();
  const auto record = reader->read(reader->first().value()).value();
  std::fwrite(record.payload.data(), 1, record.payload.size(), stdout);
}
