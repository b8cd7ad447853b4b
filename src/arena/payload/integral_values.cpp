// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/payload/integral_values.hpp"

#include <algorithm>

#include "arena/codec/json_text.hpp"
#include "base/integral_number.hpp"

namespace varve::arena {

namespace {

// The keys on the way to each integer; arrays add nothing. A final "/" stands for any keys below.
constexpr std::string_view k_integer_paths[] = {
    "/Vector/vector/dim",
    "/Vector/vector/indices",
    "/Atom/vector/dim",
    "/Atom/vector/indices",
    "/Composite/vector/dim",
    "/Composite/vector/indices",
    "/Document/chunks/start_byte",
    "/Document/chunks/end_byte",
    "/Document/chunks/word_count",
    "/Document/chunks/vector/dim",
    "/Document/chunks/vector/indices",
    "/Document/chunks/terms/",
    "/EncodeDocument/fingerprint",
    "/EncodeDocument/vectors/dim",
    "/EncodeDocument/vectors/indices",
    "/AuditPending/timestampMs",
    "/AuditPending/idHash",
    "/AuditPending/signature",
    "/AuditPending/effectId",
    "/AuditAcknowledged/id",
    "/Bookmark",
};

class IntegerRewriter {
 public:
  IntegerRewriter(std::string& out, std::string_view json) : out_(out), reader_(json) {}

  void run() {
    value();
    append_compact(out_, reader_.text().substr(copied_));
  }

 private:
  bool value() {
    if (reader_.peek() == '[') {
      return reader_.array([&] { return value(); });
    }
    if (reader_.peek() == '{') {
      const std::size_t parent = path_.size();
      return reader_.object([&](std::string_view key) {
        path_.append("/").append(unescape(key, scratch_));
        const bool valid = value();
        path_.resize(parent);
        return valid;
      });
    }
    std::string_view token;
    const bool valid = reader_.value(token);
    if (valid && !token.starts_with('"') && token.find_first_of(".eE") != std::string_view::npos) {
      rewrite(token);
    }
    return valid;
  }

  void rewrite(std::string_view token) {
    const bool is_integer = std::ranges::any_of(k_integer_paths, [&](std::string_view path) {
      return path.ends_with('/') ? path_.starts_with(path) : path_ == path;
    });
    if (const auto digits = is_integer ? base::integral_digits(token) : std::nullopt) {
      const std::size_t begin = reader_.position() - token.size();
      append_compact(out_, reader_.text().substr(copied_, begin - copied_));
      out_ += *digits;
      copied_ = reader_.position();
    }
  }

  std::string& out_;
  JsonReader reader_;
  std::size_t copied_ = 0;
  std::string path_;
  std::string scratch_;
};

// Whether a digit is followed by a fraction or an exponent anywhere, also inside a string.
bool may_have_fraction(std::string_view json) {
  return std::ranges::adjacent_find(json, [](char digit, char next) {
           return (next == '.' || next == 'e' || next == 'E') && digit >= '0' && digit <= '9';
         }) != json.end();
}

}  // namespace

void append_with_plain_integers(std::string& out, std::string_view mutations) {
  if (may_have_fraction(mutations)) {
    IntegerRewriter(out, mutations).run();
  } else {
    append_compact(out, mutations);
  }
}

}  // namespace varve::arena
