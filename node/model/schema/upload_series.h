// Series of uploads. An inode lists only the latest upload of a series, which stands for all earlier ones. So a file
// can be changed any number of times without its chunks being referenced anew.
//
// The id of such an upload consists of the series (12 random bytes and a fixed text of 8), its number (4 bytes,
// big-endian), and 8 random bytes. An upload can only be committed while the inode lists the number before it. So no
// release names a number as high as that of an upload that can still be committed.
#pragma once

#include <vector>

#include "base/random.h"
#include "dht/records.h"

namespace vnetfs::node {

// The id for an upload that continues a series of this inode's list, or begins one.
Id next_in_series(const std::vector<Id>& uploads, Random& random);
// Adds a committed upload to an inode's list. `precondition_failed` when the list is full, or the upload continues a
// series from another number.
Status add_upload(std::vector<Id>& uploads, const Id& upload);

bool in_series(const Id& upload);
// The lowest and the highest id for which a listed upload stands.
struct UploadRange {
  Id first, last;
};
UploadRange uploads_of(const Id& listed);
// The references to the chunk for which a listed upload stands.
Task<Result<std::vector<dht::Record>>> references_of(dht::Records& records, ChunkId chunk, Id listed, Duration timeout);

}  // namespace vnetfs::node
