#include "node/server/namespace/settings_index.h"

#include <algorithm>

#include "node/model/schema/record_codec.h"

namespace vnetfs::node {

SettingsIndex::SettingsIndex(Tree& tree, std::optional<Id> after)
    : tree_(tree),
      bins_(tree.partition_keys().bins()),
      ancestors_(tree.env(), tree.records(), Ancestors::ForOneRequest()) {
  if (!after || bins_.empty()) return;
  partition_ = dht::partition_of(*after, static_cast<std::uint32_t>(bins_.size()));
  from_ = tree.partition_keys().settings_key(*after).name;
  from_.push_back(0);
}

Task<Result<std::optional<IndexedSettings>>> SettingsIndex::next(Duration timeout) {
  if (bins_.empty()) co_return Error(Code::busy, "the node is starting");
  const dht::ScanLimits limits{.records = 256};
  while (page_.empty()) {
    if (partition_ == bins_.size()) co_return std::nullopt;
    if (from_.empty()) from_ = begin_of(RecordKind::settings);
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await tree_.records().scan(bins_[partition_], from_,
                                                                      end_of(RecordKind::settings), limits, timeout));
    from_ = std::move(page.next);
    if (from_.empty()) ++partition_;
    page_ = std::move(page.records);
    std::erase_if(page_, [](const dht::Record& record) { return record.key.name.size() != 1 + Id::kSize; });
    std::ranges::reverse(page_);
  }
  IndexedSettings found{Id(), decode_record<DirectorySettings>(page_.back().value)};
  std::copy_n(page_.back().key.name.begin() + 1, Id::kSize, found.directory.bytes.begin());
  page_.pop_back();
  co_return std::optional(std::move(found));
}

Task<Result<std::string>> SettingsIndex::path_of(Id directory, Duration timeout) {
  const auto path = co_await ancestors_.path_of(directory, Ancestors::Source::cache, timeout);
  if (path.is(Code::not_found) || path.is(Code::stale)) co_return std::string();
  if (!path.ok()) co_return path.error();
  std::string text = path->to_string();
  if (text.size() > kPathMax) text.clear();
  co_return text;
}

}  // namespace vnetfs::node
