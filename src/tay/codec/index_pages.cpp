// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/codec/index_pages.hpp"

#include <algorithm>
#include <functional>

#include "tay/payload/map_fields.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_max_page_bytes = 16'777'216;
constexpr std::size_t k_max_page_entries = 64;
constexpr std::uint64_t k_max_tree_height = 64;
constexpr std::size_t k_format2_trees = 5;
constexpr EventBudget k_index_budget{128, k_max_page_bytes, k_max_page_bytes};

bool key_less(ByteSpan a, ByteSpan b) { return std::ranges::lexicographical_compare(a, b); }

// Collects the outcome over all maps of one page or descriptor.
class IndexDecoder {
 public:
  IndexCheck outcome() const {
    return newer_ ? IndexCheck::newer : good_ ? IndexCheck::valid : IndexCheck::invalid;
  }
  void require(bool condition) { good_ = good_ && condition; }
  void close(const MapFields& in) {
    require(in.good());
    newer_ = newer_ || (in.good() && in.has_unread());
  }
  void version(MapFields& in) { newer_ = in.integer("version", 1) > 1 || newer_; }

  PageReference reference(ByteSpan value) {
    MapFields in(value);
    PageReference out;
    out.bytes = in.integer("bytes", 1, k_max_page_bytes);
    out.count = in.integer("count", 1);
    in.opaque("digest", out.digest);
    const ByteSpan first = in.opaque("first");
    const ByteSpan last = in.opaque("last");
    in.require(!key_less(last, first));
    out.first.assign(first.begin(), first.end());
    out.last.assign(last.begin(), last.end());
    out.height = in.integer("height", 0, k_max_tree_height);
    out.offset = in.integer("offset", k_index_header_bytes, k_time_max);
    if (in.has("epoch")) {
      in.opaque("epoch", out.epoch.emplace());
    }
    if (in.has("objects")) {
      auto& objects = out.objects.emplace();
      for (const ByteSpan item : in.list("objects")) {
        objects.push_back(object(in, item));
      }
      in.require(std::ranges::adjacent_find(objects, std::greater_equal<>()) == objects.end());
    }
    if (in.has("live_bytes")) {
      auto& live = out.live_bytes.emplace();
      for (const ByteSpan item : in.list("live_bytes")) {
        const auto [key, sum] = pair(in, item);
        live[object(in, key)] = in.integer_of(sum);
      }
    }
    close(in);
    return out;
  }

  // A tree's field in the descriptor: opaque bytes that hold an encoded map.
  std::optional<PageReference> root(ByteSpan encoded) {
    if (const auto fault = check_value(encoded, k_index_budget)) {
      good_ = false;
      newer_ = newer_ || fault->is_unknown_tag();
      return std::nullopt;
    }
    MapFields in(encoded);
    version(in);
    std::optional<PageReference> out;
    if (!in.is_nil("root")) {
      out = reference(in.value("root"));
      in.require(out->epoch && out->objects);
    }
    close(in);
    return out;
  }

  IndexPage::Entry entry(MapFields& page, ByteSpan item) {
    const auto [key, value] = pair(page, item);
    IndexPage::Entry out{page.opaque_of(key), std::nullopt};
    MapFields in(value);
    if (!in.has("segment")) {
      return out;
    }
    RecordPointer& pointer = out.pointer.emplace();
    in.opaque("epoch", pointer.epoch);
    pointer.segment = in.integer("segment", 1);
    pointer.segment_bytes = in.integer("segment_bytes", 0, k_max_sealed_bytes);
    in.opaque("segment_digest", pointer.segment_digest);
    pointer.offset = in.integer("offset", k_header_bytes, k_max_sealed_bytes);
    pointer.bytes =
        in.integer("bytes", k_record_frame_bytes, k_record_frame_bytes + k_max_payload_bytes);
    pointer.sequence = in.integer("sequence", 1);
    in.opaque("digest", pointer.digest);
    if (in.has("summary")) {
      in.value("summary");  // derived from the record
    }
    in.require(pointer.offset + pointer.bytes + k_footer_bytes <= pointer.segment_bytes);
    close(in);
    return out;
  }

 private:
  static std::array<ByteSpan, 2> pair(MapFields& in, ByteSpan item) {
    const std::vector<ByteSpan> parts = in.items_of(item);
    in.require(parts.size() == 2);
    return parts.size() == 2 ? std::array{parts[0], parts[1]} : std::array<ByteSpan, 2>{};
  }
  static ObjectKey object(MapFields& in, ByteSpan item) {
    ObjectKey out{};
    const ByteSpan bytes = in.opaque_of(item);
    in.require(bytes.size() == out.size());
    std::ranges::copy(bytes.first(std::min(bytes.size(), out.size())), out.begin());
    return out;
  }

  bool good_ = true;
  bool newer_ = false;
};

bool leaf_fits(const std::vector<IndexPage::Entry>& entries, const PageReference& reference) {
  const auto unordered =
      std::ranges::adjacent_find(entries, std::not_fn(key_less), &IndexPage::Entry::key);
  return unordered == entries.end() && entries.size() == reference.count &&
         std::ranges::equal(entries.front().key, reference.first) &&
         std::ranges::equal(entries.back().key, reference.last);
}

bool branch_fits(const std::vector<PageReference>& children, const PageReference& reference) {
  std::uint64_t left = reference.count;
  for (std::size_t i = 0; i < children.size(); ++i) {
    const PageReference& child = children[i];
    const bool same_file = !child.epoch || child.epoch == reference.epoch;
    if (child.height + 1 != reference.height || child.count > left ||
        (i != 0 && !key_less(children[i - 1].last, child.first)) ||
        (same_file && child.offset + child.bytes > reference.offset)) {
      return false;
    }
    left -= child.count;
  }
  return left == 0 && children.front().first == reference.first &&
         children.back().last == reference.last;
}

}  // namespace

ObjectKey index_object(const Id& epoch) {
  ObjectKey out{};
  std::ranges::copy(epoch, out.begin());
  return out;
}

ObjectKey segment_object(const Id& epoch, std::uint64_t segment, std::uint64_t segment_bytes) {
  ObjectKey out = index_object(epoch);
  out[k_id_bytes] = std::byte{1};
  base::store_be(out.data() + k_id_bytes + 1, segment);
  base::store_be(out.data() + k_id_bytes + 9, segment_bytes);
  return out;
}

IndexCheck decode_index_descriptor(ByteSpan value, IndexDescriptor& out) {
  out = IndexDescriptor();
  if (const auto fault = check_value(value, k_index_budget)) {
    return fault->is_unknown_tag() ? IndexCheck::newer : IndexCheck::invalid;
  }
  IndexDecoder decoder;
  MapFields in(value);
  if (!in.has("format")) {
    out.bytes = in.integer("bytes");
    in.value("root");
    if (in.has("auxiliary")) {
      in.value("auxiliary");
    }
    decoder.close(in);
    return decoder.outcome();
  }
  out.bytes = in.integer("bytes", k_index_header_bytes);
  const std::uint64_t format = in.integer("format", 1);
  if (format != 2 && format != 3) {
    return in.good() ? IndexCheck::newer : IndexCheck::invalid;
  }
  out.format = static_cast<std::uint8_t>(format);
  for (std::size_t i = 0; i < (format == 2 ? k_format2_trees : out.roots.size()); ++i) {
    out.roots[i] = decoder.root(in.opaque(k_index_tree_names[i]));
  }
  decoder.close(in);
  return decoder.outcome();
}

IndexCheck decode_index_page(ByteSpan bytes, const PageReference& reference, IndexPage& out) {
  out = IndexPage();
  if (const auto fault = check_value(bytes, k_index_budget)) {
    return fault->is_unknown_tag() ? IndexCheck::newer : IndexCheck::invalid;
  }
  IndexDecoder decoder;
  MapFields in(bytes);
  decoder.version(in);
  const bool leaf = reference.height == 0;
  const std::vector<ByteSpan> items = in.list(leaf ? "leaf" : "children");
  if (items.empty() || items.size() > k_max_page_entries) {
    decoder.require(false);
    return decoder.outcome();
  }
  for (const ByteSpan item : items) {
    if (leaf) {
      out.entries.push_back(decoder.entry(in, item));
    } else {
      out.children.push_back(decoder.reference(item));
    }
  }
  decoder.close(in);
  decoder.require(leaf ? leaf_fits(out.entries, reference) : branch_fits(out.children, reference));
  return decoder.outcome();
}

std::optional<std::uint8_t> decode_index_header(ByteSpan bytes) {
  if (bytes.size() != k_index_header_bytes ||
      base::as_text(bytes.first(k_magic_bytes)) != k_store_magic ||
      std::ranges::any_of(bytes.subspan(k_version_at + 1),
                          [](std::byte one) { return one != std::byte{0}; })) {
    return std::nullopt;
  }
  const std::uint8_t format = base::u8(bytes[k_version_at]);
  return format == 2 || format == 3 ? std::optional(format) : std::nullopt;
}

}  // namespace varve::tay
