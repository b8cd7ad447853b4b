// SPDX-License-Identifier: MIT OR Apache-2.0
// What a request asks of the records, checked.

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/article.hpp"
#include "base/format.hpp"
#include "base/time_text.hpp"
#include "base/words.hpp"
#include "explorer/record_pages.hpp"
#include "http/parameters.hpp"

namespace varve::serve {

namespace {

constexpr std::uint64_t k_most_rows = 500;
constexpr std::uint64_t k_latest_ms = 800;
constexpr std::size_t k_most_terms = 64;
constexpr std::size_t k_longest_value = 2048;

std::string_view verb_of(Face face) { return face == Face::log ? "cat" : "state"; }

const FilterSpec* find_filter(const Format& format, Face face, std::string_view name) {
  const auto found = std::ranges::find_if(format.filters(), [&](const FilterSpec& filter) {
    return filter.name == name && base::lists_word(filter.verbs, verb_of(face));
  });
  return found == format.filters().end() ? nullptr : &*found;
}

Result<void> take_term(const Format& format, const std::string& name, const std::string& value,
                       RecordQuery& query) {
  const FilterSpec* filter = find_filter(format, query.face, name);
  if (filter == nullptr) {
    return bad_parameter(name, base::format("the {} of {} store has no filter with that name",
                                            query.face == Face::log ? "log" : "state",
                                            base::with_article(format.name())));
  }
  if (value.empty() || value.size() > k_longest_value ||
      (!filter->choices.empty() && !base::lists_word(filter->choices, value))) {
    return bad_parameter(name, "not a valid value for this filter");
  }
  const auto same = std::ranges::count(query.predicate.terms, name, &FilterTerm::name);
  if (query.predicate.terms.size() == k_most_terms || (same != 0 && !filter->repeatable)) {
    return bad_parameter(name, "given too many times");
  }
  query.predicate.terms.push_back({name, value});
  return {};
}

constexpr std::uint64_t k_max_now_us = 253'402'300'800'000'000;  // the year 10000

}  // namespace

Result<std::optional<std::int64_t>> time_parameter(const HttpRequest& request,
                                                   const std::string& name,
                                                   std::vector<std::string>& warnings) {
  VARVE_ASSIGN(const std::string text, text_parameter(request, name, k_longest_value));
  if (text.empty()) {
    return std::nullopt;
  }
  // A client that repeats a slow request fixes `now`, so that "1h ago" stays the same query.
  VARVE_ASSIGN(const auto now, unsigned_parameter(request, "now"));
  if (now > k_max_now_us) {
    return bad_parameter("now", "must be microseconds since 1970");
  }
  const auto time = base::parse_typed_time(
      text, now ? static_cast<std::int64_t>(*now) : io::system_environment().now_us());
  if (!time) {
    return bad_parameter(name, base::time_refusal(text));
  }
  // The page labels its time fields as UTC, so a missing offset needs no warning.
  if (!time->warning.empty() && !text.contains(':')) {
    warnings.push_back(name + ' ' + text + ": " + time->warning);
  }
  return time->microseconds;
}

namespace {

Result<void> take_places(const Format& format, const HttpRequest& request, RecordQuery& query) {
  VARVE_ASSIGN(query.after, unsigned_parameter(request, "after"));
  VARVE_ASSIGN(query.before, unsigned_parameter(request, "before"));
  VARVE_ASSIGN(query.predicate.seq_first, unsigned_parameter(request, "from"));
  VARVE_ASSIGN(query.predicate.seq_last, unsigned_parameter(request, "to"));
  VARVE_ASSIGN(query.predicate.since_us, time_parameter(request, "since", query.warnings));
  VARVE_ASSIGN(query.predicate.until_us, time_parameter(request, "until", query.warnings));
  VARVE_ASSIGN(const auto start, unsigned_parameter(request, "start"));
  query.start = start.value_or(0);
  VARVE_ASSIGN(const auto limit, unsigned_parameter(request, "limit"));
  if (limit.value_or(1) == 0 || limit.value_or(1) > k_most_rows) {
    return bad_parameter("limit", base::format("must be from 1 to {}", k_most_rows));
  }
  query.limit = static_cast<std::size_t>(limit.value_or(query.limit));
  VARVE_ASSIGN(const auto soon, unsigned_parameter(request, "soon"));
  if (soon) {
    query.soon = std::chrono::milliseconds(std::min(*soon, k_latest_ms));
  }
  const Predicate& predicate = query.predicate;
  const bool seq = query.after || query.before || predicate.seq_first || predicate.seq_last;
  if (seq && !query.by_seq(format)) {
    return bad_parameter("seq", "these records have no sequence numbers");
  }
  if ((predicate.since_us || predicate.until_us) &&
      (query.face != Face::log || !format.has_time())) {
    return bad_parameter("since", "these records have no timestamps");
  }
  if ((query.after && query.before) || ((query.after || query.before) && query.start != 0)) {
    return bad_parameter("after", "give only one of after, before and start");
  }
  return {};
}

}  // namespace

std::string RecordQuery::list_key() const {
  std::string key = base::format("{} {} {} {}", face == Face::log ? "log" : "state", newest_first,
                                 partial, numbers);
  const auto add = [&](const auto& value) {
    key += value ? base::format(" {}", *value) : std::string(" -");
  };
  add(predicate.seq_first);
  add(predicate.seq_last);
  add(predicate.since_us);
  add(predicate.until_us);
  for (const FilterTerm& term : predicate.terms) {
    key += base::format("\n{}:{}{}", term.value.size(), term.name, term.value);
  }
  return key;
}

Result<RecordQuery> parse_record_query(const Format& format, const HttpRequest& request) {
  RecordQuery query;
  VARVE_ASSIGN(const std::string face, choice_parameter(request, "face", "log state"));
  query.face = face == "state" ? Face::state : Face::log;
  VARVE_ASSIGN(query.newest_first, flag_parameter(request, "reverse"));
  VARVE_ASSIGN(query.partial, flag_parameter(request, "partial"));
  VARVE_ASSIGN(query.numbers, flag_parameter(request, "numbers"));
  VARVE_TRY(take_places(format, request, query));
  constexpr std::string_view k_own =
      "face reverse partial after before from to since until now start limit soon numbers "
      "generation";
  for (const auto& [name, value] : request.parameters) {
    if (name.starts_with("f.")) {
      VARVE_TRY(take_term(format, name.substr(2), value, query));
    } else if (!base::lists_word(k_own, name)) {
      return bad_parameter(name, "unknown parameter; filter names begin with f.");
    }
  }
  return query;
}

Json filters_json(const Format& format, Face face) {
  Json list = Json::array();
  for (const FilterSpec& filter : format.filters()) {
    if (!base::lists_word(filter.verbs, verb_of(face))) {
      continue;
    }
    const std::vector<std::string> choices = base::split_words(filter.choices);
    list.push(Json::object()
                  .set("name", filter.name)
                  .set("value", filter.value_name)
                  .set("help", filter.help)
                  .set("repeatable", filter.repeatable)
                  .set("choices", Json::Array(choices.begin(), choices.end())));
  }
  return list;
}

}  // namespace varve::serve
