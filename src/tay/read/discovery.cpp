// SPDX-License-Identifier: MIT OR Apache-2.0
#include "tay/read/discovery.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/bytes.hpp"
#include "base/text_coding.hpp"
#include "engine/files/inner_swap.hpp"
#include "tay/codec/entries.hpp"
#include "tay/read/refusal.hpp"

namespace varve::tay {

namespace {

using Entries = std::vector<io::DirectoryEntry>;

bool is_lower_hex(std::string_view text) {
  return std::ranges::all_of(
      text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

// prefix + nonce + ".tmp"
bool is_stage(std::string_view name, std::string_view prefix) {
  return name.size() == prefix.size() + k_nonce_digits + k_stage_suffix.size() &&
         name.starts_with(prefix) && name.ends_with(k_stage_suffix) &&
         is_lower_hex(name.substr(prefix.size(), k_nonce_digits));
}

bool is_segment_stage(std::string_view name) {
  const std::size_t digits_at = k_segment_stage_prefix.size();
  const std::size_t nonce_at = digits_at + k_segment_digits + 1;
  return name.size() == nonce_at + k_nonce_digits + k_stage_suffix.size() &&
         name.starts_with(k_segment_stage_prefix) && name.ends_with(k_stage_suffix) &&
         name[nonce_at - 1] == '-' &&
         id_from_digits(name.substr(digits_at, k_segment_digits)).has_value() &&
         is_lower_hex(name.substr(nonce_at, k_nonce_digits));
}

bool is_v2_stage(std::string_view name) {
  return is_stage(name, k_adoption_stage_prefix) || is_stage(name, k_marker_stage_prefix) ||
         is_stage(name, k_current_stage_prefix);
}

// Not by iterators of k_segment_suffix: under AddressSanitizer, clang 19 may take its begin() and
// end() from two copies of the literal.
bool mentions_suffix(std::string name) {
  for (char& c : name) {
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  }
  return name.contains(k_segment_suffix);
}

std::string_view message_of(std::string_view word) {
  if (word == "invalid_name_encoding") return "the name is not UTF-8";
  if (word == "unsupported_entry_type") return "the entry has the wrong file type for its name";
  if (word == "hard_link")
    return "the file has a second hard link; remove the other link, or replace this file with a "
           "copy of itself";
  if (word == "invalid_staging_file") return "the name or size is not that of a staging file";
  if (word == "zero_byte_segment") return "the segment is an empty file";
  if (word == "malformed_segment_name") return "the name contains .tay but is not a segment name";
  if (word == "unexpected_directory") return "the format allows no such directory";
  return "two entries have the same name";
}

// Judges one directory's entries.
class Judge {
 public:
  Judge(Listing& out, bool root) : out_(out), root_(root) {}

  void entry(const io::DirectoryEntry& entry) {
    const std::string& name = entry.name;
    const io::FileType type = entry.identity.type;
    const bool regular = type == io::FileType::regular;
    if (!base::is_utf8(name)) {
      return refuse("invalid_name_encoding", name, base::to_hex(base::as_bytes(name)));
    }
    if (!regular && type != io::FileType::directory) {
      return refuse("unsupported_entry_type", name, name);
    }
    if (regular && entry.identity.links != 1) {
      refuse("hard_link", name, name);
      return keep_refused(entry);
    }
    if (root_ && judge_root_name(entry)) {
      return;
    }
    if (name.starts_with(k_segment_stage_prefix) || name.starts_with(k_store_stage_prefix)) {
      return judge_stage(entry);
    }
    if (!root_ && regular && segment_id_of(name)) {
      return judge_segment(entry);
    }
    if (mentions_suffix(name)) {
      return refuse("malformed_segment_name", name, name);
    }
    if (!regular) {
      return refuse("unexpected_directory", name, name);
    }
    out_.ignored.push_back(place(name));
  }

  std::string place(const std::string& name) const {
    return root_ ? name : std::string(k_segments_name) + '/' + name;
  }
  void refuse(const char* word, const std::string& name, Json argument) {
    const bool apple_double = name.starts_with("._") && std::string_view(word) != "hard_link";
    const std::string_view message = apple_double
                                         ? "macOS leaves such ._ metadata files when it copies; it "
                                           "contains no records, so move it out of the store"
                                         : message_of(word);
    out_.problems.push_back(
        discovery_refusal(word, std::move(argument), place(name), std::string(message)));
  }

 private:
  // The format refuses the store, but what the file holds is there for whoever only reads.
  void keep_refused(const io::DirectoryEntry& entry) {
    if (root_ && entry.name == k_store_name) {
      out_.store = entry.identity;
    } else if (root_ && entry.name == k_lock_name) {
      out_.lock = entry.identity;
    } else if (root_ && (entry.name == k_store_v2_name || entry.name == k_current_name)) {
      out_.v2_root = true;
    } else if (const auto id = segment_id_of(entry.name); id && !root_) {
      out_.canonical.push_back({*id, entry.identity});
    }
  }
  // The root's own names; true if the entry is settled.
  bool judge_root_name(const io::DirectoryEntry& entry) {
    const std::string& name = entry.name;
    const bool directory = entry.identity.type == io::FileType::directory;
    if (name == k_segments_name || name == k_store_name || name == k_lock_name) {
      if (directory != (name == k_segments_name)) {
        refuse("unsupported_entry_type", name, name);
      } else if (directory) {
        out_.has_segments = true;
      } else {
        (name == k_store_name ? out_.store : out_.lock) = entry.identity;
      }
      return true;
    }
    if (const model::EntryRule* const rule = model::rule_for(k_entries, name);
        entry.identity.type == io::FileType::regular && rule != nullptr &&
        rule->role != model::SideRole::none) {
      return true;
    }
    if (!directory && (name == k_store_v2_name || name == k_current_name)) {
      out_.v2_root = true;
    }
    if (directory ? name == k_epochs_name || model::is_inner_staging(name) : is_v2_stage(name)) {
      out_.ignored.push_back(name);
      return true;
    }
    return false;
  }
  void judge_stage(const io::DirectoryEntry& entry) {
    const bool good =
        entry.identity.type == io::FileType::regular &&
        (root_ ? is_stage(entry.name, k_store_stage_prefix) &&
                     entry.identity.size_bytes <= k_store_bytes
               : is_segment_stage(entry.name) && entry.identity.size_bytes <= k_header_bytes);
    if (!good) {
      return refuse("invalid_staging_file", entry.name, entry.name);
    }
    out_.staging.push_back(place(entry.name));
  }
  void judge_segment(const io::DirectoryEntry& entry) {
    const std::uint64_t id = *segment_id_of(entry.name);
    if (entry.identity.size_bytes == 0) {
      refuse("zero_byte_segment", entry.name, id);
    }
    out_.canonical.push_back({id, entry.identity});
  }

  Listing& out_;
  bool root_;
};

void judge_all(Entries& entries, std::uint64_t entry_limit, bool root, Listing& out) {
  std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
  if (entries.size() > entry_limit) {
    Refusal refusal =
        make_refusal(RefusalKind::resource_limit, "listing", "max_directory_entries",
                     "the directory has too many entries; --directory-entries raises the limit");
    refusal.physical_kind = "io_or_resource_error";
    refusal.file = root ? std::string_view() : k_segments_name;
    refusal.expected = Number::decimal(entry_limit);
    refusal.actual = Number::decimal(entries.size());
    out.problems.push_back(std::move(refusal));
    return;
  }
  Judge judge(out, root);
  for (const io::DirectoryEntry& entry : entries) {
    judge.entry(entry);
  }
  for (std::size_t i = 1; i < entries.size(); ++i) {
    if (entries[i].name == entries[i - 1].name) {
      judge.refuse("duplicate_name", entries[i].name, entries[i].name);
    }
  }
}

}  // namespace

std::string segment_stage_name(std::uint64_t id, std::span<const std::byte> nonce) {
  std::string name(k_segment_stage_prefix);
  name.append(segment_name(id), 0, k_segment_digits);
  name += '-';
  base::append_hex(name, nonce);
  return name += k_stage_suffix;
}

std::string store_stage_name(std::span<const std::byte> nonce) {
  std::string name(k_store_stage_prefix);
  base::append_hex(name, nonce);
  return name += k_stage_suffix;
}

void judge_root(Entries entries, std::uint64_t entry_limit, Listing& out) {
  judge_all(entries, entry_limit, true, out);
  out.root = std::move(entries);
  if (out.v2_root) {
    const auto stages = std::ranges::partition(
        out.ignored, [](const std::string& name) { return !is_v2_stage(name); });
    out.staging.insert(out.staging.end(), stages.begin(), stages.end());
    out.ignored.erase(stages.begin(), stages.end());
    Refusal refusal = discovery_refusal("store_v2_requires_v2_recovery", {}, "",
                                        "the directory is the root of a Store v2");
    refusal.offset = 0;
    refusal.verdict = Verdict::unknown;
    out.problems.push_back(std::move(refusal));
  }
}

void judge_segments(Entries entries, std::uint64_t entry_limit, Listing& out) {
  judge_all(entries, entry_limit, false, out);
  out.segments = std::move(entries);
  std::ranges::sort(out.canonical, {}, &SegmentEntry::id);
  bool contiguous = true;
  Json ids = Json::array();
  for (std::size_t i = 0; i < out.canonical.size(); ++i) {
    contiguous = contiguous && out.canonical[i].id == i + 1;
    ids.push(out.canonical[i].id);
  }
  if (!contiguous) {
    out.problems.push_back(discovery_refusal("noncontiguous_ids", std::move(ids),
                                             std::string(k_segments_name),
                                             "the segment ids are not consecutive from 1"));
  }
}

Result<Listing> list_store(const io::Directory& root, std::uint64_t entry_limit, bool stop_early,
                           std::unique_ptr<io::Directory>& segments) {
  Listing out;
  VARVE_ASSIGN(Entries entries, root.list());
  judge_root(std::move(entries), entry_limit, out);
  if ((stop_early && !out.problems.empty()) || !out.has_segments) {
    return out;
  }
  VARVE_ASSIGN(segments, root.open_directory(k_segments_name));
  VARVE_ASSIGN(entries, segments->list());
  judge_segments(std::move(entries), entry_limit, out);
  return out;
}

}  // namespace varve::tay
