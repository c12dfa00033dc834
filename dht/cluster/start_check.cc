#include "dht/cluster/start_check.h"

#include <algorithm>
#include <utility>

#include "base/join_or_cancel.h"
#include "base/log.h"
#include "dht/cluster/call_once.h"
#include "dht/ring/spread.h"
#include "net/typed_handlers.h"

namespace vnetfs::dht {

namespace {
constexpr Duration kAnswerWithin = seconds(2);
// For members that are asked only because they may know others.
constexpr Duration kOthersAnswerWithin = milliseconds(500);
constexpr Duration kAskAgain = milliseconds(100);
// While the start cannot be confirmed.
constexpr Duration kAskLater = seconds(1);
constexpr Duration kLearnPause = seconds(1);
// A running process responds to this immediately.
constexpr Duration kNameWithin = milliseconds(500);
constexpr Duration kSlowFor = seconds(2);
// If no node responds, a node that needs no other for its decisions starts anyway: soon if no other node has replicas
// of its groups, and otherwise after a time in which others can restart.
constexpr Duration kAloneAfter = seconds(2), kSoleVoterAfter = seconds(30);
// If only nodes respond that never shared a group with this one, and other nodes lead all its groups, its replicas are
// given up after this time.
constexpr Duration kReplacedAfter = seconds(30);
// How long a node that accepts old data waits for the others to start, since one of them may have newer data.
constexpr Duration kAcceptAfter = seconds(60);
constexpr std::size_t kMembersAskedMax = 64, kMetMax = 1024;
constexpr std::size_t kReplicasAnswered = 16'384;
// A node with an old disk asks again within this time.
constexpr Duration kOldDiskReported = seconds(10);
constexpr std::uint64_t kWaitingMsMax = std::uint64_t(1000) * 60 * 60 * 24 * 365;

// The disks of a machine may have been restored together, so they vouch for each other only if there are too few other
// machines to ask.
bool is_independent(const MemberDirectory& directory, const NodeId& self, const NodeId& other,
                    const std::set<NodeId>& witnesses) {
  if (!directory.are_siblings(self, other)) return true;
  Spread machines = spread_of(witnesses, directory);
  machines.add(directory.domains(self));
  return machines.distinct(Spread::kMachine) < 3;
}

}  // namespace

struct StartCheck::Answers {
  explicit Answers(Loop& loop) : ended(loop) {}
  std::set<NodeId> witnesses, missing;  // those asked, and those of them that have not responded
  std::size_t awaited = 0;              // calls in progress
  WaitPoint ended;
  // The first round only needs the witnesses. Later ones also look for other members and the leaders of groups.
  bool first_round = false;
  bool complete() const { return awaited == 0 || (first_round && missing.empty() && !witnesses.empty()); }

  std::vector<net::Target> responded;
  bool informed = false;         // a node responded that can know this node's log
  bool refused = false;          // a node is there, but does not accept this one's secret or membership
  std::uint64_t boot_epoch = 0;  // the latest one that any node knows
  std::vector<std::pair<NodeId, net::LogMark>> marks;
  std::optional<Address> rival;
  bool rival_stays = false;
  std::optional<net::Target> has_newer_secret;
};

StartCheck::StartCheck(Env& env, StartingNode& node, net::NetworkContext& net_context, net::Handshaker& handshaker,
                       MemberDirectory& directory, StartCheckOptions options)
    : env_(env),
      node_(node),
      net_context_(net_context),
      handshaker_(handshaker),
      directory_(directory),
      options_(std::move(options)) {
  // Other members try to reach this one from time to time. They may have new addresses.
  net_context_.on_proven([this](const net::PeerInfo& peer) {
    if (node_.takes_part()) return met_.clear();
    const bool useful = peer.role == net::Role::member && !peer.advertised.host.empty();
    if (useful && (met_.size() < kMetMax || met_.contains(peer.id))) met_[peer.id] = peer.advertised;
  });
}

void StartCheck::use(LogHistory& history) {
  history_ = &history;
  process_ = env_.random().next();
}

Task<Status> StartCheck::announce() {
  if (history_) co_return co_await history_->announce();
  co_return Status();
}

// The nodes that can know what this disk must contain: those that share groups with it, or all members if there are
// none. A partner that this disk does not know as a member counts until another node knows that it is none.
std::vector<NodeId> StartCheck::witnesses() const {
  std::vector<NodeId> nodes;
  for (const NodeId& node : history_->partners())
    if (!directory_.knows(node) || is_member(directory_.membership_state(node))) nodes.push_back(node);
  return nodes.empty() ? some_members() : nodes;
}

std::vector<NodeId> StartCheck::some_members() const {
  std::vector<NodeId> nodes;
  const std::size_t size = directory_.size(), from = env_.random().below(std::max<std::size_t>(size, 1));
  for (std::size_t i = 0; i < size && nodes.size() < kMembersAskedMax; ++i) {
    const std::size_t index = (from + i) % size;
    const NodeId& node = directory_.id_at(index);
    if (node != node_.id() && is_member(directory_.state_at(index))) nodes.push_back(node);
  }
  return nodes;
}

void StartCheck::add_targets(const NodeId& node, std::vector<net::Target>& targets) const {
  std::vector<Address> addresses = node_.addresses_of(node);
  if (auto met = met_.find(node); met != met_.end()) addresses.push_back(met->second);
  if (auto starter = starters_.find(node); starter != starters_.end()) addresses.push_back(starter->second.address);
  for (std::size_t i = 0; i < addresses.size(); ++i)
    if (!addresses[i].host.empty() &&
        std::count(addresses.begin(), addresses.begin() + static_cast<std::ptrdiff_t>(i), addresses[i]) == 0)
      targets.emplace_back(node, addresses[i]);
}

// Returns how many of the targets may take the full time. After the first round, other members are asked as well: they
// know members and addresses that this disk does not know.
std::size_t StartCheck::choose_targets(const std::vector<NodeId>& witnesses, std::vector<net::Target>& targets) const {
  for (const NodeId& node : witnesses) add_targets(node, targets);
  for (const Address& seed : options_.seeds)
    if (seed != node_.address()) targets.emplace_back(seed);
  const std::size_t important = targets.size();
  if (rounds_ == 0) return important;
  for (const NodeId& node : some_members())
    if (!std::ranges::contains(witnesses, node)) add_targets(node, targets);
  return important;
}

bool StartCheck::starts_alone(const Answers& answers) const {
  if (!answers.responded.empty() || answers.refused || !history_->votes_alone()) return false;
  return env_.now() >= since_ + (history_->partners().empty() ? kAloneAfter : kSoleVoterAfter);
}

// Only one node may know what this disk lacks, and it may be restarting: until the deadline, all witnesses have to
// respond, and then one of them.
Task<Result<bool>> StartCheck::confirm(Instant deadline) {
  if (!history_) co_return true;
  if (rounds_ == 0) since_ = env_.now();
  while (true) {
    const std::vector<NodeId> witnesses = this->witnesses();
    std::vector<net::Target> targets;
    const std::size_t important = choose_targets(witnesses, targets);
    if (witnesses.empty() && targets.empty()) break;
    Answers answers(env_.loop());
    answers.first_round = rounds_++ == 0;
    answers.witnesses = answers.missing = std::set<NodeId>(witnesses.begin(), witnesses.end());
    answers.awaited = targets.size();
    TaskGroup asking(env_.loop());
    for (std::size_t i = 0; i < targets.size(); ++i)
      asking.spawn(ask(targets[i], i < important ? kAnswerWithin : kOthersAnswerWithin, answers));
    bool ended = answers.complete();
    if (!ended) ended = co_await answers.ended.wait();
    co_await asking.stop();
    if (!ended) co_return Code::cancelled;
    CO_ASSIGN_OR_RETURN(bool confirmed, co_await evaluate(answers));
    const bool enough = answers.missing.empty() || (env_.now() >= deadline && answers.informed);
    if ((confirmed && enough) || starts_alone(answers)) break;
    if (answers.has_newer_secret) (void)(co_await node_.fetch_secret(*answers.has_newer_secret)).ok();
    co_await learn_members(answers);
    if (env_.now() >= deadline) co_return false;
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kAskAgain));
  }
  reason_.clear();
  co_return true;
}

Task<Status> StartCheck::keep_asking() {
  std::string reported;
  while (true) {
    if (reason_ != reported)
      env_.log().warn("members", "this node does not take part in the cluster yet", Field("why", reason_));
    reported = reason_;
    CO_ASSIGN_OR_RETURN(bool confirmed, co_await confirm(env_.now() + kAnswerWithin));
    if (confirmed) co_return Status();
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kAskLater));
  }
}

Task<void> StartCheck::ask(net::Target whom, Duration timeout, Answers& answers) {
  net::AskStartRequest request{.process = process_, .address = node_.address()};
  const Instant deadline = env_.now() + timeout;
  auto answer = co_await call_once<net::AskStart>(env_, net_context_, handshaker_, whom, std::move(request), deadline);
  --answers.awaited;
  answers.refused = answers.refused || answer.is(Code::secret_replaced) || answer.is(Code::permission_denied);
  if (answer.is(Code::secret_replaced)) answers.has_newer_secret = whom;
  if (answer.is(Code::unsupported_version)) {
    answers.refused = true;
    // The settings come with the secret, and end this node if its program is too old.
    if (!answers.has_newer_secret) answers.has_newer_secret = whom;
  }
  if (answer.is(Code::permission_denied)) node_.refused_by(whom.id);
  if (answer.ok()) {
    answers.missing.erase(whom.id);
    answers.responded.push_back(whom);
    const bool knows = answers.witnesses.contains(whom.id) || answer->seen.start != 0;
    answers.informed =
        answers.informed || (knows && is_independent(directory_, node_.id(), whom.id, answers.witnesses));
    answers.boot_epoch = std::max(answers.boot_epoch, answer->boot_epoch);
    answers.marks.emplace_back(whom.id, answer->seen);
    answers.marks.emplace_back(whom.id, net::LogMark{.boot_epoch = answer->boot_epoch});
    if (!answer->rival.host.empty()) answers.rival = answer->rival;
    answers.rival_stays = answers.rival_stays || (!answer->rival.host.empty() && answer->rival_stays);
  }
  if (answers.complete()) answers.ended.wake();
}

// Returns true if nothing that the other nodes said prevents this node from taking part.
Task<Result<bool>> StartCheck::evaluate(const Answers& answers) {
  if (answers.rival && answers.rival_stays)
    co_return Error(Code::exists, "node " + directory_.name(node_.id()) + " is running already, at " +
                                      answers.rival->to_string() + ": " + options_.directory +
                                      " is a copy of its data directory. Start this node with an empty directory to "
                                      "add it to the cluster");
  if (answers.rival)
    reason_ = "another process with the same identity is still running at " + answers.rival->to_string();
  if (answers.responded.empty()) reason_ = "no other node responds";
  if (answers.rival || answers.responded.empty()) co_return false;
  if (answers.boot_epoch >= node_.boot_epoch()) {
    CO_RETURN_IF_ERROR(co_await node_.raise_boot_epoch(answers.boot_epoch));
    co_return Error(Code::superseded,
                    options_.directory + " is older than what other nodes have seen of this node: start it again");
  }
  const bool known_as_old = !history_->holds(history_->mark_of(node_.id()));
  auto lacks = [this](const auto& said) { return !history_->holds(said.second); };
  auto lacking = std::ranges::find_if(answers.marks, lacks);
  if (lacking != answers.marks.end() && !known_as_old) {
    env_.log().warn("members", "another node has seen a later state of this disk",
                    Field("member", directory_.name(lacking->first)));
    // The node that knows this may be down at the next start. On a full disk it must be asked again.
    (void)(co_await history_->note_lacking(lacking->second)).ok();
  }
  if (lacking != answers.marks.end() || known_as_old) co_return co_await replace_replicas(answers, true);
  if (answers.informed) co_return true;
  reason_ = "none of the nodes that share metadata partitions with this one responds";
  if (env_.now() < since_ + kReplacedAfter) co_return false;
  co_return co_await replace_replicas(answers, false);
}

// The replicas on this disk must not vote. If their groups can replace them, they are given up and the node can take
// part. Otherwise they may be needed, so the node waits.
Task<Result<bool>> StartCheck::replace_replicas(const Answers& answers, bool old) {
  if (!survey_) survey_.emplace(history_->replicas(node_.id(), Duration()));
  std::set<NodeId> ready;
  TaskGroup asking(env_.loop());
  for (const net::Target& other : answers.responded) asking.spawn(compare_replicas(other, ready));
  co_await join_or_cancel(asking);
  if (survey_->needed_for() == 0) {
    const char* why = old ? "the metadata on this disk is older than what other nodes have seen of it: it was restored "
                            "from a backup or snapshot"
                          : "other nodes have taken over the metadata partitions of this one";
    env_.log().error("members", why);
    env_.log().error("members", "the metadata replicas on this disk do not vote; other nodes will replace them");
    CO_RETURN_IF_ERROR(co_await history_->give_up());
    survey_.reset();
    co_return true;
  }
  const bool all_ready = std::ranges::includes(ready, answers.witnesses);
  if (old && options_.accept_old_data && (all_ready || env_.now() >= since_ + kAcceptAfter)) {
    env_.log().warn("members", "continuing with old metadata (--accept-old-data): later changes may be lost",
                    Field("partitions", survey_->needed_for()));
    CO_RETURN_IF_ERROR(co_await history_->accept_old_data(survey_->outdated(), survey_->behind()));
    survey_.reset();
    co_return true;
  }
  if (old) reason_ = why_needed();
  co_return false;
}

std::string StartCheck::why_needed() const {
  std::string text = "its disk was restored to an earlier state, and " + std::to_string(survey_->needed_for()) +
                     " of " + std::to_string(survey_->groups()) +
                     " metadata partitions on it have no majority without it. ";
  if (options_.accept_old_data) return text + "Waiting up to a minute for the other nodes, which may have newer data";
  return text + "Start the other nodes. If most of them have old disks too, restart all nodes with --accept-old-data";
}

// Adds the nodes to `ready` that take part, or will accept old data as well.
Task<void> StartCheck::compare_replicas(net::Target with, std::set<NodeId>& ready) {
  const Instant deadline = env_.now() + kAnswerWithin;
  net::CompareReplicasRequest request{.waiting_ms = static_cast<std::uint64_t>(to_ms(env_.now() - since_)),
                                      .needed_for = survey_->needed_for()};
  do {
    auto answer = co_await call_once<net::CompareReplicas>(env_, net_context_, handshaker_, with, request, deadline);
    if (!answer.ok() || (answer->next != 0 && answer->next <= request.first)) co_return;
    survey_->add(answer->replicas);
    if (answer->takes_part || answer->accepts_old_data) ready.insert(with.id);
    request.first = answer->next;
  } while (request.first != 0);
}

// The disk may lack members that joined or moved since. One node that responded is asked for its directory.
Task<void> StartCheck::learn_members(const Answers& answers) {
  if (answers.responded.empty() || (learned_at_ != Instant() && env_.now() < learned_at_ + kLearnPause)) co_return;
  learned_at_ = env_.now();
  const net::Target one = answers.responded[env_.random().below(answers.responded.size())];
  Status learned = co_await learn_members_from(one);
  if (!learned.ok() && !learned.is(Code::cancelled))
    env_.log().debug("members", "cannot fetch the member list", Field("from", one.address.to_string()),
                     Field("error", learned.error()));
}

// Unlike a comparison by the failure detector, this does not reveal this node's own entry.
Task<Status> StartCheck::learn_members_from(net::Target member) {
  const Instant deadline = env_.now() + kAnswerWithin;
  net::CompareMembersRequest request;
  while (request.first < MemberDirectory::kBuckets) {
    const MemberDirectory::Digests& digests = directory_.bucket_digests();
    request.buckets.assign(digests.begin(), digests.end());
    auto asking = call_once<net::CompareMembers>(env_, net_context_, handshaker_, member, request, deadline);
    CO_ASSIGN_OR_RETURN(net::CompareMembersResponse answer, co_await std::move(asking));
    if (answer.next <= request.first) co_return Error(Code::bad_message, "invalid response: the list does not advance");
    std::erase_if(answer.members, [this](const Member& known) { return known.id == node_.id(); });
    CO_RETURN_IF_ERROR(directory_.merge_all(answer.members));
    request.first = answer.next;
  }
  co_return Status();
}

std::vector<net::WaitingNode> StartCheck::waiting_nodes() const {
  std::vector<net::WaitingNode> nodes;
  for (const auto& [node, said] : old_disks_)
    if (env_.now() < said.first + kOldDiskReported) nodes.push_back({.node = node, .needed_for = said.second});
  if (!node_.takes_part()) nodes.push_back({.node = node_.id(), .needed_for = survey_ ? survey_->needed_for() : 0});
  return nodes;
}

void StartCheck::serve(net::Dispatcher& dispatcher) {
  dispatcher.on<net::AskStart>(&StartCheck::serve_ask_start, this);
  auto name = [this](net::RequestContext&, net::NameProcessRequest&) -> Result<net::NameProcessResponse> {
    return net::NameProcessResponse{.process = process_, .takes_part = node_.takes_part()};
  };
  dispatcher.on<net::NameProcess>(name);
  dispatcher.on<net::CompareReplicas>(&StartCheck::serve_compare, this);
}

Result<net::CompareReplicasResponse> StartCheck::serve_compare(net::RequestContext& context,
                                                               const net::CompareReplicasRequest& request) {
  if (!history_) return Error(Code::busy, "this node has no metadata");
  const NodeId& caller = context.peer->id;
  old_disks_[caller] = std::make_pair(env_.now(), request.needed_for);
  const auto waiting = milliseconds(std::min(request.waiting_ms, kWaitingMsMax));
  net::CompareReplicasResponse response{.takes_part = node_.takes_part(), .accepts_old_data = options_.accept_old_data};
  for (const net::ReplicaSummary& replica : history_->replicas(caller, waiting)) {
    if (replica.group < request.first) continue;
    if (response.replicas.size() == kReplicasAnswered) {
      response.next = replica.group;
      break;
    }
    response.replicas.push_back(replica);
  }
  return response;
}

// Looks for another process with the identity of the asking node, at the member's known address and at the one from
// which such a process last asked. If two start at once, the one at the known address continues.
Task<Result<net::Reply<net::AskStart>>> StartCheck::serve_ask_start(net::RequestContext context,
                                                                    net::AskStartRequest request) {
  const NodeId node = context.peer->id;
  net::AskStartResponse response;
  if (history_) response.seen = history_->mark_of(node);
  // A seed may be another name of this node. Its own entry has the boot epoch that is yet to be confirmed.
  const bool asks_itself = node == node_.id() && !node_.takes_part();
  const Member member = asks_itself ? Member() : directory_.find(node).value_or(Member());
  response.boot_epoch = std::max(response.seen.boot_epoch, member.boot_epoch);
  const Starter before = std::exchange(starters_[node], Starter{request.process, request.address});
  const Address& known = member.address;
  std::vector<Address> addresses = {known};
  if (before.address != known && before.process != request.process) addresses.push_back(before.address);
  for (const Address& candidate : addresses) {
    if (candidate.host.empty()) continue;
    const net::Target target(node, candidate);
    auto there = co_await call_once<net::NameProcess>(env_, net_context_, handshaker_, target,
                                                      net::NameProcessRequest(), env_.now() + kNameWithin);
    // A member that was heard just now may only be slow.
    const bool slow = there.is(Code::timed_out) && env_.now() < node_.heard(node) + kSlowFor;
    if (slow) response.rival = candidate;
    if (!there.ok() || there->process == request.process) continue;
    auto rank = [&known](const Address& at, std::uint64_t process) { return std::make_pair(at == known, process); };
    response.rival = candidate;
    response.rival_stays =
        there->takes_part || rank(candidate, there->process) > rank(request.address, request.process);
    break;
  }
  co_return net::Reply<net::AskStart>(std::move(response));
}

}  // namespace vnetfs::dht
