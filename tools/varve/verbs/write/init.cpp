// SPDX-License-Identifier: MIT OR Apache-2.0
// `varve init`: a new, empty store.
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>

#include "base/format.hpp"
#include "cli/exit_codes.hpp"
#include "io/access.hpp"
#include "model/consequences.hpp"
#include "verbs/inspect/verify_text.hpp"
#include "verbs/output_file.hpp"
#include "verbs/write/write_report.hpp"

namespace varve::cli {

namespace {

struct ImpliedOption {
  std::string_view name;
  std::string_view value;
  bool is_default = false;  // the user may give another value
};

// A value of --as: the store that a guide recommends.
struct StoreUse {
  std::string_view name;
  std::array<ImpliedOption, 3> options;
  std::string_view next_command;  // {} is the store
  bool is_served = false;
};

// A user's queues share the default socket, so each gets one next to its store, if it can be there.
std::string socket_option(io::FileSystem& files, const std::string& path) {
  std::string socket = io::resolve_last_component(files, path);
  socket.erase(socket.find_last_not_of('/') + 1);
  socket += ".sock";
  std::error_code failure;
  const std::filesystem::path absolute = std::filesystem::absolute(socket, failure);
  const bool is_possible = !failure && absolute.native().size() < sizeof(sockaddr_un::sun_path) &&
                           ::access(absolute.parent_path().c_str(), W_OK) == 0;
  return is_possible ? " --socket " + shell_word(socket) : "";
}

constexpr std::array k_store_uses = {
    StoreUse{"log",
             {{{"format", "arena"}, {"bare", "1"}, {"standalone", "1"}}},
             "echo hello | varve append --lines {}"},
    StoreUse{"queue",
             {{{"format", "tay"}, {"format-version", "2"}, {"retention", "7d", true}}},
             "varve job serve {}",
             true},
};

Result<Target> target_for_use(const Session& session, const StoreUse& use,
                              const std::string& path) {
  Arguments arguments = session.arguments();
  for (const ImpliedOption& option : use.options) {
    const std::string given = arguments.value(option.name, option.value);
    if (given != option.value && !option.is_default) {
      return usage_error(base::format("--as {0} implies --{1} {2}; leave out --{1}", use.name,
                                      option.name, option.value));
    }
    arguments.options[std::string(option.name)] = {given};
  }
  return new_target(Session(session.context(), session.command(), std::move(arguments)), path);
}

void print_report_for_use(Session& session, const Target& target, const StoreUse& use,
                          WriteReport made) {
  model::remove_member(made.detail, "note");  // it concerns the format's original engine
  const std::string next = base::format_runtime(use.next_command, shell_word(target.path));
  if (session.json()) {
    made.detail.set("next", next);
  }
  print_write_report(session, target, made);
  if (!session.json() && !made.dry_run) {
    // The JSON has no socket, because programs add their own.
    const std::string socket =
        use.is_served ? socket_option(session.context().files, target.path) : "";
    session.out().print("next: " + next + socket + '\n');
  }
}

Result<int> run_init(Session& session, const std::string& path) {
  const std::string name = session.arguments().value("as");
  const auto use = std::ranges::find(k_store_uses, name, &StoreUse::name);
  const bool has_use = use != k_store_uses.end();
  VARVE_ASSIGN(const Target target,
               has_use ? target_for_use(session, *use, path) : new_target(session, path));
  if (const auto parent = check_parent(session.context().files, path); !parent) {
    return report(session, parent.error());
  }
  VARVE_ASSIGN(WriteReport made,
               target.format->init(session.context().files, path, write_request(session, target)));
  if (has_use) {
    print_report_for_use(session, target, *use, std::move(made));
  } else {
    print_write_report(session, target, made);
  }
  return k_done;
}

const Registration k_init({
    .name = "init",
    .group = Group::write,
    .order = 1,
    .summary = "create an empty store",
    .description =
        "Creates an empty store. With --as, it is the log or the queue that the manual recommends, "
        "and the last line is the command to run next. With --format, it has that format's "
        "defaults. An existing store or file is never overwritten (exit code 73).\n\n"
        "A document is created by its program, because the file describes that program's types.",
    .operands = {{"STORE", "path of the new store"}},
    .examples = {{"init --as log outbox", "a log of arbitrary bytes"},
                 {"init --as queue jobs", "a job queue"},
                 {"init --format jss archive/", "an archive of many segments"},
                 {"init --format jss events.jss", "an empty event segment"},
                 {"init --format kladde heap.kladde", "a file for raw allocations"}},
    .options = {{"as", "USE",
                 "create a standalone log, or a queue that keeps ended jobs for 7 days unless "
                 "--retention is given",
                 0, false, "log queue"}},
    .shared = k_json_option | k_open_options | k_dry_run_option,
    .run = run_init,
    .page = "docs/reference/input.md",
});

}  // namespace

}  // namespace varve::cli
