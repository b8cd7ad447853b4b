// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/recovery.hpp"

#include <algorithm>
#include <utility>

#include "model/repair_advice.hpp"
#include "tay/read/durable_end.hpp"
#include "tay/read/examine.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/window.hpp"
#include "tay/state/replay.hpp"
#include "tay/write/owner_signals.hpp"

namespace varve::tay {

namespace {

std::unexpected<Refusal> refused(const Error& error, const char* stage) {
  return std::unexpected(refusal_of(error, stage));
}

std::optional<Refusal> check_options(const Budgets& budgets) {
  if (budgets.payload_bytes > k_max_payload_bytes || budgets.event.depth == 0 ||
      budgets.event.nodes == 0) {
    return make_refusal(RefusalKind::argument, "options", "budgets",
                        "a budget is outside its range");
  }
  return std::nullopt;
}

// Section 5 on the file STORE.
std::expected<Id, Refusal> read_store(const io::Directory& root, const io::FileIdentity& listed) {
  auto file = root.open_file(k_store_name, io::OpenMode::read);
  if (!file) {
    return refused(file.error(), "store");
  }
  if (auto same = check_same(**file, listed); !same) {
    return refused(same.error(), "store");
  }
  std::byte bytes[k_store_bytes + 1];
  auto got = (*file)->read_at(bytes, 0);
  if (!got) {
    return refused(got.error(), "store");
  }
  Id id{};
  if (auto fault = decode_store(ByteSpan(bytes, *got), id)) {
    return std::unexpected(object_refusal(*fault, std::string(k_store_name),
                                          std::string(k_store_name), 0, listed.size_bytes));
  }
  return id;
}

bool same_entries(const std::vector<io::DirectoryEntry>& a,
                  const std::vector<io::DirectoryEntry>& b) {
  return std::ranges::equal(a, b, [](const io::DirectoryEntry& x, const io::DirectoryEntry& y) {
    // A directory's own size and links follow its entries, which are compared by themselves.
    const bool directory = x.identity.type == io::FileType::directory;
    return x.name == y.name && x.identity.same_object(y.identity) &&
           (directory || (x.identity.size_bytes == y.identity.size_bytes &&
                          x.identity.links == y.identity.links));
  });
}

Refusal changed_view(std::string word, std::string message) {
  return make_refusal(RefusalKind::changed_view, "recheck", std::move(word), std::move(message));
}

// Q2 f: names and identities as before.
std::optional<Refusal> list_again(const Ownership& owner, const Listing& before,
                                  const Budgets& budgets) {
  std::unique_ptr<io::Directory> segments;
  auto now = list_store(owner.root(), budgets.directory_entries, true, segments);
  if (!now) {
    return refusal_of(now.error(), "recheck");
  }
  if (!same_entries(before.root, now->root) || !same_entries(before.segments, now->segments)) {
    return changed_view("changed_listing", "the directories changed while they were inspected");
  }
  return std::nullopt;
}

std::optional<Refusal> judge_listing(const Listing& listing, const Budgets& budgets) {
  if (!listing.problems.empty()) {
    return listing.problems.front();
  }
  std::uint64_t total = 0;
  for (const SegmentEntry& entry : listing.canonical) {
    total += entry.identity.size_bytes;
  }
  if (total > budgets.total_segment_bytes) {
    Refusal out = make_refusal(RefusalKind::resource_limit, "listing", "max_total_segment_bytes",
                               "the total size of the segments exceeds the budget");
    out.physical_kind = "io_or_resource_error";
    out.expected = Number::decimal(budgets.total_segment_bytes);
    out.actual = Number::decimal(total);
    return out;
  }
  if (!listing.store && !listing.v2_root) {
    return make_refusal(RefusalKind::initialization_required, "store", "missing_store_marker",
                        "the file STORE is missing");
  }
  return std::nullopt;
}

// Q2 a to c for a Store v1.
std::optional<Refusal> open_log(Ownership& owner, std::unique_ptr<io::Directory> segments,
                                const Budgets& budgets, PhysicalFacts& facts) {
  if (auto refusal = judge_listing(facts.listing, budgets)) {
    return refusal;
  }
  if (segments) {
    owner.hold_segments(std::move(segments));
  }
  auto store_id = read_store(owner.root(), *facts.listing.store);
  if (!store_id) {
    return std::move(store_id).error();
  }
  facts.store_id = *store_id;
  if (facts.listing.canonical.empty()) {
    return discovery_refusal("missing_history", {}, std::string(k_segments_name),
                             "the store has no segment");
  }
  return std::nullopt;
}

// The same for a Store v2: its markers, its manifest and the listing of its current epoch.
std::optional<Refusal> open_current_epoch(Ownership& owner, const Budgets& budgets,
                                          PhysicalFacts& facts) {
  auto snapshot = take_snapshot(owner.files(), owner.path(), budgets.directory_entries);
  if (!snapshot) {
    return refusal_of(snapshot.error(), "listing");
  }
  facts.listing = std::move(snapshot->listing);
  facts.listing.problems = std::move(snapshot->problems);
  facts.listing.canonical.clear();
  for (const Segment& segment : snapshot->segments) {
    facts.listing.canonical.push_back({segment.id, segment.identity});
  }
  if (auto refusal = judge_listing(facts.listing, budgets)) {
    return refusal;
  }
  if (!snapshot->v2 || !snapshot->v2->manifest) {
    return changed_view("changed_listing", "the directories changed while they were inspected");
  }
  facts.manifest = snapshot->v2->manifest;
  facts.store_id = facts.manifest->store_id;
  facts.segments_prefix = snapshot->segments_prefix;
  owner.hold_epoch(std::move(snapshot->segments_directory), facts.segments_prefix,
                   snapshot->marker(k_current_name)->identity);
  return std::nullopt;
}

// Without this, a log that was cut would pass for an intact or a torn one.
std::optional<Refusal> refuse_cut_log(const Ownership& owner, const PhysicalFacts& facts) {
  const auto noted = read_durable_end(owner.root());
  if (!noted) {
    return refusal_of(noted.error(), "segments");
  }
  const Id epoch_id = facts.manifest ? facts.manifest->epoch_id : Id{};
  auto cut = check_durable_end(*noted, end_of_segments(facts.store_id, epoch_id, facts.segments),
                               facts.segments_prefix);
  if (cut) {
    cut->expected = cut->actual = {};  // so that the error's text ends with the advice
    cut->message += "; run `" + model::repair_command(owner.path()) + '`';
  }
  return cut;
}

// Q3 for a Store v2, with the checks of `verify`: digests, index and replay.
std::optional<Refusal> replay_epoch(const RecoveryOptions& options, Candidate& out) {
  auto snapshot =
      take_snapshot(out.owner.files(), out.owner.path(), options.budgets.directory_entries);
  if (!snapshot) {
    return refusal_of(snapshot.error(), "replay");
  }
  ExamineRequest request;
  request.threads = options.threads;
  request.budgets = options.budgets;
  request.walked = &out.facts.segments;
  auto found = examine(*snapshot, request);
  if (!found) {
    return refusal_of(found.error(), "replay");
  }
  for (const Segment& older : found->older) {
    out.value_files.push_back(older.name);
  }
  out.jobs = std::move(found->jobs);
  out.epoch = std::move(found->epoch);
  return std::move(found->first);
}

}  // namespace

Deadline::Deadline(io::Environment& environment, std::uint64_t limit_ms, const char* word)
    : environment_(environment), word_(word) {
  constexpr std::uint64_t k_longest_ms = std::uint64_t{1} << 50;
  end_us_ = environment.monotonic_ns() / 1000 +
            static_cast<std::int64_t>(std::min(limit_ms, k_longest_ms)) * 1000;
}

std::optional<Refusal> Deadline::check() const {
  if (environment_.monotonic_ns() / 1000 <= end_us_) {
    return std::nullopt;
  }
  return make_refusal(RefusalKind::resource_limit, "deadline", word_,
                      "recovery exceeded its deadline");
}

std::uint64_t PhysicalFacts::segment_bytes() const {
  std::uint64_t total = 0;
  for (const Segment& segment : segments) {
    total += segment.bytes();
  }
  return total;
}

bool PhysicalFacts::exhausted() const {
  return totals.next_sequence == 0 || (highest_sealed() && segments.back().id == k_u64_max);
}

ProvenRun verified_part(const Segment& segment) {
  if (segment.records == 0) {
    return {};
  }
  return {segment.bytes() - (segment.sealed ? k_footer_bytes : 0), segment.records,
          segment.last_sequence, segment.crc};
}

std::expected<PhysicalFacts, Refusal> physical_pass(Ownership& owner, const Budgets& budgets,
                                                    unsigned threads, const Deadline* deadline,
                                                    std::span<const Segment> known) {
  PhysicalFacts facts;
  std::unique_ptr<io::Directory> segments;
  auto listing = list_store(owner.root(), budgets.directory_entries, true, segments);
  if (!listing) {
    return refused(listing.error(), "listing");
  }
  facts.listing = *std::move(listing);
  const bool is_v2 = facts.listing.v2_root &&
                     std::ranges::find(facts.listing.root, k_current_name,
                                       &io::DirectoryEntry::name) != facts.listing.root.end();
  if (auto refusal = is_v2 ? open_current_epoch(owner, budgets, facts)
                           : open_log(owner, std::move(segments), budgets, facts)) {
    return std::unexpected(std::move(*refusal));
  }
  facts.segments = segments_of(facts.listing);
  LogPassOptions options;
  options.file_prefix = facts.segments_prefix;
  options.store_id = facts.store_id;
  options.threads = threads;
  options.payload_budget = budgets.payload_bytes;
  options.record_budget = budgets.replay_records;
  options.proven.resize(facts.segments.size());
  for (std::size_t i = 0; i < std::min(known.size(), facts.segments.size()); ++i) {
    const io::FileIdentity& then = known[i].identity;
    const io::FileIdentity& now = facts.segments[i].identity;
    if (known[i].sealed && now.same_object(then) && now.size_bytes == then.size_bytes &&
        now.modified_ns == then.modified_ns && now.changed_ns == then.changed_ns) {
      options.proven[i] = verified_part(known[i]);
    }
  }
  if (deadline != nullptr) {
    options.tick = [deadline] { return deadline->check(); };
  }
  auto walked = run_log_pass(*owner.segments(), facts.segments, options);
  if (!walked) {
    return refused(walked.error(), "segments");
  }
  // Later passes compare the log with the first one.
  if (known.empty() &&
      (walked->refusals.empty() || walked->refusals.front().kind == RefusalKind::incomplete_tail)) {
    if (auto refusal = refuse_cut_log(owner, facts)) {
      return std::unexpected(std::move(*refusal));
    }
  }
  if (!walked->refusals.empty()) {
    return std::unexpected(std::move(walked->refusals.front()));
  }
  facts.totals = walked->totals;
  // An epoch is listed again only by activation.
  if (auto refusal = is_v2 ? std::nullopt : list_again(owner, facts.listing, budgets)) {
    return std::unexpected(std::move(*refusal));
  }
  return facts;
}

std::expected<Candidate, Refusal> recover(io::FileSystem& files, const std::string& path,
                                          const RecoveryOptions& options) {
  if (auto refusal = check_options(options.budgets)) {
    return std::unexpected(std::move(*refusal));
  }
  auto owner = take_from_stand_in(files, path);
  if (!owner) {
    return std::unexpected(std::move(owner).error());
  }
  return recover(*std::move(owner), options);
}

std::expected<Candidate, Refusal> recover(Ownership owner, const RecoveryOptions& options) {
  io::Environment& environment =
      options.environment != nullptr ? *options.environment : io::system_environment();
  const Deadline deadline(environment, options.budgets.recovery_deadline_ms, "deadline");
  Candidate out{std::move(owner), {}, JobTable(options.keep_definitions), 0};
  auto facts = physical_pass(out.owner, options.budgets, options.threads, &deadline);
  if (!facts) {
    return std::unexpected(std::move(facts).error());
  }
  out.facts = *std::move(facts);
  for (const Segment& segment : out.facts.segments) {
    out.value_files.push_back(out.facts.segments_prefix + segment.name);
  }
  if (options.semantic && out.facts.manifest) {
    auto refusal = replay_epoch(options, out);
    if (!refusal) {
      refusal = deadline.check();
    }
    if (refusal) {
      return std::unexpected(std::move(*refusal));
    }
  } else if (options.semantic) {
    ReplayOptions replay_options;
    replay_options.threads = options.threads;
    replay_options.budgets = options.budgets;
    replay_options.tick = [&deadline] { return deadline.check(); };
    auto refusals = replay(*out.owner.segments(), out.facts.segments, replay_options, out.jobs);
    if (!refusals) {
      return refused(refusals.error(), "replay");
    }
    if (!refusals->empty()) {
      return std::unexpected(std::move(refusals->front()));
    }
  }
  if (auto same = out.owner.check(); !same) {
    Refusal lost = make_refusal(RefusalKind::ownership_unavailable, "ownership",
                                same.error().reason, same.error().message);
    return std::unexpected(std::move(lost));
  }
  out.recovered_in = &environment;
  out.recovered_at_us = environment.monotonic_ns() / 1000;
  return out;
}

std::optional<Refusal> compare_facts(const PhysicalFacts& before, const PhysicalFacts& after) {
  const bool same_segments =
      std::ranges::equal(before.segments, after.segments, [](const Segment& a, const Segment& b) {
        return a.id == b.id && a.sealed == b.sealed && a.records == b.records &&
               a.last_sequence == b.last_sequence && a.crc == b.crc && a.bytes() == b.bytes() &&
               a.header->first_sequence == b.header->first_sequence &&
               a.identity.same_object(b.identity);
      });
  if (before.store_id != after.store_id || !same_segments ||
      before.totals.next_sequence != after.totals.next_sequence ||
      !same_entries(before.listing.root, after.listing.root) ||
      !same_entries(before.listing.segments, after.listing.segments)) {
    return changed_view("changed_facts", "the store changed after it was inspected");
  }
  return std::nullopt;
}

}  // namespace varve::tay
