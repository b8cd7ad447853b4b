// SPDX-License-Identifier: MIT OR Apache-2.0
#include "terminal/line_editor.hpp"

#include <dlfcn.h>
#include <fcntl.h>

#include <algorithm>
#include <cctype>
#include <clocale>
#include <cstdio>
#include <filesystem>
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
  enum Outcome : std::uint8_t { end_of_input = 2, refresh = 4, redisplay = 8, beep = 9 };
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

class Libedit final : public LineEditor {
 public:
  Libedit(const EditApi& api, int input, int output, std::string history_path, Words words)
      : api_(api),
        history_path_(std::move(history_path)),
        words_(std::move(words)),
        input_(stream_of(input, "r")),
        output_(stream_of(output, "w")),
        history_(api.history_init(), api.history_end),
        editor_(nullptr, api.el_end) {}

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
    // The narrow form of this call leaks copies of the two texts.
    api_.el_wset(
        editor_.get(), EditApi::add_function, L"varve-complete", L"complete a name",
        +[](void* editor, int) noexcept -> unsigned char { return of(editor).complete(); });
    for (const auto& [key, function] :
         {std::pair{"^I", "varve-complete"}, std::pair{"^R", "em-inc-search-prev"},
          std::pair{"^W", "ed-delete-prev-word"}, std::pair{"\\e[3~", "ed-delete-next-char"}}) {
      set(EditApi::bind, key, function, nullptr);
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

  // Extends the word before the cursor as far as all candidates agree, or else lists them.
  EditApi::Outcome complete() {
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
      api_.el_insertstr(editor_.get(), " ");  // a pasted statement is indented
      return EditApi::refresh;
    }
    auto known = words_(std::string(line.begin, line.end));
    if (!known) {
      return EditApi::end_of_input;
    }
    std::vector<std::string>& words = *known;
    std::erase_if(words, [&](const std::string& word) { return !word.starts_with(typed); });
    if (words.empty()) {
      return EditApi::beep;
    }
    std::string common = words.front();
    std::string list = "\n";
    for (const std::string& word : words) {
      common.erase(std::ranges::mismatch(common, word).in1, common.end());
      list += printable(word) + "  ";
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
  std::string prompt_;
  bool saved_ = true;  // the file has every entry of this prompt
  OwnedStream input_;
  OwnedStream output_;
  std::unique_ptr<void, void (*)(void*)> history_;
  std::unique_ptr<void, void (*)(void*)> editor_;  // last: it uses the others
};

}  // namespace

std::unique_ptr<LineEditor> LineEditor::open(int input, int output, std::string history_path,
                                             Words words) {
  if (!is_terminal(input) || !is_terminal(output) || InUtf8::locale() == nullptr || !libedit()) {
    return nullptr;
  }
  auto editor = std::make_unique<Libedit>(*libedit(), input, output, std::move(history_path),
                                          std::move(words));
  return editor->start() ? std::move(editor) : nullptr;
}

}  // namespace varve::terminal
