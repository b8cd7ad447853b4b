// SPDX-License-Identifier: MIT OR Apache-2.0
// What a command or a service tells the operator of a broken store. It names no way to repair it,
// because only the planner (repair_plan.hpp) has the facts to choose one.
#pragma once

#include <string>
#include <string_view>

#include "base/shell_word.hpp"

namespace varve::model {

// `options` is empty, or begins with a space.
inline std::string repair_command(const std::string& store, std::string_view options = {}) {
  return "varve repair" + std::string(options) + ' ' + base::shell_word(store);
}

// To follow an error's message, after a semicolon.
inline std::string repair_advice(const std::string& store, std::string_view options = {}) {
  return '`' + repair_command(store, options) +
         "` finds the least harmful repair; add --backups DIR if you have backups";
}

}  // namespace varve::model
