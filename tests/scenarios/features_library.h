// The actor that uses the library, as the command line does.
#pragma once

#include "node/client/remote/remote_trash.h"
#include "node/model/protocol/trash_messages.h"
#include "tests/scenarios/features_actor.h"
#include "tests/scenarios/full_node.h"

namespace vnetfs::sim::features {

class LibraryActor final : public Actor {
 public:
  LibraryActor(Env& env, const ClusterPlan& plan, Key key, const node::AccessKeyText& text)
      : Actor("the library", key,
              {Operation::read, Operation::store, Operation::copy, Operation::make_symlink, Operation::link,
               Operation::rename, Operation::remove}),
        client_(env, plan, text),
        trash_(env, client_.files, client_.names, kActorTimeout) {}
  FullClient& client() { return client_; }
  node::RemoteTrash& trash() { return trash_; }

  Task<Result<Found>> read(std::string path) override {
    node::MemorySink sink;
    const node::FetchOptions options;
    CO_RETURN_IF_ERROR(co_await client_.fetcher.fetch(std::move(path), sink, options));
    Found found;
    found.content = as_text(sink.take());
    co_return found;
  }
  Task<Status> store(std::string path, std::string content) override {
    node::MemorySource source(as_bytes(content));
    node::StoreOptions options;
    options.change = client_.names.change(kActorTimeout);
    co_return co_await without_value(client_.storer.store(std::move(path), source, options));
  }
  Task<Status> copy(std::string from, std::string to) override {
    return without_value(client_.names.copy(std::move(from), std::move(to), kActorTimeout));
  }
  Task<Status> make_symlink(std::string target, std::string path) override {
    return without_value(client_.names.make_symlink(target, path, node::Attributes(), kActorTimeout));
  }
  Task<Status> link(std::string from, std::string to) override {
    return without_value(client_.names.link(std::move(from), std::move(to), kActorTimeout));
  }
  Task<Status> rename(std::string from, std::string to) override {
    return client_.names.rename(std::move(from), std::move(to), false, kActorTimeout);
  }
  Task<Status> remove(std::string path) override {
    return client_.names.remove(std::move(path), node::RemoveWhat::file, kActorTimeout);
  }
  Task<Status> restore(node::TrashKey item, std::string path) {
    return without_value(trash_.restore_item(std::move(item), std::move(path)));
  }

 private:
  FullClient client_;
  node::RemoteTrash trash_;
};

}  // namespace vnetfs::sim::features
