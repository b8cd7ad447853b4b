// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the consumers of a bare log continue once a salvage has given its records new numbers. The
// walk counts the old numbers as any reader does.
//
//   the last record that the consumer took                  it continues
//   is found at its number, with the CRC that it saved      after that record
//   lies in a loss whose records can be counted             after that loss
//   follows a loss of unknown size; seq and CRC identify it after that record
//   lies in or after such a loss otherwise                  after that loss, and may repeat records
//   has another CRC, or lies past an intact end             at the first record
//
// So a consumer passes only records that it has taken.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "arena/log/consumer_file.hpp"
#include "arena/log/loss_rules.hpp"
#include "arena/read/store_map.hpp"
#include "varve/salvage.hpp"

namespace varve::arena {

class SalvagedPlaces {
 public:
  // `map` must outlive the object. A place that no consumer can use is left as it is.
  SalvagedPlaces(const StoreMap& map, const std::vector<PlaceFile>& places);

  // These follow the walk, in log order. Dropped records count like any others.
  void begin_segment(std::size_t position);
  void pass_frame(LogPlace place, const FrameHeader& header, bool is_kept);
  void pass_loss(const Loss& loss);
  void finish();

  // The rest is for a log that gets new numbers, and follows finish().
  void state_consequences(SalvageReport& report) const;
  // Durably writes the places that lie past the first record, which has the number `first`, into
  // the new log. Returns their paths. The old files of the others lead to the first record.
  Result<std::vector<std::string>> write(io::Directory& arena, std::uint64_t first) const;

 private:
  struct Consumer {
    std::string name;
    std::string path;
    std::uint64_t ordinal = 0;     // in the old log, of the next record to take
    std::uint64_t crc_before = 0;  // 0 if unknown
    bool is_settled = false;
    bool was_moved_back = false;  // by a fence, as for an unproven fill
    // How many kept records it passes, the CRC of the last, and how many others it may have taken.
    std::uint64_t passed = 0;
    std::uint64_t passed_crc = 0;
    std::uint64_t repeats = 0;
  };
  struct CountedFrame {
    std::uint64_t ordinal = 0;
    std::uint32_t seq = 0;
  };

  void settle_here(Consumer& consumer) const;
  static void settle_at_start(Consumer& consumer);
  void continue_at(std::uint64_t ordinal);

  const StoreMap& map_;
  std::vector<Consumer> consumers_;
  std::optional<std::uint64_t> next_ = 0;  // the ordinal of the next frame
  bool is_counted_ = true;                 // otherwise only the seqs suggest `next_`
  std::optional<CountedFrame> last_;
  std::uint64_t kept_ = 0;
  std::uint32_t kept_crc_ = 0;  // of the last kept frame
};

}  // namespace varve::arena
