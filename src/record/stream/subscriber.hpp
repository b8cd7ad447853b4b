// SPDX-License-Identifier: MIT OR Apache-2.0
// Opens the stream of one server, and adapts to what the server offers: v2 or only v1, its current
// dictionary or none, and the length of request that it accepts.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "model/log_extent.hpp"
#include "record/record_states.hpp"
#include "record/stream/chunk_decoder.hpp"
#include "record/stream/feed_filter.hpp"
#include "record/stream/row_mark.hpp"
#include "record/stream/stream_address.hpp"

namespace varve::serve {

// Whether the server ends its stream with this message because it lacks the next events.
bool tells_of_gap(const StreamChunk::Other& message);

// The gap, if the message is a notice of jss/payload/gap_notice.hpp.
std::optional<model::Gap> upstream_gap_in(const StreamChunk::Other& message);

// How long a probe waits for an event that the host should have at hand.
inline constexpr std::int64_t k_anchor_wait_us = 2'000'000;

inline constexpr const char* k_key_remedy =
    "give an API key for the server's archive in VARVE_API_KEY or --api-key-file";

std::uint64_t time_cursor(std::int64_t time_us);

// Whether a failure of the network or the server is likely to end by itself.
bool is_transient(const Error& error);

class Subscriber {
 public:
  // The references outlive the object.
  Subscriber(RecordWorld& world, StreamAddress address, RemoteOptions remote,
             const RecordOptions& options);
  // Loads RecordOptions::dictionary_file, if there is one.
  Result<void> load_dictionary();

  const StreamAddress& address() const { return address_; }
  const RemoteOptions& remote() const { return remote_; }
  // Whether any connection has succeeded.
  bool has_connected() const { return has_connected_; }

  // Without a cursor the stream starts at its live end. Cause::too_old if the server no longer
  // replays the cursor.
  Flow<std::unique_ptr<MessageStream>> connect(jss::SnapshotRequest request,
                                               std::optional<std::uint64_t> cursor,
                                               bool asks_for_end_mark = false);
  // Later connections are uncompressed.
  void stop_compressing();
  // How soon the consumer needs its next call, if that matters.
  using Patience = std::function<std::optional<std::chrono::microseconds>()>;
  // Receives and decodes in parallel. Calls `consume` with each chunk in order, and with an empty
  // one several times per second while nothing arrives, until it or the stream fails.
  Turn read(MessageStream& stream, const std::function<Flow<>(StreamChunk&)>& consume,
            const Patience& patience = {}) const;

  // `varve serve` ends a stream where its archive has a gap, and would do so at every retry.
  enum class AtGap : std::uint8_t {
    stop,  // as at a silence
    fail,  // with model::k_gap_reason
  };
  // The first event that the server sends for the cursor without filters; nullopt if the cursor is
  // too old, or none arrives within `wait_us`.
  Result<std::optional<RowMark>> first_event(std::optional<std::uint64_t> cursor,
                                             std::int64_t wait_us,
                                             AtGap at_gap = AtGap::stop) const;
  // The lowest seq that the server has not used, if it states that.
  Result<std::optional<std::uint64_t>> stated_next_seq() const;
  // Visits the events that it sends for the cursor without filters, as visit() does. A cursor that
  // is too old has none.
  using Visitor = std::function<bool(const jss::Event&)>;
  Result<bool> sample(std::optional<std::uint64_t> cursor, std::int64_t wait_us,
                      const Visitor& visitor, AtGap at_gap = AtGap::stop) const;
  // The same, but `varve serve` spares it the wait at the end of its log.
  Result<bool> sample_log(std::uint64_t seq, const Visitor& visitor) const;
  // True once `visitor` returns false; false once no event has come for `wait_us`.
  Result<bool> visit(MessageStream& stream, std::int64_t wait_us, const Visitor& visitor,
                     AtGap at_gap) const;
  // `watcher` gets each upstream gap that the server names during a visit or a probe.
  void watch_gaps(std::function<void(const model::Gap&)> watcher) {
    gap_watcher_ = std::move(watcher);
  }

 private:
  Result<bool> probe(const WebSocketClient::Request& request, std::int64_t wait_us,
                     const Visitor& visitor, AtGap at_gap) const;
  Result<void> fetch_dictionary();
  // Changes the next request in response to a refusal. False if no change can help.
  bool adapt(const UpgradeFailure& failure, bool dictionary_is_fresh, jss::SnapshotRequest& filter);

  RecordWorld& world_;
  StreamAddress address_;
  RemoteOptions remote_;
  const RecordOptions& options_;
  std::size_t refused_dids_ = SIZE_MAX;  // the server refuses a list of this length
  std::unique_ptr<const FrameDictionary> dictionary_;
  bool wants_dictionary_;  // from the server, before the next connection
  bool has_connected_ = false;
  std::function<void(const model::Gap&)> gap_watcher_;  // may be empty
};

}  // namespace varve::serve
