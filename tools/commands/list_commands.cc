// Commands that read directories and file attributes.
#include <nlohmann/json.hpp>

#include "net/messages/quotas.h"
#include "node/client/remote/readable_entries.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/shared_commands.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/remote/tree_entries.h"

namespace vnetfs {

namespace {

using node::FileType;
using node::Inode;
using remote::Attempt;
using remote::Remote;

// All entries of a directory, by name.
Task<Result<std::vector<node::ListedInode>>> list_all(Remote& from, std::string path) {
  std::vector<node::ListedInode> all;
  for (std::optional<std::string> after = std::string(); after;) {
    auto page = co_await node::list_readable(from.names, path, *after, from.timeout);
    if (!page.ok()) co_return from.failed(Attempt::list, path, page.error());
    if (page->gap) from.omitted.add(from.failed(Attempt::list, path, *page->gap));
    after = page->next;
    for (auto& entry : page->entries) all.push_back(std::move(entry));
  }
  co_return all;
}

// Called for each entry below a directory, parents first.
using Visit = std::function<void(const std::string& path, const Inode& inode, std::size_t depth)>;

Task<Status> walk_entries(remote::TreeEntries& entries, std::string path, std::size_t depth, const Visit& visit) {
  while (true) {
    CO_ASSIGN_OR_RETURN(const auto* next, co_await entries.peek(depth));
    if (next == nullptr) co_return Status();
    const remote::TreeEntries::Entry entry = entries.take();
    const std::string child = remote::below(path, entry.name);
    visit(child, entry.inode, depth);
    if (entry.inode.type == FileType::directory)
      CO_RETURN_IF_ERROR(co_await walk_entries(entries, child, depth + 1, visit));
  }
}

Task<Status> walk(Remote& from, std::string path, const Visit& visit) {
  remote::TreeEntries entries(from, path);
  CO_RETURN_IF_ERROR(co_await walk_entries(entries, path, 0, visit));
  if (entries.missing()) co_return from.failed(Attempt::list, path, Error(Code::not_found));
  co_return Status();
}

std::string line_of(const std::string& name, const Inode& inode, bool details) {
  std::string shown = remote::printable(name);
  if (inode.type == FileType::directory) shown += "/";
  if (!details) return shown + "\n";
  std::string size = std::to_string(inode.size);
  std::string text = node::mode_text(inode) + " " + std::string(size.size() < 13 ? 13 - size.size() : 0, ' ') + size;
  text += "  " + node::time_text(inode.attributes.modified) + "  " + shown;
  if (inode.type == FileType::symlink) text += " -> " + remote::printable(inode.target);
  return text + "\n";
}

Task<Status> ls_one(Remote& from, std::string path, const cli::Invocation& invocation, cli::Output& out,
                    nlohmann::json& entries) {
  const bool details = invocation.has("--long");
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await from.lookup(path));
  auto show = [&](const std::string& name, const std::string& full, const Inode& each) {
    out.text(line_of(name, each, details));
    if (out.json()) entries.push_back(node::file_json(full, each));
  };
  if (inode.type != FileType::directory) {
    show(path, path, inode);
    co_return Status();
  }
  if (invocation.has("--recursive")) {
    Visit visit = [&](const std::string& full, const Inode& each, std::size_t) { show(full, full, each); };
    co_return co_await walk(from, path, visit);
  }
  CO_ASSIGN_OR_RETURN(auto all, co_await list_all(from, path));
  for (const auto& entry : all) show(entry.name, remote::below(path, entry.name), entry.inode);
  co_return Status();
}

std::vector<std::string> paths_of(const cli::Invocation& invocation) {
  return invocation.arguments.empty() ? std::vector<std::string>{"/"} : invocation.arguments;
}

Task<Status> ls(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  nlohmann::json entries = nlohmann::json::array();
  for (const std::string& path : paths_of(invocation))
    CO_RETURN_IF_ERROR(co_await ls_one(from, path, invocation, out, entries));
  out.put("entries", entries);
  co_return Status();
}

Task<Status> tree(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  nlohmann::json entries = nlohmann::json::array();
  for (const std::string& path : paths_of(invocation)) {
    out.text(remote::printable(path) + "\n");
    Visit visit = [&](const std::string& full, const Inode& inode, std::size_t depth) {
      out.text(std::string(2 * (depth + 1), ' ') + line_of(remote::last_name(full), inode, false));
      if (out.json()) entries.push_back(node::file_json(full, inode));
    };
    CO_RETURN_IF_ERROR(co_await walk(from, path, visit));
  }
  out.put("entries", entries);
  co_return Status();
}

Task<Status> stat(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(node::Inode inode, co_await from.lookup(path, !invocation.has("--no-follow")));
  nlohmann::json fields = node::file_json(path, inode);
  for (const auto& [name, value] : fields.items()) {
    out.put(name, value);
    std::string shown = value.is_string() ? remote::printable(value.get<std::string>()) : value.dump();
    if (name == "mtime") shown = node::time_text(inode.attributes.modified);
    if (!value.is_null()) out.text(name + std::string(9 - std::min<std::size_t>(8, name.size()), ' ') + shown + "\n");
  }
  co_return Status();
}

Task<Result<net::MeasureTreeResponse>> measure(Remote& from, std::string path) {
  // One request counts the whole tree, which may have millions of directories.
  constexpr Duration kMeasureTimeout = std::chrono::hours(1);
  CO_ASSIGN_OR_RETURN(const Inode inode, co_await from.lookup(path));
  if (inode.type != FileType::directory) co_return net::MeasureTreeResponse{inode.size, 1, 0};
  const net::MeasureTreeRequest request{path};
  auto size = co_await from.files.call<net::MeasureTree>(request, true, std::max(from.timeout, kMeasureTimeout));
  if (!size.ok()) co_return from.failed(Attempt::list, path, size.error());
  co_return size;
}

Task<Status> du(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  nlohmann::json totals = nlohmann::json::array();
  for (const std::string& path : paths_of(invocation)) {
    CO_ASSIGN_OR_RETURN(const auto size, co_await measure(from, path));
    const auto [bytes, files, directories] = size;
    out.text(human_size(bytes) + "  " + counted(files, "file", "files") + "  " +
             counted(directories, "directory", "directories") + "  " + remote::printable(path) + "\n");
    totals.push_back({{"path", path}, {"bytes", bytes}, {"files", files}, {"directories", directories}});
  }
  out.put("totals", totals);
  co_return Status();
}

// `*` matches any characters, `?` matches one.
bool matches(std::string_view pattern, std::string_view name) {
  std::size_t p = 0, n = 0, star = std::string_view::npos, star_name = 0;
  while (n < name.size()) {
    if (p < pattern.size() && pattern[p] == '*') {
      star = p++;
      star_name = n;
    } else if (p < pattern.size() && (pattern[p] == '?' || pattern[p] == name[n])) {
      ++p;
      ++n;
    } else if (star != std::string_view::npos) {
      p = star + 1;
      n = ++star_name;
    } else {
      return false;
    }
  }
  while (p < pattern.size() && pattern[p] == '*') ++p;
  return p == pattern.size();
}

Task<Status> find(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  nlohmann::json entries = nlohmann::json::array();
  const std::string pattern = invocation.text("--name").value_or("*");
  const std::string type = invocation.text("--type").value_or("");
  if (!type.empty() && (type.size() != 1 || !std::string_view("fdlpscb").contains(type[0])))
    co_return cli::invalid_value("--type", type, "f, d, l, p, s, c or b");
  Visit visit = [&](const std::string& full, const Inode& inode, std::size_t) {
    static constexpr std::string_view kLetters = "fdlpscb";  // by FileType
    const char letter = kLetters[static_cast<std::size_t>(inode.type)];
    if ((type.empty() || type[0] == letter) && matches(pattern, remote::last_name(full))) {
      out.text(remote::printable(full) + "\n");
      if (out.json()) entries.push_back(node::file_json(full, inode));
    }
  };
  for (const std::string& path : paths_of(invocation)) CO_RETURN_IF_ERROR(co_await walk(from, path, visit));
  out.put("entries", entries);
  co_return Status();
}

}  // namespace

std::vector<cli::Command> list_commands() {
  return {cli::declare("Files", "ls", "[PATH...]", "list directories", remote::with_files(ls),
                       {{"--long", "", "show mode, size and modification time", 'l'},
                        {"--recursive", "", "list subdirectories, too", 'R'}}),
          cli::declare("Files", "tree", "[PATH...]", "list directories as a tree", remote::with_files(tree)),
          cli::declare("Files", "stat", "PATH", "show the attributes of a file", remote::with_files(stat),
                       {{"--no-follow", "", "show a symbolic link itself, not its target"}}),
          cli::declare("Files", "du", "[PATH...]", "show the size of directory trees", remote::with_files(du)),
          cli::declare("Files", "find", "[PATH...]", "find files by name or type", remote::with_files(find),
                       {{"--name", "PATTERN", "match names; * matches any characters, ? matches one"},
                        {"--type", "f|d|l|p|s|c|b",
                         "show only files, directories, symbolic links, fifos, sockets, character or block devices"}})};
}

}  // namespace vnetfs
