// SPDX-License-Identifier: MIT OR Apache-2.0
// A large file that is written for the user piece by piece: it appears whole or not at all.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "encoders/byte_sink.hpp"
#include "engine/files/replace_file.hpp"
#include "exports/export_mark.hpp"
#include "store/output_file.hpp"

namespace varve::exports {

// Collects writes in a buffer in front of a staging file beside `path`. Destroyed before publish(),
// it leaves nothing behind; one that was taken up leaves what it has
// under a name of its own (".NAME.partial"), for the next run to take up.
class StagedOutput final : public output::ByteSink {
 public:
  // Without `force` an existing file at `path` is the error 73.
  static std::expected<std::unique_ptr<StagedOutput>, output::OutputError> create(
      io::FileSystem& files, io::Environment& environment, const std::string& path, bool force);
  static std::expected<std::unique_ptr<StagedOutput>, output::OutputError> take_up(
      io::FileSystem& files, io::Environment& environment, const std::string& path, bool force);
  // What an earlier run of that identity has kept; the file is cut to it. Without a mark, or of
  // another identity and with force, the file is emptied.
  Result<ExportMark> read_mark(const std::string& identity);
  // Makes what was written durable, with a mark (".NAME.partial.mark").
  Result<void> keep(const ExportMark& mark, const std::string& identity);
  // Drops what an earlier run has written, and its mark.
  Result<void> begin_anew();
  Result<bool> write(std::string_view bytes) override;
  bool force() const { return force_; }
  // For those who write the file themselves, under the name that it has until it is published.
  const std::string& path() const { return path_; }
  io::File& file() { return file_.file(); }
  // Writes the rest. A full disk may be reported only now, when the size of the file is known.
  Result<void> flush();
  // Whether publish() would take the place of an old file.
  bool replaces() const;
  // Fails if SQLite would apply the journal of an earlier database to the published file.
  Result<void> refuse_sqlite_journal() const;
  // Compares the file with what write() was given in this run. Call flush() first.
  Result<void> read_back();
  // Adds to an out-of-space error how many bytes to free for `output`.
  Error explain(Error error, const std::string& output);
  // Syncs the file and gives it its name. Call flush() first.
  Result<void> publish();

 private:
  StagedOutput(io::Environment& environment, std::unique_ptr<io::Directory> directory,
               io::StagedFile file, const io::SplitPath& to, bool force)
      : environment_(environment),
        directory_(std::move(directory)),
        file_(std::move(file)),
        path_(to.parent + "/" + file_.name()),
        name_(to.name),
        force_(force) {}
  std::string mark_name() const { return file_.name() + ".mark"; }

  io::Environment& environment_;
  std::unique_ptr<io::Directory> directory_;
  io::StagedFile file_;
  std::string path_;
  std::string name_;
  bool force_;
  std::string buffer_;
  model::CheckedWriter writer_;
  std::optional<Error> full_disk_;
  std::uint64_t unwritten_bytes_ = 0;  // since the disk was full
  bool taken_up_ = false;
};

}  // namespace varve::exports
