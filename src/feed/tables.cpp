// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/tables.hpp"

#include <algorithm>
#include <iterator>
#include <string>

#include "jss/commands/table_view.hpp"
#include "jss/format.hpp"
#include "jss/payload/table_spec.hpp"
#include "model/typed_tables.hpp"
#include "record/accounts/account_options.hpp"
#include "record/history/history_keeper.hpp"
#include "record/stream/feed_filter.hpp"

namespace varve::feed {

Result<void> choose_tables(exports::DatabaseOptions& database, serve::NameSet& collections) {
  std::vector<std::string>& chosen = database.choice.tables;
  VARVE_ASSIGN(const auto specs, jss::all_tables(database.source.open.options));
  if (chosen.empty()) {
    for (std::size_t at = jss::builtin_tables().size(); at < specs.size(); ++at) {
      chosen.push_back(specs[at].collection);
    }
  }
  bool has_records = false;
  for (const std::string& name : chosen) {
    auto options = database.source.open.options;
    VARVE_TRY(model::choose_table(jss::format(), name, options));
    const auto spec = std::ranges::find_if(specs, [&](const jss::TableSpec& one) {
      return one.name == name || one.collection == name;
    });
    if (spec != specs.end()) {  // every recording has the events of the table `accounts`
      collections.names.insert(spec->collection);
      has_records = true;
    }
  }
  if (!has_records) {
    return fail(ErrorCode::invalid_argument, model::k_table_option,
                "pass --table with a table of live records, such as posts, or --lexicon");
  }
  return {};
}

std::vector<FilterTerm> filter_terms(const serve::NameSet& collections) {
  return serve::HistoryScope{{true}, collections}.predicate().terms;
}

Result<void> check_filter(serve::RecordWorld& world, FeedOptions& options) {
  serve::RecordOptions silent = options.record;  // the recorder gives the warnings
  silent.notify = [](const std::string&) {};
  std::ranges::copy(filter_terms(options.asked.collections), std::back_inserter(silent.filters));
  serve::FeedFilter filter(world, silent);
  VARVE_TRY(filter.load());
  VARVE_ASSIGN(options.record.accounts, serve::settled_account_options(options.urls, silent));
  return serve::check_refetch(silent, filter);
}

}  // namespace varve::feed
