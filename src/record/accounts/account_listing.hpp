// SPDX-License-Identifier: MIT OR Apache-2.0
// One attempt to list an account's records at its own server.
//
// 1. Resolve the DID, and read the revision. It may be neither behind the archive nor in the
//    future.
// 2. Page through each collection, into scratch blocks. Fetch the block of a record whose JSON does
//    not match its CID.
// 3. If the listing would delete a record, it is queued again: the server must confirm one absence
//    in each such collection, and the DID must still name that server.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "record/accounts/account_answers.hpp"
#include "record/accounts/host_queue.hpp"
#include "record/archive/recorded_archive.hpp"
#include "record/history/history_scope.hpp"
#include "record/history/row_spool.hpp"
#include "record/stream/account_rule.hpp"

namespace varve::serve {

// The server says that the account is deactivated, suspended or taken down.
inline constexpr const char* k_inactive_account_reason = "account-inactive";

// What the archive had of an account when its listing began.
struct RecordedAccount {
  Revision rev = {};  // the highest
  bool has_records = false;
  bool is_deleted = false;
  bool is_hidden = false;
  std::int64_t status_us = 0;
  std::set<std::string, std::less<>> collections = {};  // those that only a prefix includes
};

class AccountListing final : public Inquiry {
 public:
  // The references outlive the object.
  AccountListing(const AccountOptions& options, RecordedArchive& archive, BlockSpool& spool,
                 std::string account, std::shared_ptr<const NameSet> wanted, std::uint64_t last_seq)
      : did(std::move(account)),
        collections(std::move(wanted)),
        after_seq(last_seq),
        options_(options),
        archive_(archive),
        spool_(spool) {}

  // Takes the account's rows up to `after_seq` in order, before the first question.
  void add_recorded(const jss::Event& row);
  // What a reader has had. Call it first, because the archive's status is the later one.
  void add_read(std::string_view read_rev, bool is_hidden) {
    recorded_.rev = revision_of(read_rev);
    recorded_.is_hidden = is_hidden;
  }
  const RecordedAccount& recorded() const { return recorded_; }

  Result<Question> question() const override;
  Result<bool> take(const RemoteAnswer& answer) override;
  bool ask_for_less() override;

  // The rest applies once the inquiry has succeeded.
  const std::string& rev() const { return rev_; }
  const std::vector<SpooledBlock>& blocks() const { return blocks_; }
  std::uint64_t overlong_records() const { return overlong_records_; }
  // Whether the listing may delete this record. If not, it now has a doubt, and more questions.
  bool confirms_absence(const jss::Event& record);
  bool has_doubts() const { return !doubts_.empty(); }

  const std::string did;
  const std::shared_ptr<const NameSet> collections;
  const std::uint64_t after_seq;  // the archive's last row at the start

 private:
  enum class Step : std::uint8_t {
    resolve,
    read_revision,
    describe,
    list,
    fetch_block,
    confirm_absence,
    resolve_again,
  };

  Result<Question> resolution() const;
  Result<bool> take_revision(const RemoteAnswer& answer);
  Result<bool> take_collections(std::vector<std::string> described);
  Result<bool> take_page(std::string_view body);
  Result<bool> take_block(std::string_view body);
  Result<bool> take_absence(const RemoteAnswer& answer);
  Result<bool> take_second_resolution(std::string_view body);
  Result<void> store(const std::vector<ListedRecord>& records);
  bool choose_next_page();

  const AccountOptions& options_;
  RecordedArchive& archive_;
  BlockSpool& spool_;
  RecordedAccount recorded_;
  Step step_ = Step::resolve;
  RemoteAddress server_;
  std::string rev_;
  const char* inactivity_ = nullptr;

  std::vector<std::string> unlisted_;  // collections; the last is being listed
  PageCursor cursor_;
  bool has_more_pages_ = false;
  std::size_t page_size_ = 0;  // an index of k_page_sizes
  std::vector<ListedRecord> mismatched_;
  std::uint64_t answers_ = 0;
  std::uint64_t answer_bytes_ = 0;
  std::vector<SpooledBlock> blocks_;
  std::uint64_t spooled_bytes_ = 0;
  std::uint64_t overlong_records_ = 0;

  std::map<std::string, std::string> doubts_;     // a key for each collection
  std::set<std::string, std::less<>> confirmed_;  // collections
};

}  // namespace varve::serve
