// SPDX-License-Identifier: MIT OR Apache-2.0
// The true repositories of the archive's life, and the one server that a recorder gets them from.
#pragma once

#include <format>
#include <list>
#include <span>

#include "base/json_writer.hpp"
#include "jss/format.hpp"
#include "jss/payload/stream_line.hpp"
#include "record/record.hpp"
#include "record/record_world.hpp"
#include "tests/life/product_life.hpp"
#include "varve/jss.hpp"

namespace varve::test {

inline constexpr const char* k_life_posts = "app.bsky.feed.post";
inline constexpr const char* k_life_profiles = "app.bsky.actor.profile";

// A subject is the URI of a record, or a DID for the status of an account. The empty value is that
// of an absent record, and each version of a record has a text of its own.
class Repositories {
 public:
  struct Version {
    std::int64_t time_us = 0;
    std::string value;
    std::size_t event = 0;
  };
  struct Event {
    std::int64_t time_us = 0;
    std::string members;  // of its message, from its type on
  };

  static constexpr std::uint64_t k_accounts = 4;

  explicit Repositories(ProductLife& life) : life_(life) {}

  ProductLife& life() const { return life_; }

  void change(std::int64_t pause_ns = 600'000'000'000) {
    life_.environment.advance_ns(pause_ns);
    now_us_ = life_.environment.now_us();
    const std::string did = did_at(dormant + life_.below(k_accounts - dormant));
    const std::uint64_t roll = life_.below(100);
    if (status_of(did) == "deleted" || roll < 12) {
      const char* const names[] = {"active", "active", "takendown", "deactivated", "deleted"};
      set_status(did, status_of(did) == "deleted" || stays_active ? "active" : life_.one_of(names));
    } else if (roll < 17) {
      resync(did);
    } else {
      const char* const collection = life_.one_in(4) ? k_life_profiles : k_life_posts;
      const std::string uri = uri_at(std::format("at://{}/{}/", did, collection), life_.below(5));
      const bool exists = !latest(uri).empty();
      const bool removes = exists && life_.one_in(2);
      commit(uri,
             removes  ? "delete"
             : exists ? "update"
                      : "create",
             removes ? "" : std::format("<{}>", events.size()));
    }
  }

  void activate_all() {
    for (std::uint64_t number = stays_hidden; number < k_accounts; ++number) {
      now_us_ = life_.environment.now_us();
      set_status(did_at(number), "active");
    }
  }

  // Creates or deletes one post of the account, with a key that change() does not use.
  void set_post(std::uint64_t number, bool exists) {
    tick();
    const std::string uri = std::format("at://{}/{}/own", did_at(number), k_life_posts);
    if (latest(uri).empty() == exists) {
      commit(uri, exists ? "create" : "delete", exists ? std::format("<{}>", events.size()) : "");
    }
  }
  void take_down(std::uint64_t number) {
    tick();
    set_status(did_at(number), "takendown");
  }

  // The bootstrap of a new server: the records of each active account, under its last revision.
  std::vector<Event> download() {
    std::vector<Event> rows;
    for (std::uint64_t number = k_accounts; number-- != 0;) {
      tick();
      const std::string did = did_at(number);
      const std::vector<std::string> uris = records_of(did);
      std::int64_t written_us = 0;
      for (const std::string& uri : uris) {
        written_us = std::max(written_us, versions.at(uri).back().time_us);
      }
      const bool is_active = status_of(did).empty() || status_of(did) == "active";
      for (const std::string& uri : uris) {
        if (is_active && !latest(uri).empty()) {
          rows.push_back(event_of("commit", did, rows.size() + 1,
                                  commit_members(uri, "create", latest(uri), tid_at(written_us))));
        }
      }
    }
    return rows;
  }

  std::string type_member(const std::string& uri) const {
    return has_types && uri.contains(k_life_posts) ? std::format(R"(,"$type":"{}")", k_life_posts)
                                                   : "";
  }
  static std::string did_at(std::uint64_t number) {
    return std::format("did:web:u{}.example.org", number);
  }
  static std::string tid_at(std::int64_t time_us) {
    std::string text;
    for (int shift = 60; shift >= 0; shift -= 5) {
      text += "234567abcdefghijklmnopqrstuvwxyz"[((time_us << 10) >> shift) & 31];
    }
    return text;
  }
  static std::string did_of(const std::string& uri) { return uri.substr(5, uri.find('/', 5) - 5); }
  std::vector<std::string> records_of(const std::string& did) const {
    std::vector<std::string> uris;
    const std::string start = "at://" + did + '/';
    for (auto at = versions.lower_bound(start);
         at != versions.end() && at->first.starts_with(start); ++at) {
      uris.push_back(at->first);
    }
    return uris;
  }
  std::string latest(const std::string& subject) const {
    const auto found = versions.find(subject);
    return found == versions.end() ? "" : found->second.back().value;
  }

  std::vector<Event> events;                             // the server's seq is the index plus 1
  std::map<std::string, std::vector<Version>> versions;  // each begins with the empty value
  bool has_tids_and_replies = false;
  bool has_types = false;          // a post has its `$type`, without which it is never valid
  std::uint64_t dormant = 0;       // change() leaves out so many accounts
  std::uint64_t stays_hidden = 0;  // activate_all() leaves out so many accounts
  bool stays_active = false;       // change() ends or hides no account
  // By DID, the time of the last event when the recorder called the account incomplete.
  std::map<std::string, std::int64_t> incomplete_until_us;
  std::map<std::uint64_t, std::int64_t> time_of_seq;  // of the latest row that has had it
  std::set<std::uint64_t> sealed_ends;                // the seqs that have ended a sealed segment
  std::uint64_t restores = 0;
  std::int64_t unlisted_until_us = 0;  // the list of gaps may have lost lines up to this time
  std::set<std::int64_t> unlisted_us;  // the times of the events that those lines may have named

 private:
  std::string status_of(const std::string& did) const { return latest(did); }
  // Three of five record keys are TIDs: at their first use punctual, late or early for the index.
  std::string uri_at(const std::string& folder, std::uint64_t slot) {
    constexpr std::int64_t k_ahead_us[] = {0, -10'000'000, -10'000'001, 2'000'000, 2'000'001};
    const std::string plain = std::format("{}k{}", folder, slot);
    const std::string tid = revision(k_ahead_us[events.size() % std::size(k_ahead_us)]);
    return slot < 2 || !has_tids_and_replies
               ? plain
               : tid_uris_.try_emplace(plain, folder + tid).first->second;
  }
  std::string revision(std::int64_t ahead_us = 0) const { return tid_at(now_us_ + ahead_us); }
  void set(const std::string& subject, const std::string& value) {
    std::vector<Version>& own = versions.try_emplace(subject, 1).first->second;
    own.push_back({now_us_, value, events.size()});
  }
  void tick() {
    life_.environment.advance_ns(1'000'000'000);
    now_us_ = life_.environment.now_us();
  }
  Event event_of(const char* type, const std::string& did, std::size_t seq,
                 const std::string& rest) const {
    std::string time;
    base::append_rfc3339(time, now_us_);
    std::erase(time, '"');
    return {now_us_,
            std::format(R"({}","did":"{}","seq":{},"time":"{}",{})", type, did, seq, time, rest)};
  }
  void send(const char* type, const std::string& did, const std::string& rest) {
    events.push_back(event_of(type, did, events.size() + 1, rest));
  }
  void commit(const std::string& uri, const char* operation, const std::string& value) {
    set(uri, value);
    send("commit", did_of(uri), commit_members(uri, operation, value, revision()));
  }
  std::string commit_members(const std::string& uri, const char* operation,
                             const std::string& value, const std::string& rev) const {
    std::string record;
    if (!value.empty()) {
      const std::string reply = std::format(R"(,"reply":{{"root":{{"uri":"at://root/{}"}}}})",
                                            value[value.size() - 2] % 2);
      record = std::format(R"(,"record":{{"text":"{0}","displayName":"{0}"{1}{2}}})", value,
                           has_tids_and_replies ? reply : "", type_member(uri));
    }
    return std::format(R"("operation":"{}","collection":"{}","rkey":"{}","rev":"{}"{})", operation,
                       uri.contains(k_life_posts) ? k_life_posts : k_life_profiles,
                       uri.substr(uri.rfind('/') + 1), rev, record);
  }
  std::map<std::string, std::string> end_records(const std::string& did) {
    std::map<std::string, std::string> ended;
    for (const std::string& uri : records_of(did)) {
      if (!latest(uri).empty()) {
        ended[uri] = latest(uri);
        set(uri, "");
      }
    }
    return ended;
  }
  void set_status(const std::string& did, const std::string& status) {
    set(did, status);
    if (status == "deleted") {
      end_records(did);
    }
    send("account", did,
         std::format(R"("account":{{"time":"{}",{}}})", events.size(),
                     status == "active" ? R"("active":true)"
                                        : R"("active":false,"status":")" + status + '"'));
  }
  // The server had missed some deletions.
  void resync(const std::string& did) {
    const auto ended = end_records(did);
    send("sync", did, std::format(R"("sync":{{"rev":"{}"}})", revision()));
    for (const auto& [uri, value] : ended) {
      if (!life_.one_in(4)) {
        commit(uri, "create", value);
      }
    }
  }

  ProductLife& life_;
  std::int64_t now_us_ = 0;
  std::map<std::string, std::string> tid_uris_;
};

// Its stream replays the events from `window` on. Its archive has those from `kept` on, and needs a
// key. Both count the true events, also once the server is rebuilt and has its own seqs.
class LifeNetwork : public serve::RecordWorld {
 public:
  LifeNetwork(ProductLife& life, const Repositories& truth)
      : RecordWorld(life.disk, life.environment), life_(life), events_(truth.events) {}

  // The archive loses all that the stream no longer replays.
  void forget() {
    seal(place_of(window));
    for (const serve::RemoteSegment& segment : segments_) {
      if (segment.bounds.max_seq <= place_of(window)) {
        must(disk_.erase("/archive/" + segment.name));
        kept = segment.bounds.max_seq - bootstrap_.size() + first_witnessed_;
      }
    }
    std::erase_if(segments_,
                  [&](const auto& segment) { return segment.bounds.max_seq <= place_of(window); });
  }

  // It begins a new log with these rows, and has none of the events so far.
  void rebuild(std::vector<Repositories::Event> bootstrap) {
    if (disk_.identity_of("/archive")) {
      must(disk_.erase("/archive"));
    }
    segments_.clear();
    segment_count_ = sealed_ = 0;
    bootstrap_ = std::move(bootstrap);
    window = kept = first_witnessed_ = events_.size();
    seal(bootstrap_.size());
  }

  void nap(std::chrono::microseconds time) override {
    life_.environment.advance_ns(1000 * std::max<std::int64_t>(time.count(), 500'000));
    ++naps;
    for (const auto& task : tasks_) {
      if (!std::exchange(is_in_task_, true)) {
        task();
        is_in_task_ = false;
      }
    }
  }
  Result<std::shared_ptr<void>> repeat(std::function<void()> task) override {
    const auto place = tasks_.insert(tasks_.end(), std::move(task));
    return std::shared_ptr<void>(this, [this, place](void*) { tasks_.erase(place); });
  }

  std::expected<std::unique_ptr<serve::MessageStream>, serve::UpgradeFailure> connect(
      const serve::RemoteAddress&, const serve::WebSocketClient::Request& request,
      const serve::RemoteOptions& remote) override {
    const std::size_t given = request.target.find("cursor=");
    std::size_t from = size();
    bool by_time = false;
    if (given != std::string::npos) {
      const std::uint64_t cursor = std::stoull(request.target.substr(given + 7));
      by_time = cursor >= serve::k_min_time_cursor;
      from = by_time ? first_since(static_cast<std::int64_t>(cursor))
                     : std::min<std::size_t>(std::max<std::uint64_t>(cursor, 1) - 1, from);
    }
    const std::size_t floor = place_of(window);
    if (from < floor && !by_time) {
      return std::unexpected(refusal(400, "CursorTooOld", remote));
    }
    return std::make_unique<Stream>(*this, std::max(from, floor), from < floor);
  }
  Result<std::vector<serve::RemoteSegment>> list_segments(
      const serve::RemoteAddress&, const serve::RemoteOptions& remote) override {
    if (!has_key) {
      return std::unexpected(refusal(401, "", remote).error);
    }
    seal(place_of(window) + 1);
    return segments_;
  }
  Result<std::unique_ptr<StoreView>> open_archive(const serve::RemoteAddress&,
                                                  const serve::RemoteOptions&) override {
    return jss::format().open(disk_, "/archive", {.threads = 1, .options = {}});
  }

  std::size_t window = 0;
  std::size_t kept = 0;
  bool has_key = false;
  std::uint64_t naps = 0;

 private:
  class Stream final : public serve::MessageStream {
   public:
    Stream(LifeNetwork& network, std::size_t from, bool is_outdated)
        : network_(network), at_(from), is_outdated_(is_outdated) {}

    Result<void> receive(serve::SocketMessages& out, std::chrono::milliseconds wait) override {
      const auto send = [&](const std::string& text) {
        out.entries.push_back({out.bytes.size(), text.size()});
        out.bytes += text;
      };
      if (std::exchange(is_outdated_, false)) {
        send(message(R"(info","name":"OutdatedCursor")"));
      }
      while (at_ < network_.size() && out.entries.size() < 4) {
        send(message(network_.row(at_++).members));
      }
      if (out.entries.empty()) {
        network_.nap(wait);
      }
      return {};
    }

   private:
    LifeNetwork& network_;
    std::size_t at_;
    bool is_outdated_;
  };

  static std::string message(const std::string& members) {
    return R"({"$type":"message","payload":{"$type":"network.bsky.jetstream.subscribeEvents#)" +
           members + "}}";
  }
  static serve::UpgradeFailure refusal(int status, const char* body,
                                       const serve::RemoteOptions& remote) {
    serve::RemoteAnswer answer;
    answer.status = status;
    return {serve::refusal_of(answer, remote).error, status, body};
  }

  // A place in the log is a seq minus 1.
  std::size_t size() const { return bootstrap_.size() + events_.size() - first_witnessed_; }
  // The first witnessed event stands for the bootstrap too.
  std::size_t place_of(std::size_t event) const {
    return event <= first_witnessed_ ? 0 : bootstrap_.size() + event - first_witnessed_;
  }
  std::size_t first_since(std::int64_t time_us) const {
    const auto count_earlier = [&](std::span<const Repositories::Event> rows) {
      return static_cast<std::size_t>(
          std::ranges::lower_bound(rows, time_us, {}, &Repositories::Event::time_us) -
          rows.begin());
    };
    return count_earlier(bootstrap_) + count_earlier(std::span(events_).subspan(first_witnessed_));
  }
  Repositories::Event row(std::size_t place) const {
    if (place < bootstrap_.size()) {
      return bootstrap_[place];
    }
    const std::size_t index = place - bootstrap_.size() + first_witnessed_;
    Repositories::Event event = events_[index];
    const std::string seq = std::format(R"("seq":{})", index + 1);
    event.members.replace(event.members.find(seq), seq.size(),
                          std::format(R"("seq":{})", place + 1));
    return event;
  }

  void seal(std::size_t end) {
    if (!disk_.identity_of("/archive")) {
      must(jss::Writer::create(disk_, "/archive"));
    }
    if (sealed_ >= end) {
      return;
    }
    const auto writer = must(jss::Writer::open(disk_, "/archive", {.threads = 1}));
    serve::RemoteSegment segment;
    segment.index = segment_count_++;
    segment.bounds = {sealed_ + 1, end, row(sealed_).time_us, row(end - 1).time_us};
    jss::StreamLineParser parser(jss::StreamLineParser::UnknownKeys::refuse, jss::OddValues::store);
    for (; sealed_ < end; ++sealed_) {
      parser.recognizes(message(row(sealed_).members));
      must(writer->append(*must(parser.take())));
    }
    segment.name = must(writer->seal()).value();
    segments_.push_back(segment);
  }

  ProductLife& life_;
  const std::vector<Repositories::Event>& events_;
  std::vector<Repositories::Event> bootstrap_;
  std::size_t first_witnessed_ = 0;
  io::SimulatedFileSystem disk_{{.record = false}};
  std::vector<serve::RemoteSegment> segments_;
  std::uint64_t segment_count_ = 0;
  std::size_t sealed_ = 0;
  std::list<std::function<void()>> tasks_;
  bool is_in_task_ = false;
};

}  // namespace varve::test
