// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/backup/intent.hpp"

#include "base/format.hpp"
#include "model/consequences.hpp"
#include "model/descriptor.hpp"
#include "model/effect.hpp"

namespace varve::model {

namespace {

std::string policy_change_text(const IntentChange& change) {
  if (const bool* const pauses = change.restored.as_bool(); pauses != nullptr) {
    return *pauses ? base::format("queue {} is paused again", change.name)
                   : base::format(
                         "the pause of queue {} ends; to keep it, run `varve job pause` "
                         "before you start a worker",
                         change.name);
  }
  return base::format("the policy of queue {} changes: {} goes back from {} to {}", change.name,
                      change.setting, change.now.text(), change.restored.text());
}

}  // namespace

std::vector<IntentChange> intent_changes(const Format& format, io::FileSystem& files,
                                         const std::string& backup, const std::string& store) {
  const IntentRules* const rules = format.descriptor().intent;
  if (rules == nullptr) {
    return {};
  }
  const auto saved = files.open_directory(backup);
  const auto old = files.open_directory(store);
  return saved && old ? rules->compare(**saved, **old) : std::vector<IntentChange>();
}

std::string lost_consumer_warning(const IntentChange& change, const Changes& since) {
  const std::string loss =
      "the log has lost the consumer " + change.name + " since its last backup; ";
  if (change.kind == IntentChange::Kind::consumer_returns) {
    return loss + "unless you removed it, start it before the writer drops any records";
  }
  if (change.is_registered_again && !since.has_event && !since.has_unrecorded_change) {
    return loss +
           "it has registered again, but may have missed records, which that backup may still have";
  }
  return {};
}

Consequence consequence_of_intent(const IntentChange& change) {
  switch (change.kind) {
    case IntentChange::Kind::consumer_kept:
      return consequence_of(
          "consumer_kept", Bound::exact, 1,
          base::format("consumer {} is newer than the backup; it stays registered, and "
                       "continues at the first record",
                       change.name));
    case IntentChange::Kind::consumer_returns:
      return consequence_of(
          "consumer_returns", Bound::exact, 1,
          base::format("consumer {} is registered again, so records wait for it; it may repeat "
                       "those that it took after the backup",
                       change.name));
    case IntentChange::Kind::consumer_repeats:
      return consequence_of(
          "records_repeat", Bound::at_least, 0,
          base::format("consumer {} goes back to its place in the backup, so it may repeat "
                       "records",
                       change.name));
    case IntentChange::Kind::consumers_unknown:
      return consequence_of(
          "consumers_unknown", Bound::at_least, 0,
          "the log's consumers cannot be listed; open any that is newer than the backup before "
          "you drop records, or it skips them");
    case IntentChange::Kind::policies_unknown:
      return consequence_of(
          "policy_changes", Bound::at_least, 0,
          "the policies cannot be compared, so a later pause or limit may end; check them with "
          "`varve job policy` before you start a worker");
    case IntentChange::Kind::policy:
      break;
  }
  return consequence_of("policy_changes", Bound::exact, 1, policy_change_text(change));
}

}  // namespace varve::model
