// SPDX-License-Identifier: MIT OR Apache-2.0
// The note names the socket's group instead of its mode. The process that starts a stand-in may
// have another primary group, which must not be admitted.
#include "tay/queue/files/server_note.hpp"

#include <cerrno>
#include <limits>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/bytes.hpp"
#include "base/words.hpp"
#include "io/small_file.hpp"
#include "io/take_after.hpp"
#include "tay/codec/layout.hpp"
#include "tay/payload/job_options.hpp"
#include "tay/payload/value_json.hpp"

namespace varve::tay {

namespace {

constexpr std::uint64_t k_max_server_note_bytes = 65'536;

// The format's options that `job serve` takes. A stand-in never compacts, so it has no retention.
std::vector<std::string> noted_option_names() {
  std::vector<std::string> out;
  for (const OptionSpec& spec : option_specs()) {
    if (base::lists_word(spec.verbs, "job") && spec.name != "retention") {
      out.emplace_back(spec.name);
    }
  }
  return out;
}

std::string server_note_text(std::string_view token, const ServerNote& note) {
  Json options = Json::object();
  for (const std::string& name : noted_option_names()) {
    if (const auto given = note.options.find(name); given != note.options.end()) {
      options.set(name, given->second);
    }
  }
  Json out = Json::object();
  out.set("store", token)
      .set("socket_group", note.socket_group ? Json(*note.socket_group) : Json())
      .set("crash_counts_as_attempt", note.crash_counts_as_attempt)
      .set("schedule_timeout_ms", note.schedule_timeout_ms)
      .set("options", std::move(options));
  return out.text() + '\n';
}

Result<std::string> stored_server_note(const io::Directory& root) {
  VARVE_ASSIGN(const auto file, root.open_file(k_server_note_name, io::OpenMode::read));
  return io::read_up_to(*file, k_max_server_note_bytes);
}

Result<void> store_server_note(io::Directory& root, const std::string& text) {
  VARVE_TRY(io::remove_if_present(root, k_server_note_name));
  VARVE_ASSIGN(const auto file, root.open_file(k_server_note_name, io::OpenMode::create_exclusive));
  VARVE_TRY(io::take_after(*file, root, k_lock_name, io::MadeFor::reading));
  VARVE_TRY(file->write_at(base::as_bytes(text), 0));
  VARVE_TRY(file->sync());
  return root.sync();
}

std::unexpected<Error> no_server_note(const io::Directory& root) {
  return fail(ErrorCode::not_a_store, "no_server_note",
              "no stand-in can start, because no permanent job server has left its note in this "
              "store; run `varve job serve`",
              root.path());
}

}  // namespace

Result<void> write_server_note(io::Directory& root, std::string_view token,
                               const ServerNote& note) {
  const std::string text = server_note_text(token, note);
  if (stored_server_note(root) == text) {
    return {};
  }
  return store_server_note(root, text);
}

Result<ServerNote> read_server_note(const io::Directory& root, std::string_view token) {
  const auto text = stored_server_note(root);
  if (!text && text.error().system_errno != ENOENT) {
    return std::unexpected(text.error());
  }
  Bytes value;
  if (!text || !encode_json(*text, false, value)) {
    return no_server_note(root);
  }
  constexpr std::uint64_t k_max_u32 = std::numeric_limits<std::uint32_t>::max();
  MapFields in(value);
  in.require(in.text("store") == token);
  ServerNote out;
  if (is_given(in, "socket_group")) {
    out.socket_group = static_cast<std::uint32_t>(in.integer("socket_group", 0, k_max_u32));
  }
  out.crash_counts_as_attempt = in.boolean("crash_counts_as_attempt");
  out.schedule_timeout_ms =
      static_cast<std::uint32_t>(in.integer("schedule_timeout_ms", 1, k_max_u32));
  MapFields options(in.map("options"));
  for (const std::string& name : noted_option_names()) {
    if (options.has(name)) {
      out.options.emplace(name, options.text(name));
    }
  }
  if (!in.good() || !options.good()) {
    return no_server_note(root);
  }
  return out;
}

}  // namespace varve::tay
