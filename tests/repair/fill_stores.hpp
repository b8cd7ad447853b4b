// SPDX-License-Identifier: MIT OR Apache-2.0
// Small stores of every format on a simulated disk, for the tests of `salvage --fill-from`. No two
// records ever have the same text, so one of an abandoned history cannot pass for its successor.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "engine/fill/fill.hpp"
#include "engine/fill/fill_rules.hpp"
#include "engine/replace/salvage_in_place.hpp"
#include "tests/exhaustive/sight.hpp"
#include "tests/sim/fixed_environment.hpp"
#include "tests/sim/simulated.hpp"
#include "varve/arena.hpp"

namespace varve::test {

using FillOptions = std::map<std::string, std::string>;

template <class T>
T done(Result<T> result) {
  if (!result) {
    throw std::runtime_error(result.error().text());
  }
  if constexpr (!std::is_void_v<T>) {
    return *std::move(result);
  }
}

// `kind` is a format's name, "tay2" for a Store v2, "log" for a bare arena, or "warm".
class FillStore {
 public:
  static constexpr const char* k_path = "/data/store";

  explicit FillStore(std::string store_kind, bool with_holes = false)
      : kind(std::move(store_kind)),
        format(*find_format(kind == "log" || kind == "warm" ? "arena"
                            : kind == "tay2"                ? "tay"
                                                            : kind)),
        with_holes_(with_holes || kind == "warm") {
    done(disk.add_directory(kind == "jss" ? k_path : "/data"));
    done(disk.add_directory("/backups"));
    if (kind != "log") {
      done(format.init(disk, k_path,
                       writing(kind == "tay2"   ? FillOptions{{"format-version", "2"}}
                               : kind == "warm" ? FillOptions{{"format-version", "3"}}
                                                : FillOptions())));
    }
    append(1);
  }

  WriteRequest writing(FillOptions options = {}) {
    return {.environment = &environment, .threads = 1, .options = std::move(options)};
  }

  std::unique_ptr<arena::Journal> journal(bool lazy_drop = false) {
    arena::JournalOptions options;
    options.threads = 1;
    options.environment = &environment;
    options.zero_ahead_bytes = 0;
    options.reserve_bytes = 0;
    options.segment_bytes = 2000;
    options.keep_valid_prefix = true;
    options.lazy_drop = lazy_drop;
    options.without_holes = !with_holes_;
    return done(arena::Journal::open_or_create(disk, k_path, options));
  }

  // Records have one length, so that those of two histories lie at the same places.
  std::string next_text() {
    std::string text = std::to_string(100000 + ++made) + "-text";
    for (std::uint64_t noise = made; text.size() < (kind == "kladde" ? 1500U : 150U);) {
      noise = noise * 6364136223846793005U + 1442695040888963407U;
      text += static_cast<char>('a' + (noise >> 33) % 26);
    }
    return text;
  }

  void append_lines(const std::vector<std::string>& lines) {
    const auto appender = done(format.open_appender(
        disk, k_path, writing(kind == "jss" ? FillOptions{{"block-rows", "2"}} : FillOptions())));
    for (const std::string& line : lines) {
      done(appender->append_line(line));
    }
    done(appender->end_of_input());
    done(appender->sync());
    done(appender->close());
  }

  // A document has only so many allocations, which are overwritten in turn.
  void append(std::uint64_t count) {
    std::vector<std::string> lines;
    const auto log = kind == "log" ? journal() : nullptr;
    for (; count != 0; --count) {
      const std::string text = next_text();
      if (log) {
        done(log->append(base::as_bytes(text + "..")));
      } else {
        lines.push_back(format.probe_record(kind == "kladde" ? made % 400 : made, text)->line);
      }
    }
    log ? done(log->close()) : append_lines(lines);
  }

  // Appends, and ends the segment or the journal where the format does not do so by itself.
  void append_segment(std::uint64_t count) {
    append(count);
    if (kind == "kladde") {
      done(format.compact(disk, k_path, writing()));
    } else if (format.name() != "arena") {
      done(format.seal(disk, k_path, writing()));
    }
  }

  void delete_post(std::uint64_t number) {
    append_lines({R"({"kind":"delete","did":"did:plc:aaaaaaaaaaaaaaaaaaaaaaaa",)"
                  R"("collection":"org.example.probe","rkey":")" +
                  std::to_string(number) + "\"}"});
  }

  // Returns the path of the copied store. A backup would hash every hole.
  std::string back_up() {
    const std::string backup = "/backups/store-" + std::to_string(100 + ++backups_);
    if (with_holes_) {
      copy_sparsely(k_path, backup + "/store");
    } else {
      done(format.backup(disk, k_path, backup, writing()));
    }
    return backup + "/store";
  }

  void restore(const std::string& copy) {
    done(disk.erase(k_path));
    copy_sparsely(copy, k_path);
    if (format.name() == "tay") {
      done(disk.put(std::string(k_path) + "/.tay-owner.lock", {}));
    }
  }

  void copy_sparsely(const std::string& from, const std::string& to) {
    const bool is_file = done(disk.identity_of(from)).type == io::FileType::regular;
    done(disk.add_directory(is_file ? io::split_path(to).parent : to));
    for (const std::string& name : is_file ? std::vector<std::string>(1) : disk.paths(from)) {
      const std::string source = model::path_in(from, name);
      const std::string target = model::path_in(to, name);
      if (!name.ends_with('/')) {
        done(disk.put(target, base::as_bytes(content(source))));
        done(disk.set_size(target, done(disk.identity_of(source)).size_bytes));
      }
    }
  }

  Result<SalvageReport> fill(io::FileSystem& files, FillOptions options) {
    const SalvageRequest request{&environment, 1, 1U << 30, {}, {}, std::move(options)};
    FindingList findings;
    return model::salvage_in_place(format, files, k_path, request, findings);
  }
  SalvageReport fill(const std::string& copy) { return done(fill(disk, {{"fill-from", copy}})); }

  // What a reader gets, passing over damage and unreadable sectors; nullopt if it cannot begin.
  std::optional<std::vector<std::string>> rows(Face face, const std::string& path = k_path) {
    model::Overlay tolerant(disk);
    std::vector<std::string> lines;
    const auto view = format.open(tolerant, path, {.threads = 1, .options = {}});
    if (!view) {
      return std::nullopt;
    }
    ScanRequest request;
    request.threads = 1;
    request.face = face;
    LineSink sink(**view, face, lines);
    FindingList findings(0);
    return (*view)->scan(request, sink, findings) ? std::optional(lines) : std::nullopt;
  }

  bool is_clean(io::FileSystem& files, const std::string& path = k_path) const {
    const auto view = format.open(files, path, {.threads = 1, .options = {}});
    VerifyRequest request;
    request.threads = 1;
    FindingList findings(0);
    const auto report = view ? (*view)->verify(request, findings) : std::unexpected(view.error());
    return report && report->verdict == Verdict::clean;
  }

  // A file's bytes up to its last that is not zero.
  std::string content(const std::string& path) {
    model::Overlay tolerant(disk);
    const auto file = done(tolerant.open_file(path, io::OpenMode::read));
    std::string bytes(std::min<std::uint64_t>(done(file->identity()).size_bytes, 1U << 20), '\0');
    if (format.name() == "arena") {
      bytes.resize(std::min<std::size_t>(bytes.size(), 1U << 16));
    }
    done(file->read_at(std::as_writable_bytes(std::span(bytes)), 0));
    return bytes.erase(bytes.find_last_not_of('\0') + 1);
  }

  // The files below `path` with their contents, without lost+found, journals and empty ones.
  std::map<std::string, std::string> files_of(const std::string& path = k_path) {
    std::map<std::string, std::string> out;
    const bool is_file = done(disk.identity_of(path)).type == io::FileType::regular;
    for (const std::string& name : is_file ? std::vector<std::string>(1) : disk.paths(path)) {
      if (!name.ends_with('/') && !name.contains("lost+found") && !name.contains("reserve") &&
          !name.contains("varve-events")) {
        out[name] = content(model::path_in(path, name));
      }
    }
    std::erase_if(out, [](const auto& file) { return file.second.empty(); });
    return out;
  }

  // The path of the log's file of that number, from 0.
  std::string segment(std::size_t number) {
    std::vector<std::pair<std::size_t, std::string>> found;
    for (const auto& [name, bytes] : files_of()) {
      if (name.empty() || name.contains("seg_") || name.ends_with(".tay")) {
        found.emplace_back(name.size(), model::path_in(k_path, name));
      }
    }
    std::ranges::sort(found);
    return found.at(std::min(number, found.size() - 1)).second;
  }

  void overwrite(const std::string& path, std::uint64_t offset, const std::string& bytes) {
    done(disk.rot(path, offset, base::as_bytes(bytes)));
  }
  void zero(const std::string& path, std::uint64_t offset, std::size_t length) {
    overwrite(path, offset, std::string(length, '\0'));
  }

  const std::string kind;
  const Format& format;
  io::FixedEnvironment environment{1'704'067'200'000'000'000, 1'000'000};
  io::SimulatedFileSystem disk{{&environment, false}};
  std::uint64_t made = 0;

 private:
  bool with_holes_;
  unsigned backups_ = 0;
};

inline const Json::Array& fill_list(const SalvageReport& report, std::string_view name) {
  return *report.detail.find("fill")->find(name)->as_array();
}
inline bool is_filled_completely(const SalvageReport& report) {
  return *report.detail.find("fill")->find("complete")->as_bool();
}

}  // namespace varve::test
