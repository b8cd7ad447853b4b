// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/payload/map_fields.hpp"
#include "engine/line_fields.hpp"

namespace varve::tay {

namespace {

// Removes the first value from `rest` and returns it.
ByteSpan split_value(ByteSpan& rest) {
  std::size_t size = 0;
  for (std::uint64_t pending = 1; pending != 0; --pending) {
    const std::uint8_t tag = base::u8(rest[size]);
    if (tag < k_tag_text) {
      size += tag < k_tag_negative ? 1U : 9U;
      continue;
    }
    const std::size_t count = base::u32be(rest.data() + size + 1);
    size += k_counted_head_bytes + (tag < k_tag_list ? count : 0);
    pending += tag == k_tag_map ? 2 * count : tag == k_tag_list ? count : 0;
  }
  const ByteSpan first = rest.first(size);
  rest = rest.subspan(size);
  return first;
}

}  // namespace

MapFields::MapFields(ByteSpan map, std::string* why) : why_(why) {
  if (!expect_tag(map, k_tag_map)) {
    return;
  }
  const std::uint32_t pairs = base::u32be(map.data() + 1);
  members_.reserve(pairs);
  ByteSpan rest = map.subspan(k_counted_head_bytes);
  for (std::uint32_t i = 0; i < pairs; ++i) {
    const std::string_view key = text_of(split_value(rest));
    members_.push_back({key, split_value(rest), false});
  }
}

bool MapFields::expect_tag(ByteSpan item, std::uint8_t tag) {
  const bool matches = !item.empty() && base::u8(item[0]) == tag;
  require(matches);
  return matches;
}

void MapFields::encode_unread(Bytes& out) const {
  ValueWriter writer(out);
  writer.map(static_cast<std::uint32_t>(std::ranges::count(members_, false, &Member::read)));
  for (const Member& member : members_) {
    if (!member.read) {
      writer.text(member.key);
      writer.encoded(member.value);
    }
  }
}

bool MapFields::has(std::string_view key) const {
  return std::ranges::find(members_, key, &Member::key) != members_.end();
}

bool MapFields::complete() const {
  const auto unread = std::ranges::find(members_, false, &Member::read);
  const auto missing =
      std::ranges::find_if(asked_, [&](const std::string& key) { return !has(key); });
  if (why_ != nullptr && why_->empty() && (unread != members_.end() || missing != asked_.end())) {
    *why_ = (unread != members_.end() ? "unknown key " + model::quoted_key(unread->key)
                                      : model::quoted_key(*missing) + " is missing") +
            model::accepted("keys", asked_);
  }
  return good_ && unread == members_.end();
}

ByteSpan MapFields::value(std::string_view key) {
  if (why_ != nullptr && std::ranges::count(asked_, key) == 0) {
    asked_.emplace_back(key);
  }
  const auto found = std::ranges::find(members_, key, &Member::key);
  if (found == members_.end()) {
    good_ = false;
    return {};
  }
  found->read = true;
  return found->value;
}

bool MapFields::is_nil(std::string_view key) {
  const ByteSpan item = value(key);
  return item.empty() || base::u8(item[0]) == k_tag_nil;
}

bool MapFields::boolean(std::string_view key) {
  const ByteSpan item = value(key);
  const std::uint8_t tag = item.empty() ? k_tag_nil : base::u8(item[0]);
  require(tag == k_tag_false || tag == k_tag_true);
  return tag == k_tag_true;
}

void MapFields::opaque(std::string_view key, std::span<std::byte> out) {
  const ByteSpan bytes = opaque(key);
  require(bytes.size() == out.size());
  if (bytes.size() == out.size()) {
    std::ranges::copy(bytes, out.begin());
  }
}

ByteSpan MapFields::map(std::string_view key) {
  const ByteSpan item = value(key);
  return expect_tag(item, k_tag_map) ? item : ByteSpan();
}

std::uint64_t MapFields::integer_of(ByteSpan item, std::uint64_t minimum, std::uint64_t maximum) {
  if (!expect_tag(item, k_tag_unsigned)) {
    return 0;
  }
  const std::uint64_t number = base::u64be(item.data() + 1);
  const bool in_range = number >= minimum && number <= maximum;
  require(in_range);
  return in_range ? number : 0;
}

std::string_view MapFields::text_of(ByteSpan item) {
  return expect_tag(item, k_tag_text) ? base::as_text(item.subspan(k_counted_head_bytes))
                                      : std::string_view();
}

ByteSpan MapFields::opaque_of(ByteSpan item) {
  return expect_tag(item, k_tag_opaque) ? item.subspan(k_counted_head_bytes) : ByteSpan();
}

std::vector<ByteSpan> MapFields::items_of(ByteSpan item) {
  std::vector<ByteSpan> items;
  if (expect_tag(item, k_tag_list)) {
    for (ByteSpan rest = item.subspan(k_counted_head_bytes); !rest.empty();) {
      items.push_back(split_value(rest));
    }
  }
  return items;
}

}  // namespace varve::tay
