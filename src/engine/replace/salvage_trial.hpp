// SPDX-License-Identifier: MIT OR Apache-2.0
// A dry run of a salvage, with all that is needed to judge it and to carry it out.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "engine/other_reading.hpp"
#include "engine/salvage_context.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

class SalvageSource;  // engine/fill/fill.hpp

// The findings of a salvage, sorted by what repairs them.
class SalvageFaults {
 public:
  explicit SalvageFaults(const Format& format) : format_(&format) {}
  void add(const Finding& finding);
  // Whether the key and the faults beyond salvage are all that is wrong.
  bool explain(const SalvageReport& report) const;
  // Decides that the new store does without the files of `damaged_settings`.
  void drop_damaged_settings();

  ReadingJudge reading;
  bool of_key = false;                                // which may be kept elsewhere
  bool hides_records = false;                         // see model::hides_records()
  std::map<std::string, std::string> beyond_salvage;  // the first message of each code
  std::set<std::string> files;                        // with an error or a warning
  // The codes of the faults beyond salvage that concern a side file of the role `intent`, by file.
  std::map<std::string, std::string> damaged_settings;
  bool drops_settings = false;
  bool has_newer_data = false;  // see Finding::is_newer

 private:
  const Format* format_;
  bool of_others_ = false;
};

struct SalvageTrial {
  std::shared_ptr<SalvageSource> source;
  SalvageRequest request;
  SalvageReport report;
  SalvageFaults faults;
  SalvageFacts facts = {};
};

// Whether a salvage gives up nothing, by the consequences that it states. The caller must also know
// that it took no unproven bytes.
bool loses_no_record(const SalvageReport& report);

// Whether the new store would differ from the old one only by the lack of an unfinished last write.
// No other salvage may replace a store with data of a later release.
bool drops_only_unfinished_write(const SalvageReport& report);

// Runs SalvageSource::salvage(), and fails as it does. `findings` may be null.
Result<SalvageTrial> try_salvage(const Format& format, std::shared_ptr<SalvageSource> source,
                                 SalvageRequest request, FindingSink* findings);

}  // namespace varve::model
