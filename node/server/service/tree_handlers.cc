// Listing whole trees, and creating many directories at once.
#include <algorithm>
#include <list>

#include "base/event.h"
#include "base/join_or_cancel.h"
#include "net/channel.h"
#include "net/messages/trees.h"
#include "node/server/namespace/snapshots.h"
#include "node/server/namespace/tree_listing.h"
#include "node/server/service/file_service.h"
#include "node/server/service/response_memory.h"

namespace vnetfs::node {

void serve_trees(net::Dispatcher& dispatcher, FileService& service, std::shared_ptr<ResponseMemory> memory);

namespace {

// One more entry always fits.
constexpr std::size_t kTreeResponseMax = 640 * kKiB;
// Directories are read ahead of the page.
constexpr std::size_t kTreeEntriesInMemory = 4 * TreeQuery::kEntriesMax;
constexpr std::size_t kMadeAtOnce = 128;

Task<Result<net::ListTreeResponse>> serve_tree_listing(FileService& service, ResponseMemory& memory,
                                                       net::RequestContext context, net::ListTreeRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  auto too_long = [](const std::string& name) { return name.size() > kNameMax; };
  if (request.after.size() > kPathMax / 2 + 1 || std::ranges::any_of(request.after, too_long))
    co_return Error(Code::invalid_path, "the tree is too deep to be listed");
  CO_ASSIGN_OR_RETURN(const auto reserved, co_await memory.reserve_listing(caller.key, kTreeEntriesInMemory));
  TreeQuery query;
  query.after = std::move(request.after);
  query.max = request.max;
  query.content = request.content;
  const Duration timeout = time_left(service.env(), context);
  CO_ASSIGN_OR_RETURN(
      TreePage page, co_await service.list_tree(std::move(caller), std::move(request.path), std::move(query), timeout));
  net::ListTreeResponse response;
  std::size_t bytes = 0;
  for (TreeListed& listed : page.entries) {
    if (bytes > kTreeResponseMax) break;
    net::TreeEntry& entry = response.entries.emplace_back();
    entry.depth = listed.depth;
    entry.name = std::move(listed.name);
    entry.inode = encode_record(listed.inode);
    entry.content = std::move(listed.content);
    bytes += entry.name.size() + entry.inode.size() + (entry.content ? entry.content->size() : 0);
  }
  response.more = page.more || response.entries.size() < page.entries.size();
  co_return response;
}

// Creates the directories of one request.
class DirectoryMaker {
 public:
  DirectoryMaker(FileService& service, Caller caller, Duration timeout)
      : service_(service),
        caller_(std::move(caller)),
        deadline_(service.env().now() + timeout),
        window_(service.env().loop(), kMadeAtOnce) {}

  Task<Status> run(std::vector<net::NewDirectory> directories) {
    TaskGroup group(service_.env().loop());
    for (net::NewDirectory& directory : directories) {
      const auto parent = by_path_.find(directory.path.substr(0, directory.path.rfind('/')));
      Progress* above = parent == by_path_.end() ? nullptr : parent->second;
      Progress& own = progress_.emplace_back(service_.env().loop());
      by_path_[directory.path] = &own;
      group.spawn(make_after(std::move(directory), above, own));
    }
    co_await join_or_cancel(group);
    co_return status_;
  }

 private:
  struct Progress {
    explicit Progress(Loop& loop) : changed(loop) {}
    bool ended = false;
    Event changed;
  };

  Task<void> make_after(net::NewDirectory directory, Progress* parent, Progress& own) {
    bool woken = true;
    while (woken && parent != nullptr && !parent->ended) woken = co_await parent->changed.wait();
    Status made = Code::cancelled;
    if (woken) made = co_await make(std::move(directory));
    if (status_.ok()) status_ = std::move(made);
    own.ended = true;
    own.changed.notify_all();
  }

  Task<Status> make(net::NewDirectory directory) {
    CO_ASSIGN_OR_RETURN(const Attributes attributes, decode<Attributes>(directory.attributes));
    CO_ASSIGN_OR_RETURN(const Permit permit, co_await window_.acquire(1));
    CO_RETURN_IF_ERROR(status_);
    Change change;
    change.timeout = deadline_ - service_.env().now();
    if (change.timeout <= Duration(0)) co_return Code::timed_out;
    auto made = co_await service_.names().mkdir(caller_, directory.path, attributes, change);
    // mkdir_all() looks up every step of the path by itself, which is rarely needed.
    if (made.is(Code::exists) || made.is(Code::not_found) || made.is(Code::permission_denied))
      made = co_await service_.names().mkdir_all(caller_, directory.path, attributes, change);
    if (!made.ok()) co_return made.error();
    co_return Status();
  }

  FileService& service_;
  const Caller caller_;
  const Instant deadline_;
  Semaphore window_;
  std::list<Progress> progress_;
  std::map<std::string, Progress*> by_path_;
  Status status_;
};

Task<Result<net::MakeDirectoriesResponse>> serve_directories(FileService& service, net::RequestContext context,
                                                             net::MakeDirectoriesRequest request) {
  CO_ASSIGN_OR_RETURN(Caller caller, service.caller_of(context));
  if (request.directories.size() > net::kNewDirectoriesMax) co_return Code::too_large;
  DirectoryMaker maker(service, std::move(caller), time_left(service.env(), context));
  CO_RETURN_IF_ERROR(co_await maker.run(std::move(request.directories)));
  co_return net::MakeDirectoriesResponse();
}

}  // namespace

// Permissions apply to everything below a path, so those for the listed directory are enough.
Task<Result<TreePage>> FileService::list_tree(Caller caller, std::string path, TreeQuery query, Duration timeout) {
  CO_ASSIGN_OR_RETURN(ReadAt at, co_await read_at(caller, path, timeout));
  if (!at.list_of) {
    CO_ASSIGN_OR_RETURN(const Namespace::Base directory,
                        co_await at.names->find_directory(caller, std::move(at.path), Permission::read, timeout));
    co_return co_await node::list_tree(at.names->tree(), directory.id, std::move(query), timeout);
  }
  // The snapshots of a directory: a page has the rest of one of them, or the name of the next.
  const std::string snapshot = query.after.empty() ? std::string() : query.after.front();
  TreePage page;
  if (query.after.size() > 1) {
    CO_RETURN_IF_ERROR(check_name(snapshot));
    query.after.erase(query.after.begin());
    if (!path.ends_with('/')) path += '/';
    auto inside = co_await list_tree(std::move(caller), path + snapshot, std::move(query), timeout);
    if (!inside.ok() && !inside.is(Code::not_found)) co_return inside;
    if (inside.ok()) page = std::move(*inside);
    for (TreeListed& listed : page.entries) ++listed.depth;
    page.more = page.more || !page.entries.empty();
    if (page.more) co_return page;
  }
  CO_ASSIGN_OR_RETURN(DetailedListing next, co_await list_snapshots(*at.list_of, snapshot, 1, timeout));
  page.more = !next.entries.empty();
  if (!page.more) co_return page;
  TreeListed& listed = page.entries.emplace_back();
  listed.name = std::move(next.entries.front().name);
  listed.inode = std::move(next.entries.front().inode);
  co_return page;
}

void serve_trees(net::Dispatcher& dispatcher, FileService& service, std::shared_ptr<ResponseMemory> memory) {
  FileService* self = &service;
  dispatcher.on<net::ListTree>([self, memory](net::RequestContext context, net::ListTreeRequest request) {
    return serve_tree_listing(*self, *memory, std::move(context), std::move(request));
  });
  dispatcher.on<net::MakeDirectories>([self](net::RequestContext context, net::MakeDirectoriesRequest request) {
    return serve_directories(*self, std::move(context), std::move(request));
  });
}

}  // namespace vnetfs::node
