// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/feed_filter.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/checksum.hpp"
#include "base/format.hpp"
#include "io/text/text_file.hpp"
#include "jss/codec/layout.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/read/select.hpp"
#include "remote/remote_scan.hpp"

namespace varve::serve {

namespace {

constexpr std::uint64_t k_max_did_file_bytes = std::uint64_t{256} << 20;
// A file that is written in place is complete once it has not changed for this long.
constexpr std::int64_t k_did_file_rest_us = 300'000;
constexpr int k_max_did_file_rests = 30;

// The directory of did:plc issues 24 digits of base32, in lower case.
bool is_mistyped_plc(std::string_view did) {
  constexpr std::string_view k_prefix = "did:plc:";
  constexpr std::size_t k_digits = 24;
  return did.starts_with(k_prefix) &&
         (did.size() != k_prefix.size() + k_digits ||
          did.find_first_not_of("abcdefghijklmnopqrstuvwxyz234567", k_prefix.size()) != did.npos);
}

std::string hash_of_filters(const std::vector<FilterTerm>& filters) {
  std::set<std::string> terms;
  for (const FilterTerm& term : filters) {
    terms.insert(term.name + "=" + term.value + "\n");
  }
  std::string text;
  for (const std::string& term : terms) {
    text += term;
  }
  return text.empty() ? text : base::format("{:016x}", base::xxh3_64(base::as_bytes(text)));
}

}  // namespace

std::string whole_feed_warning(std::size_t accounts) {
  return base::format(
      "warning: the server does not take a list of {} DIDs; fetching the events of all accounts "
      "and filtering them locally, which costs the traffic of the whole feed",
      accounts);
}

FeedFilter::FileVersion FeedFilter::file_version() const {
  const io::FileIdentity file =
      world_.files.identity_of(options_.did_file).value_or(io::FileIdentity());
  return {static_cast<std::int64_t>(file.inode), static_cast<std::int64_t>(file.size_bytes),
          file.modified_ns, file.changed_ns};
}

Result<void> FeedFilter::read_accounts(std::vector<FilterTerm>& terms) const {
  const auto invalid = [&](std::string message) {
    return fail(ErrorCode::invalid_argument, "did-file", std::move(message), options_.did_file);
  };
  VARVE_ASSIGN(const std::string text,
               io::read_text_file(world_.files, options_.did_file, k_max_did_file_bytes));
  std::string_view rest = text;
  const std::size_t terms_before = terms.size();
  bool has_warned = false;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(line.size() + 1, rest.size()));
    line = line.substr(0, line.find('#'));
    line.remove_prefix(std::min(line.find_first_not_of(" \t\r"), line.size()));
    line = line.substr(0, line.find_last_not_of(" \t\r") + 1);
    if (line.empty()) {
      continue;
    }
    if (!jss::is_did(line)) {
      return invalid(base::format("line {} is not a DID; write one DID per line{}", number,
                                  jss::handle_advice(line)));
    }
    if (is_mistyped_plc(line) && !std::exchange(has_warned, true)) {
      options_.notify(base::format(
          "warning: {}: line {} probably matches no account, because a did:plc has 24 lower-case "
          "letters and digits; check it and the later lines",
          options_.did_file, number));
    }
    terms.push_back({"did", std::string(line)});
  }
  // No account at all would select every account.
  if (terms.size() == terms_before) {
    return invalid("the file names no account; write one DID per line");
  }
  return {};
}

Result<void> FeedFilter::load() {
  Predicate predicate;
  predicate.terms = options_.filters;
  if (!options_.did_file.empty()) {
    requested_ = false;
    version_ = file_version();
    VARVE_TRY(read_accounts(predicate.terms));
  }
  std::string hash = hash_of_filters(predicate.terms);
  // A stream shows the rows of a resync as creates, and only their sync identifies them.
  const bool names_create = std::ranges::any_of(predicate.terms, [](const FilterTerm& term) {
    return term.name == "kind" && term.value == "create";
  });
  if (names_create) {
    predicate.terms.push_back({"kind", "create_resync"});
  }
  VARVE_ASSIGN(jss::RowQuery query, jss::RowQuery::compile(predicate));
  rows_ = std::move(query.filter);
  if (rows_.has_kinds() && rows_.wants_kind(static_cast<std::uint8_t>(jss::Kind::create_resync))) {
    predicate.terms.push_back({"kind", "sync"});
  }
  request_ = plan_request_of(predicate).value_or(jss::SnapshotRequest());
  if (rows_.has_dids() && request_.dids.empty()) {
    options_.notify(whole_feed_warning(rows_.did_keys().size()));
  }
  const bool wants_commits =
      request_.kinds.empty() || std::ranges::count(request_.kinds, "commit") != 0;
  if (wants_commits && !rows_.collections().empty() && request_.collections.empty()) {
    options_.notify(
        "warning: the server does not take a list of more than 100 collections; fetching the "
        "events of all collections and filtering them locally, which costs their whole traffic");
  }
  hash_ = std::move(hash);
  terms_ = std::move(predicate.terms);
  if (options_.filter_loaded) {
    options_.filter_loaded(terms_);
  }
  return {};
}

bool FeedFilter::is_outdated() {
  if (options_.did_file.empty()) {
    return false;
  }
  requested_ = requested_ || (options_.reload && options_.reload());
  return requested_ || file_version() != version_;
}

void FeedFilter::reload(const std::function<bool()>& stop) {
  for (int rest = 0; rest < k_max_did_file_rests; ++rest) {
    version_ = file_version();
    world_.wait(k_did_file_rest_us, stop);
    if (file_version() == version_) {
      break;
    }
  }
  if (const Result<void> loaded = load(); !loaded) {
    options_.notify("warning: " + loaded.error().text() + "; the previous accounts still apply");
    return;
  }
  options_.notify(base::format("read {} again; the number of accounts is now {}", options_.did_file,
                               rows_.did_keys().size()));
}

}  // namespace varve::serve
