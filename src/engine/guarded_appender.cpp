// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/guarded_appender.hpp"

#include <utility>
#include <vector>

#include "io/writer_guard.hpp"

namespace varve::model {

namespace {

class GuardedAppender final : public Appender {
 public:
  GuardedAppender(std::unique_ptr<Appender> inner, const std::string& path)
      : inner_(std::move(inner)),
        path_(path),
        guard_(path),
        opening_(inner_->opening().begin(), inner_->opening().end()) {}
  ~GuardedAppender() override { guard_.leak_if_inherited(inner_); }
  GuardedAppender(const GuardedAppender&) = delete;
  GuardedAppender& operator=(const GuardedAppender&) = delete;

  Result<void> append_line(std::string_view json) override {
    return while_open([&] { return inner_->append_line(json); });
  }
  Result<std::uint64_t> sync() override {
    return while_open([&] { return inner_->sync(); });
  }
  Result<std::uint64_t> flush() override {
    return while_open([&] { return inner_->flush(); });
  }
  Result<void> end_of_input() override {
    return while_open([&] { return inner_->end_of_input(); });
  }
  Result<void> close() override {
    if (guard_.inherited() || closed_) {
      return {};
    }
    auto closed = inner_ ? guard_.run([&] { return close_inner(); }) : refuse_closed();
    // After any other error, such as a full disk, the caller may try again.
    if (closed || closed.error().code == ErrorCode::poisoned) {
      inner_.reset();  // releases the store
    }
    closed_ = closed.has_value();
    return closed;
  }

  std::uint64_t held() const override { return is_open() ? inner_->held() : 0; }
  std::span<const WriteReport::Action> opening() const override { return opening_; }
  const char* last_warning() const override { return is_open() ? inner_->last_warning() : nullptr; }
  std::uint64_t skipped_lines() const override {
    return is_open() ? inner_->skipped_lines() : skipped_at_close_;
  }
  BulkAppender* bulk_appender() override { return is_open() ? inner_->bulk_appender() : nullptr; }

 private:
  bool is_open() const { return inner_ && guard_.usable(); }
  std::unexpected<Error> refuse_closed() const {
    return fail(ErrorCode::poisoned, "closed", "the appender is closed", path_);
  }
  Result<void> close_inner() {
    skipped_at_close_ = inner_->skipped_lines();
    auto closed = inner_->close();
    // The first write may have added to it, by removing caches.
    opening_.assign(inner_->opening().begin(), inner_->opening().end());
    return closed;
  }
  template <class Step>
  auto while_open(Step step) -> decltype(step()) {
    if (!inner_) {
      return refuse_closed();
    }
    return guard_.run(std::move(step));
  }

  std::unique_ptr<Appender> inner_;  // null once the store is released
  std::string path_;
  io::WriterGuard guard_;
  std::vector<WriteReport::Action> opening_;
  std::uint64_t skipped_at_close_ = 0;
  bool closed_ = false;  // without an error
};

}  // namespace

std::unique_ptr<Appender> guard_appender(std::unique_ptr<Appender> appender,
                                         const std::string& path) {
  return std::make_unique<GuardedAppender>(std::move(appender), path);
}

}  // namespace varve::model
