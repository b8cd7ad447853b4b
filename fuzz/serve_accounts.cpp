// SPDX-License-Identifier: MIT OR Apache-2.0
// What a directory, a relay or an account's server may answer, and the list of missing accounts.
#include <algorithm>
#include <string>

#include "fuzz/require.hpp"
#include "jss/payload/cid.hpp"
#include "jss/payload/identifiers.hpp"
#include "record/accounts/account_answers.hpp"
#include "record/accounts/author_inquiries.hpp"
#include "record/accounts/missing_accounts.hpp"
#include "record/stream/account_rule.hpp"
#include "remote/address_rule.hpp"

namespace {

using namespace varve;
using fuzz::require;

constexpr std::string_view k_did = "did:plc:a";
constexpr std::string_view k_empty_map = "\xA0";

std::string cid_of(base::ByteSpan block) {
  std::string cid;
  jss::append_record_cid(cid, block);
  return cid;
}

void check_page(std::string_view body) {
  const auto page = serve::parse_record_page(body, k_did, "a.b.c");
  if (!page) {
    return;
  }
  for (const serve::ListedRecord& record : page->records) {
    require(!record.rkey.empty() && !record.rkey.contains('/'));
    require(record.payload.empty() ||
            jss::parse_cid(cid_of(record.payload)) == jss::parse_cid(record.cid));
  }
  require(page->records.empty() || !serve::parse_record_page(body, "did:plc:b", "a.b.c"));
}

void check_document(std::string_view body) {
  const auto server = serve::parse_did_document(body, k_did);
  if (!server) {
    return;
  }
  require(server->base_path.empty());
  require(!serve::AddressRule{.only_trusted = true}.judge(server->origin));
  const auto route = serve::AddressRule().judge(server->origin);
  require(!route || (server->secure() && *route == serve::AddressRule::Route::checked));
}

void check_missing_accounts(std::string_view text) {
  if (const auto missing = serve::MissingAccounts::parse(text, 0)) {
    const auto again = serve::MissingAccounts::parse(missing->text(0), 0);
    require(again && again->text(0) == missing->text(0));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = fuzz::text_of(data, size);
  check_page(text);
  check_document(text);
  check_missing_accounts(text);
  if (const auto rev = serve::parse_latest_commit(text)) {
    require(serve::revision_text(serve::revision_of(*rev)) == *rev);
  }
  if (const auto status = serve::parse_repo_status(text, k_did)) {
    require(status->hiding.size() <= 32 && !status->hiding.contains('"'));
  }
  require(serve::parse_claimed_handle(text).find_first_of("&#/ %") == std::string::npos);
  if (const auto profile = serve::parse_profile(text, k_did)) {
    require(!profile->display_name.contains('\0') && !profile->description.contains('\0'));
  }
  require(!serve::shows_no_record(text) || text.contains("version"));
  if (const auto collections = serve::parse_repo_description(text)) {
    require(collections->size() < size);
  }
  if (const auto page = serve::parse_account_page(text)) {
    require(std::ranges::all_of(page->dids, jss::is_did));
  }
  if (const auto block = serve::find_record_block(text, cid_of(base::as_bytes(k_empty_map)))) {
    require(base::as_text(*block) == k_empty_map);
  }
  return 0;
}
