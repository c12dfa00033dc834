#include "tests/scenarios/deep_check.h"

#include "net/messages/read_records.h"
#include "node/client/transfer/chunk_reader.h"

namespace vnetfs::sim {

namespace {

constexpr Duration kPageTimeout = seconds(5);

// Reads all records from the leaders of their partitions.
class LedByNodes final : public node::RecordSource {
 public:
  LedByNodes(FullClient& client, std::uint32_t partitions) : client_(client), partitions_(partitions) {}
  Task<Result<std::vector<dht::Record>>> more() override {
    std::vector<dht::Record> records;
    while (records.empty() && next_ < partitions_) {
      CO_ASSIGN_OR_RETURN(net::ReadRecordsResponse page, co_await read());
      for (net::ReadRecord& read : page.records) {
        dht::Record& record = records.emplace_back();
        record.key.partition_key = read.partition_key;
        record.key.name = std::move(read.name);
        record.value = std::move(read.value);
      }
      from_.partition_key = page.next_partition_key;
      from_.name = std::move(page.next_name);
      if (page.more) continue;
      ++next_;
      from_ = dht::Key();
    }
    co_return records;
  }

 private:
  Task<Result<net::ReadRecordsResponse>> read() {
    const Instant deadline = client_.env.now() + seconds(30);
    while (client_.env.now() < deadline) {
      const std::vector<net::Member> members = client_.session.members().members;  // the list may be refreshed
      for (const net::Member& member : members) {
        net::ReadRecordsRequest request;
        request.partition = next_;
        request.partition_key = from_.partition_key;
        request.name = from_.name;
        net::CallOptions options(kPageTimeout);
        net::Target target = client_.session.target(member.id);
        auto reply =
            co_await client_.session.peers().call<net::ReadRecords>(target, std::move(request), std::move(options));
        if (reply.ok()) co_return std::move(reply->response);
      }
      CO_RETURN_IF_ERROR(co_await sleep_for(client_.env, milliseconds(200)));
    }
    co_return Code::timed_out;
  }

  FullClient& client_;
  const std::uint32_t partitions_;
  std::uint32_t next_ = 0;
  dht::Key from_;
};

}  // namespace

Task<Result<node::AuditReport>> deep_check(Env& env, ClusterPlan plan, node::AccessKeyText key) {
  FullClient client(env, plan, key);
  Result<node::AuditReport> report = Code::unreachable;
  Status connected = co_await client.session.connect(seconds(30));
  if (connected.ok()) {
    LedByNodes records(client, plan.partitions);
    node::ChunkReader nodes(env, client.files, client.holders);
    node::Audit check(env, nodes);
    report = co_await check.run(records);
  }
  co_await client.session.stop();
  co_return report;
}

Task<Result<std::vector<dht::Record>>> read_all_records(FullClient& admin, std::uint32_t partitions) {
  LedByNodes source(admin, partitions);
  std::vector<dht::Record> all;
  while (true) {
    CO_ASSIGN_OR_RETURN(const std::vector<dht::Record> records, co_await source.more());
    if (records.empty()) co_return all;
    all.insert(all.end(), records.begin(), records.end());
  }
}

}  // namespace vnetfs::sim
