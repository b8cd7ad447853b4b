// SPDX-License-Identifier: MIT OR Apache-2.0
#include "verbs/lines/feed.hpp"

#include <simdjson.h>

#include <algorithm>
#include <new>
#include <utility>

#include "base/format.hpp"
#include "base/json/json_parsed.hpp"
#include "base/reasons.hpp"
#include "cli/interrupt.hpp"

namespace varve::cli {

namespace {

// While input keeps coming, the clock is read once per this many bytes. A pause in the input is
// covered by the deadline of the read.
constexpr std::size_t k_clock_bytes = 8192;

// Whether the document is a whole table as pandas writes one, by column, by index, or split.
bool is_data_frame(std::string_view document) {
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  if (base::parsed(parser.parse(document.data(), document.size()).get(members)) !=
      simdjson::SUCCESS) {
    return false;
  }
  if (members["data"].is_array()) {
    return members["columns"].is_array() || members["schema"]["fields"].is_array();
  }
  std::set<std::size_t> sizes;
  for (const auto member : members) {
    simdjson::dom::object cells;
    sizes.insert(member.value.get(cells) == simdjson::SUCCESS ? cells.size() : 0);
  }
  return members.size() > 1 && sizes.size() == 1 && !sizes.contains(0);
}

}  // namespace

std::unexpected<Error> Feed::out_of_memory() {
  return fail(ErrorCode::limit, "memory",
              "out of memory; allow the process more, or shorten the line");
}

void Feed::warn(const Origin& origin, const char* warning, const char* outcome) {
  if (warning != nullptr && warned_.insert(warning).second) {
    progress_.finish();
    session_.warn_once(base::format("{}: {}: {}; this and later such records are {}",
                                    origin.input_name(), origin.place.text(), warning, outcome));
  }
}

void Feed::show_progress(const JsonInput& input) {
  const std::uint64_t done = bytes_read_ + input.bytes_read();
  if (std::exchange(bytes_shown_, done) == done) {
    return;
  }
  if (settings_.input_bytes) {
    progress_.update(done, std::max(*settings_.input_bytes, done), taken_);
  } else {
    progress_.update_rows(taken_);
  }
}

// Syncs the pending records, or with --sync none hands them to the system. An open transaction
// waits for its end.
Result<void> Feed::settle() {
  deadline_ = Deadline::max();
  if (settings_.set_aside != nullptr && settings_.mode != SyncMode::none) {
    VARVE_TRY(settings_.set_aside->sync());
  }
  if (!has_complete_records()) {
    return {};
  }
  const bool syncs = settings_.mode != SyncMode::none;
  within_appender_ = true;
  const auto count = syncs ? appender_.sync() : appender_.flush();
  within_appender_ = false;
  VARVE_ASSIGN(appended_, count);
  pending_ = appender_.held();
  if (syncs) {
    durable_ = appended_;
    first_unsynced_ = durable_ < taken_ ? std::optional(first_held_) : std::nullopt;
    if (session_.has("ack")) {
      session_.out().print(
          Json::object().set("acknowledged", durable_).text(session_.int64_as_string()) + '\n');
      session_.out().flush();
    }
  }
  return {};
}

// Only a fault of the line itself can be passed. One of the store would recur with every line.
Result<void> Feed::refuse(std::string_view document, Error error) {
  if (error.code == ErrorCode::invalid_argument && taken_ == 0 && is_data_frame(document)) {
    error.message +=
        "; this looks like a whole table from pandas; write it with to_json(orient=\"records\", "
        "lines=True)";
  }
  if (settings_.offers_set_aside &&
      (error.reason == "line" || error.reason == "FieldTooLong" || error.reason == "InvalidKind" ||
       error.reason == "seq-passed")) {
    if (settings_.set_aside != nullptr) {
      return settings_.set_aside->add(*next_.path, next_.place, error, document);
    }
    could_set_aside_ = true;
  }
  return std::unexpected(std::move(error));
}

Result<void> Feed::take(std::string_view document) {
  // If memory runs out within the appender, whatever it has buffered is lost.
  if (!reserve_.covers(document.size())) {
    VARVE_TRY(settle());
    reserve_.renew();
  }
  within_appender_ = true;
  auto accepted = appender_.append_line(document);
  within_appender_ = false;
  if (!accepted) {
    return refuse(document, std::move(accepted).error());
  }
  if (appender_.skipped_lines() != skipped_) {
    skipped_ = appender_.skipped_lines();
    outdated_ += appender_.last_warning() != nullptr ? 1U : 0U;
    warn(next_, appender_.last_warning(), "skipped");
    streak_ = 0;  // more are likely to follow, and a group with one would be declined
    return std::chrono::steady_clock::now() >= deadline_ ? settle() : Result<void>();
  }
  ++taken_;
  ++pending_;
  if (appender_.held() == 1) {
    first_held_ = next_;
  }
  if (!first_unsynced_) {
    first_unsynced_ = next_;
  }
  warn(next_, appender_.last_warning());
  if (pending_ >= (settings_.mode == SyncMode::each ? 1 : settings_.batch)) {
    return settle();
  }
  if (deadline_ == Deadline::max()) {
    if (has_complete_records()) {
      deadline_ = std::chrono::steady_clock::now() + k_max_batch_age;
    }
  } else if (!settings_.batch_given && (unclocked_bytes_ += document.size()) >= k_clock_bytes) {
    unclocked_bytes_ = 0;
    return std::chrono::steady_clock::now() >= deadline_ ? settle() : Result<void>();
  }
  return {};
}

Result<void> Feed::read_all(JsonInput& input) {
  for (;;) {
    std::optional<Result<InputEvent>> left;
    VARVE_TRY(pipeline(input, left));
    // After a signal, one more poll moves next_ past the last record taken.
    const auto event = left ? *std::move(left)
                            : input.next(SignalGuard::pending() == 0 ? deadline_ : Deadline::min());
    next_.place = input.place();
    VARVE_TRY(event);
    if (SignalGuard::pending() != 0) {
      return {};  // possibly within a transaction, which is then dropped
    }
    switch (event->status) {
      case InputStatus::data:
        VARVE_TRY(take(event->text));
        ++streak_;
        show_progress(input);
        break;
      case InputStatus::waiting:
        streak_ = 0;
        VARVE_TRY(settle());
        break;
      case InputStatus::end: {
        if (!reserve_.covers(0)) {
          VARVE_TRY(settle());
        }
        within_appender_ = true;
        auto ended = appender_.end_of_input();
        within_appender_ = false;
        next_ = ended || taken_ == 0 ? next_ : first_held_;
        deadline_ = std::min(deadline_, std::chrono::steady_clock::now() + k_max_batch_age);
        return ended;
      }
    }
  }
}

Result<void> Feed::read(const std::string& path) {
  next_ = {&path, {}};
  Result<void> outcome;
  {
    JsonInput input(path, session_.context().input, settings_.max_line_bytes);
    if (settings_.set_aside != nullptr) {
      input.expect_cut_lines();
    }
    if (settings_.plain_lines) {
      input.take_plain_lines();
    }
    try {
      outcome = read_all(input);
    } catch (const std::bad_alloc&) {
      next_.place = input.place();
      outcome = out_of_memory();
    }
    bytes_read_ += input.bytes_read();
  }
  if (outcome) {
    return {};
  }
  Error& error = outcome.error();
  // A killed collector leaves a compressed file without its end. The next file is still readable.
  if (settings_.offers_set_aside && error.reason == "encoding") {
    could_set_aside_ = settings_.set_aside == nullptr;
    if (!could_set_aside_) {
      session_.warn_once(base::format("{}: {}: {}; the rest of this input is skipped",
                                      next_.input_name(), next_.place.text(), error.message));
      VARVE_TRY(settings_.set_aside->add(path, next_.place, error, ""));
      return appender_.end_of_input();
    }
  }
  if (error.code == ErrorCode::invalid_argument || error.code == ErrorCode::limit) {
    error.path = next_.input_name();
    error.message = base::format(
        "{}: {}{}", next_.place.text(), error.message.empty() ? error.reason : error.message,
        error.reason == reasons::k_line_length ? "; --max-memory raises it" : "");
  }
  return outcome;
}

Result<void> Feed::close() {
  if (within_appender_) {
    return out_of_memory();
  }
  try {
    VARVE_TRY(settle());
    return appender_.close();
  } catch (const std::bad_alloc&) {
    return out_of_memory();
  }
}

Feed::Origin Feed::first_not_kept(bool write_failed) const {
  if (write_failed) {
    return first_unsynced_.value_or(next_);
  }
  return appended_ < taken_ ? first_held_ : next_;
}

}  // namespace varve::cli
