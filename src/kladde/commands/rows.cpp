// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/commands/rows.hpp"

#include "engine/json_line.hpp"

namespace varve::kladde {

namespace {

constexpr std::size_t at(LogColumn column) { return static_cast<std::size_t>(column); }

const Column& column_of(const Batch& batch, LogColumn column) { return batch.columns[at(column)]; }

}  // namespace

const Schema& log_schema() {
  static const Schema schema{{
      {.name = "txn", .type = ColumnType::int64, .role = ColumnRole::position},
      {"index", ColumnType::uint64},
      {"op", ColumnType::text, false, true},
      {"id", ColumnType::uint32, true},
      {"offset", ColumnType::uint32, true},
      {"size", ColumnType::uint32, true},
      {"len", ColumnType::uint32, true},
      {"old_len", ColumnType::uint32, true},
      {"bytes", ColumnType::bytes, true},
      {"src", ColumnType::uint32, true},
      {"src_offset", ColumnType::uint32, true},
      {"dst", ColumnType::uint32, true},
      {"dst_offset", ColumnType::uint32, true},
      {.name = "at.page", .type = ColumnType::uint32, .role = ColumnRole::position},
      {.name = "at.offset", .type = ColumnType::uint32, .role = ColumnRole::position},
      {"header.root_allocation", ColumnType::uint32, true},
      {"header.schema_table", ColumnType::uint32, true},
      {"header.consolidator_state", ColumnType::uint32, true},
      {"header.root_fingerprint", ColumnType::bytes, true},
  }};
  return schema;
}

const Schema& state_schema() {
  static const Schema schema{
      {{"id", ColumnType::uint32}, {"size", ColumnType::uint32}, {"bytes", ColumnType::bytes}}};
  return schema;
}

void add_record_row(BatchBuilder& out, const RowPlace& place, const Record& record,
                    std::string_view payload) {
  const auto put = [&](LogColumn column, std::uint64_t value) { out.add_u64(at(column), value); };
  out.add_i64(at(LogColumn::txn), place.txn);
  put(LogColumn::index, place.index);
  out.add_bytes(at(LogColumn::op), to_text(record.kind));
  put(LogColumn::page, place.at.page);
  put(LogColumn::page_offset, place.at.offset);
  if (record.has_source()) {
    put(LogColumn::src, record.source);
    put(LogColumn::src_offset, record.source_offset);
    put(LogColumn::len, record.length);
    put(LogColumn::dst, record.id);
    put(LogColumn::dst_offset, record.offset);
  } else {
    put(LogColumn::id, record.id);
  }
  if (record.kind == RecordKind::resize) {
    put(LogColumn::size, record.length);
  }
  if (record.has_payload()) {
    put(LogColumn::offset, record.offset);
    put(LogColumn::len, record.length);
    out.add_bytes(at(LogColumn::bytes), payload);
  }
  if (record.kind == RecordKind::splice) {
    put(LogColumn::old_len, record.old_length);
  }
  out.end_row();
}

void add_header_row(BatchBuilder& out, const Header& header, Place place) {
  out.add_i64(at(LogColumn::txn), -1);
  out.add_u64(at(LogColumn::index), 0);
  out.add_bytes(at(LogColumn::op), k_header_op);
  out.add_u64(at(LogColumn::page), place.page);
  out.add_u64(at(LogColumn::page_offset), place.offset);
  out.add_u64(at(LogColumn::root_allocation), header.root_allocation);
  out.add_u64(at(LogColumn::schema_table), header.schema_table);
  out.add_u64(at(LogColumn::consolidator_state), header.consolidator_state);
  out.add_bytes(at(LogColumn::root_fingerprint), base::as_text(header.root_fingerprint));
  out.end_row();
}

void append_log_line(std::string& out, const Batch& batch, std::size_t row,
                     const RenderOptions& options) {
  using enum LogColumn;
  model::JsonLine line(out, options);
  if (column_of(batch, op).bytes(row) == k_header_op) {
    line.object("header", batch, at(root_allocation), at(root_fingerprint), row);
    return line.end_line();
  }
  line.columns(batch, at(txn), at(op), row);
  for (const LogColumn column :
       {id, size, offset, old_len, src, src_offset, len, dst, dst_offset}) {
    if (!column_of(batch, column).is_null(row)) {
      line.column(batch, at(column), row);
    }
  }
  if (!column_of(batch, bytes).is_null(row)) {
    line.payload("bytes", base::as_bytes(column_of(batch, bytes).bytes(row)));
  }
  line.object("at", batch, at(page), at(page_offset), row);
  line.end_line();
}

void append_state_line(std::string& out, const Batch& batch, std::size_t row,
                       const RenderOptions& options) {
  model::JsonLine line(out, options);
  line.columns(batch, 0, 1, row);
  line.payload("bytes", base::as_bytes(batch.columns[2].bytes(row)));
  line.end_line();
}

}  // namespace varve::kladde
