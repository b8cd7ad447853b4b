// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/write/crumbs.hpp"

#include <algorithm>
#include <span>

#include "kladde/write/store_core.hpp"

namespace varve::kladde {

namespace {

// Fragments smaller than that are crumbs; so many within a page's worth are written as one.
constexpr std::uint32_t k_crumb_bytes = 512;
constexpr std::uint32_t k_many_crumbs = 16;
constexpr std::uint32_t k_few_crumbs = 4;
constexpr std::uint32_t k_crumb_window = 3500;
// So many small writes to a page's worth of bytes cost more as statements than copying the page.
constexpr std::size_t k_dense_writes = 12;
// A sweep rewrites one page for so many small writes, so a page collects about as many between
// two sweeps.
constexpr std::size_t k_writes_per_swept_page = 20;
constexpr std::size_t k_min_swept_pages = 32;
constexpr std::size_t k_max_swept_pages = 1024;
// The stretches that a sweep compares begin at least this fraction of their length apart.
constexpr std::uint64_t k_sweep_steps = 16;

// The adjacent fragments from the one with byte `at` on, as many as fit a page.
CrumbRun page_from(Id id, const FragmentList& fragments, std::uint64_t at) {
  CrumbRun run{.id = id};
  fragments.for_range(at, at + k_page_bytes, [&](const Fragment& fragment) {
    const bool follows = run.count == 0 ? fragment.start <= at : fragment.start == run.to;
    if (follows && fragment.has_bytes() && run.bytes() + fragment.size <= k_page_bytes) {
      run.add(fragment);
    }
  });
  return run;
}

// The first run of many crumbs that reaches near `at` and begins at `from` or behind it; an empty
// one if there is none.
CrumbRun run_around(Id id, const FragmentList& fragments, std::uint64_t at, std::uint64_t from) {
  const std::uint64_t begin = std::max(from, at - std::min<std::uint64_t>(at, k_crumb_window / 2));
  CrumbRun run{.id = id};
  bool ended = false;
  fragments.for_range(begin, begin + k_crumb_window, [&](const Fragment& fragment) {
    if (fragment.start < begin || ended) {
      return;
    }
    if (run.takes(fragment)) {
      run.add(fragment);
    } else if (run.count >= k_many_crumbs) {
      ended = true;
    } else {
      run = {.id = id};
    }
  });
  return run.count >= k_many_crumbs ? run : CrumbRun{};
}

// Adds the runs of the most fragmented stretch that begins at one of the ascending `writes`, if
// that has many fragments per page. Returns their bytes.
//
// A flush stores scattered writes in the order of their offsets, so the crumbs of one long stretch
// share few table pages. Each of these is read once and then is free, as are the data pages. Short
// runs all over the allocation would read a page for nearly every crumb, and free none.
std::uint64_t sweep_crumbs(Id id, const FragmentList& fragments,
                           std::span<const std::uint32_t> writes, std::vector<CrumbRun>& out) {
  const std::size_t pages = std::min(writes.size() / k_writes_per_swept_page, k_max_swept_pages);
  if (pages < k_min_swept_pages) {
    return 0;
  }
  const std::uint64_t length = pages * k_page_bytes;
  std::uint64_t from = 0;
  std::size_t most = 0;
  for (auto write = writes.begin(); write != writes.end();
       write = std::lower_bound(write, writes.end(), *write + length / k_sweep_steps)) {
    if (const std::size_t count = fragments.count_ending_in(*write, *write + length);
        count > most) {
      from = *write;
      most = count;
    }
  }
  if (most < pages * k_many_crumbs) {
    return 0;
  }
  std::uint64_t bytes = 0;
  for (std::uint64_t at = from; at < from + length;) {
    const CrumbRun run = page_from(id, fragments, at);
    if (run.count >= k_few_crumbs) {
      bytes += run.bytes();
      out.push_back(run);
    }
    at = run.count > 0 ? run.to : at + k_page_bytes;
  }
  return bytes;
}

std::uint64_t find_all(Id id, const FragmentList& fragments, std::vector<CrumbRun>& out) {
  std::uint64_t bytes = 0;
  CrumbRun run{.id = id};
  const auto finish = [&] {
    if (run.count >= k_few_crumbs) {
      bytes += run.bytes();
      out.push_back(run);
    }
    run = {.id = id};
  };
  fragments.for_each([&](const Fragment& fragment) {
    if (!run.takes(fragment)) {
      finish();
    }
    if (run.takes(fragment)) {
      run.add(fragment);
    }
  });
  finish();
  return bytes;
}

}  // namespace

bool CrumbRun::takes(const Fragment& fragment) const {
  return fragment.has_bytes() && fragment.size <= k_crumb_bytes &&
         (count == 0 || (fragment.start == to && bytes() + fragment.size <= k_crumb_window));
}

void CrumbRun::add(const Fragment& fragment) {
  from = count == 0 ? fragment.start : from;
  to = fragment.end();
  ++count;
}

std::vector<CrumbRun> crumbs_beside_news(const StoreCore& store, std::uint64_t budget) {
  std::vector<CrumbRun> out;
  std::vector<std::uint32_t> writes;  // where the small ones begin
  const State& state = store.state;
  for (const auto& [id, touched] : state.touched()) {
    if (state.pool().only(touched.rope) != nullptr) {
      continue;  // replaced whole, or not written to
    }
    const FragmentList fragments = store.committed.at(id).fragments;
    if (fragments.empty()) {
      continue;
    }
    writes.clear();
    state.pool().for_range(
        touched.rope, 0, state.pool().length(touched.rope),
        [&](std::uint32_t at, const Piece& piece) {
          if (piece.kind == PieceKind::literal && piece.length <= k_crumb_bytes) {
            writes.push_back(at);
          }
        });
    budget -= std::min(budget, sweep_crumbs(id, fragments, writes, out));
    std::uint64_t done = 0;
    for (std::size_t i = 0; i < writes.size(); ++i) {
      const std::uint64_t last =
          i + k_dense_writes <= writes.size() ? writes[i + k_dense_writes - 1] : UINT64_MAX;
      if (writes[i] < done) {
        continue;
      }
      CrumbRun run;
      if (last - writes[i] < k_page_bytes) {
        run = page_from(id, fragments, writes[i]);
      }
      if (run.count == 0 && fragments.count() >= k_many_crumbs && budget >= k_crumb_window) {
        run = run_around(id, fragments, writes[i], done);
        budget -= run.bytes();
      }
      if (run.count > 0) {
        done = run.to;
        out.push_back(run);
      }
    }
  }
  return out;
}

std::vector<CrumbRun> next_crumbs(StoreCore& store, std::uint64_t budget) {
  std::vector<CrumbRun> out;
  const Allocations& committed = store.committed;
  auto allocation = store.next_crumbs > k_max_u32
                        ? committed.end()
                        : committed.lower_bound(static_cast<Id>(store.next_crumbs));
  for (std::uint64_t bytes = 0; allocation != committed.end() && bytes < budget; ++allocation) {
    bytes += find_all(allocation->first, allocation->second.fragments, out);
  }
  store.next_crumbs = allocation != committed.end() ? allocation->first : k_max_u32 + 1;
  return out;
}

}  // namespace varve::kladde
