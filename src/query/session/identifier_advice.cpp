// SPDX-License-Identifier: MIT OR Apache-2.0
#include "query/session/identifier_advice.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/format.hpp"
#include "model/index_hints.hpp"
#include "query/session/compared_texts.hpp"

namespace varve::query {

namespace {

constexpr std::string_view k_at_scheme = "at://";
constexpr std::string_view k_handle_help = "see docs/guide/query.md#handles";

// The pages below an account's profile in Bluesky's app, and the collections that they show.
constexpr std::array<std::pair<std::string_view, std::string_view>, 3> k_record_pages{{
    {"post", "app.bsky.feed.post"},
    {"feed", "app.bsky.feed.generator"},
    {"lists", "app.bsky.graph.list"},
}};

// What a text names.
struct Named {
  enum class Form : std::uint8_t { account, uri, link };

  Form form = Form::account;
  std::string account = {};  // a DID or a handle; empty if a link does not show it
  std::string record = {};   // "COLLECTION/RKEY"; empty if it names none
};

bool is_handle(std::string_view text) {
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-';
  };
  return text.contains('.') && std::ranges::all_of(text, is_allowed);
}

// Removes the first part of a path, and returns it.
std::string_view take_part(std::string_view& path) {
  const std::string_view part = path.substr(0, path.find('/'));
  path.remove_prefix(std::min(path.size(), part.size() + 1));
  return part;
}

// `path` follows the host. Other clients have the same paths as Bluesky's.
Named named_by_link(std::string_view path) {
  Named named{Named::Form::link};
  path = path.substr(0, path.find_first_of("?#"));
  if (take_part(path) != "profile") {
    return named;
  }
  named.account = take_part(path);
  constexpr std::string_view k_escaped_colon = "%3A";
  for (std::size_t at = 0; (at = named.account.find(k_escaped_colon, at)) != std::string::npos;) {
    // Any colon after the method's belongs to the DID as it is written.
    if (std::ranges::count(named.account, ':') >= 2) {
      break;
    }
    named.account.replace(at, k_escaped_colon.size(), ":");
  }
  const std::string_view page = take_part(path);
  for (const auto& [name, collection] : k_record_pages) {
    if (page == name && !path.empty()) {
      named.record = base::format("{}/{}", collection, take_part(path));
    }
  }
  return named;
}

// A text that was pasted or read from a file may have white space around it.
std::string_view without_padding(std::string_view text) {
  constexpr std::string_view k_white_space = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(k_white_space), text.size()));
  return text.substr(0, text.find_last_not_of(k_white_space) + 1);
}

// nullopt if the text is no identifier that people use.
std::optional<Named> named_by(std::string_view text) {
  text = without_padding(text);
  if (text.starts_with(k_at_scheme)) {
    text.remove_prefix(k_at_scheme.size());
    const std::string account(take_part(text));
    return Named{Named::Form::uri, account, std::string(text)};
  }
  if (text.starts_with("https://") || text.starts_with("http://")) {
    text.remove_prefix(text.find("//") + 2);
    take_part(text);
    return named_by_link(text);
  }
  if (text.starts_with("did:") || text.starts_with('@') || is_handle(text)) {
    return Named{Named::Form::account, std::string(text.substr(text.starts_with('@') ? 1 : 0))};
  }
  if (is_handle(take_part(text)) && text.starts_with("profile/")) {  // a link without its scheme
    return named_by_link(text);
  }
  return std::nullopt;
}

std::string_view description_of(const Named& named) {
  if (named.form == Named::Form::account) {
    return named.account.starts_with("did:") ? "is an account's DID" : "looks like a handle";
  }
  return named.form == Named::Form::link ? "is a link" : "is a URI";
}

// Both return "" if the text may be right.
std::string doubt_of_did(const std::string& text, const Named& named) {
  const bool has_did = named.account.starts_with("did:");
  if (has_did && named.account == text) {
    return "";
  }
  return base::format(
      "'{}' {} not a DID; {}", text,
      named.form == Named::Form::account && has_did ? "has extra characters, so it is"
                                                    : std::string(description_of(named)) + ",",
      has_did ? base::format("write '{}'", named.account) : std::string(k_handle_help));
}

std::string doubt_of_uri(const std::string& text, const Named& named) {
  const bool has_did = named.account.starts_with("did:");
  if (named.form == Named::Form::uri && !is_handle(named.account)) {
    const std::string_view uri = without_padding(text);
    return uri == text ? ""
                       : base::format("'{}' has extra characters, so it is not a URI; write '{}'",
                                      text, uri);
  }
  const std::string fault = named.form == Named::Form::uri
                                ? base::format("'{}' has a handle in place of a DID", text)
                                : base::format("'{}' {}, not a URI", text, description_of(named));
  if (named.record.empty()) {
    return fault + "; a record's URI is 'at://DID/COLLECTION/RKEY'";
  }
  if (has_did) {
    return base::format("{}; write 'at://{}/{}'", fault, named.account, named.record);
  }
  return base::format("{}; write 'at://DID/{}' with the DID of {}; {}", fault, named.record,
                      named.account, k_handle_help);
}

// A lexicon's column may have such a name and yet hold the addresses of web pages.
bool has_only_at_uris(std::string_view column) {
  return column == "uri" || column == "reply_root_uri" || model::is_reference_column(column);
}

// `may_be_own`: the statement also has a column of its own with this name.
std::string doubt_of_identifier(const std::string& column, const std::string& text,
                                bool may_be_own) {
  const auto named = named_by(text);
  // A pattern such as 'https://%' looks for malformed values on purpose.
  if (!named || (text.ends_with('%') && !is_handle(named->account))) {
    return "";
  }
  if (!column.ends_with("uri")) {
    return doubt_of_did(text, *named);
  }
  const bool is_certain = has_only_at_uris(column) && !may_be_own;
  return is_certain || !named->record.empty() ? doubt_of_uri(text, *named) : "";
}

// Whether the name at that place is qualified by a file or a table of constants.
bool is_of_own_table(const SqlTokens& tokens, std::size_t at, const ConstantColumns& constants) {
  if (!tokens.before(at).is({"."})) {
    return false;
  }
  const std::string& table = tokens.before(at, 2).value;
  for (std::size_t i = 0; i < tokens.size(); ++i) {
    const SqlToken& aliased = tokens.before(i, tokens.before(i).is({"as"}) ? 2 : 1);
    if (tokens[i].is_name() && tokens[i].value == table && aliased.kind == SqlToken::Kind::text) {
      return true;
    }
  }
  return constants.has(table);
}

// The texts that the statement also compares with a handle, as in `did = :x or handle = :x`.
std::set<std::string> texts_meant_as_handles(const SqlTokens& tokens,
                                             const ConstantColumns& constants) {
  std::set<std::string> texts;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    if (tokens[at].is({"handle"})) {
      std::ranges::move(texts_matched_with(tokens, at, constants),
                        std::inserter(texts, texts.end()));
    }
  }
  return texts;
}

bool is_identifier_column(const std::string& name, const std::vector<const TableShape*>& tables) {
  const auto is_archive = [](const TableShape* table) { return table->schema->find("did") >= 0; };
  const auto has_column = [&](const TableShape* table) { return table->schema->find(name) >= 0; };
  // The view `records` computes its `uri`.
  return (name == "uri" && std::ranges::any_of(tables, is_archive)) ||
         ((name == "did" || name == "mentions" || name.ends_with("_did") ||
           name.ends_with("_uri")) &&
          std::ranges::any_of(tables, has_column));
}

}  // namespace

std::vector<std::string> mistaken_identifiers(std::string_view statement, SqlEngine engine,
                                              const std::vector<const TableShape*>& tables) {
  const SqlTokens tokens(statement, engine);
  const std::set<std::string> aliases = aliases_in(tokens);
  const ConstantColumns constants(tokens);
  const std::map<std::string, std::string> renamed = renamed_columns(tokens);
  const std::set<std::string> handles = texts_meant_as_handles(tokens, constants);
  std::set<std::string> doubts;
  for (std::size_t at = 0; at < tokens.size(); ++at) {
    const std::string& name = tokens[at].value;
    const bool is_qualified = tokens.before(at).is({"."});
    const bool is_renamed =
        renamed.contains(name) && !(is_qualified && is_identifier_column(name, tables));
    const std::string& column = is_renamed ? renamed.at(name) : name;
    // A computed value hides the column of its name, but a list of constants is joined to it.
    const bool is_hidden =
        !is_renamed && !is_qualified && aliases.contains(name) && !constants.has(name);
    if (!tokens[at].is_name() || is_hidden || !is_identifier_column(column, tables) ||
        is_of_own_table(tokens, at, constants)) {
      continue;
    }
    for (const std::string& text : texts_matched_with(tokens, at, constants)) {
      std::string doubt = doubt_of_identifier(column, text, !is_qualified && constants.has(name));
      if (!doubt.empty() && !handles.contains(text)) {
        doubts.insert(std::move(doubt));
        break;  // one warning is enough for a list
      }
    }
  }
  return {doubts.begin(), doubts.end()};
}

}  // namespace varve::query
