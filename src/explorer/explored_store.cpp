// SPDX-License-Identifier: MIT OR Apache-2.0
#include "explorer/explored_store.hpp"

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/checksum.hpp"
#include "base/cores.hpp"
#include "base/start_thread.hpp"
#include "base/text_coding.hpp"
#include "model/descriptor.hpp"
#include "remote/common/address.hpp"
#include "store/explain_marks.hpp"

namespace varve::serve {

namespace {

constexpr std::chrono::milliseconds k_look_every{333};
constexpr std::chrono::milliseconds k_look_over_network_every{5000};
constexpr std::uint64_t k_unasked_bytes = std::uint64_t{4} << 30;
constexpr std::uint64_t k_again_unasked_bytes = std::uint64_t{64} << 20;
// A store in use is checked again only after a second, plus this multiple of the time that
// verifying it took.
constexpr double k_check_rest_factor = 50;
constexpr int k_most_depth = 6;
constexpr std::size_t k_most_files = 100'000;

// Unless the operator said how many, leaves the other cores to the answers.
OpenOptions check_options(OpenOptions open) {
  if (open.threads == 0) {
    open.threads = std::max(1U, base::available_cores() / 2);
  }
  return open;
}

class Fingerprint {
 public:
  explicit Fingerprint(io::FileSystem& files) : files_(files) {}

  void add(const std::string& name, const io::FileIdentity& identity) {
    text_ += name;
    for (const std::uint64_t number : {identity.device, identity.inode, identity.size_bytes,
                                       static_cast<std::uint64_t>(identity.modified_ns)}) {
      text_ += '\0' + std::to_string(number);
    }
    bytes_ += identity.type == io::FileType::regular ? identity.size_bytes : 0;
    ++files_seen_;
  }

  void add_directory(const std::string& path, int depth) {
    const auto directory = files_.open_directory(path);
    auto entries = directory ? (*directory)->list() : Result<std::vector<io::DirectoryEntry>>();
    if (!directory || !entries) {
      whole_ = false;
      return;
    }
    std::ranges::sort(*entries, {}, &io::DirectoryEntry::name);
    for (const io::DirectoryEntry& entry : *entries) {
      if (files_seen_ == k_most_files) {
        return;
      }
      if (entry.identity.type != io::FileType::directory) {
        add(entry.name, entry.identity);
      } else if (depth < k_most_depth) {
        text_ += entry.name + '/';
        add_directory(output::path_in_store(path, entry.name), depth + 1);
      }
    }
  }

  std::uint64_t bytes() const { return bytes_; }
  bool whole() const { return whole_; }
  std::string text() const { return to_text(Number::hex64(base::xxh3_64(base::as_bytes(text_)))); }

 private:
  io::FileSystem& files_;
  std::string text_;
  std::uint64_t bytes_ = 0;
  std::size_t files_seen_ = 0;
  bool whole_ = true;
};

}  // namespace

ExploredStore::ExploredStore(io::FileSystem& files, const Format& format, std::string path,
                             std::string id, OpenOptions open, io::Environment& clock)
    : files_(files),
      format_(format),
      remembering_(format.descriptor().make_remembering != nullptr
                       ? format.descriptor().make_remembering()
                       : nullptr),
      path_(std::move(path)),
      id_(std::move(id)),
      open_(std::move(open)),
      clock_(clock) {}

ExploredStore::Seen ExploredStore::see() const {
  Fingerprint fingerprint(files_);
  if (const auto identity = files_.identity_of(path_)) {
    if (identity->type == io::FileType::directory) {
      fingerprint.add_directory(path_, 0);
    } else {
      fingerprint.add("", *identity);
    }
  }
  return {fingerprint.text().substr(2), fingerprint.bytes(), fingerprint.whole()};
}

void ExploredStore::take(Seen seen) {
  looked_ns_ = clock_.monotonic_ns();
  if (is_remote(path_) && !seen.whole && !generation_.empty()) {
    return;  // a server that does not answer has not changed its archive
  }
  generation_ = std::move(seen.generation);
  bytes_ = seen.bytes;
}

// Under the lock.
void ExploredStore::look() {
  const std::chrono::nanoseconds elapsed(clock_.monotonic_ns() - looked_ns_);
  const bool remote = is_remote(path_);
  if (looking_ ||
      (!generation_.empty() && elapsed < (remote ? k_look_over_network_every : k_look_every))) {
    return;
  }
  if (!remote) {
    take(see());
    return;
  }
  auto looker = base::start_thread([this] {
    Seen seen = see();
    const std::scoped_lock lock(mutex_);
    take(std::move(seen));
    looking_ = false;
  });
  looking_ = looker.has_value();
  if (looker) {
    looker_ = *std::move(looker);
  }
}

std::string ExploredStore::generation() {
  const std::scoped_lock lock(mutex_);
  look();
  return generation_;
}

ExploredStore::CheckState ExploredStore::check() {
  const std::scoped_lock lock(mutex_);
  look();
  if (generation_.empty()) {
    CheckState soon;
    soon.progress.running = true;
    return soon;
  }
  if (check_ != nullptr && !check_->progress().running) {
    if (auto result = check_->result()) {
      result_ = std::move(result);
    }
    check_.reset();
  }
  const bool changed = result_ != nullptr && result_->generation != generation_;
  CheckState state;
  if (result_ != nullptr) {
    state.age_s =
        std::chrono::duration<double>(std::chrono::steady_clock::now() - result_->begun).count();
  }
  bool wanted = bytes_ <= k_unasked_bytes;
  if (result_ != nullptr) {
    wanted = wanted && changed && state.age_s >= 1 + k_check_rest_factor * result_->elapsed_s &&
             (bytes_ <= k_again_unasked_bytes || result_->report.verdict != Verdict::clean);
  }
  if (wanted && check_ == nullptr) {
    begin_check_locked();
  }
  state.result = result_;
  state.changed = changed;
  state.needs_asking = result_ == nullptr && check_ == nullptr;
  if (check_ != nullptr) {
    state.progress = check_->progress();
    state.progress.running = true;  // it may have ended just now: the next look takes its result
  }
  return state;
}

void ExploredStore::begin_check() {
  const std::scoped_lock lock(mutex_);
  look();
  if (check_ == nullptr || !check_->progress().running) {
    begin_check_locked();
  }
}

void ExploredStore::begin_check_locked() {
  if (check_ != nullptr) {
    if (auto result = check_->result()) {
      result_ = std::move(result);
    }
  }
  check_ = std::make_unique<StoreCheck>(files_, format_, path_, generation_, check_options(open_));
}

}  // namespace varve::serve
