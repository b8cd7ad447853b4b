// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/archive_home.hpp"

#include <algorithm>
#include <cerrno>
#include <map>
#include <tuple>
#include <utility>

#include "engine/files/inner_swap.hpp"
#include "engine/files/staging_directory.hpp"
#include "feed/damaged_bytes.hpp"
#include "io/access.hpp"
#include "io/take_after.hpp"
#include "jss/format.hpp"
#include "jss/lexicon/catalog.hpp"
#include "jss/payload/identifiers.hpp"
#include "jss/read/gap_notes.hpp"
#include "jss/read/note_file.hpp"
#include "jss/read/note_json.hpp"

namespace varve::feed {

namespace {

constexpr std::size_t k_max_note_bytes = std::size_t{512} << 20;  // a scope may list many accounts
// A file system whose clock is further ahead than this does not date the first start.
constexpr std::int64_t k_max_clock_skew_us = 100'000;

// Null if there is no such file.
Result<std::unique_ptr<io::File>> lock_if_present(const io::Directory& directory,
                                                  std::string_view name) {
  auto file = directory.open_file(name, io::OpenMode::read_write);
  if (!file && file.error().system_errno == ENOENT) {
    return nullptr;
  }
  if (!file) {
    return file;
  }
  const Result<void> locked = (*file)->lock(io::LockKind::exclusive);
  if (!locked && locked.error().code == ErrorCode::locked) {
    return fail(ErrorCode::locked, "locked", "another process is recording into this archive",
                directory.path());
  }
  VARVE_TRY(Result<void>(locked));
  return file;
}

// A backfill from further back than the default retention would expire as it arrives.
bool begins_with_history(const serve::RecordStart& from, std::int64_t now_us) {
  return from.seq || from.time_us.value_or(now_us) < now_us - serve::in_us(k_default_keep);
}

// Once its seqs have stopped being the server's, a recording may have to resume at the time of its
// last row. Without one, it would list a gap since 1970, which no server can close.
bool may_need_lost_time(const io::Directory& directory, const jss::RecordNote& recorded) {
  if (recorded.exact_from_seq == 0U) {
    return false;
  }
  const auto gaps = jss::read_gaps(directory);
  return gaps && std::ranges::any_of(*gaps, jss::is_own_loss);
}

}  // namespace

ArchiveContent content_of(io::FileSystem& files, const std::string& archive) {
  const auto place = jss::open_place(files, archive);
  if (!place) {
    return place.error().system_errno == ENOENT ? ArchiveContent::no_segments
                                                : ArchiveContent::rows;
  }
  if (const auto segments = jss::list_segments(*place->directory); segments && segments->empty()) {
    return ArchiveContent::no_segments;
  }
  const auto view = jss::format().open(files, archive, {});
  const auto first = view ? serve::scan_marks(**view, {}, 1) : std::unexpected(view.error());
  const bool has_none = first ? first->empty()
                              : first.error().code == ErrorCode::damaged ||
                                    first.error().code == ErrorCode::not_a_store;
  return has_none ? ArchiveContent::no_rows : ArchiveContent::rows;
}

Result<std::unique_ptr<ArchiveHome>> ArchiveHome::open(serve::RecordWorld& world,
                                                       const FeedOptions& options) {
  std::unique_ptr<ArchiveHome> home(new ArchiveHome(world, options));
  VARVE_TRY(home->open_directory());
  VARVE_ASSIGN(home->lock_, lock_if_present(*home->directory_, k_feed_lock_name));
  if (home->lock_) {
    VARVE_TRY(model::finish_inner_swap(world.files, options.archive));
  }
  // A recorder that is still running must not get the settings of a feed that it then refuses.
  VARVE_ASSIGN(const auto recorder_lock,
               lock_if_present(*home->directory_, serve::k_recorder_lock_name));
  const std::int64_t opened_us = world.environment.now_us();
  VARVE_TRY(home->settle(opened_us));
  if (!home->lock_) {
    io::Directory& directory = *home->directory_;
    VARVE_ASSIGN(home->lock_, directory.open_file(k_feed_lock_name, io::OpenMode::create));
    VARVE_TRY(
        io::take_after(*home->lock_, directory, home->newest_segment(), io::MadeFor::writing));
    VARVE_TRY(home->lock_->lock(io::LockKind::exclusive));
    VARVE_TRY(directory.sync());
  }
  // Every release has created the lock at its first start, and none writes to it. That start
  // gets the same time as the later ones, because a database knows its archive by it.
  VARVE_ASSIGN(const io::FileIdentity lock, home->lock_->identity());
  home->first_start_us = lock.modified_ns / 1000;
  if (home->first_start_us > opened_us + k_max_clock_skew_us) {
    home->first_start_us = std::min(home->first_start_us, world.environment.now_us());
  }
  return home;
}

Result<void> ArchiveHome::open_directory() {
  io::FileSystem& files = world_.files;
  for (const std::string& file : {options_.database.sqlite_path, path()}) {
    auto parent = files.open_directory(io::split_path(file).parent);
    if (!file.empty() && !parent) {
      if (parent.error().system_errno == ENOENT) {
        parent.error().message = "this directory is missing; mount its volume, or create it";
      }
      return std::unexpected(std::move(parent).error());
    }
  }
  // An interrupted repair may have left the archive under another name.
  const std::string own_path = io::resolve_last_component(files, path());
  model::StagingDirectory::clear_abandoned(files, own_path);
  const io::SplitPath split = io::split_path(own_path);
  VARVE_ASSIGN(parent_, files.open_directory(split.parent));
  copy_name_ = '.' + split.name + ".varve-feed";
  VARVE_TRY(files.make_directories(path()));
  VARVE_ASSIGN(jss::StorePlace place, jss::open_place(files, path()));
  directory_ = std::move(place.directory);
  return {};
}

Result<ArchiveOrigin> ArchiveHome::find_origin(bool has_note, bool has_segments) const {
  if (has_note) {
    return ArchiveOrigin::noted;
  }
  if (!has_segments) {
    return ArchiveOrigin::created;
  }
  if (lock_ || has_entry(k_feed_note_name) || options_.has_default_archive) {
    return ArchiveOrigin::note_lost;
  }
  // `init` has only prepared the place.
  VARVE_ASSIGN(const auto segments, jss::list_segments(*directory_));
  const bool is_unused = segments.size() == 1 && !has_entry(serve::k_recorder_lock_name) &&
                         segments.front().identity.size_bytes <= jss::k_header_bytes;
  return is_unused ? ArchiveOrigin::created : ArchiveOrigin::taken_over;
}

Result<std::unique_ptr<StoreView>> ArchiveHome::open_view() const {
  return jss::format().open(world_.files, path(), {});
}

std::optional<std::int64_t> ArchiveHome::first_row_us() const {
  const auto view = open_view();
  const auto first = view ? serve::scan_marks(**view, {}, 1) : std::unexpected(view.error());
  return first && !first->empty() ? std::optional(first->front().time_us) : std::nullopt;
}

std::string ArchiveHome::newest_segment() const {
  const auto segments = jss::list_segments(*directory_);
  return segments && !segments->empty() ? segments->back().name : std::string();
}

// Damage is left to the recorder, whose error starts the repair.
Result<std::uint64_t> ArchiveHome::last_seq() const {
  const auto view = open_view();
  const auto last = view ? serve::scan_marks(**view, {}, 1, true) : std::unexpected(view.error());
  if (!last && last.error().code == ErrorCode::io && last.error().system_errno != ENOENT) {
    return std::unexpected(last.error());
  }
  return last && !last->empty() ? last->front().seq : 0;
}

// For a feed's archive in which no note names them. The recorder writes its notes before any row.
Result<serve::NameSet> ArchiveHome::guess_collections() const {
  if (const std::optional<Note> copy = read_copy()) {
    return copy->settings.collections;
  }
  VARVE_ASSIGN(const std::uint64_t last, last_seq());
  // Such a command is refused for an archive of all collections.
  const bool needs_names = options_.asked.fetches_history && !options_.asked.lists_accounts;
  return serve::NameSet{.is_all = last != 0 && !needs_names};
}

Result<Settings> ArchiveHome::read_signs(ArchiveOrigin origin) const {
  VARVE_ASSIGN(const jss::RecordNote recorded, jss::read_record_note(*directory_));
  VARVE_ASSIGN(const std::string text,
               jss::read_note_file(*directory_, jss::k_scope_note_name, k_max_note_bytes));
  const auto covered = serve::parse_covered_scope(text, UINT64_MAX);
  const serve::HistoryScope scope = covered ? covered->scope : serve::HistoryScope::of({});
  Settings signs{.collections = scope.collections, .lists_accounts = !scope.accounts.names.empty()};
  if (!recorded.collections.empty() || (recorded.filters.empty() && !recorded.source.empty())) {
    const auto& names = recorded.collections;
    signs.collections = {names.empty(), {names.begin(), names.end()}};
    signs.lists_accounts = signs.lists_accounts && !recorded.filters.empty();
    return signs;
  }
  if (!covered && origin == ArchiveOrigin::note_lost) {
    VARVE_ASSIGN(signs.collections, guess_collections());
  }
  // The note is lost, or is of an earlier release. The scope lacks the collections that were added
  // without their history, but the newest rows show those.
  constexpr std::uint64_t k_max_sampled_rows = 1'000'000;
  const auto add = [&](std::span<const jss::Event> rows) {
    for (const jss::Event& row : rows) {
      if (!signs.collections.includes(row.collection) && jss::is_nsid(row.collection)) {
        signs.collections.names.emplace(row.collection);
      }
    }
    return true;
  };
  if (const auto view = open_view(); view && !signs.collections.is_all) {
    VARVE_TRY(serve::scan_readable(**view, {}, k_max_sampled_rows, true, add));
  }
  return signs;
}

// The copy of a deleted application must not pass its settings on to a new one.
std::optional<Note> ArchiveHome::read_copy() const {
  const std::string& file = options_.database.sqlite_path;
  if (!file.empty() &&
      world_.files.identity_of(file).value_or(io::FileIdentity()).size_bytes == 0) {
    return std::nullopt;
  }
  const auto text = jss::read_note_file(*parent_, copy_name_, k_max_note_bytes);
  return parse_note(text.value_or("")).value_or(std::nullopt);
}

// Best effort, because the directory above a mount point need not be writable.
void ArchiveHome::write_copy(const Settings& settings) {
  const std::string text = note_text({.settings = settings});
  if (jss::read_note_file(*parent_, copy_name_, k_max_note_bytes).value_or("") != text) {
    std::ignore = jss::write_note_file(*parent_, copy_name_, text, {});
  }
}

// The recorder acts on new settings at once, and nothing brings back what it then skips or removes.
Result<void> ArchiveHome::check_change(const Settings& stored, CombinedSettings& combined) const {
  serve::NameSet& collections = combined.settings.collections;
  Result<void> checked =
      database::check_database(jss::format(), world_.files, options_.database,
                               [&](std::string_view name) { return collections.includes(name); });
  if (checked || refuses_command(checked.error())) {
    return checked;
  }
  // A shorter retention applies even so, because the database may be waiting for that space.
  if (!stored.collections.without(collections).empty()) {
    collections.add(stored.collections);
    combined.messages.push_back(
        "warning: --narrow drops no collection yet, because the tables cannot be checked (" +
        checked.error().text() + "); pass it again at the next start");
  }
  return {};
}

// A time after which this run's filter has missed nothing. The recorder continues after its last
// row or a quiet time, which are by the server's clock.
Result<std::int64_t> ArchiveHome::resumption_us() const {
  VARVE_ASSIGN(const auto view, open_view());
  VARVE_ASSIGN(const auto last, serve::scan_marks(*view, {}, 1, true));
  VARVE_ASSIGN(const jss::RecordNote recorded, jss::read_record_note(*directory_));
  return std::max({world_.environment.now_us(), last.empty() ? INT64_MIN : last.front().time_us,
                   recorded.quiet_until_us});
}

// Returns the collections that the command adds, and of which the archive has earlier records.
Result<serve::NameSet> ArchiveHome::note_pauses(Note& note) const {
  std::map<std::string, std::int64_t, std::less<>> last_us;
  const auto take = [&](std::span<const jss::Event> events) {
    for (const jss::Event& event : events) {
      if (!note.settings.collections.includes(event.collection) &&
          !last_us.contains(event.collection)) {
        last_us.emplace(event.collection, serve::RowMark::of(event).time_us);
      }
    }
    return true;
  };
  const serve::NameSet added = options_.asked.collections.without(note.settings.collections);
  for (const std::string& name : added.names) {
    VARVE_ASSIGN(const auto view, open_view());
    Predicate rows;
    rows.terms = {{"kind", "commit"}, {"collection", name}};
    // The collections of a prefix may have stopped at different times, or not at all.
    const std::uint64_t limit = name.ends_with('*') ? UINT64_MAX : 1;
    VARVE_TRY(serve::scan_readable(*view, rows, limit, true, take));
  }
  serve::NameSet resumed;
  if (last_us.empty()) {
    return resumed;
  }
  VARVE_ASSIGN(const std::int64_t until_us, resumption_us());
  for (const auto& [name, time_us] : last_us) {
    note.pauses.try_emplace(name, database::MissedTime{time_us}).first->second.until_us = until_us;
    resumed.names.insert(name);
  }
  return resumed;
}

// The rows cannot show when a list began, because the list may have changed since.
Result<void> ArchiveHome::note_account_pause(Note& note, bool lists_accounts) const {
  if (lists_accounts == note.settings.lists_accounts) {
    return {};
  }
  if (!lists_accounts && note.account_pause) {
    VARVE_ASSIGN(note.account_pause->until_us, resumption_us());
  } else if (lists_accounts && !note.account_pause) {
    VARVE_ASSIGN(const auto view, open_view());
    VARVE_ASSIGN(const auto last, serve::scan_marks(*view, {}, 1, true));
    if (!last.empty()) {
      note.account_pause = {last.front().time_us, last.front().time_us};
    }
  }
  return {};
}

// The database needs only the time since the loss, but a later table or column needs all records.
void ArchiveHome::choose_start_after_loss(const Settings& settings) {
  if (!settings.keep.empty() || settings.has_listings) {
    return;  // they would have expired, or the accounts' servers supply them
  }
  // Any other seq than the first is valid only on one server, whose name is lost too.
  if (settings.from.time_us || settings.from.seq.value_or(UINT64_MAX) <= 1) {
    from = settings.from;
    messages.emplace_back("the new archive begins at the --from of the lost one");
    return;
  }
  messages.emplace_back(
      "warning: the new archive lacks the records of the lost one, and so will a table or column "
      "that you add; restore the archive's backup, or pass --history");
}

Result<void> ArchiveHome::settle(std::int64_t now_us) {
  VARVE_ASSIGN(const std::string text,
               jss::read_note_file(*directory_, k_feed_note_name, k_max_note_bytes));
  VARVE_ASSIGN(std::optional<Note> stored, parse_note(text));
  VARVE_ASSIGN(const auto segments, jss::list_segments(*directory_));
  if (!stored && segments.empty()) {
    stored = read_copy();
  }
  VARVE_ASSIGN(const ArchiveOrigin origin, find_origin(stored.has_value(), !segments.empty()));
  Note note = stored.value_or(Note());
  if (note.repair_us) {
    VARVE_TRY(clear_up_repair(world_.files, path(), *std::exchange(note.repair_us, std::nullopt)));
  }
  if (segments.empty() && (lock_ || has_entry(jss::k_record_note_name))) {
    VARVE_TRY(set_remains_aside(*directory_, now_us));  // those notes describe other rows
  }
  if (lock_) {
    VARVE_ASSIGN(const auto orphans, set_orphaned_rewrites_aside(*directory_, now_us));
    for (const std::string& name : orphans) {
      options_.record.notify(path() + ": moved " + name + " to its folder " +
                             std::string(k_damaged_folder) +
                             ", because its compaction was interrupted and its segment is lost");
    }
  }
  if (origin == ArchiveOrigin::note_lost || origin == ArchiveOrigin::taken_over) {
    VARVE_ASSIGN(note.settings, read_signs(origin));
  }
  VARVE_ASSIGN(const jss::RecordNote recorded, jss::read_record_note(*directory_));
  VARVE_ASSIGN(const std::uint64_t last, last_seq());
  note.settings.has_history |=
      recorded.has_history || (last == 0 && begins_with_history(options_.record.from, now_us));
  note.settings.has_listings |= !recorded.listed.empty();
  has_listed_before = note.settings.has_listings;
  lacks_history = last != 0 && !(recorded.has_history && has_entry(jss::k_accounts_note_name));
  note.inherited_seq =
      origin == ArchiveOrigin::taken_over ? last : std::min(note.inherited_seq, last);
  // Later rows will take the numbers of a lost end, and hide that a fetch has lost its rows.
  std::erase_if(note.fetched_gaps, [&](const auto& gap) { return gap.second > last; });
  has_lost_all_rows = last == 0 && (has_entry(jss::k_retention_note_name) ||
                                    may_need_lost_time(*directory_, recorded));
  has_lost_source = origin != ArchiveOrigin::taken_over && last != 0 && recorded.source.empty() &&
                    note.inherited_seq != last;
  serve::NameSet resumed;
  if (last != 0) {
    VARVE_ASSIGN(resumed, note_pauses(note));
  }
  Settings found = note.settings;
  for (const std::string& name : resumed.names) {
    if (options_.asked.collections.names.contains(name)) {
      found.collections.names.insert(name);  // it is not recorded "only from now on"
    }
  }
  VARVE_ASSIGN(CombinedSettings combined, combine_settings(origin, found, options_.asked));
  for (const std::string& name : resumed.names) {
    combined.messages.push_back("warning: the archive records " + name +
                                " again, but lacks the changes since it stopped, including "
                                "deletions; the feed fetches those for a new table");
  }
  if (origin != ArchiveOrigin::created &&
      note_text({.settings = note.settings}) != note_text({.settings = combined.settings})) {
    VARVE_TRY(check_change(note.settings, combined));
  }
  if (last != 0) {
    VARVE_TRY(note_account_pause(note, combined.settings.lists_accounts));
  } else if (note.account_pause && note.settings.lists_accounts) {
    note.account_pause->until_us = now_us;  // the list may end here, and no row has a later time
  }
  note.settings = std::move(combined.settings);
  messages = std::move(combined.messages);
  from = options_.record.from;
  // A crash can follow the first segment, and precede the recorder's note of its start.
  const bool lacks_start = last == 0 && recorded.source.empty() && !note.settings.from.empty();
  if (last == 0 && !from.empty()) {
    note.settings.from = from;
  } else if (stored && (segments.empty() || lacks_start)) {
    choose_start_after_loss(note.settings);
  }
  return change_note([&](Note& to) {
    mutex_.assume_held();
    stored_text_ = text;
    to = std::move(note);
  });
}

Result<void> ArchiveHome::store_lexicons(const std::string& text) const {
  const auto stored = jss::read_note_file(*directory_, jss::k_lexicon_note_name, k_max_note_bytes);
  if (stored && *stored == jss::with_checksum(text)) {
    return {};
  }
  return jss::write_note_file(*directory_, jss::k_lexicon_note_name, text, newest_segment());
}

Note ArchiveHome::note() const {
  const base::MutexLock lock(mutex_);
  return note_;
}

Result<void> ArchiveHome::change_note(const std::function<void(Note&)>& change) {
  const base::MutexLock lock(mutex_);
  change(note_);
  write_copy(note_.settings);
  std::string text = note_text(note_);
  if (text != stored_text_) {
    VARVE_TRY(jss::write_note_file(*directory_, k_feed_note_name, text, newest_segment()));
    stored_text_ = std::move(text);
  }
  return {};
}

}  // namespace varve::feed
