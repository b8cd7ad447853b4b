// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/history_fetch.hpp"

#include <fmt/format.h>

#include <cerrno>

#include "jss/payload/identifiers.hpp"
#include "record/download_signs.hpp"
#include "record/source_archive.hpp"
#include "remote/remote_scan.hpp"

namespace varve::serve {

namespace {

// A server may need long to search its log for a rare event. In units of RecordOptions::silence.
constexpr std::int64_t k_replay_timeouts = 10;

struct HistoryFetch {
  RecordWorld& world;
  Subscriber& server;
  const RecordOptions& options;
  const HistoryScope& scope;
  const std::function<Result<void>(const jss::Event&)>& visit;
  std::uint64_t tip_seq = 0;
  std::string tip_did = {};
  std::string tip_collection = {};
  std::uint64_t read_seq = 0;
  Result<void> visited = {};  // a failure here is not the server's, and is not retried

  std::unexpected<Error> fault(const char* message) const {
    return fail(ErrorCode::io, "network", message, server.address().server.archive_url());
  }
  Result<SourceArchive> list() const {
    return SourceArchive::open(world, server.address().server, server.remote());
  }

  Result<void> find_tip(std::uint64_t known_seq, std::uint64_t sealed_seq) {
    const auto note = [this](const jss::Event& event) {
      tip_seq = event.seq;
      tip_did = event.did;
      tip_collection = event.collection;
      return true;
    };
    const auto note_one = [&](const jss::Event& event) { return !note(event); };
    std::int64_t until_us = INT64_MIN;  // a server that still replays by then may be busy after all
    // An idle server is at its end if it replays a known event and nothing after it.
    for (std::uint64_t from = std::max<std::uint64_t>({known_seq, sealed_seq, 1});;
         from = tip_seq) {
      if (world.steady_us() >= until_us) {
        VARVE_ASSIGN(const bool is_busy, server.sample(std::nullopt, k_anchor_wait_us, note_one));
        if (is_busy) {
          return {};
        }
        until_us = world.steady_us() + in_us(options.silence);
      }
      tip_seq = 0;
      VARVE_TRY(server.sample(from, k_anchor_wait_us, [&](const jss::Event& event) {
        return note(event) && (event.seq == from || world.steady_us() < until_us);
      }));
      if (tip_seq == 0) {
        return fault("the server's stream is silent");
      }
      if (tip_seq <= from) {
        return {};
      }
    }
  }

  Result<void> take(const jss::Event& row) {
    if (row.seq > read_seq && row.seq <= tip_seq && scope.includes(row)) {
      visited = visit(row);
      VARVE_TRY(Result<void>(visited));
    }
    read_seq = std::max(read_seq, row.seq);
    return {};
  }

  Result<void> read_sealed(SourceArchive& source) {
    Predicate rows = scope.predicate();
    rows.seq_first = std::max(read_seq + 1, source.first_seq());
    rows.seq_last = std::min(source.last_seq(), tip_seq);
    if (rows.seq_first > rows.seq_last) {
      return {};
    }
    const auto take_all = [this](std::span<const jss::Event> events) -> Result<bool> {
      for (const jss::Event& event : events) {
        VARVE_TRY(take(event));
      }
      return true;
    };
    VARVE_TRY(source.read(rows, take_all));
    read_seq = *rows.seq_last;
    return {};
  }

  Flow<> read_stream() {
    HistoryScope with_tip = scope;
    with_tip.accounts.add({!jss::is_did(tip_did), {tip_did}});
    if (!tip_collection.empty()) {
      with_tip.collections.add({!jss::is_nsid(tip_collection), {tip_collection}});
    }
    VARVE_ASSIGN(
        const auto stream,
        server.connect(plan_request_of(with_tip.predicate()).value_or(jss::SnapshotRequest()),
                       read_seq + 1));
    Result<void> taken;
    const auto take_next = [&](const jss::Event& event) {
      taken = take(event);
      return taken && read_seq < tip_seq;
    };
    VARVE_ASSIGN(const bool has_ended,
                 server.visit(*stream, k_replay_timeouts * in_us(options.silence), take_next));
    VARVE_TRY(taken);
    return has_ended ? Flow<>() : fault("the server's replay has stalled");
  }

  Result<void> read_rest(Result<SourceArchive>& source) {
    if (source) {
      VARVE_TRY(read_sealed(*source));
    }
    const Flow<> streamed = read_seq < tip_seq ? read_stream() : Flow<>();
    if (streamed) {
      return {};
    }
    return streamed.error().cause == Cause::too_old
               ? fault("the next events are too old for the stream")
               : std::unexpected(streamed.error().error);
  }

  // Without the archive, only a stream that still has the first event will do.
  Result<FetchedLog> examine_start(Result<SourceArchive>& source) const {
    DownloadSigns signs;
    std::optional<std::uint64_t> first_seq;
    if (source && !source->empty()) {
      first_seq = source->first_seq();
      VARVE_TRY(source->sample(*first_seq, [&](const jss::Event& row) { return signs.add(row); }));
    } else if (source || !is_transient(source.error())) {
      VARVE_TRY(server.sample(1, k_anchor_wait_us, [&](const jss::Event& event) {
        first_seq = first_seq.value_or(event.seq);
        return signs.add(event);
      }));
    }
    if (!source && first_seq != 1U) {
      Error error = source.error();
      error.message += error.system_errno == EACCES ? fmt::format("; {}", k_key_remedy) : "";
      return std::unexpected(std::move(error));
    }
    if (!first_seq) {
      return fault("the server's stream is silent");
    }
    const bool is_complete = first_seq == 1U && (!source || source->extent().holes.empty());
    return FetchedLog{is_complete, is_complete && signs.is_download()};
  }

  Result<FetchedLog> run(std::uint64_t known_seq) {
    Result<SourceArchive> source = list();
    VARVE_ASSIGN(const FetchedLog log, examine_start(source));
    const std::uint64_t bytes = source ? source->size_bytes(0, UINT64_MAX) : 0;
    options.notify(fmt::format("fetching the history of {} from {}{}", scope.text(),
                               server.address().server.archive_url(),
                               bytes == 0 ? "" : ", whose archive has " + size_in_words(bytes)));
    VARVE_TRY(find_tip(known_seq, source ? source->last_seq() : 0));
    // A download may take days, so it continues for as long as each attempt gets further.
    for (;; source = list()) {
      const std::uint64_t before = read_seq;
      const Result<void> read = read_rest(source);
      if (read) {
        return log;
      }
      if (read_seq == before || !visited || !is_transient(read.error()) ||
          server.remote().interrupted()) {
        return std::unexpected(read.error());
      }
      world.wait(in_us(server.remote().first_pause), server.remote().interrupted);
    }
  }
};

}  // namespace

Result<FetchedLog> fetch_history(RecordWorld& world, Subscriber& server,
                                 const RecordOptions& options, const HistoryScope& scope,
                                 std::uint64_t known_seq,
                                 const std::function<Result<void>(const jss::Event&)>& visit) {
  return HistoryFetch{world, server, options, scope, visit}.run(known_seq);
}

}  // namespace varve::serve
