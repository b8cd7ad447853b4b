// SPDX-License-Identifier: MIT OR Apache-2.0
// Repairs a store of any format in place, as `varve repair` does (docs/guide/backup.md).
//
//   varve::RepairRequest request;
//   request.backups = "/mnt/backups";
//   request.consent.harm = true;
//   const auto report = varve::repair("jobs", request);
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/consequence.hpp"
#include "varve/file_system.hpp"
#include "varve/finding.hpp"
#include "varve/json.hpp"
#include "varve/result.hpp"

namespace varve {

enum class RepairMethod : std::uint8_t {
  none,     // the store is healthy
  recover,  // removes a write that a crash left unfinished
  fill,     // takes what is damaged or missing from backups, and salvages any rest
  salvage,  // keeps what is intact
  restore,  // puts a backup in the store's place
};

// One thing that a repair does. Only a restore is followed by the two steps that name it.
enum class RepairStep : std::uint8_t {
  recover,  // this and the next three are those of RepairMethod
  fill,
  salvage,
  restore,
  finish_restored,  // repairs a fault that the backup already had, such as an unfinished write
  fill_restored,    // takes what the restored store lacks from the other backups, if they have it
  register_consumers,  // of a log that has lost them
  rewind_consumers,    // that have lost their places
};

enum class RepairOutcome : std::uint8_t {
  healthy,        // nothing needs a repair, and nothing was changed
  planned,        // a dry run; nothing was changed
  needs_consent,  // the plan needs more consent than was given; nothing was changed
  repaired,       // the plan was carried out, and the result was verified
};

// What a plan needs, or what the caller agrees to. A plan that does no harm needs nothing.
struct RepairConsent {
  bool harm = false;           // something is lost, held, repeated or renumbered, or may be
  bool discard_newer = false;  // intact data is given up; only the original then has it
  bool unproven = false;       // bytes or values are taken that may not be this store's

  bool covers(const RepairConsent& needed) const {
    return (harm || !needed.harm) && (discard_newer || !needed.discard_newer) &&
           (unproven || !needed.unproven);
  }
  friend bool operator==(const RepairConsent&, const RepairConsent&) = default;
};

// The plan for a store, and what became of it. Schema varve.repair/1.
struct RepairReport {
  std::string path;
  std::string format;
  // Of the store before the repair. It is `damaged` also if only a backup shows a loss.
  Verdict verdict = Verdict::clean;
  RepairOutcome outcome = RepairOutcome::healthy;
  RepairMethod method = RepairMethod::none;
  RepairConsent needs = {};
  // What the plan loses, holds or changes, and what is worth knowing. The worst comes first.
  std::vector<Consequence> consequences = {};

  std::uint64_t backups_found = 0;             // of this store
  std::vector<std::string> backups_used = {};  // the paths of those that the plan takes data from
  // When the oldest of those was made, in microseconds since 1970.
  std::optional<std::int64_t> backup_time_us = {};
  // The command of the program that consents to the plan and carries it out. Empty without a plan.
  std::string command = {};

  // Set by a repair. A recovery works in place, and keeps only the bytes that it removes.
  std::string original = {};        // where the damaged store is kept
  std::string lost_and_found = {};  // the bytes that the repaired store lacks

  // All that the plan does, in order. Empty for a healthy store.
  std::vector<RepairStep> steps = {};

  // The worst of the consequences. With `none`, nothing is lost or held.
  Consequence::Harm harm() const;
};

struct RepairRequest {
  // A directory of `varve backup --into`, or one backup. Only this store's backups are used.
  std::string backups = {};
  bool dry_run = false;
  RepairConsent consent = {};
  // Whether a sector that cannot be read is damage like any other. Otherwise it is an error, unless
  // a backup has its bytes.
  bool skip_unreadable = true;
  // Asked once, on the calling thread, if the plan needs more than `consent`. Returning true
  // consents to all of it. Writers are kept out meanwhile. May be empty.
  std::function<bool(const RepairReport& plan)> confirm = {};
  // Sees a plan that is carried out without a question, before anything is changed. May be empty.
  std::function<void(const RepairReport& plan)> announce = {};

  io::FileSystem* files = nullptr;         // null: the system's
  io::Environment* environment = nullptr;  // null: the system's
  unsigned threads = 0;                    // 0: all cores
  std::uint64_t max_memory_bytes = std::uint64_t{1} << 30;
  std::map<std::string, std::string> options = {};  // how to read the store, such as its key
  // A backup to restore, whatever the store is like. To name it is to give up all that is newer,
  // but `consent.harm` is still needed. If empty, the repair chooses its method.
  std::string restore = {};
};

// Finds the least harmful repair, carries it out if it has the consent that it needs, and verifies
// the result. A healthy store is left alone. If the process is killed, call it again.
//
// Errors: ErrorCode::locked if a writer has the store, also one in this process;
// ErrorCode::unsupported if its verdict is unknown; ErrorCode::io or ErrorCode::not_a_store if the
// backups cannot be read, or none is of this store; ErrorCode::damaged if no repair gives a usable
// store. The store is unchanged after an error, unless the message says otherwise.
Result<RepairReport> repair(const std::string& path, const RepairRequest& request = {});

std::string_view to_text(RepairMethod method);
std::string_view to_text(RepairStep step);
std::string_view to_text(RepairOutcome outcome);
// One line that says what was lost and what to do next. The program prints it last.
std::string summary(const RepairReport& report);
// 0 if the store is healthy, or was repaired with nothing lost or held; 1 after any other repair;
// 2 if it still needs a repair.
int exit_code(const RepairReport& report);
Json to_json(const RepairReport& report);

}  // namespace varve
