// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/commands/log_rows.hpp"

#include <algorithm>
#include <cstring>

#include "arena/payload/mutation_table.hpp"
#include "base/text_coding.hpp"
#include "engine/json_line.hpp"
#include "model/extra_columns.hpp"

namespace varve::arena {

namespace {

// Decodes a payload for display, also where it breaks the store's rules.
PayloadView look_leniently(PayloadContext context, base::ByteSpan payload,
                           PayloadScratch& scratch) {
  context.rules_apply = false;
  context.rules = {};
  return look_at_payload(context, payload, scratch);
}

void append_mutation_array(std::string& out, std::span<const Mutation> mutations) {
  out += '[';
  for (const Mutation& mutation : mutations) {
    encode_mutation(mutation, out);
    out += ',';
  }
  out.back() = ']';
}

}  // namespace

const Schema& log_schema() {
  static const Schema schema{{
      {.name = "frame", .type = ColumnType::uint64, .role = ColumnRole::position},
      {.name = "seq", .type = ColumnType::uint32, .role = ColumnRole::position},
      {"raw_len", ColumnType::uint32, false, false},
      {.name = "comp_len", .type = ColumnType::uint32, .role = ColumnRole::derived},
      {"payload", ColumnType::bytes, false, false},
      {.name = "at.segment", .type = ColumnType::uint32, .role = ColumnRole::position},
      {.name = "at.offset", .type = ColumnType::uint64, .role = ColumnRole::position},
      {.name = "at.global", .type = ColumnType::uint64, .role = ColumnRole::position},
      {.name = "mutations",
       .nullable = true,
       .computed = true,
       .role = ColumnRole::derived,
       .on_request = true},
      {.name = std::string(model::k_number_column),
       .type = ColumnType::uint64,
       .nullable = true,
       .computed = true,
       .role = ColumnRole::position,
       .on_request = true},
  }};
  return schema;
}

void LogRows::clear() {
  frame_.clear();
  seq_.clear();
  raw_len_.clear();
  comp_len_.clear();
  segment_.clear();
  offset_.clear();
  global_.clear();
  payload_offsets_.assign(1, 0);
  payload_.set_size(0);
  mutations_ = {};
  decoded_.clear();
  numbered_.clear();
}

void LogRows::reserve(std::size_t bytes) {
  const std::size_t needed = payload_.size() + bytes;
  if (needed > payload_.capacity()) {
    payload_.reserve(std::max(needed, payload_.capacity() * 2));
  }
}

std::byte* LogRows::room(std::uint32_t raw_len) {
  reserve(raw_len);
  return payload_.data() + payload_.size();
}

void LogRows::add(std::uint64_t frame, std::uint32_t segment, std::uint64_t global,
                  const PlannedFrame& planned, base::ByteSpan payload, bool keep_payload) {
  frame_.push_back(frame);
  seq_.push_back(planned.header.seq);
  raw_len_.push_back(planned.header.raw_len);
  comp_len_.push_back(planned.header.comp_len);
  segment_.push_back(segment);
  offset_.push_back(planned.offset);
  global_.push_back(global);
  if (keep_payload && !payload.empty()) {
    reserve(payload.size());
    std::byte* to = payload_.data() + payload_.size();
    if (to != payload.data()) {
      std::memcpy(to, payload.data(), payload.size());
    }
    payload_.set_size(payload_.size() + payload.size());
  }
  payload_offsets_.push_back(static_cast<std::uint32_t>(payload_.size()));
}

void LogRows::reverse() {
  std::ranges::reverse(frame_);
  std::ranges::reverse(seq_);
  std::ranges::reverse(raw_len_);
  std::ranges::reverse(comp_len_);
  std::ranges::reverse(segment_);
  std::ranges::reverse(offset_);
  std::ranges::reverse(global_);
  base::Buffer payload;
  std::byte* to = payload.reserve(std::max<std::size_t>(payload_.size(), 1));
  std::vector<std::uint32_t> offsets{0};
  for (std::size_t i = rows(); i > 0; --i) {
    const std::uint32_t length = payload_offsets_[i] - payload_offsets_[i - 1];
    if (length != 0) {
      std::memcpy(to + offsets.back(), payload_.data() + payload_offsets_[i - 1], length);
    }
    offsets.push_back(offsets.back() + length);
  }
  payload.set_size(payload_.size());
  payload_ = std::move(payload);
  payload_offsets_ = std::move(offsets);
}

void LogRows::decode(const PayloadContext& context) {
  constexpr std::size_t k_max_column_bytes = std::size_t{1} << 30;  // offsets have 32 bits
  PayloadScratch scratch;
  decoded_.assign(rows() / 8 + 1, 0);
  for (std::size_t row = 0; row < rows(); ++row) {
    const base::ByteSpan payload = payload_.span().subspan(
        payload_offsets_[row], payload_offsets_[row + 1] - payload_offsets_[row]);
    if (mutations_.data.size() < k_max_column_bytes &&
        look_leniently(context, payload, scratch).decoded) {
      append_mutation_array(mutations_.data, scratch.mutations);
      decoded_[row / 8] = static_cast<std::uint8_t>(decoded_[row / 8] | 1U << (row % 8));
    }
    mutations_.add({});
  }
}

void LogRows::number(std::optional<std::uint64_t> first_number) {
  number_.resize(rows());
  std::ranges::transform(frame_, number_.begin(),
                         [&](std::uint64_t frame) { return first_number.value_or(0) + frame; });
  numbered_.assign(rows() / 8 + 1, first_number ? std::uint8_t{0xFF} : std::uint8_t{0});
}

Batch LogRows::batch(std::shared_ptr<const void> owner) const {
  Batch out;
  out.schema = &log_schema();
  out.rows = rows();
  out.columns.resize(k_log_columns);
  const auto fixed = [&](LogColumn column, const void* values) {
    Column& to = out.columns[static_cast<std::size_t>(column)];
    to.layout = Column::Layout::fixed;
    to.values = values;
  };
  fixed(LogColumn::frame, frame_.data());
  fixed(LogColumn::seq, seq_.data());
  fixed(LogColumn::raw_len, raw_len_.data());
  fixed(LogColumn::comp_len, comp_len_.data());
  fixed(LogColumn::segment, segment_.data());
  fixed(LogColumn::offset, offset_.data());
  fixed(LogColumn::global, global_.data());
  Column& payload = out.columns[static_cast<std::size_t>(LogColumn::payload)];
  payload.layout = Column::Layout::variable;
  payload.offsets = payload_offsets_.data();
  payload.data = reinterpret_cast<const char*>(payload_.data());
  if (!decoded_.empty()) {
    Column& mutations = out.columns[static_cast<std::size_t>(LogColumn::mutations)];
    mutations.layout = Column::Layout::variable;
    mutations.offsets = mutations_.offsets.data();
    mutations.data = mutations_.data.data();
    mutations.validity = decoded_.data();
  }
  if (!numbered_.empty()) {
    fixed(LogColumn::number, number_.data());
    out.columns[static_cast<std::size_t>(LogColumn::number)].validity = numbered_.data();
  }
  out.owner = std::move(owner);
  return out;
}

namespace {

// Whether a value of this type names one of the ids.
bool value_names(ValueType type, std::string_view token, const std::vector<std::string>& ids) {
  const auto wanted = [&](const std::string& id) {
    return std::ranges::find(ids, id) != ids.end();
  };
  switch (type) {
    case ValueType::id:
    case ValueType::text:
      return wanted(text_of(token));
    case ValueType::children:
    case ValueType::ids:
      return std::ranges::any_of(ids_of(token), wanted);
    case ValueType::chunks:
      return std::ranges::any_of(chunks_of(token), [&](const Chunk& chunk) {
        return wanted(text_of(chunk.value(ChunkField::id)));
      });
    case ValueType::optional_text:
    case ValueType::boolean:
    case ValueType::vector:
    case ValueType::time:
    case ValueType::any:
      break;
  }
  return false;
}

}  // namespace

std::optional<bool> names_an_id(const PayloadContext& context, base::ByteSpan payload,
                                const std::vector<std::string>& ids, PayloadScratch& scratch) {
  const PayloadView view = look_at_payload(context, payload, scratch);
  bool understood = view.decoded;
  for (const Mutation& mutation : scratch.mutations) {
    understood = understood && mutation.kind != MutationKind::unknown;
    const MutationSpec& spec = spec_of(mutation.kind);
    for (std::size_t i = 0; i < spec.key_count; ++i) {
      // A document's version is text that names nothing.
      const bool may_name = spec.keys[i].key != "version";
      if (may_name && value_names(spec.keys[i].type, mutation.values[i], ids)) {
        return true;
      }
    }
  }
  return understood ? std::optional(false) : std::nullopt;
}

namespace {

constexpr std::size_t index_of(LogColumn column) { return static_cast<std::size_t>(column); }

void append_payload(std::string& out, const PayloadContext& context, base::ByteSpan payload,
                    PayloadScratch& scratch) {
  const PayloadView view = look_leniently(context, payload, scratch);
  std::string encoded;
  if (view.what == PayloadClass::txn2 && is_canonical(view.text, scratch.mutations, encoded)) {
    out += "{\"txn\":2,\"mutations\":";
    out += base::as_text(view.text).substr(k_txn2_magic.size());
    out += '}';
    return;
  }
  out += '{';
  if (view.is_binary()) {
    out.append("\"txn\":").append(std::to_string(view.version())).append(",");
  } else if (context.encrypted && form_of(payload) == TransactionForm::unknown) {
    out += "\"encrypted\":true,";
  }
  out += "\"$bytes\":\"";
  base::append_base64(out, payload);
  out += '"';
  if (view.is_binary() && view.decoded) {
    out += ",\"mutations\":";
    append_mutation_array(out, scratch.mutations);
  }
  out += '}';
}

}  // namespace

void append_log_line(std::string& out, const PayloadContext& context, const Batch& batch,
                     std::size_t row, const RenderOptions& options, PayloadScratch& scratch,
                     bool with_number) {
  model::JsonLine line(out, options);
  if (with_number) {
    line.column(batch, index_of(LogColumn::number), row);
  }
  line.columns(batch, index_of(LogColumn::frame), index_of(LogColumn::comp_len), row);
  const base::ByteSpan payload =
      base::as_bytes(batch.columns[index_of(LogColumn::payload)].bytes(row));
  if (options.payload == PayloadForm::json) {
    append_payload(line.key("payload"), context, payload, scratch);
  } else if (options.payload == PayloadForm::text) {
    line.text("payload", base::as_text(payload));
  } else {
    line.payload("payload", payload);
  }
  line.object("at", batch, index_of(LogColumn::segment), index_of(LogColumn::global), row);
  line.end_line();
}

}  // namespace varve::arena
