// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/account_search.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.hpp"
#include "base/format.hpp"
#include "jss/payload/identifiers.hpp"
#include "record/accounts/account_answers.hpp"
#include "record/accounts/account_options.hpp"

namespace varve::serve {

class AccountSearch::RelayListing final : public Inquiry {
 public:
  explicit RelayListing(AccountSearch& search)
      : search_(search),
        unlisted_(search.terms_.scope.collections.names.begin(),
                  search.terms_.scope.collections.names.end()) {}

  Result<Question> question() const override {
    constexpr int k_accounts_per_page = 1000;
    VARVE_ASSIGN(RemoteAddress relay, RemoteAddress::parse(search_.options_.relay));
    return Question{
        std::move(relay),
        base::format("/xrpc/com.atproto.sync.listReposByCollection?collection={}&limit={}{}",
                     encode_in_query(unlisted_.back()), k_accounts_per_page, cursor_.parameter()),
        true};
  }

  Result<bool> take(const RemoteAnswer& answer) override {
    VARVE_TRY(check_status(answer));
    VARVE_ASSIGN(AccountPage page, parse_account_page(answer.body));
    search_.counts_[unlisted_.back()] += page.dids.size();
    for (const std::string& did : page.dids) {
      VARVE_TRY(search_.add(did));
    }
    listed_ += page.dids.size();
    const bool only_repeats = page.dids.empty() || listed_ > 2 * search_.found_.size();
    VARVE_ASSIGN(const bool has_more, cursor_.turn(std::move(page.cursor), only_repeats));
    if (!has_more) {
      unlisted_.pop_back();
      listed_ = 0;
    }
    return !unlisted_.empty();
  }

 private:
  AccountSearch& search_;
  std::vector<std::string> unlisted_;  // collections; the last is being listed
  std::uint64_t listed_ = 0;           // accounts of that one
  PageCursor cursor_;
};

AccountSearch::AccountSearch(RecordWorld& world, RecordedArchive& archive,
                             const AccountOptions& options, const RemoteOptions& remote,
                             Terms terms)
    : archive_(archive),
      options_(options),
      terms_(std::move(terms)),
      relay_(world, options, remote) {
  known_.start(world, [this](const BackgroundStep::Stop& stop) { return find_known(stop); });
}

Result<void> AccountSearch::add(std::string_view did) {
  if (found_.contains(did) || !jss::is_did(did)) {
    return {};
  }
  if (found_.size() == options_.max_accounts) {
    return fail(
        ErrorCode::invalid_argument, k_max_accounts_reason,
        base::format("it concerns more than {} accounts, so none was asked; raise the limit "
                     "with --max-accounts, or choose accounts with --did-file",
                     options_.max_accounts));
  }
  found_.emplace(did);
  return {};
}

Result<void> AccountSearch::find_known(const BackgroundStep::Stop& stop) {
  const HistoryScope& scope = terms_.scope;
  if (scope.empty()) {
    return {};
  }
  for (const std::string& did : scope.accounts.names) {
    VARVE_TRY(add(did));
  }
  if (!scope.accounts.is_all) {
    return {};
  }
  if (scope.collections.is_all) {
    return check_relay_lists(options_, "*");
  }
  for (const std::string& collection : scope.collections.names) {
    VARVE_TRY(check_relay_lists(options_, collection));
  }
  const auto add_author = [this](const jss::Event& row) -> Result<void> {
    if (jss::is_materialization(row.kind) && !found_.contains(row.did)) {
      ++counts_[std::string(row.collection)];
      return add(row.did);
    }
    return {};
  };
  VARVE_TRY(archive_.read(HistoryScope{{true}, terms_.recorded_collections}.predicate(),
                          each_row_until(stop, add_author)));
  if (terms_.reader != nullptr) {
    VARVE_ASSIGN(const auto stored,
                 terms_.reader->stored_accounts(terms_.recorded_collections, stop));
    for (const std::string& did : stored) {
      VARVE_TRY(add(did));
    }
  }
  return {};
}

const std::string& AccountSearch::most_popular(const NameSet& collections) const {
  VARVE_ASSERT(!collections.names.empty());
  return *std::ranges::max_element(collections.names, {}, [this](const std::string& name) {
    const auto found = counts_.find(name);
    return found != counts_.end() ? found->second : 0;
  });
}

Result<std::optional<AccountSet>> AccountSearch::poll() {
  VARVE_ASSIGN(const bool has_known, known_.is_done());
  if (!has_known) {
    return std::nullopt;
  }
  const bool needs_relay = terms_.scope.accounts.is_all && !terms_.scope.empty();
  if (needs_relay && !std::exchange(has_asked_relay_, true)) {
    relay_.add(std::make_shared<RelayListing>(*this));
  }
  VARVE_ASSIGN(const auto ended, relay_.poll());
  for (const auto& listing : ended) {
    VARVE_TRY(listing->outcome);
  }
  if (!relay_.is_idle()) {
    return std::nullopt;
  }
  return std::move(found_);
}

}  // namespace varve::serve
