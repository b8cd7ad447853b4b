// SPDX-License-Identifier: MIT OR Apache-2.0
#include "database/schema/index_plan.hpp"

#include <gtest/gtest.h>

#include <array>
#include <format>
#include <vector>

namespace varve::database {
namespace {

std::string step_text(const std::optional<IndexStep>& step) {
  constexpr std::array k_verbs{"build", "drop", "rename"};
  if (!step) {
    return "";
  }
  return std::format("{} {}{}{}", k_verbs.at(static_cast<std::size_t>(step->kind)), step->name,
                     step->new_name.empty() ? "" : " to ", step->new_name);
}

TEST(IndexPlan, EachStateOfTheCatalogueHasItsStep) {
  const IndexedColumn column{"t", "a"};
  const PageIndex page{"varve_page_t_a", column};
  const PageIndex hash{"varve_page_t_a", column, true, true};
  const PageIndex dying_hash{"varve_page_t_a", column, false, true};
  const PageIndex other_hash{"varve_page_t_a", {"t", "renamed"}, true, true};
  const PageIndex foreign{"varve_page_t_a", {}, true, true};
  const PageIndex next{"varve_next_t_a", column};
  const PageIndex unfinished{"varve_next_t_a", column, false};
  const struct {
    std::vector<PageIndex> stored;
    std::vector<IndexedColumn> missing;
    const char* step;
  } cases[] = {
      {{}, {}, ""},
      {{page}, {}, ""},
      {{}, {column}, "build varve_next_t_a"},
      {{unfinished}, {column}, "drop varve_next_t_a"},
      {{next}, {}, "rename varve_next_t_a to varve_page_t_a"},
      {{hash}, {}, "build varve_next_t_a"},
      {{unfinished, hash}, {}, "drop varve_next_t_a"},
      {{next, hash}, {}, "drop varve_page_t_a"},
      {{next, dying_hash}, {}, "drop varve_page_t_a"},
      {{dying_hash}, {}, ""},
      {{unfinished}, {}, "drop varve_next_t_a"},  // the user has dropped the hash index meanwhile
      {{next, page}, {}, "drop varve_next_t_a"},
      {{next, other_hash}, {}, "drop varve_next_t_a"},
      {{foreign}, {}, ""},
      {{foreign}, {column}, "build varve_next_t_a_2"},
  };
  for (const auto& one : cases) {
    EXPECT_EQ(step_text(next_index_step(one.stored, one.missing)), one.step) << &one - cases;
  }
}

}  // namespace
}  // namespace varve::database
