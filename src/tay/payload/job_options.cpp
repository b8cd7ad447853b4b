// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/job_options.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <string>
#include <utility>

#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

constexpr std::array<std::string_view, 2> k_catch_up_words = {"latest", "all"};
constexpr std::array<std::string_view, 3> k_overlap_words = {"skip", "queue", "allow"};
constexpr std::array<std::pair<std::string_view, std::uint64_t>, 4> k_interval_units = {
    {{"seconds", 1000}, {"minutes", 60'000}, {"hours", 3'600'000}, {"days", 86'400'000}}};

template <class Enum, std::size_t Size>
void read_word(MapFields& in, std::string_view key, const std::array<std::string_view, Size>& words,
               Enum& out) {
  if (is_given(in, key)) {
    const auto found = std::ranges::find(words, in.text(key));
    in.require(found != words.end());
    out = found != words.end() ? static_cast<Enum>(found - words.begin()) : out;
  }
}

// The option `name` in seconds, or `name_ms`.
std::optional<std::uint64_t> duration_option(MapFields& in, const std::string& name) {
  const bool in_seconds = is_given(in, name);
  if (is_given(in, name + "_ms")) {
    in.require(!in_seconds);
    return in.time(name + "_ms");
  }
  return in_seconds ? std::optional(duration_ms(in, name, 1000)) : std::nullopt;
}

Result<void> read_job_terms(MapFields& in, JobTerms& out) {
  if (is_given(in, "lock")) {
    out.lock = in.text("lock");
    in.require(is_key(out.lock));
  }
  out.expires_after_ms = duration_option(in, "expires").value_or(k_nil);
  if (is_given(in, "expires_at")) {
    in.require(out.expires_after_ms == k_nil);
    out.expires_at_ms = in.time("expires_at");
  }
  out.has_own_timeout = is_set(in, "own_timeout");
  if (!in.good()) {
    return fail(ErrorCode::invalid_argument, "invalid_options",
                "`lock` must be text of 1 to 255 bytes; give one of `expires` in seconds, "
                "`expires_ms`, and `expires_at` in whole milliseconds since 1970");
  }
  return {};
}

void read_retries(MapFields& in, JobDefinition& out) {
  if (!is_given(in, "retries")) {
    return;
  }
  out.retries_forever = base::u8(in.value("retries").front()) == k_tag_text;
  in.require(!out.retries_forever || in.text("retries") == k_infinity);
  out.max_attempts =
      out.retries_forever
          ? k_max_attempt
          : static_cast<std::uint32_t>(in.integer("retries", 0, k_max_attempt - 1)) + 1;
}

Result<void> read_job_options(MapFields& in, JobRequest& out) {
  const auto check = [&in](const char* rule) -> Result<void> {
    return in.good() ? Result<void>() : fail(ErrorCode::invalid_argument, "invalid_options", rule);
  };
  JobDefinition& job = out.definition;
  VARVE_TRY(check("`options` must be a JSON object"));
  if (is_given(in, "id")) {
    out.id = job_id_of(in.text("id"));
    in.require(out.id && !is_given(in, "submission_id"));
  } else if (is_given(in, "submission_id")) {
    in.require(!in.text("submission_id").empty());
    out.id = derived_job_id("submission", in.text("submission_id"));
  }
  VARVE_TRY(check("give either `id`, as 32 hex digits, or `submission_id`, as any text"));
  out.delay_ms = duration_option(in, "delay");
  if (is_given(in, "run_at")) {
    in.require(!out.delay_ms);
    job.scheduled_at_ms = in.time("run_at");
  }
  VARVE_TRY(
      check("give one of `delay` in seconds, `delay_ms`, and `run_at` in whole milliseconds "
            "since 1970; none may be negative"));
  const std::uint64_t timeout_ms = duration_option(in, "timeout").value_or(job.timeout_ms);
  in.require(timeout_ms >= 1 && timeout_ms <= k_max_timeout_ms);
  job.timeout_ms = static_cast<std::uint32_t>(timeout_ms);
  VARVE_TRY(check("give either `timeout` in seconds or `timeout_ms`, from 1 ms to 24 hours"));
  read_retries(in, job);
  VARVE_TRY(check("`retries` must be an integer from 0 to 65534, or \"infinity\""));
  if (is_given(in, "queue")) {
    job.queue_key = in.text("queue");
  }
  VARVE_TRY(check("`queue` must be text"));
  in.require(!is_given(in, "backoff") || in.text("backoff") == "exponential");
  VARVE_TRY(check("`backoff` must be \"exponential\""));
  in.require(!is_given(in, "durability") || in.text("durability") == "persistent" ||
             in.text("durability") == "volatile");
  VARVE_TRY(check("`durability` must be \"persistent\" or \"volatile\""));
  if (is_given(in, "availability_key")) {
    job.availability_key = in.text("availability_key");
    in.require(is_name(job.availability_key) &&
               (!is_given(in, "durability") || in.text("durability") != "volatile"));
  }
  VARVE_TRY(
      check("`availability_key` must be text of 1 to 128 bytes, and the job cannot be volatile"));
  VARVE_TRY(read_job_terms(in, out.terms));
  out.after = {read_job_ids(in, "after"), is_set(in, "always")};
  in.require(!out.after.always || is_given(in, "after"));
  VARVE_TRY(check("`after` must be a list of job ids, and `always` a boolean that needs `after`"));
  if (in.has_unread()) {
    Bytes unknown;
    in.encode_unread(unknown);
    return fail(ErrorCode::invalid_argument, "invalid_options",
                "unsupported options: " + value_json(unknown));
  }
  return {};
}

// What a request and a stored definition have in common.
Result<void> read_schedule_rules(MapFields& in, std::uint32_t default_attempts,
                                 ScheduleDefinition& out) {
  if (is_given(in, "timezone")) {
    out.timezone = in.text("timezone");
  }
  read_word(in, "catch_up", k_catch_up_words, out.catch_up);
  read_word(in, "overlap", k_overlap_words, out.overlap);
  if (!in.good()) {
    return fail(
        ErrorCode::invalid_argument, "invalid_schedule",
        "a schedule needs `cron` as text or `every` with one positive unit, such as "
        "{\"seconds\": 5}; `catch_up` may be latest or all, and `overlap` skip, queue or allow");
  }
  VARVE_ASSIGN(JobRequest request, read_job_request(in, default_attempts));
  if (request.terms.expires_at_ms != k_nil) {
    return fail(ErrorCode::invalid_argument, "invalid_options",
                "the jobs of a schedule cannot expire at a fixed time; give `expires` instead");
  }
  if (!request.after.ids.empty()) {
    return fail(ErrorCode::invalid_argument, "invalid_options",
                "the jobs of a schedule cannot wait for other jobs");
  }
  // An id among the options has no effect: each job gets that of its due time.
  out.job = std::move(request.definition);
  out.job_delay_ms = request.delay_ms;
  return {};
}

// What the original engine cannot parse in a schedule; null if there is nothing.
const char* engine_objection(const ScheduleDefinition& definition) {
  if (definition.cron.find_first_not_of("0123456789*,-+/ \t") != std::string::npos) {
    return "its cron expression has names instead of numbers";
  }
  const std::string& zone = definition.timezone;
  const bool is_offset =
      zone == "UTC" || zone == "Z" || zone.starts_with('+') || zone.starts_with('-');
  return is_offset ? nullptr : "its time zone is a name instead of an offset";
}

}  // namespace

std::uint64_t duration_ms(MapFields& in, std::string_view key, std::uint64_t unit_ms) {
  const ByteSpan value = in.value(key);
  if (value.empty() || base::u8(value[0]) != k_tag_float) {
    return in.integer_of(value, 0, k_time_max / unit_ms) * unit_ms;
  }
  const double ms =
      std::bit_cast<double>(base::u64be(value.data() + 1)) * static_cast<double>(unit_ms);
  const bool fits = ms >= 0 && ms < static_cast<double>(k_time_max);
  in.require(fits);
  return fits ? static_cast<std::uint64_t>(std::llround(ms)) : 0;
}

bool has_long_collection(ByteSpan value) {
  for (std::size_t at = 0; at < value.size();) {
    const std::uint8_t tag = base::u8(value[at++]);
    if (tag >= k_tag_list) {
      if (base::u32be(&value[at]) > k_max_sdk_items) {
        return true;
      }
      at += sizeof(std::uint32_t);
    } else if (tag >= k_tag_text) {
      at += sizeof(std::uint32_t) + base::u32be(&value[at]);
    } else if (tag >= k_tag_negative) {
      at += sizeof(std::uint64_t);
    }
  }
  return false;
}

std::optional<JobId> job_id_of(std::string_view digits) {
  const auto bytes = base::from_hex(digits);
  if (!bytes || bytes->size() != k_id_bytes || is_zero(load_id(bytes->data()))) {
    return std::nullopt;
  }
  return load_id(bytes->data());
}

JobId derived_job_id(std::string_view kind, std::string_view name) {
  const std::string text = std::string(kind) + ':' + std::string(name);
  return load_id(base::sha256(base::as_bytes(text)).data());
}

std::string storable_schedule_id(std::string_view id) {
  return id.size() <= k_max_name_bytes ? std::string(id)
                                       : base::to_hex(derived_job_id("declaration", id));
}

Result<JobRequest> read_job_request(MapFields& in, std::uint32_t default_attempts) {
  JobRequest out;
  out.definition.max_attempts = default_attempts;
  out.definition.worker_key = in.text("task");
  const ByteSpan args = is_given(in, "args") ? in.map("args") : ByteSpan();
  if (!in.good()) {
    return fail(ErrorCode::invalid_argument, "invalid_definition",
                "`task` must be text, and `args` a JSON object");
  }
  if (!args.empty()) {
    out.definition.args_json = value_json(args);
  }
  if (is_given(in, "options")) {
    MapFields options(in.value("options"));
    VARVE_TRY(read_job_options(options, out));
  }
  return out;
}

Json job_request_json(const JobDefinition& definition, const std::optional<JobId>& id,
                      const JobTerms& terms, std::optional<std::uint64_t> delay_ms,
                      const Predecessors& after) {
  Json options = Json::object();
  options.set("queue", definition.queue_key)
      .set("retries",
           definition.retries_forever ? Json(k_infinity) : Json(definition.max_attempts - 1))
      .set("timeout_ms", definition.timeout_ms);
  if (id) {
    options.set("id", base::to_hex(*id));
  }
  if (definition.scheduled_at_ms) {
    options.set("run_at", *definition.scheduled_at_ms);
  }
  if (delay_ms) {
    options.set("delay_ms", *delay_ms);
  }
  if (!definition.availability_key.empty()) {
    options.set("availability_key", definition.availability_key);
  }
  if (!terms.lock.empty()) {
    options.set("lock", terms.lock);
  }
  if (terms.expires_at_ms != k_nil) {
    options.set("expires_at", terms.expires_at_ms);
  }
  if (terms.expires_after_ms != k_nil) {
    options.set("expires_ms", terms.expires_after_ms);
  }
  if (terms.has_own_timeout) {
    options.set("own_timeout", true);
  }
  if (!after.ids.empty()) {
    options.set("after", job_ids_json(after.ids)).set("always", after.always);
  }
  Json out = Json::object();
  out.set("task", definition.worker_key)
      .set("args", Json::raw(definition.args_json))
      .set("options", std::move(options));
  return out;
}

Result<ScheduleDefinition> read_schedule_request(MapFields& in, std::uint64_t now,
                                                 std::uint32_t default_attempts) {
  ScheduleDefinition out;
  if (is_given(in, "start_at")) {
    in.require(!is_given(in, "delay"));
    out.start_at_ms = in.time("start_at");
  } else if (is_given(in, "delay")) {
    out.start_at_ms = now + duration_ms(in, "delay", 1000);
  }
  if (!in.good()) {
    return fail(ErrorCode::invalid_argument, "invalid_schedule",
                "give either `delay` in seconds or `start_at` in whole milliseconds since 1970");
  }
  if (is_given(in, "cron")) {
    out.cron = in.text("cron");
  }
  if (is_given(in, "every")) {
    MapFields every(in.value("every"));
    for (const auto& [unit, unit_ms] : k_interval_units) {
      if (every.has(unit)) {
        out.every_ms = duration_ms(every, unit, unit_ms);
      }
    }
    in.require(every.good() && every.size() == 1 && out.every_ms != 0);
  }
  VARVE_TRY(read_schedule_rules(in, default_attempts, out));
  return out;
}

Result<Bytes> encode_schedule_definition(const ScheduleDefinition& definition) {
  const bool is_cron = !definition.cron.empty();
  Json map = job_request_json(definition.job, std::nullopt, {}, definition.job_delay_ms);
  map.set("catch_up", k_catch_up_words.at(static_cast<std::size_t>(definition.catch_up)))
      .set("overlap", k_overlap_words.at(static_cast<std::size_t>(definition.overlap)))
      .set("timezone", is_cron ? Json(definition.timezone) : Json())
      .set("kind", is_cron ? "cron" : "every")
      .set("expression", is_cron ? Json(definition.cron) : Json(definition.every_ms));
  Bytes out;
  VARVE_TRY(encode_json(map.text(), false, out));
  return out;
}

ScheduleInfo stored_schedule_info(const std::string& id, const Schedule& stored) {
  ScheduleInfo out;
  out.id = id;
  out.revision = stored.revision;
  out.next_at_ms = stored.next_at;
  if (stored.last_at != k_nil) {
    out.last_at_ms = stored.last_at;
  }
  MapFields in(stored.definition);
  if (in.text("kind") == "cron") {
    out.definition.cron = in.text("expression");
  } else {
    out.definition.every_ms = in.integer("expression");
  }
  // Only a schedule with the original engine's defaults is stored without `retries`.
  if (const auto read = read_schedule_rules(in, k_tay_attempts, out.definition); !read) {
    out.problem = read.error().message;
  }
  out.cancelled = stored.cancelled_at != k_nil;
  if (out.cancelled) {
    out.cancelled_at_ms = stored.cancelled_at;
  } else if (const char* const objection = engine_objection(out.definition)) {
    out.warning = "the original engine would skip the schedule '" + id + "', because " + objection;
  }
  return out;
}

}  // namespace varve::tay
