// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/salvage_retention.hpp"

#include "model/consequences.hpp"
#include "model/effect.hpp"
#include "tay/admin/salvage_from_backup.hpp"
#include "tay/admin/write_steps.hpp"
#include "tay/write/epoch_writer.hpp"

namespace varve::tay {

namespace {

// Each bit costs a checksum of the whole file. This is enough for a base of about 40 segments.
constexpr std::size_t k_max_corrected_manifest_bytes = 8192;

std::optional<Manifest> manifest_with_one_bit_corrected(const Snapshot& snapshot) {
  const Id& epoch = snapshot.v2->current.epoch_id;
  const Snapshot::Marker* const stored =
      snapshot.marker(epoch_path(epoch) + '/' + std::string(k_manifest_name));
  if (stored == nullptr || stored->bytes.size() > k_max_corrected_manifest_bytes) {
    return std::nullopt;
  }
  Bytes bytes = stored->bytes;
  Manifest manifest;
  for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
    const std::byte mask = std::byte{1} << (bit % 8);
    bytes[bit / 8] ^= mask;
    if (!decode_manifest(bytes, manifest) && manifest.epoch_id == epoch) {
      return manifest;
    }
    bytes[bit / 8] ^= mask;
  }
  return std::nullopt;
}

}  // namespace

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
  if (const auto corrected = manifest_with_one_bit_corrected(snapshot)) {
    return *corrected;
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
