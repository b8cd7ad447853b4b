// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/dag_cbor.hpp"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "base/escaped_text.hpp"
#include "jss/payload/dag_cbor_walk.hpp"
#include "jss/payload/marker_body.hpp"

namespace varve::jss {

namespace {

// Writes JSON into the spare capacity of a string, which grows by doubling. Its Out is the place
// behind what is written.
template <bool Reversible>
class JsonHandler {
 public:
  using Out = char*;
  static constexpr bool k_for_json = Reversible;
  bool beyond_int64 = false;  // noted only if the JSON need not be reversible

  explicit JsonHandler(std::string& out) : out_(out), size_before_(out.size()) {
    open(out_.capacity());
  }

  char* start() { return out_.data() + size_before_; }
  // Cuts the string to what was written.
  void finish(const char* to) { out_.resize(static_cast<std::size_t>(to - out_.data())); }
  void give_up() { out_.resize(size_before_); }

  char* begin(char* to, bool is_map) { return put(to, is_map ? '{' : '['); }
  char* end(char* to, bool is_map) { return put(to, is_map ? '}' : ']'); }
  char* element(char* to, bool first) { return first ? to : put(to, ','); }
  char* key(char* to, std::string_view text, bool first) {
    to = this->text(element(to, first), text);
    return to == nullptr ? to : put(to, ':');
  }
  char* text(char* to, std::string_view text) {
    // Most text is short and its own JSON: no call, no register saved.
    if (text.size() <= k_piece_bytes && left(to) >= text.size() + 2) [[likely]] {
      *to = '"';
      if (base::detail::copy_plain(to + 1, text)) [[likely]] {
        to[text.size() + 1] = '"';
        return to + text.size() + 2;
      }
    }
    return text_in_pieces(to, text);
  }
  char* bytes(char* to, base::ByteSpan bytes) {
    to = literal(to, "{\"$bytes\":\"");
    return literal(base::write_base64(room(to, base::base64_size(bytes.size())), bytes), "\"}");
  }
  char* link(char* to, base::ByteSpan cid) {
    to = literal(to, "{\"$link\":\"b");
    return literal(base::write_base32(room(to, base::base32_size(cid.size())), cid), "\"}");
  }
  char* integer(char* to, bool negative, std::uint64_t magnitude) {
    constexpr std::size_t k_max_number_chars = 21;
    if constexpr (!Reversible) {
      beyond_int64 = beyond_int64 || !std::in_range<std::int64_t>(magnitude);
    }
    if (negative && magnitude == std::numeric_limits<std::uint64_t>::max()) {
      return literal(to, "-18446744073709551616");
    }
    to = room(to, k_max_number_chars);
    if (negative) {
      *to++ = '-';
      ++magnitude;
    }
    return std::to_chars(to, to + k_max_number_chars - 1, magnitude).ptr;
  }
  char* boolean(char* to, bool value) { return literal(to, value ? "true" : "false"); }
  char* null(char* to) { return literal(to, "null"); }

 private:
  // Room for the worst case of a whole long text would be six times its size.
  static constexpr std::size_t k_piece_bytes = 4096;

  [[gnu::noinline]] char* text_in_pieces(char* to, std::string_view text) {
    if (!base::is_utf8(text)) {
      return nullptr;
    }
    to = put(to, '"');
    while (!text.empty()) {
      const std::string_view piece = text.substr(0, k_piece_bytes);
      to = room(to, base::k_max_escaped_bytes * piece.size() + base::k_copy_slack_bytes);
      to = base::write_escaped(to, piece, true);
      text.remove_prefix(piece.size());
    }
    return put(to, '"');
  }

  // Takes the whole capacity without clearing it.
  void open(std::size_t bytes) {
    out_.resize_and_overwrite(bytes, [](char*, std::size_t size) { return size; });
    end_ = out_.data() + out_.size();
  }
  std::size_t left(const char* to) const { return static_cast<std::size_t>(end_ - to); }
  // A place where `bytes` bytes can be written, behind what is there up to `to`.
  char* room(char* to, std::size_t bytes) { return left(to) >= bytes ? to : grow(to, bytes); }
  [[gnu::noinline]] char* grow(char* to, std::size_t bytes) {
    const auto used = static_cast<std::size_t>(to - out_.data());
    open(std::max(2 * out_.capacity(), used + bytes));
    return out_.data() + used;
  }
  char* put(char* to, char c) {
    to = room(to, 1);
    *to = c;
    return to + 1;
  }
  char* literal(char* to, std::string_view text) {
    to = room(to, text.size());
    base::copy_bytes(to, text.data(), text.size());
    return to + text.size();
  }

  std::string& out_;
  std::size_t size_before_;
  char* end_ = nullptr;
};

// Makes nothing; its Out only says that all is well.
struct CheckHandler {
  using Out = bool;
  static constexpr bool k_for_json = true;

  bool begin(bool, bool) { return true; }
  bool end(bool, bool) { return true; }
  bool element(bool, bool) { return true; }
  bool key(bool, std::string_view text, bool) { return base::is_utf8(text); }
  bool text(bool, std::string_view text) { return base::is_utf8(text); }
  bool bytes(bool, base::ByteSpan) { return true; }
  bool link(bool, base::ByteSpan) { return true; }
  bool integer(bool, bool, std::uint64_t) { return true; }
  bool boolean(bool, bool) { return true; }
  bool null(bool) { return true; }
};

template <bool Reversible>
std::optional<Fault> append_json(std::string& out, base::ByteSpan payload) {
  JsonHandler<Reversible> handler(out);
  char* to = handler.start();
  auto fault = DagCborWalk(payload, handler).run(to);
  if (!fault && handler.beyond_int64) {
    fault = Fault{k_cbor_integer, 0, {}, {}};
  }
  if (fault) {
    handler.give_up();
  } else {
    handler.finish(to);
  }
  return fault;
}

}  // namespace

std::optional<Fault> append_dag_cbor_json(std::string& out, base::ByteSpan payload) {
  return append_json<true>(out, payload);
}

std::optional<Fault> append_dag_cbor_for_clients(std::string& out, base::ByteSpan payload) {
  return append_json<false>(out, payload);
}

std::optional<Fault> check_dag_cbor(base::ByteSpan payload) {
  CheckHandler handler;
  bool fine = true;
  return DagCborWalk(payload, handler).run(fine);
}

bool is_account_deletion(base::ByteSpan payload) { return MarkerBody::read(payload).is_deleted(); }

}  // namespace varve::jss
