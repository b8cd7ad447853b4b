// SPDX-License-Identifier: MIT OR Apache-2.0
// One attempt to list an account's records at its own server.
//
// 1. Resolve the DID, and read the status and the revision. That may be neither behind the archive
//    nor in the future. Before a status counts, the DID must still name that server.
// 2. Page through each collection that the account has or had, into scratch blocks. Fetch the block
//    of a record whose JSON does not match its CID. A fault ends only its collection.
// 3. If the listing would delete a record, it is queued again: the server must confirm one absence
//    in each such collection, and the DID must still name that server.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "record/accounts/account_answers.hpp"
#include "record/accounts/account_status.hpp"
#include "record/accounts/did_resolution.hpp"
#include "record/archive/recorded_archive.hpp"
#include "record/history/history_scope.hpp"
#include "record/history/repair_orders.hpp"
#include "record/history/row_spool.hpp"
#include "record/stream/account_rule.hpp"

namespace varve::serve {

// What the archive and its reader had of an account when its listing began.
struct RecordedAccount {
  Revision rev = {};                    // the highest
  std::int64_t written_us = INT64_MIN;  // when the archive got its last commit
  bool is_deleted = false;
  std::int64_t status_us = 0;
  KnownStatuses statuses = {};
  bool has_records = false;
  std::set<std::string, std::less<>> collections = {};  // of those, as far as they are wanted
  std::set<std::string> optimistic = {};                // as in ReadAccount
};

class AccountListing final : public Inquiry {
 public:
  // All outlive the listing.
  struct Parts {
    const AccountOptions& options;
    RecordedArchive& archive;
    BlockSpool& spool;
    ResolvedDids& resolved;
  };
  AccountListing(const Parts& parts, std::string account, std::shared_ptr<const NameSet> wanted,
                 std::uint64_t last_seq)
      : did(std::move(account)),
        collections(std::move(wanted)),
        after_seq(last_seq),
        archive_(parts.archive),
        spool_(parts.spool),
        resolution_(parts.options, parts.resolved, did) {}

  // Takes the account's rows up to `after_seq` in order, before the first question.
  void add_recorded(const jss::Event& row);
  // What a reader has had, likewise.
  void add_read(const ReadAccount& read);
  const RecordedAccount& recorded() const { return recorded_; }

  Result<Question> question() const override;
  Result<bool> take(const RemoteAnswer& answer) override;
  bool ask_for_less() override;
  bool skip_question(const Error& error) override;

  // The rest applies once the inquiry has ended.
  // What the account's current server or its directory has stated, if it got that far.
  const std::optional<ReportedStatus>& status() const { return status_; }
  // After a failure: whether blocks() has records that may be stored all the same.
  bool has_partial_result() const;
  const std::string& rev() const { return rev_; }
  const std::vector<SpooledBlock>& blocks() const { return blocks_; }
  std::uint64_t overlong_records() const { return overlong_records_; }
  // Whether the listing may delete this record. If a complete one may not, it now has a doubt, and
  // more questions.
  bool confirms_absence(const jss::Event& record);
  bool has_doubts() const { return outcome && !doubts_.empty(); }

  const std::string did;
  const std::shared_ptr<const NameSet> collections;
  const std::uint64_t after_seq;  // the archive's last row at the start
  // What the stream has had of the account since then. Only for the recorder's thread.
  bool has_later_event = false;
  bool has_later_status = false;

 private:
  enum class Step : std::uint8_t {
    resolve,
    read_status,
    read_revision,
    confirm_status,
    describe,
    list,
    fetch_block,
    confirm_absence,
    prove_absence,
    resolve_again,
  };

  void add_collection(std::string_view name);
  Result<bool> take_resolution(const RemoteAnswer& answer);
  Result<bool> take_status(const RemoteAnswer& answer);
  Result<bool> take_latest_commit(const RemoteAnswer& answer);
  Result<bool> take_revision(std::string rev);
  bool doubt_status(std::string hiding, bool is_certain);
  bool choose_collections();
  Result<bool> take_description(const RemoteAnswer& answer);
  bool take_collections(const std::vector<std::string>& described);
  Result<bool> take_records(const RemoteAnswer& answer);
  Result<bool> take_page(std::string_view body);
  Result<bool> take_block(std::string_view body);
  Result<bool> take_absence(const RemoteAnswer& answer);
  Result<void> store(const std::vector<ListedRecord>& records);
  bool choose_next_page();
  bool skip_fault(Error error);

  RecordedArchive& archive_;
  BlockSpool& spool_;
  DidResolution resolution_;
  RecordedAccount recorded_;
  Step step_ = Step::resolve;
  RemoteAddress server_;
  bool is_known_to_server_ = false;  // it has stated the account's status
  std::string rev_;
  ReportedStatus unconfirmed_status_;
  std::optional<ReportedStatus> status_;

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
  std::optional<Error> first_fault_;  // the listing is incomplete, but continues

  std::map<std::string, std::string> doubts_;     // a key for each collection
  bool was_record_served_ = false;                // the first doubt's, by repo.getRecord
  std::set<std::string, std::less<>> confirmed_;  // collections
};

}  // namespace varve::serve
