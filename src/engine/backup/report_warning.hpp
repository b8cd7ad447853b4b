// SPDX-License-Identifier: MIT OR Apache-2.0
#pragma once

#include <string>
#include <utility>

#include "model/consequences.hpp"
#include "varve/store.hpp"

namespace varve::model {

// A report has one "warning", which joins them all.
inline void add_warning(WriteReport& report, std::string warning) {
  if (const Json* const earlier = report.detail.find("warning")) {
    warning = *earlier->as_text() + "; " + warning;
  }
  remove_member(report.detail, "warning");
  report.detail.set("warning", std::move(warning));
}

}  // namespace varve::model
