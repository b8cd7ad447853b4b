// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/write/activation.hpp"

#include <utility>

#include "io/sync_ancestors.hpp"
#include "tay/read/refusal.hpp"
#include "tay/read/window.hpp"
#include "tay/write/segment_files.hpp"

namespace varve::tay {

namespace {

Refusal limit(const char* word, const char* message) {
  return make_refusal(RefusalKind::resource_limit, "activation", word, message);
}

// Q6 began: whatever fails from here on, the store may have changed.
std::unexpected<Refusal> uncertain(const Error& error) {
  Refusal out = refusal_of(error, "activation");
  out.kind = RefusalKind::uncertain_activation;
  out.verdict = Verdict::unknown;
  return std::unexpected(std::move(out));
}

// Whether the next segment, where one is owed, would still be within what recovery allows.
std::optional<Refusal> check_successor(const PhysicalFacts& facts, const Budgets& budgets) {
  if (!facts.highest_sealed() || facts.exhausted()) {
    return std::nullopt;
  }
  if (facts.segment_bytes() > budgets.total_segment_bytes ||
      budgets.total_segment_bytes - facts.segment_bytes() < k_header_bytes) {
    return limit("max_total_segment_bytes", "the next segment would exceed the budget");
  }
  if (facts.listing.segments.size() >= budgets.directory_entries) {
    return limit("max_directory_entries", "the next segment would exceed the budget");
  }
  return std::nullopt;
}

// Q5: all of Q2 again.
std::optional<Refusal> look_again(Candidate& candidate, const LogWriterOptions& options,
                                  const Deadline& deadline) {
  const auto now = physical_pass(candidate.owner, options.budgets, options.threads, &deadline,
                                 candidate.facts.segments);
  if (!now) {
    return now.error();
  }
  if (auto refusal = compare_facts(candidate.facts, *now)) {
    return refusal;
  }
  return check_successor(*now, options.budgets);
}

// Whoever made or copied the epoch may not have synced what leads to it.
Result<void> sync_epoch(const io::Directory& root, const Id& epoch_id) {
  VARVE_ASSIGN(const auto epochs, root.open_directory(k_epochs_name));
  VARVE_ASSIGN(const auto epoch, epochs->open_directory(epoch_name(epoch_id)));
  VARVE_TRY(sync_file(*epoch, k_manifest_name));
  VARVE_TRY(epoch->sync());
  VARVE_TRY(epochs->sync());
  VARVE_TRY(sync_file(root, k_store_v2_name));
  return sync_file(root, k_current_name);
}

// What must be durable before anything is built on it.
Result<void> sync_foundations(const Ownership& owner, const PhysicalFacts& facts) {
  VARVE_TRY(io::sync_ancestors(owner.files(), owner.path()));
  VARVE_TRY(owner.lock().sync());
  VARVE_TRY(owner.root().sync());
  VARVE_TRY(owner.segments()->sync());
  return facts.manifest ? sync_epoch(owner.root(), facts.manifest->epoch_id)
                        : sync_file(owner.root(), k_store_name);
}

}  // namespace

std::expected<LogWriter, Refusal> activate(Candidate& candidate, const LogWriterOptions& options) {
  io::Environment& environment =
      options.environment != nullptr ? *options.environment : io::system_environment();
  const auto waited_us = candidate.recovered_in->monotonic_ns() / 1000 - candidate.recovered_at_us;
  if (waited_us > 0 &&
      static_cast<std::uint64_t>(waited_us) / 1000 > options.budgets.activation_window_ms) {
    return std::unexpected(limit("activation_window_expired",
                                 "the recovered store waited too long; recover it again"));
  }
  const Deadline deadline(environment, options.budgets.activation_deadline_ms, "deadline");
  if (auto refusal = look_again(candidate, options, deadline)) {
    return std::unexpected(std::move(*refusal));
  }
  const PhysicalFacts& facts = candidate.facts;
  const Segment& highest = facts.segments.back();
  if (auto synced = sync_foundations(candidate.owner, facts); !synced) {
    return uncertain(synced.error());
  }
  std::unique_ptr<io::File> file;
  if (facts.highest_sealed() || facts.exhausted()) {
    if (auto synced = sync_file(*candidate.owner.segments(), highest.name); !synced) {
      return uncertain(synced.error());
    }
  } else {
    auto opened = candidate.owner.segments()->open_file(highest.name, io::OpenMode::read_write);
    if (!opened) {
      return uncertain(opened.error());
    }
    file = *std::move(opened);
    if (auto same = check_same(*file, highest.identity); !same) {
      return uncertain(same.error());
    }
    if (auto synced = file->sync(); !synced) {
      return uncertain(synced.error());
    }
  }
  LogWriter writer(std::move(candidate.owner), facts, std::move(file), options);
  if (facts.highest_sealed() && !facts.exhausted()) {
    if (auto made = writer.complete_rotation(); !made) {
      return uncertain(made.error());
    }
  }
  return writer;
}

}  // namespace varve::tay
