// SPDX-License-Identifier: MIT OR Apache-2.0
// A small store with nightly backups in /backups, and the commands that an operator runs on them.
#pragma once

#include "model/consequences.hpp"
#include "store/backup/backup_series.hpp"
#include "store/backup/restore.hpp"
#include "tests/repair/fill_stores.hpp"

namespace varve::test {

class BackedUpStore : public FillStore {
 public:
  using FillStore::FillStore;

  static std::string path_of(const std::string& file) { return model::path_in(k_path, file); }
  bool exists(const std::string& path) { return disk.identity_of(path).has_value(); }
  void put(const std::string& file, const std::string& text) {
    done(disk.put(path_of(file), base::as_bytes(text)));
  }

  // Only for a bare log.
  void append_payloads(const std::vector<std::string>& payloads) {
    const auto log = journal();
    for (const std::string& payload : payloads) {
      done(log->append(base::as_bytes(payload)));
    }
    done(log->close());
  }
  // Each order of two digits has the same length, and is followed by the same marker.
  void append_orders(int first, int stop) {
    std::vector<std::string> payloads;
    for (int order = first; order < stop; ++order) {
      payloads.insert(payloads.end(), {"order " + std::to_string(order), "commit"});
    }
    append_payloads(payloads);
  }

  // Returns the new backup's directory; empty if it does not verify.
  std::string night(std::uint64_t keep = 1) {
    environment.advance_ns(86'400'000'000'000);
    const auto report = store::backup_into(format, disk, k_path, {"/backups", keep}, writing());
    const Json* const said = report ? report->detail.find("warning") : nullptr;
    warning = said != nullptr ? *said->as_text() : "";
    return report ? *report->detail.find("target")->as_text() : "";
  }
  std::size_t backups() { return done(store::list_series(disk, "/backups")).size(); }

  // Returns the consequences as "CODE: MESSAGE".
  std::vector<std::string> replace_by(const std::string& backup, bool dry_run = false) {
    WriteRequest request = writing();
    request.dry_run = dry_run;
    const auto restored = done(store::restore(formats(), disk, {backup, k_path, true, request}));
    std::vector<std::string> said;
    for (const model::Consequence& one : model::consequences_in(restored.report.detail)) {
      said.push_back(one.code + ": " + one.message);
    }
    return said;
  }

  std::string warning;  // of the last night
};

}  // namespace varve::test
