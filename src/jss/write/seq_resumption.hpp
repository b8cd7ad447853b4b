// SPDX-License-Identifier: MIT OR Apache-2.0
// Where the numbers of a directory go on (section 15).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "jss/read/segment_directory.hpp"

namespace varve::jss {

// Whether the highest segment is to be resumed: it is active, or was never born. A sealed one is
// believed once its checksum holds; ErrorCode::damaged otherwise.
Result<bool> last_is_active(const io::Directory& directory,
                            const std::vector<NumberedSegment>& segments);

// The name of an archive's last segment if it is empty, or one header of zeros. Varve publishes a
// segment with its header, so this one may have had rows. Nullopt in a server's directory, where a
// crash leaves such a file, and the server's database knows the true end.
Result<std::optional<std::string>> emptied_last_segment(const StorePlace& place);
// ErrorCode::damaged if there is one. A new header would hide the loss, and new rows would take the
// numbers of the lost ones.
Result<void> refuse_emptied_segment(const StorePlace& place);

// The last segment with rows before another one. The name is empty if there is none.
struct RowsBefore {
  std::string segment;
  std::uint64_t max_seq = 0;
};
// Of these segments. One that is hurt says nothing and is passed over.
Result<RowsBefore> rows_before(const io::Directory& directory,
                               std::span<const NumberedSegment> before);
// Refuses a segment whose rows begin at or below the end of those before it, ErrorCode::damaged:
// numbers that go on from there would be given out twice.
Result<void> check_ascent(const RowsBefore& before, const std::string& segment,
                          std::uint64_t min_seq);

// The highest number of the last of these segments that has rows, and of those behind it that lost
// theirs; 0 if there is none. ErrorCode::damaged if that segment overlaps the one before it, or if
// one that has to be asked is hurt.
Result<std::uint64_t> last_settled_seq(const io::Directory& directory,
                                       std::span<const NumberedSegment> segments);

// The number after all recorded gaps whose end is known; 0 if there is none. A new row inside a gap
// would pass for a lost one.
Result<std::uint64_t> seq_after_gaps(const io::Directory& directory);

}  // namespace varve::jss
