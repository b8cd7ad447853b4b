// SPDX-License-Identifier: MIT OR Apache-2.0
// Which sequences are missing where they should be, although they may be met in another place: in a
// segment under a wrong name, or behind records that were written over others.
#pragma once

#include <cstdint>
#include <map>

namespace varve::tay {

// Sequences as ranges that neither overlap nor touch.
class SequenceSet {
 public:
  void add(std::uint64_t from, std::uint64_t to);
  void remove(std::uint64_t from, std::uint64_t to);
  bool has(std::uint64_t sequence) const;
  // How many of them the other set lacks.
  std::uint64_t count_without(const SequenceSet& other) const;

 private:
  std::map<std::uint64_t, std::uint64_t> ranges_;  // [from, to) by `from`
};

class SequenceGaps {
 public:
  // [from, to) is not where it should be; `hurt`: something of it is.
  void missing(std::uint64_t from, std::uint64_t to, bool hurt);
  // Nothing says any more that [from, to) was ever there.
  void forget(std::uint64_t from, std::uint64_t to);
  // [from, to) was met somewhere.
  void met(std::uint64_t from, std::uint64_t to) { met_.add(from, to); }

  // Missing so far, and met nowhere.
  bool is_missing(std::uint64_t sequence) const {
    return missing_.has(sequence) && !met_.has(sequence);
  }
  std::uint64_t lost() const { return missing_.count_without(met_); }
  std::uint64_t hurt() const { return hurt_.count_without(met_); }

 private:
  SequenceSet missing_;
  SequenceSet hurt_;
  SequenceSet met_;
};

}  // namespace varve::tay
