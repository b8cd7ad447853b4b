// SPDX-License-Identifier: MIT OR Apache-2.0
#include "remote/remote_source.hpp"

#include <algorithm>

#include "base/format.hpp"
#include "base/reasons.hpp"

namespace varve::serve {

namespace {

constexpr const char* k_other_range = "it holds a different range than the requested one";

}  // namespace

bool is_changed_generation(const Error& error) {
  return error.code == ErrorCode::locked && error.reason == reasons::k_changed_while_reading;
}

std::unexpected<Error> invalid_reply(const std::string& why) {
  return fail(ErrorCode::io, reasons::k_remote_answer, "the server's reply is invalid: " + why);
}

io::FileIdentity remote_file_identity(std::uint64_t inode, std::uint64_t size_bytes,
                                      std::uint64_t version) {
  io::FileIdentity out;
  out.inode = inode;
  out.links = 1;
  out.size_bytes = size_bytes;
  out.allocated_bytes = size_bytes;
  // As on disk, a reader sees by the time that another file replaced the listed one.
  out.modified_ns = static_cast<std::int64_t>(version);
  out.type = io::FileType::regular;
  out.mode = 0444;
  return out;
}

io::FileIdentity remote_directory_identity(const std::string& name) {
  io::FileIdentity out;
  out.inode = std::hash<std::string>()(name);
  out.links = 1;
  out.type = io::FileType::directory;
  out.mode = 0555;
  return out;
}

Error RemoteSource::at(Error error, const std::string& name, std::uint64_t offset) const {
  error.path = name.empty() ? url_ : url_ + "/" + name;
  error.offset = offset;
  return error;
}

Result<void> RemoteSource::check_delivery(const std::string&, const RemoteAnswer& answer,
                                          std::string_view start, std::uint64_t) {
  if (answer.status == 200 && answer.text_of("Content-Type").starts_with("text/html") &&
      start.substr(std::min(start.find_first_not_of(" \t\r\n"), start.size())).starts_with('<')) {
    return invalid_reply("it is a web page, perhaps that of a proxy or a sign-in");
  }
  return {};
}

RemoteRequest RemoteSource::whole_request(const std::string& name, std::uint64_t max_bytes) const {
  RemoteRequest request = file_request(name);
  request.max_bytes = max_bytes;
  return request;
}

RemoteRequest RemoteSource::range_request(const std::string& name, const Generation* generation,
                                          std::uint64_t offset, std::uint64_t length) const {
  RemoteRequest request = whole_request(name, length);
  request.headers.emplace("Range", base::format("bytes={}-{}", offset, offset + length - 1));
  if (generation != nullptr) {
    request.headers.emplace("If-Range", generation->etag);
  }
  return request;
}

Result<void> RemoteSource::check_range(const RemoteAnswer& answer, const std::string& name,
                                       const Generation& generation, std::uint64_t offset,
                                       std::uint64_t length) const {
  const auto range = parse_content_range(answer.text_of("Content-Range"));
  // A time does not distinguish two versions of the same second, but their sizes may.
  const bool resized =
      range && range->size != generation.size_bytes && answer.strong_etag().empty();
  if (answer.status != 206 || validator(answer) != generation.etag || resized) {
    return std::unexpected(at(fail(ErrorCode::locked, reasons::k_changed_while_reading,
                                   "the file was replaced on the server during the read; try again")
                                  .error(),
                              name, offset));
  }
  if (!range || range->first != offset || range->last != offset + length - 1 ||
      range->size != generation.size_bytes) {
    return std::unexpected(at(invalid_reply(k_other_range).error(), name, offset));
  }
  return {};
}

Result<std::string> RemoteSource::range(const std::string& name, const Generation& generation,
                                        std::uint64_t offset, std::uint64_t length,
                                        const std::atomic<bool>* cancelled) {
  RemoteRequest request = range_request(name, &generation, offset, length);
  request.cancelled = cancelled;
  std::string bytes;
  BodyReceiver receiver;
  // Checked before the body, so that a whole new generation is not downloaded to be discarded.
  receiver.begin = [&](const RemoteAnswer& answer) {
    bytes.clear();
    bytes.reserve(length);
    return check_range(answer, name, generation, offset, length);
  };
  receiver.take = [&](std::string_view piece) {
    bytes += piece;
    return Result<void>();
  };
  auto answer = http_->send(request, &receiver);
  if (!answer) {
    return std::unexpected(at(std::move(answer).error(), name, offset));
  }
  VARVE_TRY(check_range(*answer, name, generation, offset, length));
  return bytes;
}

Result<RangeAnswer> RemoteSource::fetch_start(const std::string& name, RemoteRequest request,
                                              std::uint64_t length) {
  RangeAnswer out;
  bool as_asked = false;
  request.check = [&](const RemoteAnswer& answer) {
    const auto range = parse_content_range(answer.text_of("Content-Range"));
    out.whole = answer.status == 200;
    as_asked = out.whole || (range && range->first == 0 && answer.body.size() == range->last + 1 &&
                             answer.body.size() == std::min(length, range->size));
    out.generation = {validator(answer), out.whole || !range ? answer.body.size() : range->size};
    return as_asked ? check_delivery(name, answer, answer.body, out.generation.size_bytes)
                    : Result<void>();
  };
  auto answer = http_->send(request);
  if (answer && answer->status == 416) {  // there is no first byte
    out = {.generation = {}, .bytes = {}, .whole = true};
    if (auto checked = check_delivery(name, *answer, {}, 0); !checked) {
      return std::unexpected(at(std::move(checked).error(), name, 0));
    }
    return out;
  }
  if (!answer || !as_asked) {
    return std::unexpected(
        at(answer ? invalid_reply(k_other_range).error() : std::move(answer).error(), name, 0));
  }
  out.bytes = std::move(answer->body);
  out.ends_by_close = out.whole && answer->ends_by_close;
  return out;
}

Result<RangeAnswer> RemoteSource::probe(const std::string& name, std::uint64_t length,
                                        std::uint64_t max_whole_bytes) {
  RemoteRequest request = range_request(name, nullptr, 0, length);
  request.max_bytes = std::max(length, max_whole_bytes);
  return fetch_start(name, std::move(request), length);
}

Result<RangeAnswer> RemoteSource::whole(const std::string& name, std::uint64_t max_bytes) {
  return fetch_start(name, whole_request(name, max_bytes), UINT64_MAX);
}

}  // namespace varve::serve
