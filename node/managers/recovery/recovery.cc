#include "node/managers/recovery/recovery.h"

#include "base/run_to_end.h"
#include "net/typed_handlers.h"
#include "node/managers/recovery/lost_data.h"

namespace vnetfs::node {

namespace {

template <class Method>
Task<Result<typename Method::Response>> answer_with(LostData lost, typename Method::Request request) {
  co_return co_await lost.answer(request);
}

}  // namespace

Recovery::Recovery(Env& env, net::Dispatcher& dispatcher, dht::Membership& membership, Metadata& metadata,
                   AccessRegistryAdapter& keys, FilesStack& files, Placement& placement, RepairPort& copies,
                   const NoteRecovery& note)
    : groups_(metadata.host().recovery()),
      watch_(env, membership, groups_),
      surveyor_(env, membership, metadata.host()),
      coordinator_(env, membership, groups_, surveyor_, keys, note),
      shards_(env, membership, placement, files.chunk_service()),
      references_(env, membership, metadata.records(), files.reader(), placement, copies, shards_),
      check_(env, membership, metadata, references_, note),
      releases_(env.loop()) {
  // This node must not send requests to old leaders that do not know of the recovery yet.
  groups_.on_learned = [this, &table = metadata.table()](const net::Recovery& recovery) {
    table.require_epoch(recovery.partition, recovery.epoch);
    check_.wake();
    if (on_checked && recovery.stage == net::RecoveryStage::checked) on_checked();
  };
  for (const auto& [partition, recovery] : groups_.known().all()) groups_.on_learned(recovery);

  shards_.serve(dispatcher);
  dispatcher.on<net::ListRecoveries>([this](net::RequestContext&, net::ListRecoveriesRequest& request) {
    return Result<net::ListRecoveriesResponse>(watch_.list(request));
  });
  dispatcher.on<net::SurveyReplicas>(
      [this](net::RequestContext, auto request) { return surveyor_.answer(std::move(request)); });
  dispatcher.on<net::RecordRecoveries>(
      [this](net::RequestContext, auto request) { return coordinator_.record(std::move(request.recoveries)); });
  dispatcher.on<net::RebuildPartition>(
      [this](net::RequestContext, auto request) { return groups_.rebuild(std::move(request)); });
  dispatcher.on<net::RestoreRecords, net::ListFileRecords>(
      [this](net::RequestContext, auto request) { return check_.answer(std::move(request)); });
  dispatcher.on<net::ListLosses>(
      [this](net::RequestContext, auto request) { return check_.losses().list(std::move(request)); });
  auto lost_data = [this, &env, &membership, &metadata, &files](const net::RequestContext& context) {
    return LostData(env, membership, metadata, files.snapshots(), check_.losses(), references_,
                    std::dynamic_pointer_cast<const Rights>(context.peer->rights));
  };
  dispatcher.on<net::ReviewLostChunks>([lost_data](net::RequestContext context, auto request) {
    return answer_with<net::ReviewLostChunks>(lost_data(context), request);
  });
  // Continues without its client, so that its snapshot does not stay.
  dispatcher.on<net::ReleaseLostFiles>([this, &env, lost_data](net::RequestContext context, auto request) {
    return run_to_end(env.loop(), releases_, answer_with<net::ReleaseLostFiles>(lost_data(context), request));
  });
  dispatcher.on<net::ReportRecovery>(
      [this](net::RequestContext, auto request) { return coordinator_.report(request.first); });
  dispatcher.on<net::RecoverPartitions>([this](net::RequestContext context, auto request) {
    return coordinator_.recover(std::move(request.partitions), context.peer->credential);
  });
}

void Recovery::start(JobScheduler& jobs) {
  watch_.start();
  check_.start(jobs);
}

Task<void> Recovery::retire() {
  co_await coordinator_.stop();
  co_await releases_.stop();
}

}  // namespace vnetfs::node
