#include "node/managers/recovery/losses.h"

#include "base/hash.h"
#include "dht/partition/key_space.h"
#include "dht/tables/filter.h"
#include "dht/tables/record_view.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/journal_record.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/snapshot.h"
#include "node/model/schema/trash.h"
#include "node/server/access/access_registry.h"

namespace vnetfs::node {

namespace {

using LossKind = dht::Loss::Kind;

constexpr Duration kLossTimeout = seconds(10);
constexpr std::uint32_t kLossesListedAtOnce = 128;
constexpr RecordKind kKindsWithPath[] = {RecordKind::entry, RecordKind::header, RecordKind::trash,
                                         RecordKind::snapshot};

// The name of the entry at the end of a range, if it is in this part of a directory.
std::string bound_text(const char* word, ByteView bound, const Id& part) {
  if (!dht::is_sort_key(bound) || dht::key_in(bound).partition_key != part) return "";
  const std::optional<ByteView> name = name_in(dht::key_in(bound).name, RecordKind::entry);
  return name ? word + ("'" + std::string(as_text(*name).substr(0, as_text(*name).find('\0'))) + "'") : "";
}

std::string loss_text(const dht::Loss& loss) {
  switch (loss.kind) {
    case LossKind::blocks:
      return "lost the records in a damaged part of a table, also in snapshots";
    case LossKind::changes:
      return "may have lost changes in a damaged part of its log";
    case LossKind::checkpoint:
      return "lost its part of all snapshots, and changes that were in progress";
    case LossKind::record:
      return name_in(loss.key, RecordKind::header) ? "was created again; its owner, settings and names may be lost"
                                                   : "is lost";
    case LossKind::siblings:
      if (loss.range.newest == dht::kPresent) return "may lack a change of a name or file in it";
      return "may lack names" + bound_text(" after ", loss.range.from, loss.key.partition_key) +
             bound_text(" before ", loss.range.end, loss.key.partition_key);
    case LossKind::retained:
      return "may have lost a file in snapshots";
    case LossKind::outdated:
      break;
  }
  return "may lack its last change";
}

// Records without a path, of which the administrator must know that they may be lost.
struct SharedRecords {
  dht::Key first;
  std::uint8_t last_kind;
  const char* what;

  bool are_hit_by(const dht::Loss& loss) const {
    for (unsigned kind = first.name.front(); kind <= last_kind; ++kind) {
      if (loss.key.partition_key == first.partition_key && name_in(loss.key, RecordKind(kind))) return true;
      if (loss.kind <= LossKind::changes && may_have_held(loss.range, first.partition_key, RecordKind(kind)))
        return true;
    }
    return false;
  }
};

std::vector<SharedRecords> shared_records(const Id& bin) {
  auto of_kind = [](dht::Key key, const char* what) { return SharedRecords{key, key.name.front(), what}; };
  return {{key_of(AccessRegistry::keys_partition_key(), RecordKind('0')), 'z', "access keys, users or bucket policies"},
          {key_of(ledger_home(), RecordKind::ledger_head), std::uint8_t(RecordKind::ledger_segment),
           "entries of the ledger"},
          of_kind(key_of(bin, RecordKind::trash), "files in the trash"),
          of_kind(key_of(bin, RecordKind::settings), "quotas, or policies for the trash, snapshots or auditing")};
}

}  // namespace

bool may_have_held(const dht::Hole& hole, const Id& partition_key, RecordKind kind) {
  const auto range = dht::RecordRange::of(partition_key, begin_of(kind), end_of(kind));
  return hole.overlaps(range.from, range.end) &&
         dht::may_contain(hole.filter, xxh3(ByteView(range.from).first(dht::kKeyPrefixBytes)));
}

Losses::Losses(dht::Records& records, const dht::groups::Recoveries& recoveries, std::uint32_t partitions)
    : records_(records), recoveries_(recoveries), bins_(trash_bins(partitions)) {}

std::uint32_t Losses::partition_of(const Id& partition_key) const {
  return dht::partition_of(partition_key, static_cast<std::uint32_t>(bins_.size()));
}

void Losses::note(BatchPlan& plan, const Id& partition_key, const dht::Loss& loss) const {
  const std::uint32_t partition = partition_of(partition_key);
  plan.write({bins_[partition], loss.name(dht::groups::start_of(recoveries_.epoch_of(partition)))}, encode(loss));
}

Task<Result<dht::Page>> Losses::scan(std::uint32_t partition, ByteVector from) {
  const dht::Version rebuilt_at = dht::groups::start_of(recoveries_.epoch_of(partition));
  return records_.scan(bins_[partition], std::max(from, dht::Loss::first_name(0, LossKind())),
                       dht::Loss::first_name(rebuilt_at + 1, LossKind()), {.records = kLossesListedAtOnce},
                       kLossTimeout);
}

Task<Result<std::optional<dht::Record>>> Losses::get(dht::Key key) {
  return records_.get(std::move(key), kLossTimeout);
}

Task<Result<std::optional<std::vector<dht::Loss>>>> Losses::unchecked_ranges(std::uint32_t partition) {
  std::optional<std::vector<dht::Loss>> ranges;
  const auto recovery = recoveries_.all().find(partition);
  if (recovery == recoveries_.all().end() || recovery->second.stage == net::RecoveryStage::checked) co_return ranges;
  dht::Page page;
  do {
    CO_ASSIGN_OR_RETURN(page, co_await scan(partition, page.next));
    for (const dht::Record& record : page.records) {
      if (!ranges) ranges.emplace();
      CO_ASSIGN_OR_RETURN(dht::Loss loss, decode<dht::Loss>(record.value));
      if (loss.kind <= LossKind::changes) ranges->push_back(std::move(loss));
    }
  } while (!page.next.empty());
  co_return ranges;
}

Task<Result<net::ListLossesResponse>> Losses::list(net::ListLossesRequest request) {
  if (request.partition >= bins_.size()) co_return Code::invalid_argument;
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await scan(request.partition, std::move(request.from)));
  net::ListLossesResponse response{.next = std::move(page.next)};
  for (const dht::Record& record : page.records) {
    CO_ASSIGN_OR_RETURN(const dht::Loss loss, decode<dht::Loss>(record.value));
    if (loss.kind == LossKind::retained) {
      CO_ASSIGN_OR_RETURN(const auto near, co_await locate(loss.key, ""));
      response.losses.push_back({request.partition, "", loss_text(loss) + (near ? ", at or below " + near->path : "")});
      continue;
    }
    if (loss.kind < LossKind::record) response.losses.push_back({request.partition, "", loss_text(loss)});
    for (const SharedRecords& shared : shared_records(bins_[request.partition]))
      if (partition_of(shared.first.partition_key) == request.partition && shared.are_hit_by(loss))
        response.losses.push_back({request.partition, "", std::string("may have lost ") + shared.what});
    // Other records are restored by the check, or show as a loss of their file.
    auto is_of_kind = [&loss](RecordKind kind) { return name_in(loss.key, kind).has_value(); };
    if (loss.kind != LossKind::siblings && std::ranges::none_of(kKindsWithPath, is_of_kind)) continue;
    CO_ASSIGN_OR_RETURN(auto named, co_await locate(loss.key, loss_text(loss)));
    if (named) response.losses.push_back(std::move(*named));
  }
  co_return response;
}

Task<Result<std::optional<net::RecoveryLoss>>> Losses::locate(dht::Key key, std::string what) {
  net::RecoveryLoss named{.partition = partition_of(key.partition_key), .what = std::move(what)};
  if (const auto trashed = name_in(key, RecordKind::trash)) {
    const std::string_view path = as_text(*trashed).substr(0, as_text(*trashed).find('\0'));
    named.path = path.substr(0, path.find_last_not_of('/') + 1);
    named.what = "in the trash " + named.what;
    co_return is_listed_in_trash(key.name) ? std::optional(named) : std::nullopt;
  }
  const Result<std::string> path = co_await path_of(std::move(key));
  if (path.is(Code::not_found)) co_return std::optional<net::RecoveryLoss>();
  CO_RETURN_IF_ERROR(path);
  named.path = path->empty() ? "/" : *path;
  co_return std::optional(named);
}

Task<Result<std::string>> Losses::path_of(dht::Key key) {
  Id inode = key.partition_key;
  CO_ASSIGN_OR_RETURN(const auto part, co_await get(key_of(key.partition_key, RecordKind::part)));
  if (part) {
    CO_ASSIGN_OR_RETURN(const PartHeader header, decode_record<PartHeader>(part->value));
    inode = header.directory;
  }
  CO_ASSIGN_OR_RETURN(std::string path, co_await path_of_inode(inode));
  if (const auto name = name_in(key, RecordKind::entry)) path += "/" + std::string(as_text(*name));
  if (const auto name = name_in(key, RecordKind::snapshot))
    path += "/" + std::string(kSnapshotsName) + "/" + std::string(as_text(*name));
  co_return path;
}

Task<Result<std::string>> Losses::path_of_inode(Id id) {
  std::string path;
  const dht::ScanLimits first{.records = 1};
  CO_ASSIGN_OR_RETURN(const dht::Page links, co_await records_.scan(id, begin_of(RecordKind::link),
                                                                    end_of(RecordKind::link), first, kLossTimeout));
  if (const auto link = links.records.empty() ? std::nullopt : link_name_in(links.records.front().key)) {
    id = link->directory;
    path = "/" + link->name;
  }
  while (id != kRootDirectory) {
    if (path.size() > kPathMax) co_return "…" + path;
    CO_ASSIGN_OR_RETURN(const auto record, co_await get(key_of(id, RecordKind::header)));
    if (!record) co_return Code::not_found;
    const Result<DirectoryHeader> header = decode_record<DirectoryHeader>(record->value);
    if (!header.ok()) co_return Code::not_found;
    path.insert(0, "/" + header->name);
    id = header->parent;
  }
  co_return path;
}

}  // namespace vnetfs::node
