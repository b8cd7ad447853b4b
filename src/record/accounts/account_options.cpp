// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/accounts/account_options.hpp"

#include <algorithm>
#include <utility>

#include "base/format.hpp"
#include "record/history/history_scope.hpp"
#include "remote/address_rule.hpp"

namespace varve::serve {

namespace {

constexpr const char* k_default_plc = "https://plc.directory";
constexpr const char* k_default_relay = "https://relay1.us-east.bsky.network";
constexpr const char* k_default_handle_resolver = "https://public.api.bsky.app";

std::unexpected<Error> account_usage(std::string message) {
  return fail(ErrorCode::invalid_argument, "usage", std::move(message));
}

Result<void> settle_service(const char* option, const char* usual, const AccountOptions& options,
                            std::string& url) {
  if (url.empty()) {
    url = options.only_trusted ? "" : usual;
    return {};
  }
  const auto address = RemoteAddress::parse(url);
  if (!address) {
    return account_usage(
        base::format("--{} '{}': expected http(s)://HOST[:PORT]", option, shown_address(url)));
  }
  if (options.only_trusted && !is_this_machine(address->host) &&
      !AddressRule{options.trusted_hosts}.trusts(*address)) {
    return account_usage(base::format("the stream is on loopback, so --{} needs --trust-host {}",
                                      option, address->authority()));
  }
  return {};
}

Result<void> check_listable(const RecordOptions& options) {
  if (options.since_us || options.until_us || std::ranges::count(options.refetch, "gaps") != 0) {
    return account_usage(
        "the accounts' servers list records without times, so --since, --until and --refetch gaps "
        "do not apply; --refetch all repairs a gap");
  }
  const HistoryScope scope = HistoryScope::of(options.filters).listed(options.listed_collections);
  const bool asks_for_all =
      options.history || std::ranges::count(options.refetch, jss::k_all_accounts) != 0;
  if (asks_for_all && scope.accounts.is_all && options.did_file.empty()) {
    if (scope.collections.is_all) {
      return check_relay_lists(*options.accounts, "*");
    }
    for (const std::string& collection : scope.collections.names) {
      VARVE_TRY(check_relay_lists(*options.accounts, collection));
    }
  }
  const auto is_web = [](const std::string& did) { return did.starts_with("did:web:"); };
  const bool needs_plc =
      scope.accounts.is_all || !std::ranges::all_of(scope.accounts.names, is_web);
  if (needs_plc && options.accounts->plc.empty()) {
    return account_usage("the stream is on loopback, so the directory has no default; pass --plc");
  }
  return {};
}

}  // namespace

bool uses_bluesky_network(const AccountOptions& settled) {
  const auto directory = RemoteAddress::parse(settled.plc);
  return !settled.only_trusted && directory &&
         canonical_host(directory->host) == RemoteAddress::parse(k_default_plc)->host;
}

Result<void> check_relay_lists(const AccountOptions& options, std::string_view collection) {
  if (collection.ends_with('*')) {
    return account_usage(
        "a history from the accounts' servers needs --did or --did-file, or else collections "
        "without a wildcard");
  }
  if (options.relay.empty()) {
    return account_usage(
        "the stream is on loopback, so the relay has no default; pass --relay, or name the "
        "accounts with --did or --did-file");
  }
  return {};
}

Result<void> settle_account_options(std::span<const StreamAddress> streams,
                                    RecordOptions& options) {
  if (!options.accounts) {
    return {};
  }
  AccountOptions& accounts = *options.accounts;
  for (const std::string& host : accounts.trusted_hosts) {
    if (!is_host_pattern(host)) {
      return account_usage(
          base::format("--trust-host '{}': expected HOST or HOST:PORT", shown_address(host)));
    }
  }
  accounts.only_trusted |= std::ranges::any_of(
      streams, [](const StreamAddress& stream) { return is_this_machine(stream.server.host); });
  VARVE_TRY(settle_service("plc", k_default_plc, accounts, accounts.plc));
  VARVE_TRY(settle_service("relay", k_default_relay, accounts, accounts.relay));
  VARVE_TRY(settle_service("handle-resolver", k_default_handle_resolver, accounts,
                           accounts.handle_resolver));
  if (options.history || !options.refetch.empty()) {
    return check_listable(options);
  }
  return {};
}

Result<std::optional<AccountOptions>> settled_account_options(const std::vector<std::string>& urls,
                                                              RecordOptions options) {
  VARVE_ASSIGN(const auto streams, StreamAddress::parse_all(urls, options));
  VARVE_TRY(settle_account_options(streams, options));
  return std::move(options.accounts);
}

}  // namespace varve::serve
