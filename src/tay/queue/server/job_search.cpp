// SPDX-License-Identifier: MIT OR Apache-2.0
// A search scans the table, because a sorted index would cost every job memory and time for a rare
// request.
#include "tay/queue/server/job_search.hpp"

#include <algorithm>
#include <ranges>

#include "base/assert.hpp"
#include "base/cursor.hpp"
#include "base/text_coding.hpp"
#include "model/job_diagnostic.hpp"
#include "model/job_queue_format.hpp"
#include "model/job_story.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

// In the unit of JobSearch::advance(), which is about ten nanoseconds.
constexpr std::uint64_t k_match_work = 4;
constexpr std::uint64_t k_lookup_work = 2;  // of whether a job has an error
constexpr std::uint64_t k_read_work = 256;  // and one for each byte that is searched
// Each may have 24 bytes for every job.
constexpr std::size_t k_max_paused_searches = 16;
constexpr std::uint64_t k_max_search_pause_ms = 10'000;

JobRank job_rank(const JobId& id, std::uint64_t inserted_at, bool newest) {
  return {newest ? ~inserted_at : 0, base::u64be(id.data()), base::u64be(id.data() + 8)};
}

// The id, and with `newest` the time of insertion. In hex digits, this is `after` and `next`.
Bytes cursor_of(const JobRank& rank, bool newest) {
  Bytes out;
  base::ByteWriter cursor(out);
  cursor.u64be(rank[1]);
  cursor.u64be(rank[2]);
  if (newest) {
    cursor.u64be(~rank[0]);
  }
  return out;
}

JobRank rank_after(MapFields& in, bool newest) {
  if (!is_given(in, "after")) {
    return {};
  }
  const auto bytes = base::from_hex(in.text("after"));
  if (!bytes || bytes->size() != k_id_bytes + (newest ? sizeof(std::uint64_t) : 0)) {
    in.require(false);
    return {};
  }
  return job_rank(load_id(bytes->data()), newest ? base::u64be(bytes->data() + k_id_bytes) : 0,
                  newest);
}

// A job that has failed under another engine has only the kind of its failure.
std::string_view failure_message(const Job& job, const std::optional<JobError>& error) {
  if (error && !error->message.empty()) {
    return error->message;
  }
  return model::diagnostic_text(job.diagnostic);
}

}  // namespace

Result<JobQuery> read_job_query(MapFields& in) {
  JobQuery out;
  for (const ByteSpan item : given_list(in, "states")) {
    if (in.text_of(item) == "held") {
      out.only_held = true;
      continue;
    }
    const auto state = job_state_of(in.text_of(item));
    in.require(state.has_value());
    out.states |= 1U << static_cast<unsigned>(state.value_or(JobState()));
  }
  for (const ByteSpan item : given_list(in, "queues")) {
    out.queues.emplace_back(in.text_of(item));
  }
  if (is_given(in, "task")) {
    out.task = in.text("task");
  }
  if (is_given(in, "job_id")) {
    out.id = job_id_of(in.text("job_id"));
    in.require(out.id.has_value());
  }
  out.error = is_given(in, "error") ? in.text("error") : "";
  out.search = is_given(in, "search") ? in.text("search") : "";
  out.newest = is_set(in, "newest");
  out.after = rank_after(in, out.newest);
  in.require(!is_given(in, "limit") || in.integer("limit") != 0);
  if (!in.good()) {
    return fail(ErrorCode::invalid_argument, "filter",
                "`states` and `queues` must be lists of names, `job_id` and `after` job ids, and "
                "`limit` a positive integer");
  }
  return out;
}

bool job_mentions(std::string_view text, const Job& job, ByteSpan args, const ErrorLog& errors) {
  if (model::arguments_mention(value_json(args), text)) {
    return true;
  }
  const std::optional<JobError> error = errors.find(job.id, job.inserted_at);
  return model::error_mentions(failure_message(job, error), text) ||
         (error && model::error_mentions(error->traceback, text));
}

JobSearch::JobSearch(JobQuery query, const JobTable& table, std::uint64_t wanted)
    : query_(std::move(query)), wanted_(wanted), end_(static_cast<Index>(table.size())) {
  VARVE_ASSERT(wanted != 0);
  if (query_.id) {
    first_ = table.index_of(*query_.id).value_or(end_);
    end_ = std::min(end_, first_ + 1);
  }
  // No step then has to move them, and the pages that no match reaches take no memory.
  if (wanted_ >= end_ - first_) {
    kept_.reserve(end_ - first_);
  }
}

JobSearch::Keys JobSearch::keys_in(const JobTable& table) const {
  Keys out;
  for (const std::string& queue : query_.queues) {
    if (const auto key = table.text_index(queue)) {
      out.queues.push_back(*key);
    }
  }
  if (query_.task) {
    out.task = table.text_index(*query_.task);
  }
  return out;
}

bool JobSearch::has_wanted_fields(const JobSource& source, const Keys& keys, const Job& job) const {
  return (query_.states == 0 ||
          (query_.states >> static_cast<unsigned>(source.table.shown_state(job)) & 1U) != 0) &&
         (!query_.task || keys.task == job.worker) &&
         (query_.queues.empty() || std::ranges::contains(keys.queues, job.queue)) &&
         (!query_.only_held || is_on_hold(source.holds, job));
}

Result<bool> JobSearch::has_wanted_texts(const JobSource& source, Index index,
                                         std::uint64_t& spent) const {
  const Job& job = source.table.jobs()[index];
  if (query_.error.empty() && query_.search.empty()) {
    return true;
  }
  const std::uint64_t error_bytes = source.errors.error_bytes(job.id);
  spent += k_lookup_work + (error_bytes != 0 ? k_read_work + error_bytes : 0);
  if (!query_.error.empty()) {
    if (error_bytes == 0 && job.diagnostic == 0) {
      return false;
    }
    const std::optional<JobError> error = source.errors.find(job.id, job.inserted_at);
    if (!model::error_mentions(failure_message(job, error), query_.error)) {
      return false;
    }
  }
  if (query_.search.empty()) {
    return true;
  }
  spent += k_read_work + job.definition_length;
  VARVE_ASSIGN(const ByteSpan definition, source.definition(index));
  return job_mentions(query_.search, job, decode_definition(definition).value().args,
                      source.errors);
}

void JobSearch::keep(const JobRank& rank) {
  kept_.push_back(rank);
  std::ranges::push_heap(kept_, std::greater());
  if (kept_.size() / 2 >= wanted_) {
    const auto unwanted = kept_.begin() + static_cast<std::ptrdiff_t>(wanted_);
    std::ranges::nth_element(kept_, unwanted);
    first_dropped_ = *unwanted;
    kept_.erase(unwanted, kept_.end());
    std::ranges::make_heap(kept_, std::greater());
  }
}

Result<bool> JobSearch::advance(const JobSource& source, std::uint64_t work,
                                const std::function<void(Index)>& count) {
  VARVE_ASSERT(end_ <= source.table.size());
  const Keys keys = keys_in(source.table);
  // From the end, where the newest jobs are, so that a listing of those soon has what it wants.
  for (std::uint64_t spent = 0; end_ != first_ && spent < work; ++spent) {
    const Index index = --end_;
    const Job& job = source.table.jobs()[index];
    if (!has_wanted_fields(source, keys, job)) {
      continue;
    }
    const JobRank rank = job_rank(job.id, job.inserted_at, query_.newest);
    if (rank <= query_.after) {
      continue;
    }
    if (first_dropped_ && rank > *first_dropped_) {
      ++matches_;
      continue;
    }
    VARVE_ASSIGN(const bool matches, has_wanted_texts(source, index, spent));
    if (!matches) {
      continue;
    }
    spent += k_match_work;
    if (count) {
      count(index);
    } else {
      keep(rank);
    }
    ++matches_;
  }
  return end_ == first_;
}

Result<std::optional<JobSearch::Index>> JobSearch::take(const JobSource& source) {
  VARVE_ASSERT(end_ == first_ && !is_empty());
  std::ranges::pop_heap(kept_, std::greater());
  query_.after = kept_.back();
  kept_.pop_back();
  --matches_;
  const auto index = source.table.index_of(load_id(cursor_of(query_.after, false).data()));
  if (!index) {
    return std::nullopt;
  }
  const Job& job = source.table.jobs()[*index];
  // A later job with the same id has another place among the newest.
  if (job_rank(job.id, job.inserted_at, query_.newest) != query_.after ||
      !has_wanted_fields(source, keys_in(source.table), job)) {
    return std::nullopt;
  }
  std::uint64_t spent = 0;
  VARVE_ASSIGN(const bool matches, has_wanted_texts(source, *index, spent));
  return matches ? index : std::nullopt;
}

Json JobSearch::page_members(std::uint64_t taken) const {
  const bool has_more = !is_empty() || first_dropped_;
  Json out = Json::object();
  out.set("matches", matches_ + taken)
      .set("newest", query_.newest)
      .set("next", has_more ? Json(base::to_hex(cursor_of(query_.after, query_.newest))) : Json());
  return out;
}

void PausedSearches::put(JobSearch search, std::uint64_t now_ms) {
  if (paused_.size() == k_max_paused_searches) {
    paused_.erase(paused_.begin());
  }
  paused_.push_back({std::move(search), now_ms});
}

// The newest, because an older one may have been abandoned, and lack recent matches.
std::optional<JobSearch> PausedSearches::take(const JobQuery& query) {
  const auto found = std::ranges::find_last_if(
      paused_, [&](const Paused& one) { return one.search.query() == query; });
  if (found.empty()) {
    return std::nullopt;
  }
  JobSearch out = std::move(found.front().search);
  paused_.erase(found.begin());
  return out;
}

void PausedSearches::expire(std::uint64_t now_ms) {
  std::erase_if(paused_,
                [&](const Paused& one) { return now_ms - one.since_ms > k_max_search_pause_ms; });
}

}  // namespace varve::tay
