// SPDX-License-Identifier: MIT OR Apache-2.0
// Whether a backup counts as verified. It does if every checksum matches, and no record is known to
// be missing. So it may have:
//
//   - a torn end, which is what a crash leaves of a store;
//   - data of a later release (Finding::is_newer);
//   - records whose key is kept outside the store.
#pragma once

#include <string>

#include "varve/store.hpp"

namespace varve::store {

// Takes all findings of a `verify`. The format outlives it.
class BackupVerdict final : public FindingSink {
 public:
  explicit BackupVerdict(const Format& format) : format_(format) {}
  void add(Finding finding) override;

  // `verdict` is that of the report.
  bool is_good(Verdict verdict) const;
  bool has_newer_data() const { return has_newer_data_; }
  // It is still a valid store then, but a restore accepts no difference from the catalogue.
  bool was_written_to() const { return was_written_to_; }

 private:
  const Format& format_;
  bool has_opaque_data_ = false;
  bool has_newer_data_ = false;
  bool has_other_error_ = false;  // than a torn end
  bool lacks_records_ = false;
  bool was_written_to_ = false;
};

// For a store with both damage and newer data, which no other repair accepts. To follow a
// semicolon.
std::string advice_on_damaged_newer_store(const std::string& store);

// Verifies the store at `path`, which may be damaged, missing or partly unreadable. True if a later
// release has written any of its units.
Result<bool> find_newer_data(const Format& format, io::FileSystem& files, const std::string& path,
                             const OpenOptions& options);

}  // namespace varve::store
