// SPDX-License-Identifier: MIT OR Apache-2.0
#include "exports/staged_output.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>

#include "base/assert.hpp"
#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/text_coding.hpp"
#include "base/whole_number.hpp"
#include "io/disk_reserve.hpp"
#include "io/small_file.hpp"

namespace varve::exports {

namespace {

constexpr std::size_t k_buffer_bytes = std::size_t{1} << 20;
constexpr std::size_t k_most_mark_bytes = std::size_t{256} << 20;
// How much more of an export is produced on a full disk, only to learn its size.
constexpr std::uint64_t k_max_unwritten_bytes = std::uint64_t{1} << 30;
constexpr std::string_view k_mark_magic = "varve export 1";

// The directory of a new file.
std::expected<std::unique_ptr<io::Directory>, output::OutputError> directory_for(
    io::FileSystem& files, const std::string& path, bool force) {
  if (!force) {
    if (auto free = output::check_new_path(files, path); !free) {
      Error& error = free.error().error;
      error.message += error.system_errno == EEXIST ? ", or pass --force" : "";
      return std::unexpected(free.error());
    }
  }
  auto directory = files.open_directory(io::split_path(path).parent);
  if (!directory) {
    return std::unexpected(output::OutputError{directory.error(), output::k_cannot_create});
  }
  VARVE_TRY(output::check_replaceable(**directory, path));
  return std::move(*directory);
}

// The content of a file, empty if there is none or if it is far too large.
Result<std::string> read_small(io::Directory& directory, const std::string& name) {
  auto file = directory.open_file(name, io::OpenMode::read);
  if (!file) {
    return file.error().system_errno == ENOENT ? Result<std::string>(std::string())
                                               : std::unexpected(std::move(file).error());
  }
  VARVE_ASSIGN(const io::FileIdentity identity, (*file)->identity());
  return io::read_up_to(**file, identity.size_bytes > k_most_mark_bytes ? 0 : k_most_mark_bytes);
}

struct KeptMark {
  ExportMark mark;
  std::uint64_t bytes = 0;
  std::string identity;
};

// Six lines; what is not a mark reads as none.
KeptMark parse_mark(std::string_view text) {
  std::array<std::string_view, 6> lines;
  for (std::string_view& line : lines) {
    const std::size_t end = std::min(text.find('\n'), text.size());
    line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  const auto rows = base::whole_number<std::uint64_t>(lines[1]);
  const auto bytes = base::whole_number<std::uint64_t>(lines[2]);
  const auto state = base::from_base64(lines[5]);
  if (lines[0] != k_mark_magic || !rows || !bytes || !state) {
    return {};
  }
  return {{*rows, std::string(lines[3]), std::string(base::as_text(*state))},
          *bytes,
          std::string(lines[4])};
}

}  // namespace

std::expected<std::unique_ptr<StagedOutput>, output::OutputError> StagedOutput::create(
    io::FileSystem& files, io::Environment& environment, const std::string& path, bool force) {
  const io::SplitPath split = io::split_path(path);
  VARVE_ASSIGN(auto directory, directory_for(files, path, force));
  auto file = output::stage_output(*directory, environment, split.name);
  if (!file) {
    return std::unexpected(output::OutputError{file.error(), output::k_cannot_create});
  }
  return std::unique_ptr<StagedOutput>(
      new StagedOutput(environment, std::move(directory), std::move(*file), split, force));
}

std::expected<std::unique_ptr<StagedOutput>, output::OutputError> StagedOutput::take_up(
    io::FileSystem& files, io::Environment& environment, const std::string& path, bool force) {
  const io::SplitPath split = io::split_path(path);
  VARVE_ASSIGN(auto directory, directory_for(files, path, force));
  auto file = io::StagedFile::take_up(*directory, "." + split.name + ".partial");
  if (!file) {
    const bool locked = file.error().code == ErrorCode::locked;
    return std::unexpected(output::OutputError{
        file.error(), locked ? exit_code(file.error()) : output::k_cannot_create});
  }
  file->keep();
  std::unique_ptr<StagedOutput> out(
      new StagedOutput(environment, std::move(directory), std::move(*file), split, force));
  out->taken_up_ = true;
  return out;
}

Result<ExportMark> StagedOutput::read_mark(const std::string& identity) {
  VARVE_ASSIGN(const std::string text, read_small(*directory_, mark_name()));
  KeptMark kept = parse_mark(text);
  if (!text.empty() && kept.identity != identity) {
    if (!force_) {
      return fail(ErrorCode::invalid_argument, "resume",
                  "--resume: the partial output is from an export with different options; pass "
                  "--force to start again",
                  path_);
    }
    kept = {};
  }
  VARVE_ASSIGN(const io::FileIdentity file, file_.file().identity());
  if (kept.bytes > file.size_bytes) {
    kept = {};
  }
  VARVE_TRY(file_.file().truncate(kept.bytes));
  writer_ = model::CheckedWriter(kept.bytes);
  return kept.mark;
}

Result<void> StagedOutput::begin_anew() {
  VARVE_TRY(io::remove_if_present(*directory_, mark_name()));
  VARVE_TRY(file_.file().truncate(0));
  buffer_.clear();
  writer_ = model::CheckedWriter();
  return {};
}

Result<void> StagedOutput::keep(const ExportMark& mark, const std::string& identity) {
  VARVE_TRY(flush());
  VARVE_TRY(file_.file().sync());
  const std::string text =
      base::format("{}\n{}\n{}\n{}\n{}\n{}\n", k_mark_magic, mark.rows, writer_.end(), mark.digest,
                   identity, base::to_base64(base::as_bytes(mark.state)));
  return io::publish_bytes(*directory_, mark_name(), base::as_bytes(text), io::Replace::yes,
                           environment_);
}

Result<bool> StagedOutput::write(std::string_view bytes) {
  buffer_ += bytes;
  if (buffer_.size() < k_buffer_bytes) {
    return true;
  }
  if (auto flushed = flush();
      !flushed && (!full_disk_ || taken_up_ || unwritten_bytes_ > k_max_unwritten_bytes)) {
    return std::unexpected(std::move(flushed).error());
  }
  return true;
}

Result<void> StagedOutput::flush() {
  if (!full_disk_ && !buffer_.empty()) {
    if (auto written = writer_.append(file_.file(), base::as_bytes(buffer_)); !written) {
      if (!io::is_out_of_space(written.error())) {
        return written;
      }
      full_disk_ = std::move(written).error();
    }
  }
  unwritten_bytes_ += full_disk_ ? buffer_.size() : 0;
  buffer_.clear();
  return full_disk_ ? Result<void>(std::unexpected(*full_disk_)) : Result<void>();
}

Result<void> StagedOutput::read_back() { return writer_.read_back(file_.file()); }

bool StagedOutput::replaces() const { return force_ && directory_->identity_of(name_); }

Error StagedOutput::explain(Error error, const std::string& output) {
  // Of a file that its exporter writes itself, only the size so far is known.
  const std::uint64_t size = file_.file().identity().value_or(io::FileIdentity()).size_bytes;
  const std::uint64_t total =
      full_disk_ ? writer_.end() + unwritten_bytes_ : size + std::max(size, k_buffer_bytes);
  return output::explain_full_output(std::move(error), *directory_, file_.file(), output, total);
}

Result<void> StagedOutput::refuse_sqlite_journal() const {
  for (const char* const ending : {"-wal", "-journal"}) {
    std::byte first{};  // SQLite empties or zeroes a journal that it has finished with
    const auto journal = directory_->open_file(name_ + ending, io::OpenMode::read);
    if (journal && (*journal)->read_at({&first, 1}, 0) && first != std::byte{}) {
      return fail(ErrorCode::locked, "sqlite-journal",
                  "this journal of the old database would corrupt the new one; close the programs "
                  "that use the database, and delete the journal if it remains",
                  (*journal)->path());
    }
  }
  return {};
}

Result<void> StagedOutput::publish() {
  VARVE_ASSERT(buffer_.empty() && !full_disk_);
  VARVE_TRY(file_.publish(name_, force_ ? io::Replace::yes : io::Replace::no));
  // A mark without its file is of no use to anybody.
  return taken_up_ ? io::remove_if_present(*directory_, mark_name()) : Result<void>();
}

}  // namespace varve::exports
