#include "net/messages/method.h"

#include <array>

#include <algorithm>
#include "net/messages/message_table.h"

namespace vnetfs::net {

namespace {

constexpr auto sorted_rows() {
  std::array rows = {
#define X(num, Name, Request, Response, ...) VORTEX_METHOD_INFO(num, Name, __VA_ARGS__),
      VORTEX_MESSAGES(X)
#undef X
  };
  std::ranges::sort(rows, {}, &MethodInfo::number);
  return rows;
}
constexpr auto kTable = sorted_rows();
static_assert(std::ranges::adjacent_find(kTable, {}, &MethodInfo::number) == kTable.end(), "a number is used twice");

constexpr bool limits_fit() {
  for (const MethodInfo& method : kTable)
    if (method.body_max > kFrameBodyMax || method.request_payload_max > kPayloadMax ||
        method.response_payload_max > kPayloadMax)
      return false;
  return true;
}
static_assert(limits_fit());

constexpr std::size_t kNumberMax = 1023;
static_assert(kTable.back().number <= kNumberMax);

constexpr auto index_by_number() {
  std::array<std::uint16_t, kNumberMax + 1> index{};  // row + 1; 0 for none
  for (std::size_t i = 0; i < kTable.size(); ++i) index[kTable[i].number] = static_cast<std::uint16_t>(i + 1);
  return index;
}
constexpr auto kIndex = index_by_number();

}  // namespace

const char* to_string(Role role) {
  constexpr std::array kNames = {"unauthenticated", "joiner", "client", "member"};
  return kNames.at(static_cast<std::size_t>(role));
}

const MethodInfo* find_method(std::uint16_t number) {
  if (number > kNumberMax || kIndex[number] == 0) return nullptr;
  return &kTable[kIndex[number] - 1];
}

MethodInfo unlisted_method(std::uint16_t number) {
  return VORTEX_METHOD_INFO(number, Unknown, kFrameBodyMax, kPayloadMax, kPayloadMax, own, false, member, normal);
}

std::span<const MethodInfo> all_methods() { return kTable; }

}  // namespace vnetfs::net
