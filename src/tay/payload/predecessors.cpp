// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/predecessors.hpp"

#include <algorithm>
#include <string>

#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

constexpr const char* k_after_argument = "varve:after";
constexpr const char* k_always_argument = "varve:always";

Predecessors take_predecessors(MapFields& args) {
  return {read_job_ids(args, k_after_argument), is_set(args, k_always_argument)};
}

std::unexpected<Error> bad_dependent(std::string message) {
  return fail(ErrorCode::invalid_argument, "invalid_definition", std::move(message));
}

}  // namespace

std::vector<Id> read_job_ids(MapFields& in, std::string_view key) {
  std::vector<Id> out;
  for (const ByteSpan item : given_list(in, key)) {
    const std::optional<Id> id = job_id_of(in.text_of(item));
    in.require(id.has_value());
    out.push_back(id.value_or(Id{}));
  }
  std::ranges::sort(out);
  out.erase(std::ranges::unique(out).begin(), out.end());
  return out;
}

Json job_ids_json(std::span<const Id> ids) {
  Json out = Json::array();
  for (const Id& id : ids) {
    out.push(base::to_hex(id));
  }
  return out;
}

Predecessors predecessors_of(const DefinitionView& definition) {
  if (!definition.worker_key.starts_with(k_dependent_prefix) ||
      definition.worker_key == k_dependent_prefix) {
    return {};
  }
  MapFields args(definition.args);
  Predecessors out = take_predecessors(args);
  return args.good() && out.ids.size() <= k_max_predecessors ? out : Predecessors();
}

Result<void> encode_dependent(DefinitionFields fields, const Predecessors& after, Bytes& out) {
  if (fields.worker_key.starts_with(k_dependent_prefix)) {
    return bad_dependent(
        "a task's name must not begin with `after:`, which marks a job that waits for others");
  }
  if (after.ids.empty()) {
    encode_definition(fields, out);
    return {};
  }
  if (after.ids.size() > k_max_predecessors) {
    return bad_dependent(base::format("a job can wait for at most {} others, not for {}",
                                      k_max_predecessors, after.ids.size()));
  }
  const std::string worker_key = base::format("{}{}", k_dependent_prefix, fields.worker_key);
  const MapFields own(fields.args);
  if (!is_key(worker_key) || own.has(k_after_argument) || own.has(k_always_argument)) {
    return bad_dependent(
        "a job that waits for others needs a task's name of at most 249 bytes, and no argument "
        "named `varve:after` or `varve:always`");
  }
  Json added = Json::object().set(k_after_argument, job_ids_json(after.ids));
  if (after.always) {
    added.set(k_always_argument, true);
  }
  // The two objects are joined as text, because its encoder puts the keys in order.
  std::string joined = added.text();
  if (own.size() != 0) {
    joined.back() = ',';
    joined.append(value_json(fields.args), 1);
  }
  Bytes args;
  VARVE_TRY(encode_json(joined, false, args));
  fields.worker_key = worker_key;
  fields.args = args;
  encode_definition(fields, out);
  return {};
}

Bytes plain_definition(const DefinitionView& dependent) {
  MapFields stored(dependent.args);
  take_predecessors(stored);
  Bytes args;
  stored.encode_unread(args);
  Bytes out;
  encode_definition({.args = args,
                     .worker_key = dependent.worker_key.substr(k_dependent_prefix.size()),
                     .queue_key = dependent.queue_key,
                     .max_attempts = dependent.max_attempts,
                     .timeout_ms = dependent.timeout_ms,
                     .scheduled_at = dependent.scheduled_at,
                     .availability_key = dependent.availability_key,
                     .retries_forever = dependent.retries_forever},
                    out);
  return out;
}

}  // namespace varve::tay
