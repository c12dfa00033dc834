// The bytes of every message, with all fields set. If a line changes, nodes of other versions cannot be understood. A
// new message needs new lines, which the failing test prints.
#include <sstream>

#include "net/message_ref.h"
#include "net/messages/message_table.h"
#include "node/model/protocol/change_messages.h"
#include "node/model/protocol/chunk_messages.h"
#include "node/model/protocol/chunk_read_messages.h"
#include "node/model/protocol/client_lease_messages.h"
#include "node/model/protocol/feed_messages.h"
#include "node/model/protocol/lookup_messages.h"
#include "node/model/protocol/mirror_messages.h"
#include "node/model/protocol/session_messages.h"
#include "node/model/protocol/trash_messages.h"
#include "node/model/protocol/upload_messages.h"
#include "tests/unit/net/golden_messages.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;

namespace {

// Sets every field to a different value, so that swapped fields are detected.
class Filler {
 public:
  template <class... Fields>
  void operator()(Fields&... fields) {
    (fill(fields), ...);
  }

 private:
  template <class T>
  void fill(T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      value = true;
    } else if constexpr (std::is_integral_v<T>) {
      value = T();
      for (std::size_t i = 0; i < sizeof(T); ++i) value = static_cast<T>(value | static_cast<T>(T(next()) << (8 * i)));
    } else if constexpr (std::is_enum_v<T>) {
      value = max_enum_value(T());
    } else {
      value.visit_fields(*this);
    }
  }
  void fill(std::string& text) { text = "text" + std::to_string(next()); }
  void fill(ByteVector& bytes) { bytes = {next(), next(), next()}; }
  void fill(Id& id) { fill(id.bytes); }
  template <std::size_t N>
  void fill(std::array<std::uint8_t, N>& bytes) {
    for (std::uint8_t& byte : bytes) byte = next();
  }
  template <class T>
  void fill(std::vector<T>& list) {
    list.resize(2);
    for (T& item : list) fill(item);
  }
  template <class T>
  void fill(std::optional<T>& value) {
    fill(value.emplace());
  }
  template <class A, class B>
  void fill(std::pair<A, B>& value) {
    fill(value.first);
    fill(value.second);
  }
  void fill(const Extensions&) {}
  template <class... T>
  void fill(std::variant<T...>& value) {
    fill(value.template emplace<0>());
  }
  std::uint8_t next() { return static_cast<std::uint8_t>(++last_ % 120 + 1); }
  unsigned last_ = 0;
};

template <class Message>
ByteVector filled() {
  Message message{};
  Filler filler;
  message.visit_fields(filler);
  return encode(message);
}

template <class Method>
std::string lines_of() {
  const MethodInfo& info = Method::kInfo;
  std::ostringstream out;
  out << info.number << ' ' << info.name << '\n';
  out << "  request [" << to_hex(filled<typename Method::Request>()) << "]\n";
  out << "  response [" << to_hex(filled<typename Method::Response>()) << "]\n";
  return out.str();
}

template <class... T>
std::string lines_of_alternatives(const std::variant<T...>&) {
  return (("  operation [" + to_hex(filled<T>()) + "]\n") + ...);
}

template <class Message>
void expect_round_trip() {
  ByteVector bytes = filled<Message>();
  auto message = decode<Message>(bytes);
  REQUIRE(message.ok());
  EXPECT_EQ(to_hex(encode(*message)), to_hex(bytes));
  // No field is zero, so a zero at the end is an empty list of extensions, which may be missing.
  ByteView required = bytes;
  while (!required.empty() && required.back() == 0) required = required.first(required.size() - 1);
  for (std::size_t size = 0; size < required.size(); ++size) {
    // So may the last extensions as a whole, which begin with their length, and those of the field before.
    auto are_extensions = [&bytes](std::size_t at) {
      return at <= bytes.size() && Decoder(ByteView(bytes).subspan(at)).finish_extensible().ok();
    };
    const bool before_extensions = are_extensions(size) || are_extensions(size + 1 + bytes[size]);
    if (!before_extensions) EXPECT(!Decodable(*message).decode(required.first(size)).ok());
  }
  bytes.push_back(1);
  EXPECT(!Decodable(*message).decode(bytes).ok());
  bytes.push_back(7);
  EXPECT(Decodable(*message).decode(bytes).ok());
}

}  // namespace

TEST_CASE("every message has its original bytes") {
  std::string golden = kGoldenMessages;
#define X(num, Name, ...)                             \
  {                                                   \
    std::string lines = lines_of<Name>();             \
    INFO("expected in golden_messages/:\n", lines);   \
    EXPECT_NE(golden.find(lines), std::string::npos); \
  }
  VORTEX_MESSAGES(X)
#undef X
}

TEST_CASE("every operation of ChangeFiles has its original bytes") {
  const std::string lines = lines_of_alternatives(node::FileOperation());
  INFO("expected in golden_messages/:\n", lines);
  EXPECT_NE(std::string(kGoldenMessages).find(lines), std::string::npos);
}

TEST_CASE("every message can be decoded, also with an unknown field, and truncated ones are refused") {
#define X(num, Name, ...)             \
  expect_round_trip<Name::Request>(); \
  expect_round_trip<Name::Response>();
  VORTEX_MESSAGES(X)
#undef X
}

TEST_CASE("methods are found by their numbers, and unknown numbers are not") {
  std::size_t found = 0;
  for (std::uint32_t number = 0; number <= 0xffff; ++number) {
    const MethodInfo* info = find_method(static_cast<std::uint16_t>(number));
    if (!info) continue;
    ++found;
    EXPECT_EQ(info->number, number);
  }
  EXPECT_EQ(found, all_methods().size());
}
