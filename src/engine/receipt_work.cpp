// SPDX-License-Identifier: MIT OR Apache-2.0
#include "engine/receipt_work.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/checksum.hpp"
#include "base/text_coding.hpp"
#include "model/make_finding.hpp"

namespace varve::model {

namespace {

Finding note(std::string file, std::string message) {
  Finding finding = note_finding("receipt-mismatch", std::move(file), std::move(message));
  finding.unit = "receipt";
  return finding;
}

// What differs in a way that no append explains, or nothing.
std::string difference(const VerifyReceipt::Part& part, const io::FileIdentity& now) {
  if (!part.same_file(now)) {
    return "the file was replaced";
  }
  if (now.size_bytes < part.proven_bytes || (part.closed && now.size_bytes != part.size_bytes)) {
    return "its size changed from " + std::to_string(part.size_bytes) + " to " +
           std::to_string(now.size_bytes);
  }
  if (part.closed && part.modified_ns != now.modified_ns) {
    return "it was modified, although a finished segment is immutable";
  }
  return {};
}

// Of the bytes right behind what was proven. An append changes them, or the size of the file.
Result<std::uint64_t> digest_behind(const io::File& file, std::uint64_t end) {
  std::array<std::byte, 64> bytes;
  VARVE_ASSIGN(const std::size_t count, file.read_at(bytes, end));
  return std::uint64_t{base::crc32c(base::ByteSpan(bytes).first(count))};
}
constexpr std::string_view k_behind = "behind";

}  // namespace

Result<std::string> edge_digest(const io::File& file, std::uint64_t end) {
  std::array<std::byte, 2 * k_edge_bytes> bytes;
  const auto head = static_cast<std::size_t>(std::min(end, k_edge_bytes));
  const auto tail = static_cast<std::size_t>(std::min(end - head, k_edge_bytes));
  const auto first = std::span(bytes).first(head);
  const auto last = std::span(bytes).subspan(head, tail);
  VARVE_ASSIGN(const std::size_t got_first, file.read_at(first, 0));
  VARVE_ASSIGN(const std::size_t got_last, file.read_at(last, end - tail));
  if (got_first != head || got_last != tail) {
    return std::string();
  }
  return base::to_hex(base::sha256(base::ByteSpan(bytes).first(head + tail)));
}

ReceiptWork::ReceiptWork(const VerifyRequest& request, std::string store,
                         std::map<std::string, std::string> options, VerifyReport& report,
                         FindingSink& findings)
    : report_(report), findings_(findings) {
  if (request.quick) {
    return;
  }
  since_ = request.since;
  if (since_ != nullptr) {
    report_.receipt_use.parts = since_->parts.size();
    if (since_->format != report.format || since_->version != report.version) {
      refuse("the receipt is for a store of a different format or version");
    } else if (since_->store != store) {
      refuse("the receipt is for a different store or generation (" + since_->store +
             "; this store is " + store + ")");
    } else if (since_->options != options) {
      refuse("the receipt was created with different format options");
    } else if (since_->parts.empty()) {
      refuse(
          "the receipt covers no data, because each part of the store had a finding or is of a "
          "kind that is always read");
    }
  }
  if (request.make_receipt) {
    made_ = std::make_shared<VerifyReceipt>();
    made_->format = report.format;
    made_->version = report.version;
    made_->store = std::move(store);
    made_->options = std::move(options);
  }
}

const VerifyReceipt::Part* ReceiptWork::part(std::string_view file) {
  if (since_ == nullptr) {
    return nullptr;
  }
  there_.emplace(file);
  return since_->find(file);
}

Result<const VerifyReceipt::Part*> ReceiptWork::standing_part(const io::File& file,
                                                              const std::string& shown) {
  const VerifyReceipt::Part* found = part(shown);
  if (found == nullptr) {
    return found;
  }
  VARVE_ASSIGN(const io::FileIdentity now, file.identity());
  if (std::string reason = difference(*found, now); !reason.empty()) {
    mismatch(shown, reason);
    return nullptr;
  }
  if (now.size_bytes == found->size_bytes && now.modified_ns != found->modified_ns) {
    VARVE_ASSIGN(const std::uint64_t behind, digest_behind(file, found->proven_bytes));
    if (behind == found->number(k_behind)) {
      mismatch(shown, "it was modified, but nothing was appended");
      return nullptr;
    }
  }
  VARVE_ASSIGN(const std::string edges, edge_digest(file, found->proven_bytes));
  if (edges != found->proof) {
    mismatch(shown, "its first or last bytes differ from those that were verified");
    return nullptr;
  }
  return found;
}

void ReceiptWork::refuse(const std::string& reason) {
  since_ = nullptr;
  report_.receipt_use.reasons.push_back(reason + "; the entire store is checked");
  findings_.add(note("", report_.receipt_use.reasons.back()));
}

void ReceiptWork::mismatch(const std::string& file, const std::string& reason) {
  const std::string name = file.empty() ? "the file" : file;
  report_.receipt_use.reasons.push_back(name + ": " + reason + "; it is checked in full");
  findings_.add(
      note(file, "the file does not match the receipt: " + reason + "; it is checked in full"));
}

void ReceiptWork::taken(std::uint64_t bytes) {
  ++report_.receipt_use.parts_taken;
  report_.receipt_use.bytes_taken += bytes;
}

Result<void> ReceiptWork::keep(const io::File& file, VerifyReceipt::Part part) {
  if (made_ == nullptr) {
    return {};
  }
  VARVE_ASSIGN(const io::FileIdentity identity, file.identity());
  part.identify(identity);
  VARVE_ASSIGN(part.numbers[std::string(k_behind)], digest_behind(file, part.proven_bytes));
  VARVE_ASSIGN(part.proof, edge_digest(file, part.proven_bytes));
  if (!part.proof.empty()) {
    made_->parts.push_back(std::move(part));
  }
  return {};
}

void ReceiptWork::keep_as_is(VerifyReceipt::Part part) {
  if (made_ != nullptr) {
    made_->parts.push_back(std::move(part));
  }
}

void ReceiptWork::tell_gone() {
  // A store that is one file has no name in its receipt: it, or one file of a larger store, says
  // nothing about others.
  if (since_ == nullptr || there_.contains("")) {
    return;
  }
  for (const VerifyReceipt::Part& part : since_->parts) {
    if (part.file.empty() || there_.contains(part.file)) {
      continue;
    }
    const std::string reason = "the file is missing; the receipt lists " +
                               std::to_string(part.proven_bytes) + " verified bytes for it";
    report_.receipt_use.reasons.push_back(part.file + ": " + reason);
    Finding finding = note(part.file, reason);
    finding.severity = Severity::warning;  // nothing else may tell that the end of a log is missing
    findings_.add(std::move(finding));
  }
}

void ReceiptWork::finish() {
  tell_gone();
  if (made_ != nullptr) {
    made_->verdict = report_.verdict;
    report_.receipt = std::move(made_);
  }
}

}  // namespace varve::model
