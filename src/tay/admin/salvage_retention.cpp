// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/salvage_retention.hpp"

#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "tay/admin/salvage_from_backup.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

Consequence retention_from_copy(std::chrono::minutes retention) {
  return model::consequence_of(
      "follow_up", model::Bound::exact, 1,
      "the retention is that of the copy, " + retention_text(retention) +
          "; if you changed it since, run `varve compact STORE --retention TIME` "
          "before you start a worker");
}

Manifest manifest_with_retention(io::FileSystem& files, const Snapshot& snapshot,
                                 const SalvageRequest& request, SalvageReport& report) {
  if (snapshot.v2->manifest) {
    return *snapshot.v2->manifest;
  }
  if (const auto copied = find_manifest_in_backups(files, snapshot, request)) {
    model::add_consequence(report, retention_from_copy(retention_of(*copied)));
    return *copied;
  }
  model::add_consequence(
      report, model::consequence_of(
                  "retention_lost", model::Bound::exact, 1,
                  "the retention is lost with the manifest, so the queue will keep ended jobs "
                  "forever; set it again with `varve compact STORE --retention TIME`"));
  return {};
}

}  // namespace varve::tay
