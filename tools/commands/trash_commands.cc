#include "tools/commands/trash_commands.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cinttypes>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "node/client/remote/remote_trash.h"
#include "node/model/protocol/trash_messages.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"

namespace vnetfs {

namespace {

using remote::Attempt;
using remote::Remote;

// The path in the cluster for an argument.
Result<std::string> trash_path_of(const TrashCommandOptions& options, Remote& at, std::string argument) {
  if (argument.empty()) return Error(Code::invalid_path, "a path must not be empty");
  if (options.translate) {
    ASSIGN_OR_RETURN(argument, options.translate(at, argument));
  }
  if (!argument.starts_with('/')) return Error(Code::invalid_path, "a path in the cluster must begin with /");
  ASSIGN_OR_RETURN(node::Path path, node::Path::parse(argument));
  return path.to_string();
}

std::string trash_id_text(std::uint64_t id) {
  std::array<char, 17> text{};
  std::snprintf(text.data(), text.size(), "%016" PRIx64, id);
  return text.data();
}

Result<node::TrashFilter> trash_filter_of(Env& env, const cli::Invocation& invocation) {
  node::TrashFilter filter;
  if (const std::optional<std::string> since = invocation.text("--since")) {
    auto age = parse_duration(*since);
    if (!age.ok()) return cli::invalid_value("--since", *since, "a time, such as 10m");
    filter.since = env.clock().wall_now().time_since_epoch().count() - age->count();
  }
  if (const std::optional<std::string> id = invocation.text("--id")) {
    filter.id = cli::number_in<std::uint64_t>(*id, 16);
    if (!filter.id) return cli::invalid_value("--id", *id, "an ID of 'vortex trash list'");
    filter.below = false;
  }
  return filter;
}

// The `count` latest removals, the latest first, without holding the others. `total` counts all of them.
Task<Result<std::vector<net::TrashItem>>> latest_removals(Remote& at, std::string path, node::TrashFilter filter,
                                                          std::size_t count, std::size_t& total) {
  std::vector<net::TrashItem> items;
  net::ListTrashRequest request{.path = std::move(path), .below = filter.below};
  while (true) {
    CO_ASSIGN_OR_RETURN(net::ListTrashResponse page, co_await at.files.call<net::ListTrash>(request, true, at.timeout));
    for (net::TrashItem& item : page.items) {
      if (item.type > static_cast<std::uint8_t>(max_enum_value(node::FileType()))) co_return Code::bad_message;
      if (item.removed < filter.since || filter.id.value_or(item.id) != item.id) continue;
      ++total;
      items.push_back(std::move(item));
    }
    std::ranges::sort(items, std::ranges::greater(), &net::TrashItem::removed);
    items.resize(std::min(items.size(), count));
    if (!page.next) co_return items;
    request.after = std::move(*page.next);
  }
}

Task<Status> list_trash(TrashCommandOptions options, Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(std::string path,
                      trash_path_of(options, at, invocation.arguments.empty() ? "/" : invocation.arguments[0]));
  CO_ASSIGN_OR_RETURN(node::TrashFilter filter, trash_filter_of(at.env, invocation));
  node::RemoteTrash trash(at.env, at.files, at.names, at.timeout);
  std::size_t total = 0;
  auto listing =
      options.listed_max > 0 ? latest_removals(at, path, filter, options.listed_max, total) : trash.list(path, filter);
  auto items = co_await std::move(listing);
  if (!items.ok()) co_return at.failed(Attempt::list, "the trash of " + path, items.error());
  nlohmann::json all = nlohmann::json::array();
  TextTable table{"ID", "REMOVED", "EXPIRES", ">SIZE", "PATH"};
  for (const net::TrashItem& item : *items) {
    const auto type = static_cast<node::FileType>(item.type);
    const bool directory = type == node::FileType::directory;
    const std::string removed = node::time_text(item.removed), expires = node::time_text(item.expires);
    if (out.json()) {
      all.push_back({{"id", trash_id_text(item.id)},
                     {"path", item.path},
                     {"type", node::type_text(type)},
                     {"size", item.size},
                     {"removed", removed},
                     {"expires", expires}});
    } else {
      table.row({trash_id_text(item.id), removed, expires, directory ? "" : human_size(item.size),
                 remote::printable(item.path) + (directory ? "/" : "")});
    }
  }
  out.text(table.to_text());
  out.put("items", all);
  if (options.listed_max > 0) out.put("total", total);
  co_return Status();
}

Task<Status> restore_from_trash(TrashCommandOptions options, Remote& at, const cli::Invocation& invocation,
                                cli::Output& out) {
  CO_ASSIGN_OR_RETURN(std::string path, trash_path_of(options, at, invocation.arguments[0]));
  CO_ASSIGN_OR_RETURN(node::TrashFilter filter, trash_filter_of(at.env, invocation));
  std::string to;
  if (invocation.has("--to")) {
    CO_ASSIGN_OR_RETURN(to, trash_path_of(options, at, *invocation.text("--to")));
  }
  if (options.restored_max > 0) {
    std::size_t total = 0;
    auto none = co_await latest_removals(at, path, filter, 0, total);
    if (!none.ok()) co_return at.failed(Attempt::restore, path, none.error());
    if (total > options.restored_max)
      co_return at.with_hint(Error(Code::too_large, "the trash has too many entries at " + remote::printable(path)),
                             "restore them with: " + restore_command_line(path, invocation));
  }
  node::RemoteTrash trash(at.env, at.files, at.names, at.timeout);
  auto tree = co_await trash.restore(path, filter, to);
  if (!tree.ok()) co_return at.failed(Attempt::restore, path, tree.error());
  if (tree->found == 0)
    co_return at.with_hint(Error(Code::not_found, "the trash has nothing to restore at " + remote::printable(path)),
                           "'vortex trash list' shows what can be restored");
  out.put("restored", tree->restored);
  out.put("skipped", tree->skipped);
  out.text("restored " + counted(tree->restored, "entry", "entries") + "\n");
  if (tree->skipped == 0) co_return Status();
  nlohmann::json skipped = nlohmann::json::array();
  for (const node::RestoredTree::Skipped& each : tree->first_skipped) {
    out.warn("cannot restore " + remote::printable(each.path + ": " + std::string(each.why.message())));
    skipped.push_back(each.path);
  }
  out.put("skipped_paths", skipped);
  co_return at.with_hint(Error(Code::exists, counted(tree->skipped, "entry was", "entries were") + " not restored"),
                         "existing files are never replaced; use --to for another place");
}

Task<Status> empty_trash(TrashCommandOptions options, Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(std::string path, trash_path_of(options, at, invocation.arguments[0]));
  node::RemoteTrash trash(at.env, at.files, at.names, at.timeout);
  auto purged = co_await trash.empty(path);
  if (!purged.ok()) co_return at.failed(Attempt::remove, "the trash of " + path, purged.error());
  out.put("purged", *purged);
  out.text("purged " + counted(*purged, "entry", "entries") + "\n");
  co_return Status();
}

// Other users choose the names of files, which must not become commands when a hint is pasted into a shell.
std::string shell_word(const std::string& text) {
  auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '/' || c == '.' || c == '-' || c == '_'; };
  if (std::ranges::all_of(text, is_plain)) return text;
  std::string word = "$'";
  for (char c : remote::printable(text)) word += c == '\'' ? std::string("\\x27") : std::string(1, c);
  return word + "'";
}

}  // namespace

std::string restore_command_line(const std::string& path, const cli::Invocation& invocation) {
  std::string line = "vortex trash restore ";
  for (const char* flag : {"--since", "--id", "--to"})
    if (const auto value = invocation.text(flag)) line += std::string(flag) + " " + shell_word(*value) + " ";
  return line + shell_word(path);
}

std::vector<cli::Command> trash_commands_with(TrashCommandOptions options) {
  const cli::Flag since = {"--since", "TIME", "only what was removed within this time, such as 10m"};
  std::vector<cli::Command> all;
  all.push_back(cli::declare(
      "Disaster", "trash list", "[PATH]", "list removed files that can be restored",
      remote::with_files(std::bind_front(list_trash, options)), {since},
      "Shows what was removed at PATH (default: /) and below it, by the path that it had then. Times are in UTC.\n"
      "In all trash commands, PATH may also be a local path inside a mount.\n"
      "\n"
      "Removed files are kept for a day, or as 'vortex policy set PATH trash=TIME' says, and for less when space is\n"
      "scarce. Content that was overwritten, also by a rename, is not kept."));
  all.push_back(cli::declare(
      "Disaster", "trash restore", "PATH", "restore a removed file or directory tree",
      remote::with_files(std::bind_front(restore_from_trash, options)),
      {since,
       {"--id", "ID", "restore this removal of PATH instead of the latest"},
       {"--to", "PATH", "restore under this path instead of the original one"}},
      "Restores the latest removal of PATH and of each path below it, with owners, modes and other attributes, and\n"
      "missing directories above it. Existing files are never replaced. An interrupted command can be repeated."));
  all.push_back(cli::declare(
      "Disaster", "trash empty", "PATH", "delete removed files permanently",
      remote::with_files(std::bind_front(empty_trash, options)), {},
      "Deletes what was removed at PATH and below it. The nodes release the space after their grace period\n"
      "(vortex-node --reclaim-grace, default: 1h), unless a snapshot contains the files."));
  return all;
}

}  // namespace vnetfs
