// The member's part of direct uploads (docs/design/direct-uploads.md): one batch writes the entries of files, the
// record of the only chunk of each, and the references.
#pragma once

#include <map>
#include <vector>

#include "node/server/service/file_service.h"

namespace vnetfs::node {

// One commit, over all its attempts. Refusals come from an attempt, so that a repeated request finds its earlier
// result.
class DirectCommit {
 public:
  DirectCommit(FileService& service, Caller caller, DirectTerms terms)
      : service_(service), caller_(std::move(caller)), terms_(terms) {}

  // Takes the copies for a file. Of several files with the same chunk, those of the first one count.
  Status add(const chunker::Manifest& manifest, std::vector<Receipt> receipts);
  // Verifies the receipts, and waits for other commits of the caller with the same chunks, up to the deadline.
  Task<Status> begin(Instant deadline);
  // Adds the record of the chunk and a reference to the plan. The file has a manifest that was added.
  Task<Status> plan(TreeTransaction& tx, NamespacePlan& plan, Inode& file);
  // Records the chunks as garbage if the error is final. If this fails, an inventory finds the copies.
  Task<void> fail(Error error, Instant deadline);

 private:
  FileService& service_;
  const Caller caller_;
  const DirectTerms terms_;
  std::vector<StoredCopies> copies_;
  std::map<ChunkId, std::size_t> places_;  // in `copies_`
  std::vector<KeyedSemaphore::Permit> turns_;
};

}  // namespace vnetfs::node
