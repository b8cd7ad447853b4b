// SPDX-License-Identifier: MIT OR Apache-2.0
#include "jss/lexicon/documents.hpp"

#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/json/json_parsed.hpp"
#include "base/json/json_path.hpp"
#include "base/words.hpp"
#include "io/access.hpp"
#include "io/text/text_file.hpp"
#include "jss/lexicon/json_parts.hpp"
#include "jss/payload/identifiers.hpp"

namespace varve::jss {

namespace {

constexpr unsigned k_max_directory_depth = 16;

Result<void> add_document(const NoteValue& document, const std::string& path,
                          LexiconDocuments& documents) {
  std::string id = document["id"].text();
  if (!is_nsid(id)) {
    return bad_lexicon("not a lexicon: \"id\" is missing or not an NSID", path);
  }
  documents.push_back({std::move(id), json_of(document), path,
                       document["defs"]["main"]["type"].text() == "record"});
  return {};
}

// A lexicon that has lost some of its keys must stop the command, or its rules would be dropped.
bool is_other_json(std::string_view text) {
  NoteJson reader;
  const auto root = reader.parse(text);
  const auto members = root ? members_of(*root) : std::nullopt;
  return members && std::ranges::none_of(*members, [](const auto& member) {
           return base::lists_word("lexicon id defs", member.first);
         });
}

class LexiconWalk {
 public:
  LexiconWalk(io::FileSystem& files, std::span<const std::string> excluded, LexiconPath& found)
      : files_(files), found_(found) {
    for (const std::string& path : excluded) {
      for (const std::string& spelling : {path, io::resolve_last_component(files, path)}) {
        const io::SplitPath split = io::split_path(spelling);
        // The reader of that path reports it if it is missing.
        if (const auto parent = files.identity_of(split.parent)) {
          excluded_.emplace_back(*parent, split.name);
        }
      }
    }
  }

  // `depth` counts directories, so that a loop of links ends.
  Result<void> read(const std::string& path, unsigned depth) {
    const auto identity = files_.identity_of(path);
    if (identity && identity->type == io::FileType::directory) {
      return read_directory(path, *identity, depth);
    }
    if (depth != 0 && !path.ends_with(".json")) {
      return {};
    }
    VARVE_ASSIGN(std::string text, io::read_text_file(files_, path, k_max_lexicon_bytes));
    if (depth != 0 && is_other_json(text)) {
      found_.skipped.push_back(path);
    } else {
      found_.files.push_back({path, std::move(text)});
    }
    return {};
  }

 private:
  Result<void> read_directory(const std::string& path, const io::FileIdentity& identity,
                              unsigned depth) {
    if (depth == k_max_directory_depth) {
      return bad_lexicon("directories are nested too deeply", path);
    }
    VARVE_ASSIGN(const auto directory, files_.open_directory(path));
    VARVE_ASSIGN(auto entries, directory->list());
    std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
    for (const io::DirectoryEntry& entry : entries) {
      const bool is_excluded = std::ranges::any_of(excluded_, [&](const auto& one) {
        return one.first.same_object(identity) && one.second == entry.name;
      });
      if (entry.name.starts_with('.') || is_excluded) {
        continue;
      }
      // Other packages' record types would get tables.
      if (entry.name == "node_modules" && is_package(path)) {
        found_.skipped.push_back(path + "/" + entry.name);
      } else {
        VARVE_TRY(read(path + "/" + entry.name, depth + 1));
      }
    }
    return {};
  }

  bool is_package(const std::string& path) const {
    const auto text = io::read_text_file(files_, path + "/package.json", k_max_lexicon_bytes);
    return text && is_other_json(*text);
  }

  io::FileSystem& files_;
  LexiconPath& found_;
  // By directory and name, because a link may give a current lexicon the identity of another one.
  std::vector<std::pair<io::FileIdentity, std::string>> excluded_;
};

}  // namespace

std::unexpected<Error> bad_lexicon(std::string why, const std::string& path) {
  return fail(ErrorCode::invalid_argument, "lexicon", std::move(why), path);
}

Result<void> parse_lexicons(std::string_view json, const std::string& path,
                            LexiconDocuments& documents) {
  simdjson::dom::parser parser;
  const simdjson::padded_string padded = base::padded_json(json);
  const NoteValue::Element parsed = parser.parse(padded);
  if (const auto error = base::parsed(parsed.error()); error != simdjson::SUCCESS) {
    return bad_lexicon(
        "not JSON: " + base::place_of_syntax_error(json) + ": " + simdjson::error_message(error),
        path);
  }
  const NoteValue root(parsed);
  for (const NoteValue& document : root.is_array() ? root.items() : std::vector{root}) {
    VARVE_TRY(add_document(document, path, documents));
  }
  return {};
}

Result<LexiconPath> read_lexicon_files(io::FileSystem& files, const std::string& path,
                                       std::span<const std::string> excluded) {
  LexiconPath found{path};
  VARVE_TRY(LexiconWalk(files, excluded, found).read(path, 0));
  if (found.files.empty() && !excluded.empty()) {
    return read_lexicon_files(files, path, {});  // there is no other version than that one
  }
  return found;
}

}  // namespace varve::jss
