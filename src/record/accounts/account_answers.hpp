// SPDX-License-Identifier: MIT OR Apache-2.0
// Decodes what directories, relays and accounts' servers answer. All of it is hostile. Every error
// has the reason reasons::k_remote_answer.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "base/bytes.hpp"
#include "remote/remote_http.hpp"

namespace varve::serve {

std::unexpected<Error> wrong_answer(std::string message);

// The name of the error in a refusal, such as "RepoNotFound"; empty if it has none.
std::string error_name_of(const RemoteAnswer& answer);

// Whether the answer is a 404 of the server's program, and neither a web server's page nor the
// refusal of an unknown method.
bool is_plain_not_found(const RemoteAnswer& answer);
// Whether it refuses getRecord because there is no such record.
bool is_absent_record(const RemoteAnswer& answer);

Result<void> check_did_document(std::string_view body, std::string_view did);
// The default is the account's own server.
struct DidService {
  std::string_view id = "#atproto_pds";
  std::string_view type = "AtprotoPersonalDataServer";
};
// The address of that service, from the account's DID document.
Result<RemoteAddress> parse_did_document(std::string_view body, std::string_view did,
                                         const DidService& wanted = {});
struct RepoStatus {
  std::string hiding;  // the status for which its records must not be shown; empty if they may
  std::string rev;     // empty if it states no valid one
};
// From getRepoStatus.
Result<RepoStatus> parse_repo_status(std::string_view body, std::string_view did);
// The revision, from getLatestCommit.
Result<std::string> parse_latest_commit(std::string_view body);
// The collections, from describeRepo.
Result<std::vector<std::string>> parse_repo_description(std::string_view body);

struct AccountPage {
  std::vector<std::string> dids;
  std::string cursor;  // empty on the last page
};
// From listReposByCollection.
Result<AccountPage> parse_account_page(std::string_view body);

struct ListedRecord {
  std::string rkey;
  std::string cid;
  base::Bytes payload;  // empty unless the listed JSON gives the block of this CID
};
struct RecordPage {
  std::vector<ListedRecord> records;
  std::string cursor;  // empty on the last page
};
// From listRecords. It fails if a record belongs to another account or collection.
Result<RecordPage> parse_record_page(std::string_view body, std::string_view did,
                                     std::string_view collection);

// The record with this CID, from the CAR file of sync.getRecord. The result points into `body`.
Result<base::ByteSpan> find_record_block(std::string_view body, std::string_view cid);
// Whether such a file is complete, and has only the commit and nodes of its tree.
bool shows_no_record(std::string_view body);

// Follows the cursors of one list, and notices if they lead nowhere.
class PageCursor {
 public:
  // "&cursor=..." for the next page, or "" for the first.
  std::string parameter() const;
  // Returns whether another page follows. If not, the object is ready for another list.
  Result<bool> turn(std::string cursor, bool page_was_empty);

 private:
  std::string cursor_;
  std::unordered_set<std::uint64_t> seen_;
  unsigned empty_pages_ = 0;  // in a row
};

}  // namespace varve::serve
