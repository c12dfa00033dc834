#include "dht/heartbeat/directory_comparison.h"

#include <algorithm>
#include <unordered_map>

#include "base/log.h"
#include "net/channel.h"

namespace vnetfs::dht {

namespace {
constexpr std::size_t kPageBytes = 64 * kKiB;
constexpr std::size_t kPageMembers = kPageBytes / 128;
static_assert(kPageBytes + MemberDirectory::kBuckets * 4 + 64 < kFrameBodyMax);
constexpr Duration kComparisonPause = seconds(5);
constexpr Duration kCompareWithin = seconds(10);

}  // namespace

DirectoryComparison::DirectoryComparison(Env& env, net::Peers& peers, MemberDirectory& directory, Isolation& isolation,
                                         const NodeId& self, Observer& observer)
    : env_(env),
      peers_(peers),
      directory_(directory),
      isolation_(isolation),
      self_(self),
      observer_(observer),
      comparisons_(
          env.metrics().counter("vortex_members_comparisons_total", "Comparisons of whole member directories")),
      tasks_(env.loop()) {}

void DirectoryComparison::start(const NodeId& id) {
  CHECK(!running_);
  running_ = true;
  tasks_.spawn(run_later(id));
}

Task<void> DirectoryComparison::run_later(NodeId id) {
  auto member = directory_.find(id);
  Status compared;
  if (member) compared = co_await run(net::Target(id, member->address), kCompareWithin);
  running_ = false;
  auto jitter = Duration(env_.random().below(static_cast<std::uint64_t>(kComparisonPause.count())));
  next_ = env_.now() + kComparisonPause + jitter;
  observer_.comparison_ended(id);
  if (!compared.ok())
    env_.log().debug("members", "cannot compare member directories", Field("with", id),
                     Field("error", compared.error()));
}

Task<Status> DirectoryComparison::run(net::Target peer, Duration timeout) {
  comparisons_.add();
  Instant deadline = env_.now() + timeout;
  std::vector<Member> reports;
  std::size_t first = 0;
  while (first < MemberDirectory::kBuckets || !reports.empty()) {
    net::CompareMembersRequest request;
    const MemberDirectory::Digests& digests = directory_.bucket_digests();
    request.buckets.assign(digests.begin(), digests.end());
    request.first = static_cast<std::uint16_t>(first);
    std::size_t count = std::min(reports.size(), kPageMembers);
    request.changed.assign(reports.begin(), reports.begin() + static_cast<std::ptrdiff_t>(count));
    reports.erase(reports.begin(), reports.begin() + static_cast<std::ptrdiff_t>(count));
    net::CallOptions options(deadline - env_.now());
    auto reply = co_await peers_.call<net::CompareMembers>(peer, std::move(request), std::move(options));
    if (!reply.ok()) co_return std::move(reply).error();
    isolation_.contacted(reply->response.id, env_.now());
    net::CompareMembersResponse& answer = reply->response;
    bool invalid = answer.buckets.size() != MemberDirectory::kBuckets || answer.next > MemberDirectory::kBuckets ||
                   (first < MemberDirectory::kBuckets && answer.next <= first);
    invalid = invalid || answer.id == self_;
    if (invalid) co_return Error(Code::bad_message, "invalid response to a directory comparison");
    if (first < MemberDirectory::kBuckets) add_missing(answer, first, reports);
    observer_.correct_reports(answer.id, answer.members);
    CO_RETURN_IF_ERROR(directory_.merge_all(answer.members));
    observer_.refute();
    first = std::max<std::size_t>(first, answer.next);
    observer_.peer_answered(answer.id);
    if (env_.now() >= deadline) co_return Code::timed_out;
  }
  observer_.comparison_complete();
  co_return Status();
}

// Adds what this node knows and the peer, according to its response, does not.
void DirectoryComparison::add_missing(const net::CompareMembersResponse& answer, std::size_t first,
                                      std::vector<Member>& reports) const {
  std::unordered_map<NodeId, const Member*> theirs;
  for (const Member& member : answer.members) theirs.emplace(member.id, &member);
  const MemberDirectory::Digests& ours = directory_.bucket_digests();
  for (std::size_t index = 0; index < directory_.size(); ++index) {
    std::size_t bucket = MemberDirectory::bucket_of(directory_.id_at(index));
    if (bucket < first || bucket >= answer.next || ours[bucket] == answer.buckets[bucket]) continue;
    Member member = directory_.at(index);
    auto found = theirs.find(member.id);
    if (found == theirs.end() || *found->second != member) reports.push_back(std::move(member));
  }
}

Result<net::CompareMembersResponse> DirectoryComparison::serve(const NodeId& from,
                                                               net::CompareMembersRequest& request) {
  if (request.buckets.size() != MemberDirectory::kBuckets || request.first > MemberDirectory::kBuckets)
    return Error(Code::bad_message, "invalid directory comparison");
  observer_.correct_reports(from, request.changed);
  RETURN_IF_ERROR(directory_.merge_all(request.changed));
  observer_.refute();
  const MemberDirectory::Digests& ours = directory_.bucket_digests();
  // By bucket, because a page ends with a complete one.
  std::vector<std::vector<std::uint32_t>> indices(MemberDirectory::kBuckets);
  for (std::size_t index = 0; index < directory_.size(); ++index) {
    std::size_t bucket = MemberDirectory::bucket_of(directory_.id_at(index));
    if (bucket >= request.first && ours[bucket] != request.buckets[bucket])
      indices[bucket].push_back(static_cast<std::uint32_t>(index));
  }
  if (request.first == 0) observer_.peer_compares(from);
  net::CompareMembersResponse response{.id = self_};
  std::size_t bytes = 0, bucket = request.first;
  for (; bucket < MemberDirectory::kBuckets; ++bucket) {
    std::vector<Member> members;
    for (std::uint32_t index : indices[bucket]) {
      members.push_back(directory_.at(index));
      bytes += encode(members.back()).size();
    }
    if (bytes > kPageBytes && bucket > request.first) break;
    std::move(members.begin(), members.end(), std::back_inserter(response.members));
  }
  response.next = static_cast<std::uint16_t>(bucket);
  response.buckets.assign(ours.begin(), ours.end());
  return response;
}

}  // namespace vnetfs::dht
