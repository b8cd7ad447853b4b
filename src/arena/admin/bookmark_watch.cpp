// SPDX-License-Identifier: MIT OR Apache-2.0
#include "arena/admin/bookmark_watch.hpp"

#include <string>

#include "model/effect.hpp"

namespace varve::arena {

BookmarkRole bookmark_in(const PayloadView& view, std::span<const Mutation> mutations) {
  if (sets_bookmark(mutations)) {
    return mutations.size() == 1 ? BookmarkRole::alone : BookmarkRole::ends_batch;
  }
  const bool is_undecoded = view.what == PayloadClass::refused && !view.decoded;
  return view.what == PayloadClass::encrypted || is_undecoded ? BookmarkRole::unreadable
                                                              : BookmarkRole::none;
}

void BookmarkWatch::keep_frame(BookmarkRole bookmark, const SalvageReport& report) {
  if (bookmark != BookmarkRole::none) {
    last_ = bookmark;
    follows_loss_ = report.missing_bytes() != 0 || report.lost.records != 0 ||
                    report.unknown_records != 0 || report.absent_unknown;
  }
}

void BookmarkWatch::state_consequence(const StoreMap& map, SalvageReport& report) const {
  if (map.is_bare() || last_ == BookmarkRole::none ||
      !model::has_effect(report.consequences, "records_lost")) {
    return;
  }
  const bool may_precede_documents = !map.live_sub.empty() && last_ != BookmarkRole::ends_batch;
  if (!follows_loss_ && !may_precede_documents) {
    return;
  }
  const std::string subject =
      last_ == BookmarkRole::unreadable ? "if the store has a bookmark, it" : "the bookmark";
  model::add_consequence(
      report, model::consequence_of("bookmark_ahead", model::Bound::at_most, 1,
                                    subject + " may now be ahead of the documents, so a program "
                                              "that resumes from it would skip what was lost"));
}

}  // namespace varve::arena
