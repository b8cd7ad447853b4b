// SPDX-License-Identifier: MIT OR Apache-2.0
// The definitions of a set of lexicons, compiled into a graph. A part that is missing or not
// understood allows any value, because hiding an honest record is worse than showing a bad one.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "jss/lexicon/documents.hpp"
#include "jss/lexicon/string_formats.hpp"

namespace varve::jss {

class NoteValue;

struct Rule {
  enum class Kind : std::uint8_t {
    anything,
    boolean,
    integer,
    string,
    bytes,
    link,
    blob,
    unknown,  // any object
    array,
    object,
    reference,  // only until the graph is linked
    variant,    // a union
  };
  // A property of an object, a type of a union, or the only one: an array's items, or a
  // reference's target.
  struct Part {
    std::string name;
    std::size_t rule = 0;
    bool is_required = false;  // and it has no default
    bool is_nullable = false;
    // Bluesky's library applies the default of a referenced definition only if it is required.
    bool takes_default = false;
    bool is_strong_reference = false;  // whether or not the lexicons define that type
  };
  struct Range {
    std::int64_t least = INT64_MIN;
    std::int64_t most = INT64_MAX;
  };

  Kind kind = Kind::anything;
  Range range = {};  // of an integer, or of a length in bytes or items
  Range graphemes = {};
  const StringFormat* format = nullptr;
  // From `const` and `enum`. Integers and booleans are in decimal.
  std::optional<std::set<std::string, std::less<>>> choices = {};
  std::vector<Part> parts = {};  // by name
  std::size_t required_parts = 0;
  std::optional<std::string> default_value = {};  // written like a choice
  bool is_closed = false;

  const Part* find_part(std::string_view name) const;
};

inline constexpr std::string_view k_strong_reference = "com.atproto.repo.strongRef";

// "org.example.post" for "lex:org.example.post#main".
std::string_view definition_name(std::string_view reference);

// Immutable. Of several documents with one id, the first counts.
class Rules {
 public:
  explicit Rules(const LexiconDocuments& documents);

  struct Definition {
    std::size_t rule = 0;  // of a record, that of its object
    std::string key = {};  // of a record
    std::uint64_t digest = 0;
    std::set<std::string> references = {};
    std::set<std::string> unread = {};  // the constraints that it cannot apply, as ".stars.maximum"
  };
  // Null if it is missing.
  const Definition* find(std::string_view name) const;
  // Null if there is none with this id.
  const LexiconDocument* document(std::string_view id) const;
  // A property of a record type; null if it has no such one.
  const Rule::Part* property(std::string_view type, std::string_view name) const;
  // Never a reference.
  const Rule& rule(std::size_t index) const { return rules_[index]; }
  // What a reference within the document `id` leads to.
  const Rule& target(std::string_view id, std::string_view reference) const;
  // The names of a definition and of all that it depends on, including the missing ones.
  std::set<std::string> closure(const std::string& name) const;
  // One for each such constraint of each definition.
  const std::vector<std::string>& warnings() const { return warnings_; }

 private:
  // `place`: that of the node within its definition, as in Definition::unread.
  std::size_t compile(const NoteValue& node, std::string_view id, const std::string& place,
                      unsigned depth, Definition& owner);
  std::size_t resolve(std::size_t index) const;
  void link();

  std::vector<Rule> rules_{Rule()};  // the first allows anything
  std::map<std::string, Definition, std::less<>> definitions_;
  std::map<std::string, LexiconDocument, std::less<>> documents_;
  std::vector<std::string> warnings_;
};

}  // namespace varve::jss
