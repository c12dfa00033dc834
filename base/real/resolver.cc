#include "base/real/resolver.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <sys/socket.h>

#include <mutex>
#include <thread>

#include "base/real/signals_blocked.h"

namespace vnetfs {

namespace {
constexpr std::size_t kLookupsMax = 4;
constexpr std::size_t kAddressesMax = 16;
}  // namespace

bool is_numeric(const std::string& host) {
  in_addr v4{};
  // inet_pton rejects the zone of an IPv6 address (fe80::1%eth0).
  return ::inet_pton(AF_INET, host.c_str(), &v4) == 1 || host.contains(':');
}

Result<std::vector<Address>> resolve_now(const Address& address) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  int failure = ::getaddrinfo(address.host.c_str(), nullptr, &hints, &list);
  if (failure != 0) return Error(Code::unreachable, "cannot resolve " + address.host + ": " + ::gai_strerror(failure));
  std::vector<Address> found;
  for (addrinfo* it = list; it != nullptr && found.size() < kAddressesMax; it = it->ai_next) {
    char text[NI_MAXHOST];
    if (::getnameinfo(it->ai_addr, it->ai_addrlen, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) == 0)
      found.push_back({text, address.port});
  }
  ::freeaddrinfo(list);
  if (found.empty()) return Error(Code::unreachable, "cannot resolve " + address.host + ": no address");
  return found;
}

// A lookup, shared by its thread and the waiting task; either may end first.
struct Resolver::Lookup {
  Address address;
  Result<std::vector<Address>> result = Code::internal;
  WaitPoint* waiter = nullptr;  // used by the loop thread only
};

struct Resolver::BackReference {
  std::mutex mutex;
  Resolver* resolver = nullptr;  // null after destruction; changed on the loop thread, under the mutex
};

Resolver::Resolver(Loop& loop) : loop_(loop), owner_(std::make_shared<BackReference>()), ended_(loop) {
  owner_->resolver = this;
}

Resolver::~Resolver() {
  std::lock_guard lock(owner_->mutex);
  owner_->resolver = nullptr;
}

void Resolver::finished() {
  if (--running_ == 0) guard_.reset();
  ended_.notify_one();
}

Task<Result<std::vector<Address>>> Resolver::resolve(Address address) {
  if (is_numeric(address.host)) co_return std::vector<Address>(1, address);
  while (running_ >= kLookupsMax) {
    bool woken = co_await ended_.wait();
    if (!woken) co_return Code::cancelled;
  }
  if (running_++ == 0) guard_.emplace(loop_.context().get_executor());
  auto lookup = std::make_shared<Lookup>();
  lookup->address = std::move(address);
  WaitPoint wait_point(loop_);
  lookup->waiter = &wait_point;
  // A lookup can take many seconds and cannot be interrupted. Its thread is detached, so that neither a cancelled task
  // nor the end of the program waits for it.
  auto block = [lookup, owner = owner_] {
    auto result = resolve_now(lookup->address);
    std::lock_guard lock(owner->mutex);
    if (owner->resolver == nullptr) return;
    lookup->result = std::move(result);
    asio::post(owner->resolver->loop_.context(), [lookup, owner] {
      if (owner->resolver != nullptr) owner->resolver->finished();
      if (lookup->waiter != nullptr) lookup->waiter->wake();
    });
  };
  {
    SignalsBlocked blocked;
    std::thread(block).detach();
  }
  bool woken = co_await wait_point.wait();
  lookup->waiter = nullptr;
  if (!woken) co_return Code::cancelled;
  co_return std::move(lookup->result);
}

}  // namespace vnetfs
