// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/files/renamed_segments.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

namespace varve::model {

namespace {

// Files that describe a segment and hold none of its records.
constexpr std::string_view k_sidecar_endings[] = {".asc", ".crc32",  ".md5",    ".sha1",
                                                  ".sig", ".sha256", ".sha512", ".xxh3"};

// The name of the segment that `name` is derived from, if any. Of several numbers ahead of the
// suffix the longest counts, so that "copy 2 of ..." and dates are not mistaken for it.
std::optional<std::string> original_segment_name(std::string name, const SegmentNaming& naming) {
  for (char& c : name) {
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  const std::size_t suffix = name.rfind(naming.suffix);
  if (suffix == std::string::npos || name.starts_with("._") ||
      std::ranges::any_of(k_sidecar_endings,
                          [&](std::string_view ending) { return name.ends_with(ending); })) {
    return std::nullopt;
  }
  const std::string_view stem = std::string_view(name).substr(0, suffix);
  std::string_view number;
  for (std::size_t at = stem.find(naming.prefix); at < stem.size();
       at = stem.find(naming.prefix, at + 1)) {
    const std::string_view rest = stem.substr(at + naming.prefix.size());
    const std::string_view digits = rest.substr(0, rest.find_first_not_of(naming.digits));
    number = digits.size() > number.size() ? digits : number;
  }
  if (number.empty()) {
    return std::nullopt;
  }
  return std::string(naming.prefix).append(number).append(naming.suffix);
}

}  // namespace

std::vector<Finding> find_renamed_segments(std::span<const io::DirectoryEntry> entries,
                                           const SegmentNaming& naming, std::string_view folder) {
  std::vector<Finding> findings;
  for (const io::DirectoryEntry& entry : entries) {
    if (entry.identity.type == io::FileType::directory || naming.is_own(entry.name)) {
      continue;
    }
    const auto original = original_segment_name(entry.name, naming);
    if (!original) {
      continue;
    }
    const bool present =
        naming.is_own(*original) &&
        std::ranges::find(entries, *original, &io::DirectoryEntry::name) != entries.end();
    Finding finding;
    finding.severity = present ? Severity::note : Severity::warning;
    finding.code = k_renamed_segment;
    finding.file = std::string(folder) + entry.name;
    finding.length = entry.identity.size_bytes;
    finding.unit = "file";
    finding.message =
        present ? "looks like a copy of " + *original +
                      " and is not read; compare the two before deleting it"
                : "looks like a segment under another name and is not read, so its records may be "
                  "missing; unpack or rename it if it belongs to this store";
    findings.push_back(std::move(finding));
  }
  std::ranges::sort(findings, {}, &Finding::file);
  return findings;
}

}  // namespace varve::model
