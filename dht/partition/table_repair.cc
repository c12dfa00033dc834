#include "dht/partition/table_repair.h"

namespace vnetfs::dht {

namespace {
struct NoOtherReplicas final : groups::OtherReplicas {
  std::size_t count() const override { return 0; }
  Task<Result<ByteVector>> ask(std::size_t, ByteVector) override { co_return Code::not_found; }
};
}  // namespace

Task<Result<bool>> matches_totals(Env& env, RecordView view, const Partition& state) {
  std::vector<RecordTotals> expected;
  for (const SnapshotEpochs::RetainedEpoch& epoch : state.epochs().retained()) expected.push_back(epoch.totals);
  expected.push_back(state.records().totals());
  CO_ASSIGN_OR_RETURN(const auto counted, co_await count_records(env, std::move(view), state.epochs().positions()));
  co_return counted == expected;
}

Task<Status> TableRepair::run(groups::OtherReplicas& others) {
  CO_RETURN_IF_ERROR(co_await examine());
  if (!remains_.empty()) {
    CO_ASSIGN_OR_RETURN(const MergePlan plan, co_await compactor_.begin_repair());
    Result<Merged> repaired = co_await reconstruct_verified(plan.input, others);
    // A damaged or late replica may have added records that are deleted here, to holes that lack nothing.
    NoOtherReplicas alone;
    if (repaired.is(Code::damaged) && others.count() > 0) repaired = co_await reconstruct_verified(plan.input, alone);
    compactor_.end_repair(plan, repaired);
    CO_RETURN_IF_ERROR(repaired);
    CO_RETURN_IF_ERROR(co_await examine());
  }
  if (!remains_.empty()) co_return Error(Code::damaged, "more damage has appeared during the repair");
  files_.clear_damage();
  co_return Status();
}

Task<Status> TableRepair::examine() {
  std::map<std::uint32_t, TableRemains> found;
  std::set<std::uint32_t> numbers;
  const TableList tables = state_.records().view().tables;
  for (const TablePtr& table : *tables) {
    const Status scrubbed = co_await scrub(env_, table);
    if (scrubbed.ok()) continue;
    if (!scrubbed.is(Code::damaged)) co_return scrubbed;
    CO_ASSIGN_OR_RETURN(found[table->info().number], co_await find_remains(table));
    numbers.insert(table->info().number);
  }
  remains_ = std::move(found);
  compactor_.exclude_from_merges(std::move(numbers));
  co_return Status();
}

ReadableRecords TableRepair::readable(RecordView view) const {
  ReadableRecords records{.view = std::move(view), .positions = state_.epochs().positions()};
  std::vector<TablePtr> tables;
  for (const TablePtr& table : *records.view.tables) {
    const auto damaged = remains_.find(table->info().number);
    const TableRemains remains = damaged == remains_.end() ? TableRemains{table} : damaged->second;
    if (remains.table) tables.push_back(remains.table);
    records.holes.insert(records.holes.end(), remains.holes.begin(), remains.holes.end());
  }
  records.view.tables = std::make_shared<const std::vector<TablePtr>>(std::move(tables));
  return records;
}

Task<Result<Merged>> TableRepair::reconstruct_verified(RecordView tables, groups::OtherReplicas& others) {
  CO_ASSIGN_OR_RETURN(const Reconstruction made,
                      co_await reconstruct(files_, readable(tables), others, ValueFiles::keep));
  Partition candidate = state_.copy();
  candidate.records().replace(0, *tables.tables, made.table, made.complete_after);
  CO_ASSIGN_OR_RETURN(const bool matches, co_await matches_totals(env_, candidate.records().view(), candidate));
  if (!matches) co_return Error(Code::damaged, "no other replica has provided the records of the damaged blocks");
  co_return Merged{.table = made.table, .dropped = made.complete_after};
}

Task<Result<ByteVector>> TableRepair::answer(ByteVector question) const {
  CO_ASSIGN_OR_RETURN(Hole wanted, decode<Hole>(question));
  ReadableRecords records = readable(state_.records().view());
  CO_ASSIGN_OR_RETURN(const Excerpt excerpt,
                      co_await read_excerpt(env_, std::move(records), state_.settled(), std::move(wanted)));
  co_return encode(excerpt);
}

}  // namespace vnetfs::dht
