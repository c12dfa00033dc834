#include "tests/scenarios/raft_node.h"

#include <algorithm>
#include <utility>

#include "base/deadline.h"
#include "base/endian.h"
#include "base/hash.h"
#include "base/log.h"
#include "dht/groups/term_exchange.h"
#include "net/channel.h"
#include "net/messages/raft.h"
#include "tests/sim/dice.h"

namespace vnetfs::sim {

namespace {
constexpr Duration kProposalTimeout = seconds(4);

}  // namespace

GroupModel& GroupSetup::model(dht::groups::GroupId group) {
  auto& model = models[group];
  if (!model) model = std::make_unique<GroupModel>(*world, group);
  return *model;
}

GroupNode::GroupNode(Env& env, GroupSetup& shared, std::size_t number, std::uint64_t boot_epoch)
    : RaftMember(env, shared, number, boot_epoch), shared_(shared) {}

std::unique_ptr<dht::groups::StateMachine> GroupNode::make(dht::groups::GroupId group, std::string) {
  return std::make_unique<HistoryMachine>(env_, shared_.model(group));
}

HistoryMachine* GroupNode::tally(dht::groups::GroupId group) {
  return host_ ? static_cast<HistoryMachine*>(host_->machine(group)) : nullptr;
}

Task<Status> GroupNode::open() {
  CO_RETURN_IF_ERROR(co_await open_host(*this));
  start();
  if (shared_.managed && number_ == 1) tasks_.spawn(create_groups());
  if (shared_.clients)
    for (const auto& [group, model] : shared_.models) tasks_.spawn(client(group));
  co_return Status();
}

Task<void> GroupNode::create_groups() {
  if (shared_.created) co_return;
  std::vector<dht::groups::GroupId> missing;
  for (const auto& [group, model] : shared_.models)
    if (!host_->view(group)) missing.push_back(group);
  Status created = co_await host_->create(std::move(missing));
  shared_.created = created.ok();
}

Task<Status> GroupNode::propose_one(GroupModel& model, dht::groups::GroupId group) {
  std::uint64_t command = model.new_command();
  ByteVector bytes(8 + env_.random().below(shared_.padding + 1));
  store_le(bytes.data(), command);
  std::uint64_t before = model.last_acknowledged();
  auto answer = co_await host_->propose(group, std::move(bytes), env_.now() + kProposalTimeout);
  if (!answer.ok()) co_return answer.error();
  model.acknowledged(load_le<std::uint64_t>(answer->data()), command, before);
  co_return Status();
}

Task<Status> GroupNode::read_one(GroupModel& model, dht::groups::GroupId group) {
  std::uint64_t seen = model.last_acknowledged();
  Status barrier = co_await host_->read_barrier(group, env_.now() + kProposalTimeout);
  if (!barrier.ok()) co_return barrier;
  if (HistoryMachine* machine = tally(group)) model.read(machine->last_index(), seen);
  co_return Status();
}

Task<void> GroupNode::client(dht::groups::GroupId group) {
  GroupModel& model = shared_.model(group);
  while (true) {
    bool write = env_.random().chance(0.6);
    Status outcome;
    if (shared_.quiet) {
      outcome = Code::busy;
    } else if (write) {
      outcome = co_await propose_one(model, group);
    } else {
      outcome = co_await read_one(model, group);
    }
    if (outcome.is(Code::cancelled)) break;
    Duration pause = outcome.ok() ? milliseconds(env_.random().below(40)) : milliseconds(50);
    Status slept = co_await sleep_for(env_, pause);
    if (!slept.ok()) break;
  }
}

void start_group_node(Machine& machine, GroupSetup& shared, std::size_t number) {
  machine.start([&machine, &shared, number](Env& env) -> std::unique_ptr<Program> {
    return std::make_unique<GroupNode>(env, shared, number, machine.processes() + 1);
  });
}

}  // namespace vnetfs::sim
