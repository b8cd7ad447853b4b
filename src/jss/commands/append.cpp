// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/append.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "jss/codec/layout.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append_groups.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/row_identity.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/server_directory.hpp"
#include "jss/write/whole_blocks.hpp"
#include "model/options.hpp"

namespace varve::jss {

namespace {

// Lines of CONTRACT section 5, or of either stream, into a writer.
class LineAppender final : public Appender, public BlockGroups {
 public:
  LineAppender(std::unique_ptr<Writer> writer, io::Environment& environment, io::FileSystem& files,
               std::string path, StorePlace place, StreamLineParser::UnknownKeys keys)
      : BlockGroups(*writer, environment, keys),
        writer_(std::move(writer)),
        environment_(environment),
        files_(files.anchored()),
        path_(std::move(path)),
        place_(std::move(place)),
        parser_(keys),
        written_seq_(writer_->next_seq() - 1),
        ledger_(
            *place_.directory,
            [this](const Predicate& rows, const EventVisitor& visit) {
              return read(rows, UINT64_MAX, visit);
            },
            written_seq_) {}

  Result<void> append_line(std::string_view json) override {
    warning_ = nullptr;
    VARVE_ASSIGN(auto event, parser_.parse(json, environment_.now_us()));
    if (!event) {
      return skip(nullptr);
    }
    warning_ = parser_.warning(*event);
    if (parser_.reads_stream()) {
      return append_streamed(*event);
    }
    VARVE_ASSIGN(const std::uint64_t seq, writer_->append(*event));
    ledger_.pass(seq, event->witnessed_at);
    return {};
  }
  std::uint64_t skipped_lines() const override { return skipped_; }
  model::BulkAppender* bulk_appender() override { return this; }
  std::optional<model::StreamPosition> position_of(std::string_view line) const override {
    AnyLineParser parser(StreamLineParser::UnknownKeys::ignore);
    const auto event = parser.parse(line, 0).value_or(std::nullopt);
    if (!event || (event->seq == 0 && !parser.reads_stream())) {
      return std::nullopt;
    }
    return model::StreamPosition{event->seq, event->witnessed_at};
  }
  Result<std::uint64_t> sync() override {
    VARVE_TRY(writer_->sync());
    written_seq_ = writer_->next_seq() - 1;
    return writer_->acknowledged();
  }
  Result<std::uint64_t> flush() override {
    VARVE_TRY(writer_->flush());
    written_seq_ = writer_->next_seq() - 1;
    return writer_->appended();
  }
  Result<void> end_of_input() override {
    ledger_.begin_input();
    has_stored_input_ = false;
    return {};
  }
  std::span<const WriteReport::Action> opening() const override { return writer_->opening(); }
  Result<void> close() override { return writer_->close(); }
  const char* last_warning() const override { return warning_; }

 private:
  Result<void> skip(const char* warning) {
    warning_ = warning;
    ++skipped_;
    return {};
  }

  // Visits the last `limit` rows that match. A damaged row counts as absent.
  Result<void> read(const Predicate& rows, std::uint64_t limit, const EventVisitor& visit) {
    if (rows.seq_last > written_seq_) {
      VARVE_TRY(flush());
    }
    ScanRequest request;
    request.predicate = rows;
    request.limit = limit;
    request.reverse = limit != UINT64_MAX;
    request.threads = 1;
    FindingList ignored(0);
    VARVE_ASSIGN(const auto view, format().open(files_, path_, {}));
    return scan_events(*view, std::move(request), ignored, visit);
  }

  // An earlier run may have ended within a resync.
  Result<void> load_resyncs() {
    ResyncTracker found;
    VARVE_TRY(read({}, k_max_rows_between_chunks, [&](std::span<const Event> rows) -> Result<bool> {
      for (const Event& row : rows) {
        found.add(row);
      }
      return true;
    }));
    resyncs_ = std::move(found);
    return {};
  }

  Result<void> append_streamed(Event event) {
    if (!resyncs_) {
      VARVE_TRY(load_resyncs());
    }
    const bool is_used = event.seq != 0 && event.seq < writer_->next_seq();
    const Event as_sent = event;
    resyncs_->mark(event);
    ImportKeys keys = ImportKeys::of(event);
    VARVE_ASSIGN(const auto found, ledger_.find(keys));
    // Within an input, a higher seq shows that the server stored the event later.
    if (event.seq != 0 && !is_used && has_stored_input_) {
      if (found == ImportLedger::Finding::outdated) {
        warning_ = "the event has a new seq, but undoes a later change of its record or account";
      }
    } else {
      if (found == ImportLedger::Finding::repeat) {
        return skip(nullptr);
      }
      if (found == ImportLedger::Finding::outdated) {
        return skip(
            "the store has a later change of this record or account, which the "
            "event would undo");
      }
    }
    if (is_used) {
      return skip_used_seq(as_sent);
    }
    VARVE_ASSIGN(keys.seq, writer_->append(event));
    ledger_.add(keys);
    has_stored_input_ = true;
    return {};
  }

  Result<bool> may_have_removed(const Event& event) {
    VARVE_ASSIGN(const bool may_be_compacted, ledger_.may_be_compacted(ImportKeys::of(event)));
    if (may_be_compacted || !place_.is_archive()) {
      return may_be_compacted;
    }
    VARVE_ASSIGN(const auto removed, read_removed_segment(*place_.directory));
    return removed && event.seq <= removed->max_seq;
  }

  Result<void> skip_used_seq(Event event) {
    // The input may begin within a resync, and earlier releases stored its rows as creates.
    if (is_kind(event.kind, Kind::create)) {
      event.kind =
          static_cast<std::uint8_t>(resyncs_->restates(event) ? Kind::create : Kind::create_resync);
      VARVE_ASSIGN(const auto found, ledger_.find(ImportKeys::of(event)));
      if (found == ImportLedger::Finding::repeat) {
        return skip(nullptr);
      }
    }
    if (clamped_time(event.witnessed_at) <= ledger_.latest_us()) {
      VARVE_ASSIGN(const bool was_removed, may_have_removed(event));
      if (was_removed) {
        return skip("a compaction or retention may have removed this event from the store");
      }
      return fail(ErrorCode::invalid_argument, "seq-passed",
                  "the store lacks this event, but is past its seq; append all files to a new "
                  "archive in one command");
    }
    return fail(ErrorCode::invalid_argument, "seq",
                "seq " + std::to_string(event.seq) +
                    " is already used, but the event is newer than the store's last row; either "
                    "an earlier line had too high a seq, or this is another server's stream; use a "
                    "new archive");
  }

  Result<bool> append_block(const PressedBlock& block, const BlockColumns& rows,
                            std::span<const ImportKeys> streamed) override {
    const auto append = [&] { return WholeBlocks::append(*writer_, block); };
    if (streamed.empty()) {
      VARVE_ASSIGN(const bool appended, append());
      if (appended) {
        ledger_.pass(block.entry.max_seq, block.entry.max_witnessed_at);
      }
      return appended;
    }
    // The group knew only its own resyncs.
    for (std::uint32_t row = 0; row < rows.rows; ++row) {
      if (!resyncs_ || (!resyncs_->empty() && resyncs_->restates(event_at(rows, row)))) {
        return false;
      }
    }
    VARVE_ASSIGN(const bool appended, ledger_.add_if_new(streamed, append));
    has_stored_input_ = has_stored_input_ || appended;
    for (std::uint32_t row = 0; appended && row < rows.rows; ++row) {
      if (is_kind(rows.kind[row], Kind::sync)) {
        resyncs_->add(event_at(rows, row));
      }
    }
    return appended;
  }

  std::unique_ptr<Writer> writer_;
  io::Environment& environment_;
  io::FileSystem& files_;
  std::string path_;
  StorePlace place_;
  AnyLineParser parser_;
  std::uint64_t written_seq_;  // a reader sees the rows up to this one
  ImportLedger ledger_;
  std::optional<ResyncTracker> resyncs_;  // from the first line of a stream on
  bool has_stored_input_ = false;         // an event of the current one
  const char* warning_ = nullptr;
  std::uint64_t skipped_ = 0;
};

}  // namespace

Result<WriterOptions> writer_options(const WriteRequest& request) {
  WriterOptions options;
  options.threads = request.threads;
  VARVE_ASSIGN(const std::uint64_t rows,
               model::number_option(request.options, "block-rows", options.block_rows));
  if (rows == 0 || rows > k_max_block_rows) {
    return fail(ErrorCode::invalid_argument, "block-rows",
                "the block size must be 1 to 262144 rows");
  }
  options.block_rows = static_cast<std::uint32_t>(rows);
  VARVE_ASSIGN(options.rotation_bytes,
               model::size_option(request.options, "rotation-bytes", options.rotation_bytes));
  VARVE_ASSIGN(options.next_seq,
               model::number_option(request.options, "next-seq", options.next_seq));
  return options;
}

Result<WriteReport> init_store(io::FileSystem& files, const std::string& path,
                               const WriteRequest& request) {
  WriteReport report;
  report.dry_run = request.dry_run;
  const bool single = path.ends_with(k_name_suffix);
  std::unique_ptr<io::File> server_lock;
  if (!single) {
    VARVE_ASSIGN(server_lock, lock_for_new_segments(files, path));
  }
  if (request.dry_run) {
    const auto directory = files.open_directory(path);
    bool occupied = files.identity_of(path).has_value();
    if (directory && !single) {
      VARVE_ASSIGN(const auto segments, list_segments(**directory));
      occupied = !segments.empty();
    }
    if (occupied) {
      return fail_errno(EEXIST, "init", path);
    }
  } else {
    VARVE_TRY(Writer::create(files, path));
  }
  report.actions.push_back({single ? "" : *segment_name(0), "create", 0, k_header_bytes});
  return report;
}

Result<std::unique_ptr<Appender>> open_store_appender(io::FileSystem& files,
                                                      const std::string& path,
                                                      const WriteRequest& request) {
  VARVE_ASSIGN(const WriterOptions options, writer_options(request));
  VARVE_ASSIGN(auto writer, Writer::open(files, path, options));
  io::Environment& environment =
      request.environment != nullptr ? *request.environment : io::system_environment();
  VARVE_ASSIGN(StorePlace place, open_place(files, path));
  using enum StreamLineParser::UnknownKeys;
  return std::make_unique<LineAppender>(std::move(writer), environment, files, path,
                                        std::move(place),
                                        request.options.contains("set-aside") ? ignore : refuse);
}

}  // namespace varve::jss
