// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/queue/files/policy_file.hpp"

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <tuple>
#include <utility>

#include "io/disk_reserve.hpp"
#include "io/publish.hpp"
#include "io/small_file.hpp"
#include "io/take_after.hpp"
#include "model/repair_advice.hpp"
#include "tay/codec/record.hpp"
#include "tay/payload/event.hpp"
#include "tay/payload/value_json.hpp"
#include "tay/read/window.hpp"

namespace varve::tay {

namespace {

// The server keeps a time for each run of the last period.
constexpr std::uint32_t k_max_rate = 1'000'000;
constexpr std::uint64_t k_max_policy_ms = std::uint64_t{366} * 86'400'000;

std::unexpected<Error> bad_policy(std::string message) {
  return fail(ErrorCode::invalid_argument, "invalid_policy", std::move(message));
}

template <class Integer>
Result<void> read_policy_number(MapFields& in, const std::string& key, Integer& out) {
  if (!in.has(key)) {
    return {};
  }
  const std::string text = value_json(in.value(key));
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), out);
  if (error != std::errc() || *end != '\0') {
    return bad_policy(key + " is not an integer, or is out of range: " + text);
  }
  return {};
}

Result<QueuePolicies> decode_policies(ByteSpan bytes) {
  const DecodedRecord record = decode_record(bytes);
  if (record.status != RecordStatus::record || record.header.frame_bytes() != bytes.size()) {
    return bad_policy("the file's length or checksum is wrong");
  }
  Bytes value;
  VARVE_TRY(encode_json(base::as_text(record.payload), false, value));
  MapFields all(value);
  QueuePolicies out;
  for (const ByteSpan item : all.list("policies")) {
    MapFields in(item);
    const std::string queue(in.text("queue"));
    VARVE_ASSIGN(out[queue], changed_policy({}, in.map("policy")));
    VARVE_TRY(check_policy(queue, out[queue]));
  }
  if (!all.complete()) {
    return bad_policy("the file has no list of policies");
  }
  return out;
}

}  // namespace

Result<void> check_policy(std::string_view queue, const QueuePolicy& policy) {
  if (!is_key(queue)) {
    return bad_policy("a queue's key must be 1 to 255 bytes of UTF-8 without U+0000");
  }
  if (policy.rate > k_max_rate || policy.rate_period_ms == 0) {
    return bad_policy("a rate is at most 1000000 runs, in a period of at least 1 ms");
  }
  if (std::max({policy.rate_period_ms, policy.backoff_ms, policy.max_backoff_ms}) >
      k_max_policy_ms) {
    return bad_policy("a period or backoff is at most 366 days");
  }
  return {};
}

Result<QueuePolicy> changed_policy(QueuePolicy policy, ByteSpan changes) {
  MapFields in(changes);
  VARVE_TRY(read_policy_number(in, "concurrency", policy.concurrency));
  VARVE_TRY(read_policy_number(in, "rate", policy.rate));
  VARVE_TRY(read_policy_number(in, "rate_period_ms", policy.rate_period_ms));
  VARVE_TRY(read_policy_number(in, "priority", policy.priority));
  VARVE_TRY(read_policy_number(in, "backoff_ms", policy.backoff_ms));
  VARVE_TRY(read_policy_number(in, "max_backoff_ms", policy.max_backoff_ms));
  if (in.has("paused")) {
    policy.paused = in.boolean("paused");
  }
  if (!in.complete()) {
    return bad_policy(
        "a policy has only the integers concurrency, rate, rate_period_ms, priority, backoff_ms "
        "and max_backoff_ms, and the boolean paused");
  }
  return policy;
}

Json policy_json(const QueuePolicy& policy) {
  Json out = Json::object();
  out.set("concurrency", policy.concurrency)
      .set("rate", policy.rate)
      .set("rate_period_ms", policy.rate_period_ms)
      .set("priority", policy.priority)
      .set("paused", policy.paused)
      .set("backoff_ms", policy.backoff_ms)
      .set("max_backoff_ms", policy.max_backoff_ms);
  return out;
}

Json policies_json(const QueuePolicies& policies) {
  Json all = Json::array();
  for (const auto& [queue, policy] : policies) {
    all.push(Json::object().set("queue", queue).set("policy", policy_json(policy)));
  }
  return std::move(Json::object().set("policies", std::move(all)));
}

Result<QueuePolicies> read_policies(const io::Directory& root) {
  VARVE_ASSIGN(const auto file, open_copied_file(root, k_policies_name));
  if (!file) {
    return QueuePolicies();
  }
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  Bytes bytes(
      std::min<std::uint64_t>(identity.size_bytes, k_max_payload_bytes + k_record_frame_bytes));
  VARVE_TRY(read_exactly(*file, 0, bytes));
  auto policies = decode_policies(bytes);
  if (!policies) {
    // Without them, a paused or limited queue would run at full speed.
    return fail(ErrorCode::damaged, "damaged_policies",
                "the queues' policies cannot be read (" + policies.error().message +
                    "), so no job can run; run `" +
                    model::repair_command(io::split_path(file->path()).parent) + '`',
                file->path());
  }
  return policies;
}

Result<void> write_policies(io::Directory& root, const QueuePolicies& policies) {
  const std::string text = policies_json(policies).text();
  Bytes frame;
  if (encode_record(1, 1, 1, base::as_bytes(text), frame)) {
    return fail(ErrorCode::limit, "policy_bytes", "the policies of all queues exceed 16 MiB");
  }
  return replace_copied_file(root, k_policies_name, k_policies_stage_name, frame);
}

Result<void> replace_side_file(io::Directory& root, std::string_view name,
                               std::string_view stage_name, ByteSpan bytes) {
  return io::with_reserve(root, bytes.size(), [&]() -> Result<void> {
    std::ignore = root.remove_file(stage_name);  // left by a crash
    VARVE_ASSIGN(auto staged, io::StagedFile::create(root, std::string(stage_name)));
    VARVE_TRY(io::take_after(staged.file(), root, io::replaced_or(root, name, k_lock_name),
                             io::MadeFor::reading));
    VARVE_TRY(staged.file().write_at(bytes, 0));
    return staged.publish(name, io::Replace::yes);
  });
}

Result<void> replace_copied_file(io::Directory& root, std::string_view name,
                                 std::string_view stage_name, ByteSpan bytes) {
  const std::string copy = std::string(name).append(k_copy_suffix);
  // A new file's copy comes first, so that a crash never leaves the file without one.
  const bool is_copied = !root.identity_of(copy) && !root.identity_of(name) &&
                         replace_side_file(root, copy, stage_name, bytes);
  Result<void> written = replace_side_file(root, name, stage_name, bytes);
  const bool is_copy_wrong =
      written ? !is_copied && !replace_side_file(root, copy, stage_name, bytes) : is_copied;
  if (is_copy_wrong) {
    std::ignore = root.remove_file(copy);
  }
  return written;
}

Result<void> renew_copied_file(io::Directory& root, std::string_view name,
                               std::string_view stage_name) {
  VARVE_ASSIGN(const auto file, open_copied_file(root, name));
  if (!file) {
    return {};
  }
  VARVE_ASSIGN(const std::string bytes, io::read_up_to(*file, UINT32_MAX));
  const auto copy = root.open_file(std::string(name).append(k_copy_suffix), io::OpenMode::read);
  if (copy && root.identity_of(name) && io::read_up_to(**copy, bytes.size() + 1) == bytes) {
    return {};
  }
  return replace_copied_file(root, name, stage_name, base::as_bytes(bytes));
}

Result<std::unique_ptr<io::File>> open_copied_file(const io::Directory& root,
                                                   std::string_view name) {
  for (const std::string_view suffix : {std::string_view(), k_copy_suffix}) {
    auto file = root.open_file(std::string(name).append(suffix), io::OpenMode::read);
    if (file || file.error().system_errno != ENOENT) {
      return file;
    }
  }
  return nullptr;
}

}  // namespace varve::tay
