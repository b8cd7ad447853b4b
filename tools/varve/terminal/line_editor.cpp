// SPDX-License-Identifier: MIT OR Apache-2.0
#include "terminal/line_editor.hpp"

#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <cctype>
#include <clocale>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <utility>

#include "terminal/stream.hpp"
#include "terminal/style.hpp"

namespace varve::terminal {

namespace {

// The part of <histedit.h> that is used here.
struct EditApi {
  enum Setting : std::uint8_t {
    prompt = 0,
    keys = 2,
    handles_signals = 3,
    bind = 4,
    add_function = 9,
    use_history = 10,
    client_data = 14
  };
  enum HistoryCall : std::uint8_t {
    set_size = 1,
    enter = 10,
    load = 17,
    save = 18,
    clear = 19,
    set_unique = 20
  };
  enum Outcome : std::uint8_t { done = 0, end_of_input = 2, refresh = 4, redisplay = 8, beep = 9 };
  struct Line {
    const char* begin;
    const char* cursor;
    const char* end;
  };
  struct Event {
    int number;
    const char* text;
  };

  void* (*el_init)(const char*, FILE*, FILE*, FILE*) = nullptr;
  void (*el_end)(void*) = nullptr;
  int (*el_set)(void*, int, ...) = nullptr;
  int (*el_wset)(void*, int, ...) = nullptr;
  int (*el_get)(void*, int, ...) = nullptr;
  int (*el_source)(void*, const char*) = nullptr;
  const char* (*el_gets)(void*, int*) = nullptr;
  const Line* (*el_line)(void*) = nullptr;
  int (*el_insertstr)(void*, const char*) = nullptr;
  void* (*history_init)() = nullptr;
  void (*history_end)(void*) = nullptr;
  int (*history)(void*, Event*, int, ...) = nullptr;
};

std::optional<EditApi> load_libedit() {
  // Debian's name, and that of the other distributions.
  void* library = dlopen("libedit.so.2", RTLD_NOW | RTLD_LOCAL);
  library = library != nullptr ? library : dlopen("libedit.so.0", RTLD_NOW | RTLD_LOCAL);
  EditApi api;
  const auto find = [&]<class Function>(const char* name, Function& out) {
    out = reinterpret_cast<Function>(dlsym(library, name));
    return out != nullptr;
  };
  const bool complete = library != nullptr && find("el_init", api.el_init) &&
                        find("el_end", api.el_end) && find("el_set", api.el_set) &&
                        find("el_wset", api.el_wset) && find("el_get", api.el_get) &&
                        find("el_source", api.el_source) && find("el_gets", api.el_gets) &&
                        find("el_line", api.el_line) && find("el_insertstr", api.el_insertstr) &&
                        find("history_init", api.history_init) &&
                        find("history_end", api.history_end) && find("history", api.history);
  return complete ? std::optional(api) : std::nullopt;
}

const std::optional<EditApi>& libedit() {
  static const std::optional<EditApi> api = load_libedit();
  return api;
}

// libedit drops what its locale cannot decode, and Varve's text is UTF-8 in every locale.
class InUtf8 {
 public:
  static locale_t locale() {
    static const locale_t utf8 = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
    return utf8;
  }
  InUtf8() : outer_(::uselocale(locale())) {}
  InUtf8(const InUtf8&) = delete;
  InUtf8& operator=(const InUtf8&) = delete;
  ~InUtf8() { ::uselocale(outer_); }

 private:
  locale_t outer_;
};

using OwnedStream = std::unique_ptr<FILE, int (*)(FILE*)>;

OwnedStream stream_of(int descriptor, const char* mode) {
  return {::fdopen(::fcntl(descriptor, F_DUPFD_CLOEXEC, 0), mode), std::fclose};
}

// Between these, a terminal sends the keys of varve-begin-paste and varve-end-paste around a paste.
constexpr const char* k_mark_pastes = "\x1b[?2004h";
constexpr const char* k_stop_marking_pastes = "\x1b[?2004l";

constexpr std::pair<const char*, const char*> k_key_bindings[] = {
    {"^I", "varve-complete"},
    {"^R", "em-inc-search-prev"},
    {"^W", "ed-delete-prev-word"},
    {"\\e[3~", "ed-delete-next-char"},
    {"\\e[200~", "varve-begin-paste"},
    {"\\e[201~", "varve-end-paste"},
    {"\\e[1~", "ed-move-to-beg"},  // Home and End in tmux
    {"\\e[4~", "ed-move-to-end"},
    {"\\eOd", "ed-prev-word"},  // Ctrl-Left and Ctrl-Right in rxvt
    {"\\eOc", "em-next-word"},
    {"\\e[2~", "ed-ignore"},  // Insert, Page Up and Page Down
    {"\\e[5~", "ed-ignore"},
    {"\\e[6~", "ed-ignore"},
};

// A digit from 2 to 8 in place of `?` stands for Shift, Alt, Ctrl or a combination. libedit would
// insert the end of a sequence that it does not know.
constexpr std::pair<const char*, const char*> k_modified_key_bindings[] = {
    {"\\e[1;?D", "ed-prev-word"},        {"\\e[1;?C", "em-next-word"},
    {"\\e[1;?A", "ed-prev-history"},     {"\\e[1;?B", "ed-next-history"},
    {"\\e[1;?H", "ed-move-to-beg"},      {"\\e[1;?F", "ed-move-to-end"},
    {"\\e[3;?~", "em-delete-next-word"},
};

class Libedit final : public LineEditor {
 public:
  Libedit(const EditApi& api, int input, int output, std::string history_path, Words words,
          IsLiteral is_literal)
      : api_(api),
        history_path_(std::move(history_path)),
        words_(std::move(words)),
        is_literal_(std::move(is_literal)),
        input_(stream_of(input, "r")),
        output_(stream_of(output, "w")),
        history_(api.history_init(), api.history_end),
        editor_(nullptr, api.el_end) {}
  ~Libedit() override {
    if (marks_pastes_) {
      std::fputs(k_stop_marking_pastes, output_.get());
    }
  }

  bool start() {
    constexpr int k_max_history_entries = 1000;
    const InUtf8 utf8;
    if (input_ && output_ && history_) {
      editor_.reset(api_.el_init("varve", input_.get(), output_.get(), output_.get()));
    }
    if (!editor_) {
      return false;
    }
    call_history(EditApi::set_size, k_max_history_entries);
    call_history(EditApi::set_unique, 1);
    call_history(EditApi::load, history_path_.c_str());
    set(EditApi::client_data, this);
    set(EditApi::keys, "emacs");
    set(EditApi::handles_signals, 1);  // restores the terminal, and then raises the signal again
    set(EditApi::use_history, api_.history, history_.get());
    set(EditApi::prompt, +[](void* editor) { return of(editor).prompt_.c_str(); });
    bind_keys();
    const char* const type = std::getenv("TERM");
    marks_pastes_ = type != nullptr && std::string_view(type) != "dumb";
    if (marks_pastes_) {
      std::fputs(k_mark_pastes, output_.get());
    }
    api_.el_source(editor_.get(), nullptr);  // the user's ~/.editrc
    return true;
  }

  std::optional<std::string> read(const std::string& prompt) override {
    const InUtf8 utf8;
    prompt_ = prompt;
    int count = 0;
    const char* const line = api_.el_gets(editor_.get(), &count);
    std::fflush(output_.get());
    completed_.clear();
    in_paste_ = in_paste_ && line != nullptr;  // Ctrl-C discards the end of a paste
    return line != nullptr && count > 0 ? std::optional<std::string>(line) : std::nullopt;
  }

  // Another prompt may have added to the file meanwhile.
  void remember(const std::string& entry) override {
    std::error_code ignored;
    const std::filesystem::path path(history_path_);
    const auto status = std::filesystem::status(path, ignored);
    if (saved_ && is_regular_file(status)) {
      call_history(EditApi::clear, 0);
      call_history(EditApi::load, path.c_str());
    }
    call_history(EditApi::enter, entry.c_str());
    if (!exists(status) || is_regular_file(status)) {  // saving would change the mode of a device
      std::filesystem::create_directories(path.parent_path(), ignored);
      saved_ = call_history(EditApi::save, path.c_str()) > 0;
    }
  }

 private:
  static Libedit& of(void* editor) {
    void* self = nullptr;
    libedit()->el_get(editor, EditApi::client_data, &self);
    return *static_cast<Libedit*>(self);
  }
  void set(EditApi::Setting setting, auto... values) {
    api_.el_set(editor_.get(), setting, values...);
  }
  int call_history(EditApi::HistoryCall call, auto value) {
    EditApi::Event event{};
    return api_.history(history_.get(), &event, call, value);
  }

  template <auto method>
  void add_function(const wchar_t* name) {
    // The narrow form of this call leaks copies of the name and the description.
    api_.el_wset(
        editor_.get(), EditApi::add_function, name, name,
        +[](void* editor, int) noexcept -> unsigned char { return (of(editor).*method)(); });
  }

  void bind_keys() {
    add_function<&Libedit::press_tab>(L"varve-complete");
    add_function<&Libedit::mark_paste<true>>(L"varve-begin-paste");
    add_function<&Libedit::mark_paste<false>>(L"varve-end-paste");
    for (const auto& [key, function] : k_key_bindings) {
      set(EditApi::bind, key, function, nullptr);
    }
    for (const auto& [pattern, function] : k_modified_key_bindings) {
      for (char modifiers = '2'; modifiers <= '8'; ++modifiers) {
        std::string key = pattern;
        std::ranges::replace(key, '?', modifiers);
        set(EditApi::bind, key.c_str(), function, nullptr);
      }
    }
  }

  template <bool begins>
  EditApi::Outcome mark_paste() {
    in_paste_ = begins;
    return EditApi::done;
  }

  EditApi::Outcome insert_tab() {
    api_.el_insertstr(editor_.get(), "\t");
    return EditApi::refresh;
  }

  std::string before_cursor() const {
    const EditApi::Line& line = *api_.el_line(editor_.get());
    return {line.begin, line.cursor};
  }

  EditApi::Outcome press_tab() {
    if (in_paste_ || is_literal_(before_cursor())) {
      return insert_tab();
    }
    // Not every terminal marks a paste, but its next character is then already waiting.
    pollfd input{::fileno(input_.get()), POLLIN, 0};
    const bool may_be_pasted = ::poll(&input, 1, 0) > 0 && before_cursor() != completed_;
    const EditApi::Outcome outcome = complete(may_be_pasted);
    completed_ = before_cursor();
    return outcome;
  }

  // Extends the word before the cursor as far as all candidates agree, or else lists them.
  EditApi::Outcome complete(bool may_be_pasted) {
    const EditApi::Line& line = *api_.el_line(editor_.get());
    std::string typed;
    for (const char* at = line.cursor; at != line.begin; --at) {
      const auto byte = static_cast<unsigned char>(at[-1]);
      if (std::isalnum(byte) == 0 && byte != '_') {
        break;
      }
      typed.insert(0, 1, static_cast<char>(std::tolower(byte)));
    }
    if (typed.empty() && (line.cursor == line.begin || line.cursor[-1] != '.')) {
      return insert_tab();
    }
    auto known = words_(std::string(line.begin, line.end));
    if (!known) {
      return EditApi::end_of_input;
    }
    std::vector<std::string>& words = *known;
    std::erase_if(words, [&](const std::string& word) { return !word.starts_with(typed); });
    if (words.empty()) {
      return may_be_pasted ? insert_tab() : EditApi::beep;
    }
    std::string common = words.front();
    std::string list = "\n";
    for (const std::string& word : words) {
      common.erase(std::ranges::mismatch(common, word).in1, common.end());
      list += printable(word) + "  ";
    }
    if (common.size() == typed.size() && may_be_pasted) {
      return insert_tab();
    }
    if (common.size() > typed.size() || words.size() == 1) {
      api_.el_insertstr(editor_.get(), common.c_str() + typed.size());
      return EditApi::refresh;
    }
    std::fputs((list + '\n').c_str(), output_.get());
    return EditApi::redisplay;
  }

  const EditApi& api_;
  std::string history_path_;
  Words words_;
  IsLiteral is_literal_;
  bool marks_pastes_ = false;
  bool in_paste_ = false;
  std::string completed_;  // the line up to the cursor, after the last Tab
  std::string prompt_;
  bool saved_ = true;  // the file has every entry of this prompt
  OwnedStream input_;
  OwnedStream output_;
  std::unique_ptr<void, void (*)(void*)> history_;
  std::unique_ptr<void, void (*)(void*)> editor_;  // last: it uses the others
};

}  // namespace

std::unique_ptr<LineEditor> LineEditor::open(int input, int output, std::string history_path,
                                             Words words, IsLiteral is_literal) {
  if (!is_terminal(input) || !is_terminal(output) || InUtf8::locale() == nullptr || !libedit()) {
    return nullptr;
  }
  auto editor = std::make_unique<Libedit>(*libedit(), input, output, std::move(history_path),
                                          std::move(words), std::move(is_literal));
  return editor->start() ? std::move(editor) : nullptr;
}

}  // namespace varve::terminal
