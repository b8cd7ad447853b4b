// SPDX-License-Identifier: MIT OR Apache-2.0
// The types of a program in eleven releases. Each makes one change, which its comment names.
#pragma once

#include "varve/kladde_document.hpp"

namespace varve::kladde::test::shop {

enum class Tier0 : std::uint8_t { basic, gold };
VARVE_KLADDE_ENUM(Tier0, basic, gold)
enum class Tier3 : std::uint32_t { trial, basic, silver, gold };
VARVE_KLADDE_ENUM(Tier3, trial, basic, silver, gold)

struct Cash {
  VARVE_KLADDE_CHECKED_STRUCT(Cash)
};
struct Card {
  std::string number;
  VARVE_KLADDE_CHECKED_STRUCT(Card, number)
};
namespace later {
struct Card {
  std::uint8_t months = 12;
  std::string number;
  VARVE_KLADDE_CHECKED_STRUCT(Card, months, number)
};
}  // namespace later

struct Address0 {
  std::string street;
  VARVE_KLADDE_CHECKED_STRUCT(Address0, street)
};
struct Address2 {
  std::string street;
  std::string country = "DE";
  VARVE_KLADDE_CHECKED_STRUCT(Address2, street, country)
};

template <class Tier, class Address>
struct Buyer {
  Tier tier{};
  Address address;
  std::variant<Cash, Card> payment;
  VARVE_KLADDE_CHECKED_STRUCT(Buyer, tier, address, payment)
};
template <class... Payment>
struct Reordered {
  std::variant<Payment...> payment;
  Address2 address;
  Tier3 tier{};
  VARVE_KLADDE_CHECKED_STRUCT(Reordered, payment, address, tier)
};

template <class Entry>
using ByNumber = std::map<std::uint16_t, Entry>;

struct Release0 {
  std::int32_t price = 0;  // euros
  ByNumber<Buyer<Tier0, Address0>> customers;
  std::vector<std::int16_t> sales;
  std::string motto;
  VARVE_KLADDE_CHECKED_STRUCT(Release0, price, customers, sales, motto)
};

template <class Customers, class Sales = std::vector<std::int16_t>, class Motto = std::string,
          class Price = std::int32_t>
struct Outlet {
  std::vector<std::string> hours{"9-17"};
  Price price = 0;
  Customers customers;
  Sales sales;
  Motto motto;
  VARVE_KLADDE_CHECKED_STRUCT(Outlet, hours, price, customers, sales, motto)
};

using Release1 = Outlet<ByNumber<Buyer<Tier0, Address0>>>;  // a field
using Release2 = Outlet<ByNumber<Buyer<Tier0, Address2>>>;  // a nested field
using Release3 = Outlet<ByNumber<Buyer<Tier3, Address2>>>;  // enumerators that shift the others
using Release4 = Outlet<ByNumber<Reordered<Cash, Card>>>;   // another order
using Release5 = Outlet<ByNumber<Reordered<std::string, Card, Cash>>>;  // an alternative
using Customer6 = Reordered<std::string, later::Card, Cash>;
using Release6 = Outlet<ByNumber<Customer6>>;  // a field of an alternative
using Customers7 = std::unordered_map<std::int64_t, Customer6>;
using Release7 = Outlet<Customers7, PackedVector<std::int32_t>>;  // wider keys and elements
using Motto8 = std::optional<SmallString>;
using Release8 = Outlet<Customers7, PackedVector<std::int32_t>, Motto8>;  // an optional
using Release9 = Outlet<Customers7, PackedVector<std::int32_t>, Motto8, std::int64_t>;  // cents
struct Release10 : Release9 {  // a field, after the step
  double tax = 0.19;
  // NOLINTNEXTLINE(bugprone-derived-method-shadowing-base-method): it replaces the base's fields
  VARVE_KLADDE_CHECKED_STRUCT(Release10, hours, price, customers, sales, motto, tax)
};

template <class Cents>
Migrations<Cents> steps_to_cents() {
  return Migrations<Release8>().then<Cents>([](const Release8& old) {
    Cents cents;
    static_cast<Release9&>(cents) = {old.hours, std::int64_t{100} * old.price, old.customers,
                                     old.sales, old.motto};
    return cents;
  });
}

}  // namespace varve::kladde::test::shop
