// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/commands/append.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "jss/codec/layout.hpp"
#include "jss/codec/names.hpp"
#include "jss/commands/append_groups.hpp"
#include "jss/commands/view.hpp"
#include "jss/payload/event_line.hpp"
#include "jss/payload/log_schema.hpp"
#include "jss/payload/stream_line.hpp"
#include "jss/read/segment_directory.hpp"
#include "jss/read/server_directory.hpp"
#include "model/options.hpp"

namespace varve::jss {

namespace {

// The latest witnessed_at among the last rows of a store; nullopt if it has no rows.
Result<std::optional<std::int64_t>> latest_time(io::FileSystem& files, const std::string& path) {
  struct Latest final : BatchSink {
    Result<bool> consume(Batch batch) override {
      for (std::size_t row = 0; row < batch.rows; ++row) {
        time = std::max(time,
                        std::optional(batch.columns[k_log_witnessed_at].value<std::int64_t>(row)));
      }
      return true;
    }
    std::optional<std::int64_t> time;
  } latest;
  ScanRequest request;
  request.columns = {"witnessed_at"};
  request.reverse = true;
  request.limit = 4096;
  request.threads = 1;
  FindingList ignored(0);
  VARVE_ASSIGN(const auto view, format().open(files, path, {}));
  VARVE_TRY(view->scan(request, latest, ignored));
  return latest.time;
}

// Lines of CONTRACT section 5, or of either stream, into a writer.
class LineAppender final : public Appender, public BlockGroups {
 public:
  LineAppender(std::unique_ptr<Writer> writer, io::Environment& environment, io::FileSystem& files,
               std::string path)
      : BlockGroups(*writer, environment),
        writer_(std::move(writer)),
        environment_(environment),
        files_(files),
        path_(std::move(path)) {}

  Result<void> append_line(std::string_view json) override {
    // The form of the previous line is tried first, so that most lines are parsed once.
    if (reads_stream_ && stream_parser_.recognizes(json)) {
      return append_stream_line();
    }
    const auto event = parser_.parse(json, environment_.now_us());
    reads_stream_ = !event && stream_parser_.recognizes(json);
    if (reads_stream_) {
      return append_stream_line();
    }
    VARVE_TRY(event);
    return append(*event);
  }
  std::uint64_t skipped_lines() const override { return skipped_; }
  model::BulkAppender* bulk_appender() override { return this; }
  Result<std::uint64_t> sync() override {
    VARVE_TRY(writer_->sync());
    return writer_->acknowledged();
  }
  Result<std::uint64_t> flush() override {
    VARVE_TRY(writer_->flush());
    return writer_->appended();
  }
  std::span<const WriteReport::Action> opening() const override { return writer_->opening(); }
  Result<void> close() override { return writer_->close(); }
  const char* last_warning() const override { return reads_stream_ ? nullptr : parser_.breach(); }

 private:
  Result<void> append(const Event& event) {
    VARVE_TRY(writer_->append(event));
    appended_up_to(event.witnessed_at);
    return {};
  }
  void appended_up_to(std::int64_t witnessed_at) override {
    latest_ = std::max(latest_, std::optional(witnessed_at));
  }

  // Streams deliver at least once, so an event with a used seq is a repeat. If it is newer than the
  // store's rows it comes from a server with other numbers, and dropping it would lose it.
  Result<void> append_stream_line() {
    VARVE_ASSIGN(const auto event, stream_parser_.take());
    if (event && (event->seq == 0 || event->seq >= writer_->next_seq())) {
      return append(*event);
    }
    if (event && event->witnessed_at > latest_ && !read_store_) {
      VARVE_ASSIGN(const auto stored, latest_time(files_, path_));
      latest_ = std::max(latest_, stored);
      read_store_ = true;
    }
    if (event && event->witnessed_at > latest_) {
      return fail(ErrorCode::invalid_argument, "seq",
                  "seq " + std::to_string(event->seq) +
                      " is already used, but the event is newer than the store's last row; record "
                      "another server's stream into a new archive");
    }
    ++skipped_;
    return {};
  }

  std::unique_ptr<Writer> writer_;
  io::Environment& environment_;
  io::FileSystem& files_;
  std::string path_;
  EventLineParser parser_;
  StreamLineParser stream_parser_;
  bool reads_stream_ = false;
  std::optional<std::int64_t> latest_;  // witnessed_at of the rows appended...
  bool read_store_ = false;             // ...and of the last ones that were there before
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
  return std::make_unique<LineAppender>(std::move(writer), environment, files, path);
}

}  // namespace varve::jss
