// Mounts on simulated nodes. The tests play the part of the kernel.
#include "tests/unit/node/mount_rig.h"

namespace vnetfs::node {

namespace {

Task<Status> write_in_turn(Env&, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("letter"));
  CO_RETURN_IF_ERROR(co_await one.write(*file, 0, "Dear moon"));
  CO_ASSIGN_OR_RETURN(std::string own, co_await one.read(*file, 5, 100));
  EXPECT_EQ(own, "moon");
  CO_ASSIGN_OR_RETURN(std::string early, co_await two.read_all("letter"));
  EXPECT_EQ(early, "Dear moon");
  // Another client changes the file while it is open here.
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor other, co_await two.open("letter"));
  CO_RETURN_IF_ERROR(co_await two.write(*other, 5, "sun!"));
  CO_ASSIGN_OR_RETURN(FileStatus status, co_await one.mount.status(file->inode()));
  EXPECT_EQ(status.size, 9);
  EXPECT_EQ(one.dropped, 1);
  CO_ASSIGN_OR_RETURN(own, co_await one.read(*file, 0, 100));
  EXPECT_EQ(own, "Dear sun!");
  co_return Status();
}

Task<Status> change_names(Env&, FakeKernel& kernel) {
  Mount& mount = kernel.mount;
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create("new"));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "new text"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor old, co_await kernel.create("text"));
  CO_RETURN_IF_ERROR(co_await kernel.write(*old, 0, "old text"));
  CO_RETURN_IF_ERROR(co_await mount.rename(mount.root(), "new", mount.root(), "text", RenameMode::replace));
  CO_ASSIGN_OR_RETURN(std::string text, co_await kernel.read_all("text"));
  EXPECT_EQ(text, "new text");
  // The replaced file stays readable and writable for those who have it open.
  CO_RETURN_IF_ERROR(co_await kernel.write(*old, 8, "!"));
  CO_ASSIGN_OR_RETURN(text, co_await kernel.read(*old, 0, 100));
  EXPECT_EQ(text, "old text!");
  CO_ASSIGN_OR_RETURN(FileStatus status, co_await mount.status(old->inode()));
  EXPECT_EQ(status.links, 0);
  // A file that was renamed is written under its new name.
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "NEW"));
  CO_RETURN_IF_ERROR(co_await mount.files().write_back().store(file->inode()));
  CO_ASSIGN_OR_RETURN(text, co_await kernel.read_all("text"));
  EXPECT_EQ(text, "NEW text");
  auto missing = co_await kernel.find("new");
  EXPECT(missing.is(Code::not_found));
  CO_ASSIGN_OR_RETURN(Mount::Entry linked, co_await mount.link(file->inode(), mount.root(), "second"));
  EXPECT_EQ(linked.status.links, 2);
  CO_RETURN_IF_ERROR(co_await mount.remove(mount.root(), "text", RemoveWhat::file));
  CO_ASSIGN_OR_RETURN(status, co_await mount.status(*linked.inode));
  EXPECT_EQ(status.links, 1);
  // Two files exchange their names, also for those who have them open.
  NewInode made;
  made.type = FileType::directory;
  auto directory = co_await mount.make(mount.root(), "directory", made);
  EXPECT(directory.ok());
  CO_RETURN_IF_ERROR(co_await mount.rename(mount.root(), "second", mount.root(), "directory", RenameMode::exchange));
  CO_RETURN_IF_ERROR(co_await kernel.write(*file, 0, "ALL"));
  CO_RETURN_IF_ERROR(co_await mount.files().write_back().store(file->inode()));
  CO_ASSIGN_OR_RETURN(text, co_await kernel.read_all("directory"));
  EXPECT_EQ(text, "ALL text");
  CO_ASSIGN_OR_RETURN(MountedInode * exchanged, co_await kernel.find("second"));
  EXPECT(exchanged->directory());
  co_return Status();
}

Task<void> keep_asking(Env* env, FakeKernel* kernel, MountedInode* inode, const bool* ended) {
  while (!*ended) {
    (void)(co_await kernel->mount.status(*inode)).ok();
    (void)(co_await sleep_for(*env, milliseconds(1))).ok();
  }
}

// While the file is renamed, its attributes are asked for by its old name.
Task<Status> rename_while_asking(Env& env, MountedCluster cluster) {
  MountOptions options;
  options.files.pin_after = std::chrono::hours(1);
  FakeKernel kernel(env, cluster, options);
  Mount& mount = kernel.mount;
  CO_RETURN_IF_ERROR(co_await kernel.start());
  std::string name = "0", expected;
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(name));
  bool ended = false;
  TaskGroup group(env.loop());
  for (int i = 0; i < 50; ++i) group.spawn(keep_asking(&env, &kernel, &file->inode(), &ended));
  Status done;
  for (int turn = 1; done.ok() && turn <= 100; ++turn) {
    const std::string next = std::to_string(turn);
    done = co_await mount.rename(mount.root(), name, mount.root(), next, RenameMode::replace);
    name = next;
    if (done.ok()) done = co_await kernel.write(*file, expected.size(), next);
    if (done.ok()) done = co_await kernel.store(*file);
    expected += next;
  }
  ended = true;
  co_await group.join();
  CO_RETURN_IF_ERROR(std::move(done));
  CO_ASSIGN_OR_RETURN(std::string text, co_await kernel.read_all(name));
  EXPECT_EQ(text, expected);
  file.reset();
  co_return co_await kernel.stop();
}

Task<Status> append_at_once(Env&, FakeKernel& one, FakeKernel& two) {
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor first, co_await one.create("log"));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor second, co_await two.open("log"));
  for (int turn = 0; turn < 3; ++turn) {
    CO_RETURN_IF_ERROR(co_await one.write(*first, 0, "one ", true));
    CO_RETURN_IF_ERROR(co_await two.write(*second, 0, "two ", true));
    CO_RETURN_IF_ERROR(co_await one.mount.files().write_back().store(first->inode()));
    CO_RETURN_IF_ERROR(co_await two.mount.files().write_back().store(second->inode()));
  }
  CO_ASSIGN_OR_RETURN(std::string log, co_await one.read_all("log"));
  EXPECT_EQ(log, "one two one two one two ");
  // The second mount has the first one store its line.
  CO_RETURN_IF_ERROR(co_await one.write(*first, 0, "last", true));
  CO_RETURN_IF_ERROR(co_await two.write(*second, 0, "next ", true));
  CO_RETURN_IF_ERROR(co_await two.mount.files().write_back().store(second->inode()));
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor again, co_await one.open("log"));
  again.reset();
  CO_RETURN_IF_ERROR(co_await one.mount.files().write_back().store(first->inode()));
  CO_ASSIGN_OR_RETURN(log, co_await two.read_all("log"));
  EXPECT_EQ(log, "one two one two one two lastnext ");
  co_return Status();
}

std::string pattern(sim::Dice& dice, std::size_t length) {
  return std::string(length, static_cast<char>('a' + dice.below(26)));
}

// Random changes of a file of several chunks, through two mounts in turn.
Task<Status> change_in_turn(Env& env, MountedCluster cluster) {
  FakeKernel one(env, cluster), two(env, cluster);
  CO_RETURN_IF_ERROR(co_await one.start());
  CO_RETURN_IF_ERROR(co_await two.start());
  CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await one.create("shared"));
  file.reset();
  sim::Dice dice(cluster.seed, "changes");
  std::string expected;
  for (int turn = 0; turn < 12; ++turn) {
    FakeKernel& kernel = turn % 2 == 0 ? one : two;
    CO_ASSIGN_OR_RETURN(file, co_await kernel.open("shared"));
    for (int change = 0; change < 8; ++change) {
      const std::uint64_t offset = dice.below(expected.size() + 1000);
      if (dice.one_in(5)) {
        expected.resize(offset);
        CO_RETURN_IF_ERROR(co_await kernel.mount.files().resize(file->inode(), offset));
      } else {
        const std::string text = pattern(dice, 1 + dice.below(20'000));
        if (expected.size() < offset + text.size()) expected.resize(offset + text.size());
        expected.replace(offset, text.size(), text);
        CO_RETURN_IF_ERROR(co_await kernel.write(*file, offset, text));
      }
      if (dice.one_in(4)) CO_RETURN_IF_ERROR(co_await kernel.mount.files().write_back().store(file->inode()));
      const std::uint64_t from = dice.below(expected.size() + 1);
      CO_ASSIGN_OR_RETURN(std::string part, co_await kernel.read(*file, from, 10'000));
      EXPECT(part == expected.substr(from, 10'000));
    }
    CO_RETURN_IF_ERROR(co_await kernel.mount.files().write_back().store(file->inode()));
    file.reset();
  }
  CO_ASSIGN_OR_RETURN(std::string whole, co_await one.read_all("shared"));
  EXPECT(whole == expected);
  CO_RETURN_IF_ERROR(co_await one.stop());
  co_return co_await two.stop();
}

// Reads the names from a position on.
Task<Result<std::vector<std::string>>> list(DirectoryStream& stream, std::uint64_t& position, std::size_t max) {
  std::vector<std::string> names;
  while (names.size() < max) {
    CO_ASSIGN_OR_RETURN(DirectoryStream::Listed listed, co_await stream.read(position));
    if (listed.entry == nullptr) break;
    names.push_back(listed.entry->name);
    position = listed.next;
  }
  co_return names;
}

Task<Status> list_changing(Env&, FakeKernel& kernel) {
  Mount& mount = kernel.mount;
  for (char name = 'a'; name <= 'j'; ++name) {
    CO_ASSIGN_OR_RETURN(OpenFiles::Descriptor file, co_await kernel.create(std::string(1, name)));
  }
  std::unique_ptr<DirectoryStream> stream = mount.open_directory(mount.root());
  std::uint64_t position = 0;
  CO_ASSIGN_OR_RETURN(std::vector<std::string> names, co_await list(*stream, position, 4));
  EXPECT_EQ(names.back(), "d");
  const std::uint64_t after_d = position;
  CO_ASSIGN_OR_RETURN(names, co_await list(*stream, position, 100));
  EXPECT_EQ(names.size(), 6);
  CO_RETURN_IF_ERROR(co_await mount.remove(mount.root(), "b", RemoveWhat::file));
  position = after_d;
  CO_ASSIGN_OR_RETURN(names, co_await list(*stream, position, 1));
  EXPECT_EQ(names.front(), "e");
  position = 0;
  CO_ASSIGN_OR_RETURN(names, co_await list(*stream, position, 100));
  EXPECT_EQ(names.size(), 9);
  co_return Status();
}

}  // namespace

TEST_CASE("other mounts see a file's content as soon as it is written") { MountRig().run(write_in_turn); }

TEST_CASE("open files follow their names, and outlive them") { MountRig().run(change_names); }

TEST_CASE("an open file keeps its name when it is looked up while it is renamed") {
  MountRig().run(rename_while_asking);
}

TEST_CASE("appends of two mounts follow each other") { MountRig().run(append_at_once); }

TEST_CASE("two mounts change a file in turn") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) MountRig(seed).run(change_in_turn);
}

TEST_CASE("a position in a directory stays valid while entries are removed") { MountRig().run(list_changing); }

TEST_CASE("forgotten inodes leave the table with their directories") {
  InodeTable table;
  Inode inode;
  inode.type = FileType::directory;
  inode.id.bytes[0] = 1;
  MountedInode& directory = table.add(table.root(), "directory", inode);
  ++directory.known;
  inode.type = FileType::regular;
  inode.id.bytes[0] = 2;
  MountedInode& file = table.add(directory, "file", inode);
  ++file.known;
  table.forget(directory, 1);
  EXPECT_EQ(table.size(), 2);
  table.forget(file, 1);
  EXPECT_EQ(table.size(), 0);
}

}  // namespace vnetfs::node
