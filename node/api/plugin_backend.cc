#include "node/api/plugin_backend.h"

#include "base/real/thread_pool.h"
#include "node/api/convert.h"

namespace vortex {

namespace {

vnetfs::Error from_plugin(const Error& error) {
  return vnetfs::Error(error.code == Code::not_found ? vnetfs::Code::not_found : vnetfs::Code::io_error, error.message);
}

// It has threads of its own, so that a slow store delays nothing else.
class PluginBackend final : public node::Backend {
 public:
  PluginBackend(vnetfs::Env& env, std::unique_ptr<StorageBackend> plugin)
      : plugin_(std::move(plugin)), threads_(env.loop(), kThreads) {}

  Task<vnetfs::Status> put(std::string name, vnetfs::Buffer bytes) override {
    return change([this, name, bytes] { return plugin_->put(name, vnetfs::as_text(bytes.view())); });
  }
  Task<vnetfs::Status> erase(std::string name) override {
    return change([this, name] { return plugin_->erase(name); });
  }
  Task<vnetfs::Result<vnetfs::Buffer>> get(std::string name, std::uint64_t offset, std::size_t length) override {
    auto call = [&] { return plugin_->get(name, offset, length); };
    const auto bytes = co_await threads_.run(call);
    if (!bytes) co_return from_plugin(bytes.error());
    co_return vnetfs::Buffer::copy_of(vnetfs::as_bytes(*bytes));
  }
  Task<vnetfs::Result<node::ObjectNames>> list(std::string prefix, std::string token) override {
    auto call = [&] { return plugin_->list(prefix, token); };
    auto names = co_await threads_.run(call);
    if (!names) co_return from_plugin(names.error());
    node::ObjectNames page{std::move(*names)};
    if (!page.names.empty() && page.names.back() > token) page.next = page.names.back();
    co_return page;
  }

 private:
  static constexpr std::size_t kThreads = 8;

  Task<vnetfs::Status> change(std::function<Status()> call) {
    const Status done = co_await threads_.run(std::move(call));
    if (!done) co_return from_plugin(done.error());
    co_return vnetfs::Status();
  }

  const std::unique_ptr<StorageBackend> plugin_;
  vnetfs::ThreadPool threads_;
};

}  // namespace

node::BackendPlugins plugins_of(std::map<std::string, OpenBackend> by_scheme) {
  return [by_scheme](vnetfs::Env& env, const std::string& url) -> std::unique_ptr<node::Backend> {
    const auto open = by_scheme.find(url.substr(0, url.find("://")));
    std::unique_ptr<StorageBackend> plugin = open == by_scheme.end() ? nullptr : open->second(url);
    if (!plugin) return nullptr;
    return std::make_unique<PluginBackend>(env, std::move(plugin));
  };
}

}  // namespace vortex
