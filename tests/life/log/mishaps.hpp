// SPDX-License-Identifier: MIT OR Apache-2.0
// What goes wrong in the life of a bare log: damage, crashes, a full disk, and the situations in
// which a consumer could lose its place.
#pragma once

#include "arena/log/consumer_file.hpp"
#include "tests/life/log/program.hpp"

namespace varve::test {

class LogMishaps : public LogProgram {
 public:
  using LogProgram::LogProgram;

 protected:
  void harm() {
    const bool of_segment = !one_in(4);
    std::vector<std::string> files = files_below(k_log);
    std::erase_if(files, [&](const std::string& file) {
      const io::SplitPath place = io::split_path(file);
      return (place.parent != k_log && place.parent != live_directory() &&
              !file.ends_with(".place")) ||
             arena::segment_number(place.name).has_value() != of_segment ||
             place.name == ".hms.lock" || place.name == ".varve-reserve";
    });
    if (files.empty()) {
      return;
    }
    const std::string file = one_of(files);
    const std::string before = segments_in(live_directory());
    if (!(of_segment && one_in(4) ? flip_in_header(file) : damage(file).has_value())) {
      return;
    }
    ++log_.damages;
    doubt_place();
    if (file.ends_with(".place")) {
      note("damage to a place");
      may_repeat_ = taken_;
    }
    if (file.ends_with("committed_end")) {
      log_.noted_end = 0;
    }
    find_hurt(before);
  }
  // The offsets of a segment's frames and of its end.
  static std::vector<std::uint64_t> headers_in(const std::string& bytes) {
    std::vector<std::uint64_t> headers{0};
    while (headers.back() + arena::k_header_bytes <= bytes.size()) {
      const std::uint32_t length = base::u32le(base::as_bytes(bytes).data() + headers.back() + 8);
      headers.push_back(length == 0 ? bytes.size()
                                    : headers.back() + arena::k_header_bytes + length);
    }
    headers.pop_back();
    return headers;
  }
  // Seqs and end markers are few bytes, and no checksum covers them.
  bool flip_in_header(const std::string& file) {
    const std::vector<std::uint64_t> headers = headers_in(readable_bytes(disk, file));
    if (headers.empty()) {
      return false;
    }
    const std::uint64_t header = one_in(2) ? one_of(headers) : one_in(2) ? 0 : headers.back();
    const std::uint64_t at =
        header + (one_in(2) ? arena::k_seq_offset : below(arena::k_header_bytes));
    return damage(file, {DamageKind::flipped_bit}, at + 1, at).has_value();
  }

  void cut_off() {
    cut_off(one_in(2), [this] {
      one_in(2) ? append() : one_in(4) ? consume() : one_in(3) ? truncate() : drop();
    });
  }
  void cut_off(bool power_fails, const std::function<void()>& work) {
    in_crash_ = true;
    crash(power_fails, one_in(2) ? 4 : 30, work, [&] {
      lose_writer();
      reader_.reset();
      consumer_.reset();
    });
    in_crash_ = false;
    may_lack_reserve_ = true;
    if (power_fails) {
      log_.noted_end = 0;
      forget_cursor();
    }
    if (settle_) {
      std::exchange(settle_, nullptr)();
    }
    // The drop of consumed records is not synced.
    if (const auto reader = arena::LogReader::open(disk, k_log);
        reader && power_fails && has_consumer_ && log_.damages == 0) {
      log_.first = std::min(log_.first, must((*reader)->first_number()));
      VARVE_RULE(model, log_.first >= log_.durable_first, "a power failure has undone a drop");
    }
    find_hurt();
    VARVE_RULE(
        model,
        log_.damages != 0 || log_.hurt.lower_bound(log_.first) ==
                                 log_.hurt.lower_bound(std::max(log_.first, log_.durable_end)),
        "a crash took a durable record");
  }

  void fill_or_free() {
    if (during("full disk") || one_in(3)) {
      return free_disk();
    }
    if (one_in(5) && disk.erase(k_log + "/.varve-reserve")) {
      tell("without the reserve");
      may_lack_reserve_ = true;
    }
    fill_disk();
  }

  // A directory sync that finds the disk full loses its names, which only a power failure shows.
  void refuse_directory_sync() {
    if (!log_.healthy() || !open_writer()) {
      return;
    }
    const std::uint64_t call = one_in(2) ? 0 : below(6);
    disk.set_fault(
        io::Fault{call, io::FaultKind::no_space, false, io::mask_of(io::CallKind::directory_sync)});
    refuses_sync_ = true;
    drop();
    refuses_sync_ = false;
    const bool was_refused = disk.faults_met() != 0;
    disk.set_fault(std::nullopt);
    if (was_refused) {
      note("sync refused");
      cut_off(true, [] {});
    }
  }

  void trouble_consumer() {
    if (!has_consumer_ || !log_.healthy() || during("full disk") || !open_writer()) {
      return;
    }
    consume();
    if (consumer_ && !may_lose_place_) {
      one_in(3) ? truncate_often() : one_in(2) ? put_foreign_place() : copy_while_busy();
    }
  }

  // The consumer sleeps through more truncations than the name of a generation lists.
  void truncate_often() {
    for (int round = 0; round < 6 && log_.end > log_.first + 1; ++round) {
      cut_log(false, log_.end - 1);
      append();
      append();
    }
    note("many truncations");
    consume();
  }

  // Someone copies the place of another log over this one's.
  void put_foreign_place() {
    consumer_.reset();
    const auto file =
        must(disk.open_file(k_log + "/consumers/mail.place", io::OpenMode::read_write));
    arena::SavedPlace place = arena::read_place(*file, "mail").saved.value();
    place.number = log_.first + 1 + below(log_.end - log_.first + 5);
    place.crc_before = 1;
    ++place.saves;
    must(arena::write_place(*file, place));
    tell(fmt::format("foreign place {}", place.number));
    note("foreign place");
    doubt_place();
    if (one_in(2)) {
      writer_.reset();
    }
    if (open_writer()) {
      drop_consumed();
    }
    consume();
  }

  // The writer and the consumer move on between two calls of a backup.
  void copy_while_busy() {
    if (has_sparse_segment()) {
      return;
    }
    const std::uint64_t first_before = log_.first;  // a drop may overtake the consumer
    calls_to_move_ = below(160);
    disk.set_hook([this](const io::Call&) {
      if (calls_to_move_-- == 0) {
        append();
        consume();
        consume();
      }
    });
    const auto copied = find_format("arena")->backup(
        disk, k_log, "/busy", {.environment = &environment, .threads = 1, .options = {}});
    disk.set_hook(nullptr);
    must(copied, "the backup of a busy log");
    const auto restored = arena::Consumer::open(disk, "/busy" + k_log, "mail");
    VARVE_RULE(copy_is_honest, restored || log_.first > first_before, restored.error().text());
    must(disk.erase("/busy"));
    disk.settle();
    note("busy backup");
  }

 private:
  std::uint64_t calls_to_move_ = 0;
};

}  // namespace varve::test
