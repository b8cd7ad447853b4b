// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/account_listing.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/ensure.hpp"
#include "base/format.hpp"
#include "base/reasons.hpp"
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

constexpr const char* k_listing_size_reason = "listing-size";

// The status that a refusal states; empty if it states none.
std::string refused_status(const RemoteAnswer& answer) {
  constexpr std::array k_errors{
      std::pair("RepoDeactivated", "deactivated"), std::pair("RepoSuspended", "suspended"),
      std::pair("RepoTakendown", "takendown"), std::pair("RepoNotFound", k_gone_status)};
  const std::string name = error_name_of(answer);
  for (const auto& [error, status] : k_errors) {
    if (name == error) {
      return status;
    }
  }
  return {};
}

bool has_wildcard(const NameSet& names) {
  return names.is_all || std::ranges::any_of(names.names, jss::is_collection_wildcard);
}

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

}  // namespace

void AccountListing::add_collection(std::string_view name) {
  recorded_.has_records = true;
  if (!recorded_.collections.contains(name) && collections->includes(name)) {
    recorded_.collections.emplace(name);
  }
}

void AccountListing::add_recorded(const jss::Event& row) {
  if (jss::is_commit(row.kind) || is_sync(row.kind)) {
    recorded_.rev = std::max(recorded_.rev, revision_of(row.rev));
  }
  if (jss::is_commit(row.kind)) {
    recorded_.written_us = std::max(recorded_.written_us, row.witnessed_at);
  }
  if (jss::is_materialization(row.kind)) {
    recorded_.is_deleted = false;  // a gap may hide its return
    add_collection(row.collection);
  } else if (is_kind(row.kind, jss::Kind::account)) {
    recorded_.is_deleted = jss::MarkerBody::read(row.payload).is_deleted();
    recorded_.status_us = clamped_time(row.display_time());
    recorded_.statuses.add_recorded(row.payload);
  }
}

void AccountListing::add_read(const ReadAccount& read) {
  recorded_.rev = std::max(recorded_.rev, revision_of(read.rev));
  if (!read.hiding.empty() || !read.collections.empty()) {
    recorded_.statuses.read = read.hiding;
  }
  for (const std::string& name : read.collections) {
    add_collection(name);
  }
  recorded_.optimistic.insert(read.optimistic.begin(), read.optimistic.end());
}

Result<Inquiry::Question> AccountListing::question() const {
  const auto call = [this](const char* method, const std::string& more = {}) {
    return Question{server_,
                    base::format("/xrpc/com.atproto.{}={}{}", method, encode_in_query(did), more)};
  };
  const auto path = [](const std::string& collection, const std::string& rkey) {
    return "&collection=" + encode_in_query(collection) + "&rkey=" + encode_in_query(rkey);
  };
  switch (step_) {
    case Step::read_status:
      return call("sync.getRepoStatus?did");
    case Step::read_revision:
      return call("sync.getLatestCommit?did");
    case Step::describe:
      return call("repo.describeRepo?repo");
    case Step::list:
      return call("repo.listRecords?repo",
                  base::format("&collection={}&limit={}{}", encode_in_query(unlisted_.back()),
                               k_page_sizes.at(page_size_), cursor_.parameter()));
    case Step::fetch_block:
      return call("sync.getRecord?did", path(unlisted_.back(), mismatched_.back().rkey));
    case Step::confirm_absence:
      return call("repo.getRecord?repo", path(doubts_.begin()->first, doubts_.begin()->second));
    case Step::prove_absence:
      return call("sync.getRecord?did", path(doubts_.begin()->first, doubts_.begin()->second));
    case Step::resolve:
    case Step::confirm_status:
    case Step::resolve_again:
      break;
  }
  return resolution_.question();
}

bool AccountListing::ask_for_less() {
  if (step_ != Step::list || page_size_ + 1 == k_page_sizes.size()) {
    return false;
  }
  ++page_size_;
  return true;
}

bool AccountListing::skip_question(const Error& error) {
  switch (step_) {
    case Step::read_status:
      step_ = Step::read_revision;
      return true;
    case Step::describe:
      return !has_wildcard(*collections) &&
             take_collections({collections->names.begin(), collections->names.end()});
    case Step::list:
    case Step::fetch_block:
      return skip_fault(error);
    case Step::confirm_absence:
      step_ = Step::prove_absence;
      was_record_served_ = false;
      return true;
    default:
      return false;
  }
}

bool AccountListing::has_partial_result() const {
  const std::string& reason = outcome.error().reason;
  return !blocks_.empty() && reason != k_listing_size_reason && reason != k_listing_time_reason &&
         reason != k_scratch_space_reason;
}

Result<bool> AccountListing::take(const RemoteAnswer& answer) {
  answer_bytes_ += answer.body.size();
  if (++answers_ > k_max_listing_answers || answer_bytes_ > k_max_listing_bytes) {
    return fail(ErrorCode::unsupported, k_listing_size_reason,
                base::format("the listing exceeds {} pages or {}", k_max_listing_answers,
                             size_in_words(k_max_listing_bytes)));
  }
  switch (step_) {
    case Step::read_status:
      return take_status(answer);
    case Step::read_revision:
      return take_latest_commit(answer);
    case Step::describe:
      return take_description(answer);
    case Step::list:
    case Step::fetch_block:
      return take_records(answer);
    case Step::confirm_absence:
    case Step::prove_absence:
      return take_absence(answer);
    case Step::resolve:
    case Step::confirm_status:
    case Step::resolve_again:
      break;
  }
  return take_resolution(answer);
}

Result<bool> AccountListing::take_resolution(const RemoteAnswer& answer) {
  VARVE_ASSIGN(const auto found, resolution_.take(answer));
  if (found == DidResolution::Outcome::asks_again) {
    return true;
  }
  if (found == DidResolution::Outcome::absent) {
    blocks_.clear();
    status_ = {k_gone_status, "", resolution_.uses_directory()};
    return status_->error();
  }
  VARVE_ASSIGN(RemoteAddress current, parse_did_document(answer.body, did));
  if (step_ == Step::resolve) {
    server_ = std::move(current);
    step_ = Step::read_status;
    return true;
  }
  if (current.origin != server_.origin) {
    blocks_.clear();
    status_.reset();
    return wrong_answer("the account has moved to another server meanwhile");
  }
  if (step_ == Step::resolve_again) {
    return false;
  }
  status_ = unconfirmed_status_;
  if (!status_->hiding.empty()) {
    return status_->error();
  }
  return choose_collections();
}

// A server also calls an account inactive or unknown that has moved to another one.
bool AccountListing::doubt_status(std::string hiding, bool is_certain) {
  unconfirmed_status_ = {hiding == "deleted" ? k_gone_status : std::move(hiding), server_.origin,
                         is_certain};
  step_ = Step::confirm_status;
  return true;
}

// Not every server has this method, or states the revision in it.
Result<bool> AccountListing::take_status(const RemoteAnswer& answer) {
  RepoStatus stated{refused_status(answer), {}};
  if (answer.status == 200) {
    const auto parsed = parse_repo_status(answer.body, did);
    is_known_to_server_ = parsed.has_value();
    stated = parsed.value_or(RepoStatus());
  }
  if (!stated.hiding.empty()) {
    return doubt_status(std::move(stated.hiding), true);
  }
  if (stated.rev.empty()) {
    step_ = Step::read_revision;
    return true;
  }
  return take_revision(std::move(stated.rev));
}

Result<bool> AccountListing::take_latest_commit(const RemoteAnswer& answer) {
  if (std::string hiding = refused_status(answer); !hiding.empty()) {
    return doubt_status(std::move(hiding), true);
  }
  // A plain 404 may still be a proxy's. It is uncertain, so the account is asked again each day.
  if (!is_known_to_server_ && (error_name_of(answer) == "NotFound" || is_plain_not_found(answer))) {
    return doubt_status(k_gone_status, answer.status != 404);
  }
  VARVE_TRY(check_status(answer));
  VARVE_ASSIGN(std::string rev, parse_latest_commit(answer.body));
  return take_revision(std::move(rev));
}

Result<bool> AccountListing::take_revision(std::string rev) {
  rev_ = std::move(rev);
  if (revision_of(rev_) < recorded_.rev) {
    return wrong_answer(base::format("the server is stale: it has revision {}, and the archive {}",
                                     rev_, revision_text(recorded_.rev)));
  }
  // Once recorded, it would make each honest listing look stale.
  if (revision_of(rev_) > revision_at(archive_.latest_plausible_us() + k_max_revision_lead_us)) {
    return wrong_answer(base::format(
        "the server's revision {} is in the future, unless this machine's clock is behind", rev_));
  }
  const ReportedStatus active{"", server_.origin};
  if (recorded_.statuses.are_changed_by(active)) {
    return doubt_status("", true);
  }
  status_ = active;
  return choose_collections();
}

// The description of a single collection would cost as much as its empty page.
bool AccountListing::choose_collections() {
  if (has_wildcard(*collections) || collections->names.size() > 1) {
    step_ = Step::describe;
    return true;
  }
  return take_collections({collections->names.begin(), collections->names.end()});
}

Result<bool> AccountListing::take_description(const RemoteAnswer& answer) {
  const auto described = answer.status == 200 ? parse_repo_description(answer.body)
                                              : std::unexpected(check_status(answer).error());
  if (described) {
    return take_collections(*described);
  }
  if (skip_question(described.error())) {
    return true;
  }
  return std::unexpected(described.error());
}

bool AccountListing::take_collections(const std::vector<std::string>& described) {
  std::set<std::string, std::less<>> names = recorded_.collections;
  names.insert(described.begin(), described.end());
  std::erase_if(names, [this](const std::string& name) {
    return !jss::is_nsid(name) || !collections->includes(name);
  });
  unlisted_.assign(names.rbegin(), names.rend());
  step_ = Step::list;
  return !unlisted_.empty();
}

Result<bool> AccountListing::take_records(const RemoteAnswer& answer) {
  // A server may refuse a whole page for one of its records.
  if (answer.status == 400 && ask_for_less()) {
    return true;
  }
  Result<bool> has_more = answer.status != 200  ? std::unexpected(check_status(answer).error())
                          : step_ == Step::list ? take_page(answer.body)
                                                : take_block(answer.body);
  const bool is_servers_fault =
      !has_more && (answer.status != 200 || has_more.error().reason == reasons::k_remote_answer);
  if (is_servers_fault) {
    has_more = skip_fault(std::move(has_more).error());
  }
  if (has_more && !*has_more && first_fault_) {
    return std::unexpected(*first_fault_);
  }
  return has_more;
}

// Gives up the record that was being fetched, or else the rest of the collection.
bool AccountListing::skip_fault(Error error) {
  if (!first_fault_) {
    first_fault_ = std::move(error);
  }
  if (step_ == Step::fetch_block) {
    mismatched_.pop_back();
  } else {
    cursor_ = {};
    has_more_pages_ = false;
  }
  return choose_next_page();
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
  if (!outcome) {
    return false;
  }
  if (recorded_.is_deleted || confirmed_.contains(record.collection)) {
    return true;
  }
  doubts_.emplace(record.collection, record.rkey);
  step_ = Step::confirm_absence;
  return false;
}

Result<bool> AccountListing::take_absence(const RemoteAnswer& answer) {
  const std::string& collection = doubts_.begin()->first;
  // Some servers pass repo.getRecord for an absent record on to another service.
  if (step_ == Step::confirm_absence && !is_absent_record(answer)) {
    was_record_served_ = answer.status == 200;
    step_ = Step::prove_absence;
    return true;
  }
  // A 404 may also mean that the server lacks this method.
  const bool is_absent = step_ == Step::confirm_absence ||
                         error_name_of(answer) == "RecordNotFound" ||
                         (answer.status == 200 ? shows_no_record(answer.body)
                                               : is_plain_not_found(answer) && !was_record_served_);
  if (!is_absent) {
    return wrong_answer(base::format(
        "the server omits a record of {} from its list, but does not confirm that it is gone",
        collection));
  }
  confirmed_.insert(collection);
  doubts_.erase(doubts_.begin());
  step_ = doubts_.empty() ? Step::resolve_again : Step::confirm_absence;
  return true;
}

}  // namespace varve::serve
