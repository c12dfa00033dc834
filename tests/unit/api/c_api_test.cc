// The C API: its conventions, and that each function passes its arguments and results on.
#include "node/api/vortex/vortex_c.h"
#include "tests/unit/api/single_node_cluster.h"

namespace {

using Text = std::string;
template <class T>
using Owned = std::unique_ptr<T, void (*)(void*)>;

Text outcome_of(vortex_error* error) { return error == nullptr ? "ok" : Owned<vortex_error>(error, vortex_free)->name; }
#define EXPECT_C(outcome, call) EXPECT_EQ(outcome_of(call), outcome)

// The result of a function that must succeed.
template <class T, class Function, class... Arguments>
Owned<T> result_of(Function function, Arguments... arguments) {
  T* result = nullptr;
  REQUIRE(outcome_of(function(arguments..., &result)) == "ok");
  return {result, vortex_free};
}

struct CProgram {
  Owned<vortex_client> connect() const {
    const Text addresses = home.node->address() + ", " + home.node->address(), key_file = home.way().key_file;
    const vortex_connect_options options{
        .struct_size = sizeof options, .addresses = addresses.c_str(), .key_file = key_file.c_str(), .plain = 1};
    return result_of<vortex_client>(vortex_connect, &options);
  }
  Text content(const char* path, uint64_t offset = 0) const {
    char buffer[100];
    size_t count = 0;
    vortex_error* error = vortex_fetch(client, path, offset, buffer, sizeof buffer, &count);
    return error == nullptr ? Text(buffer, count) : outcome_of(error);
  }

  SingleNodeCluster home;
  Owned<vortex_client> owner = connect();
  vortex_client* client = owner.get();
};

}  // namespace

DOCTEST_TEST_CASE_FIXTURE(CProgram, "the C API returns errors for wrong arguments and for exceptions") {
  vortex_info unused{}, *info = &unused;
  const Owned<vortex_error> error(vortex_stat(client, "/none", true, &info), vortex_free);
  EXPECT(error->code == VORTEX_NOT_FOUND);
  EXPECT(info == nullptr);
  EXPECT_C("invalid_argument", vortex_stat(nullptr, "/", true, &info));
  EXPECT_C("invalid_argument", vortex_stat(client, nullptr, true, &info));
  EXPECT_C("invalid_argument", vortex_store(client, "/a", nullptr, 1, nullptr, nullptr));
  EXPECT_C("ok", vortex_store(client, "/a", nullptr, 0, nullptr, nullptr));
  EXPECT_C("internal", vortex_set_xattr(client, "/a", "user.a", "", SIZE_MAX, 0));  // std::length_error

  struct {
    vortex_store_options known{.if_absent = 1};
    uint64_t later = 0;
  } options;
  auto store_with_size = [&](size_t size) {
    options.known.struct_size = size;
    return vortex_store(client, "/a", "", 0, &options.known, nullptr);
  };
  EXPECT_C("invalid_argument", store_with_size(0));
  EXPECT_C("invalid_argument", store_with_size(sizeof(void*)));
  EXPECT_C("ok", store_with_size(offsetof(vortex_store_options, if_absent)));
  EXPECT_C("exists", store_with_size(sizeof options));
  options.later = 1;
  EXPECT_C("unsupported", store_with_size(sizeof options));
}

DOCTEST_TEST_CASE_FIXTURE(CProgram, "the C API changes contents, attributes and names") {
  uint64_t first = 0, version = 0, number = 0;
  EXPECT_C("ok", vortex_store(client, "/a", "moon", 4, nullptr, &first));
  EXPECT_C("ok", vortex_append(client, "/a", "light", 5, first, &version));
  EXPECT_C("precondition_failed", vortex_write_at(client, "/a", 4, "n", 1, first, nullptr));
  EXPECT_C("ok", vortex_write_at(client, "/a", 4, "n", 1, version, nullptr));
  EXPECT_C("ok", vortex_resize(client, "/a", 8, 0, nullptr));
  EXPECT_C("ok", vortex_punch_hole(client, "/a", 3, 1, 0, nullptr));
  EXPECT_EQ(content("/a", 2), Text("o\0nigh", 6));
  EXPECT_C("ok", vortex_seek(client, "/a", 9, false, &number));
  EXPECT_EQ(number, UINT64_MAX);

  const vortex_attributes change{
      .struct_size = sizeof change, .set = VORTEX_SET_GID | VORTEX_SET_MODIFIED, .gid = 7, .modified = 5};
  EXPECT_C("ok", vortex_set_attributes(client, "/a", &change, 0));
  for (const char* name : {"user.a", "user.b"}) EXPECT_C("ok", vortex_set_xattr(client, "/a", name, "xy", 2, 0));
  EXPECT_C("ok", vortex_remove_xattr(client, "/a", "user.a", 0));
  const auto info = result_of<vortex_info>(vortex_stat, client, "/a", true);
  EXPECT((info->mode == 0644 && info->gid == 7 && info->modified == 5 && info->size == 8));
  REQUIRE(info->xattr_count == 1);
  EXPECT_EQ(info->xattrs[0]->name + Text(static_cast<const char*>(info->xattrs[0]->value), info->xattrs[0]->size),
            "user.bxy");

  EXPECT_C("ok", vortex_make_directory(client, "/d/sub", true));
  EXPECT_C("ok", vortex_copy(client, "/a", "/d/1", nullptr));
  EXPECT_C("ok", vortex_link(client, "/a", "/d/2"));
  EXPECT_C("ok", vortex_make_symlink(client, "1", "/d/3"));
  EXPECT_C("ok", vortex_exchange(client, "/d/2", "/d/3"));
  EXPECT_C("exists", vortex_rename(client, "/a", "/d/1", true, 0));
  EXPECT_C("precondition_failed", vortex_remove(client, "/a", first));
  const auto page = result_of<vortex_listing>(vortex_list, client, "/d", "1", 2u);
  REQUIRE((page->count == 2 && page->more));
  EXPECT_EQ(Text(page->entries[0]->name) + page->entries[0]->info->target, "21");
  EXPECT_EQ(page->entries[1]->info->links, 2);
  EXPECT_C("not_empty", vortex_remove_directory(client, "/d"));
  EXPECT_C("ok", vortex_remove_tree(client, "/d", &number));
  EXPECT_EQ(number, 5);
}

DOCTEST_TEST_CASE_FIXTURE(CProgram, "streams and files of the C API outlive the handles that they were made from") {
  const auto writer = result_of<vortex_writer>(vortex_writer_open, connect().get(), "/a", nullptr);
  EXPECT_C("ok", vortex_writer_write(writer.get(), "moon", 4));
  EXPECT_EQ(content("/a"), "not_found");
  EXPECT_C("ok", vortex_writer_commit(writer.get(), nullptr));
  const auto reader = result_of<vortex_reader>(vortex_reader_open, connect().get(), "/a", 2u, 1u);
  char buffer[10];
  size_t count = 0;
  EXPECT_C("ok", vortex_reader_read(reader.get(), buffer, sizeof buffer, &count));
  EXPECT_EQ(Text(buffer, count), "o");
  EXPECT_EQ(result_of<vortex_info>(vortex_reader_info, reader.get())->size, 4);

  auto session = result_of<vortex_session>(vortex_session_open, connect().get(), "/", nullptr);
  EXPECT_C("exists", vortex_file_open(session.get(), "/a", VORTEX_OPEN_IF_ABSENT, 0644, nullptr));
  EXPECT_C("invalid_argument", vortex_file_open(session.get(), "/a", 8, 0644, nullptr));
  auto file = result_of<vortex_file>(vortex_file_open, session.get(), "/a", 0u, 0u);
  auto other = result_of<vortex_file>(vortex_file_open, session.get(), "/a", 0u, 0u);
  session.reset();
  EXPECT_C("ok", vortex_file_lock(file.get(), true, 0, UINT64_MAX));
  EXPECT_C("ok", vortex_file_unlock(file.get(), 1, 1));
  for (const uint64_t offset : {0u, 1u}) {
    bool locked = false;
    EXPECT_C("ok", vortex_file_try_lock(other.get(), false, offset, 1, &locked));
    EXPECT_EQ(locked, (offset == 1));
  }
  EXPECT_C("ok", vortex_file_close(other.get()));
  EXPECT_C("closed", vortex_file_sync(other.get()));
  other.reset();
  EXPECT_C("ok", vortex_file_resize(file.get(), 3));
  EXPECT_C("ok", vortex_file_append(file.get(), "d", 1));
  EXPECT_C("ok", vortex_file_read_at(file.get(), 2, buffer, sizeof buffer, &count));
  EXPECT_EQ(Text(buffer, count), "od");
  EXPECT_C("ok", vortex_file_write_at(file.get(), 4, "y", 1));
  EXPECT_EQ(result_of<vortex_info>(vortex_file_stat, file.get())->size, 5);
  file.reset();
  EXPECT_EQ(content("/a"), "moody");
}

DOCTEST_TEST_CASE_FIXTURE(CProgram, "the C API has the history of a tree, and administration") {
  EXPECT_C("ok", vortex_make_directory(client, "/d", false));
  EXPECT_C("ok", vortex_quota_set(client, "/d", 1000, UINT64_MAX));
  EXPECT_EQ(result_of<vortex_quotas>(vortex_quota_list, client, nullptr)->quotas[0]->files_max, UINT64_MAX);
  EXPECT_EQ(result_of<vortex_space>(vortex_get_space, client, "/d")->total, 1000);

  EXPECT_C("ok", vortex_store(client, "/d/a", "then", 4, nullptr, nullptr));
  EXPECT_C("ok", vortex_snapshot_create(client, "/d", "s", nullptr));
  EXPECT_EQ(Text(result_of<vortex_snapshots>(vortex_snapshot_list, client, "/d")->snapshots[0]->path),
            "/d/.snapshots/s");
  EXPECT_C("ok", vortex_snapshot_remove(client, "/d", "s"));
  EXPECT_C("ok", vortex_remove(client, "/d/a", 0));
  const uint64_t item = result_of<vortex_trash>(vortex_trash_list, client, "/d")->items[0]->id;
  EXPECT_C("ok", vortex_trash_restore(client, "/d/a", item, "/d/b", nullptr));
  EXPECT_EQ(content("/d/b"), "then");

  const char* rule = "r:/d";
  const vortex_key_options options{.struct_size = sizeof options, .rules = &rule, .rule_count = 1};
  const auto made = result_of<vortex_new_key>(vortex_key_create, client, &options);
  const auto listed = result_of<vortex_keys>(vortex_key_list, client);
  std::map<Text, Text> rules;
  for (const vortex_key* key : std::span(listed->keys, listed->count))
    rules[key->id] = key->rule_count == 1 ? key->rules[0] : "";
  EXPECT_EQ(rules[made->id], "r:/d");
  EXPECT_C("ok", vortex_key_revoke(client, made->id));
  EXPECT(!Text(result_of<vortex_token>(vortex_token_create, client, 1u, 60)->text).empty());

  const auto status = result_of<vortex_status>(vortex_get_status, client);
  REQUIRE(status->node_count == 1);
  EXPECT_EQ(Text(status->nodes[0]->health), "alive");
  EXPECT_C("ok", vortex_set_maintenance(client, &status->nodes[0]->id, 1, true, true));
  EXPECT(result_of<vortex_status>(vortex_get_status, client)->nodes[0]->maintenance);
}

DOCTEST_TEST_CASE_FIXTURE(CProgram, "the C API reads the changes after a cursor") {
  auto page = result_of<vortex_changes>(vortex_changes_read, client, "/", nullptr, 0u);
  EXPECT_C("ok", vortex_store(client, "/a", "moon", 4, nullptr, nullptr));
  EXPECT_C("ok", vortex_rename(client, "/a", "/b", false, 0));
  Text renames;
  do {
    page = result_of<vortex_changes>(vortex_changes_read, client, "/", page->cursor, 0u);
    for (const vortex_change* change : std::span(page->changes, page->count))
      if (change->kind == VORTEX_CHANGE_RENAMED) renames.append(change->from).append(" to ").append(change->path);
  } while (page->more);
  EXPECT_EQ(renames, "/a to /b");
}
