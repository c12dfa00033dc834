#include "node/model/ledger/ledger_event.h"

#include "node/model/ledger/text_fields.h"

namespace vnetfs::node {

namespace {
constexpr std::array kEntryFields = {&LedgerEvent::time,   &LedgerEvent::user,   &LedgerEvent::key,
                                     &LedgerEvent::action, &LedgerEvent::path,   &LedgerEvent::from,
                                     &LedgerEvent::detail, &LedgerEvent::content};
constexpr std::size_t kEscapedSize = 3;
}  // namespace

// Quotes keep a client from forging other names with a value.
LedgerEvent& LedgerEvent::with(std::string_view name, std::string_view value) {
  const char* quote = value.find_first_of(" \"") == std::string_view::npos ? "" : "\"";
  detail.append(detail.empty() ? "" : " ").append(name).append("=").append(quote);
  for (const char c : value) detail.append(c == '"' ? 2 : 1, c);
  detail.append(quote);
  if (detail.size() > kLedgerDetailMax) detail.replace(kLedgerDetailMax, std::string::npos, "...");
  return *this;
}

std::string LedgerEvent::to_entry() const {
  auto is_escaped = [](unsigned char c) { return c < ' ' || c == 0x7f || c == '%'; };
  std::string entry;
  entry.reserve(entry_size_max() / kEscapedSize);
  for (const auto field : kEntryFields) {
    for (std::string_view rest = this->*field; !rest.empty();) {
      const auto plain = static_cast<std::size_t>(std::ranges::find_if(rest, is_escaped) - rest.begin());
      entry.append(rest.substr(0, plain));
      if (plain == rest.size()) break;
      entry.append("%").append(to_hex(as_bytes(rest.substr(plain, 1))));
      rest.remove_prefix(plain + 1);
    }
    entry += '\t';
  }
  entry.pop_back();
  return entry;
}

std::size_t LedgerEvent::entry_size_max() const {
  std::size_t size = 0;
  for (const auto field : kEntryFields) size += (this->*field).size() + 1;
  return kEscapedSize * size;
}

// Later versions may add fields.
Result<LedgerEvent> LedgerEvent::parse(std::string_view entry) {
  if (std::ranges::count(entry, '\t') + 1 < std::ssize(kEntryFields))
    return Error(Code::damaged, "an entry of the ledger has too few fields");
  LedgerEvent event;
  for (const auto field : kEntryFields) {
    for (std::string_view rest = take_field(entry, '\t'); !rest.empty();) {
      std::array<std::uint8_t, 1> byte{static_cast<std::uint8_t>(rest.front())};
      const bool escaped = rest.front() == '%';
      if (escaped && !from_hex(rest.substr(1, 2), byte))
        return Error(Code::damaged, "an entry of the ledger is malformed");
      (event.*field).append(as_text(byte));
      rest.remove_prefix(escaped ? kEscapedSize : 1);
    }
  }
  return event;
}

}  // namespace vnetfs::node
