// SPDX-License-Identifier: MIT OR Apache-2.0
// Rows as JSON Lines (CONTRACT sections 5 and 6). On the hot path of `cat` and `state`: the short
// fields of a row are written into one piece of memory without checks between them.
#include "jss/payload/render.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>
#include <string_view>

#include "base/escaped_text.hpp"
#include "base/json_writer.hpp"
#include "base/sha256/sha256_each.hpp"
#include "engine/json_line.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/dag_cbor.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/render_streams.hpp"
#include "jss/state/state.hpp"

namespace varve::jss {

namespace {

// More than the keys, numbers, kind and CID of a line take.
constexpr std::size_t k_fixed_room_bytes = 320;

char* put(char* to, std::string_view text) {
  base::copy_bytes(to, text.data(), text.size());
  return to + text.size();
}

constexpr std::byte k_cbor_null{0xF6};

void append_record(std::string& out, const base::Sha256* digest, base::ByteSpan payload) {
  if (payload.empty()) {
    out += ",\"cid\":null,\"record\":null";
    return;
  }
  const std::size_t before = out.size();
  if (digest != nullptr) {
    out += ",\"cid\":\"";
    append_digest_cid(out, *digest);
    out += "\",\"record\":";
  } else {
    out += ",\"cid\":null,\"record\":";
  }
  if (append_dag_cbor_json(out, payload)) {
    out.resize(before);
    out += ",\"cid\":null,\"record\":null,\"payload\":";
    base::append_json_bytes(out, payload);
  } else if (payload.size() == 1 && payload[0] == k_cbor_null) {
    // "record":null alone means that there is no payload.
    out += ",\"payload\":";
    base::append_json_bytes(out, payload);
  }
}

// Appends `,"cid":...` and the payload in the form asked for. `digest` is that of the payload if
// the row carries a record, and else null.
void append_payload_members(std::string& out, const base::Sha256* digest, base::ByteSpan payload,
                            const RenderOptions& options) {
  if (options.payload == PayloadForm::json) {
    append_record(out, digest, payload);
    return;
  }
  out += ",\"cid\":";
  if (digest != nullptr && !check_dag_cbor(payload)) {
    out += '"';
    append_digest_cid(out, *digest);
    out += '"';
  } else {
    out += "null";
  }
  model::JsonLine(out, options, true).payload("payload", payload);
}

// Writes rows of one batch of either face.
class LineWriter {
 public:
  LineWriter(Face face, const Batch& batch, const RenderOptions& options, std::string& out)
      : log_(face == Face::log),
        c_(batch.columns),
        texts_(&c_[log_ ? std::size_t{k_log_did} : k_state_did]),
        payloads_(c_[log_ ? std::size_t{k_log_payload} : k_state_payload]),
        options_(options),
        out_(out) {
    if (log_) {
      at_ = ",\"at\":{\"segment\":";
      base::append_json_text_or_bytes(at_, c_[k_log_at_segment].bytes(0));
      at_ += ",\"block\":";
      base::append_integer(at_, number<std::uint32_t>(k_log_at_block, 0));
      at_ += ",\"row\":";
    }
  }

  void write_all(std::size_t rows) {
    std::vector<base::ByteSpan> records(rows);
    std::size_t payload_bytes = 0;
    for (std::size_t row = 0; row < rows; ++row) {
      if (!log_ || is_materialization(kind_of(row))) {
        records[row] = base::as_bytes(payloads_.bytes(row));
        payload_bytes += records[row].size();
      }
    }
    const std::vector<base::Sha256> digests = base::sha256_each(records);
    const std::size_t printed_bytes = options_.payload == PayloadForm::none ? 0 : payload_bytes;
    out_.reserve(out_.size() + rows * (k_fixed_room_bytes + 100) + printed_bytes * 3 / 2);
    for (std::size_t row = 0; row < rows; ++row) {
      const base::Sha256* const digest = records[row].empty() ? nullptr : &digests[row];
      if (digest == nullptr || !write_plain(row, records[row], *digest)) {
        write_any(row, digest);
      }
      write_end(row);
    }
  }

 private:
  // A column that the scan was not asked for reads as zeros and empty texts.
  template <class T>
  T number(std::size_t column, std::size_t row) const {
    return c_[column].layout == Column::Layout::absent ? T{} : c_[column].value<T>(row);
  }
  std::uint8_t kind_of(std::size_t row) const { return number<std::uint8_t>(k_log_kind, row); }

  // fill(to) writes at most `most` bytes and returns their end, or null to keep none of them.
  template <class Fill>
  bool append(std::size_t most, Fill fill) {
    const std::size_t before = out_.size();
    out_.resize_and_overwrite(before + most, [&](char* data, std::size_t) {
      const char* const end = fill(data + before);
      return end != nullptr ? static_cast<std::size_t>(end - data) : before;
    });
    return out_.size() != before;
  }

  template <class T>
  char* put_wide(char* to, T value) const {
    *to = '"';
    to += options_.int64_as_string ? 1 : 0;
    to = std::to_chars(to, to + 24, value).ptr;
    *to = '"';
    return to + (options_.int64_as_string ? 1 : 0);
  }

  // Up to the key of the DID.
  char* put_start(char* to, std::size_t row) const {
    if (!log_) {
      return put(to, "{\"did\":");
    }
    to = put_wide(put(to, "{\"seq\":"), number<std::uint64_t>(k_log_seq, row));
    to = put_wide(put(to, ",\"witnessed_at\":"), number<std::int64_t>(k_log_witnessed_at, row));
    to = put_wide(put(to, ",\"indexed_at\":"), number<std::int64_t>(k_log_indexed_at, row));
    return put(put(put(to, ",\"kind\":\""), k_kind_names[kind_of(row)]), "\",\"did\":");
  }

  // The common row: texts without escapes, and a record that becomes JSON. False for any other,
  // with nothing written.
  bool write_plain(std::size_t row, base::ByteSpan record, const base::Sha256& digest) {
    if (options_.payload != PayloadForm::json || record.size() == 1) {
      return false;
    }
    const std::string_view did = texts_[0].bytes(row);
    const std::string_view collection = texts_[1].bytes(row);
    const std::string_view rkey = texts_[2].bytes(row);
    const std::string_view rev = texts_[3].bytes(row);
    const std::size_t before = out_.size();
    const auto fields = [&](char* to) {
      bool plain = true;
      const auto put_text = [&](char* at, std::string_view text) {
        plain = base::detail::copy_plain(at, text) && plain;
        return at + text.size();
      };
      to = put_text(put(put_start(to, row), "\""), did);
      to = put_text(put(to, "\",\"collection\":\""), collection);
      to = put_text(put(to, "\",\"rkey\":\""), rkey);
      to = put_text(put(to, "\",\"rev\":\""), rev);
      to = put(write_record_cid(put(to, "\",\"cid\":\""), digest), "\",\"record\":");
      return plain ? to : nullptr;
    };
    if (append(k_fixed_room_bytes + did.size() + collection.size() + rkey.size() + rev.size(),
               fields) &&
        !append_dag_cbor_json(out_, record)) {
      return true;
    }
    out_.resize(before);
    return false;
  }

  void write_any(std::size_t row, const base::Sha256* digest) {
    static constexpr std::array<std::string_view, 4> k_keys = {
        "", ",\"collection\":", ",\"rkey\":", ",\"rev\":"};
    append(k_fixed_room_bytes, [&](char* to) { return put_start(to, row); });
    for (std::size_t i = 0; i < k_keys.size(); ++i) {
      const std::string_view text = texts_[i].bytes(row);
      const bool is_text =
          append(k_fixed_room_bytes + text.size() * base::k_max_escaped_bytes, [&](char* to) {
            to = base::write_escaped(put(put(to, k_keys[i]), "\""), text);
            return to != nullptr ? put(to, "\"") : nullptr;
          });
      if (!is_text) {
        base::append_json_bytes(out_ += k_keys[i], base::as_bytes(text));
      }
    }
    append_payload_members(out_, digest, base::as_bytes(payloads_.bytes(row)), options_);
  }

  void write_end(std::size_t row) {
    append(at_.size() + 40, [&](char* to) {
      if (!log_) {
        return put(put_wide(put(to, ",\"seq\":"), number<std::uint64_t>(k_state_seq, row)), "}\n");
      }
      to = put(to, at_);
      return put(std::to_chars(to, to + 24, number<std::uint32_t>(k_log_at_row, row)).ptr, "}}\n");
    });
  }

  bool log_;
  const std::vector<Column>& c_;
  const Column* texts_;  // did, collection, rkey and rev
  const Column& payloads_;
  const RenderOptions& options_;
  std::string& out_;
  std::string at_;  // the part of `at` that all rows of a block share
};

bool has_all_state_fields(const Batch& batch) {
  return std::ranges::none_of(
      std::array{k_state_did, k_state_collection, k_state_rkey, k_state_rev, k_state_seq},
      [&](StateColumn column) { return batch.columns[column].layout == Column::Layout::absent; });
}

// A line without its payload needs none if the scan has computed the CID.
bool prints_scanned_cid(const Batch& batch, const RenderOptions& options) {
  return options.payload == PayloadForm::none &&
         batch.columns[k_state_cid].layout != Column::Layout::absent;
}

std::vector<base::Sha256> payload_digests(const Column& payloads, std::size_t rows) {
  std::vector<base::ByteSpan> records(rows);
  for (std::size_t row = 0; row < rows; ++row) {
    records[row] = base::as_bytes(payloads.bytes(row));
  }
  return base::sha256_each(records);
}

// Fields that the scan left out are null.
void render_projected_state(const Batch& batch, const RenderOptions& options, std::string& out) {
  std::vector<base::Sha256> digests;
  if (!prints_scanned_cid(batch, options)) {
    digests = payload_digests(batch.columns[k_state_payload], batch.rows);
  }
  model::JsonLine line(out, options);
  for (std::size_t row = 0; row < batch.rows; ++row) {
    line.columns(batch, k_state_did, k_state_rev, row);
    if (prints_scanned_cid(batch, options)) {
      line.column(batch, k_state_cid, row);
    } else {
      const base::ByteSpan payload = base::as_bytes(batch.columns[k_state_payload].bytes(row));
      append_payload_members(out, payload.empty() ? nullptr : &digests[row], payload, options);
    }
    line.column(batch, k_state_seq, row);
    line.end_line();
  }
}

}  // namespace

void render_rows(Face face, const Batch& batch, const RenderOptions& options, std::string& out) {
  if (batch.rows == 0) {
    return;
  }
  if (face == Face::state && (!has_all_state_fields(batch) || prints_scanned_cid(batch, options))) {
    render_projected_state(batch, options, out);
    return;
  }
  if (face == Face::state || options.as.empty()) {
    LineWriter(face, batch, options, out).write_all(batch.rows);
    return;
  }
  const auto digests = payload_digests(batch.columns[k_log_payload], batch.rows);
  for (std::size_t row = 0; row < batch.rows; ++row) {
    if (options.as != "v1") {
      append_stream_v2(out, event_at(batch, row), nullptr, &digests[row]);
      out += '\n';
    } else if (append_stream_v1(out, event_at(batch, row), nullptr, &digests[row])) {
      out += '\n';
    }
  }
}

}  // namespace varve::jss
