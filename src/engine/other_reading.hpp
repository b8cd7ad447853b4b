// SPDX-License-Identifier: MIT OR Apache-2.0
// Determines which reading of a store (model/descriptor.hpp) its files allow. A wrong one can skip
// damage and so look clean, or turn intact bytes into other records.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "base/words.hpp"
#include "model/descriptor.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::model {

// Takes the findings of one reading, and passes them on to `next`, if there is one.
class ReadingJudge final : public FindingSink {
 public:
  explicit ReadingJudge(FindingSink* next = nullptr) : next_(next) {}
  void add(Finding finding) override {
    codes_.insert(finding.code);
    if (next_ != nullptr) {
      next_->add(std::move(finding));
    }
  }
  // Whether the option of `reading` had the wrong value.
  bool refuted(const OtherReading& reading) const {
    return std::ranges::any_of(codes_, [&](const std::string& code) {
      return base::lists_word(reading.refuted_by, code);
    });
  }
  // Whether another value of that option is valid too, and gives other contents.
  bool ambiguous(const OtherReading& reading) const {
    return codes_.contains("ambiguous-" + std::string(reading.option));
  }

 private:
  FindingSink* next_;
  std::set<std::string> codes_;
};

// An error of the system or a concurrent change, which says nothing about the store's contents. A
// guard that meets one must stop the command.
inline bool is_inconclusive(const Error& error) {
  return error.code == ErrorCode::io || error.code == ErrorCode::locked;
}

inline Result<VerifyReport> judge_reading(const Format& format, io::FileSystem& files,
                                          const std::string& path, const OpenOptions& open,
                                          const VerifyRequest& request, ReadingJudge& judge) {
  VARVE_ASSIGN(const auto view, format.open(files, path, open));
  return view->verify(request, judge);
}

// If `given`, which has the findings of `request`, refutes its reading: the one that the files
// allow. Otherwise null, and nothing is read.
inline Result<const OtherReading*> required_reading(const Format& format, io::FileSystem& files,
                                                    const std::string& path,
                                                    const SalvageRequest& request,
                                                    const ReadingJudge& given) {
  VerifyRequest quick;
  quick.quick = true;
  for (const OtherReading& reading : format.descriptor().other_readings) {
    OpenOptions other{request.threads, request.max_memory_bytes, request.options};
    other.options[std::string(reading.option)] = reading.value;
    if (!given.refuted(reading) || other.options == request.options) {
      continue;
    }
    ReadingJudge instead;
    const auto report = judge_reading(format, files, path, other, quick, instead);
    if (!report && is_inconclusive(report.error())) {
      return std::unexpected(report.error());
    }
    if (report && !instead.refuted(reading)) {
      return &reading;
    }
  }
  return nullptr;
}

// "--dialect b"
inline std::string option_text(const OtherReading& reading) {
  return "--" + std::string(reading.option) + ' ' + std::string(reading.value);
}

inline std::string advice_to_use(const OtherReading& reading) {
  return "the store parses only with " + option_text(reading) + "; pass that option";
}

}  // namespace varve::model
