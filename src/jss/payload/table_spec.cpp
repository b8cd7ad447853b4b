// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/payload/table_spec.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace varve::jss {

namespace {

// Paths into a post's media: its embed, or the part beside a quoted record.
std::vector<FieldColumn::Path> in_media(std::initializer_list<FieldColumn::Path> tails) {
  std::vector<FieldColumn::Path> paths;
  for (const auto& head : {FieldColumn::Path{"embed"}, FieldColumn::Path{"embed", "media"}}) {
    for (const FieldColumn::Path& tail : tails) {
      std::ranges::copy(tail, std::back_inserter(paths.emplace_back(head)));
    }
  }
  return paths;
}

}  // namespace

TableSpec plain_table(std::string name, std::string collection) {
  return {std::move(name),
          std::move(collection),
          {{"created_at", FieldColumn::Type::time, {{"createdAt"}}}},
          {{"record", FieldColumn::Type::json, {FieldColumn::Path()}}}};
}

void add_on_request(TableSpec& table, FieldColumn column) {
  while (std::ranges::count(table.columns, column.name, &FieldColumn::name) != 0) {
    column.name.insert(0, "record_");
  }
  table.on_request.push_back(std::move(column));
}

void add_common_columns(TableSpec& table) {
  add_on_request(table, {"cid", FieldColumn::Type::cid, {}});
}

TableSpec without_galleries(TableSpec table) {
  for (FieldColumn& column : table.on_request) {
    if (!std::exchange(column.item_key, {}).empty()) {
      std::erase_if(column.paths, [](const FieldColumn::Path& path) {
        return std::ranges::count(path, "items") != 0;
      });
    }
  }
  return table;
}

const std::vector<TableSpec>& builtin_tables() {
  static const std::vector<TableSpec> tables = [] {
    using enum FieldColumn::Type;
    using Path = FieldColumn::Path;
    const auto table = [](const char* name, const char* collection,
                          std::initializer_list<FieldColumn> own) {
      TableSpec spec = plain_table(name, collection);
      spec.columns.insert(spec.columns.end(), own);
      spec.is_builtin = true;
      return spec;
    };
    const std::string each(k_each_element);
    const auto reference = [](const char* name, std::vector<Path> paths) {
      return FieldColumn{.name = name, .paths = std::move(paths), .is_reference = true};
    };
    const FieldColumn subject_uri = reference("subject_uri", {Path{"subject", "uri"}});
    const FieldColumn subject_did = reference("subject_did", {Path{"subject"}});
    std::vector specs{
        table("posts", "app.bsky.feed.post",
              {{"text", text, {Path{"text"}}},
               {"langs", text_list, {Path{"langs"}}},
               {"tags",
                text_set,
                {Path{"facets", each, "features", each, "tag"}, Path{"tags", each}}},
               {"links",
                text_set,
                {Path{"facets", each, "features", each, "uri"}, Path{"embed", "external", "uri"},
                 Path{"embed", "media", "external", "uri"}}},
               reference("reply_root_uri", {Path{"reply", "root", "uri"}}),
               reference("reply_parent_uri", {Path{"reply", "parent", "uri"}}),
               reference("quoted_uri", {Path{"embed", "record", "uri"},
                                        Path{"embed", "record", "record", "uri"}})}),
        table("likes", "app.bsky.feed.like", {subject_uri}),
        table("reposts", "app.bsky.feed.repost", {subject_uri}),
        table("follows", "app.bsky.graph.follow", {subject_did}),
        table("blocks", "app.bsky.graph.block", {subject_did}),
        table("profiles", "app.bsky.actor.profile",
              {{"display_name", text, {Path{"displayName"}}},
               {"description", text, {Path{"description"}}}}),
    };
    const std::vector images = in_media({Path{"images", each}, Path{"items", each}});
    std::vector<FieldColumn>& of_posts = specs.front().on_request;
    of_posts.push_back({"mentions", text_set, {Path{"facets", each, "features", each, "did"}}});
    // The oldest records name a blob by `cid`.
    of_posts.push_back(
        {"images", text_per_item, images, {Path{"image", "ref"}, Path{"image", "cid"}}, "image"});
    of_posts.push_back({"image_alts", text_per_item, images, {Path{"alt"}}, "image"});
    std::ranges::for_each(specs, add_common_columns);
    of_posts.push_back({"embed_type", text, {Path{"embed", "$type"}}});
    of_posts.push_back({"video", blob, in_media({Path{"video", "ref"}, Path{"video", "cid"}})});
    of_posts.push_back({"video_alt", text, in_media({Path{"alt"}})});
    const FieldColumn labels{"labels", text_set, {Path{"labels", "values", each, "val"}}};
    of_posts.push_back(labels);
    std::ranges::find(specs, "profiles", &TableSpec::name)->on_request.push_back(labels);
    return specs;
  }();
  return tables;
}

}  // namespace varve::jss
