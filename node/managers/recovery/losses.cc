#include "node/managers/recovery/losses.h"

#include "dht/partition/key_space.h"
#include "dht/tables/record_view.h"
#include "node/model/schema/journal_record.h"
#include "node/model/schema/keys.h"
#include "node/model/schema/trash.h"

namespace vnetfs::node {

namespace {

using LossKind = dht::Loss::Kind;

constexpr Duration kLossTimeout = seconds(10);
constexpr std::uint32_t kLossesListedAtOnce = 128;

// The name of the entry at the end of a range, if it is in this part of a directory.
std::string bound_text(const char* word, ByteView bound, const Id& part) {
  if (!dht::is_sort_key(bound) || dht::key_in(bound).partition_key != part) return "";
  const std::optional<ByteView> name = name_in(dht::key_in(bound).name, RecordKind::entry);
  return name ? word + ("'" + std::string(as_text(*name).substr(0, as_text(*name).find('\0'))) + "'") : "";
}

std::string loss_text(const dht::Loss& loss) {
  switch (loss.kind) {
    case LossKind::blocks:
      return "lost the records in a damaged part of a table";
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
    case LossKind::outdated:
      break;
  }
  return "may lack its last change";
}

}  // namespace

Losses::Losses(dht::Records& records, const dht::groups::Recoveries& recoveries, std::uint32_t partitions)
    : records_(records), recoveries_(recoveries), bins_(trash_bins(partitions)) {}

void Losses::note(BatchPlan& plan, const Id& partition_key, const dht::Loss& loss) const {
  const std::uint32_t partition = dht::partition_of(partition_key, static_cast<std::uint32_t>(bins_.size()));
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
    net::RecoveryLoss named{.partition = request.partition, .what = loss_text(loss)};
    if (const auto trashed = name_in(loss.key, RecordKind::trash)) {
      const std::string_view path = as_text(*trashed).substr(0, as_text(*trashed).find('\0'));
      named.path = path.substr(0, path.find_last_not_of('/') + 1);
      named.what = "in the trash " + named.what;
    } else if (loss.kind >= LossKind::record) {
      // Other records are restored by the check, or show as a loss of their file.
      const bool has_path = name_in(loss.key, RecordKind::entry) || name_in(loss.key, RecordKind::header);
      if (!has_path && loss.kind != LossKind::siblings) continue;
      const Result<std::string> path = co_await path_of(loss.key);
      if (path.is(Code::not_found)) continue;
      CO_RETURN_IF_ERROR(path);
      named.path = path->empty() ? "/" : *path;
    }
    response.losses.push_back(std::move(named));
  }
  co_return response;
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
