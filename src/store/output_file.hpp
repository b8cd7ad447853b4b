// SPDX-License-Identifier: MIT OR Apache-2.0
// A file that is written for the user: it appears whole or not at all.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "io/publish.hpp"

namespace varve::output {

inline constexpr int k_cannot_create = 73;

// An error with its exit code, which for an output can differ from that of the error alone.
struct OutputError {
  OutputError(Error cause) : error(std::move(cause)), exit_code(varve::exit_code(error)) {}
  OutputError(Error cause, int code) : error(std::move(cause)), exit_code(code) {}
  Error error;
  int exit_code;
};

// Writes `bytes` to a new file at `path`. An existing file is only replaced with `force`, else
// EEXIST. The error's exit code is 73 wherever the file cannot be created.
std::expected<void, OutputError> write_output_file(io::FileSystem& files,
                                                   io::Environment& environment,
                                                   const std::string& path, std::string_view bytes,
                                                   bool force);

// A locked staging file for the output `name`. Removes those that killed runs have left.
Result<io::StagedFile> stage_output(io::Directory& directory, io::Environment& environment,
                                    const std::string& name);

// Makes an out-of-space error name the output `path`, and the bytes to free so that `staged` can
// reach `total_bytes`. Returns other errors unchanged.
Error explain_full_output(Error error, const io::Directory& directory, const io::File& staged,
                          const std::string& path, std::uint64_t total_bytes);

// 73 if what a forced write would replace is no regular file: as root, renaming a file over a
// device or a link such as /dev/stdout takes it from every program. Nothing being there is fine.
std::expected<void, OutputError> check_replaceable(const io::Directory& directory,
                                                   const std::string& path);

// 73 if something is at `path` already or its parent is no directory to write to; for verbs whose
// format writes the output itself.
std::expected<void, OutputError> check_new_path(io::FileSystem& files, const std::string& path);
// 73 if the directory that is to hold `path` is none.
std::expected<void, OutputError> check_parent(io::FileSystem& files, const std::string& path);

}  // namespace varve::output
