// SPDX-License-Identifier: MIT OR Apache-2.0
// The one reader of JSON input. It splits text into documents and leaves parsing to the caller:
//
// - JSON Lines, with LF or CR LF and blank lines;
// - documents that span several lines, one after the other;
// - the elements of a top-level array.
//
// Only the current document is held in memory.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "verbs/lines/text_input.hpp"

namespace varve::cli {

// Where a document starts.
struct InputPlace {
  std::uint64_t line = 1;
  std::uint64_t element = 0;  // from 1 within an array; 0 outside one

  // "line 3", or "line 1, array element 7".
  std::string text() const;
};

class JsonInput {
 public:
  // `path` and `standard_input` as for TextInput. A document longer than `max_bytes` is
  // ErrorCode::limit with reason "line_length", as soon as that much of it was read.
  JsonInput(std::string path, int standard_input, std::uint64_t max_bytes);

  // The next document, with its line breaks replaced by spaces. Malformed JSON is returned too, cut
  // where it cannot continue, for the caller's parser to refuse.
  Result<InputEvent> next(Deadline deadline);
  // Once a line was a complete object, every later line is one document, however it begins. Before
  // that, a cut line is not taken for the start of an array, nor joined with the objects after it.
  // An array that is not closed is then an error with the reason "encoding", like a cut gzip file.
  void expect_cut_lines() { expects_cut_lines_ = true; }
  // Every line is one document, whatever it contains, with all its bytes but the line feed. Empty
  // lines at the end of the input are skipped. Call it before the first next().
  void take_plain_lines();
  // Of the document returned last; after an error, of the one that was being read.
  const InputPlace& place() const { return place_; }
  const std::string& name() const { return input_.name(); }
  std::uint64_t bytes_read() const { return input_.bytes_read(); }

 private:
  std::string_view unread() const { return {buffer_.data() + begin_, buffer_.size() - begin_}; }
  bool find_start();
  bool find_line_start();
  std::optional<std::size_t> find_end();
  std::optional<std::size_t> find_closing_bracket();
  std::size_t without_swallowed_lines(std::size_t length) const;
  std::string_view take(std::size_t length);
  void append(std::string_view text);

  TextInput input_;
  std::uint64_t max_bytes_;
  std::vector<char> buffer_;
  std::size_t begin_ = 0;  // of the current document in buffer_
  InputPlace place_;
  std::uint64_t line_ = 1;      // at begin_
  std::uint64_t elements_ = 0;  // returned from the current array, or as plain lines
  bool in_array_ = false;
  bool seen_json_line_ = false;
  bool expects_cut_lines_ = false;
  bool takes_plain_lines_ = false;
  bool ended_ = false;

  // Progress within the current document.
  struct Scan {
    std::size_t offset = 0;
    bool by_brackets = false;  // else it ends with its line
    bool in_string = false;
    char previous = ':';  // the last character outside strings that is not white space
    std::string open;     // brackets
  };
  Scan scan_;
  bool started_ = false;  // a document starts at begin_
};

// The only document of an input, or "" if it has none. `what` names it in errors: "the request".
Result<std::string> read_json_document(const std::string& path, int standard_input,
                                       std::uint64_t max_bytes, std::string_view what);

}  // namespace varve::cli
