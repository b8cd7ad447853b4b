// SPDX-License-Identifier: MIT OR Apache-2.0
// The writing verbs.
#pragma once

#include <memory>
#include <string>

#include "model/descriptor.hpp"
#include "varve/kladde_store.hpp"
#include "varve/salvage.hpp"
#include "varve/store.hpp"

namespace varve::kladde {

Result<StoreOptions> store_options(const WriteRequest& request);

Result<WriteReport> init_store(io::FileSystem& files, const std::string& path,
                               const WriteRequest& request);
// Lines of one "txn" are one transaction; a line without it is one of its own. A transaction is
// held back until the next one begins or the input ends.
Result<std::unique_ptr<Appender>> append_to_store(io::FileSystem& files, const std::string& path,
                                                  const WriteRequest& request);
// Folds the journal, if there is one.
Result<WriteReport> recover_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request);
Result<WriteReport> compact_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request);
Result<WriteReport> backup_store(io::FileSystem& files, const std::string& path,
                                 const std::string& target, const WriteRequest& request);

// The format's model::ExplainDifferences.
Result<void> explain_backup_differences(model::ChangedBackup& backup);
// A file's epoch and its count of records only grow, and a page never changes under its epoch. A
// later copy that breaks one of these rules has another history.
Result<model::Succession> compare_copies(const model::CopyPair& pair);

// A new store with every allocation of the world, zeros where its pages are hurt (the receipt lists
// these holes), and the journal's transactions; see varve/salvage.hpp. The world is that of the
// governing header if its address table holds, else the one that holds more (salvage_source.hpp).
Result<SalvageReport> salvage_store(io::FileSystem& files, const std::string& path,
                                    const SalvageRequest& request, FindingSink& findings);

// What `salvage --fill-from` may take from a copy of the store.
const model::FillRules& fill_rules();

}  // namespace varve::kladde
