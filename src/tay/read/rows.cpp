// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/rows.hpp"

#include "engine/json_line.hpp"
#include "tay/payload/event.hpp"
#include "tay/payload/v2_records.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

using base::as_bytes;

// The event, if the payload decodes and that form is requested; else the payload's bytes.
void append_event(model::JsonLine& line, std::string_view type, base::ByteSpan payload,
                  bool decodes) {
  if (line.options().payload != PayloadForm::json) {
    return line.payload("payload", payload);
  }
  const bool as_strings = line.options().int64_as_string;
  std::string& out = line.key("event");
  if (!decodes) {
    out += "null";
    line.payload("payload", payload);
  } else if (type == "snapshot" || type == "mutation") {
    append_v2_json(out, type == "snapshot", payload, as_strings);
  } else {
    append_value_json(out, payload.data(), as_strings);
    // Integers in `args` can no longer be distinguished from text, so `append` needs the bytes.
    Event event;
    if (as_strings && type == "inserted" &&
        !decode_event(EventType::inserted, payload, {k_no_limit, k_no_limit, k_no_limit}, event) &&
        has_integer_or_digits(event.definition.args)) {
      line.payload("payload", payload);
    }
  }
}

// An encoded value as JSON under `name`; for the other forms of payloads as hex under NAME_hex.
void append_stored_value(model::JsonLine& line, std::string_view name, std::string_view value) {
  if (line.options().payload == PayloadForm::json) {
    append_value_json(line.key(name), as_bytes(value).data(), line.options().int64_as_string);
  } else if (line.options().payload != PayloadForm::none) {
    line.hex(std::string(name) + "_hex", as_bytes(value));
  }
}

}  // namespace

const Schema& log_schema() {
  using enum ColumnType;
  static const Schema schema = {{
      {.name = "seq", .type = uint64, .role = ColumnRole::sequence},
      {"type", text, false, true},
      {"schema", uint8},
      {.name = "job_id", .type = text, .nullable = true, .role = ColumnRole::derived},
      {.name = "time", .type = timestamp_us, .nullable = true, .role = ColumnRole::derived},
      {"payload", bytes},
      {.name = "at.segment", .type = uint64, .role = ColumnRole::position},
      {.name = "at.offset", .type = uint64, .role = ColumnRole::position},
      {.name = "at.length", .type = uint64, .role = ColumnRole::position},
  }};
  return schema;
}

const Schema& state_schema() {
  using enum ColumnType;
  static const Schema schema = {{
      {"job_id", text},
      {"state", text, false, true},
      {"revision", uint64},
      {"attempt", uint32},
      {"next_attempt", uint32, true},
      {"cycle_token", uint64},
      {"execution_token", uint64, true},
      {"eligible_at", uint64, true},
      {"available_sequence", uint64, true},
      {"inserted_at", uint64},
      {"attempted_at", uint64, true},
      {"completed_at", uint64, true},
      {"diagnostic_code", uint8, true},
      {"worker_key", text, false, true},
      {"queue_key", text, false, true},
      {"max_attempts", uint32},
      {"timeout_ms", uint32},
      {"scheduled_at", uint64, true},
      {"definition", bytes},
      {"args", bytes},
      {"charge_bytes", uint64},
      {"charge_nodes", uint64},
      {"result", bytes, true},
      {.name = "args_json", .type = text, .computed = true, .role = ColumnRole::derived},
      {.name = "result_json",
       .type = text,
       .nullable = true,
       .computed = true,
       .role = ColumnRole::derived},
      {"retries_forever", boolean},
      {"availability_key", text, true},
      {"gate_retry_at", uint64, true},
  }};
  return schema;
}

const Schema& schedule_schema() {
  using enum ColumnType;
  static const Schema schema = {{
      {"schedule_id", text},
      {"revision", uint64},
      {"registered_at", uint64},
      {"next_at", uint64},
      {"last_at", uint64, true},
      {"cancelled_at", uint64, true},
      {"task", text, false, true},
      {"active_job_id", text, true},
      {"active_job_ids", text},
      {"membership_complete", boolean},
      {"definition", bytes},
      {.name = "definition_json", .type = text, .role = ColumnRole::derived},
  }};
  return schema;
}

void render_log(const Batch& batch, const RenderOptions& options, std::string& out) {
  model::JsonLine line(out, options);
  for (std::size_t row = 0; row < batch.rows; ++row) {
    line.column(batch, k_log_seq, row);
    const std::string_view type = batch.columns[k_log_type].bytes(row);
    if (!type.empty() && type.front() >= '0' && type.front() <= '9') {
      line.key("type") += type;
    } else {
      line.text("type", type);
    }
    line.column(batch, k_log_schema, row);
    append_event(
        line, type, as_bytes(batch.columns[k_log_payload].bytes(row)),
        !batch.columns[k_log_job_id].is_null(row) || !batch.columns[k_log_time].is_null(row));
    line.object("at", batch, k_log_segment, k_log_length, row);
    line.end_line();
  }
}

void render_state(const Batch& batch, const RenderOptions& options, std::string& out) {
  model::JsonLine line(out, options);
  for (std::size_t row = 0; row < batch.rows; ++row) {
    line.columns(batch, k_state_job_id, k_state_scheduled_at, row);
    if (options.payload != PayloadForm::none) {
      line.hex("definition_hex", as_bytes(batch.columns[k_state_definition].bytes(row)));
      line.hex("args_hex", as_bytes(batch.columns[k_state_args].bytes(row)));
    }
    line.columns(batch, k_state_charge_bytes, k_state_charge_nodes, row);
    if (options.payload == PayloadForm::json) {
      append_stored_value(line, "args", batch.columns[k_state_args].bytes(row));
    }
    const auto has = [&](StateColumn column) {
      return batch.columns[column].layout != Column::Layout::absent &&
             !batch.columns[column].is_null(row);
    };
    if (has(k_state_result)) {
      append_stored_value(line, "result", batch.columns[k_state_result].bytes(row));
    }
    if (has(k_state_retries_forever) &&
        batch.columns[k_state_retries_forever].value<std::uint8_t>(row) != 0) {
      line.column(batch, k_state_retries_forever, row);
    }
    for (const StateColumn column : {k_state_availability_key, k_state_unavailable_until}) {
      if (has(column)) {
        line.column(batch, column, row);
      }
    }
    line.end_line();
  }
}

void render_schedules(const Batch& batch, const RenderOptions& options, std::string& out) {
  model::JsonLine line(out, options);
  for (std::size_t row = 0; row < batch.rows; ++row) {
    line.columns(batch, k_schedule_id, k_schedule_active_job_id, row);
    line.key("active_job_ids") += batch.columns[k_schedule_active_job_ids].bytes(row);
    line.column(batch, k_schedule_membership_complete, row);
    append_stored_value(line, "definition", batch.columns[k_schedule_definition].bytes(row));
    line.end_line();
  }
}

}  // namespace varve::tay
