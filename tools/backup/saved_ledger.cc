#include "tools/backup/saved_ledger.h"

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "node/client/remote/remote_ledger.h"

namespace vnetfs::backup {
namespace {

// At most 96 MiB, and usually 100 KiB.
constexpr std::uint64_t kLedgerEntriesAtOnce = 512;
constexpr std::size_t kLedgerChunkBytes = 1 * kMiB;

// The checkpoint of what the previous backup has of this ledger, and its chunks. Otherwise the size is 0.
node::SignedCheckpoint saved_before(const Repository& repository, std::uint32_t number,
                                    const node::SignedCheckpoint& now, std::vector<Id>& chunks) {
  auto previous = repository.summary(number - 1);
  if (!previous.ok()) return {};
  auto old = node::SignedCheckpoint::parse(previous->administration.checkpoint);
  if (!old.ok() || old->key != now.key || old->size > now.size) return {};
  for (const Id& hash : previous->administration.ledger)
    if (!repository.has(repository.name_of({ObjectKind::chunk, hash}))) return {};
  chunks = std::move(previous->administration.ledger);
  return *old;
}

// `damaged` unless the entries lead from one checkpoint to the other.
Task<Status> save_entries(node::RemoteLedger ledger, node::SignedCheckpoint old, node::SignedCheckpoint now,
                          const AddChunk& add, std::vector<Id>& chunks) {
  const Error differs(Code::damaged, "the entries in the cluster are not those that its checkpoint covers");
  std::string lines;
  const node::VisitEntry keep = [&](const std::string& entry, const node::MerkleTree& before) -> Status {
    if (old.size > 0 && before.size == old.size && before.root() != old.root) return differs;
    lines.append(entry).append("\n");
    return Status();
  };
  ledger.visit_gap = [&lines](const node::LedgerGap& gap) {
    lines.append(gap.to_line()).append("\n");
    return Status();
  };
  while (old.size < now.size) {
    const std::uint64_t end = std::min(old.size + kLedgerEntriesAtOnce, now.size);
    CO_ASSIGN_OR_RETURN(const node::MerkleTree tree, co_await ledger.read(old.size, end, keep));
    old.size = tree.size;
    old.root = tree.root();
    for (; lines.size() >= (old.size == now.size ? 1 : kLedgerChunkBytes); lines.erase(0, kLedgerChunkBytes)) {
      const ByteView content = as_bytes(std::string_view(lines).substr(0, kLedgerChunkBytes));
      const ObjectKey key = key_of_content(ObjectKind::chunk, content);
      CO_RETURN_IF_ERROR(co_await add(key, content));
      chunks.push_back(key.hash);
    }
  }
  if (now.size > 0 && old.root != now.root) co_return differs;
  co_return Status();
}

}  // namespace

Task<Status> save_ledger(remote::Remote& from, const Repository& repository, AddChunk add, Summary& summary) {
  node::RemoteLedger ledger(from.session, from.timeout);
  CO_ASSIGN_OR_RETURN(const node::SignedCheckpoint now, co_await ledger.checkpoint());
  std::vector<Id> chunks;
  auto find = [&] { return saved_before(repository, summary.number, now, chunks); };
  node::SignedCheckpoint old = co_await from.env.pool().run(find);
  Status saved = co_await save_entries(ledger, old, now, add, chunks);
  if (saved.is(Code::damaged) && std::exchange(old.size, 0) > 0) {
    chunks.clear();
    saved = co_await save_entries(ledger, old, now, add, chunks);
  }
  CO_RETURN_IF_ERROR(saved);
  summary.administration.ledger = std::move(chunks);
  summary.administration.checkpoint = now.text;
  co_return Status();
}

Status export_saved_ledger(const Repository& repository, const Summary& summary, const std::string& path) {
  if (summary.administration.checkpoint.empty())
    return Error(Code::not_found,
                 "backup " + std::to_string(summary.number) +
                     " has no ledger: back up /, or a tenant's tree with a key of its own administrator");
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) return Error(Code::exists, path + " exists; choose another name");
  std::ofstream file(path, std::ios::binary);
  for (const Id& hash : summary.administration.ledger) {
    if (!file) break;
    const ObjectKey key{ObjectKind::chunk, hash};
    ASSIGN_OR_RETURN(const ByteVector lines, repository.read(key));
    file << as_text(lines);
  }
  if (file << '\n' << summary.administration.checkpoint << std::flush) return Status();
  return remote::local_error(errno, "write", remote::local_file(path));
}

}  // namespace vnetfs::backup
