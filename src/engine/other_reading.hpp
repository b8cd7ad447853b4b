// SPDX-License-Identifier: MIT OR Apache-2.0
// Determines which reading of a store (model/descriptor.hpp) its files allow. A wrong one can skip
// damage and so look clean, or turn intact bytes into other records.
#pragma once

#include <string>

#include "base/words.hpp"
#include "model/descriptor.hpp"
#include "varve/store.hpp"

namespace varve::model {

// Takes the findings of a reading.
class ReadingJudge final : public FindingSink {
 public:
  explicit ReadingJudge(const OtherReading& reading) : reading_(reading) {}
  void add(Finding finding) override {
    refuted_ = refuted_ || base::lists_word(reading_.refuted_by, finding.code);
    ambiguous_ = ambiguous_ || finding.code == "ambiguous-" + std::string(reading_.option);
  }
  bool refuted() const { return refuted_; }
  // Whether another value of the option is valid too, and gives other contents.
  bool ambiguous() const { return ambiguous_; }

 private:
  OtherReading reading_;
  bool refuted_ = false;
  bool ambiguous_ = false;
};

// Passes the findings of a quick check to `judge`. Returns false if the store cannot be checked.
inline bool judge_reading(const Format& format, io::FileSystem& files, const std::string& path,
                          const OpenOptions& open, ReadingJudge& judge) {
  VerifyRequest request;
  request.quick = true;
  const auto view = format.open(files, path, open);
  return view && (*view)->verify(request, judge);
}

// If the files refute the reading that `open` selects, the one that they allow; otherwise null.
inline const OtherReading* required_reading(const Format& format, io::FileSystem& files,
                                            const std::string& path, const OpenOptions& open) {
  for (const OtherReading& reading : format.descriptor().other_readings) {
    OpenOptions other = open;
    other.options[std::string(reading.option)] = reading.value;
    ReadingJudge given(reading);
    ReadingJudge instead(reading);
    if (!reading.refuted_by.empty() && judge_reading(format, files, path, open, given) &&
        given.refuted() && judge_reading(format, files, path, other, instead) &&
        !instead.refuted()) {
      return &reading;
    }
  }
  return nullptr;
}

// "--dialect b"
inline std::string option_text(const OtherReading& reading) {
  return "--" + std::string(reading.option) + ' ' + std::string(reading.value);
}

}  // namespace varve::model
