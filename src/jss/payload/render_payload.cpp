// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/render_payload.hpp"

#include "engine/json_line.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/dag_cbor.hpp"

namespace varve::jss {

namespace {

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

}  // namespace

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

}  // namespace varve::jss
