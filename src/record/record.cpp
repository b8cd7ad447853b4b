// SPDX-License-Identifier: MIT OR Apache-2.0
// Sets up a recording, and runs a Recorder again whenever a full disk has ended one. Two background
// tasks maintain the archive, so that neither a sync nor a compaction waits for the network.
#include "record/record.hpp"

#include <algorithm>
#include <utility>

#include "base/interrupt.hpp"
#include "io/disk_reserve.hpp"
#include "jss/codec/layout.hpp"
#include "record/accounts/account_options.hpp"
#include "record/recorder.hpp"

namespace varve::serve {

namespace {

// With another host at hand, a rate limit is not waited out.
constexpr std::chrono::seconds k_max_wait_with_failover{5};

void warn_of_dropped_deletions(const jss::RowFilter& filter, const RecordOptions& options) {
  const auto wants = [&](jss::Kind kind) {
    return filter.wants_kind(static_cast<std::uint8_t>(kind));
  };
  if (!wants(jss::Kind::create) && !wants(jss::Kind::update) && !wants(jss::Kind::create_resync)) {
    return;
  }
  const auto remedy = [&](const char* of_recorder) -> std::string {
    return options.orders != nullptr ? "remove the parameter kinds from the URL" : of_recorder;
  };
  if (!wants(jss::Kind::account)) {
    options.notify(
        "warning: the filter drops account deletions and takedowns, so the records of those "
        "accounts stay in the archive, and the live tables cannot omit them; " +
        remedy("add --kind account --kind sync"));
  }
  if (!wants(jss::Kind::remove)) {
    options.notify("warning: the filter drops deletes, so deleted records stay in the archive; " +
                   remedy("add --kind delete"));
  }
}

Result<void> record_until_failure(const Recorder::Parts& parts) {
  VARVE_TRY(parts.archive.resume());
  const Result<void> outcome = Recorder(parts).run();
  VARVE_TRY(parts.archive.close());
  return outcome;
}

// Rows that are younger than `keep` allows are never removed, so this may have to wait for them to
// age, or for someone to free space.
Result<void> record_through_full_disks(const Recorder::Parts& parts,
                                       const std::function<bool()>& stop) {
  for (;;) {
    Result<void> outcome = record_until_failure(parts);
    if (outcome || !io::is_out_of_space(outcome.error())) {
      return outcome;
    }
    const Error error = parts.archive.explain(outcome.error());
    const bool was_full = parts.counters.disk_full.exchange(1) != 0;
    if (parts.archive.free_space()) {
      parts.options.notify("warning: the disk was full; --keep has removed old segments");
      continue;
    }
    if (parts.options.keep.empty() || parts.options.ends_by_itself()) {
      return std::unexpected(error);
    }
    if (!was_full) {
      parts.options.notify("warning: " + error.text() +
                           "; waiting until a segment expires, or restart with a smaller --keep");
    }
    constexpr int k_attempts_per_timeout = 10;
    parts.world.wait(in_us(parts.options.silence) / k_attempts_per_timeout, stop);
    if (stop()) {
      return std::unexpected(error);
    }
  }
}

}  // namespace

Result<void> record(RecordWorld& world, const std::vector<std::string>& urls,
                    const std::string& path, RemoteOptions remote, RecordOptions options,
                    RecordCounters& counters) {
  if (!options.notify) {
    options.notify = [](const std::string&) {};
  }
  VARVE_ASSIGN(auto addresses, StreamAddress::parse_all(urls, options));
  FeedFilter filter(world, options);
  VARVE_TRY(filter.load());
  VARVE_TRY(check_refetch(options, filter));
  VARVE_TRY(settle_account_options(addresses, options));

  std::unique_ptr<RecordedArchive> archive;
  // Every wait polls this, so it also shows that the recorder is alive.
  const std::function<bool()> stop = [&counters, asked = std::move(remote.interrupted)] {
    ++counters.heartbeat;
    return asked && asked();
  };
  remote.interrupted = [&] { return stop() || archive->failed(); };
  remote.attempts = 2;  // the recorder retries by itself, from its position
  if (addresses.size() > 1) {
    remote.max_wait =
        std::min<std::chrono::milliseconds>(remote.max_wait, k_max_wait_with_failover);
  }
  HostPool hosts(world, options);
  for (StreamAddress& address : addresses) {
    VARVE_TRY(hosts.add(std::move(address), remote));
  }
  warn_of_dropped_deletions(filter.rows(), options);
  VARVE_ASSIGN(archive, RecordedArchive::open(world, path, options, counters));

  const auto maintain = [&] {
    (void)archive->maintain();  // a failure ends the run and is returned by close()
    if (options.tick) {
      options.tick();
    }
  };
  VARVE_ASSIGN(const auto maintainer, world.repeat(maintain));
  std::atomic<bool> is_stopping = false;
  std::shared_ptr<void> compactor;
  const auto upkeep = [&] {
    archive->compact_if_due(is_stopping);
    archive->index_if_due();
  };
  if (options.compact_every || options.index) {
    VARVE_ASSIGN(compactor, world.repeat(upkeep));
  }
  Result<void> outcome =
      record_through_full_disks({world, *archive, hosts, filter, options, counters}, stop);
  is_stopping = !outcome || stop();
  compactor.reset();
  if (outcome && !is_stopping) {
    // A run that ends by itself leaves every sealed segment indexed, unless it is told to stop.
    try {
      const base::InterruptScope scope(stop);
      archive->index_if_due();
    } catch (const base::Interrupted&) {
      return outcome;
    }
  }
  return outcome;
}

}  // namespace varve::serve
