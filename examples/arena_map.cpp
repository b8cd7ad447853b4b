// SPDX-License-Identifier: MIT OR Apache-2.0
// A key-value map on a write-ahead log, with snapshots. It may be killed at any moment.
//
//   example_arena_map DIRECTORY set    reads "KEY VALUE" lines; prints "ok KEY" once it is durable
//   example_arena_map DIRECTORY show   prints the map
//
// DIRECTORY/snapshot has a record number on its first line, then the map before that record.
#include <fstream>
#include <iostream>
#include <map>
#include <string>

#include "varve/file_system.hpp"
#include "varve/log.hpp"

namespace {

using namespace varve;
using Map = std::map<std::string, std::string>;

constexpr int k_records_per_snapshot = 100;

void apply_line(Map& map, std::string_view line) {
  const std::size_t space = std::min(line.find(' '), line.size());
  map[std::string(line.substr(0, space))] = line.substr(space);
}

std::string text_of(const Map& map) {
  std::string text;
  for (const auto& [key, value] : map) {
    text.append(key).append(value).append("\n");
  }
  return text;
}

// Loads the snapshot, then replays the records after it.
Result<Map> load(const io::Directory& directory, Log& log) {
  Map map;
  std::uint64_t next = 0;
  if (directory.identity_of("snapshot")) {
    std::ifstream snapshot(directory.path() + "/snapshot");
    if (!(snapshot >> next) || !snapshot.ignore()) {
      return fail(ErrorCode::damaged, "snapshot", "the snapshot is unreadable", directory.path());
    }
    for (std::string line; std::getline(snapshot, line);) {
      apply_line(map, line);
    }
  }
  VARVE_TRY(
      log.for_each(next, [&](std::uint64_t, std::string_view line) { apply_line(map, line); }));
  return map;
}

// The snapshot is durable before the records that it replaces are dropped.
Result<void> save(io::Directory& directory, Log& log, const Map& map) {
  VARVE_ASSIGN(const LogNumbers numbers, log.numbers());
  const std::string text = std::to_string(numbers.end) + "\n" + text_of(map);
  VARVE_ASSIGN(const auto file, directory.open_file("snapshot.new", io::OpenMode::create));
  VARVE_TRY(file->truncate(0));
  VARVE_TRY(file->write_at(std::as_bytes(std::span(text)), 0));
  VARVE_TRY(file->sync());
  VARVE_TRY(directory.rename("snapshot.new", directory, "snapshot"));
  VARVE_TRY(directory.sync());
  return log.drop_before(numbers.end);
}

Result<void> run(const std::string& path, bool show) {
  VARVE_ASSIGN(Log log, Log::open(path + "/log"));
  VARVE_ASSIGN(const auto directory, io::posix_file_system().open_directory(path));
  VARVE_ASSIGN(Map map, load(*directory, log));
  if (show) {
    std::cout << text_of(map);
    return {};
  }
  int records = 0;
  for (std::string line; std::getline(std::cin, line);) {
    VARVE_TRY(log.append(line));
    apply_line(map, line);
    std::cout << "ok " << line.substr(0, line.find(' ')) << '\n' << std::flush;
    if (++records % k_records_per_snapshot == 0) {
      VARVE_TRY(save(*directory, log, map));
    }
  }
  return log.close();
}

}  // namespace

int main(int argc, char** argv) {
  const std::string_view verb = argc == 3 ? argv[2] : "";
  if (verb != "set" && verb != "show") {
    std::cerr << "usage: example_arena_map DIRECTORY set|show\n";
    return 64;
  }
  const auto outcome = run(argv[1], verb == "show");
  if (!outcome) {
    std::cerr << "example_arena_map: " << outcome.error().text() << '\n';
    return exit_code(outcome.error());
  }
  return 0;
}
