// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/record/subscriber.hpp"

#include <deque>
#include <utility>

#include "base/pipeline.hpp"
#include "remote/remote_scan.hpp"

namespace varve::serve {

namespace {

constexpr std::size_t k_max_frame_dictionary_bytes = std::size_t{16} << 20;
constexpr std::chrono::milliseconds k_receive_wait{50};

jss::SnapshotRequest stream_filter(const std::vector<FilterTerm>& terms) {
  Predicate predicate;
  predicate.terms = terms;
  return plan_request_of(predicate).value_or(jss::SnapshotRequest());
}

}  // namespace

bool is_transient(const Error& error) {
  const std::string& reason = error.reason;
  if (reason.starts_with("http-")) {
    return reason == "http-408" || reason == "http-429" ||
           (reason.starts_with("http-5") && reason != "http-501");
  }
  return (error.code == ErrorCode::io || error.code == ErrorCode::locked) &&
         reason != "certificate";
}

Subscriber::Subscriber(StreamAddress address, const RemoteOptions& remote,
                       const RecordOptions& options)
    : address_(std::move(address)),
      remote_(remote),
      options_(options),
      filter_(stream_filter(options.filters)),
      wants_dictionary_(options.compress && options.dictionary_file.empty()) {}

Result<void> Subscriber::load_dictionary(io::FileSystem& files) {
  if (options_.dictionary_file.empty()) {
    return {};
  }
  VARVE_ASSIGN(const auto file, files.open_file(options_.dictionary_file, io::OpenMode::read));
  VARVE_ASSIGN(const io::FileIdentity identity, file->identity());
  if (identity.size_bytes <= k_max_frame_dictionary_bytes) {
    base::Bytes bytes(identity.size_bytes);
    VARVE_TRY(file->read_at(bytes, 0));
    dictionary_ = FrameDictionary::load(base::as_text(bytes));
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
  dictionary_ = answer ? FrameDictionary::load(answer->body) : nullptr;
  if (!dictionary_) {
    options_.notify("warning: the server offers no zstd dictionary; continuing uncompressed");
  }
  return {};
}

Result<std::unique_ptr<WebSocketClient>> Subscriber::connect(std::optional<std::uint64_t> cursor) {
  for (;;) {
    const bool fetches = wants_dictionary_;
    VARVE_TRY(fetches ? fetch_dictionary() : Result<void>());
    auto socket = WebSocketClient::connect(
        address_.server,
        address_.request(filter_, cursor, dictionary_ ? dictionary_->id() : 0, options_.silence),
        remote_);
    if (socket) {
      has_connected_ = true;
      return *std::move(socket);
    }
    UpgradeFailure& failure = socket.error();
    if (failure.status / 100 == 4 && failure.body.contains(k_cursor_too_old)) {
      failure.error.reason = k_cursor_too_old;
      return std::unexpected(std::move(failure.error));
    }
    if (!adapt(failure, fetches)) {
      return std::unexpected(std::move(failure.error));
    }
  }
}

bool Subscriber::adapt(const UpgradeFailure& failure, bool dictionary_is_fresh) {
  const int status = failure.status;
  if ((status == 404 || status == 405 || status == 501) && !address_.version_given &&
      !address_.legacy && !has_connected_) {
    options_.notify("the server has no v2 stream; trying /subscribe");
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
  if ((status == 400 || status == 414 || status == 431) && filter_.dids.size() > 1) {
    options_.notify("warning: the server refused the list of DIDs; filtering them locally");
    filter_.dids.clear();
    return true;
  }
  return false;
}

Result<void> Subscriber::read(WebSocketClient& socket,
                              const std::function<Result<bool>(StreamChunk&)>& consume) const {
  using Item = std::unique_ptr<StreamChunk>;
  const unsigned threads = base::thread_count(options_.threads);
  std::deque<ChunkDecoder> decoders;
  for (unsigned i = 0; i < threads; ++i) {
    decoders.emplace_back(dictionary_.get());
  }
  std::vector<Item> idle;
  std::size_t waiting = 0;  // messages that were received and not yet consumed
  Result<void> received;
  Result<bool> consumed = true;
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
        received = socket.receive(chunk->messages,
                                  waiting == 0 ? k_receive_wait : std::chrono::milliseconds(0));
        waiting += chunk->messages.entries.size();
        return chunk;
      },
      [&](Item& chunk, unsigned worker) { decoders[worker].decode(*chunk); },
      [&](Item& chunk) {
        waiting -= chunk->messages.entries.size();
        consumed = consume(*chunk);
        chunk->clear();
        idle.push_back(std::move(chunk));
        return consumed.value_or(false);
      });
  VARVE_ASSIGN(const bool wants_more, std::move(consumed));
  return wants_more ? received : Result<void>();
}

std::optional<RowMark> Subscriber::oldest_event() const {
  const auto socket = WebSocketClient::connect(
      address_.server, address_.request({}, 1, 0, options_.silence), remote_);
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(2);
  std::optional<RowMark> mark;
  if (socket) {
    (void)read(**socket, [&](StreamChunk& chunk) -> Result<bool> {
      if (!chunk.rows.empty()) {
        mark = RowMark::of(jss::event_at(chunk.rows.columns(), 0));
      }
      return !mark && std::chrono::steady_clock::now() < deadline;
    });
  }
  return mark && mark->seq != 0 ? mark : std::nullopt;
}

}  // namespace varve::serve
