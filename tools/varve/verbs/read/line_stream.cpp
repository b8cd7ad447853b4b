// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/read/line_stream.hpp"

#include <utility>

#include "base/start_thread.hpp"

namespace varve::cli {

namespace {

constexpr std::size_t k_most_batches = 4;

// The line that begins at `at`, which moves on to the next one.
std::string take_line(const std::string& text, std::size_t& at) {
  const std::size_t end = std::min(text.find('\n', at), text.size());
  std::string line = text.substr(at, end - at);
  at = end + 1;
  return line;
}

}  // namespace

class LineStream::Sink final : public BatchSink {
 public:
  explicit Sink(LineStream& stream) : stream_(stream) {}
  Result<bool> consume(Batch batch) override {
    Text text;
    RenderOptions render = stream_.render_;
    stream_.view_.render(stream_.request_.face, batch, render, text.shown);
    if (render.payload == PayloadForm::none) {
      render.payload = PayloadForm::sha256;
      stream_.view_.render(stream_.request_.face, batch, render, text.compared);
    }
    std::unique_lock lock(stream_.mutex_);
    stream_.changed_.wait(
        lock, [&] { return stream_.texts_.size() < k_most_batches || stream_.dropped_; });
    if (stream_.dropped_) {
      return false;
    }
    stream_.texts_.push_back(std::move(text));
    stream_.changed_.notify_all();
    return true;
  }

 private:
  LineStream& stream_;
};

LineStream::LineStream(StoreView& view, ScanRequest request, RenderOptions render,
                       FindingSink& findings)
    : view_(view), request_(std::move(request)), render_(std::move(render)), findings_(findings) {
  auto started = base::start_thread([this] { run(); });
  if (started) {
    thread_ = *std::move(started);
    return;
  }
  const std::lock_guard lock(mutex_);
  outcome_ = std::unexpected(std::move(started).error());
  over_ = true;
}

LineStream::~LineStream() {
  {
    const std::lock_guard lock(mutex_);
    dropped_ = true;
  }
  changed_.notify_all();
}

void LineStream::run() {
  Sink sink(*this);
  auto outcome = view_.scan(request_, sink, findings_);
  const std::lock_guard lock(mutex_);
  outcome_ = std::move(outcome);
  over_ = true;
  changed_.notify_all();
}

std::optional<LineStream::Line> LineStream::next() {
  while (at_ >= text_.shown.size()) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return !texts_.empty() || over_; });
    if (texts_.empty()) {
      return std::nullopt;
    }
    text_ = std::move(texts_.front());
    texts_.pop_front();
    at_ = compared_at_ = 0;
    changed_.notify_all();
  }
  Line line;
  line.shown = take_line(text_.shown, at_);
  line.compared = text_.compared.empty() ? line.shown : take_line(text_.compared, compared_at_);
  return line;
}

}  // namespace varve::cli
