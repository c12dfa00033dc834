// The change feed: `changes` and `watch`.
#include <iostream>
#include <nlohmann/json.hpp>

#include "node/client/remote/change_feed.h"
#include "node/model/schema/file_description.h"
#include "tools/cli/output.h"
#include "tools/commands/change_json.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

// With --json, one call keeps them in memory.
constexpr std::size_t kChangesInObjectMax = 100'000;
// A watcher of a quiet tree must renew its cursor, which would expire otherwise.
constexpr Duration kWatchCursorEvery = seconds(60), kWatchRetryAfter = seconds(1);

std::string change_text(const node::FeedChange& change) {
  std::string line = to_string(change.kind);
  line.resize(sizeof "attributes ", ' ');
  if (!change.from.empty()) line += remote::printable(change.from) + " -> ";
  return node::time_text(change.time) + "  " + line + remote::printable(change.path) + "\n";
}

Error feed_failed(remote::Remote& at, const std::string& path, const Error& error) {
  if (error.is(Code::expired) || error.is(Code::invalid_argument))
    return at.with_hint(error, "take a new cursor with 'vortex changes PATH', and then read the whole tree again");
  return at.failed(remote::Attempt::list, path, error);
}

Task<Status> show_changes(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  node::ChangeFeed feed(at.env, at.files, at.timeout);
  nlohmann::json all = nlohmann::json::array();
  Result<node::FeedPage> page = node::FeedPage{.cursor = invocation.text("--since").value_or(""), .more = true};
  while (page->more && all.size() < kChangesInObjectMax) {
    page = co_await feed.read(path, page->cursor);
    if (!page.ok()) co_return feed_failed(at, path, page.error());
    for (const node::FeedChange& change : page->changes) {
      out.text(change_text(change));
      if (out.json()) all.push_back(change_json(change));
    }
  }
  out.text("cursor " + page->cursor + "\n");
  out.put("changes", std::move(all));
  out.put("cursor", page->cursor);
  out.put("more", page->more);
  co_return Status();
}

Status print_watched(const node::FeedPage& page, bool json) {
  for (const node::FeedChange& change : page.changes) {
    if (json) std::cout << change_json(change).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << "\n";
    if (!json) std::cout << change_text(change);
  }
  if (json) std::cout << nlohmann::json({{"cursor", page.cursor}}).dump() << "\n";
  return std::cout.flush() ? Status() : Error(Code::io_error, "cannot write to standard output");
}

Task<Status> watch_changes(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  out.reserve_for_contents();
  node::ChangeFeed feed(at.env, at.files, at.timeout);
  std::string cursor = invocation.text("--since").value_or("");
  for (Duration wait(0);;) {
    auto page = co_await feed.read(path, cursor, wait);
    if (page.is(Code::cancelled)) co_return Status();
    if (page.ok()) {
      CO_RETURN_IF_ERROR(print_watched(*page, out.json()));
      cursor = std::move(page->cursor);
      wait = kWatchCursorEvery;
      continue;
    }
    if (wait == Duration(0) || !node::may_succeed(page.error())) co_return feed_failed(at, path, page.error());
    out.warn("cannot read the changes, and keeps trying: " + std::string(page.error().message()));
    (void)(co_await sleep_for(at.env, kWatchRetryAfter)).ok();
  }
}

}  // namespace

std::vector<cli::Command> change_commands() {
  const cli::Flag since{"--since", "CURSOR", "begin after this cursor (default: now)"};
  return {cli::declare("Files", "changes", "PATH", "show what has changed below a directory",
                       remote::with_files(show_changes), {since},
                       "The last line is the cursor for the next call. Without --since, that is all.\n"
                       "Changes are kept for up to 8 days; with an older cursor the exit status is 6.\n"
                       "With --json, one call returns about 100,000 changes; \"more\" tells whether others follow."),
          cli::declare("Files", "watch", "PATH", "show changes below a directory as they happen",
                       remote::with_files(watch_changes), {since},
                       "Runs until it is interrupted, and misses nothing while nodes fail.\n"
                       "With --json, each line is an object: a change, or the cursor behind the changes before it.")};
}

}  // namespace vnetfs
