// SPDX-License-Identifier: MIT OR Apache-2.0
#include "store/output_place.hpp"

#include <cerrno>
#include <utility>

#include "engine/replace/store_guard.hpp"
#include "model/descriptor.hpp"
#include "store/open.hpp"

namespace varve::store {

namespace {

// Whether `wanted` holds for a directory above the path, from the nearest that exists to the root.
template <class Wanted>
bool any_above(io::FileSystem& files, const std::string& path, const Wanted& wanted) {
  std::string above = io::split_path(path).parent;
  while (!files.identity_of(above + "/.") && above != io::split_path(above).parent) {
    above = io::split_path(above).parent;
  }
  above += "/.";
  auto here = files.identity_of(above);
  while (here) {
    if (wanted(above, *here)) {
      return true;
    }
    above += "/..";
    auto next = files.identity_of(above);
    if (next && next->same_object(*here)) {
      return false;
    }
    here = std::move(next);
  }
  return false;
}

}  // namespace

Result<void> keep_output_outside(std::span<const Format* const> formats, io::FileSystem& files,
                                 const std::string& store, const std::string& output) {
  const auto whole = files.identity_of(store + (store.ends_with('/') ? "." : ""));
  const auto own = files.identity_of(output);
  const auto is_store = [&](const std::string&, const io::FileIdentity& directory) {
    return directory.same_object(*whole);
  };
  if (whole && ((own && own->same_object(*whole)) || any_above(files, output, is_store))) {
    return fail(ErrorCode::invalid_argument, "output",
                "the output would be inside the store; choose a path outside it", output);
  }
  for (const Format* format : formats) {
    if (own && own->type == io::FileType::regular &&
        (format->detect(files, output) == Confidence::by_content ||
         !model::refuse_part_of_store(*format, files, output))) {
      auto refusal = fail_errno(EEXIST, "create", output);
      refusal.error().message = "this file exists and holds records of a store (" +
                                std::string(format->name()) + "); choose another path";
      return refusal;
    }
  }
  return keep_out_of_stores(formats, files, output);
}

Result<void> keep_out_of_stores(std::span<const Format* const> formats, io::FileSystem& files,
                                const std::string& path) {
  std::string owner;
  const auto is_owned = [&](const std::string& directory, const io::FileIdentity&) {
    for (const Format* format : formats) {
      if (format->descriptor().owns_directory &&
          format->detect(files, directory) == Confidence::by_content) {
        owner = format->name();
      }
    }
    return !owner.empty();
  };
  if (!any_above(files, path, is_owned)) {
    return {};
  }
  Error error = fail_errno(EEXIST, "create", path).error();
  error.message = "the output would be inside an existing " + owner +
                  " store and would damage it; choose a path outside it";
  return std::unexpected(std::move(error));
}

}  // namespace varve::store
