// SPDX-License-Identifier: MIT OR Apache-2.0
// Faults that coincide in fewer than one of a thousand lives of a bare log. Each is a short life of
// its own, under the same rules. The seed still chooses the records and what the operator does.
#pragma once

#include "tests/life/log/mishaps.hpp"
#include "tests/life/log/operator.hpp"

namespace varve::test {

class LogCoincidences {
 public:
  LogCoincidences(LogUsers& users, LogMishaps& mishaps, LogKeeper& keeper, LogOperator& repairer)
      : users_(users), mishaps_(mishaps), keeper_(keeper), operator_(repairer) {}

  ProductLife::Step step_for(std::uint64_t seed) {
    const std::vector<ProductLife::Step> all = {
        {"odd seq after a cut frame", 1, [this] { odd_seq_after_cut_frame(); }},
        {"truncation after an odd seq", 1, [this] { truncation_after_odd_seq(); }},
        {"split at a jump", 1, [this] { split_at_jump(); }},
        {"odd seq at a jump", 1, [this] { odd_seq_at_jump(); }},
        {"fill from a copy with an odd seq", 1, [this] { fill_from_odd_copy(); }},
        {"copying drop after a loss", 1, [this] { copying_drop_after_loss(); }},
        {"stale counts", 1, [this] { stale_counts(); }},
        {"only a name is left", 1, [this] { only_name_left(); }},
        {"only an unpublished generation is left", 1, [this] { only_unpublished_left(); }},
        {"only a place is left", 1, [this] { only_place_left(); }},
        {"lost start of an emptied log", 1, [this] { lost_start_of_emptied_log(); }},
        {"torn tail without a manifest", 1, [this] { torn_without_manifest(); }},
        {"salvage with an unreadable place", 1, [this] { unreadable_place(); }},
        {"loss before a waiting reader", 1, [this] { loss_before_waiting_reader(); }},
        {"lost end after opening on a full disk", 1, [this] { lost_end_after_full_disk(); }},
        {"unsynced drops", 1, [this] { unsynced_drops(); }},
        {"backups of a busy outbox", 1, [this] { busy_backups(); }}};
    return all[seed % all.size()];
  }

 private:
  static constexpr std::uint64_t k_short_segment_bytes = 1000;
  static constexpr std::uint64_t k_long_segment_bytes = 20'000;

  std::string segment(std::uint32_t number) const {
    return now_.live_directory() + '/' + arena::segment_name(number);
  }
  // The offsets of its frames, without that of the end marker.
  std::vector<std::uint64_t> frames_of(std::uint32_t number) {
    std::vector<std::uint64_t> headers = headers_in(readable_bytes(life_.disk, segment(number)));
    headers.resize(std::max<std::size_t>(headers.size(), 1) - 1);
    return headers;
  }
  void reopen(std::uint64_t segment_bytes) {
    writer_.journal.reset();
    options_.segment_bytes = segment_bytes;
    VARVE_RULE(model, writer_.open_writer(), "the writer refuses");
  }
  void grow_to(std::uint32_t segments) {
    do {
      writer_.append();
    } while (frames_of(segments - 1).size() < 2 && !life_.disk.identity_of(segment(segments)));
    must(writer_.journal->sync());
    log_.durable_end = log_.end;
  }
  void begin_empty(std::uint64_t segment_bytes) {
    options_.standalone = options_.lazy_drop = false;
    options_.without_holes = true;
    options_.segment_bytes = segment_bytes;
    consumer_.is_used = true;
    writer_.journal.reset();
    must(life_.disk.erase(k_log));
    log_ = {};
    writer_.journal = must(arena::Journal::open_or_create(life_.disk, k_log, options_));
  }
  // Begins again, with so many segments. All but the last have at least three records.
  void begin_with(std::uint32_t segments, std::uint64_t segment_bytes = k_short_segment_bytes) {
    for (std::uint32_t full = 0; full < segments;) {
      begin_empty(segment_bytes);
      grow_to(segments);
      for (full = 0; full < segments && frames_of(full).size() >= (full + 1 < segments ? 3 : 2);) {
        ++full;
      }
    }
  }

  // Counts what `change` does to the files as one damage.
  void spoil(const std::function<void()>& change) {
    const std::string before = now_.segments_in(now_.live_directory());
    change();
    life_.disk.settle();
    ++log_.damages;
    consumer_.doubt_place();
    now_.find_hurt(before);
  }
  void flip(const std::string& file, std::uint64_t offset, std::uint64_t bits) {
    const auto byte = static_cast<std::byte>(readable_bytes(life_.disk, file).at(offset)) ^
                      static_cast<std::byte>(bits);
    spoil([&] { must(life_.disk.rot(file, offset, {&byte, 1})); });
  }
  void lose_committed_end() {
    std::ignore = life_.disk.erase(now_.live_directory() + "/committed_end");
    log_.noted_end = 0;
  }
  // A backup has no counts, so its seqs have to tell the truth.
  void lose_counts() {
    writer_.journal.reset();
    std::ignore = life_.disk.erase(k_log + "/.varve-counts");
  }
  // The salvage rewrites segment 0, and lets its last seq jump to meet the next.
  void begin_with_jump(std::size_t most_lost) {
    begin_with(3, 2 * k_short_segment_bytes);
    const std::vector<std::uint64_t> frames = frames_of(0);
    for (std::size_t lost = 0; lost < std::min(most_lost, frames.size() - 2); ++lost) {
      flip(segment(0), frames[lost] + arena::k_header_bytes, 1);
    }
    operator_.repair();
  }

  void odd_seq_after_cut_frame() {
    begin_with(2);
    lose_counts();
    flip(segment(1), arena::k_seq_offset, frames_of(0).size() ^ 1U);  // that of the cut frame
    spoil([&] {
      must(life_.disk.set_size(segment(0), frames_of(0)[1] + arena::k_header_bytes + 4));
    });
  }
  void truncation_after_odd_seq() {
    begin_with(2);
    flip(segment(1), arena::k_seq_offset, 64);
    writer_.cut_log(false, frames_of(0).size() + 1);
    grow_to(2);
    operator_.repair();
    lose_counts();
  }
  void split_at_jump() {
    begin_with_jump(10);
    reopen(100);
    writer_.cut_log(false, log_.first + frames_of(0).size());
    lose_counts();
  }
  void odd_seq_at_jump() {
    begin_with_jump(1);
    flip(segment(0), frames_of(0).back() + arena::k_seq_offset, 128);
    operator_.repair();
    lose_counts();
  }
  void fill_from_odd_copy() {
    begin_with(3);
    flip(segment(0), arena::k_seq_offset, 2);
    operator_.repair();
    keeper_.backup();
    writer_.drop_before(frames_of(0).size());
    flip(segment(0), 0, 1);
  }
  void copying_drop_after_loss() {
    begin_with(3);
    spoil([&] { must(life_.disk.set_size(segment(1), frames_of(1)[1])); });
    reopen(0);
    writer_.drop_before(1);
  }
  // A power failure undoes the entries for the segments that have replaced the lost ones.
  void stale_counts() {
    begin_with(2);
    writer_.journal.reset();
    spoil([&] {
      for (std::uint32_t number = 1; life_.disk.erase(segment(number));) {
        ++number;
      }
      lose_committed_end();
    });
    reopen(2 * k_short_segment_bytes);
    const auto durable_counts = must(life_.disk.get(k_log + "/.varve-counts"));
    grow_to(2);
    writer_.journal.reset();
    must(life_.disk.put(k_log + "/.varve-counts", durable_counts));
    flip(segment(1), 0, 3);
  }
  void only_name_left() {
    options_.keep_valid_prefix = true;
    begin_with(1, k_long_segment_bytes);
    writer_.cut_log(true, 900'000'000'000);  // above the numbers with which a salvage begins
    grow_to(1);
    log_.noted_end = log_.end;
    writer_.journal.reset();
    spoil([&] {
      must(life_.disk.erase(segment(0)));
      must(life_.disk.erase(k_log + "/CURRENT"));
    });
  }
  void only_unpublished_left() {
    options_.keep_valid_prefix = true;
    begin_with(1, k_long_segment_bytes);
    log_.noted_end = log_.end;
    writer_.journal.reset();
    const std::string name = "gen-n11-t1x11-1-1";  // as a killed restart leaves it
    must(life_.disk.put(k_log + "/.CURRENT." + name + ".tmp", base::as_bytes(name)));
    must(life_.disk.put(k_log + '/' + name + "/format.json",
                        must(life_.disk.get(k_log + "/format.json"))));
    must(life_.disk.put(k_log + '/' + name + "/seg_0.bin", std::vector<std::byte>(512)));
    spoil([&] { must(life_.disk.erase(segment(0))); });
  }
  void only_place_left() {
    options_.keep_valid_prefix = false;
    begin_with(1, k_long_segment_bytes);
    consumer_.consume();
    writer_.journal.reset();
    spoil([&] { must(life_.disk.erase(segment(0))); });
    const Printed verified = life_.varve({"verify", k_log});
    VARVE_RULE(loss_is_told, verified.says("consumer-place"), verified.text());
  }
  void lost_start_of_emptied_log() {
    begin_with(1, k_long_segment_bytes);
    options_.lazy_drop = true;
    reopen(k_long_segment_bytes);
    writer_.drop_before(1);
    writer_.journal.reset();
    spoil([&] {
      must(life_.disk.set_size(k_log + "/first_record", 0));
      must(life_.disk.rot(segment(0), 0, std::vector<std::byte>(k_long_segment_bytes / 2)));
      lose_committed_end();
    });
    reopen(k_long_segment_bytes);
  }
  void torn_without_manifest() {
    options_.keep_valid_prefix = false;
    begin_with(1, k_long_segment_bytes);
    writer_.journal.reset();
    spoil([&] {
      must(life_.disk.set_size(segment(0), frames_of(0).back() + arena::k_header_bytes + 4));
    });
    must(life_.disk.set_size(segment(0), arena::k_step_bytes));  // else it passes for version 1
    spoil([&] { must(life_.disk.erase(k_log + "/format.json")); });
  }
  void unreadable_place() {
    begin_with(2);
    consumer_.consume();
    flip(segment(0), arena::k_header_bytes, 1);
    spoil([&] { must(life_.disk.make_unreadable(k_log + "/consumers/mail.place", 0)); });
    consumer_.allow_repeats();
  }
  void loss_before_waiting_reader() {
    options_.keep_valid_prefix = false;
    begin_empty(k_long_segment_bytes);
    readers_.read();
    grow_to(1);
    spoil([&] {
      must(life_.disk.rot(segment(0), 0, std::vector<std::byte>(arena::k_header_bytes)));
    });
    readers_.read();
  }
  void lost_end_after_full_disk() {
    options_.keep_valid_prefix = true;
    begin_with(1, k_long_segment_bytes);
    writer_.journal.reset();
    lose_committed_end();  // as in a restored log
    life_.fill_disk(0);
    reopen(k_long_segment_bytes);
    life_.free_disk();
    writer_.append();
    spoil([&] { must(life_.disk.set_size(segment(0), frames_of(0).back())); });
  }
  // The drop of consumed records is not synced, but a drop to the same number must be.
  void unsynced_drops() {
    begin_with(1, k_long_segment_bytes);
    options_.lazy_drop = true;
    reopen(k_long_segment_bytes);
    writer_.drop_before(1);
    consumer_.consume();
    writer_.drop_consumed();
    writer_.drop_before(log_.first);
    mishaps_.cut_off(true, [] {});
    life_.check();
    // The first lazy drop creates first_record, whose name a failed sync loses.
    begin_with(1, k_long_segment_bytes);
    options_.lazy_drop = true;
    consumer_.is_used = false;
    reopen(k_long_segment_bytes);
    mishaps_.refuse_directory_sync();
  }
  void busy_backups() {
    begin_with(1);
    for (int night = 0; night < 20; ++night) {
      consumer_.consume();
      writer_.drop_consumed();
      mishaps_.copy_while_busy();
    }
  }

  LogUsers& users_;
  LogNow& now_ = users_.now;
  ProductLife& life_ = now_.life;
  LogModel& log_ = now_.model;
  arena::JournalOptions& options_ = now_.options;
  LogReaders& readers_ = users_.readers;
  LogConsumer& consumer_ = users_.consumer;
  LogWriter& writer_ = users_.writer;
  LogMishaps& mishaps_;
  LogKeeper& keeper_;
  LogOperator& operator_;
};

}  // namespace varve::test
