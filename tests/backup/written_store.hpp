// SPDX-License-Identifier: MIT OR Apache-2.0
// A log, a queue or a document on a simulated disk, whose writer stays open across its backups.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "store/backup/backup_series.hpp"
#include "tests/damage/counting_files.hpp"
#include "tests/repair/fill_stores.hpp"
#include "varve/kladde_document.hpp"

namespace varve::test {

class WrittenStore {
 public:
  using Book = kladde::Document<std::map<std::string, std::string>>;
  static constexpr const char* k_path = "/data/store";
  static constexpr std::int64_t k_minute_ns = 60'000'000'000;

  // `name` is "arena", "tay" or "kladde". The clock starts at midnight.
  explicit WrittenStore(const std::string& name, std::uint64_t segment_bytes = 4000)
      : format(*find_format(name)), segment_bytes_(segment_bytes) {
    done(disk.add_directory("/data"));
    open();
  }

  // Creates the store if it is missing.
  void open() {
    if (format.name() == "arena") {
      arena::JournalOptions options;
      options.standalone = true;
      options.threads = 1;
      options.zero_ahead_bytes = 0;
      options.reserve_bytes = 0;
      options.segment_bytes = segment_bytes_;
      log = done(arena::Journal::open_or_create(disk, k_path, options));
    } else if (format.name() == "kladde") {
      book.emplace(done(Book::open_evolving(disk, k_path)));
    } else {
      if (!exists(k_path)) {
        WriteRequest init = request;
        init.options["format-version"] = "2";
        done(format.init(disk, k_path, init));
      }
      queue_ = done(format.open_appender(disk, k_path, request));
    }
  }
  void close() {
    done(log ? log->close() : book ? book->close() : queue_->close());
    log.reset();
    book.reset();
    queue_.reset();
  }

  static std::string key(std::uint64_t number) { return "key-" + std::to_string(number); }

  // Adds records that differ from all others, and makes them durable.
  void write(std::uint64_t count, std::size_t bytes = 40) {
    for (; count != 0; --count) {
      std::string text = "text-" + std::to_string(++written) + '-';
      for (std::uint64_t noise = written; text.size() < bytes;) {
        noise = noise * 6364136223846793005U + 1442695040888963407U;
        text += std::to_string(noise);
      }
      if (log) {
        done(log->append(base::as_bytes(text)));
      } else if (book) {
        done(book->root().put(key(written), text));
      } else {
        done(queue_->append_line(format.probe_record(written, text)->line));
      }
    }
    if (queue_) {
      done(queue_->sync());
    } else {
      done(log ? log->sync() : book->sync());
    }
  }

  // A drop, a flush or a compaction.
  void tidy_up() {
    if (log) {
      done(log->drop_before_number(written - first_written_ - 1));
    } else if (book) {
      done(book->flush());
    } else {
      close();
      done(format.compact(disk, k_path, request));
      open();
    }
  }

  void wipe() {
    close();
    done(disk.erase(k_path));
    first_written_ = written;
    open();
  }

  // Five minutes, or so many, after the last one.
  Result<WriteReport> try_backup(std::int64_t minutes = 5) {
    clock.advance_ns(minutes * k_minute_ns);
    return store::backup_into(format, counted, k_path, series, request);
  }
  // Returns its path.
  std::string back_up(std::int64_t minutes = 5) {
    const WriteReport report = done(try_backup(minutes));
    const Json* const said = report.detail.find("warning");
    warning = said != nullptr ? *said->as_text() : "";
    return *report.detail.find("target")->as_text();
  }

  bool exists(const std::string& path) { return disk.identity_of(path).has_value(); }
  // Of the backups, ascending.
  std::vector<std::uint64_t> numbers() {
    std::vector<std::uint64_t> out;
    for (const store::SeriesEntry& entry : done(store::list_series(disk, "/b"))) {
      out.insert(out.begin(), entry.number);
    }
    return out;
  }

  const Format& format;
  io::FixedEnvironment clock;
  io::SimulatedFileSystem disk{{.record = false}};
  CountingFileSystem counted{disk};  // the backups go through it
  WriteRequest request{.environment = &clock, .threads = 1, .options = {}};
  store::BackupSeries series{"/b", 12, 7};
  std::unique_ptr<arena::Journal> log;
  std::optional<Book> book;
  std::uint64_t written = 0;
  std::string warning;  // of the last backup

 private:
  std::uint64_t segment_bytes_;
  std::uint64_t first_written_ = 0;  // before the store was created
  std::unique_ptr<Appender> queue_;
};

}  // namespace varve::test
