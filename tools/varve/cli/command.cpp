// SPDX-License-Identifier: MIT OR Apache-2.0
#include "cli/command.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

namespace varve::cli {

namespace {

std::vector<const Command*>& table() {
  static std::vector<const Command*> sorted;
  return sorted;
}

struct SharedOption {
  std::uint32_t set;
  Option option;
};

const std::vector<SharedOption>& shared_options() {
  static const std::vector<SharedOption> list = {
      {k_json_option, {"json", "", "print results and failures as JSON"}},
      {k_json_option,
       {"int64", "FORM", "how to print 64-bit integers in JSON", 0, false, "number string"}},
      {k_log_options,
       {"seq", "A..B", "only sequence numbers A to B, inclusive; either end may be omitted"}},
      {k_log_options,
       {"since", "TIME",
        "only records at or after TIME: 2026-07-04T12:00Z, 2026-07-04, '1h ago', yesterday, "
        "@SECONDS, or microseconds since 1970"}},
      {k_log_options, {"until", "TIME", "only records before TIME"}},
      {k_log_options, {"limit", "N", "at most N records"}},
      {k_log_options, {"reverse", "", "newest first"}},
      {k_payload_option,
       {"payload", "FORM", "how payloads are printed (default json)", 0, false,
        "json base64 hex sha256 none text"}},
      {k_findings_option, {"max-findings", "N", "list at most N findings (default 10000)"}},
      {k_dry_run_option, {"dry-run", "", "show what would be written, but change nothing"}},
      {k_open_options, {"format", "FORMAT", "use this format instead of detecting it"}},
      {k_open_options,
       {"threads", "N", "threads to use (default: the cores available to the process)"}},
      {k_open_options,
       {"max-memory", "SIZE", "refuse units that need more memory (default 1G; suffixes K M G)"}},
      {k_open_options,
       {"api-key-file", "FILE", "API key for an http(s):// store (for Bluesky's: $VARVE_API_KEY)"}},
      {k_open_options,
       {"ca-file", "FILE",
        "CA certificates for an https:// store (default: $SSL_CERT_FILE or the system's trust "
        "store)"}},
      {k_progress_option,
       {"progress", "WHEN", "report progress on stderr: on a terminal, never, or as JSON Lines", 0,
        false, "auto never json"}},
  };
  return list;
}

// Adds what a format offers; an option that is there already gets the format's words added.
void merge(std::vector<Option>& options, std::string_view format, Option option) {
  option.help = std::string(format) + ": " + option.help;
  const auto same = std::find_if(options.begin(), options.end(),
                                 [&](const Option& o) { return o.name == option.name; });
  if (same == options.end()) {
    options.push_back(std::move(option));
    return;
  }
  same->help += "; " + option.help;
  same->repeatable = same->repeatable || option.repeatable;
  for (const std::string& choice : split_words(option.choices)) {
    if (!same->choices.empty() && !lists_word(same->choices, choice)) {
      same->choices += ' ' + choice;
    }
  }
  if (option.choices.empty()) {
    same->choices.clear();
  }
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) {
    row[j] = j;
  }
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = std::exchange(row[0], i);
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t changed = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = std::exchange(row[j], std::min({row[j] + 1, row[j - 1] + 1, changed}));
    }
  }
  return row[b.size()];
}

}  // namespace

Registration::Registration(Command command) : command_(std::move(command)) {
  table().push_back(&command_);
  std::ranges::sort(table(), [](const Command* a, const Command* b) {
    return std::tie(a->group, a->order, a->name) < std::tie(b->group, b->order, b->name);
  });
}

std::span<const Command* const> commands() { return table(); }

const Command* find_command(std::string_view name) {
  for (const Command* command : commands()) {
    if (command->name == name) {
      return command;
    }
  }
  return nullptr;
}

const Command* nearest_command(std::string_view name) {
  const Command* best = nullptr;
  std::size_t best_distance = 3;
  for (const Command* command : commands()) {
    const std::size_t distance = edit_distance(name, command->name);
    const bool writes = command->group == Group::write || command->name == "torture";
    if (!writes && distance < best_distance && distance < command->name.size()) {
      best = command;
      best_distance = distance;
    }
  }
  return best;
}

const Option* nearest_option(std::string_view name, std::span<const Option> options) {
  const Option* best = nullptr;
  std::size_t best_distance = 3;
  for (const Option& option : options) {
    const bool abbreviates = name.size() >= 3 && option.name.starts_with(name);
    const std::size_t distance = abbreviates ? 1 : edit_distance(name, option.name);
    if (!option.hidden && distance < best_distance && 2 * distance <= option.name.size()) {
      best = &option;
      best_distance = distance;
    }
  }
  return best;
}

std::vector<Option> format_options(const Format& format, std::string_view verb) {
  std::vector<Option> options;
  const auto add = [&](const auto& spec, bool repeatable, bool filters) {
    if (lists_word(spec.verbs, verb)) {
      options.push_back({std::string(spec.name), std::string(spec.value_name),
                         std::string(spec.help), 0, repeatable, std::string(spec.choices), true,
                         filters});
      options.back().hidden = spec.help.empty();
    }
  };
  for (const FilterSpec& filter : format.filters()) {
    add(filter, filter.repeatable, true);
  }
  for (const OptionSpec& option : format.options()) {
    add(option, option.value_name.ends_with("..."), false);
  }
  return options;
}

std::vector<Option> options_of(const Command& command, std::span<const Format* const> formats) {
  std::vector<Option> options = command.options;
  std::vector<Option> offered;
  for (const Format* format : formats) {
    for (Option& option : format_options(*format, command.name)) {
      merge(offered, format->name(), std::move(option));
    }
  }
  for (const SharedOption& shared : shared_options()) {
    const bool own = std::any_of(command.options.begin(), command.options.end(),
                                 [&](const Option& o) { return o.name == shared.option.name; });
    if ((command.shared & shared.set) != 0 && !own) {
      options.push_back(shared.option);
      if (shared.option.name == "format") {
        for (const Format* format : formats) {
          options.back().choices += options.back().choices.empty() ? "" : " ";
          options.back().choices += format->name();
        }
      }
    }
  }
  options.insert(options.end(), offered.begin(), offered.end());
  options.push_back({"color", "WHEN", "colour in text output", 0, false, "auto always never"});
  options.push_back({"help", "", "print the help for ordinary tasks", 'h'});
  options.push_back({"help-all", "", "print the help with every option"});
  return options;
}

std::vector<Option> listed_options_of(const Command& command,
                                      std::span<const Format* const> formats) {
  const bool is_init = command.name == "init";
  const bool local_only =
      command.group == Group::write && !lists_word("feed mirror record", command.name);
  std::vector<Option> options = options_of(command, formats);
  std::erase_if(options, [&](const Option& option) {
    return option.hidden || (local_only && lists_word("api-key-file ca-file", option.name)) ||
           (lists_word("init torture", command.name) &&
            lists_word("api-key-file ca-file threads max-memory", option.name));
  });
  for (Option& option : options) {
    option.rare = lists_word(
                      "int64 max-findings threads max-memory api-key-file ca-file progress "
                      "color help-all",
                      option.name) ||
                  (option.name == "format" && !is_init);
  }
  return options;
}

}  // namespace varve::cli
