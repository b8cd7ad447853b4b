// SPDX-License-Identifier: MIT OR Apache-2.0
#include "kladde/payload/value_outline.hpp"

#include <utility>

#include "base/whole_number.hpp"
#include "model/outline_option.hpp"

namespace varve::kladde {

namespace {

constexpr std::uint64_t k_outline_page_entries = 100;
constexpr std::uint64_t k_max_opened_entries = 12;
constexpr unsigned k_max_opened_level = 2;
constexpr std::size_t k_max_outlined_text_bytes = 1000;

}  // namespace

std::optional<OutlinePlace> requested_outline(const OpenOptions& options) {
  const auto found = options.options.find(model::k_outline_option);
  if (found == options.options.end()) {
    return std::nullopt;
  }
  return OutlinePlace{base::whole_number<std::uint32_t>(found->second).value_or(UINT32_MAX)};
}

Json scalar_outline(const Json& scalar) {
  const std::string* const text = scalar.as_text();
  if (text == nullptr || text->size() <= k_max_outlined_text_bytes) {
    return Json::object().set("json", scalar.text());
  }
  std::size_t end = k_max_outlined_text_bytes;
  while (end > 0 && (static_cast<unsigned char>((*text)[end]) & 0xC0U) == 0x80U) {
    --end;  // to the start of a UTF-8 sequence
  }
  return Json::object()
      .set("json", Json(text->substr(0, end)).text())
      .set("bytes", std::uint64_t{text->size()});
}

ContainerBuilder::ContainerBuilder(Shape shape, std::optional<OutlinePlace> place,
                                   std::uint64_t size)
    : shape_(shape),
      is_outline_(place.has_value()),
      size_(size),
      entries_(is_outline_ || shape == Shape::list ? Json::array() : Json::object()) {
  if (!place) {
    return;
  }
  if (place->level == 0) {
    first_ = place->first;
    end_ = first_ + k_outline_page_entries;
  } else if (place->level > k_max_opened_level || size > k_max_opened_entries) {
    end_ = 0;
  }
}

void ContainerBuilder::add_item(std::uint64_t index, Json value) {
  if (is_outline_) {
    add_member(std::to_string(index), std::move(value));
  } else {
    entries_.push(std::move(value));
  }
}

void ContainerBuilder::add_member(const std::string& name, Json value) {
  if (is_outline_) {
    entries_.push(std::move(Json::array().push(name).push(std::move(value))));
  } else {
    entries_.set(name, std::move(value));
  }
}

Json ContainerBuilder::finish() && {
  if (!is_outline_) {
    return std::move(entries_);
  }
  Json node = Json::object();
  node.set("list", shape_ == Shape::list).set("size", size_);
  if (end_ != 0) {
    node.set("entries", std::move(entries_));
  }
  return node;
}

Json outline_of(const Json& value, OutlinePlace place) {
  const Json::Array* const items = value.as_array();
  const Json::Object* const members = value.as_object();
  if (items == nullptr && members == nullptr) {
    return scalar_outline(value);
  }
  using enum ContainerBuilder::Shape;
  const std::size_t size = items != nullptr ? items->size() : members->size();
  ContainerBuilder out(items != nullptr ? list : object, place, size);
  ++place.level;
  for (std::size_t i = 0; i < size; ++i) {
    if (out.wants(i) && items != nullptr) {
      out.add_item(i, outline_of((*items)[i], place));
    } else if (out.wants(i)) {
      out.add_member((*members)[i].first, outline_of((*members)[i].second, place));
    }
  }
  return std::move(out).finish();
}

}  // namespace varve::kladde
