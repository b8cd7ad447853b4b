// SPDX-License-Identifier: MIT OR Apache-2.0
#include "record/stream/subscriber.hpp"

#include <algorithm>
#include <deque>
#include <utility>

#include "base/pipeline.hpp"
#include "base/reasons.hpp"
#include "io/small_file.hpp"
#include "jss/payload/end_mark.hpp"
#include "jss/payload/gap_notice.hpp"
#include "jss/read/gap_notes.hpp"
#include "model/cursor.hpp"

namespace varve::serve {

namespace {

constexpr const char* k_cursor_too_old = "CursorTooOld";
constexpr std::size_t k_max_frame_dictionary_bytes = std::size_t{16} << 20;
constexpr std::chrono::milliseconds k_receive_wait{50};

bool is_too_old(const UpgradeFailure& failure) {
  return failure.status / 100 == 4 && failure.body.contains(k_cursor_too_old);
}

bool is_end_mark(const StreamChunk::Other& message) {
  return message.kind == StreamChunk::Other::Kind::info && message.name == jss::k_end_mark_name;
}

}  // namespace

bool tells_of_gap(const StreamChunk::Other& message) {
  return message.kind == StreamChunk::Other::Kind::error &&
         (message.name == k_cursor_too_old || message.text.contains(model::k_hole_reason));
}

std::optional<model::Gap> upstream_gap_in(const StreamChunk::Other& message) {
  if (message.kind != StreamChunk::Other::Kind::info || message.name != jss::k_gap_notice_name) {
    return std::nullopt;
  }
  return jss::parse_gap(message.text);
}

std::uint64_t time_cursor(std::int64_t time_us) {
  return std::max(static_cast<std::uint64_t>(std::max<std::int64_t>(time_us, 0)),
                  k_min_time_cursor);
}

bool is_transient(const Error& error) {
  const std::string& reason = error.reason;
  if (reason.starts_with("http-")) {
    return reason == reasons::k_http_408 || reason == reasons::k_http_429 ||
           (reason.starts_with("http-5") && reason != reasons::k_http_501);
  }
  return (error.code == ErrorCode::io || error.code == ErrorCode::locked) &&
         reason != reasons::k_certificate;
}

Subscriber::Subscriber(RecordWorld& world, StreamAddress address, RemoteOptions remote,
                       const RecordOptions& options)
    : world_(world),
      address_(std::move(address)),
      remote_(std::move(remote)),
      options_(options),
      wants_dictionary_(options.compress && options.dictionary_file.empty()) {
  constexpr std::chrono::milliseconds k_min_answer_wait{3'000};
  remote_.read_timeout =
      std::min(remote_.read_timeout, std::max(options.silence, k_min_answer_wait));
}

Result<void> Subscriber::load_dictionary() {
  if (options_.dictionary_file.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto file,
               world_.files.open_file(options_.dictionary_file, io::OpenMode::read));
  VARVE_ASSIGN(const std::string bytes, io::read_up_to(*file, k_max_frame_dictionary_bytes + 1));
  if (bytes.size() <= k_max_frame_dictionary_bytes) {
    dictionary_ = FrameDictionary::load(bytes);
  }
  if (!dictionary_) {
    return fail(ErrorCode::invalid_argument, "zstd-dictionary",
                "not a zstd dictionary of at most 16 MiB", options_.dictionary_file);
  }
  return {};
}

Result<void> Subscriber::fetch_dictionary() {
  VARVE_ASSIGN(const auto http, HttpClient::create(address_.server, remote_));
  RemoteRequest request;
  request.target = address_.dictionary_target();
  request.max_bytes = k_max_frame_dictionary_bytes;
  const auto answer = http->send(request);
  if (!answer && is_transient(answer.error())) {
    return std::unexpected(answer.error());
  }
  wants_dictionary_ = false;
  // Many servers offer none, and their stream is simply uncompressed.
  dictionary_ = answer ? FrameDictionary::load(answer->body) : nullptr;
  return {};
}

void Subscriber::stop_compressing() {
  options_.notify("warning: a message cannot be decompressed; continuing uncompressed");
  dictionary_.reset();
  wants_dictionary_ = false;
}

Flow<std::unique_ptr<MessageStream>> Subscriber::connect(jss::SnapshotRequest request,
                                                         std::optional<std::uint64_t> cursor,
                                                         bool asks_for_end_mark) {
  if (request.dids.size() >= refused_dids_) {
    request.dids.clear();
  }
  const bool was_legacy = address_.legacy;
  for (;;) {
    const bool fetches = wants_dictionary_;
    if (fetches) {
      VARVE_TRY(fetch_dictionary());
    }
    WebSocketClient::Request upgrade =
        address_.request(request, cursor, dictionary_ ? dictionary_->id() : 0, options_.silence);
    upgrade.asks_for_end_mark = asks_for_end_mark;
    auto stream = world_.connect(address_.server, upgrade, remote_);
    if (stream) {
      has_connected_ = true;
      return *std::move(stream);
    }
    UpgradeFailure& failure = stream.error();
    if (is_too_old(failure)) {
      return turn(Cause::too_old, std::move(failure.error));
    }
    if (!adapt(failure, fetches, request)) {
      address_.legacy = was_legacy;  // a proxy may have answered for a server that has v2
      return turn(Cause::lost, std::move(failure.error));
    }
  }
}

bool Subscriber::adapt(const UpgradeFailure& failure, bool dictionary_is_fresh,
                       jss::SnapshotRequest& filter) {
  const int status = failure.status;
  if ((status == 404 || status == 405 || status == 501) && !address_.version_given &&
      !address_.legacy && !has_connected_) {
    address_.legacy = true;
    wants_dictionary_ = options_.compress && options_.dictionary_file.empty();
    return true;
  }
  if (status == 400 && dictionary_) {
    dictionary_.reset();
    wants_dictionary_ = !dictionary_is_fresh && options_.dictionary_file.empty();
    if (!wants_dictionary_) {
      options_.notify("warning: the server refused the zstd dictionary; continuing uncompressed");
    }
    return true;
  }
  if ((status == 400 || status == 414 || status == 431) && filter.dids.size() > 1) {
    options_.notify(whole_feed_warning(filter.dids.size()));
    refused_dids_ = std::exchange(filter.dids, {}).size();
    return true;
  }
  return false;
}

Turn Subscriber::read(MessageStream& stream, const std::function<Flow<>(StreamChunk&)>& consume,
                      const Patience& patience) const {
  using Item = std::unique_ptr<StreamChunk>;
  const unsigned threads = base::thread_count(options_.threads);
  std::deque<ChunkDecoder> decoders;
  for (unsigned i = 0; i < threads; ++i) {
    decoders.emplace_back(dictionary_.get());
  }
  std::vector<Item> idle;
  std::size_t waiting = 0;  // messages that were received and not yet consumed
  Result<void> received;
  Flow<> consumed;
  base::run_ordered_pipeline<Item>(
      threads, 2 * threads,
      [&]() -> std::optional<Item> {
        if (!received) {
          return std::nullopt;
        }
        if (idle.empty()) {
          idle.push_back(std::make_unique<StreamChunk>());
        }
        Item chunk = std::move(idle.back());
        idle.pop_back();
        auto wait = waiting == 0 ? k_receive_wait : std::chrono::milliseconds(0);
        if (const auto limit = patience ? patience() : std::nullopt) {
          wait = std::min(wait, std::chrono::ceil<std::chrono::milliseconds>(*limit));
        }
        received = stream.receive(chunk->messages, wait);
        waiting += chunk->messages.entries.size();
        return chunk;
      },
      [&](Item& chunk, unsigned worker) { decoders[worker].decode(*chunk); },
      [&](Item& chunk) {
        waiting -= chunk->messages.entries.size();
        consumed = consume(*chunk);
        chunk->clear();
        idle.push_back(std::move(chunk));
        return consumed.has_value();
      });
  if (!consumed) {
    return std::move(consumed).error();
  }
  received.error().path = address_.server.archive_url();
  return std::move(received).error();
}

Result<std::optional<RowMark>> Subscriber::first_event(std::optional<std::uint64_t> cursor,
                                                       std::int64_t wait_us, AtGap at_gap) const {
  std::optional<RowMark> mark;
  const auto take_one = [&](const jss::Event& event) {
    mark = RowMark::of(event);
    return false;
  };
  VARVE_TRY(sample(cursor, wait_us, take_one, at_gap));
  return mark;
}

Result<std::optional<std::uint64_t>> Subscriber::stated_next_seq() const {
  const auto stream = world_.connect(
      address_.server, address_.request({}, std::nullopt, 0, options_.silence), remote_);
  if (!stream) {
    return std::unexpected(stream.error().error);
  }
  return (*stream)->next_seq;
}

Result<bool> Subscriber::sample(std::optional<std::uint64_t> cursor, std::int64_t wait_us,
                                const Visitor& visitor, AtGap at_gap) const {
  return probe(address_.request({}, cursor, 0, options_.silence), wait_us, visitor, at_gap);
}

Result<bool> Subscriber::sample_log(std::uint64_t seq, const Visitor& visitor) const {
  WebSocketClient::Request request = address_.request({}, seq, 0, options_.silence);
  request.asks_for_end_mark = true;
  return probe(request, k_anchor_wait_us, visitor, AtGap::stop);
}

Result<bool> Subscriber::probe(const WebSocketClient::Request& request, std::int64_t wait_us,
                               const Visitor& visitor, AtGap at_gap) const {
  const auto stream = world_.connect(address_.server, request, remote_);
  if (!stream) {
    if (is_too_old(stream.error())) {
      return false;
    }
    return std::unexpected(stream.error().error);
  }
  return visit(**stream, wait_us, visitor, at_gap);
}

Result<bool> Subscriber::visit(MessageStream& stream, std::int64_t wait_us, const Visitor& visitor,
                               AtGap at_gap) const {
  std::int64_t active_us = world_.steady_us();
  Turn end = read(stream, [&](StreamChunk& chunk) -> Flow<> {
    for (const StreamChunk::Other& other : chunk.others) {
      if (const auto gap = upstream_gap_in(other); gap && gap_watcher_) {
        gap_watcher_(*gap);
      }
    }
    const jss::BlockColumns columns = chunk.rows.columns();
    for (std::uint32_t row = 0; row < columns.rows; ++row) {
      if (!visitor(jss::event_at(columns, row))) {
        return turn(Cause::finished);
      }
    }
    active_us = columns.rows != 0 ? world_.steady_us() : active_us;
    if (remote_.interrupted()) {
      return fail(ErrorCode::io, reasons::k_interrupted, "interrupted");
    }
    if (std::ranges::count(chunk.others, StreamChunk::Other::Kind::broken,
                           &StreamChunk::Other::kind) != 0) {
      return fail(ErrorCode::io, "network", "a compressed message could not be decompressed");
    }
    if (std::ranges::any_of(chunk.others, tells_of_gap)) {
      if (at_gap == AtGap::stop) {
        return turn(Cause::too_old);
      }
      return fail(ErrorCode::io, model::k_gap_reason,
                  "the server's stream has a gap, which only its sealed segments can bridge");
    }
    const bool has_ended = std::ranges::any_of(chunk.others, is_end_mark);
    return has_ended || world_.steady_us() - active_us >= wait_us ? turn(Cause::stalled) : Flow<>();
  });
  if (end.cause == Cause::lost) {
    return std::unexpected(std::move(end.error));
  }
  return end.cause == Cause::finished;
}

}  // namespace varve::serve
