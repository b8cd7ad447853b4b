// SPDX-License-Identifier: MIT OR Apache-2.0
// What goes wrong in the life of a bare log: damage, crashes, a full disk, and the situations in
// which a consumer could lose its place.
#pragma once

#include <format>

#include "arena/codec/manifest.hpp"
#include "arena/log/consumer_file.hpp"
#include "tests/life/log/writer.hpp"

namespace varve::test {

class LogMishaps {
 public:
  explicit LogMishaps(LogUsers& users) : users_(users) {}

  void harm() {
    const bool of_segment = !life_.one_in(4);
    std::vector<std::string> files = life_.files_below(k_log);
    std::erase_if(files, [&](const std::string& file) {
      const io::SplitPath place = io::split_path(file);
      return (place.parent != k_log && place.parent != now_.live_directory() &&
              !file.ends_with(".place")) ||
             arena::segment_number(place.name).has_value() != of_segment ||
             place.name == ".hms.lock" || place.name == ".varve-reserve";
    });
    if (files.empty()) {
      return;
    }
    const std::string file = life_.one_of(files);
    const std::string before = now_.segments_in(now_.live_directory());
    std::vector<DamageKind> kinds = k_all_damage;
    if (file.contains("/.CURRENT.") && life_.excuse("unpublished generation")) {
      std::erase(kinds, DamageKind::missing_file);
    }
    const auto hit = [&] {
      return of_segment && life_.one_in(4) ? flip_in_header(file) : life_.damage(file, kinds);
    };
    const auto intact = life_.disk.get(file);
    if (!now_.nightly.watch(file, hit)) {
      return;
    }
    if (intact && looks_newer(file) && life_.excuse("manifest of a later version")) {
      must(life_.disk.rot(file, 0, *intact));  // no command touches such a log
      life_.disk.settle();
    }
    ++log_.damages;
    consumer_.doubt_place();
    if (file.ends_with(".place")) {
      life_.note("damage to a place");
      consumer_.allow_repeats();
    }
    if (file.ends_with("committed_end")) {
      log_.noted_end = 0;
    }
    now_.find_hurt(before);
  }

  void cut_off() {
    cut_off(life_.one_in(2), [this] {
      life_.one_in(2)   ? writer_.append()
      : life_.one_in(4) ? consumer_.consume()
      : life_.one_in(3) ? writer_.truncate()
                        : writer_.drop();
    });
  }
  void cut_off(bool power_fails, const std::function<void()>& work) {
    writer_.in_crash = true;
    life_.crash(power_fails, life_.one_in(2) ? 4 : 30, work, [&] {
      writer_.lose_writer();
      readers_.close();
      consumer_.handle.reset();
    });
    writer_.in_crash = false;
    now_.may_lack_reserve = true;
    if (power_fails) {
      log_.noted_end = 0;
      readers_.forget_cursor();
    }
    if (writer_.settle) {
      std::exchange(writer_.settle, nullptr)();
    }
    // The drop of consumed records is not synced.
    if (const auto reader = arena::LogReader::open(life_.disk, k_log);
        reader && power_fails && consumer_.is_used && log_.damages == 0) {
      log_.first = std::min(log_.first, must((*reader)->first_number()));
      VARVE_RULE(model, log_.first >= log_.durable_first, "a power failure has undone a drop");
    }
    now_.find_hurt();
    VARVE_RULE(
        model,
        log_.damages != 0 || log_.hurt.lower_bound(log_.first) ==
                                 log_.hurt.lower_bound(std::max(log_.first, log_.durable_end)),
        "a crash took a durable record");
  }

  void fill_or_free() {
    if (life_.during("full disk") || life_.one_in(3)) {
      return life_.free_disk();
    }
    if (life_.one_in(5) && life_.disk.erase(k_log + "/.varve-reserve")) {
      life_.tell("without the reserve");
      now_.may_lack_reserve = true;
    }
    life_.fill_disk();
  }

  // A directory sync that finds the disk full loses its names, which only a power failure shows.
  void refuse_directory_sync() {
    if (!log_.healthy() || !writer_.open_writer()) {
      return;
    }
    const std::uint64_t call = life_.one_in(2) ? 0 : life_.below(6);
    life_.disk.set_fault(
        io::Fault{call, io::FaultKind::no_space, false, io::mask_of(io::CallKind::directory_sync)});
    now_.refuses_sync = true;
    writer_.drop();
    now_.refuses_sync = false;
    const bool was_refused = life_.disk.faults_met() != 0;
    life_.disk.set_fault(std::nullopt);
    if (was_refused) {
      life_.note_outcome("sync refused");
      cut_off(true, [] {});
    }
  }

  void trouble_consumer() {
    if (!consumer_.is_used || !log_.healthy() || life_.during("full disk") ||
        !writer_.open_writer()) {
      return;
    }
    consumer_.consume();
    if (consumer_.handle && !consumer_.may_lose_place) {
      life_.one_in(3)   ? truncate_often()
      : life_.one_in(2) ? put_foreign_place()
                        : copy_while_busy();
    }
  }

  // The writer and the consumer move on between two calls of a backup.
  void copy_while_busy() {
    if (now_.has_sparse_segment()) {
      return;
    }
    const std::uint64_t first_before = log_.first;  // a drop may overtake the consumer
    calls_to_move_ = life_.below(160);
    life_.disk.set_hook([this](const io::Call&) {
      if (calls_to_move_-- == 0) {
        writer_.append();
        consumer_.consume();
        consumer_.consume();
      }
    });
    const auto copied = find_format("arena")->backup(
        life_.disk, k_log, "/busy",
        {.environment = &life_.environment, .threads = 1, .options = {}});
    life_.disk.set_hook(nullptr);
    must(copied, "the backup of a busy log");
    const auto restored = arena::Consumer::open(life_.disk, "/busy" + k_log, "mail");
    VARVE_RULE(copy_is_honest, restored || log_.first > first_before, restored.error().text());
    must(life_.disk.erase("/busy"));
    life_.disk.settle();
    life_.note("busy backup");
  }

 private:
  bool looks_newer(const std::string& file) {
    const auto bytes = life_.disk.get(file);
    if (!bytes || !file.ends_with("/format.json")) {
      return false;
    }
    const auto manifest = arena::parse_manifest(base::as_text(*bytes), std::nullopt);
    return !manifest && manifest.error().code == ErrorCode::unsupported &&
           life_.varve({"verify", k_log}).exit_code == 3;
  }

  // Seqs and end markers are few bytes, and no checksum covers them.
  std::optional<Damage> flip_in_header(const std::string& file) {
    const std::vector<std::uint64_t> headers = headers_in(readable_bytes(life_.disk, file));
    if (headers.empty()) {
      return std::nullopt;
    }
    const std::uint64_t header = life_.one_in(2)   ? life_.one_of(headers)
                                 : life_.one_in(2) ? 0
                                                   : headers.back();
    const std::uint64_t at =
        header + (life_.one_in(2) ? arena::k_seq_offset : life_.below(arena::k_header_bytes));
    return life_.damage(file, {DamageKind::flipped_bit}, at + 1, at);
  }

  // The consumer sleeps through more truncations than the name of a generation lists.
  void truncate_often() {
    for (int round = 0; round < 6 && log_.end > log_.first + 1; ++round) {
      writer_.cut_log(false, log_.end - 1);
      writer_.append();
      writer_.append();
    }
    life_.note("many truncations");
    consumer_.consume();
  }

  // Someone copies the place of another log over this one's.
  void put_foreign_place() {
    consumer_.handle.reset();
    const auto file =
        must(life_.disk.open_file(k_log + "/consumers/mail.place", io::OpenMode::read_write));
    arena::SavedPlace place = arena::read_place(*file, "mail").saved.value();
    place.number = log_.first + 1 + life_.below(log_.end - log_.first + 5);
    place.crc_before = 1;
    ++place.saves;
    must(arena::write_place(*file, place));
    life_.tell(std::format("foreign place {}", place.number));
    life_.note_outcome("foreign place");
    consumer_.doubt_place();
    if (life_.one_in(2)) {
      writer_.journal.reset();
    }
    if (writer_.open_writer()) {
      writer_.drop_consumed();
    }
    consumer_.consume();
  }

  LogUsers& users_;
  LogNow& now_ = users_.now;
  ProductLife& life_ = now_.life;
  LogModel& log_ = now_.model;
  LogReaders& readers_ = users_.readers;
  LogConsumer& consumer_ = users_.consumer;
  LogWriter& writer_ = users_.writer;
  std::uint64_t calls_to_move_ = 0;
};

}  // namespace varve::test
