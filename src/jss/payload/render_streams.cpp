// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/render_streams.hpp"

#include "base/json_writer.hpp"
#include "base/text_coding.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/dag_cbor.hpp"

namespace varve::jss {

namespace {

std::string& begin_member(std::string& out, std::string_view key) {
  return out.append(",\"").append(key).append("\":");
}

void text_member(std::string& out, std::string_view key, std::string_view value) {
  base::append_json_text_or_bytes(begin_member(out, key), value);
}

template <class Integer>
void integer_member(std::string& out, std::string_view key, Integer value) {
  base::append_integer(begin_member(out, key), value);
}

// The payload under `key` (null if it is empty), or its bytes under "payload". True if it was
// decoded.
bool payload_member(std::string& out, std::string_view key, base::ByteSpan payload,
                    bool for_clients) {
  const std::size_t size_before = out.size();
  begin_member(out, key);
  if (payload.empty()) {
    out += "null";
    return false;
  }
  if (!(for_clients ? append_dag_cbor_for_clients : append_dag_cbor_json)(out, payload)) {
    return true;
  }
  out.resize(size_before);
  out += ",\"payload\":";
  base::append_json_bytes(out, payload);
  return false;
}

std::string_view operation_of(std::uint8_t kind) {
  return kind == static_cast<std::uint8_t>(Kind::create_resync) ? k_kind_names[1]
                                                                : k_kind_names[kind];
}

// The members of a commit that both streams share, the first without its comma. `did` stands among
// them in the v2 stream only. Returns whether the payload was decoded.
bool commit_members(std::string& out, const Event& event, bool v2, bool for_clients,
                    const base::Sha256* digest) {
  std::string record;
  const bool decoded =
      !event.payload.empty() && payload_member(record, "record", event.payload, for_clients);
  const std::size_t from = out.size();
  if (decoded) {
    out += ",\"cid\":\"";
    append_digest_cid(out, digest != nullptr ? *digest : base::sha256(event.payload));
    out += '"';
  }
  text_member(out, "collection", event.collection);
  if (v2) {
    text_member(out, "did", event.did);
  }
  text_member(out, "operation", operation_of(event.kind));
  out += record;
  text_member(out, "rev", event.rev);
  text_member(out, "rkey", event.rkey);
  out.erase(from, 1);
  return decoded;
}

void note_malformed(const Event& event, bool decoded, bool* malformed) {
  if (malformed == nullptr) {
    return;
  }
  constexpr unsigned k_cbor_map = 5;
  const bool payload_fits = is_materialization(event.kind)
                                ? decoded && base::u8(event.payload[0]) >> 5 == k_cbor_map
                                : decoded || is_commit(event.kind) || event.payload.empty();
  *malformed = !payload_fits || !base::is_utf8(event.did) || !base::is_utf8(event.collection) ||
               !base::is_utf8(event.rkey) || !base::is_utf8(event.rev);
}

}  // namespace

void append_stream_v2(std::string& out, const Event& event, bool* malformed,
                      const base::Sha256* digest) {
  out +=
      "{\"$type\":\"message\",\"payload\":{"
      "\"$type\":\"network.bsky.jetstream.subscribeEvents#";
  if (is_commit(event.kind)) {
    out += "commit\",";
    note_malformed(event, commit_members(out, event, true, malformed != nullptr, digest),
                   malformed);
    integer_member(out, "seq", event.seq);
  } else {
    const std::string_view name = k_kind_names[event.kind];
    out += name;
    out += '"';
    text_member(out, "did", event.did);
    note_malformed(event, payload_member(out, name, event.payload, malformed != nullptr),
                   malformed);
    integer_member(out, "seq", event.seq);
  }
  out += ",\"time\":\"";
  const std::size_t time_begin = out.size();
  base::append_rfc3339(out, event.display_time());
  const std::size_t time_size = out.size() - time_begin;
  out += "\",\"witnessedAt\":\"";
  if (event.display_time() == event.witnessed_at) {
    out.append(out, time_begin, time_size);
  } else {
    base::append_rfc3339(out, event.witnessed_at);
  }
  out += "\"}}";
}

bool append_stream_v1(std::string& out, const Event& event, bool* malformed,
                      const base::Sha256* digest) {
  if (event.kind == static_cast<std::uint8_t>(Kind::sync) ||
      event.kind == static_cast<std::uint8_t>(Kind::create_resync)) {
    return false;
  }
  const std::size_t from = out.size();
  const bool commit = is_commit(event.kind);
  const std::string_view name = commit ? "commit" : k_kind_names[event.kind];
  if (commit) {
    out += ",\"commit\":{";
    note_malformed(event, commit_members(out, event, false, malformed != nullptr, digest),
                   malformed);
    out += '}';
  } else {
    note_malformed(event, payload_member(out, name, event.payload, malformed != nullptr),
                   malformed);
  }
  integer_member(out, "cursor", event.seq);
  text_member(out, "did", event.did);
  text_member(out, "kind", name);
  integer_member(out, "time_us", event.display_time());
  out[from] = '{';
  out += '}';
  return true;
}

}  // namespace varve::jss
