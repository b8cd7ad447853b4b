// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/commands/append.hpp"

#include <algorithm>
#include <cerrno>

#include "engine/files/aside.hpp"
#include "io/access.hpp"
#include "io/disk_reserve.hpp"
#include "kladde/commands/record_line.hpp"
#include "kladde/commands/view.hpp"
#include "kladde/read/lost_header.hpp"
#include "kladde/write/store_core.hpp"
#include "model/consequences.hpp"
#include "model/effect.hpp"

namespace varve::kladde {

namespace {

WriteReport::Action action(std::string what, std::uint64_t offset, std::uint64_t length) {
  return {{}, std::move(what), offset, length};
}

using Actions = std::vector<WriteReport::Action>;

// What opening saved of a newer header, if there was one that does not hold.
Result<Actions> saved_when_opened(io::FileSystem& files, Store& store) {
  const std::string path = store.status().lost_header;
  if (path.empty()) {
    return Actions();
  }
  if (const auto& save = StoreCore::of(store).save_lost_header) {
    VARVE_TRY(save());  // opening found no space, and a command has nothing to do without
  }
  VARVE_ASSIGN(const io::FileIdentity saved, files.identity_of(path));
  return Actions{
      {path, "save a copy of a corrupt newer header and its pages", 0, saved.size_bytes}};
}

// The pages of what follows the journal's last complete transaction. Damage looks like a torn
// write, so they may have committed transactions. An unused first page has only stale bytes.
Result<PageSet> pages_of_tail(const io::File& file, const World& world, const Journal& journal) {
  if (!journal.went_on && (journal.transactions == 0 || journal.tail_is_zero)) {
    return PageSet();
  }
  VARVE_ASSIGN(PageSet pages, unproven_pages(file, world, journal.reached.back()));
  for (auto page = std::ranges::find(journal.reached, journal.stop_place.page);
       page != journal.reached.end() && *page < world.page_count; ++page) {
    pages.insert(*page);
  }
  return pages;
}

// Saves those pages next to the file itself, where a purge finds them whichever link it follows. A
// full disk, which may be what has torn the write, must not keep the store from being compacted.
Result<Actions> save_tail(io::FileSystem& files, const io::File& file, const World& world,
                          const Journal& journal, bool dry_run) {
  VARVE_ASSIGN(const PageSet pages, pages_of_tail(file, world, journal));
  const io::SplitPath split = io::split_path(io::resolve_last_component(files, file.path()));
  const auto save = [&](const model::EndangeredBytes& bytes) -> Result<void> {
    if (dry_run) {
      return {};
    }
    VARVE_ASSIGN(const auto home, files.open_directory(split.parent));
    return model::save_next_to(*home, split.name, bytes);
  };
  Actions out;
  for (const auto& [first, end] : pages.runs()) {
    const model::EndangeredBytes bytes{model::reader_of(file), first * k_page_bytes,
                                       end * k_page_bytes};
    std::string what = "save a copy in " + model::folder_next_to(split.name);
    if (const auto saved = save(bytes); !saved) {
      if (!model::is_saving_forbidden(saved.error()) && !io::is_out_of_space(saved.error())) {
        return std::unexpected(saved.error());
      }
      what = "could not " + what + ": " + saved.error().message;
    }
    out.push_back(action(std::move(what), bytes.begin, bytes.end - bytes.begin));
  }
  return out;
}

// Sets `saved` to the copies that opening has made of what it gives up.
Result<std::unique_ptr<Store>> open_for_command(io::FileSystem& files, const std::string& path,
                                                const StoreOptions& options, Actions& saved) {
  const auto save = [&](const io::File& file, const World& world,
                        const Journal& journal) -> Result<void> {
    VARVE_ASSIGN(saved, save_tail(files, file, world, journal, false));
    return {};
  };
  VARVE_ASSIGN(auto store, StoreCore::open(files, path, options,
                                           {.cache_pages = StoreCore::k_cache_pages,
                                            .stay_pinned = false,
                                            .refuses_lost_header = true,
                                            .before_recovery = save}));
  VARVE_ASSIGN(const Actions header, saved_when_opened(files, *store));
  saved.insert(saved.end(), header.begin(), header.end());
  return store;
}

class RecordAppender final : public Appender {
 public:
  RecordAppender(std::unique_ptr<Store> store, std::vector<WriteReport::Action> opening)
      : store_(std::move(store)), opening_(std::move(opening)) {}

  Result<void> append_line(std::string_view json) override {
    VARVE_ASSIGN(const RecordLineParser::Line line, parser_.parse(json));
    if (line.header) {
      VARVE_TRY(end_transaction_before());
      VARVE_TRY(commit_roots(*line.header));
      ++written_;
      return {};
    }
    if (!line.number || line.number != number_) {
      VARVE_TRY(end_transaction_before());
      number_ = line.number;
    }
    if (dropped_) {
      return fail(ErrorCode::invalid_argument, "line", "a line of its transaction was refused");
    }
    if (auto added = parser_.add(transaction_); !added) {
      drop();
      dropped_ = line.number.has_value();
      return added;
    }
    ++held_;
    return line.number ? Result<void>() : end_transaction();
  }
  Result<std::uint64_t> sync() override {
    VARVE_TRY(store_->sync());
    return written_;
  }
  // What was committed is in the file already.
  Result<std::uint64_t> flush() override { return written_; }
  std::uint64_t held() const override { return held_; }
  std::span<const WriteReport::Action> opening() const override { return opening_; }
  Result<void> end_of_input() override { return end_transaction(); }
  Result<void> close() override { return store_->close(); }

 private:
  // Only a header can store roots. It is written at once, so that no later transaction survives a
  // crash without it.
  Result<void> commit_roots(const Roots& roots) {
    const Roots before = store_->roots();
    if (roots == before) {
      return {};
    }
    store_->set_roots(roots);
    auto flushed = store_->flush();
    if (!flushed) {
      store_->set_roots(before);
    }
    return flushed;
  }
  // What is refused is refused as a whole, and does not stand in the way of what follows.
  void drop() {
    transaction_.clear();
    held_ = 0;
  }
  // The line at hand is not to blame for what ended with the one before it.
  Result<void> end_transaction_before() {
    auto ended = end_transaction();
    if (!ended && ended.error().code == ErrorCode::invalid_argument) {
      ended.error().message = "the transaction before it: " + ended.error().message;
    }
    return ended;
  }
  Result<void> end_transaction() {
    const auto committed = store_->commit(transaction_);
    written_ += committed ? held_ : 0;
    drop();
    number_.reset();
    dropped_ = false;
    return committed;
  }

  std::unique_ptr<Store> store_;
  std::vector<WriteReport::Action> opening_;
  RecordLineParser parser_;
  Transaction transaction_;
  std::optional<std::int64_t> number_;  // of the transaction at hand
  bool dropped_ = false;                // a line of it was refused, so that all of it is
  std::uint64_t held_ = 0;
  std::uint64_t written_ = 0;
};

}  // namespace

Result<StoreOptions> store_options(const WriteRequest& request) {
  StoreOptions options;
  VARVE_ASSIGN(options.dialect, dialect_option(request.options));
  options.max_memory_bytes = request.max_memory_bytes;
  options.refuse_ambiguous_dialect = !request.options.contains("dialect");
  return options;
}

Result<WriteReport> init_store(io::FileSystem& files, const std::string& path,
                               const WriteRequest& request) {
  VARVE_TRY(dialect_option(request.options));
  WriteReport report;
  report.dry_run = request.dry_run;
  // As in a restore, the file takes the place of an empty directory.
  const auto directory = files.open_directory(path);
  const auto entries = directory ? (*directory)->list() : std::unexpected(directory.error());
  const bool is_empty = entries && entries->empty() && !path.ends_with('/');
  if (!request.dry_run) {
    const io::SplitPath split = io::split_path(path);
    if (is_empty) {
      VARVE_ASSIGN(const auto parent, files.open_directory(split.parent));
      if (!parent->remove_directory(split.name)) {
        auto refusal = fail_errno(EEXIST, "init", path);
        refusal.error().message = "a kladde store is one file; name a file in this directory";
        return refusal;
      }
    }
    VARVE_TRY(Store::create(files, path));
  } else if (!is_empty && files.identity_of(path)) {
    return fail_errno(EEXIST, "open", path);
  }
  report.actions.push_back(action("create", 0, 2 * k_page_bytes));
  return report;
}

Result<std::unique_ptr<Appender>> append_to_store(io::FileSystem& files, const std::string& path,
                                                  const WriteRequest& request) {
  VARVE_ASSIGN(const StoreOptions options, store_options(request));
  Actions opening;
  VARVE_ASSIGN(auto store, open_for_command(files, path, options, opening));
  StoreCore::of(*store).waits_for_followers = true;
  return std::make_unique<RecordAppender>(std::move(store), std::move(opening));
}

Result<WriteReport> recover_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  VARVE_ASSIGN(const StoreOptions options, store_options(request));
  WriteReport report;
  report.dry_run = request.dry_run;
  VARVE_ASSIGN(const auto file, files.open_file(path, io::OpenMode::read));
  const LoadRequest load = load_request_for(options);
  const Policy policy = Policy::strict(path);
  VARVE_ASSIGN(const auto world, load_world(*file, load, policy));
  VARVE_TRY(check_dialect(*file, *world, options));
  State state(world->allocations, pieces_within(load.max_memory_bytes));
  VARVE_ASSIGN(const Journal journal, replay_journal(*file, *world, load, policy, state));
  VARVE_TRY(refuse_lost_header(*file, *world, journal));
  report.detail.set("epoch", world->header.epoch)
      .set("transactions", journal.transactions)
      .set("records", journal.records);
  if (journal.went_on || !journal.tail_is_zero) {
    report.detail.set("left_behind", journal.went_on ? word::torn_tail : word::unproven_tail)
        .set("left_behind_offset", journal.stop_place.file_offset());
  }
  VARVE_ASSIGN(const bool hides, may_hide_newer_state(*file, *world, journal));
  if (hides) {
    report.detail.set("newer_header", "corrupt: its changes are missing from this state");
    model::add_consequence(
        report.detail,
        model::consequence_of("changes_undone", model::Bound::at_least, 0,
                              "an unknown number of the latest changes may be lost; `varve repair` "
                              "may recover them"));
  }
  if (journal.transactions == 0 && !journal.went_on) {
    return report;
  }
  const std::uint64_t journal_offset = journal.pages.front() * std::uint64_t{k_page_bytes};
  if (journal.transactions == 0) {
    report.actions.push_back(
        action("clear the unfinished transaction", journal_offset, k_page_bytes));
  } else {
    const std::uint64_t epoch = world->header.epoch + 1;
    report.actions.push_back(action("fold the journal into epoch " + std::to_string(epoch),
                                    journal_offset, journal.stream_bytes));
    report.actions.push_back(action("write header", epoch % 2 * k_page_bytes, k_page_bytes));
  }
  Actions saved;
  if (request.dry_run) {
    VARVE_ASSIGN(saved, save_tail(files, *file, *world, journal, true));
  } else {
    VARVE_ASSIGN(const auto store, open_for_command(files, path, options, saved));
    VARVE_TRY(store->flush());  // opening leaves that for later on a full disk
    VARVE_TRY(store->close());
  }
  report.actions.insert(report.actions.begin(), saved.begin(), saved.end());
  return report;
}

Result<WriteReport> compact_store(io::FileSystem& files, const std::string& path,
                                  const WriteRequest& request) {
  VARVE_ASSIGN(const StoreOptions options, store_options(request));
  WriteReport report;
  report.dry_run = request.dry_run;
  VARVE_ASSIGN(auto file, files.open_file(path, io::OpenMode::read));
  VARVE_ASSIGN(const io::FileIdentity before, file->identity());
  if (request.dry_run) {
    const LoadRequest load = load_request_for(options);
    VARVE_ASSIGN(auto world, load_world(*file, load, Policy::strict(path)));
    VARVE_TRY(check_dialect(*file, *world, options));
    StoreCore core(std::move(file), path, options);
    core.committed = std::move(world->allocations);
    world->allocations.clear();
    core.load(*world);
    const Ledger& ledger = core.ledger;
    report.detail.set("pages", world->page_count)
        .set("live_bytes", ledger.live_bytes())
        .set("data_pages", ledger.data_pages())
        .set("table_pages", core.shape.leaves.size() + core.shape.interior.size());
    report.actions.push_back(action(
        "rewrite sparse pages, move the last ones down, truncate", k_slot_count * k_page_bytes,
        before.size_bytes -
            std::min<std::uint64_t>(before.size_bytes, k_slot_count * k_page_bytes)));
    return report;
  }
  file.reset();
  VARVE_ASSIGN(const auto store, open_for_command(files, path, options, report.actions));
  VARVE_TRY(store->compact());
  const StoreStatus status = store->status();
  VARVE_TRY(store->close());
  VARVE_ASSIGN(const io::FileIdentity after, files.identity_of(path));
  report.detail.set("bytes_before", before.size_bytes)
      .set("bytes_after", after.size_bytes)
      .set("live_bytes", status.live_bytes)
      .set("bytes_written", status.bytes_written)
      .set("damaged_pages", status.damaged_pages);
  report.actions.push_back(
      action("rewrite sparse pages, move the last ones down", 0, status.bytes_moved));
  if (after.size_bytes < before.size_bytes) {
    report.actions.push_back(
        action("truncate", after.size_bytes, before.size_bytes - after.size_bytes));
  }
  return report;
}

}  // namespace varve::kladde
