// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/read_progress.hpp"

#include <algorithm>
#include <chrono>

#include <sys/stat.h>
#include "base/start_thread.hpp"
#include "io/read_meter.hpp"
#include "store/open.hpp"

namespace varve::cli {

namespace {

constexpr std::chrono::milliseconds k_progress_tick{100};

// Holes are not read, so they do not count.
std::uint64_t readable_bytes(const io::FileIdentity& file) {
  return file.type == io::FileType::regular ? std::min(file.size_bytes, file.allocated_bytes) : 0;
}

std::uint64_t readable_bytes(const io::Directory& directory, int levels) {
  std::uint64_t bytes = 0;
  for (const io::DirectoryEntry& entry :
       directory.list().value_or(std::vector<io::DirectoryEntry>())) {
    bytes += readable_bytes(entry.identity);
    if (entry.identity.type == io::FileType::directory && levels > 0) {
      const auto below = directory.open_directory(entry.name);
      bytes += below ? readable_bytes(**below, levels - 1) : 0;
    }
  }
  return bytes;
}

// In `varve cat | jq` or `| less`, the line would land in the other program's output.
bool feeds_a_viewer(const Session& session) {
  struct stat output{};
  return lists_word("cat explain", session.command().name) &&
         session.progress_mode() == terminal::ProgressMode::line &&
         ::fstat(session.context().output, &output) == 0 && S_ISFIFO(output.st_mode);
}

// Such a command skips an unknown share of the store.
bool reads_a_part(const Session& session) {
  return std::ranges::any_of(
      options_of(session.command(), session.context().formats), [&](const Option& option) {
        return session.has(option.name) &&
               (option.filters || lists_word("seq since until from limit", option.name));
      });
}

}  // namespace

ReadProgress::ReadProgress(Session& session)
    : session_(session),
      read_before_(io::read_meter().bytes_read()),
      expected_before_(io::read_meter().bytes_expected()),
      passes_before_(io::read_meter().passes_expected()),
      err_(session.context().error) {
  const std::string& verb = session.command().name;
  if ((session.command().shared & k_read_progress) != k_read_progress || feeds_a_viewer(session) ||
      session.has("follow") || session.progress_mode() == terminal::ProgressMode::never) {
    return;
  }
  stores_ = std::span(session.arguments().operands).first(verb == "diff" ? 2 : 1);
  if (!std::ranges::all_of(stores_, [&](const std::string& path) {
        return session.context().files.identity_of(path).has_value();
      })) {
    return;
  }
  progress_.emplace(err_, session.progress_mode(), verb, stores_.front());
  if (reads_a_part(session)) {
    progress_->doubt_total();
  }
  shared_.erase_line = [this] { progress_->finish(); };
  session.err().share(&shared_);
  if (terminal::is_terminal(session.context().output)) {
    session.out().share(&shared_);
  }
  if (auto started = base::start_thread([this] { watch(); })) {
    thread_ = *std::move(started);
  }
}

ReadProgress::~ReadProgress() { stop(); }

std::uint64_t ReadProgress::store_bytes() const {
  const Context& context = session_.context();
  std::uint64_t bytes = 0;
  for (const std::string& path : stores_) {
    const auto store =
        store::locate(context.formats, context.files, path, session_.arguments().value("format"));
    if (!store) {
      continue;
    }
    const auto directory = context.files.open_directory(store->path);
    bytes +=
        directory
            ? readable_bytes(**directory, 3)
            : readable_bytes(context.files.identity_of(store->path).value_or(io::FileIdentity()));
  }
  return bytes;
}

void ReadProgress::watch() {
  std::unique_lock lock(shared_.mutex);
  std::optional<std::uint64_t> size;
  std::uint64_t shown = 0;
  while (!wake_.wait_for(lock, k_progress_tick, [this] { return stopping_; })) {
    if (shared_.awaits_input) {
      progress_->restart();
      continue;
    }
    if (!size) {
      lock.unlock();
      size = store_bytes();
      lock.lock();
    }
    const std::uint64_t done = io::read_meter().bytes_read() - read_before_;
    const std::uint64_t passes = 1 + io::read_meter().passes_expected() - passes_before_;
    const std::uint64_t total =
        *size * passes + io::read_meter().bytes_expected() - expected_before_;
    if (done > total) {
      progress_->doubt_total();
    }
    // While nothing is read, a pager may have the terminal. JSON reaches 100 percent only at the
    // end.
    if (!shared_.within_line && done != shown &&
        progress_->update(done, std::max(total, done + done / 99), shared_.rows)) {
      shown = done;
    }
  }
}

void ReadProgress::stop() {
  {
    const std::scoped_lock lock(shared_.mutex);
    stopping_ = true;
  }
  wake_.notify_all();
  thread_ = {};
  session_.err().share(nullptr);
  session_.out().share(nullptr);
}

void ReadProgress::complete() {
  stop();
  if (progress_) {
    progress_->complete(io::read_meter().bytes_read() - read_before_, shared_.rows);
  }
}

}  // namespace varve::cli
