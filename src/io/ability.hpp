// SPDX-License-Identifier: MIT OR Apache-2.0
// Finds what a file, directory or file system can do beyond its interface, also through wrappers.
#pragma once

#include <type_traits>

namespace varve::io {

template <class Interface>
class Wrapper {
 public:
  virtual ~Wrapper() = default;
  virtual Interface& inner() const = 0;
};

// The outermost layer of `object` that is an Ability, or null. Calls on it bypass the wrappers
// around that layer; a wrapper that must see them implements the ability itself.
template <class Ability, class Interface>
auto* ability(Interface& object) {
  static_assert(std::is_abstract_v<Interface>, "pass a File, Directory or FileSystem");
  using Found = std::conditional_t<std::is_const_v<Interface>, const Ability, Ability>;
  Interface* layer = &object;
  auto* found = dynamic_cast<Found*>(layer);
  while (found == nullptr && layer != nullptr) {
    const auto* wrapper = dynamic_cast<const Wrapper<std::remove_const_t<Interface>>*>(layer);
    layer = wrapper != nullptr ? &wrapper->inner() : nullptr;
    found = dynamic_cast<Found*>(layer);
  }
  return found;
}

}  // namespace varve::io
