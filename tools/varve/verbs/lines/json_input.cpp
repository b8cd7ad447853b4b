// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/lines/json_input.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "terminal/numbers.hpp"

namespace varve::cli {

namespace {

constexpr std::string_view k_json_space = " \t\r\n";
constexpr std::string_view k_byte_order_mark = "\xef\xbb\xbf";
// Deeper than any parser accepts; it bounds the stack of brackets.
constexpr std::size_t k_max_open_brackets = std::size_t{1} << 16;
// It bounds the buffer while an input sends nothing but line feeds.
constexpr std::size_t k_max_final_empty_lines = std::size_t{1} << 16;

// Parsing takes about eight times a document's length, so a longer one cannot succeed.
std::uint64_t longest_parsable_bytes() {
  rlimit address_space{};
  return ::getrlimit(RLIMIT_AS, &address_space) == 0 ? address_space.rlim_cur / 8 : UINT64_MAX;
}

}  // namespace

std::string InputPlace::text() const {
  return element == 0 ? base::format("line {}", line)
                      : base::format("line {}, array element {}", line, element);
}

JsonInput::JsonInput(std::string path, int standard_input, std::uint64_t max_bytes)
    : input_(std::move(path), standard_input),
      max_bytes_(std::min(max_bytes, longest_parsable_bytes())) {}

void JsonInput::take_plain_lines() {
  takes_plain_lines_ = true;
  input_.keep_encoding();
}

bool JsonInput::find_line_start() {
  // The last document ended before its line feed.
  if (elements_ == line_ && unread().starts_with('\n')) {
    ++begin_;
    ++line_;
  }
  scan_ = {};
  place_ = {line_, 0};
  // Empty lines are documents only if something follows them.
  return unread().find_first_not_of('\n') != std::string_view::npos ||
         unread().size() > k_max_final_empty_lines;
}

// Skips what separates documents. Concatenated files have byte order marks there too.
bool JsonInput::find_start() {
  if (takes_plain_lines_) {
    return find_line_start();
  }
  bool found = false;
  while (!found && begin_ < buffer_.size()) {
    const char next = buffer_[begin_];
    bool is_bracket = next == (in_array_ ? ']' : '[') && !(expects_cut_lines_ && seen_json_line_);
    if (is_bracket && expects_cut_lines_ && !in_array_) {
      const std::size_t element = unread().find_first_not_of(k_json_space, 1);
      if (element == std::string_view::npos && !ended_ && unread().size() <= max_bytes_) {
        break;
      }
      is_bracket =
          element != std::string_view::npos && std::string_view("{]").contains(unread()[element]);
    }
    if (is_bracket) {
      in_array_ = !in_array_;
      elements_ = 0;
      ++begin_;
    } else if (k_json_space.contains(next) || (in_array_ && next == ',')) {
      line_ += next == '\n' ? 1U : 0U;
      ++begin_;
    } else if (unread().starts_with(k_byte_order_mark)) {
      begin_ += k_byte_order_mark.size();
    } else if (!ended_ && k_byte_order_mark.starts_with(unread())) {
      break;
    } else {
      found = true;
      scan_ = {};
      scan_.by_brackets = in_array_ && next == '{';
    }
  }
  place_ = {line_, in_array_ ? elements_ + 1 : 0};
  return found;
}

// The length of the current document, once all of it is in the buffer.
std::optional<std::size_t> JsonInput::find_end() {
  Scan& scan = scan_;
  if (scan.by_brackets) {
    return find_closing_bracket();
  }
  const std::string_view text = unread();
  const std::size_t feed = text.find('\n', scan.offset);
  if (feed == std::string_view::npos) {
    scan.offset = text.size();
    return std::nullopt;
  }
  if (takes_plain_lines_) {
    return feed;
  }
  const std::size_t last = text.find_last_not_of(k_json_space, feed);
  // Within JSON Lines an incomplete line is refused at once, without waiting for the next one.
  if (text.front() != '{' || (seen_json_line_ && (last != 0 || expects_cut_lines_))) {
    return feed;
  }
  scan.offset = 0;
  scan.by_brackets = true;
  const auto end = find_closing_bracket();
  if (end && *end <= feed) {
    seen_json_line_ = true;
    return feed;
  }
  return end;
}

std::optional<std::size_t> JsonInput::find_closing_bracket() {
  Scan& scan = scan_;
  const std::string_view text = unread();
  for (; scan.offset < text.size(); ++scan.offset) {
    const char next = text[scan.offset];
    if (scan.in_string) {
      if (next == '\n') {
        return scan.offset;
      }
      scan.in_string = next != '"';
      scan.offset += next == '\\' ? 1U : 0U;
      continue;
    }
    if (next == '{' || next == '[') {
      const bool in_list = scan.open.ends_with('[') && scan.previous == ',';
      if (!(in_list || scan.previous == ':' || scan.previous == '[') ||
          scan.open.size() == k_max_open_brackets) {
        return scan.offset;
      }
      scan.open += next;
    } else if (next == '}' || next == ']') {
      scan.open.pop_back();
      if (scan.open.empty()) {
        return scan.offset + 1;
      }
    }
    scan.in_string = next == '"';
    scan.previous = k_json_space.contains(next) ? scan.previous : next;
  }
  return std::nullopt;
}

// A line that was cut where a value is due takes the next line for that value.
std::size_t JsonInput::without_swallowed_lines(std::size_t length) const {
  const std::string_view document = unread().substr(0, length);
  const std::size_t feed = document.find('\n');
  const bool was_cut = expects_cut_lines_ && scan_.by_brackets && !scan_.open.empty();
  return was_cut && feed != std::string_view::npos && document.substr(feed).starts_with("\n{")
             ? feed
             : length;
}

std::string_view JsonInput::take(std::size_t length) {
  const std::span<char> document(buffer_.data() + begin_, length);
  if (scan_.by_brackets) {
    // A string never spans lines, unless a backslash hid the line break; that stays malformed.
    line_ += static_cast<std::uint64_t>(std::ranges::count(document, '\n'));
    std::ranges::replace(document, '\n', ' ');
  }
  begin_ += length;
  ++elements_;
  started_ = false;
  return {document.data(), document.size()};
}

void JsonInput::append(std::string_view text) {
  buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(begin_));
  begin_ = 0;
  if (const std::size_t needed = buffer_.size() + text.size(); needed > buffer_.capacity()) {
    // Near the limit, grow to it in one step and no further.
    buffer_.reserve(needed > max_bytes_ / 4 ? std::max<std::size_t>(needed, max_bytes_ + (1U << 20))
                                            : 2 * needed);
  }
  buffer_.insert(buffer_.end(), text.begin(), text.end());
}

Result<InputEvent> JsonInput::next(Deadline deadline) {
  for (;;) {
    started_ = started_ || find_start();
    if (started_) {
      const auto end = find_end();
      const std::size_t length = end.value_or(unread().size());
      if (length > max_bytes_) {
        const std::string what =
            "longer than the limit of " + terminal::counted(max_bytes_, "byte");
        return max_bytes_ == longest_parsable_bytes()
                   ? fail(ErrorCode::limit, "address_space", what + "; `ulimit -v` raises it",
                          name())
                   : fail(ErrorCode::limit, reasons::k_line_length, what, name());
      }
      if (end || ended_) {
        return InputEvent{InputStatus::data, take(without_swallowed_lines(length))};
      }
    } else if (ended_ && in_array_) {
      return fail(ErrorCode::invalid_argument, expects_cut_lines_ ? "encoding" : "line",
                  "the input ends before the closing ']' of its array", name());
    } else if (ended_) {
      return InputEvent{InputStatus::end, {}};
    }
    VARVE_ASSIGN(const InputEvent piece, input_.read(deadline));
    if (piece.status == InputStatus::waiting) {
      return piece;
    }
    ended_ = piece.status == InputStatus::end;
    append(piece.text);
  }
}

Result<std::string> read_json_document(const std::string& path, int standard_input,
                                       std::uint64_t max_bytes, std::string_view what) {
  JsonInput input(path, standard_input, max_bytes);
  std::string document;
  for (;;) {
    auto event = input.next(Deadline::max());
    if (!event) {
      if (event.error().code == ErrorCode::limit) {
        event.error().message = base::format("{} is {}", what, event.error().message);
      }
      return std::unexpected(std::move(event).error());
    }
    if (event->status == InputStatus::end) {
      return document;
    }
    if (event->status == InputStatus::data) {
      if (!document.empty()) {
        return fail(ErrorCode::invalid_argument, "line",
                    base::format("{}: {} must be a single JSON object", input.place().text(), what),
                    input.name());
      }
      document = event->text;
    }
  }
}

}  // namespace varve::cli
