// SPDX-License-Identifier: MIT OR Apache-2.0
// Computes a digest of a value that is the same in both revisions. The readers of the two
// revisions add the same things in reading order: each number, character and text, the discriminant
// of each variant, and the end of each sequence and map.
#pragma once

#include <cstdint>
#include <string>

#include "base/checksum.hpp"
#include "varve/json.hpp"

namespace varve::kladde {

// Not thread-safe.
class ValueHasher {
 public:
  void add_scalar(const Json& scalar) {
    scalar.write(pending_);
    separate(',');
  }
  // Stands for a whole sequence of u8.
  void add_bytes(base::ByteSpan bytes) {
    add_scalar(std::uint64_t{bytes.size()});
    drain();
    stream_.update(bytes);
  }
  void end_container() { separate(']'); }
  // Nothing may be added afterwards.
  base::Sha256 finish() {
    drain();
    return stream_.digest();
  }

 private:
  static constexpr std::size_t k_max_pending_bytes = 1 << 16;  // scalars are hashed in batches

  void separate(char mark) {
    pending_ += mark;
    if (pending_.size() > k_max_pending_bytes) {
      drain();
    }
  }
  void drain() {
    stream_.update(base::as_bytes(pending_));
    pending_.clear();
  }

  base::Sha256Stream stream_;
  std::string pending_;
};

}  // namespace varve::kladde
