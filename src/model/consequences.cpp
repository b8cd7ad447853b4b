// SPDX-License-Identifier: MIT OR Apache-2.0
#include "model/consequences.hpp"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "model/descriptor.hpp"
#include "model/effect.hpp"
#include "model/job_queue_format.hpp"
#include "varve/salvage.hpp"

namespace varve::model {

namespace {

constexpr std::array<std::string_view, 5> k_harm_names = {"none", "delayed", "changed", "lost",
                                                          "wrong"};
constexpr std::array<std::string_view, 3> k_bound_names = {"exact", "at_most", "at_least"};

std::span<const Json> array_member(const Json& object, std::string_view key) {
  const Json* const member = object.find(key);
  return member != nullptr && member->as_array() != nullptr ? std::span(*member->as_array())
                                                            : std::span<const Json>();
}

// In place, because the items of a large store are many.
void push_to_member(Json& object, std::string_view key, Json element) {
  if (object.find(key) == nullptr) {
    object.set(std::string(key), Json::array());
  }
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): `object` is not const
  const_cast<Json*>(object.find(key))->push(std::move(element));
}

template <class Enum>
Enum enumerator_named(std::span<const std::string_view> names, const Json* name) {
  return static_cast<Enum>(std::ranges::find(names, *name->as_text()) - names.begin());
}

Consequence consequence_without_items(const Json& entry) {
  return {*entry.find("code")->as_text(), enumerator_named<Harm>(k_harm_names, entry.find("harm")),
          enumerator_named<Bound>(k_bound_names, entry.find("bound")),
          *entry.find("count")->as_uint64(), *entry.find("message")->as_text()};
}

Json way_options_json(const WayOptions& options) {
  return Json::object().set("options", Json::Object(options.begin(), options.end()));
}

}  // namespace

std::string_view harm_name(Harm harm) { return k_harm_names[std::to_underlying(harm)]; }

Json consequence_json(Consequence consequence) {
  Json out = Json::object();
  out.set("code", std::move(consequence.code))
      .set("harm", harm_name(consequence.harm))
      .set("bound", k_bound_names[std::to_underlying(consequence.bound)])
      .set("count", consequence.count)
      .set("message", std::move(consequence.message));
  if (!consequence.items.empty()) {
    out.set("items", std::move(consequence.items));
  }
  return out;
}

void add_consequence(SalvageReport& report, Consequence consequence) {
  add_consequence(report.detail, consequence);
  report.consequences.push_back(std::move(consequence));
}

void add_consequence(Json& detail, Consequence consequence) {
  push_to_member(detail, k_consequences_key, consequence_json(std::move(consequence)));
}

std::vector<Consequence> consequences_in(const Json& detail) {
  std::vector<Consequence> out;
  for (const Json& entry : array_member(detail, k_consequences_key)) {
    const auto items = array_member(entry, "items");
    out.emplace_back(consequence_without_items(entry)).items.assign(items.begin(), items.end());
  }
  return out;
}

std::vector<Consequence> restore_consequences(const Format& format, io::FileSystem& files,
                                              const std::string& backup,
                                              const std::string& replaced, bool carries_over) {
  if (const JobQueueFormat* const queue = format.descriptor().job_queue) {
    return queue->restore_impact(files, backup, replaced, carries_over);
  }
  if (replaced.empty()) {
    return {};
  }
  const bool is_document = format.descriptor().entries.empty();
  return {consequence_of(
      "newer_changes_lost", Bound::at_least, 0,
      std::string("whatever was written after the backup stays only in the original, and ") +
          (is_document ? "the program will repeat any later migration"
                       : "new records will take its numbers"))};
}

std::string count_of(std::uint64_t count, std::string_view one, std::string_view many) {
  std::string out = std::to_string(count);
  for (std::size_t end = out.size(); end > 3; end -= 3) {
    out.insert(end - 3, 1, ',');
  }
  out += ' ';
  out += count == 1 || many.empty() ? one : many;
  return count != 1 && many.empty() ? out + 's' : out;
}

void offer_way(SalvageReport& report, const WayOptions& added) {
  push_to_member(report.detail, k_ways_key, way_options_json(added));
  report.other_ways.push_back(added);
}

void set_ways(Json& detail, const std::vector<Way>& ways) {
  remove_member(detail, k_ways_key);
  for (const Way& way : ways) {
    Json consequences = Json::array();
    for (const Consequence& consequence : way.consequences) {
      consequences.push(consequence_json(consequence));
    }
    push_to_member(detail, k_ways_key,
                   way_options_json(way.added)
                       .set("recommended", way.recommended)
                       .set(std::string(k_consequences_key), std::move(consequences)));
  }
}

void remove_member(Json& detail, std::string_view key) {
  if (detail.find(key) != nullptr) {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): `detail` is not const
    std::erase_if(*const_cast<Json::Object*>(detail.as_object()),
                  [key](const Json::Member& member) { return member.first == key; });
  }
}

}  // namespace varve::model
