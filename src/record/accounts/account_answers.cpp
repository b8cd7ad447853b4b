// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/account_answers.hpp"

#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "base/cursor.hpp"
#include "base/format.hpp"
#include "base/json/json_parsed.hpp"
#include "base/reasons.hpp"
#include "base/words.hpp"
#include "jss/payload/cbor_item.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/json_strings.hpp"
#include "jss/payload/marker_body.hpp"
#include "jss/payload/stream_line.hpp"
#include "jss/read/note_json.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_max_revision_chars = 15;  // all that a Revision holds
constexpr std::size_t k_max_status_chars = 32;
constexpr std::size_t k_max_cursor_bytes = 4096;
constexpr std::size_t k_max_page_records = 10'000;  // a hundred times what is requested
constexpr std::size_t k_max_described_collections = 10'000;
// A server may hide all records of a page.
constexpr unsigned k_max_empty_pages = 100;

using PageValue = simdjson::ondemand::value;

std::unexpected<Error> malformed_page() { return wrong_answer("the list of records is malformed"); }

std::unexpected<Error> foreign_document() {
  return wrong_answer("the answer is not the account's DID document");
}

bool is_revision(std::string_view text) {
  return !text.empty() && text.size() <= k_max_revision_chars && is_visible_ascii(text);
}

bool read_page_text(PageValue value, std::string_view& out) {
  return value.get_string().get(out) == simdjson::SUCCESS;
}

// The stream's parser does the work, so a listed record and a live one get the same bytes.
base::Bytes encode_listed(jss::StreamLineParser& parser, std::string_view json,
                          std::string_view cid) {
  const std::string line =
      base::format(R"({{"time_us":1,"did":"did:x:x","kind":"commit","commit":{{"rev":"x",)"
                   R"("operation":"create","collection":"x","rkey":"x","record":{},"cid":"{}"}}}})",
                   json, cid);
  if (json.empty() || !parser.recognizes(line)) {
    return {};
  }
  const std::optional<jss::Event> row = parser.take().value_or(std::nullopt);
  return row ? base::Bytes(row->payload.begin(), row->payload.end()) : base::Bytes();
}

Result<ListedRecord> parse_listed_record(simdjson::ondemand::object members,
                                         std::string_view uri_prefix,
                                         jss::StreamLineParser& parser) {
  std::string_view uri;
  std::string_view cid;
  std::string_view json;
  for (auto member : members) {
    std::string_view key;
    PageValue value;
    if (!jss::take_member(member, key, value) || (key == "uri" && !read_page_text(value, uri)) ||
        (key == "cid" && !read_page_text(value, cid))) {
      return malformed_page();
    }
    if (key == "value" && simdjson::to_json_string(value).get(json) != simdjson::SUCCESS) {
      return malformed_page();
    }
  }
  if (!uri.starts_with(uri_prefix)) {
    return wrong_answer("the server lists a record of another account or collection");
  }
  const std::string_view rkey = uri.substr(uri_prefix.size());
  if (rkey.empty() || rkey.contains('/') || !jss::parse_cid(cid)) {
    return malformed_page();
  }
  return ListedRecord{std::string(rkey), std::string(cid), encode_listed(parser, json, cid)};
}

Result<std::vector<ListedRecord>> parse_listed_records(PageValue list,
                                                       std::string_view uri_prefix) {
  simdjson::ondemand::array items;
  if (list.get_array().get(items) != simdjson::SUCCESS) {
    return malformed_page();
  }
  jss::StreamLineParser parser(jss::StreamLineParser::UnknownKeys::refuse, jss::OddValues::store);
  std::vector<ListedRecord> records;
  for (auto item : items) {
    simdjson::ondemand::object members;
    if (records.size() == k_max_page_records ||
        item.get_object().get(members) != simdjson::SUCCESS) {
      return malformed_page();
    }
    VARVE_ASSIGN(ListedRecord record, parse_listed_record(members, uri_prefix, parser));
    records.push_back(std::move(record));
  }
  return records;
}

}  // namespace

std::unexpected<Error> wrong_answer(std::string message) {
  return fail(ErrorCode::io, reasons::k_remote_answer, std::move(message));
}

std::string error_name_of(const RemoteAnswer& answer) {
  jss::NoteJson reader;
  const auto json = answer.status / 100 == 4 ? reader.parse(answer.body) : std::nullopt;
  return json ? (*json)["error"].text() : std::string();
}

bool is_plain_not_found(const RemoteAnswer& answer) {
  const std::size_t first = answer.body.find_first_not_of(" \t\r\n");
  return answer.status == 404 && (first == std::string::npos || answer.body[first] != '<') &&
         !base::lists_word("XRPCNotSupported MethodNotImplemented", error_name_of(answer));
}

bool is_absent_record(const RemoteAnswer& answer) {
  return error_name_of(answer) == "RecordNotFound" || is_plain_not_found(answer);
}

Result<void> check_did_document(std::string_view body, std::string_view did) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  if (!json || (*json)["id"].text() != did) {
    return foreign_document();
  }
  return {};
}

Result<RemoteAddress> parse_did_document(std::string_view body, std::string_view did,
                                         const DidService& wanted) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  if (!json || (*json)["id"].text() != did) {
    return foreign_document();
  }
  for (const jss::NoteValue& service : (*json)["service"].items()) {
    const std::string id = service["id"].text();
    if ((id != wanted.id && id != std::string(did).append(wanted.id)) ||
        service["type"].text() != wanted.type) {
      continue;
    }
    auto address = RemoteAddress::parse(service["serviceEndpoint"].text());
    // With a path, a stranger could choose what is requested from a trusted host.
    if (!address || !address->base_path.empty() || !address->segment.empty()) {
      return wrong_answer("the DID document names an invalid address");
    }
    return address;
  }
  return wrong_answer("the DID document names no server");
}

Result<RepoStatus> parse_repo_status(std::string_view body, std::string_view did) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  const auto active = json ? (*json)["active"].as<bool>() : std::nullopt;
  if (!json || !active || (*json)["did"].text() != did) {
    return wrong_answer("the answer is not the account's status");
  }
  RepoStatus found;
  if (std::string rev = (*json)["rev"].text(); is_revision(rev)) {
    found.rev = std::move(rev);
  }
  const std::string status = (*json)["status"].text();
  const jss::MarkerBody event{active, status, {}, {}};
  if (event.is_hidden() || event.is_deleted()) {
    const bool is_word = !status.empty() && status.size() <= k_max_status_chars &&
                         status.find_first_not_of("abcdefghijklmnopqrstuvwxyz-") == status.npos;
    found.hiding = is_word ? status : "inactive";
  }
  return found;
}

Result<std::string> parse_latest_commit(std::string_view body) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  std::string rev = json ? (*json)["rev"].text() : std::string();
  if (!is_revision(rev)) {
    return wrong_answer("the server states no valid revision");
  }
  return rev;
}

Result<std::vector<std::string>> parse_repo_description(std::string_view body) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  if (!json || !(*json)["collections"].is_array()) {
    return wrong_answer("the server does not list the account's collections");
  }
  std::vector<std::string> collections;
  for (const jss::NoteValue& one : (*json)["collections"].items()) {
    if (collections.size() == k_max_described_collections) {
      return wrong_answer(
          base::format("the account has more than {} collections", k_max_described_collections));
    }
    collections.push_back(one.text());
  }
  return collections;
}

Result<AccountPage> parse_account_page(std::string_view body) {
  jss::NoteJson reader;
  const auto json = reader.parse(body);
  if (!json || !(*json)["repos"].is_array() ||
      ((*json)["cursor"].as<simdjson::dom::element>() && !(*json)["cursor"].is_null() &&
       !(*json)["cursor"].as<std::string_view>())) {
    return wrong_answer("the list of accounts is malformed");
  }
  AccountPage page{{}, (*json)["cursor"].text()};
  for (const jss::NoteValue& one : (*json)["repos"].items()) {
    if (!jss::is_did(page.dids.emplace_back(one["did"].text()))) {
      return wrong_answer("the list of accounts has an invalid DID");
    }
  }
  return page;
}

// It reads on demand, because one odd number or string must not make the whole page invalid.
Result<RecordPage> parse_record_page(std::string_view body, std::string_view did,
                                     std::string_view collection) {
  const std::string padded = std::string(body).append(simdjson::SIMDJSON_PADDING, ' ');
  simdjson::ondemand::parser parser;
  simdjson::ondemand::document document;
  simdjson::ondemand::object members;
  if (base::parsed(parser.iterate(padded.data(), body.size(), padded.size()).get(document)) !=
          simdjson::SUCCESS ||
      document.get_object().get(members) != simdjson::SUCCESS) {
    return malformed_page();
  }
  RecordPage page;
  unsigned lists = 0;
  for (auto member : members) {
    std::string_view key;
    PageValue value;
    if (!jss::take_member(member, key, value)) {
      return malformed_page();
    }
    if (key == "records") {
      ++lists;
      std::string uri_prefix;
      jss::record_uri(did, collection, "", uri_prefix);
      VARVE_ASSIGN(page.records, parse_listed_records(value, uri_prefix));
    } else if (key == "cursor" && !jss::is_null(value)) {
      std::string_view cursor;
      if (!page.cursor.empty() || !read_page_text(value, cursor)) {
        return malformed_page();
      }
      page.cursor = cursor;
    }
  }
  if (lists != 1 || document.current_location().error() != simdjson::OUT_OF_BOUNDS) {
    return malformed_page();
  }
  return page;
}

// The file is a header and then blocks, in any order. Each has a length, and a block begins with
// its CID.
Result<base::ByteSpan> find_record_block(std::string_view body, std::string_view cid) {
  const base::Bytes wanted = jss::parse_cid(cid).value_or(base::Bytes());
  base::ByteCursor file(base::as_bytes(body));
  while (const auto section = file.bytes(file.varint().value_or(UINT64_MAX))) {
    if (section->size() <= wanted.size() ||
        !std::ranges::equal(section->first(wanted.size()), wanted)) {
      continue;
    }
    const base::ByteSpan block = section->subspan(wanted.size());
    std::string computed;
    jss::append_record_cid(computed, block);
    if (computed == cid) {
      return block;
    }
  }
  return wrong_answer("the server does not supply a record that matches its listed CID");
}

bool shows_no_record(std::string_view body) {
  constexpr std::size_t k_cid_bytes = 36;  // of every block in a repository
  base::ByteCursor file(base::as_bytes(body));
  bool has_commit = false;
  for (bool is_header = true; file.remaining() != 0; is_header = false) {
    const auto section = file.bytes(file.varint().value_or(UINT64_MAX));
    if (!section || (!is_header && section->size() <= k_cid_bytes)) {
      return false;
    }
    if (is_header) {
      continue;
    }
    const jss::CborItem block(section->subspan(k_cid_bytes));
    const bool is_commit = block.member("did") && block.member("version");
    if (block.member("$type") || !(is_commit || block.member("e"))) {
      return false;
    }
    has_commit = has_commit || is_commit;
  }
  return has_commit;
}

std::string PageCursor::parameter() const {
  return cursor_.empty() ? std::string() : "&cursor=" + encode_in_query(cursor_);
}

Result<bool> PageCursor::turn(std::string cursor, bool page_was_empty) {
  if (cursor.empty()) {
    *this = {};
    return false;
  }
  if (cursor.size() > k_max_cursor_bytes) {
    return wrong_answer("the server's cursor is too long");
  }
  if (!seen_.insert(base::xxh3_64(base::as_bytes(cursor))).second) {
    return wrong_answer("the server repeats a cursor");
  }
  empty_pages_ = page_was_empty ? empty_pages_ + 1 : 0;
  if (empty_pages_ > k_max_empty_pages) {
    return wrong_answer("the server sends empty pages without end");
  }
  cursor_ = std::move(cursor);
  return true;
}

}  // namespace varve::serve
