// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/explain_rows.hpp"

#include <algorithm>

namespace varve::model {

namespace {

ExplainRow explain_row(std::uint64_t offset, std::uint64_t length, unsigned depth,
                       std::string field, std::string value, std::string meaning,
                       ExplainRow::Check check) {
  ExplainRow row;
  row.offset = offset;
  row.length = length;
  row.depth = depth;
  row.field = std::move(field);
  row.value = std::move(value);
  row.meaning = std::move(meaning);
  row.check = check;
  return row;
}

}  // namespace

bool selects_file(const std::string& requested, const std::string& path) {
  return requested.empty() || requested == path || path.ends_with("/" + requested);
}

Result<void> check_offset(const ExplainRequest& request, std::uint64_t file_bytes,
                          const std::string& path) {
  if (request.offset && *request.offset >= file_bytes) {
    return fail(ErrorCode::invalid_argument, "offset", "the offset is past the end of the file",
                path);
  }
  return {};
}

void ExplainRows::add(ExplainRow row, base::ByteSpan raw) {
  if (stopped_ || row.offset >= file_bytes_ || (row.length == 0 && !row.container)) {
    return;
  }
  row.file = file_;
  row.length = std::min(row.length, file_bytes_ - row.offset);
  row.raw = base::as_text(raw).substr(0, std::min<std::uint64_t>(row.length, k_explain_raw_bytes));
  ++count_;
  stopped_ = !sink_.add(std::move(row));
}

void ExplainRows::container(std::uint64_t offset, std::uint64_t length, unsigned depth,
                            std::string field, std::string value, std::string meaning, Check check,
                            base::ByteSpan raw) {
  ExplainRow row = explain_row(offset, length, depth, std::move(field), std::move(value),
                               std::move(meaning), check);
  row.container = true;
  add(std::move(row), raw);
}

void ExplainRows::bytes(std::uint64_t offset, base::ByteSpan raw, std::uint64_t length,
                        unsigned depth, std::string field, std::string value, std::string meaning,
                        Check check, Class sort, std::vector<ByteMark> marks) {
  ExplainRow row = explain_row(offset, length, depth, std::move(field), std::move(value),
                               std::move(meaning), check);
  row.sort = sort;
  row.marks = std::move(marks);
  add(std::move(row), raw);
}

void ExplainRows::fields(std::span<const FieldSpec> specs, std::uint64_t offset,
                         base::ByteSpan unit, unsigned depth, std::endian order,
                         const Amend& amend) {
  for (const FieldSpec& spec : specs) {
    if (spec.offset >= unit.size()) {
      return;
    }
    base::ByteSpan raw = unit.subspan(spec.offset);
    const bool cut = raw.size() < spec.length;
    if (!cut && spec.length != 0) {
      raw = raw.first(spec.length);
    }
    ExplainRow row = explain_row(offset + spec.offset, raw.size(), depth, spec.name,
                                 cut ? "" : field_text(spec.type, raw, order),
                                 std::string(cut ? "truncated: " : "") + spec.meaning,
                                 cut ? Check::fails : Check::none);
    if (amend) {
      amend(spec, row);
    }
    add(std::move(row), raw);
  }
}

}  // namespace varve::model
