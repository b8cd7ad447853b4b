// SPDX-License-Identifier: MIT OR Apache-2.0
// The records and accounts that labels hide. A store has them next to its log, not in it.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "varve/store.hpp"

namespace varve::model {

// There can be millions of subjects, so it keeps only hashes. A subject is a DID or a record's URI.
// The const functions may be called from several threads.
class LabelSet {
 public:
  void add(std::string_view subject) { keys_.push_back(key_of(subject)); }
  // Call it after the last add().
  void sort() { std::ranges::sort(keys_); }

  bool hides(std::string_view did, std::string_view collection, std::string_view rkey) const {
    return hides({hash(did), path_hash(collection, rkey)});
  }
  bool hides(std::string_view uri) const { return hides(key_of(uri)); }

  std::optional<Finding> fault;  // why some labels are missing

 private:
  using Key = std::pair<std::uint64_t, std::uint64_t>;  // of the account, and of the record's path
  static constexpr std::uint64_t k_whole_account = 0;

  static std::uint64_t hash(std::string_view text) { return base::xxh3_64(base::as_bytes(text)); }
  static std::uint64_t path_hash(std::string_view collection, std::string_view rkey) {
    return std::rotl(hash(collection), 1) ^ hash(rkey);
  }
  static Key key_of(std::string_view subject) {
    constexpr std::string_view k_scheme = "at://";
    if (!subject.starts_with(k_scheme)) {
      return {hash(subject), k_whole_account};
    }
    subject.remove_prefix(k_scheme.size());
    const auto take_part = [&subject] {
      const std::string_view part = subject.substr(0, subject.find('/'));
      subject.remove_prefix(std::min(part.size() + 1, subject.size()));
      return part;
    };
    const std::string_view did = take_part();
    const std::string_view collection = take_part();
    return {hash(did), path_hash(collection, subject)};
  }

  bool hides(const Key& record) const {
    const auto first = std::ranges::lower_bound(keys_, Key{record.first, k_whole_account});
    return first != keys_.end() && first->first == record.first &&
           (first->second == k_whole_account || std::binary_search(first, keys_.end(), record));
  }

  std::vector<Key> keys_;
};

// A second base of the views whose store may have labels. Call labels_of() instead.
class LabeledView {
 public:
  virtual ~LabeledView() = default;
  virtual Result<std::shared_ptr<const LabelSet>> labels() = 0;
};

// The labels as they are now. Null if the store keeps none.
inline Result<std::shared_ptr<const LabelSet>> labels_of(StoreView& view) {
  auto* const labeled = dynamic_cast<LabeledView*>(&view);
  return labeled != nullptr ? labeled->labels() : nullptr;
}

}  // namespace varve::model
