// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/remedy.hpp"

#include <cerrno>

#include "base/format.hpp"
#include "base/reasons.hpp"
#include "engine/fill/overlay.hpp"
#include "engine/other_reading.hpp"
#include "io/disk_reserve.hpp"
#include "model/cursor.hpp"
#include "model/descriptor.hpp"
#include "model/repair_advice.hpp"
#include "remote/common/address.hpp"
#include "store/damage_advice.hpp"
#include "store/open.hpp"
#include "verbs/inspect/verify_text.hpp"

namespace varve::cli {

namespace {

// The reasons of errors that bring their own remedy.
constexpr std::string_view k_with_own_remedy =
    "key-missing key-mismatch decrypt-failed corrupt-transaction engine-refuses replace "
    "catalogue-missing catalogue-mismatch catalogue-invalid newer-data repair";
// The library checks the values of these options, and its messages know no command line.
constexpr std::string_view k_checked_by_library =
    "did collection partition id table lexicon passphrase-file";
constexpr std::string_view k_usage_reason = "usage";
constexpr std::string_view k_lock_is_held = "locked";
// A log's consumer locks the file with its place, whether or not a writer is running.
constexpr std::string_view k_consumer_place_suffix = ".place";

std::string command_on(const Session& session, const char* verb, const std::string& store,
                       const char* flag = "") {
  return base::format("`varve {}{}{} {}`", verb, flag,
                      carried_options(session, *find_command(verb)), shell_word(store));
}

std::string advice_for(const Session& session, const std::string& store) {
  io::FileSystem& files = session.context().files;
  const std::string options = carried_options(session, *find_command("repair"));
  if (session.command().name == "backup" && session.has("into") &&
      store::use_of_store(files, store) == store::StoreUse::ordinary) {
    return base::format("`{} --backups {}` finds the least harmful repair",
                        model::repair_command(store, options),
                        shell_word(session.arguments().value("into")));
  }
  return store::damage_advice(files, store, options);
}

// A rewrite never takes more than the store occupies now.
std::string space_remedy(const Session& session, const std::string& store) {
  const Context& context = session.context();
  const auto found = store::locate(context.formats, context.files, store);
  if (found) {
    if (const auto view = found->format->open(context.files, found->path, {})) {
      if (const auto info = (*view)->info()) {
        return base::format("free up to {} bytes and try again", info->bytes_allocated);
      }
    }
  }
  return {};
}

// A store that a writer refuses may be intact in another dialect. Readers say that themselves.
std::string other_reading_remedy(const Session& session, const std::string& store) {
  const Context& context = session.context();
  const auto found = store::locate(context.formats, context.files, store);
  if (!found) {
    return {};
  }
  for (const model::OtherReading& reading : found->format->descriptor().other_readings) {
    const auto is_clean_with = [&](std::string_view value) {
      OpenOptions options;
      if (!value.empty()) {
        options.options.emplace(reading.option, value);
      }
      model::ReadingJudge judge;
      const auto report =
          model::judge_reading(*found->format, context.files, found->path, options, {}, judge);
      return report && report->verdict == Verdict::clean && !judge.refuted(reading);
    };
    if (!reading.value.empty() && is_clean_with(reading.value) &&
        !is_clean_with(session.arguments().value(std::string(reading.option)))) {
      return "it is clean with " + model::option_text(reading);
    }
  }
  return {};
}

// Whether a queue has lost the file that names its log. `--create` then takes it for no store.
bool lacks_pointer(const Session& session, const Error& error, const std::string& store) {
  if (!session.has("create") || error.path != store || error.system_errno != EEXIST) {
    return error.reason == "store_v2_requires_v2_recovery";
  }
  const auto found = store::locate(session.context().formats, session.context().files, store);
  return found && found->format->descriptor().job_queue != nullptr;
}

bool is_broken(const Error& error) {
  return error.code == ErrorCode::damaged || error.code == ErrorCode::torn;
}

std::string next_step(const Session& session, const Error& error, const std::string& store) {
  const Command& verb = session.command();
  const bool broken = is_broken(error);
  if (error.reason == model::k_recorded_gap) {
    return {};  // it is no damage, and has its own remedy
  }
  if (model::is_unreadable(error) && error.path.starts_with(store)) {
    return base::format(
        "check the disk first (dmesg, smartctl), and if it is failing, copy it with ddrescue; then "
        "{}{}",
        advice_for(session, store),
        verb.name == "salvage"
            ? "; " + command_on(session, "salvage", store, " --skip-unreadable") +
                  " treats unreadable sectors as lost"
            : "");
  }
  if (broken && lists_word("state export sql", verb.name) && !session.has("partial") &&
      !session.has("strict") && !session.has("partition-by") && !session.has("resume") &&
      !session.has("url") && !session.has("follow") && error.reason != model::k_hole_reason &&
      error.reason != reasons::k_key_missing) {
    return (error.message.contains("; --") ? "" : "--partial folds what is intact; ") +
           advice_for(session, store);
  }
  if (lists_word(k_with_own_remedy, error.reason) ||
      (verb.name == "restore" && error.reason == "backup-unverified")) {
    return {};
  }
  if (broken && verb.group == Group::write && !lists_word("salvage repair", verb.name)) {
    if (std::string other = other_reading_remedy(session, store); !other.empty()) {
      return other;
    }
    return advice_for(session, store);
  }
  if (verb.name == "job" && lacks_pointer(session, error, store)) {
    return advice_for(session, store);
  }
  if (error.system_errno == ENOENT && error.path == store && lists_word("append job", verb.name)) {
    const bool is_queue = verb.name == "job";
    return base::format(
        "if the store should exist, check that its volume is mounted, or repair it from its "
        "backups; otherwise `varve init {} {}` creates {}",
        is_queue ? "--as queue" : "--as log", shell_word(store),
        is_queue ? "it" : "a log, and `varve init --format` any other store");
  }
  if (error.system_errno == ENOENT && verb.name == "sql" && store.contains(' ')) {
    return "the store comes first: `varve sql STORE QUERY`";
  }
  // A gap has its own remedy, and may be what an earlier repair has listed.
  if (error.code == ErrorCode::damaged && error.reason != model::k_hole_reason &&
      verb.group != Group::write && verb.name != "feed" &&
      (error.path.empty() || error.path.starts_with(store))) {
    return advice_for(session, store);
  }
  if (error.code == ErrorCode::locked && verb.name == "repair" &&
      error.reason != reasons::k_changed &&
      store::use_of_store(session.context().files, store) == store::StoreUse::feed_archive) {
    return "restart the feed, which then repairs its archive by itself; to repair the archive from "
           "backups, stop the feed first";
  }
  if (error.code == ErrorCode::locked && error.reason == k_lock_is_held &&
      verb.group == Group::write) {
    return error.path.ends_with(k_consumer_place_suffix)
               ? "stop that consumer first"
               : "stop the other writer, or try again later";
  }
  if (error.code == ErrorCode::locked && verb.name == "repair" &&
      error.reason != reasons::k_changed) {
    return "stop the store's server or writer first, and any application that has it open";
  }
  if (io::is_out_of_space(error) && !io::names_space_to_free(error) &&
      lists_word("backup compact convert salvage repair", verb.name)) {
    return space_remedy(session, store);
  }
  return {};
}

}  // namespace

std::string error_with_remedy(const Session& session, const Error& error,
                              const std::string& store) {
  if (const std::string output = session.arguments().value("output");
      error.system_errno == ENOENT && serve::is_remote(output) && !error.path.empty() &&
      output.starts_with(error.path)) {
    return "-o takes a local path, not a URL; write there and then upload it";
  }
  // An error in an option has nothing to do with the store.
  const bool of_argument = error.path.empty() && error.code == ErrorCode::invalid_argument;
  const bool of_option = of_argument && session.has(error.reason);
  if (of_option && error.unit != k_option_unit && lists_word(k_checked_by_library, error.reason) &&
      !store.empty()) {
    return "--" + error.reason + ": " + error.text();
  }
  if (store.empty() || of_option ||
      (of_argument && (error.reason == k_usage_reason || error.unit == k_option_unit))) {
    return error.text();
  }
  if (serve::is_remote(store)) {  // its query may be a secret, and no local command repairs it
    Error remote = error;
    remote.path = error.path.empty() ? serve::shown_address(store) : error.path;
    return error.code == ErrorCode::damaged ? remote.text() + "; " + advice_for(session, store)
                                            : remote.text();
  }
  Error named = error;
  named.path = error.path.empty() ? store : error.path;
  std::string text = named.text();
  const bool of_content = error.code == ErrorCode::damaged || error.code == ErrorCode::torn ||
                          error.code == ErrorCode::unsupported;
  if (of_content && !named.path.starts_with(store)) {
    text = store + ": " + text;
  }
  if (of_content && error.code != ErrorCode::unsupported &&
      lists_word("append compact convert recover seal", session.command().name)) {
    text = session.command().name + " refused: " + text;
  }
  const std::string next = next_step(session, error, store);
  // The library's own mention of the repair knows no variant, and may name no store.
  for (const std::string& command : {std::string("varve repair"), model::repair_command(store)}) {
    if (const std::string plain = "; run `" + command + '`';
        text.ends_with(plain) && !next.empty() && is_broken(error)) {
      text.resize(text.size() - plain.size());
    }
  }
  if (!next.empty() && !text.contains(model::repair_advice(store))) {
    text += "; " + next;
  }
  io::FileSystem& files = session.context().files;
  const bool is_elsewhere =
      !named.path.starts_with(store) && files.identity_of(named.path);  // as in `diff`
  return is_elsewhere ? text : store::with_repair_path(std::move(text), files, store);
}

std::string advice_on_damage(const Session& session, const std::string& store) {
  return (serve::is_remote(store) ? serve::shown_address(store) : store) +
         ": the store is damaged; " + advice_for(session, store);
}

}  // namespace varve::cli
