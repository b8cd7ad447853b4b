// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/admin/restored_policies.hpp"

#include "tay/admin/lost_settings.hpp"
#include "tay/admin/salvaged_terms.hpp"
#include "tay/queue/files/policy_file.hpp"

namespace varve::tay {

namespace {

using model::IntentChange;

std::vector<IntentChange> compare_policies(const io::Directory& backup,
                                           const io::Directory& store) {
  auto saved = read_policies(backup);
  auto now = read_policies(store);
  if (!saved || !now) {
    return {{IntentChange::Kind::policies_unknown}};
  }
  // A queue without a policy has the default one.
  for (const auto& [queue, policy] : *saved) {
    now->try_emplace(queue);
  }
  std::vector<IntentChange> changes;
  for (const auto& [queue, policy] : *now) {
    const Json before = policy_json(policy);
    const Json after = policy_json((*saved)[queue]);
    for (const auto& [setting, value] : *before.as_object()) {
      if (const Json& restored = *after.find(setting); restored.text() != value.text()) {
        changes.push_back({IntentChange::Kind::policy, queue, setting, value, restored});
      }
    }
  }
  return changes;
}

}  // namespace

const model::IntentRules& intent_rules() {
  static const model::IntentRules rules{.compare = compare_policies,
                                        .lacking = lacking_policies,
                                        .watch_for_loss = watch_for_lost_terms};
  return rules;
}

}  // namespace varve::tay
