// SPDX-License-Identifier: MIT OR Apache-2.0
// The events of bench/week.py, and the limit for its compactions.
//
//   bench_week_feed history ARCHIVE FIRST END PER_WEEK START_US   as a compaction would leave them
//   bench_week_feed events  ARCHIVE FIRST END PER_WEEK START_US   all seqs from FIRST to END - 1
//   bench_week_feed live    ARCHIVE FIRST END PER_WEEK RATE       in real time
//   bench_week_feed zstd    ARCHIVE
//
// An event is a function of its seq, so a deletion finds its record without any state.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <ctime>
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
enum Choice : std::uint64_t { k_kind, k_author, k_collection, k_age, k_subject, k_text, k_digits };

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

// The most active 1 % of the accounts make 40 % of the records.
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

void add_digits(std::string& out, std::uint64_t bits, std::size_t count) {
  std::array<char, 12> digits{};
  for (std::size_t at = count; at-- > 0; bits >>= 5) {
    digits[at] = k_base32[bits % 32];
  }
  out.append(digits.data(), count);
}

void add_did(std::string& out, std::uint64_t account) {
  add_digits(out += "did:plc:", mix(account, k_digits), 12);
  add_digits(out, mix(account, k_digits + 1), 12);
}

void add_key(std::string& out, std::uint64_t seq) {
  add_digits(out += "3m", seq << 20 | mix(seq, k_digits) >> 44, 11);
}

class EventMaker {
 public:
  explicit EventMaker(std::uint64_t per_week) : per_week_(per_week) {}

  // Valid until the next call.
  jss::Event make(std::uint64_t seq, std::int64_t time_us) {
    const Kind kind = kind_of(seq);
    const std::uint64_t record = kind == Kind::remove ? target_of(seq, per_week_) : seq;
    const std::string_view collection = kind == Kind::sync ? "" : collection_of(record);
    for (std::string* text : {&did_, &rkey_, &rev_, &cbor_, &value_}) {
      text->clear();
    }
    add_did(did_, author_of(record));
    add_key(rev_, seq);
    set_time(time_us);
    if (kind == Kind::sync) {
      map(4).text("did").text(did_).text("rev").text(rev_).text("seq");
      cbor_ += '\x01';
      text("time").text(time_);
    } else {
      add_key(rkey_, record);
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
    // Some recent subjects are far more popular than others.
    const std::uint64_t lot = mix(seq, k_subject);
    const std::uint64_t subject = (seq & ~std::uint64_t{0xFFFF}) - (lot >> 44 >> lot % 14);
    map(3);
    if (collection == k_post) {
      for (std::uint64_t i = 0; i < 4 + lot % 24; ++i) {
        const std::uint64_t rank = mix(seq * 32 + i, k_text);
        const std::uint64_t word = mix(rank >> 50 >> rank % 12, k_text);
        add_digits(value_ += i == 0 ? "" : " ", word, 2 + word % 7);
      }
      text("text").text(value_).text("$type").text(collection);
    } else if (collection == k_follow) {
      add_did(value_, author_of(subject));
      text("$type").text(collection).text("subject").text(value_);
    } else {
      value_ = "bafyreiaaaa";
      for (std::uint64_t part = 2; part < 6; ++part) {
        add_digits(value_, mix(subject, k_digits + part), 12);
      }
      text("$type").text(collection).text("subject").map(2).text("cid").text(value_);
      add_did(value_ = "at://", author_of(subject));
      add_key(value_.append("/").append(k_post).append("/"), subject);
      text("uri").text(value_);
    }
    text("createdAt").text(time_);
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

  std::uint64_t per_week_;
  std::time_t second_ = 0;
  std::string did_, rkey_, rev_, time_, cbor_, value_;
};

struct Events {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  std::uint64_t per_week = 0;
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
Result<void> write_past(jss::Writer& writer, const Events& events, std::int64_t start_us,
                        const std::vector<bool>& gone) {
  EventMaker maker(events.per_week);
  const double step_us = 604'800e6 / static_cast<double>(events.per_week);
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
      const auto after_us =
          static_cast<std::int64_t>(static_cast<double>(seq - events.first) * step_us);
      VARVE_TRY(writer.append(maker.make(seq, start_us + after_us)));
    }
  }
  VARVE_TRY(writer.seal());
  return writer.close();
}

Result<void> write_live(jss::Writer& writer, const Events& events, std::int64_t per_second) {
  EventMaker maker(events.per_week);
  const std::int64_t start_us = io::system_environment().now_us();
  for (std::uint64_t seq = events.first; seq < events.end; ++seq) {
    const std::int64_t due_us =
        start_us + static_cast<std::int64_t>(seq - events.first) * 1'000'000 / per_second;
    if (due_us > io::system_environment().now_us()) {
      VARVE_TRY(writer.flush());
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    VARVE_TRY(writer.append(maker.make(seq, due_us)));
  }
  return writer.close();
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
  fmt::print("{} {} {}\n", blocks, static_cast<double>(decompressing) * k_scale,
             static_cast<double>(compressing) * k_scale);
  return {};
}

Result<void> run(const std::vector<std::string>& words) {
  if (words.size() == 2 && words[0] == "zstd") {
    return print_zstd_times(words[1]);
  }
  if (words.size() != 6) {
    return fail(ErrorCode::invalid_argument, "usage", "run this through `scripts/bench week`");
  }
  const Events events{std::stoull(words[2]), std::stoull(words[3]), std::stoull(words[4])};
  VARVE_ASSIGN(const auto writer, jss::Writer::open(io::posix_file_system(), words[1],
                                                    {.rotation_bytes = std::uint64_t{64} << 20}));
  if (words[0] == "live") {
    return write_live(*writer, events, std::stoll(words[5]));
  }
  return write_past(*writer, events, std::stoll(words[5]),
                    words[0] == "history" ? superseded(events) : std::vector<bool>());
}

}  // namespace

int main(int count, char** words) {
  const Result<void> done = run({words + 1, words + count});
  if (!done) {
    fmt::print(stderr, "{}\n", done.error().text());
  }
  return done ? EXIT_SUCCESS : EXIT_FAILURE;
}
