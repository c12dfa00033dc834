#include "base/error.h"

#include <array>

#include "base/check.h"

namespace vnetfs {

namespace {
constexpr std::array kTable = {
#define X(name, number, exit_status, retry, text) CodeInfo{Code::name, #name, exit_status, retry, text},
    VORTEX_ERRORS(X)
#undef X
};

// Numbers start at 1 and have no gaps, so that a code is an index into the table.
constexpr bool numbered_in_order() {
  for (std::size_t i = 0; i < kTable.size(); ++i)
    if (static_cast<std::size_t>(kTable[i].code) != i + 1) return false;
  return true;
}
static_assert(numbered_in_order());
static_assert(kTable.size() <= UINT8_MAX, "Error::number() has one byte for the code");
}  // namespace

Code code_from_number(std::uint16_t number) {
  return number >= 1 && number <= kTable.size() ? static_cast<Code>(number) : Code::internal;
}

const CodeInfo& code_info(Code code) {
  return kTable[static_cast<std::size_t>(code_from_number(static_cast<std::uint16_t>(code))) - 1];
}

Error::Error(Code code) : code_(code) {}
Error::Error(Code code, std::string message) : code_(code), message_(std::move(message)) {}
Error::Error(Code code, Reason reason, std::string message)
    : code_(code), reason_(reason), message_(std::move(message)) {}
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

std::uint16_t Error::number() const {
  return static_cast<std::uint16_t>(static_cast<unsigned>(code_) | static_cast<unsigned>(reason_) << 8);
}

Error Error::from_number(std::uint16_t number, std::string message) {
  return Error(code_from_number(number & 0xff), static_cast<Reason>(number >> 8), std::move(message));
}

std::string_view Error::message() const {
  if (message_.empty()) return code_info(code_).text;
  return message_;
}

std::string Error::to_string() const {
  std::string text = code_info(code_).name;
  if (!message_.empty()) text.append(": ").append(message_);
  return text;
}

void Error::fail_value_access() const { check_failed(__FILE__, __LINE__, "the result is ok()", to_string()); }

Error&& Error::with_context(std::string_view context) && {
  message_ = std::string(context).append(": ").append(message());
  return std::move(*this);
}

}  // namespace vnetfs
