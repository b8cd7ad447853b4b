// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/job_values.hpp"

#include <algorithm>
#include <memory>
#include <vector>

#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

constexpr std::size_t k_max_group_jobs = 16'384;
constexpr std::size_t k_max_group_bytes = std::size_t{4} << 20;
// Values at most this far apart in a file are fetched by one read.
constexpr std::uint64_t k_max_skipped_bytes = 2048;
// Rendering a value recurses; no budget allows a deeper one.
constexpr EventBudget k_reread_budget{4096, k_no_limit, k_no_limit};

struct ValueRead {
  SegmentPlace place;
  std::uint32_t length = 0;
  std::size_t at = 0;  // in the group's buffer
};

class ValueReader {
 public:
  ValueReader(const Snapshot& snapshot, const Examination& found)
      : snapshot_(snapshot), found_(found) {}

  Result<void> read(std::vector<ValueRead>& reads, Bytes& out) {
    std::ranges::sort(reads, {}, &ValueRead::place);
    for (std::size_t first = 0, last = 0; first < reads.size(); first = last) {
      const SegmentPlace begin = reads[first].place;
      std::uint64_t end = begin.offset;
      for (; last < reads.size() && reads[last].place.segment == begin.segment &&
             reads[last].place.offset <= end + k_max_skipped_bytes &&
             end - begin.offset < k_read_bytes;
           ++last) {
        end = std::max(end, std::uint64_t{reads[last].place.offset} + reads[last].length);
      }
      if (!file_ || segment_ != begin.segment) {
        VARVE_ASSIGN(file_, open_segment(snapshot_, found_, begin.segment));
        segment_ = begin.segment;
      }
      span_.resize(static_cast<std::size_t>(end - begin.offset));
      VARVE_TRY(read_exactly(*file_, begin.offset, span_));
      for (const ValueRead& one : std::span(reads).subspan(first, last - first)) {
        std::copy_n(span_.data() + (one.place.offset - begin.offset), one.length,
                    out.data() + one.at);
      }
    }
    return {};
  }

 private:
  const Snapshot& snapshot_;
  const Examination& found_;
  std::unique_ptr<io::File> file_;
  std::uint32_t segment_ = 0;
  Bytes span_;
};

}  // namespace

Result<void> for_each_job(
    const Snapshot& snapshot, const Examination& found, std::span<const std::uint32_t> order,
    const std::function<Result<bool>(std::uint32_t, const JobValues&)>& take) {
  ValueReader reader(snapshot, found);
  std::vector<ValueRead> reads;
  Bytes buffer;
  while (!order.empty()) {
    reads.clear();
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (; count < std::min(order.size(), k_max_group_jobs) && bytes < k_max_group_bytes; ++count) {
      const Job& job = found.jobs.jobs()[order[count]];
      reads.push_back(
          {{job.definition_segment, job.definition_offset}, job.definition_length, bytes});
      bytes += job.definition_length;
      if (const StoredResult result = found.epoch.result(order[count]); result.length != 0) {
        reads.push_back({result.place, result.length, bytes});
        bytes += result.length;
      }
    }
    buffer.resize(bytes);
    VARVE_TRY(reader.read(reads, buffer));
    ByteSpan rest = buffer;
    for (const std::uint32_t index : order.first(count)) {
      const Job& job = found.jobs.jobs()[index];
      const auto definition = decode_definition(rest.first(job.definition_length), k_reread_budget);
      const ByteSpan result = rest.subspan(job.definition_length, found.epoch.result(index).length);
      rest = rest.subspan(job.definition_length + result.size());
      if (!definition || (!result.empty() && check_value(result, k_reread_budget))) {
        return fail(ErrorCode::locked, "changed",
                    "a job's definition or result changed while the store was being read",
                    snapshot.path);
      }
      VARVE_ASSIGN(const bool more, take(index, {*definition, result}));
      if (!more) {
        return {};
      }
    }
    order = order.subspan(count);
  }
  return {};
}

}  // namespace varve::tay
