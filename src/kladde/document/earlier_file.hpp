// SPDX-License-Identifier: MIT OR Apache-2.0
// ".NAME.earlier": the document NAME as it was before its last conversion, which lets an older
// program start again. It is a hard link to the old file, whose bytes stay as they are, or a copy
// where no link can be made.
//
// Somebody may run a program on that file, so it is deleted only with evidence that nobody has
// written to it. Either of two signs is enough:
// - The converted document's descriptors have a mark that names the file's header, and its journal
//   is empty. This survives a copy of the directory.
// - Its time of modification has the fraction of a second that keeping it has set. This survives a
//   rollback, which replaces the document and so the mark.
#pragma once

#include <functional>
#include <string>

#include "varve/file_system.hpp"
#include "varve/kladde_store.hpp"

namespace varve::kladde::detail {

// The name of the mark for a document's file. If its journal has a transaction, or if it cannot be
// read, the mark shows only that a file was kept.
std::string earlier_mark_of(const io::File& file);

// Deletes the earlier file of the document `name`, which the caller has locked, and whose
// descriptors are `stored`. Warns instead if it may have been written to, or is being. Does not
// sync the directory.
Result<void> remove_earlier_file(io::Directory& directory, const std::string& name,
                                 const TypeTable& stored);

// Durably keeps `document`, the file `name`, as its earlier file. Fails if that name is taken, and
// also warns after any other failure.
Result<void> keep_earlier_file(io::Directory& directory, const std::string& name,
                               io::File& document);

// Tells the user of a program that refuses the types or the version of the document at `path` how
// to roll it back, if `can_open` accepts the path of its earlier file. Returns other errors
// unchanged.
Error with_rollback_advice(Error refusal, io::FileSystem& files, const std::string& path,
                           const StoreOptions& options,
                           const std::function<bool(const std::string&)>& can_open);

}  // namespace varve::kladde::detail
