#include "tests/scenarios/simulated_store.h"

#include <algorithm>

namespace vnetfs::sim {

namespace {

bool is_tier_marker(const std::string& name) { return name.starts_with("marker/"); }

class SimulatedBackend final : public node::Backend {
 public:
  SimulatedBackend(Env& env, std::shared_ptr<SimulatedStore> store) : env_(env), store_(std::move(store)) {}

  Task<Status> put(std::string name, Buffer bytes) override {
    CO_RETURN_IF_ERROR(co_await travel());
    CHECK_MSG(is_tier_marker(name) || !store_->objects.contains(name), "an object is written twice");
    store_->objects[name] = is_tier_marker(name) ? bytes : spoiled(bytes);
    co_return co_await travel();
  }
  Task<Result<Buffer>> get(std::string name, std::uint64_t offset, std::size_t length) override {
    CO_RETURN_IF_ERROR(co_await travel());
    store_->reads += is_tier_marker(name) ? 0 : 1;
    const auto found = store_->objects.find(name);
    if (found == store_->objects.end()) co_return Code::not_found;
    offset = std::min<std::uint64_t>(offset, found->second.size());
    co_return spoiled(found->second.slice(offset, std::min(length, found->second.size() - offset)));
  }
  Task<Status> erase(std::string name) override {
    CO_RETURN_IF_ERROR(co_await travel());
    store_->objects.erase(name);
    co_return co_await travel();
  }
  Task<Result<node::ObjectNames>> list(std::string prefix, std::string token) override {
    CO_RETURN_IF_ERROR(co_await travel());
    node::ObjectNames page;
    for (const auto& object : store_->objects)
      if (object.first > token && object.first.starts_with(prefix) && page.names.size() < kPage)
        page.names.push_back(object.first);
    if (page.names.size() == kPage) page.next = page.names.back();
    co_return page;
  }

 private:
  static constexpr std::size_t kPage = 8;

  Task<Status> travel() {
    while (store_->hangs) {
      WaitPoint later(env_.loop());
      env_.clock().call_at(env_.now() + seconds(1), [&later] { later.wake(); });
      co_await later.wait_uncancellable();
    }
    const bool slow = env_.random().chance(store_->trouble);
    const Duration time = milliseconds(static_cast<std::int64_t>(env_.random().below(slow ? 10'000 : 40)));
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, time));
    co_return store_->down || env_.random().chance(store_->trouble / 4) ? Status(Code::unreachable) : Status();
  }
  Buffer spoiled(const Buffer& bytes) {
    if (bytes.empty() || !env_.random().chance(store_->trouble)) return bytes;
    const std::size_t at = env_.random().below(bytes.size());
    Buffer wrong = Buffer::copy_of(bytes);
    wrong.writable()[at] ^= 1;
    return at % 2 == 0 ? wrong : bytes.slice(0, at);
  }

  Env& env_;
  const std::shared_ptr<SimulatedStore> store_;
};

}  // namespace

std::size_t SimulatedStore::chunks() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(objects, [](const auto& one) { return !is_tier_marker(one.first); }));
}

node::BackendPlugins backends_for(std::shared_ptr<SimulatedStore> store) {
  return [store](Env& env, const std::string&) { return std::make_unique<SimulatedBackend>(env, store); };
}

}  // namespace vnetfs::sim
