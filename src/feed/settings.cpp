// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/settings.hpp"

#include "base/format.hpp"

namespace varve::feed {

namespace {

Result<void> combine_retention(ArchiveOrigin origin, const AskedSettings& asked,
                               CombinedSettings& out) {
  Settings& settings = out.settings;
  if (asked.keep) {
    settings.keep = *asked.keep;
    settings.keep_reason = KeepReason::chosen;
    return {};
  }
  if (origin == ArchiveOrigin::taken_over) {
    return fail(ErrorCode::invalid_argument, "keep",
                "`varve feed` did not create this archive, and does not know how much of it you "
                "need; pass the recorder's --keep, or --keep all");
  }
  if (origin == ArchiveOrigin::note_lost || settings.keep_reason == KeepReason::unknown) {
    settings.keep = {};
    settings.keep_reason = KeepReason::unknown;
    out.messages.emplace_back(
        "warning: the archive's stored settings were lost, so it keeps everything; pass --keep and "
        "--compact-every to choose them again");
  } else if (settings.keep_reason == KeepReason::by_default) {
    settings.keep =
        settings.has_history ? serve::Retention() : serve::Retention{k_default_keep, {}};
    if (settings.has_history && settings.has_listings) {
      out.messages.emplace_back(
          "the archive has a history, so it keeps everything unless you pass --keep");
    } else if (settings.has_history) {
      out.messages.emplace_back(
          "--from has asked for earlier events, so the archive keeps everything unless you pass "
          "--keep");
    }
  }
  return {};
}

void combine_upkeep(ArchiveOrigin origin, const AskedSettings& asked, CombinedSettings& out) {
  Settings& settings = out.settings;
  if (origin != ArchiveOrigin::noted) {
    settings.compact_every =
        origin == ArchiveOrigin::created ? k_default_compact_every : std::chrono::hours(0);
  }
  const bool is_unchosen = origin == ArchiveOrigin::taken_over ||
                           origin == ArchiveOrigin::note_lost ||
                           settings.keep_reason == KeepReason::unknown;
  if (is_unchosen && !asked.compact_every && settings.compact_every.count() == 0) {
    out.messages.emplace_back(
        "the archive is not compacted, so deleted records stay on disk; pass --compact-every 6h to "
        "remove them");
  }
  settings.compact_every = asked.compact_every.value_or(settings.compact_every);
  settings.index = asked.index.value_or(origin != ArchiveOrigin::noted || settings.index);
}

Result<void> combine_accounts(ArchiveOrigin origin, const AskedSettings& asked,
                              Settings& settings) {
  const bool has_stored = origin == ArchiveOrigin::noted || origin == ArchiveOrigin::taken_over;
  // The database would get every account, and its own guard does not know of the file.
  if (has_stored && settings.lists_accounts && !asked.lists_accounts && !asked.all_accounts) {
    // --did also filters the tables, which a recorder's has never done.
    const char* const list = origin == ArchiveOrigin::taken_over ? "a --did-file that lists them"
                                                                 : "its --did-file or --did";
    return fail(ErrorCode::invalid_argument, "all-accounts",
                base::format("the archive has recorded only some accounts so far; pass {}, or "
                             "--all-accounts to record all from now on",
                             list));
  }
  if (has_stored && asked.lists_accounts && !settings.lists_accounts && !asked.narrows) {
    if (asked.database_lists_accounts) {
      return {};
    }
    return fail(ErrorCode::invalid_argument, "narrow",
                "the archive has recorded all accounts so far; pass --narrow to record only those "
                "of --did-file from now on");
  }
  settings.lists_accounts = asked.lists_accounts;
  return {};
}

void combine_collections(ArchiveOrigin origin, const AskedSettings& asked, CombinedSettings& out) {
  Settings& settings = out.settings;
  if (origin == ArchiveOrigin::created || asked.narrows) {
    settings.collections = asked.collections;
    return;
  }
  const serve::NameSet unused = settings.collections.without(asked.collections);
  const serve::NameSet added = asked.collections.without(settings.collections);
  if (!unused.empty()) {
    out.messages.push_back(base::format(
        "the archive still records {}; pass --narrow to record only what this command names",
        unused.is_all ? "all collections" : base::join(unused.names, ", ")));
  }
  if (!added.empty() && !asked.fetches_history) {
    out.messages.push_back(base::format(
        "warning: the archive records {} only from now on; --history fetches the earlier records",
        base::join(added.names, ", ")));
  }
  settings.collections.add(asked.collections);
}

}  // namespace

Result<CombinedSettings> combine_settings(ArchiveOrigin origin, const Settings& found,
                                          const AskedSettings& asked) {
  CombinedSettings out{found};
  out.settings.has_history = found.has_history || asked.fetches_history;
  out.settings.has_listings = found.has_listings || asked.fetches_history;
  VARVE_TRY(combine_retention(origin, asked, out));
  combine_upkeep(origin, asked, out);
  VARVE_TRY(combine_accounts(origin, asked, out.settings));
  combine_collections(origin, asked, out);
  return out;
}

}  // namespace varve::feed
