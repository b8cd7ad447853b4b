// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/open.hpp"

#include <algorithm>
#include <array>

#include "base/article.hpp"
#include "base/bytes.hpp"
#include "base/format.hpp"
#include "base/zstd/text_decoder.hpp"
#include "cli/remedy.hpp"
#include "cli/remote_session.hpp"
#include "model/missing_product.hpp"
#include "model/table_names.hpp"
#include "model/table_options.hpp"
#include "remote/common/address.hpp"
#include "store/backup/backup_directory.hpp"
#include "store/open.hpp"
#include "store/output_place.hpp"
#include "store/remote_store.hpp"

namespace varve::cli {

namespace {

constexpr std::uint64_t k_default_max_memory_bytes = std::uint64_t{1} << 30;

std::unexpected<Error> usage(std::string reason, std::string message) {
  auto refusal = fail(ErrorCode::invalid_argument, std::move(reason), std::move(message));
  refusal.error().unit = k_option_unit;
  return refusal;
}

// The formats that offer an option of that name to the verb, for messages.
std::string offered_by(const Session& session, std::string_view name) {
  std::string names;
  for (const Format* format : session.context().formats) {
    if (std::ranges::count(format_options(*format, session.command().name), name, &Option::name) !=
        0) {
      names += (names.empty() ? "" : ", ") + std::string(format->name());
    }
  }
  return names;
}

// Sorts one option of the union into the target's filters or options.
Result<void> take_format_option(const Session& session, const std::string& name, Target& target) {
  const Format& format = *target.format;
  const std::vector<Option> offered = format_options(format, session.command().name);
  const auto option = std::ranges::find(offered, name, &Option::name);
  if (option == offered.end()) {
    return usage(name, base::format("--{} does not apply to {} store (only to: {}){}", name,
                                    base::with_article(format.name()), offered_by(session, name),
                                    name == "from" && format.has_seq()
                                        ? "; --seq N.. starts at a sequence number"
                                        : ""));
  }
  std::vector<std::string> values = session.arguments().values(name);
  if (!option->filters) {  // an option has one value
    values = {option->repeatable ? base::join(values, {&model::k_value_separator, 1})
                                 : values.back()};
  }
  for (const std::string& value : values) {
    if (!option->choices.empty() && !lists_word(option->choices, value)) {
      return usage(
          name, base::format("--{} '{}': for {}, expected one of: {}", name, value, format.name(),
                             base::join(split_words(option->choices), ", ")));
    }
    if (option->filters) {
      target.predicate.terms.push_back({name, value});
    } else {
      target.options[name] = value;
    }
  }
  return {};
}

Result<void> take_log_options(const Session& session, Target& target) {
  const Arguments& arguments = session.arguments();
  const Format& format = *target.format;
  if (arguments.has("seq")) {
    if (!format.has_seq()) {
      const auto options = format.options();
      const bool has_from = std::ranges::count(options, "from", &OptionSpec::name) != 0;
      return usage(
          "seq",
          base::format(
              "--seq: {} records have no sequence numbers{}", format.name(),
              has_from ? "; `cat --from N` starts at a record, and --number A..B selects records"
                       : ""));
    }
    VARVE_ASSIGN(const SeqRange range, parse_seq(arguments.value("seq")));
    target.predicate.seq_first = range.first;
    target.predicate.seq_last = range.last;
  }
  for (const auto& [name, time_us] : {std::pair("since", &target.predicate.since_us),
                                      std::pair("until", &target.predicate.until_us)}) {
    if (arguments.has(name)) {
      if (!format.has_time()) {
        return usage(name,
                     base::format("--{}: {} records have no timestamps", name, format.name()));
      }
      VARVE_ASSIGN(*time_us, session.time_us(name));
    }
  }
  return {};
}

Result<void> take_options(const Session& session, Target& target) {
  VARVE_TRY(model::require_built(*target.format, target.path));
  const Arguments& arguments = session.arguments();
  target.max_memory_bytes = k_default_max_memory_bytes;
  VARVE_TRY(arguments.read("max-memory", parse_size, target.max_memory_bytes));
  VARVE_ASSIGN(const std::uint64_t threads,
               parse_count("threads", arguments.value("threads", "0")));
  if (threads > k_max_threads) {
    return usage("threads", base::format("--threads: the maximum is {}", k_max_threads));
  }
  target.threads = static_cast<unsigned>(threads);
  if (session.command().name != "backup") {  // its --since names a directory
    VARVE_TRY(take_log_options(session, target));
  }
  for (const Option& option : options_of(session.command(), session.context().formats)) {
    if (option.from_formats && arguments.has(option.name)) {
      VARVE_TRY(take_format_option(session, option.name, target));
    }
  }
  return {};
}

bool writes_a_directory(const Session& session, const std::string& store) {
  if (session.command().name != "salvage") {
    return session.command().name == "backup" || session.command().name == "convert" ||
           session.has("partition-by") || session.arguments().values("table").size() > 1 ||
           model::is_table_pattern(session.arguments().value("table"));
  }
  const auto source = session.context().files.identity_of(store);
  return source && source->type == io::FileType::directory;
}

// For every option of the session that names an output.
Result<void> keep_outputs_outside(const Session& session, const std::string& store) {
  const Context& context = session.context();
  for (const std::string& name : split_words(k_output_options)) {
    const std::string output = session.arguments().value(name);
    if (output.ends_with('/') && !context.files.identity_of(output) &&
        !writes_a_directory(session, store)) {
      return usage_error("the output is a file, but this names a directory; add a file name",
                         output);
    }
    if (!output.empty() && output != "-") {
      VARVE_TRY(store::keep_output_outside(context.formats, context.files, store, output));
    }
  }
  return {};
}

std::optional<base::Packing> packing_of_file(io::FileSystem& files, const std::string& path) {
  const auto file = files.open_file(path, io::OpenMode::read);
  std::array<std::byte, 512> head{};
  const std::size_t count = file ? (*file)->read_at(head, 0).value_or(0) : 0;
  return base::packing_of(base::as_text(std::span(head).first(count)));
}

Result<Target> remote_target(const Session& session, const std::string& url) {
  if (session.command().group == Group::write) {  // the format refuses; no request is needed
    return target_of(session, store::format_of_addresses(), serve::shown_address(url));
  }
  std::map<std::string, std::string> options = credential_options(session);
  if (std::string query = hidden_query(session.arguments(), url); !query.empty()) {
    options[serve::k_query_option] = std::move(query);
  }
  VARVE_ASSIGN(const store::Located located,
               store::locate_remote(url, session.arguments().value("format"), options));
  VARVE_ASSIGN(Target target, target_of(session, *located.format, located.path));
  target.options.merge(options);
  return target;
}

}  // namespace

Result<Target> locate_target(const Session& session, const std::string& path) {
  if (serve::is_remote(path)) {
    VARVE_TRY(keep_outputs_outside(session, path));
    return remote_target(session, path);
  }
  const Context& context = session.context();
  auto found =
      store::locate(context.formats, context.files, path, session.arguments().value("format"));
  if (!found && found.error().code == ErrorCode::not_a_store) {
    if (const auto packing = packing_of_file(context.files, path)) {
      found.error().message = base::format("this file is packed with {}; unpack it with `{}` first",
                                           packing->name, packing->unpacker);
    }
  }
  VARVE_ASSIGN(const store::Located located, std::move(found));
  if (located.confidence != Confidence::by_content && session.has("format")) {
    if (const auto detected = store::locate(context.formats, context.files, path);
        detected && detected->confidence == Confidence::by_content) {
      session.warn_once(base::format("{}: its content is {}, but --format says {}", path,
                                     detected->format->name(), located.format->name()));
    }
  }
  VARVE_TRY(keep_outputs_outside(session, located.path));
  return target_of(session, *located.format, located.path);
}

Result<Target> target_of(const Session& session, const Format& format, const std::string& path) {
  Target target;
  target.format = &format;
  target.path = path;
  VARVE_TRY(take_options(session, target));
  return target;
}

Result<Target> new_target(const Session& session, const std::string& path) {
  const Context& context = session.context();
  const std::string name = session.arguments().value("format");
  Target target;
  target.format = store::find_format(context.formats, name);
  target.path = path;
  if (serve::is_remote(path)) {
    return usage_error("a store cannot be created at a URL", serve::shown_address(path));
  }
  if (target.format == nullptr) {
    return usage(
        "format",
        base::format(
            "pass --as log or --as queue; otherwise --format is required; choose one of {}",
            store::format_names(context.formats)));
  }
  VARVE_TRY(take_options(session, target));
  VARVE_TRY(keep_out_of_stores(session, path));
  return target;
}

Result<void> keep_out_of_stores(const Session& session, const std::string& path) {
  return store::keep_out_of_stores(session.context().formats, session.context().files, path);
}

OpenOptions open_options(const Target& target) {
  return {target.threads, target.max_memory_bytes, target.options};
}

Result<std::unique_ptr<StoreView>> open_view(const Session& session, const Target& target) {
  return store::open_view(*target.format, session.context().files, target.path,
                          open_options(target));
}

WriteRequest write_request(const Session& session, const Target& target) {
  WriteRequest request;
  request.environment = &session.context().environment;
  request.threads = target.threads;
  request.max_memory_bytes = target.max_memory_bytes;
  request.dry_run = session.has("dry-run");
  request.options = target.options;
  return request;
}

RenderOptions render_options(const Session& session, const Target& target) {
  RenderOptions options;
  options.payload = parse_payload_form(session.arguments().value("payload", "json"));
  options.int64_as_string = session.int64_as_string();
  if (const auto as = target.options.find("as"); as != target.options.end()) {
    options.as = as->second;
  }
  return options;
}

Result<std::size_t> max_findings(const Session& session) {
  return parse_count("max-findings", session.arguments().value("max-findings", "10000"));
}

}  // namespace varve::cli
