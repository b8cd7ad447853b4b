// SPDX-License-Identifier: MIT OR Apache-2.0
// A key-value map on a write-ahead log, with snapshots. It may be killed at any moment.
//
//   example_arena_map DIRECTORY set    reads "KEY VALUE" lines; prints "ok KEY" once it is durable
//   example_arena_map DIRECTORY show   prints the map
//
// DIRECTORY/snapshot has a position on its first line, then the map as of that position.
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <string>

#include "varve/arena_reader.hpp"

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

// Loads the snapshot, then replays the log from the snapshot's position.
Result<Map> load(io::FileSystem& files, const std::string& directory) {
  VARVE_ASSIGN(const auto reader, arena::LogReader::open(files, directory + "/log"));
  VARVE_ASSIGN(arena::Position position, reader->first());
  Map map;
  if (files.identity_of(directory + "/snapshot")) {
    std::ifstream snapshot(directory + "/snapshot");
    std::string line;
    std::getline(snapshot, line);
    const auto saved = arena::Position::parse(line);
    if (!saved) {
      return fail(ErrorCode::damaged, "snapshot", "the snapshot is unreadable", directory);
    }
    // In a newer generation, everything before the saved position has been dropped.
    if (saved->generation == position.generation) {
      position = *saved;
    }
    while (std::getline(snapshot, line)) {
      apply_line(map, line);
    }
  }
  for (;;) {
    VARVE_ASSIGN(const auto record, reader->next(position));
    if (!record) {
      return map;
    }
    apply_line(map,
               {reinterpret_cast<const char*>(record->payload.data()), record->payload.size()});
    position = record->next;
  }
}

// The snapshot is durable before the log that it replaces is dropped.
Result<void> save(io::Directory& directory, arena::Journal& log, const Map& map) {
  const arena::Position end = log.end().position;
  const std::string text = end.text() + "\n" + text_of(map);
  VARVE_ASSIGN(const auto file, directory.open_file("snapshot.new", io::OpenMode::create));
  VARVE_TRY(file->truncate(0));
  VARVE_TRY(file->write_at(std::as_bytes(std::span(text)), 0));
  VARVE_TRY(file->sync());
  VARVE_TRY(directory.rename("snapshot.new", directory, "snapshot"));
  VARVE_TRY(directory.sync());
  VARVE_TRY(log.drop_before(end));
  return {};
}

Result<void> run(const std::string& path, bool show) {
  io::FileSystem& files = io::posix_file_system();
  VARVE_ASSIGN(const auto directory, files.make_directories(path));
  if (!directory->identity_of("log")) {  // renamed into place, so that it is never half made
    std::error_code ignored;
    std::filesystem::remove_all(path + "/log.new", ignored);
    VARVE_TRY(arena::create_store(files, path + "/log.new", {.bare = true}));
    VARVE_TRY(directory->rename("log.new", *directory, "log"));
    VARVE_TRY(directory->sync());
  }
  VARVE_ASSIGN(const auto log, arena::Journal::open(files, path + "/log"));
  VARVE_ASSIGN(Map map, load(files, path));
  if (show) {
    std::cout << text_of(map);
    return {};
  }
  int records = 0;
  for (std::string line; std::getline(std::cin, line);) {
    VARVE_TRY(log->append(std::as_bytes(std::span(line))));
    apply_line(map, line);
    std::cout << "ok " << line.substr(0, line.find(' ')) << '\n' << std::flush;
    if (++records % k_records_per_snapshot == 0) {
      VARVE_TRY(save(*directory, *log, map));
    }
  }
  return log->close();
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
