// SPDX-License-Identifier: MIT OR Apache-2.0
// The table of what only Warm's stores need, and the calls that open any store, and so pass it on.
#include "arena/read/engine_calls.hpp"

#include <memory>
#include <utility>

#include "arena/log/bare_reader.hpp"
#include "arena/write/create.hpp"
#include "arena/write/journal.hpp"
#include "detect/other_store.hpp"
#include "model/options.hpp"

namespace varve::arena {

constinit const EngineCalls k_engine_calls = {read_keys, open_envelope, seal_envelope,
                                              look_at_payload, refusal_text};

MapOptions MapOptions::of(const std::map<std::string, std::string>& options) {
  return {model::text_option(options, "generation"), std::nullopt,
          model::text_option(options, "key-file")};
}

Result<std::unique_ptr<Journal>> open_journal(io::FileSystem& files, const std::string& path,
                                              const JournalOptions& options,
                                              const std::optional<Geometry>& geometry) {
  auto impl = std::make_unique<Journal::Impl>(files, path, options, geometry);
  VARVE_TRY(detect::naming_other_store(files, path, detect::Product::log, impl->open()));
  return Journal::Impl::journal_of(std::move(impl));
}

Result<std::unique_ptr<Journal>> Journal::open(io::FileSystem& files, const std::string& path,
                                               const JournalOptions& options) {
  return open_journal(files, path, options, std::nullopt);
}

Result<std::unique_ptr<Journal>> Journal::open_or_create(io::FileSystem& files,
                                                         const std::string& path,
                                                         const JournalOptions& options) {
  VARVE_TRY(detect::naming_other_store(files, path, detect::Product::log,
                                       create_log_if_absent(files, path, options)));
  return open(files, path, options);
}

Result<std::unique_ptr<LogReader>> LogReader::open(io::FileSystem& files, const std::string& path,
                                                   const ReaderOptions& options) {
  return BareReader::open(files, path, options, &k_engine_calls);
}

}  // namespace varve::arena
