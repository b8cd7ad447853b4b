// SPDX-License-Identifier: MIT OR Apache-2.0
// What a labeler may send, and the stored definition of a view.
#include <string>

#include "database/schema/view_condition.hpp"
#include "feed/label_messages.hpp"
#include "fuzz/require.hpp"

namespace {

using namespace varve;
using fuzz::require;

constexpr std::string_view k_labeler = "did:plc:l";

void check_labels(const feed::DecodedLabels& decoded, std::string_view text) {
  require(decoded.labels.size() <= decoded.count && decoded.count <= text.size());
  for (const database::Label& label : decoded.labels) {
    require(feed::is_label_subject(label.uri) && !label.uri.contains('\0'));
    require(label.val == "!takedown" || label.val == "!suspend" || label.val == "!hide");
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text = fuzz::text_of(data, size);
  const feed::LabelFrame frame = feed::parse_label_frame(text, k_labeler);
  check_labels(frame, text);
  require(frame.labels.empty() || (frame.seq >= 0 && text.contains(k_labeler)));
  if (const auto answer = feed::parse_label_answer(text, k_labeler)) {
    check_labels(*answer, text);
  }
  const auto condition = [](std::string_view alias) { return std::string(alias) + ".is_shown"; };
  for (const std::string& definition : database::with_condition(text, "posts", condition)) {
    require(definition.contains(".is_shown"));
  }
  return 0;
}
