// SPDX-License-Identifier: MIT OR Apache-2.0
// The events of bench/week.py, and the limit for its compactions.
//
//   bench_week_feed MODE ARCHIVE FIRST END PER_WEEK ORIGIN_US [RATE]
//   bench_week_feed zstd ARCHIVE
//
// The events have the seqs from FIRST to END - 1, and seq 0 was witnessed at ORIGIN_US. The modes:
//
//   events    all of them, in sealed segments
//   active    the same, but the last segment stays active
//   popular   as `events`, with posts and accounts that have 10, 1,000 and 20,000 references,
//             which it prints
//   history   as a compaction would leave them
//   live      in real time, RATE per second
//   samples   writes nothing, and prints some posts, accounts and threads of them to look up
//
// An event is a function of its seq, so a deletion finds its record without any state.

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <ctime>
#include <map>
#include <print>
#include <string>
#include <thread>
#include <vector>

#include "jss/write/rewrite.hpp"
#include "varve/jss.hpp"

namespace {

using namespace varve;
using jss::Kind;

constexpr double k_accounts = 40e6;
constexpr std::uint64_t k_hours = 7 * 24;
constexpr std::string_view k_base32 = "234567abcdefghijklmnopqrstuvwxyz";
constexpr std::string_view k_post = "app.bsky.feed.post";
constexpr std::string_view k_follow = "app.bsky.graph.follow";

// Independent random choices about one number.
enum Choice : std::uint64_t {
  k_kind,
  k_author,
  k_collection,
  k_age,
  k_subject,
  k_text,
  k_delay,
  k_reply,
  k_thread,
  k_digits  // and the next five
};

std::uint64_t mix(std::uint64_t number, std::uint64_t choice) {
  std::uint64_t x = (number * 16 + choice + 1) * 0x9E3779B97F4A7C15;
  x = (x ^ x >> 30) * 0xBF58476D1CE4E5B9;
  x = (x ^ x >> 27) * 0x94D049BB133111EB;
  return x ^ x >> 31;
}

double uniform(std::uint64_t number, Choice choice) {
  return static_cast<double>(mix(number, choice) >> 11) * 0x1p-53;
}

// 4 % deletions. One event in 10,000 is a sync, which ends all records of a random account.
Kind kind_of(std::uint64_t seq) {
  const std::uint64_t lot = mix(seq, k_kind) % 10'000;
  return lot < 400 ? Kind::remove : lot == 400 ? Kind::sync : Kind::create;
}

// The most active 1 % of the accounts make 40 % of the records, and account 0 alone makes 3 %.
std::uint64_t author_of(std::uint64_t seq) {
  const double u = uniform(seq, k_author);
  return static_cast<std::uint64_t>(k_accounts *
                                    (kind_of(seq) == Kind::sync ? u : u * u * u * u * u));
}

std::string_view collection_of(std::uint64_t seq) {
  const std::uint64_t lot = mix(seq, k_collection) % 100;
  return lot < 66   ? "app.bsky.feed.like"
         : lot < 78 ? k_post
         : lot < 90 ? "app.bsky.feed.repost"
                    : k_follow;
}

// The record that a deletion names. The logarithm of its age is uniform from a second to a month:
// 55 % are younger than an hour, and 10 % are older than a week. The result may wrap around.
std::uint64_t target_of(std::uint64_t seq, std::uint64_t per_week) {
  const double seconds = std::pow(30 * 86'400.0, uniform(seq, k_age));
  return seq - 1 - static_cast<std::uint64_t>(seconds / 604'800 * static_cast<double>(per_week));
}

bool is_post(std::uint64_t seq) {
  return collection_of(seq) == k_post && kind_of(seq) == Kind::create;
}

// Of the posts, 40 % are replies.
bool is_reply(std::uint64_t seq) { return mix(seq, k_reply) % 10 < 4; }

// The nearest post that can begin a thread.
std::uint64_t root_before(std::uint64_t seq) {
  while (!is_post(seq) || is_reply(seq)) {
    --seq;
  }
  return seq;
}

// Some recent subjects are far more popular than others. The result may wrap around.
std::uint64_t subject_of(std::uint64_t seq) {
  const std::uint64_t lot = mix(seq, k_subject);
  return (seq & ~std::uint64_t{0xFFFF}) - (lot >> 44 >> lot % 14);
}

// Two threads never end. The long one gets one reply in 500. The slow one gets about 140 in a week
// whatever the rate, so that nearly each of them lies in another segment.
std::uint64_t long_thread(std::uint64_t per_week) { return root_before(per_week / 6); }
std::uint64_t slow_thread(std::uint64_t per_week) { return root_before(long_thread(per_week) - 1); }

std::uint64_t root_of(std::uint64_t seq, std::uint64_t per_week) {
  const std::uint64_t lot = mix(seq, k_thread);
  if (seq > per_week / 6 && lot % 500 == 0) {
    return long_thread(per_week);
  }
  if (seq > per_week / 6 && (lot >> 16) % per_week < 3000) {
    return slow_thread(per_week);
  }
  return root_before(subject_of(seq));
}

// How long after the time in its key a record is witnessed. Most take 0.2 to 3 s. One key in 50 is
// off by a second to eleven days: imported or delayed, or, for a quarter of them, from a fast
// clock.
std::int64_t delay_us(std::uint64_t seq) {
  const double u = uniform(seq, k_delay);
  const std::uint64_t lot = mix(seq, k_delay) % 200;
  return static_cast<std::int64_t>(lot >= 4 ? 0.2e6 + 2.8e6 * u * u * u * u
                                            : std::pow(1e6, u) * (lot == 0 ? -1e6 : 1e6));
}

struct Events {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  std::uint64_t per_week = 0;
  std::int64_t origin_us = 0;
  std::int64_t live_start_us = 0;
  std::int64_t live_per_second = 0;                     // 0 if they lie in the past
  std::map<std::uint64_t, std::uint64_t> planted = {};  // by seq, a subject in place of its own

  std::uint64_t subject(std::uint64_t seq) const {
    const auto found = planted.find(seq);
    return found != planted.end() ? found->second : subject_of(seq);
  }

  std::int64_t witnessed_us(std::uint64_t seq) const {
    const auto after_first = static_cast<std::int64_t>(seq - first);
    if (live_per_second > 0 && after_first >= 0) {
      return live_start_us + after_first * 1'000'000 / live_per_second;
    }
    const auto steps = static_cast<double>(static_cast<std::int64_t>(seq));
    return origin_us +
           static_cast<std::int64_t>(steps * (604'800e6 / static_cast<double>(per_week)));
  }
};

void add_digits(std::string& out, std::uint64_t bits, std::size_t count) {
  std::array<char, 13> digits{};
  for (std::size_t at = count; at-- > 0; bits >>= 5) {
    digits[at] = k_base32[bits % 32];
  }
  out.append(digits.data(), count);
}

void add_did(std::string& out, std::uint64_t account) {
  add_digits(out += "did:plc:", mix(account, k_digits), 12);
  add_digits(out, mix(account, k_digits + 1), 12);
}

// A TID is a time in microseconds and the ten bits that name the clock of the account's server.
void add_tid(std::string& out, std::int64_t time_us, std::uint64_t account) {
  add_digits(out, static_cast<std::uint64_t>(time_us) << 10 | mix(account, k_delay) % 32, 13);
}

void add_key(std::string& out, const Events& events, std::uint64_t seq) {
  add_tid(out, events.witnessed_us(seq) - delay_us(seq), author_of(seq));
}

void add_post_uri(std::string& out, const Events& events, std::uint64_t seq) {
  add_did(out += "at://", author_of(seq));
  add_key(out.append("/").append(k_post).append("/"), events, seq);
}

class EventMaker {
 public:
  explicit EventMaker(const Events& events) : events_(events) {}

  // Valid until the next call.
  jss::Event make(std::uint64_t seq) {
    const Kind kind = kind_of(seq);
    const std::int64_t time_us = events_.witnessed_us(seq);
    const std::uint64_t record = kind == Kind::remove ? target_of(seq, events_.per_week) : seq;
    const std::string_view collection = kind == Kind::sync ? "" : collection_of(record);
    for (std::string* text : {&did_, &rkey_, &rev_, &cbor_, &value_}) {
      text->clear();
    }
    add_did(did_, author_of(record));
    const std::int64_t delay = delay_us(seq);
    add_tid(rev_, time_us - (delay > 0 && delay < 3'000'000 ? delay : 200'000), author_of(record));
    set_time(time_us);
    if (kind == Kind::sync) {
      map(4).text("did").text(did_).text("rev").text(rev_).text("seq");
      cbor_ += '\x01';
      text("time").text(time_);
    } else {
      add_key(rkey_, events_, record);
    }
    if (kind == Kind::create) {
      add_record(seq, collection);
    }
    return {seq,
            time_us,
            0,
            static_cast<std::uint8_t>(kind),
            did_,
            collection,
            rkey_,
            rev_,
            base::as_bytes(cbor_)};
  }

 private:
  void set_time(std::int64_t time_us) {
    if (const std::time_t second = time_us / 1'000'000; second != second_) {
      second_ = second;
      std::tm date{};
      time_.resize(32);
      time_.resize(
          std::strftime(time_.data(), time_.size(), "%FT%T.000Z", ::gmtime_r(&second, &date)));
    }
  }

  void add_record(std::uint64_t seq, std::string_view collection) {
    const bool replies = collection == k_post && is_reply(seq);
    map(replies ? 4 : 3);
    if (collection == k_post) {
      for (std::uint64_t i = 0, words = 4 + mix(seq, k_subject) % 24; i < words; ++i) {
        const std::uint64_t rank = mix(seq * 32 + i, k_text);
        const std::uint64_t word = mix(rank >> 50 >> rank % 12, k_text);
        add_digits(value_ += i == 0 ? "" : " ", word, 2 + word % 7);
      }
      text("text").text(value_).text("$type").text(collection);
    } else if (collection == k_follow) {
      add_did(value_, author_of(events_.subject(seq)));
      text("$type").text(collection).text("subject").text(value_);
    } else {
      text("$type").text(collection).text("subject").reference(events_.subject(seq));
    }
    if (replies) {
      const std::uint64_t root = root_of(seq, events_.per_week);
      const bool direct = mix(seq, k_reply) % 10 < 3;
      text("reply").map(2).text("root").reference(root);
      text("parent").reference(direct ? root : root_before(subject_of(seq - 1)));
    }
    text("createdAt").text(time_);
  }

  EventMaker& reference(std::uint64_t post) {
    value_ = "bafyreiaaaa";
    for (std::uint64_t part = 2; part < 6; ++part) {
      add_digits(value_, mix(post, k_digits + part), 12);
    }
    map(2).text("cid").text(value_);
    value_.clear();
    add_post_uri(value_, events_, post);
    return text("uri").text(value_);
  }
  EventMaker& map(int members) {
    cbor_ += static_cast<char>(0xA0 + members);
    return *this;
  }
  // At most 255 bytes.
  EventMaker& text(std::string_view value) {
    if (value.size() >= 24) {
      cbor_ += '\x78';
    }
    cbor_ += static_cast<char>(value.size() + (value.size() < 24 ? 0x60 : 0));
    cbor_ += value;
    return *this;
  }

  Events events_;
  std::time_t second_ = 0;
  std::string did_, rkey_, rev_, time_, cbor_, value_;
};

// By seq, the records that a later one of these events ends.
std::vector<bool> superseded(const Events& events) {
  std::vector<bool> gone(events.end);
  std::vector<bool> synced(static_cast<std::size_t>(k_accounts));
  for (std::uint64_t seq = events.end; seq-- > events.first;) {
    const Kind kind = kind_of(seq);
    gone[seq] = kind == Kind::create && (gone[seq] || synced[author_of(seq)]);
    if (kind == Kind::sync) {
      synced[author_of(seq)] = true;
    } else if (kind == Kind::remove && target_of(seq, events.per_week) < seq) {
      gone[target_of(seq, events.per_week)] = true;
    }
  }
  return gone;
}

// Seals as a recorder does by default: at 64 MiB, or after an hour.
Result<void> write_past(jss::Writer& writer, const Events& events, const std::vector<bool>& gone) {
  EventMaker maker(events);
  std::uint64_t begun = events.first;
  std::size_t segments = 0;
  for (std::uint64_t seq = events.first; seq < events.end; ++seq) {
    if (seq - begun >= events.per_week / k_hours) {
      VARVE_TRY(writer.seal());
    }
    if (writer.sealed_segments().size() != segments) {
      segments = writer.sealed_segments().size();
      begun = seq;
    }
    if (gone.empty() || !gone[seq]) {
      VARVE_TRY(writer.append(maker.make(seq)));
    }
  }
  return {};
}

Result<void> write_live(jss::Writer& writer, const Events& events) {
  EventMaker maker(events);
  for (std::uint64_t seq = events.first; seq < events.end; ++seq) {
    if (events.witnessed_us(seq) > io::system_environment().now_us()) {
      VARVE_TRY(writer.flush());
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    VARVE_TRY(writer.append(maker.make(seq)));
  }
  return {};
}

// Gives some likes and follows new subjects, and prints the table, the subject and the count of
// each. An account gains followers in the whole archive. A post gets its likes in nearly half of
// it, which is the most blocks that a lookup still finds by their keys.
void plant_references(Events& events) {
  constexpr std::array<std::uint64_t, 3> k_counts{10, 1000, 20'000};
  constexpr std::uint64_t k_percent_with_likes = 45;
  std::uint64_t subject = events.end;  // no other event refers to a later one
  for (const std::uint64_t count : k_counts) {
    for (const std::string_view collection : {std::string_view("app.bsky.feed.like"), k_follow}) {
      do {
        ++subject;
      } while (author_of(subject) < static_cast<std::uint64_t>(k_accounts / 2));  // a rare account
      const std::uint64_t span =
          (events.end - events.first) * (collection == k_follow ? 100 : k_percent_with_likes) / 100;
      for (std::uint64_t n = 0; n < count; ++n) {
        std::uint64_t seq = events.first + span * n / count;
        while (kind_of(seq) != Kind::create || collection_of(seq) != collection ||
               !events.planted.emplace(seq, subject).second) {
          ++seq;
        }
      }
      std::string name;
      if (collection == k_follow) {
        add_did(name, author_of(subject));
      } else {
        add_post_uri(name, events, subject);
      }
      std::print("{}\t{}\t{}\n", collection == k_follow ? "follows" : "likes", name, count);
    }
  }
}

// Prints lines of a kind, a URI or DID, and how many live posts have it. The posts are spread
// evenly over the events.
void print_samples(const Events& events) {
  constexpr std::uint64_t k_places = 5;
  const std::vector<bool> gone = superseded(events);
  const auto print_post = [&](std::string_view kind, std::uint64_t seq, std::uint64_t count) {
    std::string uri;
    add_post_uri(uri, events, seq);
    std::print("{}\t{}\t{}\n", kind, uri, count);
  };
  std::map<std::uint64_t, std::uint64_t> posts = {{0, 0}, {30, 0}, {3000, 0}};  // by account
  std::map<std::uint64_t, std::uint64_t> replies;                               // by root
  for (std::uint64_t place = 0; place < k_places; ++place) {
    const auto find = [&](std::string_view kind, const auto& fits) {
      std::uint64_t seq = events.first + (events.end - events.first) / k_places * place;
      while (seq < events.end && !(is_post(seq) && fits(seq))) {
        ++seq;
      }
      if (seq < events.end) {
        print_post(kind, seq, gone[seq] ? 0 : 1);
      }
      return seq;
    };
    find("post of the busiest account", [](std::uint64_t seq) { return author_of(seq) == 0; });
    find("post with a late key", [](std::uint64_t seq) { return delay_us(seq) > 60'000'000; });
    find("post with an early key", [](std::uint64_t seq) { return delay_us(seq) < -60'000'000; });
    find("deleted post", [&](std::uint64_t seq) { return gone[seq]; });
    const std::uint64_t ordinary =
        find("ordinary post", [](std::uint64_t seq) { return author_of(seq) > 100'000; });
    posts[author_of(ordinary)] = 0;
    replies[root_before((ordinary | 0xFFFF) + 1)] = 0;  // the most popular of its time
  }
  replies[long_thread(events.per_week)] = replies[slow_thread(events.per_week)] = 0;
  for (std::uint64_t seq = events.first; seq < events.end; ++seq) {
    if (!is_post(seq) || gone[seq]) {
      continue;
    }
    if (const auto account = posts.find(author_of(seq)); account != posts.end()) {
      ++account->second;
    }
    if (const auto thread =
            is_reply(seq) ? replies.find(root_of(seq, events.per_week)) : replies.end();
        thread != replies.end()) {
      ++thread->second;
    }
  }
  for (const auto& [account, count] : posts) {
    std::string did;
    add_did(did, account);
    std::print("account\t{}\t{}\n", did, count);
  }
  for (const auto& [root, count] : replies) {
    print_post("thread", root, count);
  }
}

// Prints the number of blocks, and the processor seconds that libzstd needs to decompress them all
// and to compress them all. It measures every 17th block.
Result<void> print_zstd_times(const std::string& path) {
  constexpr std::uint64_t k_stride = 17;
  VARVE_ASSIGN(const auto place, io::posix_file_system().open_directory(path));
  VARVE_ASSIGN(const auto archive, jss::Archive::open(io::posix_file_system(), path));
  archive->forget_unsealed();
  jss::FrameDecoder decoder;
  base::ZstdEncoder encoder(jss::k_compression_level);
  jss::Block block;
  base::Bytes frame;
  std::uint64_t blocks = 0;
  std::clock_t decompressing = 0;
  std::clock_t compressing = 0;
  for (std::size_t member = 0; member < archive->members().size(); ++member) {
    VARVE_ASSIGN(const auto held, jss::hold_segment(*archive, member, *place, false));
    for (const jss::IndexEntry& entry : *held.segment->footer->index) {
      if (blocks++ % k_stride != 0) {
        continue;
      }
      frame.resize(entry.compressed_size);
      VARVE_TRY(held.segment->file->read(frame, entry.offset + jss::k_length_prefix_bytes));
      const std::clock_t began = std::clock();
      if (decoder.decompress(frame, jss::k_max_body_bytes, block.body)) {
        return fail(ErrorCode::damaged, "decode", "a block does not decompress", path);
      }
      const std::clock_t between = std::clock();
      frame.clear();
      encoder.encode(block.body.span(), frame);
      compressing += std::clock() - between;
      decompressing += between - began;
    }
  }
  constexpr double k_scale = static_cast<double>(k_stride) / CLOCKS_PER_SEC;
  std::print("{} {} {}\n", blocks, static_cast<double>(decompressing) * k_scale,
             static_cast<double>(compressing) * k_scale);
  return {};
}

Result<void> run(const std::vector<std::string>& words) {
  if (words.size() == 2 && words[0] == "zstd") {
    return print_zstd_times(words[1]);
  }
  const bool live = !words.empty() && words[0] == "live";
  if (words.size() != (live ? 7 : 6)) {
    return fail(ErrorCode::invalid_argument, "usage", "run this through `scripts/bench week`");
  }
  Events events{std::stoull(words[2]), std::stoull(words[3]), std::stoull(words[4]),
                std::stoll(words[5])};
  if (words[0] == "samples") {
    print_samples(events);
    return {};
  }
  if (words[0] == "popular") {
    plant_references(events);
  }
  VARVE_ASSIGN(const auto writer, jss::Writer::open(io::posix_file_system(), words[1],
                                                    {.rotation_bytes = std::uint64_t{64} << 20}));
  if (live) {
    events.live_start_us = io::system_environment().now_us();
    events.live_per_second = std::stoll(words[6]);
    VARVE_TRY(write_live(*writer, events));
    return writer->close();
  }
  VARVE_TRY(write_past(*writer, events,
                       words[0] == "history" ? superseded(events) : std::vector<bool>()));
  if (words[0] != "active") {
    VARVE_TRY(writer->seal());
  }
  return writer->close();
}

}  // namespace

int main(int count, char** words) {
  const Result<void> done = run({words + 1, words + count});
  if (!done) {
    std::print(stderr, "{}\n", done.error().text());
  }
  return done ? EXIT_SUCCESS : EXIT_FAILURE;
}
