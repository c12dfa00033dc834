#include "node/client/remote/store_with_retries.h"

#include <algorithm>
#include <numeric>
#include <utility>

namespace vnetfs::node {

namespace {

constexpr Duration kStoreRetryDelay = milliseconds(200);

// Records the results. Files to be repeated stay in `files`.
void record_results(std::vector<Result<Inode>> answers, std::vector<FileChange>& files,
                    std::vector<std::size_t>& indexes, std::vector<Result<Inode>>& results) {
  std::size_t left = 0;
  for (std::size_t i = 0; i < files.size(); ++i) {
    Result<Inode>& result = results[indexes[i]];
    const bool doubted = result.is(Code::outcome_unknown);
    result = std::move(answers[i]);
    if (result.ok()) continue;
    if (!in_doubt(result.error()) && !is_transient_refusal(result.error())) {
      // The earlier attempt may still arrive, and find other names.
      if (doubted && depends_on_names(result.error())) result = Code::outcome_unknown;
      continue;
    }
    if (doubted || in_doubt(result.error())) result = Code::outcome_unknown;
    if (!files[i].options.operation) continue;
    files[i].options.is_retry = true;
    if (left != i) files[left] = std::move(files[i]);
    indexes[left++] = indexes[i];
  }
  files.resize(left);
  indexes.resize(left);
}

}  // namespace

Task<Result<std::vector<Result<Inode>>>> store_with_retries(Env& env, RemoteMetadataClient& to,
                                                            std::vector<FileChange> files, Duration timeout,
                                                            Instant& moved) {
  std::vector<Result<Inode>> results(files.size(), Result<Inode>(Code::timed_out));
  std::vector<std::size_t> indexes(files.size());
  std::iota(indexes.begin(), indexes.end(), std::size_t(0));
  const Instant begun = env.now();
  for (bool first = true;; first = false) {
    const std::size_t asked = files.size();
    auto answers = co_await to.apply_batch(files, timeout);
    // A repetition that is refused says nothing about the attempts before it.
    if (!answers.ok() && first && !in_doubt(answers.error())) co_return std::move(answers).error();
    if (!answers.ok()) answers = std::vector<Result<Inode>>(asked, Result<Inode>(answers.error()));
    record_results(std::move(*answers), files, indexes, results);
    const Instant now = env.now();
    if (files.size() < asked) moved = now;
    const bool in_time = now - std::max(moved, begun) < timeout && now - begun < kRetryTimeMax;
    if (files.empty() || !in_time) co_return results;
    CO_RETURN_IF_ERROR(co_await sleep_for(env, kStoreRetryDelay));
  }
}

}  // namespace vnetfs::node
