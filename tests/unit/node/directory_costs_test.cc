// The requests and commits that work on many names costs a mount. The programs make the calls that the kernel would.
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

// A new cluster transfers leaderships, and stores no content beside an inode until the partitions have their replicas.
constexpr Duration kClusterSettled = seconds(30);
// Leases are returned by then.
constexpr Duration kLeasesReturned = seconds(2);

struct WorkCosts {
  double requests = 0, commits = 0;
};

class NamePrograms {
 public:
  NamePrograms(Env& env, FakeKernel& kernel) : env_(env), kernel_(kernel), mount_(kernel.mount) {}

  // Requests include those that wait for recalls, and commits those of background jobs.
  Task<Result<WorkCosts>> costs_of(Task<Status> work, double count) {
    const WorkCosts before = costs_so_far();
    CO_RETURN_IF_ERROR(co_await std::move(work));
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kLeasesReturned));
    const WorkCosts after = costs_so_far();
    const WorkCosts each{(after.requests - before.requests) / count, (after.commits - before.commits) / count};
    co_return each;
  }

  Task<Status> make_tree(int directories, int files) {
    NewInode made;
    made.type = FileType::directory;
    CO_ASSIGN_OR_RETURN(const Mount::Entry top, co_await mount_.make(mount_.root(), "tree", made));
    for (int number = 0; number < directories; ++number) {
      CO_ASSIGN_OR_RETURN(const Mount::Entry below, co_await mount_.make(*top.inode, std::to_string(number), made));
      for (int file = 0; file < files; ++file) {
        CO_ASSIGN_OR_RETURN(auto created, co_await mount_.create(*below.inode, std::to_string(file), NewInode()));
        CO_RETURN_IF_ERROR(co_await kernel_.write(*created.descriptor, 0, "text"));
        CO_RETURN_IF_ERROR(co_await mount_.files().flush(*created.descriptor));
      }
    }
    co_return Status();
  }

  // As `rm -r`.
  Task<Status> remove_tree(MountedInode& parent, std::string name) {
    CO_ASSIGN_OR_RETURN(MountedInode * inode, co_await find(parent, name));
    if (!inode->directory()) co_return co_await mount_.remove(parent, name, RemoveWhat::file);
    CO_ASSIGN_OR_RETURN(const std::vector<std::string> names, co_await list(*inode));
    for (const std::string& below : names) CO_RETURN_IF_ERROR(co_await remove_tree(*inode, below));
    CO_RETURN_IF_ERROR(co_await find(parent, name));
    co_return co_await mount_.remove(parent, name, RemoveWhat::directory);
  }

  // As `tar -c`.
  Task<Status> read_tree(MountedInode& parent, std::string name) {
    CO_ASSIGN_OR_RETURN(MountedInode * inode, co_await find(parent, name));
    if (inode->directory()) {
      CO_ASSIGN_OR_RETURN(const std::vector<std::string> names, co_await list(*inode));
      for (const std::string& below : names) CO_RETURN_IF_ERROR(co_await read_tree(*inode, below));
      co_return Status();
    }
    CO_ASSIGN_OR_RETURN(const OpenFiles::Opened opened, co_await mount_.files().open(*inode, false));
    CO_RETURN_IF_ERROR(co_await mount_.status(*inode));
    CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel_.read(*opened.descriptor, 0, 100));
    EXPECT_EQ(text, "text");
    co_return Status();
  }

  // As `git status`, which knows the names.
  Task<Status> check_tree(int directories, int files) {
    for (int number = 0; number < directories * files; ++number) {
      CO_ASSIGN_OR_RETURN(MountedInode * top, co_await find(mount_.root(), "tree"));
      CO_ASSIGN_OR_RETURN(MountedInode * below, co_await find(*top, std::to_string(number / files)));
      CO_RETURN_IF_ERROR(co_await find(*below, std::to_string(number % files)));
    }
    co_return Status();
  }

  // As SQLite with a rollback journal.
  Task<Status> run_transactions(OpenFiles::Use& database, int count) {
    MountedInode& root = mount_.root();
    for (int number = 0; number < count; ++number) {
      for (const std::string name : {"db-journal", "db-wal", "db-journal"}) {
        const auto found = co_await find(root, name);
        EXPECT(found.is(Code::not_found));
      }
      CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor journal, co_await kernel_.create("db-journal"));
      for (OpenFiles::Use* file : {journal.get(), journal.get(), &database}) {
        CO_RETURN_IF_ERROR(co_await kernel_.write(*file, 0, std::to_string(number)));
        CO_RETURN_IF_ERROR(co_await kernel_.store(*file));
      }
      CO_RETURN_IF_ERROR(co_await mount_.files().flush(*journal));
      journal.reset();
      CO_RETURN_IF_ERROR(co_await remove_tree(root, "db-journal"));
      // If the mount dies, the other files stay accessible.
      EXPECT((root.lease && !root.lease->exclusive));
    }
    co_return Status();
  }

  // As git with its objects, in 16 directories.
  Task<Status> store_objects(int count) {
    NewInode made;
    made.type = FileType::directory;
    for (int number = 0; number < count; ++number) {
      const std::string fan = std::to_string(number % 16);
      if (number < 16) CO_RETURN_IF_ERROR(co_await mount_.make(mount_.root(), fan, made));
      CO_ASSIGN_OR_RETURN(MountedInode * directory, co_await find(mount_.root(), fan));
      CO_ASSIGN_OR_RETURN(auto created, co_await mount_.create(*directory, "tmp", NewInode()));
      CO_RETURN_IF_ERROR(co_await kernel_.write(*created.descriptor, 0, "text"));
      CO_RETURN_IF_ERROR(co_await mount_.files().flush(*created.descriptor));
      created.descriptor.reset();
      CO_RETURN_IF_ERROR(co_await mount_.link(*created.entry.inode, *directory, std::to_string(number)));
      CO_RETURN_IF_ERROR(co_await remove_tree(*directory, "tmp"));
    }
    co_return Status();
  }

  // As a compiler in the directory of its sources, which are named 0 to 9.
  Task<Status> compile(MountedInode& directory, int objects) {
    for (int object = 0; object < objects; ++object) {
      for (int header = 0; header < 200; ++header) {
        CO_RETURN_IF_ERROR(co_await read_tree(directory, std::to_string(header % 10)));
        CO_RETURN_IF_ERROR(co_await sleep_for(env_, milliseconds(2)));
      }
      CO_RETURN_IF_ERROR(co_await mount_.make(directory, "object" + std::to_string(object), NewInode()));
      EXPECT((object == 0 || directory.lease));
    }
    co_return Status();
  }

 private:
  WorkCosts costs_so_far() {
    auto counted = [](Env& env, const char* name) { return double(env.metrics().counter(name, "").value()); };
    WorkCosts costs{.requests = counted(env_, "vortex_net_calls_total")};
    for (std::size_t number = 1; number <= sim::ClusterPlan().nodes; ++number)
      costs.commits += counted(sim::World::current()->machine(number).env(), "vortex_raft_proposals_total");
    return costs;
  }

  Task<Result<MountedInode*>> find(MountedInode& directory, std::string name) {
    CO_RETURN_IF_ERROR(co_await mount_.status(directory));
    CO_ASSIGN_OR_RETURN(const Mount::Entry entry, co_await mount_.look_up(directory, std::move(name)));
    co_return entry.inode;
  }

  Task<Result<std::vector<std::string>>> list(MountedInode& directory) {
    CO_RETURN_IF_ERROR(co_await mount_.status(directory));
    const std::unique_ptr<DirectoryStream> stream = mount_.open_directory(directory);
    std::vector<std::string> names;
    CO_ASSIGN_OR_RETURN(DirectoryStream::Listed listed, co_await stream->read(0));
    while (listed.entry != nullptr) {
      names.push_back(listed.entry->name);
      CO_ASSIGN_OR_RETURN(listed, co_await stream->read(listed.next));
    }
    co_return names;
  }

  Env& env_;
  FakeKernel& kernel_;
  Mount& mount_;
};

// With the setting of `vortex mount`.
template <class Body>
void run_leasing(Body body) {
  MountRig rig;
  rig.cluster.options.entries.lease_after = 2;
  rig.world.run_for(kClusterSettled);
  rig.run(body);
}

void expect_within(const WorkCosts& costs, const WorkCosts& budget) {
  EXPECT_LE(costs.requests, budget.requests);
  EXPECT_LE(costs.commits, budget.commits);
}

template <int directories, int files, WorkCosts budget>
Task<Status> remove_whole_tree(Env& env, FakeKernel& one, FakeKernel& two) {
  NamePrograms maker(env, one), remover(env, two);
  CO_RETURN_IF_ERROR(co_await maker.costs_of(maker.make_tree(directories, files), 1));
  CO_ASSIGN_OR_RETURN(const WorkCosts costs,
                      co_await remover.costs_of(remover.remove_tree(two.mount.root(), "tree"), directories * files));
  expect_within(costs, budget);
  co_return Status();
}

Task<Status> remove_without_waiting(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr int kDirectories = 200;
  NamePrograms maker(env, one), remover(env, two);
  CO_RETURN_IF_ERROR(co_await maker.costs_of(maker.make_tree(kDirectories, 5), 1));
  Instant began = env.now();
  for (int number = 0; number < 10; ++number)
    CO_RETURN_IF_ERROR(
        co_await two.client.names.make_symlink("a", "/" + std::to_string(number), Attributes(), seconds(9)));
  const Duration commit = (env.now() - began) / 10;
  began = env.now();
  CO_RETURN_IF_ERROR(co_await remover.remove_tree(two.mount.root(), "tree"));
  EXPECT_LE((env.now() - began) / commit, kDirectories * 3 / 4);
  co_return Status();
}

Task<Status> link_objects(Env& env, FakeKernel& kernel) {
  constexpr int kObjects = 320;
  NamePrograms programs(env, kernel);
  CO_ASSIGN_OR_RETURN(const WorkCosts costs, co_await programs.costs_of(programs.store_objects(kObjects), kObjects));
  expect_within(costs, WorkCosts{0.3, 0.3});
  co_return Status();
}

Task<Status> read_whole_tree(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr int kDirectories = 200, kFiles = 5;
  NamePrograms maker(env, one), reader(env, two);
  CO_RETURN_IF_ERROR(co_await maker.costs_of(maker.make_tree(kDirectories, kFiles), 1));
  CO_ASSIGN_OR_RETURN(const WorkCosts costs,
                      co_await reader.costs_of(reader.read_tree(two.mount.root(), "tree"), kDirectories * kFiles));
  // Each partition commits that it grants read leases.
  expect_within(costs, WorkCosts{0.5, 0.01});
  co_return Status();
}

Task<Status> check_whole_tree(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr int kDirectories = 100, kFiles = 10;
  NamePrograms maker(env, one), reader(env, two);
  CO_RETURN_IF_ERROR(co_await maker.costs_of(maker.make_tree(kDirectories, kFiles), 1));
  CO_ASSIGN_OR_RETURN(const WorkCosts costs,
                      co_await reader.costs_of(reader.check_tree(kDirectories, kFiles), kDirectories));
  expect_within(costs, WorkCosts{2, 0.1});
  co_return Status();
}

Task<Status> build_in_tree(Env& env, FakeKernel& one, FakeKernel& two) {
  constexpr int kObjects = 20;
  NamePrograms maker(env, one), compiler(env, two);
  CO_RETURN_IF_ERROR(co_await maker.costs_of(maker.make_tree(1, 10), 1));
  CO_ASSIGN_OR_RETURN(MountedInode * tree, co_await two.find("tree"));
  CO_ASSIGN_OR_RETURN(const Mount::Entry sources, co_await two.mount.look_up(*tree, "0"));
  CO_ASSIGN_OR_RETURN(const WorkCosts costs,
                      co_await compiler.costs_of(compiler.compile(*sources.inode, kObjects), kObjects));
  expect_within(costs, WorkCosts{30, 2});
  co_return Status();
}

Task<Status> read_snapshot(Env& env, FakeKernel& kernel) {
  NamePrograms programs(env, kernel);
  CO_RETURN_IF_ERROR(co_await programs.make_tree(1, 1));
  CO_RETURN_IF_ERROR(co_await kernel.client.names.create_snapshot("/tree/0", "then", seconds(30)));
  MountedInode* inode = &kernel.mount.root();
  for (const std::string name : {"tree", "0", ".snapshots", "then", "0"}) {
    CO_ASSIGN_OR_RETURN(const Mount::Entry entry, co_await kernel.mount.look_up(*inode, name));
    inode = entry.inode;
  }
  CO_ASSIGN_OR_RETURN(const OpenFiles::Opened opened, co_await kernel.mount.files().open(*inode, false));
  const Instant began = env.now();
  CO_RETURN_IF_ERROR(co_await kernel.mount.status(*inode));
  CO_ASSIGN_OR_RETURN(const std::string text, co_await kernel.read(*opened.descriptor, 0, 100));
  EXPECT((text == "text" && env.now() == began));
  co_return Status();
}

Task<Status> use_journal(Env& env, FakeKernel& kernel) {
  constexpr int kTransactions = 100;
  NamePrograms programs(env, kernel);
  CO_ASSIGN_OR_RETURN(const OpenFiles::Descriptor database, co_await kernel.create("db"));
  // Until it is pinned.
  CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(3)));
  CO_ASSIGN_OR_RETURN(const WorkCosts costs,
                      co_await programs.costs_of(programs.run_transactions(*database, kTransactions), kTransactions));
  expect_within(costs, WorkCosts{5.2, 4.2});
  co_return Status();
}

}  // namespace

TEST_CASE("removing a tree costs a mount few requests and commits for each file") {
  run_leasing(remove_whole_tree<2, 1000, WorkCosts{0.08, 0.03}>);
  run_leasing(remove_whole_tree<100, 5, WorkCosts{0.5, 0.3}>);
}

TEST_CASE("a program that removes a tree does not wait for a commit in each directory") {
  run_leasing(remove_without_waiting);
}

TEST_CASE("files that are linked to their names cost a mount no commits of their own") { run_leasing(link_objects); }

TEST_CASE("reading a tree of small files costs a mount two requests for each directory") {
  run_leasing(read_whole_tree);
}

TEST_CASE("checking the files of a tree costs a mount few requests for each directory") {
  run_leasing(check_whole_tree);
}

TEST_CASE("a mount keeps the files of a directory in which it creates others") { run_leasing(build_in_tree); }

TEST_CASE("a mount does not ask whether an open file of a snapshot has changed") { run_leasing(read_snapshot); }

TEST_CASE("a mount keeps its lease on the directory of a database with a rollback journal") {
  run_leasing(use_journal);
}

}  // namespace vnetfs::node
