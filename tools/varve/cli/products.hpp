// SPDX-License-Identifier: MIT OR Apache-2.0
// What a program that was built with only some of the products says about the others.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command.hpp"
#include "varve/store.hpp"

namespace varve::cli {

// Fails if `verb` is a command of a product that this program lacks.
Result<void> refuse_missing_command(std::string_view verb);

// "this build lacks the products log, feed"; empty if it has all of them.
std::string missing_products_text(std::span<const Format* const> formats);

// The command's examples that this program can run. One that applies to any store gets a neutral
// name instead of that of a missing product's store.
std::vector<Example> examples_of(const Command& command, std::span<const Format* const> formats);

}  // namespace varve::cli
