// SPDX-License-Identifier: MIT OR Apache-2.0
// One program, compiled once with the macros and once with reflection instead.
//
//   game save FILE      creates the file
//   game load FILE      checks its value, without converting it
//   game earlier FILE   creates it as an earlier release would
//   game upgrade FILE   converts that, and checks the value
#include <cstdio>
#include <varve/kladde_document.hpp>

namespace kladde = varve::kladde;

#ifdef __cpp_impl_reflection
#define MACRO(...)
#define ANNOTATION(...) [[= __VA_ARGS__]]
#define NAMED(type, member, stored) ANNOTATION(kladde::name(#stored)) type member
#else
#define MACRO(...) __VA_ARGS__
#define ANNOTATION(...)
#define NAMED(type, member, stored) type stored
#endif

namespace foreign {
struct Point {
  float x = 0, y = 0;
};
enum Layer : signed char { ground = -1, sky = 4 };
MACRO(VARVE_KLADDE_ENUM(Layer, ground, sky))
// It is an aggregate, but StoredAs comes first.
struct Colour {
  unsigned char red = 0, green = 0;
};
}  // namespace foreign
MACRO(VARVE_KLADDE_DECLARE(foreign::Point, x, y))

template <>
struct varve::kladde::StoredAs<foreign::Colour> {
  static int store(const foreign::Colour& colour) { return colour.red << 8 | colour.green; }
  static foreign::Colour load(int both) {
    return {static_cast<unsigned char>(both >> 8), static_cast<unsigned char>(both)};
  }
};

namespace game {

enum class Kind { archer, knight, first ANNOTATION(kladde::skip) = archer };
MACRO(VARVE_KLADDE_ENUM(Kind, archer, knight))

struct Named {
  std::string title;
};
struct Placed {
  foreign::Point at;
  foreign::Layer layer = foreign::sky;
};
struct Unit : Named, Placed {
  Kind kind = Kind::first;
  char grades[2]{};
  MACRO(VARVE_KLADDE_CHECKED_STRUCT(Unit, title, at, layer, kind, grades))
};

template <class T>
struct Tree {
  T leaf{};
  std::vector<Tree> below;
  MACRO(VARVE_KLADDE_CHECKED_STRUCT(Tree, leaf, below))
};

class Purse {
 public:
  Purse() = default;
  explicit Purse(int coins) : coins_(coins) {}
  int coins() const { return coins_; }
  MACRO(VARVE_KLADDE_CHECKED_STRUCT(Purse, coins_))

 private:
  int coins_ = 0;
};

struct Idle {
  MACRO(VARVE_KLADDE_CHECKED_STRUCT(Idle))
};
// A macro takes precedence.
struct Move {
  int from = 0, to = 0;
  VARVE_KLADDE_CHECKED_STRUCT(Move, to, from)
};

struct ANNOTATION(kladde::removed("weather")) Saved {};

struct Save : Saved {
  ANNOTATION(kladde::formerly("troops", "army")) std::map<int, Unit> units;
  NAMED(int, turn_, turn) = 1;
  Tree<foreign::Colour> colours;
  Purse purse;
  std::vector<std::variant<Idle, Move, Kind, std::vector<Unit>>> orders;
  ANNOTATION(kladde::skip) const char* cache = nullptr;
  MACRO(VARVE_KLADDE_STRUCT(Save, units, turn, colours, purse, orders))
  MACRO(VARVE_KLADDE_RENAMED(troops, army, units))
  MACRO(VARVE_KLADDE_REMOVED(weather))
};

struct EarlierSave {
  std::map<int, Unit> army;
  std::string weather;
  MACRO(VARVE_KLADDE_CHECKED_STRUCT(EarlierSave, army, weather))
};

}  // namespace game

#ifdef __cpp_impl_reflection
template <>
inline constexpr bool varve::kladde::all_members<game::Purse> = true;
#endif

namespace {

using namespace game;
using File = kladde::Document<Save>;

Unit knight() { return {{"Kay"}, {{1, 2}, foreign::ground}, Kind::knight, {'a', 'b'}}; }

bool has_knight(const Save& save) {
  const Unit& unit = save.units.at(7);
  return unit.title == "Kay" && unit.at.y == 2 && unit.layer == foreign::ground &&
         unit.kind == Kind::knight && unit.grades[1] == 'b';
}

varve::Result<bool> run(std::string_view verb, const std::string& path) {
  if (verb == "earlier") {
    VARVE_TRY(kladde::Document<EarlierSave>::create(path, {{{7, knight()}}, "rain"}));
    return true;
  }
  if (verb == "save") {
    VARVE_ASSIGN(File file, File::open_evolving(path));
    VARVE_TRY(file.root().set({{},
                               {{7, knight()}},
                               9,
                               {{1, 2}, {{{3, 4}, {}}}},
                               Purse(30),
                               {Idle(), Move{5, 6}},
                               "cached"}));
    VARVE_TRY(file.root().field(&Save::units).at(7).field(&Unit::title).set("Kay"));
    VARVE_TRY(file.close());
    return true;
  }
  VARVE_ASSIGN(File file, verb == "load" ? File::open(path) : File::open_evolving(path));
  VARVE_ASSIGN(const Save save, file.root().get());
  return has_knight(save) && save.cache == nullptr &&
         (verb != "load" || (save.colours.below.at(0).leaf.green == 4 && save.purse.coins() == 30 &&
                             std::get<Move>(save.orders.at(1)).to == 6));
}

}  // namespace

int main(int argc, char** argv) {
  const varve::Result<bool> is_right = argc == 3 ? run(argv[1], argv[2]) : false;
  if (!is_right) {
    std::puts(is_right.error().text().c_str());
  }
  return is_right && *is_right ? 0 : 1;
}
