// Admits the requests of a gateway by the memory that they use, and shares it between tenants and users.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/env.h"
#include "base/limits.h"
#include "node/client/transfer/transfer_memory.h"

namespace vnetfs::node {
struct ClientParts;
}

namespace vnetfs::gateway {

// As in net/load.h, an access key may use as much of a limit as it leaves to the others: a single one gets half.
// Administrators may use what is left, and an eighth more.
constexpr bool fits_share(std::size_t limit, std::size_t all, std::size_t of_key, std::size_t more,
                          bool administrator) {
  return administrator ? all + more <= limit + limit / 8 : all + of_key + more <= limit;
}

class SharedLimit;

// Who is charged for a request.
struct ShareHolder {
  ShareHolder() = default;
  ShareHolder(const node::ClientParts& client, std::string_view address);
  std::string group;  // a tenant, all anonymous clients, or a user of no tenant
  std::string user;   // within the group
  std::string host;   // only of an anonymous client
  bool administrator = false;
};

// Units of a SharedLimit. Released on destruction.
class KeyPermit {
 public:
  KeyPermit() = default;
  KeyPermit(KeyPermit&& other) noexcept { *this = std::move(other); }
  KeyPermit& operator=(KeyPermit&& other) noexcept;
  ~KeyPermit() { release(); }

  void release();
  // Takes over the units of another permit of the same client. What they have borrowed is given back.
  void merge(KeyPermit other);
  // Releases all but this many units.
  void shrink_to(std::size_t units);
  // Sets the number of units that it has besides the acquired ones. Fails only if that is more than before.
  bool try_borrow(std::size_t units, node::TransferMemory::Term term);
  std::size_t units() const { return units_; }
  explicit operator bool() const { return limit_ != nullptr; }

 private:
  friend class SharedLimit;
  KeyPermit(SharedLimit& limit, ShareHolder holder, std::size_t units);

  SharedLimit* limit_ = nullptr;
  ShareHolder holder_;
  std::size_t units_ = 0, borrowed_ = 0;
  node::TransferMemory::Term term_{};  // of what is borrowed
};

// Units cannot be taken back from a transfer that lasts for hours. So a user leaves a fifth of what is free to others,
// and a group a ninth. Administrators may use all, and an eighth more. Borrowed units are on top of the limit, so that
// they never delay a request. It must outlive its permits.
class SharedLimit {
 public:
  explicit SharedLimit(Loop& loop, std::size_t limit = kGiB) : loop_(loop), limit_(limit) {}
  ~SharedLimit() { CHECK(used() == 0); }
  void set_limit(std::size_t limit) { limit_ = limit; }
  void set_crowded_from(std::size_t units) { crowded_from_ = units; }

  // Released units go to the waiting client that has the fewest. `busy` after half a minute, before clients give up.
  // Anonymous clients at one `address` also leave units to those at others.
  Task<Result<KeyPermit>> acquire(node::ClientParts& client, std::size_t units, std::string_view address = "");
  std::optional<KeyPermit> try_acquire(const node::ClientParts& client, std::size_t units,
                                       std::string_view address = "");

  std::size_t limit() const { return limit_; }
  std::size_t used() const { return used_ + brief_.units + open_ended_.units; }
  // So much is reserved that new transfers should make do with less.
  bool crowded() const { return used_ >= crowded_from_; }
  std::size_t waiting() const { return waiting_.size(); }
  std::uint64_t refusals() const { return refusals_; }

 private:
  friend class KeyPermit;
  struct Waiter;
  using Accounts = std::map<std::string, std::size_t>;  // without zeros
  struct Loans {
    std::size_t units = 0;
    Accounts groups;
  };

  void charge(const ShareHolder& holder, std::size_t before, std::size_t after);
  bool fits(const ShareHolder& holder, std::size_t units) const;
  bool may_lend(const ShareHolder& holder, std::size_t units, node::TransferMemory::Term term);
  Loans& loans(node::TransferMemory::Term term);
  Task<Result<KeyPermit>> wait_for_units(ShareHolder holder, std::size_t units);
  void admit_waiting();

  Loop& loop_;
  std::size_t limit_, used_ = 0, crowded_from_ = SIZE_MAX;
  Accounts groups_, users_, hosts_;
  Loans brief_, open_ended_;    // apart, so that clients that turn out to be slow take nothing from fast ones
  std::list<Waiter*> waiting_;  // in order of arrival; none of them fits
  std::uint64_t refusals_ = 0;
};

// A SharedLimit as one request uses it. The limit and the address of the client must outlive it.
class RequestMemory {
 public:
  RequestMemory(SharedLimit& limit, std::string_view address = "") : limit_(&limit), address_(address) {}
  Task<Result<KeyPermit>> acquire(node::ClientParts& client, std::size_t units) const {
    return limit_->acquire(client, units, address_);
  }
  std::optional<KeyPermit> try_acquire(const node::ClientParts& client, std::size_t units) const {
    return limit_->try_acquire(client, units, address_);
  }
  bool crowded() const { return limit_->crowded(); }

 private:
  SharedLimit* limit_;
  std::string_view address_;
};

// The part of a SharedLimit that one upload or download has.
class SharedTransferMemory final : public node::TransferMemory {
 public:
  SharedTransferMemory(RequestMemory limit, node::ClientParts& client) : limit_(limit), client_(client) {}
  // For buffers of the source or the sink, which are reserved together with those of the transfer.
  void add_overhead(std::size_t bytes) { overhead_ += bytes; }
  // For a client that cannot repeat its request after `busy`.
  void wait_until(Instant deadline) { deadline_ = deadline; }
  bool crowded() const { return limit_.crowded(); }

  Task<Status> reserve(std::size_t bytes) override;
  bool try_hold(std::size_t bytes, Term term) override;

 private:
  RequestMemory limit_;
  node::ClientParts& client_;
  std::size_t overhead_ = 0;
  Instant deadline_ = Instant::min();
  KeyPermit permit_;
};

}  // namespace vnetfs::gateway
