// SPDX-License-Identifier: MIT OR Apache-2.0
// What all parts of a log's life share: its options, its model and a look at its files.
#pragma once

#include <format>

#include "tests/life/life_backups.hpp"
#include "tests/life/log/model.hpp"

namespace varve::test {

inline const std::string k_log = "/log";

struct LogNow {
  explicit LogNow(ProductLife& own_life) : life(own_life) {
    options.environment = &life.environment;
    options.threads = 1;
    options.zero_ahead_bytes = life.below(2) * 1024;
    options.segment_bytes = 400 + life.below(1600);
    options.standalone = life.one_in(3);
    options.keep_valid_prefix = options.standalone || life.one_in(2);
    options.lazy_drop = options.standalone || life.one_in(2);
    options.without_holes = options.standalone || !life.one_in(6);
    life.set_situation("standalone", options.standalone);
    life.tell(options.standalone ? "standalone," : "");
    life.tell(std::format("segments of {}, keep_valid_prefix {}, lazy_drop {}, without_holes {}",
                          *options.segment_bytes, options.keep_valid_prefix, options.lazy_drop,
                          options.without_holes));
  }

  // Whether a call of the writer may fail without a fault of the library.
  bool may_fail() { return !model.healthy() || life.during("full disk") || is_failing(); }

  bool is_failing() { return life.disk.died() || refuses_sync; }

  // A crash may have taken the reserve, which is not synced, and anyone may delete it.
  bool is_out_of_space() const { return may_lack_reserve && life.during("full disk"); }

  template <class T>
  bool succeeded(const Result<T>& result) {
    if (!result) {
      life.tell("(" + result.error().reason + ")");
      VARVE_RULE(model, may_fail(), result.error().text());
    }
    return result.has_value();
  }

  // A full disk stops nothing that an outbox needs to drain.
  template <class T>
  Result<T> draining(Result<T> result) {
    VARVE_RULE(model, result || !model.healthy() || is_failing() || is_out_of_space(),
               result.error().text());
    return result;
  }

  std::string live_directory() const {
    return model.generation.empty() ? k_log : k_log + '/' + model.generation;
  }

  std::string pointer() { return readable_bytes(life.disk, k_log + "/CURRENT"); }

  bool has_sparse_segment() {
    return std::ranges::any_of(life.files_below(k_log), [&](const std::string& file) {
      return arena::segment_number(io::split_path(file).name) &&
             life.disk.identity_of(file).value_or(io::FileIdentity()).size_bytes > 1 << 20;
    });
  }

  std::string segments_in(const std::string& directory) {
    std::string bytes;
    for (const std::string& name : life.disk.paths(directory)) {
      bytes += arena::segment_number(name) ? readable_bytes(life.disk, directory + '/' + name) : "";
    }
    return bytes;
  }

  // Dropped records count as hurt only if they were stored until now.
  void find_hurt(const std::string& before = {}) {
    const std::string bytes = segments_in(live_directory());
    std::size_t from = 0;
    for (const auto& [number, payload] : model.records) {
      const std::size_t at = find_own_frame(bytes, number, from);
      if (at != bytes.npos) {
        model.hurt.erase(number);
        from = at + 1;
      } else if (number >= model.first || contains_frame(before, payload)) {
        model.hurt.insert(number);
      }
    }
  }

  // A fill without proof can store a payload twice. Such a record's own frame lies after `from`,
  // where that of the previous record is, and before that of the next one.
  std::size_t find_own_frame(const std::string& bytes, std::uint64_t number,
                             std::size_t from) const {
    const std::string& payload = model.records.at(number);
    const auto is_twin = [&](const auto& other) {
      return other.first != number && other.first >= model.first && other.second == payload;
    };
    if (number < model.first || std::ranges::none_of(model.records, is_twin)) {
      return find_frame(bytes, payload);
    }
    const std::size_t at = find_frame(bytes, payload, from);
    const auto next = model.records.upper_bound(number);
    const bool is_later = next != model.records.end() && find_frame(bytes, next->second, from) < at;
    return is_later ? bytes.npos : at;
  }

  ProductLife& life;
  arena::JournalOptions options;
  LogModel model;
  LifeBackups nightly{life, "arena", k_log, 1};
  // Otherwise a standalone log gets its batches as from `varve append` or release 0.9.
  bool appends_atomically = true;
  bool may_lack_reserve = false;
  bool refuses_sync = false;
};

}  // namespace varve::test
