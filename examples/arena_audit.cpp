// SPDX-License-Identifier: MIT OR Apache-2.0
// An audit log:
//
//   example_arena_audit DIRECTORY record WHO WHAT    durable before it returns
//   example_arena_audit DIRECTORY show               every entry, and whether its hash matches
//
// An entry is one frame with a checksum, and carries the hash of the entry before it: an entry that
// was changed, or taken out, with all checksums made to fit, still shows.
#include <chrono>
#include <cstdio>
#include <string>

#include "varve/log.hpp"

namespace {

using namespace varve;

int complain(const Error& error) {
  std::fprintf(stderr, "example_arena_audit: %s\n", error.text().c_str());
  return exit_code(error);
}

// FNV-1a: enough to show the idea. A log that must stand up to people needs a keyed hash.
std::string hash_of(std::string_view text) {
  std::uint64_t hash = 0xCBF2'9CE4'8422'2325U;
  for (const char c : text) {
    hash = (hash ^ static_cast<unsigned char>(c)) * 0x0000'0100'0000'01B3U;
  }
  return to_text(Number::hex64(hash));
}

Result<void> record(const std::string& directory, const std::string& who, const std::string& what) {
  VARVE_ASSIGN(Log log, Log::open(directory));
  if (const std::string warning = log.warning(); !warning.empty()) {
    std::fprintf(stderr, "example_arena_audit: %s\n", warning.c_str());
  }
  VARVE_ASSIGN(const LogNumbers numbers, log.numbers());
  std::string last;
  if (numbers.first != numbers.end) {
    VARVE_ASSIGN(last, log.read(numbers.end - 1));
  }
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  const std::string entry =
      hash_of(last) + ' ' +
      std::to_string(std::chrono::duration_cast<std::chrono::seconds>(now).count()) + ' ' + who +
      ": " + what;
  VARVE_TRY(log.append(entry));
  return log.close();
}

// A damaged entry is an error.
Result<bool> show(const std::string& directory) {
  VARVE_ASSIGN(Log::Reader reader, Log::Reader::open(directory));
  std::string last;
  bool unbroken = true;
  VARVE_TRY(reader.for_each(0, [&](std::uint64_t, std::string_view entry) {
    const bool follows = entry.starts_with(hash_of(last));
    unbroken = unbroken && follows;
    std::printf("%s %.*s\n", follows ? "ok    " : "BROKEN", static_cast<int>(entry.size()),
                entry.data());
    last = entry;
  }));
  return unbroken;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string verb = argc > 2 ? argv[2] : "";
  if (verb == "record" && argc == 5) {
    const auto done = record(argv[1], argv[3], argv[4]);
    return done ? 0 : complain(done.error());
  }
  if (verb == "show" && argc == 3) {
    const auto unbroken = show(argv[1]);
    return !unbroken ? complain(unbroken.error()) : *unbroken ? 0 : 2;
  }
  std::fprintf(stderr, "usage: example_arena_audit DIRECTORY record WHO WHAT | show\n");
  return 64;
}
