// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/job_values.hpp"

#include <algorithm>
#include <memory>
#include <vector>

#include "base/reasons.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/value_json.hpp"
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
        return fail(ErrorCode::locked, reasons::k_changed,
                    "a job's definition or result changed while the store was being read",
                    snapshot.path);
      }
      VARVE_ASSIGN(const bool more,
                   take(index, {*definition, result, found.jobs.unavailable_until(job)}));
      if (!more) {
        return {};
      }
    }
    order = order.subspan(count);
  }
  return {};
}

void add_job_row(const Job& job, const JobValues& values, BatchBuilder& row, bool args_json,
                 bool result_json) {
  const DefinitionView& definition = values.definition;
  const auto number = [&row](std::size_t column, std::uint64_t value) {
    row.add_u64(column, value);
  };
  const auto unless = [&row](std::size_t column, std::uint64_t value, std::uint64_t absent) {
    value == absent ? row.add_null(column) : row.add_u64(column, value);
  };
  row.add_bytes(k_state_job_id, base::to_hex(job.id));
  row.add_bytes(k_state_state, to_text(job.state));
  number(k_state_revision, job.revision);
  number(k_state_attempt, job.attempt);
  unless(k_state_next_attempt, job.next_attempt, 0);
  number(k_state_cycle_token, job.cycle);
  unless(k_state_execution_token, job.execution, 0);
  unless(k_state_eligible_at, job.eligible_at, k_nil);
  unless(k_state_available_sequence, job.available_sequence, 0);
  number(k_state_inserted_at, job.inserted_at);
  unless(k_state_attempted_at, job.attempted_at, k_nil);
  unless(k_state_completed_at, job.completed_at, k_nil);
  unless(k_state_diagnostic_code, job.diagnostic, 0);
  row.add_bytes(k_state_worker_key, definition.worker_key);
  row.add_bytes(k_state_queue_key, definition.queue_key);
  number(k_state_max_attempts, job.max_attempts);
  number(k_state_timeout_ms, definition.timeout_ms);
  unless(k_state_scheduled_at, definition.scheduled_at, k_nil);
  row.add_bytes(k_state_definition, base::as_text(definition.bytes));
  row.add_bytes(k_state_args, base::as_text(definition.args));
  number(k_state_charge_bytes, job.charge_bytes());
  number(k_state_charge_nodes, job.charge_nodes());
  if (args_json) {
    row.add_bytes(k_state_args_json, value_json(definition.args));
  }
  if (!values.result.empty()) {
    row.add_bytes(k_state_result, base::as_text(values.result));
    if (result_json) {
      row.add_bytes(k_state_result_json, value_json(values.result));
    }
  }
  number(k_state_retries_forever, job.retries_forever ? 1 : 0);
  if (job.has_availability_key) {
    row.add_bytes(k_state_availability_key, definition.availability_key);
  }
  unless(k_state_unavailable_until, values.unavailable_until, k_nil);
  row.end_row();
}

void add_shown_job_row(const JobTable& table, std::uint32_t index, JobValues values,
                       BatchBuilder& row, bool args_json, bool result_json) {
  Job job = table.jobs()[index];
  Bytes plain;
  if (job.is_dependent) {
    job.state = table.shown_state(job);
    plain = plain_definition(values.definition);
    values.definition = decode_definition(plain).value();
  }
  add_job_row(job, values, row, args_json, result_json);
}

std::string shown_job_line(const JobTable& table, std::uint32_t index, const JobValues& values,
                           bool int64_as_string) {
  BatchBuilder row(state_schema());
  add_shown_job_row(table, index, values, row, false, false);
  RenderOptions options;
  options.int64_as_string = int64_as_string;
  std::string line;
  render_state(row.finish(), options, line);
  return line;
}

}  // namespace varve::tay
