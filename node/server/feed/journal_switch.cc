#include "node/server/feed/journal_switch.h"

namespace vnetfs::node {

namespace {
constexpr Duration kCursorKeyRenewedEvery = std::chrono::hours(24);
}

Task<Result<StoredRecord<CursorKey>>> read_cursor_key(dht::Records& records, Id bin, Duration timeout) {
  co_return co_await read_stored<CursorKey>(records, key_of(bin, RecordKind::cursor_key), timeout);
}

Task<Status> start_journals(Tree& tree, Duration timeout) {
  CO_ASSIGN_OR_RETURN(auto rules, co_await read_rules(tree, timeout));
  if (std::exchange(rules.value.journal, true)) {
    CO_RETURN_IF_ERROR(co_await publish_rules(tree, timeout));
  } else {
    const dht::Batch nothing;
    CO_RETURN_IF_ERROR(co_await write_rules(tree, std::move(rules), nothing, timeout));
  }
  const dht::Key key = key_of(tree.partition_keys().bins().front(), RecordKind::cursor_key);
  BatchPlan plan;
  plan.require_absent(key);
  plan.write(key, encode_record(CursorKey{tree.env().random().id(), tree.wall_now()}));
  CO_RETURN_IF_ERROR(co_await tree.records().commit(plan.take(), timeout));
  co_return Status();
}

Task<Result<StoredRecord<CursorKey>>> use_cursor_key(Tree& tree, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  CO_ASSIGN_OR_RETURN(auto key, co_await read_cursor_key(tree.records(), bin, timeout));
  if (!key.exists() || tree.wall_now() - key.value.used < kCursorKeyRenewedEvery.count()) co_return key;
  BatchPlan plan;
  plan.require_version(key_of(bin, RecordKind::cursor_key), key.version);
  plan.write(key_of(bin, RecordKind::cursor_key), encode_record(CursorKey{key.value.secret, tree.wall_now()}));
  (void)(co_await tree.records().commit(plan.take(), timeout)).ok();
  co_return co_await read_cursor_key(tree.records(), bin, timeout);
}

Task<Status> stop_unread_journals(Tree& tree, FileTime since, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  CO_ASSIGN_OR_RETURN(const auto key, co_await read_cursor_key(tree.records(), bin, timeout));
  if (!key.exists() || key.value.used + kCursorKeyRenewedEvery.count() >= since) co_return Status();
  CO_ASSIGN_OR_RETURN(auto rules, co_await read_rules(tree, timeout));
  rules.value.journal = false;
  BatchPlan plan;
  plan.require_version(key_of(bin, RecordKind::cursor_key), key.version);
  plan.erase(key_of(bin, RecordKind::cursor_key));
  co_return co_await write_rules(tree, std::move(rules), plan.take(), timeout);
}

}  // namespace vnetfs::node
