// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/guarded_appender.hpp"

#include <utility>

#include "io/writer_guard.hpp"

namespace varve::model {

namespace {

class GuardedAppender final : public Appender {
 public:
  GuardedAppender(std::unique_ptr<Appender> inner, const std::string& path)
      : inner_(std::move(inner)), path_(path), guard_(path) {}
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
    if (!guard_.usable()) {
      inner_.reset();  // releases the store
      return guard_.refusal();
    }
    VARVE_TRY(guard_.run([&] { return inner_->close(); }));
    closed_ = true;
    return {};
  }

  std::uint64_t held() const override { return guard_.usable() ? inner_->held() : 0; }
  std::span<const WriteReport::Action> opening() const override {
    return inner_ ? inner_->opening() : std::span<const WriteReport::Action>();
  }
  const char* last_warning() const override { return inner_ ? inner_->last_warning() : nullptr; }
  std::uint64_t skipped_lines() const override { return inner_ ? inner_->skipped_lines() : 0; }
  BulkAppender* bulk_appender() override {
    return guard_.usable() ? inner_->bulk_appender() : nullptr;
  }

 private:
  template <class Step>
  auto while_open(Step step) -> decltype(step()) {
    if (closed_) {
      return fail(ErrorCode::poisoned, "closed", "the appender is closed", path_);
    }
    return guard_.run(std::move(step));
  }

  std::unique_ptr<Appender> inner_;  // null once it was abandoned and closed
  std::string path_;
  io::WriterGuard guard_;
  bool closed_ = false;
};

}  // namespace

std::unique_ptr<Appender> guard_appender(std::unique_ptr<Appender> appender,
                                         const std::string& path) {
  return std::make_unique<GuardedAppender>(std::move(appender), path);
}

}  // namespace varve::model
