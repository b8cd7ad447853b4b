// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/read/owners.hpp"

#include <algorithm>
#include <set>

namespace varve::kladde {

namespace {
constexpr std::size_t k_shown_owners = 4;
}  // namespace

const char* to_text(PageRole use) {
  switch (use) {
    case PageRole::slot:
      return "slot page";
    case PageRole::table:
      return "table page";
    case PageRole::data:
      return "data page";
    case PageRole::journal:
      return "journal page";
    case PageRole::journal_next:
      return "first page of an empty journal";
    case PageRole::free:
      break;
  }
  return "reusable page";
}

PageOwners::PageOwners(const World& world, const Journal& journal)
    : tables_(world.tree.page_set), pointer_(world.header.journal_pointer) {
  for (const auto& [id, allocation] : world.allocations) {
    allocation.fragments.for_each([&](const Fragment& fragment) {
      if (fragment.kind == FragmentKind::ref) {
        data_[static_cast<PageNumber>(fragment.address / k_page_bytes)].push_back(
            {id, fragment.start, static_cast<std::uint32_t>(fragment.address % k_page_bytes),
             fragment.size});
      }
    });
  }
  for (auto& [page, owners] : data_) {
    std::ranges::sort(owners, {}, &DataOwner::offset);
  }
  if (journal.transactions > 0) {
    for (const PageNumber page : journal.pages) {
      journal_.insert(page);
    }
  }
}

PageRole PageOwners::use(std::uint64_t page) const {
  if (page < k_slot_count) {
    return PageRole::slot;
  }
  if (tables_.contains(page)) {
    return PageRole::table;
  }
  if (data_.contains(static_cast<PageNumber>(page))) {
    return PageRole::data;
  }
  if (journal_.contains(page)) {
    return PageRole::journal;
  }
  return page == pointer_ ? PageRole::journal_next : PageRole::free;
}

std::uint64_t PageOwners::next_used(std::uint64_t page) const {
  if (use(page) != PageRole::free) {
    return page;
  }
  std::uint64_t next = pointer_ > page ? pointer_ : k_max_pages;
  const auto lower_to_first_of = [&](const auto& by_page) {
    if (const auto found = by_page.upper_bound(static_cast<PageNumber>(page));
        found != by_page.end()) {
      next = std::min<std::uint64_t>(next, found->first);
    }
  };
  lower_to_first_of(tables_.runs());
  lower_to_first_of(journal_.runs());
  lower_to_first_of(data_);
  return next;
}

const std::vector<DataOwner>& PageOwners::data(PageNumber page) const {
  static const std::vector<DataOwner> none;
  const auto found = data_.find(page);
  return found == data_.end() ? none : found->second;
}

std::string PageOwners::words(std::uint64_t page) const {
  switch (use(page)) {
    case PageRole::slot:
      return "header";
    case PageRole::table:
      return "address table";
    case PageRole::journal:
    case PageRole::journal_next:
      return "journal";
    case PageRole::free:
      return "nobody";
    case PageRole::data:
      break;
  }
  std::set<Id> ids;
  for (const DataOwner& owner : data(static_cast<PageNumber>(page))) {
    ids.insert(owner.id);
  }
  std::string out = ids.size() == 1 ? "allocation " : "allocations ";
  std::size_t shown = 0;
  for (const Id id : ids) {
    if (shown == k_shown_owners) {
      return out + " and " + std::to_string(ids.size() - k_shown_owners) + " more";
    }
    out += (shown++ == 0 ? "" : ", ") + std::to_string(id);
  }
  return out;
}

}  // namespace varve::kladde
