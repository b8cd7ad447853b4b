// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/marker_body.hpp"

#include "jss/payload/dag_cbor_walk.hpp"

namespace varve::jss {

namespace {

// Notes the members of the outermost map.
class MarkerHandler {
 public:
  using Out = bool;
  static constexpr bool k_for_json = false;
  MarkerBody body;

  bool begin(bool, bool) {
    ++depth_;
    return true;
  }
  bool end(bool, bool) {
    --depth_;
    return true;
  }
  bool key(bool, std::string_view text, bool) {
    key_ = depth_ == 1 ? text : key_;
    return base::is_utf8(text);
  }
  bool text(bool, std::string_view text) {
    body.status = is_at("status") ? text : body.status;
    body.handle = is_at("handle") ? text : body.handle;
    body.time = is_at("time") ? text : body.time;
    return base::is_utf8(text);
  }
  bool boolean(bool, bool value) {
    if (is_at("active")) {
      body.active = value;
    }
    return true;
  }
  bool element(bool, bool) { return true; }
  bool bytes(bool, base::ByteSpan) { return true; }
  bool link(bool, base::ByteSpan) { return true; }
  bool integer(bool, bool, std::uint64_t) { return true; }
  bool null(bool) { return true; }

 private:
  bool is_at(std::string_view name) const { return depth_ == 1 && key_ == name; }

  std::string_view key_;
  std::size_t depth_ = 0;
};

}  // namespace

MarkerBody MarkerBody::read(base::ByteSpan payload) {
  MarkerHandler handler;
  bool valid = true;
  return DagCborWalk(payload, handler).run(valid) ? MarkerBody() : handler.body;
}

}  // namespace varve::jss
