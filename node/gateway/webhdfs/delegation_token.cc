#include "node/gateway/webhdfs/delegation_token.h"

#include <algorithm>
#include <bit>

#include "node/gateway/http/shared_names.h"

namespace vnetfs::gateway::webhdfs {

namespace {

// A larger number begins with kLengthBase minus the count of its bytes.
constexpr unsigned kSingleByteMax = 127, kLengthBase = 0x90;

std::string writable_number(std::uint64_t number) {
  if (number <= kSingleByteMax) return std::string(1, static_cast<char>(number));
  unsigned bytes = static_cast<unsigned>(std::bit_width(number) + 7) / 8;
  std::string text(1, static_cast<char>(kLengthBase - bytes));
  while (bytes > 0) text.push_back(static_cast<char>(number >> (8 * --bytes)));
  return text;
}

std::string writable_text(std::string_view text) { return writable_number(text.size()).append(text); }

struct WritableReader {
  std::string_view rest;
  bool failed = false;

  std::string_view take(std::uint64_t count) {
    failed = failed || count > rest.size();
    const std::string_view taken = rest.substr(0, count);
    rest.remove_prefix(taken.size());
    return taken;
  }
  std::uint64_t big_endian(std::uint64_t count) {
    std::uint64_t value = 0;
    failed = failed || count == 0 || count > sizeof(value);
    for (const std::uint8_t byte : as_bytes(take(count))) value = value << 8 | byte;
    return value;
  }
  std::uint64_t number() {
    const std::uint64_t first = big_endian(1);
    return first <= kSingleByteMax ? first : big_endian(kLengthBase - first);
  }
  std::string_view text() { return take(number()); }
};

}  // namespace

std::string DelegationToken::identifier() const {
  const std::string none = writable_number(0);
  return none + writable_text(key) + none + none + writable_number(issued_ms) + writable_number(expires_ms) + none +
         none;
}

std::string DelegationToken::to_text() const {
  std::string text = to_base64(as_bytes(writable_text(identifier()) + writable_text(as_text(signature.bytes)) +
                                        writable_text(kind) + writable_text(service)));
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  std::erase(text, '=');
  return text;
}

std::optional<DelegationToken> DelegationToken::parse(std::string_view text) {
  std::string padded = std::string(text).append((4 - text.size() % 4) % 4, '=');
  std::ranges::replace(padded, '-', '+');
  std::ranges::replace(padded, '_', '/');
  const ByteVector bytes = from_base64(padded).value_or(ByteVector());
  WritableReader outer{as_text(bytes)};
  const std::string_view identifier = outer.text(), password = outer.text();
  DelegationToken token;
  token.kind = outer.text();
  token.service = outer.text();
  WritableReader inner{identifier};
  inner.take(1);
  token.key = inner.text();
  inner.take(2);
  token.issued_ms = inner.number();
  token.expires_ms = inner.number();
  if (outer.failed || token.identifier() != identifier || password.size() != token.signature.bytes.size())
    return std::nullopt;
  std::ranges::copy(as_bytes(password), token.signature.bytes.begin());
  return token;
}

}  // namespace vnetfs::gateway::webhdfs
