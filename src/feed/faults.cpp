// SPDX-License-Identifier: MIT OR Apache-2.0
#include "feed/faults.hpp"

#include <array>
#include <cerrno>

#include "database/drivers/database.hpp"
#include "io/disk_reserve.hpp"
#include "io/watched_file.hpp"
#include "record/decisions.hpp"

namespace varve::feed {

namespace {

bool shows_damage(const FaultFacts& f) {
  return f.error.code == ErrorCode::damaged || f.error.code == ErrorCode::torn ||
         f.error.code == ErrorCode::not_a_store || f.error.reason == io::k_replaced_reason;
}

bool is_refused_by_system(const FaultFacts& f) {
  const int number = f.error.system_errno;
  return number == EIO || number == EACCES || number == EPERM || number == EROFS;
}

// The first row that applies decides.
constexpr std::array k_fault_cases = std::to_array<serve::DecisionCase<FaultFacts, Remedy>>({
    {[](const FaultFacts& f) { return io::is_out_of_space(f.error) && !f.ends_by_itself; },
     Remedy::wait_for_space},
    // Among these is a missing parent directory, whose volume may only be unmounted.
    {[](const FaultFacts& f) { return f.part == Part::preparation; }, Remedy::stop},
    // A failing disk is not written to, and a repair would take unreadable bytes for lost ones.
    {[](const FaultFacts& f) { return is_refused_by_system(f) || io::is_out_of_space(f.error); },
     Remedy::stop},
    // Which error a vanished directory causes depends on the call that meets it.
    {[](const FaultFacts& f) { return f.had_archive && f.content == ArchiveContent::no_segments; },
     Remedy::replace_archive},
    {[](const FaultFacts& f) {
       return f.part == Part::repair && shows_damage(f) && f.content == ArchiveContent::no_rows;
     },
     Remedy::replace_archive},
    {[](const FaultFacts& f) { return f.part != Part::repair && shows_damage(f); }, Remedy::repair},
});

}  // namespace

bool refuses_command(const Error& error) {
  return error.code == ErrorCode::invalid_argument || error.system_errno == EEXIST ||
         error.reason == database::k_second_exporter;
}

Remedy judge_fault(const FaultFacts& facts) {
  const Remedy remedy = serve::decide(k_fault_cases, facts, Remedy::stop);
  const bool changes_archive = remedy == Remedy::repair || remedy == Remedy::replace_archive;
  return changes_archive && facts.recent_repairs >= k_max_recent_repairs ? Remedy::give_up : remedy;
}

}  // namespace varve::feed
