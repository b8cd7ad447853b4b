// SPDX-License-Identifier: MIT OR Apache-2.0
// The services of an archive (spec section 17) from the client's side: requests, and answers that
// were checked before anybody believes them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "model/log_extent.hpp"
#include "remote/remote_source.hpp"
#include "varve/jss_plan.hpp"

namespace varve::jss {
struct Header;
}

namespace varve::serve {

// The seqs and times of a segment's rows as they were when it was sealed: a compaction leaves them.
struct SegmentBounds {
  std::uint64_t min_seq = 0;
  std::uint64_t max_seq = 0;          // 0: no rows, or not told
  std::int64_t min_witnessed_at = 0;  // microseconds since 1970
  std::int64_t max_witnessed_at = 0;
  friend bool operator==(const SegmentBounds&, const SegmentBounds&) = default;
};
SegmentBounds bounds_of(const jss::Header& header);

// A sealed segment as listSegments tells of it (section 17.1).
struct RemoteSegment {
  std::string name;
  std::uint64_t index = 0;  // the number in the name
  std::uint64_t size_bytes = 0;
  std::uint64_t checksum = 0;  // of the header: the generation
  std::uint64_t rows = 0;
  SegmentBounds bounds;
  // Only Varve's server lists these. The first is the seq after the removed segment that preceded
  // this one, or 0. The gaps are those that the archive records in it or directly before it;
  // the first segment lists all earlier ones.
  std::uint64_t kept_from_seq = 0;
  std::vector<model::Gap> gaps = {};
  bool unverified = false;  // the bounds may be corrupt, and must not exclude the segment
};
// Each gap once, although every segment that it touches lists it.
std::vector<model::Gap> listed_gaps(std::span<const RemoteSegment> segments);

// A compaction leaves a segment's bounds as they were and only drops rows, so that of two
// generations the one with fewer is the later one.
// By its header, a file is the listed generation or an earlier one: no row of the listed one lacks.
bool has_all_rows(const jss::Header& header, const RemoteSegment& listed);
// The listed generation or a later one: it has only rows of the listed one.
bool has_only_rows(const jss::Header& header, const RemoteSegment& listed);

// Segments above this are refused (section 17.5).
inline constexpr std::uint64_t k_most_segment_bytes = std::uint64_t{1} << 30;

struct SegmentPage {
  std::vector<RemoteSegment> segments;
  std::string cursor;  // empty: no more follow
};

// Thread-safe.
class RemoteArchive final : public RemoteSource {
 public:
  static Result<std::shared_ptr<RemoteArchive>> connect(const RemoteAddress& address,
                                                        RemoteOptions options);

  // All sealed segments, ascending. Errors: io with reason "remote-answer" for an answer that
  // breaks a rule; not_a_store if there is no archive at the address.
  Result<std::vector<RemoteSegment>> list();
  // One page (section 17.4). Answers that section 17.5 has a client refuse are refused.
  Result<jss::SnapshotPlan> plan(const jss::SnapshotRequest& request);
  // The stored frame of a block, without its prefix. `max_bytes`: of the frame.
  Result<std::string> block(const std::string& segment, std::uint32_t block,
                            std::uint64_t max_bytes);
  // Whether the server answers as an archive, or has the segment if one is named. Errors: those
  // that leave the question open, such as a network failure.
  Result<bool> responds(const std::string& segment);

  // One directory, whose listing is listSegments. The listed gaps appear in it as the file that a
  // local archive has.
  Result<bool> is_directory(const std::string& name) override { return name.empty(); }
  bool may_be_file(const std::string& name) override;
  Result<std::vector<io::DirectoryEntry>> entries(const std::string& directory) override;
  Result<RangeAnswer> probe(const std::string& name, std::uint64_t length,
                            std::uint64_t max_whole_bytes) override;
  io::FileIdentity identify(const std::string& name, const RangeAnswer& start) override;
  // A segment must have the listed size, or visibly be another generation.
  Result<void> check_delivery(const std::string& name, const RemoteAnswer& answer,
                              std::string_view start, std::uint64_t size_bytes) override;

 private:
  RemoteArchive(const RemoteAddress& address, std::unique_ptr<HttpClient> client)
      : RemoteSource(address.archive_url(), std::move(client)), base_path_(address.base_path) {}
  RemoteRequest file_request(const std::string& name) const override;
  std::string target(std::string_view service, std::string_view query) const;
  Result<SegmentPage> list_page(const std::string& cursor, unsigned limit);
  std::optional<RemoteSegment> listed(const std::string& name);
  std::string gaps_note();

  std::string base_path_;
  std::mutex mutex_;
  std::map<std::string, RemoteSegment> listed_;  // by the newest listing
  std::string gaps_note_;                        // likewise
};

// Readers of answers, apart from the network. `what` of errors is the rule that is broken.
Result<SegmentPage> parse_segment_page(std::string_view json);
Result<jss::SnapshotPlan> parse_plan(std::string_view json);
// A request as the protocol spells it.
std::string plan_request_json(const jss::SnapshotRequest& request);

}  // namespace varve::serve
