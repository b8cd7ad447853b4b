// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/account_listing.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/ensure.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/payload/marker_body.hpp"

namespace varve::serve {

namespace {

// The smaller ones are for large records. A server may repeat one record per page.
constexpr std::array k_page_sizes{100, 10, 2};
// These end the listing of an endless server: about ten million records.
constexpr std::uint64_t k_max_listing_answers = 100'000;
constexpr std::uint64_t k_max_listing_bytes = std::uint64_t{8} << 30;
constexpr std::size_t k_max_row_key_bytes = 255;
// How far the clock of an account's server may be ahead.
constexpr std::int64_t k_max_revision_lead_us = in_us(std::chrono::minutes(10));

constexpr std::array k_inactive_errors{std::pair("RepoDeactivated", "deactivated"),
                                       std::pair("RepoSuspended", "suspended"),
                                       std::pair("RepoTakendown", "taken down")};

// The first TID of that time. Unlike a time, it also bounds the revisions that are no TIDs.
Revision revision_at(std::int64_t time_us) {
  constexpr std::string_view k_digits = "234567abcdefghijklmnopqrstuvwxyz";
  constexpr std::size_t k_tid_chars = 13;
  constexpr unsigned k_clock_id_bits = 10;
  std::uint64_t rest = static_cast<std::uint64_t>(time_us) << k_clock_id_bits;
  std::string text;
  for (; text.size() < k_tid_chars; rest /= k_digits.size()) {
    text.insert(text.begin(), k_digits[rest % k_digits.size()]);
  }
  return revision_of(text);
}

std::unexpected<Error> unresolvable(const char* message) {
  return fail(ErrorCode::unsupported, "did", message);
}

Result<RemoteAddress> host_of_web_did(std::string authority) {
  const bool has_path = authority.contains(':');
  std::ranges::transform(authority, authority.begin(), ascii_lower);
  constexpr std::string_view k_escaped_colon = "%3a";
  if (const std::size_t port = authority.find(k_escaped_colon); port != authority.npos) {
    authority.replace(port, k_escaped_colon.size(), ":");
  }
  if (has_path || !is_host_pattern(authority)) {
    return unresolvable("a did:web must name only a host");
  }
  // The protocol's exception for development. That host must still be trusted.
  const bool is_local = is_this_machine(authority.substr(0, authority.find(':')));
  return RemoteAddress::parse((is_local ? "http://" : "https://") + authority);
}

}  // namespace

void AccountListing::add_recorded(const jss::Event& row) {
  if (jss::is_commit(row.kind) || is_sync(row.kind)) {
    recorded_.rev = std::max(recorded_.rev, revision_of(row.rev));
  }
  if (jss::is_materialization(row.kind)) {
    recorded_.has_records = true;
    recorded_.is_deleted = false;  // a gap may hide its return
    if (!collections->names.contains(row.collection) && collections->includes(row.collection)) {
      recorded_.collections.emplace(row.collection);
    }
  } else if (is_kind(row.kind, jss::Kind::account)) {
    const jss::MarkerBody status = jss::MarkerBody::read(row.payload);
    recorded_.is_deleted = status.is_deleted();
    recorded_.is_hidden = status.is_hidden();
    recorded_.status_us = clamped_time(row.display_time());
  }
}

Result<Inquiry::Question> AccountListing::resolution() const {
  constexpr std::string_view k_web = "did:web:";
  if (did.starts_with(k_web)) {
    VARVE_ASSIGN(RemoteAddress host, host_of_web_did(did.substr(k_web.size())));
    return Question{std::move(host), "/.well-known/did.json"};
  }
  if (!did.starts_with("did:plc:") || did.contains('%')) {
    return unresolvable("only a did:plc or a did:web can be resolved");
  }
  if (options_.plc.empty()) {
    return unresolvable("no directory is known; pass --plc");
  }
  VARVE_ASSIGN(RemoteAddress directory, RemoteAddress::parse(options_.plc));
  return Question{std::move(directory), '/' + did, true};
}

Result<Inquiry::Question> AccountListing::question() const {
  const auto call = [this](const char* method, const std::string& more = {}) {
    return Question{server_,
                    fmt::format("/xrpc/com.atproto.{}={}{}", method, encode_in_query(did), more)};
  };
  const auto path = [](const std::string& collection, const std::string& rkey) {
    return "&collection=" + encode_in_query(collection) + "&rkey=" + encode_in_query(rkey);
  };
  switch (step_) {
    case Step::read_revision:
      return call("sync.getLatestCommit?did");
    case Step::describe:
      return call("repo.describeRepo?repo");
    case Step::list:
      return call("repo.listRecords?repo",
                  fmt::format("&collection={}&limit={}{}", encode_in_query(unlisted_.back()),
                              k_page_sizes.at(page_size_), cursor_.parameter()));
    case Step::fetch_block:
      return call("sync.getRecord?did", path(unlisted_.back(), mismatched_.back().rkey));
    case Step::confirm_absence:
      return call("repo.getRecord?repo", path(doubts_.begin()->first, doubts_.begin()->second));
    case Step::resolve:
    case Step::resolve_again:
      break;
  }
  return resolution();
}

bool AccountListing::ask_for_less() {
  if (step_ != Step::list || page_size_ + 1 == k_page_sizes.size()) {
    return false;
  }
  ++page_size_;
  return true;
}

Result<bool> AccountListing::take(const RemoteAnswer& answer) {
  answer_bytes_ += answer.body.size();
  if (++answers_ > k_max_listing_answers || answer_bytes_ > k_max_listing_bytes) {
    return fail(ErrorCode::unsupported, "listing-size",
                fmt::format("the listing exceeds {} pages or {}", k_max_listing_answers,
                            size_in_words(k_max_listing_bytes)));
  }
  if (step_ != Step::read_revision && step_ != Step::confirm_absence) {
    VARVE_TRY(check_status(answer));
  }
  switch (step_) {
    case Step::resolve: {
      VARVE_ASSIGN(server_, parse_did_document(answer.body, did));
      step_ = Step::read_revision;
      return true;
    }
    case Step::read_revision:
      return take_revision(answer);
    case Step::describe: {
      VARVE_ASSIGN(auto described, parse_repo_description(answer.body));
      return take_collections(std::move(described));
    }
    case Step::list:
      return take_page(answer.body);
    case Step::fetch_block:
      return take_block(answer.body);
    case Step::confirm_absence:
      return take_absence(answer);
    case Step::resolve_again:
      break;
  }
  return take_second_resolution(answer.body);
}

Result<bool> AccountListing::take_revision(const RemoteAnswer& answer) {
  const std::string refusal = error_name_of(answer);
  for (const auto& [name, words] : k_inactive_errors) {
    if (refusal == name) {
      inactivity_ = words;
      step_ = Step::resolve_again;  // a server says the same of an account that has left it
      return true;
    }
  }
  if (refusal == "RepoNotFound") {
    return wrong_answer("the server does not have the account, which may have been deleted");
  }
  VARVE_TRY(check_status(answer));
  VARVE_ASSIGN(rev_, parse_latest_commit(answer.body));
  if (revision_of(rev_) < recorded_.rev) {
    return wrong_answer(fmt::format("the server is stale: it has revision {}, and the archive {}",
                                    rev_, revision_text(recorded_.rev)));
  }
  // Once recorded, it would make each honest listing look stale.
  if (revision_of(rev_) > revision_at(archive_.latest_plausible_us() + k_max_revision_lead_us)) {
    return wrong_answer(fmt::format(
        "the server's revision {} is in the future, unless this machine's clock is behind", rev_));
  }
  if (collections->is_all || std::ranges::any_of(collections->names, jss::is_collection_wildcard)) {
    step_ = Step::describe;
    return true;
  }
  return take_collections({});
}

Result<bool> AccountListing::take_collections(std::vector<std::string> described) {
  std::set<std::string, std::less<>> names = recorded_.collections;
  names.insert(collections->names.begin(), collections->names.end());
  names.insert(described.begin(), described.end());
  std::erase_if(names, [this](const std::string& name) {
    return !jss::is_nsid(name) || !collections->includes(name);
  });
  unlisted_.assign(names.rbegin(), names.rend());
  step_ = Step::list;
  return !unlisted_.empty();
}

// A repeated record needs no care, because the comparison takes only its last copy.
Result<bool> AccountListing::take_page(std::string_view body) {
  VARVE_ASSIGN(RecordPage page, parse_record_page(body, did, unlisted_.back()));
  VARVE_ASSIGN(has_more_pages_, cursor_.turn(std::move(page.cursor), page.records.empty()));
  std::vector<ListedRecord> valid;
  for (ListedRecord& record : page.records) {
    if (record.rkey.size() > k_max_row_key_bytes ||
        unlisted_.back().size() > jss::k_max_collection_bytes) {
      ++overlong_records_;
    } else if (record.payload.empty()) {
      mismatched_.push_back(std::move(record));
    } else {
      valid.push_back(std::move(record));
    }
  }
  VARVE_TRY(store(valid));
  return choose_next_page();
}

Result<bool> AccountListing::take_block(std::string_view body) {
  ListedRecord& record = mismatched_.back();
  VARVE_ASSIGN(const base::ByteSpan block, find_record_block(body, record.cid));
  record.payload.assign(block.begin(), block.end());
  VARVE_TRY(store({record}));
  mismatched_.pop_back();
  return choose_next_page();
}

bool AccountListing::choose_next_page() {
  step_ = mismatched_.empty() ? Step::list : Step::fetch_block;
  if (mismatched_.empty() && !has_more_pages_) {
    unlisted_.pop_back();
    page_size_ = 0;
  }
  return !unlisted_.empty();
}

Result<void> AccountListing::store(const std::vector<ListedRecord>& records) {
  if (records.empty()) {
    return {};
  }
  jss::BlockBuilder rows;
  jss::Event row;
  row.kind = static_cast<std::uint8_t>(jss::Kind::create_resync);
  row.did = did;
  row.collection = unlisted_.back();
  row.rev = rev_;
  for (const ListedRecord& record : records) {
    row.rkey = record.rkey;
    row.payload = record.payload;
    const auto fault = rows.append(row);
    VARVE_ENSURE(!fault);  // each length has its limit
  }
  VARVE_ASSIGN(SpooledBlock block, spool_.write(rows, spooled_bytes_));
  spooled_bytes_ += block.size_bytes;
  blocks_.push_back(std::move(block));
  return {};
}

bool AccountListing::confirms_absence(const jss::Event& record) {
  if (recorded_.is_deleted || confirmed_.contains(record.collection)) {
    return true;
  }
  doubts_.emplace(record.collection, record.rkey);
  step_ = Step::confirm_absence;
  return false;
}

Result<bool> AccountListing::take_absence(const RemoteAnswer& answer) {
  const std::string& collection = doubts_.begin()->first;
  if (error_name_of(answer) != "RecordNotFound") {
    return wrong_answer(fmt::format(
        "the server omits a record of {} from its list, but does not confirm that it is gone",
        collection));
  }
  confirmed_.insert(collection);
  doubts_.erase(doubts_.begin());
  step_ = doubts_.empty() ? Step::resolve_again : Step::confirm_absence;
  return true;
}

Result<bool> AccountListing::take_second_resolution(std::string_view body) {
  VARVE_ASSIGN(const RemoteAddress current, parse_did_document(body, did));
  if (current.origin != server_.origin) {
    return wrong_answer("the account has moved to another server meanwhile");
  }
  if (inactivity_ != nullptr) {
    return fail(ErrorCode::io, k_inactive_account_reason,
                fmt::format("the account is {}", inactivity_), server_.origin);
  }
  return false;
}

}  // namespace varve::serve
