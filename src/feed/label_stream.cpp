// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/label_stream.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/format.hpp"
#include "base/interrupt.hpp"
#include "database/interface/labelers.hpp"
#include "record/accounts/account_history.hpp"

namespace varve::feed {

namespace {

using NewsKind = database::LabelNews::Kind;

constexpr serve::DidService k_labeler_service{"#atproto_labeler", "AtprotoLabeler"};
constexpr const char* k_future_cursor = "FutureCursor";
// While the database is down, the labeler keeps the rest.
constexpr std::size_t k_max_queued_labels = 20'000;
constexpr unsigned k_max_reads_per_turn = 32;
// A run that ends by itself then stops waiting for the labeler.
constexpr unsigned k_max_labeler_failures = 3;
constexpr unsigned k_max_labeler_pause_doublings = 6;
constexpr std::int64_t k_short_label_silence_us = 1'000'000;
// A label of a later time than this says nothing about the present.
constexpr std::int64_t k_max_label_skew_us = serve::in_us(std::chrono::minutes(1));
constexpr std::int64_t k_label_warning_interval_us = serve::in_us(std::chrono::hours(1));

// Bluesky's service does not sort its pages, so a request whose only page is full is split.
constexpr std::size_t k_max_subjects_per_request = 50;
constexpr std::size_t k_labels_per_answer = 250;
constexpr std::size_t k_max_label_query_bytes = 6000;  // servers refuse a long address

}  // namespace

LabelStream::LabelStream(Parts parts, database::FollowedLabeler labeler)
    : parts_(std::move(parts)),
      did_(std::move(labeler.did)),
      access_(parts_.hosts, parts_.remote, [this] { return is_closing_.load(); }),
      position_(labeler.position),
      health_{world_.environment.now_us()},
      taken_(labeler.position) {}

Result<std::unique_ptr<LabelStream>> LabelStream::start(Parts parts,
                                                        database::FollowedLabeler labeler) {
  std::unique_ptr<LabelStream> stream(new LabelStream(std::move(parts), std::move(labeler)));
  stream->parts_.report(stream->health_);
  VARVE_ASSIGN(stream->task_, stream->world_.repeat([self = stream.get()] { self->advance(); }));
  return stream;
}

bool LabelStream::has_news() {
  const base::MutexLock lock(mutex_);
  // Without its first cursor, a restart would skip the labels in between.
  return queued_labels_ != 0 || (!news_.empty() && !taken_.cursor) ||
         std::ranges::count(news_, NewsKind::stream, &database::LabelNews::kind) !=
             std::ssize(news_);
}

std::vector<database::LabelNews> LabelStream::take_news() {
  const base::MutexLock lock(mutex_);
  if (!news_.empty()) {
    taken_ = news_.back().position;
  }
  queued_labels_ = 0;
  return std::exchange(news_, {});
}

bool LabelStream::takes_subjects() {
  const base::MutexLock lock(mutex_);
  return subjects_.empty() &&
         std::ranges::count(news_, NewsKind::answer, &database::LabelNews::kind) == 0;
}

void LabelStream::ask(std::vector<std::string> subjects) {
  const base::MutexLock lock(mutex_);
  std::ranges::move(subjects, std::back_inserter(subjects_));
}

bool LabelStream::continues(const database::LabelPosition& stored) {
  const base::MutexLock lock(mutex_);
  return taken_ == stored;
}

bool LabelStream::is_busy() {
  const base::MutexLock lock(mutex_);
  return !is_settled_ || (answers_ && !subjects_.empty());
}

bool LabelStream::is_full() {
  const base::MutexLock lock(mutex_);
  return queued_labels_ >= k_max_queued_labels;
}

void LabelStream::queue(database::LabelNews news) {
  news.src = did_;
  news.position = position_;
  const base::MutexLock lock(mutex_);
  queued_labels_ += news.labels.size();
  if (news.kind == NewsKind::answer) {
    subjects_.erase(subjects_.begin(), subjects_.begin() + std::ssize(news.subjects));
  }
  if (news.kind != NewsKind::stream || news_.empty() || news_.back().kind != NewsKind::stream) {
    news_.push_back(std::move(news));
    return;
  }
  news_.back().position = position_;
  std::ranges::move(news.labels, std::back_inserter(news_.back().labels));
}

void LabelStream::warn(const std::string& topic, const std::string& text) {
  const auto [next_us, is_first] = next_warning_us_.try_emplace(topic);
  if (is_first || world_.steady_us() >= next_us->second) {
    next_us->second = world_.steady_us() + k_label_warning_interval_us;
    parts_.notify(base::format("warning: the labeler {} {}", did_, text));
  }
}

void LabelStream::warn_of_skipped(const DecodedLabels& decoded) {
  if (decoded.has_malformed) {
    warn("malformed", "has sent a malformed message or label, which is skipped");
  }
  if (decoded.has_foreign) {
    warn("foreign", "has sent a label of another source, which is skipped");
  }
}

std::int64_t LabelStream::end_of_pause_us(unsigned failures) {
  return world_.steady_us() + (serve::in_us(access_.limits().first_pause)
                               << std::min(failures - 1, k_max_labeler_pause_doublings));
}

Result<serve::RemoteAnswer> LabelStream::request(const serve::Inquiry::Question& question) {
  serve::HttpCall& call = clients_[question.server.origin];
  if (!call) {
    VARVE_ASSIGN(const serve::RemoteOptions options, access_.options_for(question));
    VARVE_ASSIGN(call, world_.http_client(question.server, options));
  }
  return call(serve::HostAccess::request_for(question));
}

Result<serve::RemoteAddress> LabelStream::resolve() {
  serve::ResolvedDids unused;
  VARVE_ASSIGN(const auto question, serve::DidResolution(parts_.hosts, unused, did_).question());
  VARVE_ASSIGN(const serve::RemoteAnswer answer, request(question));
  if (auto checked = serve::check_status(answer); !checked) {
    checked.error().path = question.server.origin;
    return std::unexpected(std::move(checked).error());
  }
  return serve::parse_did_document(answer.body, did_, k_labeler_service);
}

Result<void> LabelStream::connect() {
  // The labeler may have moved, and the directory may be down.
  auto resolved = resolve();
  clients_.clear();
  if (resolved || !server_) {
    VARVE_ASSIGN(server_, std::move(resolved));
  }
  VARVE_ASSIGN(const serve::RemoteOptions options, access_.options_for({*server_, ""}));
  std::string target = "/xrpc/com.atproto.label.subscribeLabels";
  if (position_.cursor) {
    target += base::format("?cursor={}", *position_.cursor);
  }
  connected_us_ = world_.environment.now_us();
  auto opened = world_.connect(*server_, {target, "", parts_.silence}, options);
  if (!opened) {
    if (opened.error().status == 400 && opened.error().body.contains(k_future_cursor)) {
      start_over();
    }
    return std::unexpected(std::move(opened).error().error);
  }
  connection_ = *std::move(opened);
  heard_us_ = world_.steady_us();
  return {};
}

void LabelStream::start_over() {
  if (position_.cursor.value_or(0) == 0) {
    return;  // every labeler knows these
  }
  failures_ = 0;
  if (did_ == database::k_bluesky_labeler) {
    warn("reset", "no longer knows the cursor; continuing from now on, so some labels are missed");
    position_ = {};
    queue({});
    return;
  }
  warn("reset", "no longer knows the cursor; reading all its labels again");
  position_ = {0, true};
  queue({.kind = NewsKind::reset});
}

void LabelStream::catch_up() {
  health_.behind_since_us.reset();
  failures_ = 0;
  if (std::exchange(position_.is_replaying, false)) {
    queue({.kind = NewsKind::replay_end});
  }
}

Result<void> LabelStream::take(LabelFrame frame) {
  if (frame.is_error) {
    if (frame.notice == k_future_cursor) {
      start_over();
    }
    return fail(ErrorCode::io, "network", "the stream has ended with the error " + frame.notice);
  }
  warn_of_skipped(frame);
  const bool is_outdated = frame.notice == "OutdatedCursor";
  if (is_outdated) {
    warn("outdated", "no longer has all labels since the cursor, so some are missed");
  }
  // What is missing may have confirmed a ban, so this replay must not remove any.
  const bool spoils_replay = position_.is_replaying && (frame.has_malformed || is_outdated);
  position_.is_replaying = position_.is_replaying && !spoils_replay;
  if (frame.seq && frame.seq != position_.cursor) {
    position_.cursor = frame.seq;
    failures_ = 0;
  }
  if (frame.seq || spoils_replay) {
    queue({.labels = std::move(frame.labels)});
  }
  if (!health_.behind_since_us || !frame.created_us ||
      *frame.created_us > world_.environment.now_us() + k_max_label_skew_us) {
    return {};
  }
  if (*frame.created_us >= connected_us_) {
    catch_up();
  } else {
    health_.behind_since_us = std::max<std::int64_t>(*frame.created_us, 1);
  }
  return {};
}

Result<void> LabelStream::receive() {
  for (unsigned reads = 0; reads < k_max_reads_per_turn; ++reads) {
    if (is_full()) {
      heard_us_ = world_.steady_us();  // a time without reads is no silence
      break;
    }
    serve::SocketMessages messages;
    const Result<void> received = connection_->receive(messages, std::chrono::milliseconds(0));
    for (const auto& entry : messages.entries) {
      const auto bytes = std::string_view(messages.bytes).substr(entry.offset, entry.size);
      VARVE_TRY(take(parse_label_frame(entry.binary && !entry.cut ? bytes : "", did_)));
    }
    VARVE_TRY(Result<void>(received));
    if (!messages.entries.empty()) {
      heard_us_ = world_.steady_us();
      continue;
    }
    // A mistake would lift bans, or leave the next run without a cursor. Those cases wait until the
    // connection has answered a ping.
    const bool needs_proof = position_.is_replaying || !position_.cursor;
    if (world_.steady_us() - heard_us_ >=
        k_short_label_silence_us + (needs_proof ? serve::in_us(parts_.silence) : 0)) {
      catch_up();
    }
    break;
  }
  return {};
}

Result<void> LabelStream::ask_next() {
  database::LabelNews news{.kind = NewsKind::answer};
  std::string patterns;
  {
    const base::MutexLock lock(mutex_);
    for (const std::string& subject : subjects_) {
      if (news.subjects.size() == std::min(max_asked_, k_max_subjects_per_request) ||
          patterns.size() > k_max_label_query_bytes) {
        break;
      }
      news.subjects.push_back(subject);
      patterns +=
          is_label_subject(subject) ? "&uriPatterns=" + serve::encode_in_query(subject) : "";
    }
  }
  if (!patterns.empty()) {
    VARVE_ASSIGN(
        const serve::RemoteAnswer answer,
        request(
            {*server_, base::format("/xrpc/com.atproto.label.queryLabels?limit={}&sources={}{}",
                                    k_labels_per_answer, serve::encode_in_query(did_), patterns)}));
    if (const auto wait = answer.status == 429 ? serve::asked_wait(answer) : std::nullopt) {
      next_request_us_ =
          world_.steady_us() + serve::in_us(std::min(*wait, access_.limits().max_wait));
    }
    VARVE_TRY(serve::check_status(answer));
    VARVE_ASSIGN(DecodedLabels decoded, parse_label_answer(answer.body, did_));
    if (decoded.count >= k_labels_per_answer && news.subjects.size() > 1) {
      max_asked_ = news.subjects.size() / 2;
      return {};
    }
    warn_of_skipped(decoded);
    news.labels = std::move(decoded.labels);
  }
  max_asked_ = 2 * std::min(max_asked_, k_max_subjects_per_request);
  if (!news.subjects.empty()) {
    queue(std::move(news));
  }
  return {};
}

void LabelStream::advance() {
  const base::Interruptible never(false);  // every request polls `is_closing_`
  if (!connection_ && world_.steady_us() < next_connection_us_) {
    return;
  }
  Result<void> followed;
  if (!connection_) {
    followed = connect();
  }
  if (followed) {
    followed = receive();
  }
  if (is_closing_) {
    return;
  }
  if (!followed) {
    connection_.reset();
    health_.behind_since_us = health_.behind_since_us.value_or(world_.environment.now_us());
    next_connection_us_ = end_of_pause_us(++failures_);
    if (failures_ >= k_max_labeler_failures) {
      warn("down", "cannot be followed (" + serve::reason_text(followed.error()) +
                       "); the feed continues without its new labels, and tries again");
    }
  } else if (!health_.behind_since_us && world_.steady_us() >= next_request_us_) {
    const Result<void> asked = ask_next();
    failed_requests_ = asked ? 0 : failed_requests_ + 1;
    if (!asked) {
      next_request_us_ = std::max(next_request_us_, end_of_pause_us(failed_requests_));
    }
    if (failed_requests_ >= k_max_labeler_failures && !is_closing_) {
      warn("query", "does not answer about the history (" + serve::reason_text(asked.error()) +
                        "); it is asked again later");
    }
  }
  const bool is_down = failures_ >= k_max_labeler_failures;
  health_.has_failed = is_down || failed_requests_ >= k_max_labeler_failures;
  parts_.report(health_);
  const base::MutexLock lock(mutex_);
  is_settled_ = is_down || !health_.behind_since_us;
  answers_ = !health_.has_failed;
}

}  // namespace varve::feed
