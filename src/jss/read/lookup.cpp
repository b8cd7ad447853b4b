// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/read/lookup.hpp"

#include <algorithm>
#include <utility>

#include "base/checksum.hpp"
#include "engine/row_batcher.hpp"
#include "io/ability.hpp"
#include "jss/index/references.hpp"
#include "jss/read/active_bounds.hpp"
#include "jss/read/archive_memory.hpp"
#include "model/index_hints.hpp"
#include "model/uri_option.hpp"

namespace varve::jss {

namespace {

// Reading this much takes longer than a lookup in a week's index.
constexpr std::uint64_t k_slow_lookup_bytes = std::uint64_t{64} << 20;
// So many accounts occur in a large share of the blocks. A server then reads the other blocks too,
// once, so that its next lookup reads no bloom filter and no block in vain.
constexpr std::size_t k_many_accounts = 16;

Finding missing_index_warning(const Archive& archive, bool of_references) {
  Finding slow;
  slow.severity = Severity::warning;
  slow.code = model::k_no_index_code;
  slow.message = std::string("this lookup is slow because segments have no index") +
                 (of_references ? " of references" : "") + "; run `varve index " + archive.path() +
                 "`";
  return slow;
}

}  // namespace

std::optional<Finding> missing_references_warning(const Archive& archive) {
  std::uint64_t sealed_bytes = 0;
  for (const Member& member : archive.members()) {
    sealed_bytes += member.head.state == SegmentState::sealed ? member.identity.size_bytes : 0;
  }
  if (sealed_bytes < k_slow_lookup_bytes || !archive.is_directory() ||
      io::ability<UnpinnableFiles>(archive.files()) != nullptr) {
    return std::nullopt;
  }
  return missing_index_warning(archive, true);
}

std::unique_ptr<Lookup> Lookup::of(Archive& archive, const ScanRequest& request,
                                   const RowQuery& query) {
  if (io::ability<UnpinnableFiles>(archive.files()) != nullptr) {
    return nullptr;
  }
  std::unique_ptr<Lookup> lookup(new Lookup(archive, query));
  for (const std::string& uri : model::wanted_uris(request)) {
    lookup->add_record(uri, true);
  }
  if (lookup->keys_.empty()) {
    for (const std::string& root : model::wanted_uris(request, model::k_threads_option)) {
      lookup->add_record(root, false);
      lookup->keys_.push_back(IndexKey::root(root));
      lookup->ignores_accounts_ = true;
    }
  }
  if (lookup->keys_.empty()) {
    lookup->add_filtered_accounts(request.predicate);
  }
  if (lookup->keys_.empty()) {  // last, because an older index serves only the others
    lookup->keys_ = WantedReferences(request).keys();
    lookup->needs_commits_ = lookup->needs_references_ = lookup->ignores_accounts_ = true;
  }
  if (lookup->keys_.empty()) {
    return nullptr;
  }
  for (const IndexKey key : lookup->keys_) {
    lookup->hashes_.push_back(static_cast<std::uint32_t>(key.hash));
  }
  std::ranges::sort(lookup->hashes_);
  std::ranges::sort(lookup->creates_, {},
                    [](const PunctualCreate& create) { return create.range.first_us; });
  if (archive.memory() != nullptr && query.filter.did_keys().size() >= k_many_accounts) {
    Predicate broader = request.predicate;
    std::erase_if(broader.terms, [](const FilterTerm& term) { return term.name == "did"; });
    lookup->all_accounts_ = RowQuery::compile(broader).value_or(query);
  }
  lookup->indexes_ = open_index_folder(archive);
  lookup->needs_whole_footers_ = !request.options.contains(model::k_stops_early_option);
  return lookup;
}

void Lookup::add_record(std::string_view uri, bool with_account) {
  constexpr std::string_view k_scheme = "at://";
  needs_commits_ = true;
  keys_.push_back(IndexKey::path(uri));
  const std::string_view path = uri.substr(std::min(uri.size(), k_scheme.size()));
  const std::size_t last_slash = path.rfind('/');
  // A URI with more than three parts can be split in several ways.
  for (std::size_t end = path.find('/'); with_account && end < last_slash;
       end = path.find('/', end + 1)) {
    keys_.push_back(IndexKey::account(path.substr(0, end)));
  }
  if (const auto range = punctual_range(path.substr(last_slash + 1))) {
    creates_.push_back({*range, BloomKey::of(path.substr(0, path.find('/')))});
  }
}

void Lookup::add_filtered_accounts(const Predicate& predicate) {
  const KindMask kinds = query_.filter.kinds();
  const std::vector<std::string> collections = model::filter_values(predicate, "collection");
  needs_commits_ = (kinds & k_commit_kinds) != 0;
  const auto posts = std::ranges::count(collections, k_indexed_posts);
  const auto profiles = std::ranges::count(collections, k_indexed_profiles);
  if (needs_commits_ && (collections.empty() || posts + profiles != std::ssize(collections))) {
    return;
  }
  needs_profiles_ = needs_commits_ && profiles != 0;
  for (const std::string& did : model::filter_values(predicate, "did")) {
    if (needs_commits_ && posts != 0) {
      keys_.push_back(IndexKey::author(did));
    }
    if (needs_profiles_) {
      keys_.push_back(IndexKey::profile(did));
    }
    if ((kinds & ~k_commit_kinds) != 0) {
      keys_.push_back(IndexKey::account(did));
    }
  }
}

std::span<const Lookup::PunctualCreate> Lookup::creates_within(const auto& bounds) const {
  const auto first = std::ranges::partition_point(creates_, [&](const PunctualCreate& create) {
    return create.range.last_us < bounds.min_witnessed_at;
  });
  return {first, std::partition_point(first, creates_.end(), [&](const PunctualCreate& create) {
            return create.range.first_us <= bounds.max_witnessed_at;
          })};
}

std::optional<Nomination> Lookup::nominate(std::size_t member) const {
  if (indexes_ == nullptr) {
    return std::nullopt;
  }
  auto index = SideIndex::open(*indexes_, archive_, member);
  if (!index || (needs_profiles_ && !index->lists_profiles()) ||
      (needs_references_ && !index->has_annex())) {
    return std::nullopt;
  }
  auto listed = index->blocks(keys_);
  if (!listed) {
    return std::nullopt;
  }
  return Nomination{*std::move(index), *std::move(listed)};
}

bool Lookup::excludes(const Member& member, const std::optional<Nomination>& nominated) const {
  if (nominated) {
    return nominated->blocks.empty() && creates_within(member.head.header).empty();
  }
  const LearnedKeys* const learned = learned_keys(member);
  std::uint64_t rows = 0;
  for (const auto& block : learned != nullptr ? learned->of(member) : KnownBlocks()) {
    if (block && !lacks_keys(*block)) {
      return false;
    }
    rows += block ? block->rows : 0;
  }
  return rows != 0 && rows == member.head.header.event_count;
}

std::optional<MemberPlan> Lookup::plan_by_checksums(std::size_t member, const Nomination& nominated,
                                                    const WalkOptions& options) const {
  if (needs_whole_footers_) {
    return std::nullopt;
  }
  const Member& known = archive_.members()[member];
  if (known.hash_holds || (archive_.memory() != nullptr && archive_.memory()->footer(known))) {
    return std::nullopt;  // the footer is verified already
  }
  auto opened = archive_.open_file(member);
  if (!opened || !nominated.index.describes((*opened)->head)) {
    return std::nullopt;
  }
  MemberPlan plan;
  plan.segment = *std::move(opened);
  OpenSegment& segment = *plan.segment;
  segment.findings = segment.head.oddities;
  const FooterOptions unverified{
      .check_hash = false, .few_blocks = true, .max_memory_bytes = options.max_memory_bytes};
  auto footer = load_footer(*segment.file, segment.head, unverified, segment.findings);
  if (!footer) {
    return std::nullopt;
  }
  segment.footer = *std::move(footer);
  if (!segment.trusted()) {
    return std::nullopt;
  }
  const auto checksums = nominated.index.block_checksums(segment);
  if (!checksums) {
    return std::nullopt;
  }
  auto walk = walk_segment(*segment.file, segment.head, segment.footer.get(), options);
  auto frames = blocks(segment, nominated.blocks, *checksums);
  if (!walk || !frames) {
    return std::nullopt;
  }
  plan.walk = *std::move(walk);
  plan.frames = *std::move(frames);
  plan.by_side_index = true;
  return plan;
}

Result<std::vector<std::uint32_t>> Lookup::blocks(const OpenSegment& segment,
                                                  const std::vector<std::uint32_t>& nominated,
                                                  std::span<const BlockChecksums> checksums) const {
  std::vector<std::uint32_t> out;
  base::Bytes blob(segment.footer->bloom_size_bytes);
  for (std::uint32_t block = 0; block < segment.footer->index->size(); ++block) {
    if (skip_by_entry(segment.entry(block), query_) != SkipReason::none) {
      continue;
    }
    bool wanted = std::ranges::binary_search(nominated, block);
    // A popular subject has rows in most blocks, whereas the filter's accounts may have few.
    const bool checks_accounts = wanted && ignores_accounts_ && query_.filter.has_dids();
    if (const auto creates = creates_within(segment.entry(block));
        checks_accounts || (!wanted && !creates.empty())) {
      VARVE_TRY(segment.file->read(
          blob, block_bloom_offset(segment.head.header, *segment.footer, block)));
      if (!checksums.empty() && base::crc32c(blob) != checksums[block].bloom_crc) {
        return fail(ErrorCode::damaged, k_checksum_mismatch,
                    "checksum mismatch in a block's bloom filter", segment.file->path());
      }
      const auto bloom = BloomView::parse(blob);
      const auto has_create = [&](const PunctualCreate& create) {
        return bloom->may_contain(create.account);
      };
      wanted = checks_accounts ? bloom_admits(blob, query_.filter)
                               : !bloom || std::ranges::any_of(creates, has_create);
    }
    if (wanted) {
      out.push_back(block);
    }
  }
  return out;
}

bool Lookup::lacks_keys(const BlockKeys& block) const {
  if (needs_references_) {
    return false;  // they are not learned, since they would take four times the memory
  }
  const bool fewer = block.hashes.size() < hashes_.size();
  return (block.has_commits || !needs_commits_) && creates_within(block).empty() &&
         std::ranges::none_of(fewer ? block.hashes : hashes_, [&](std::uint32_t hash) {
           return std::ranges::binary_search(fewer ? hashes_ : block.hashes, hash);
         });
}

// A snapshot learns only about the active segment, which no index can cover.
LearnedKeys* Lookup::learned_keys(const Member& member) const {
  if (archive_.memory() != nullptr) {
    return &archive_.memory()->keys;
  }
  const auto held = std::dynamic_pointer_cast<const ActiveBounds>(archive_.pins());
  return held && member.head.state == SegmentState::active ? &held->keys : nullptr;
}

void Lookup::make_do_without_index(std::size_t member, SegmentBlocks& blocks) {
  if (unindexed_bytes_ >= k_slow_lookup_bytes && archive_.is_directory() &&
      !std::exchange(warned_, true)) {
    blocks.before.push_back(missing_index_warning(archive_, needs_references_));
  }
  MemberPlan& plan = blocks.plan;
  if (!plan.segment || plan.by_side_index) {
    return;
  }
  const Member& seen = archive_.members()[member];
  const bool is_active = plan.segment->head.state == SegmentState::active;
  LearnedKeys* const learned = learned_keys(seen);
  // Damage between two frames is reported with the frame after it.
  if (learned != nullptr && (plan.segment->trusted() || (is_active && plan.walk.gaps.empty()))) {
    learned->prepare(seen, archive_.members().front());
    KnownBlocks known = learned->of(seen);
    known.resize(plan.walk.frames.size());
    std::vector<std::uint32_t> frames;
    for (const std::uint32_t at : plan.frames) {
      const FrameRef& frame = plan.walk.frames[at];
      if (known[at] && is_active &&
          (frame.prefix_differs() ||
           read_frame_stamp(*plan.segment->file, frame) != known[at]->stamp)) {
        known[at].reset();
      }
      if (!known[at] || !lacks_keys(*known[at])) {
        frames.push_back(at);
      }
    }
    plan.frames = std::move(frames);
    blocks.fetch = [learned, seen, known = std::move(known), with_commits = needs_commits_,
                    fetch = std::move(blocks.fetch), segment = plan.segment,
                    walk = plan.walk.frames](BlockReader& reader, std::uint32_t at, Block& block) {
      auto fault = fetch ? fetch(reader, at, block) : reader.read(*segment, walk[at], at, block);
      // A block that `fetch` skips has no rows.
      if (fault && !*fault && block.columns.rows != 0 &&
          (!known[at] || (with_commits && !known[at]->has_commits))) {
        learned->learn(seen, at, block.columns, frame_stamp(walk[at], reader.frame()),
                       with_commits);
      }
      return fault;
    };
  }
  if (plan.segment->trusted()) {
    unindexed_bytes_ += plan.segment->footer->bytes_checked;
    for (const std::uint32_t at : plan.frames) {
      unindexed_bytes_ += plan.walk.frames[at].frame_bytes;
    }
  }
}

}  // namespace varve::jss
