// The input as an entry, a checkpoint, a proof, an export, a digest of content, and each record of the ledger.
#include <sstream>

#include "base/check.h"
#include "node/managers/ledger/ledger_records.h"
#include "node/model/ledger/content_digest.h"
#include "node/model/ledger/ledger_export.h"
#include "node/model/ledger/outbox.h"

using namespace vnetfs;
using namespace vnetfs::node;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, size);
  const std::string text(as_text(input));
  const std::string entry = LedgerEvent{.path = text}.to_entry();
  CHECK(!entry.contains('\n') && LedgerEvent::parse(entry)->path == text);
  if (auto proof = EntryProof::parse(text); proof.ok()) CHECK(EntryProof::parse(proof->to_text()).ok());
  std::istringstream stream(text);
  auto visit = [](const std::string& line, const MerkleTree&) {
    std::istringstream file(std::string(8, '\0'));
    if (auto event = LedgerEvent::parse(line); event.ok()) (void)has_content(file, 8, event->content);
    return Status();
  };
  (void)read_export(stream, visit, [](const LedgerGap&) { return Status(); }).ok();
  if (auto pending = decode_record<PendingEvents>(input); pending.ok()) (void)pending->entries();
  if (auto head = decode_record<LedgerHead>(input); head.ok()) head->tree.append(head->tree.root());
  if (auto segment = decode_record<LedgerSegment>(input); segment.ok()) segment->before.append(Id());
  (void)decode_record<AppendedEvents>(input).ok();
  return 0;
}
