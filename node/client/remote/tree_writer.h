// The steps that all writers of a directory tree share: replacing files, hard links, and the attributes of directories.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "node/client/remote/remote_namespace.h"

namespace vnetfs::node {

// Sets the mode, owner, group, times and extended attributes.
AttributeChange change_to_attributes(Attributes attributes);

// The caller walks its source, and creates directories and regular files. Calls may overlap, except with finish().
class TreeWriter {
 public:
  struct Options {
    Duration timeout{};         // for each request
    std::size_t at_once = 64;   // requests of finish()
    bool links_replace = true;  // otherwise a hard link fails with `exists` if its name is in use
  };
  using Create = std::function<Task<Status>(std::string path)>;
  // Gets the result of a postponed step. An error that it returns ends finish().
  using OnResult = std::function<Status(const std::string& path, const Status& result)>;

  // The references must outlive it.
  TreeWriter(Env& env, RemoteNamespace& names, Options options) : env_(env), names_(names), options_(options) {}

  // The file that a new one would replace, if the caller may see it. Fails for a directory, which no file replaces.
  Task<Result<std::optional<Inode>>> existing_file(std::string path);
  // Creates a symbolic link or a special file like `inode`. Fails with `exists` if the name is in use.
  Task<Status> create_special(Inode inode, std::string path);
  // Creates a file under a temporary name, and renames it. So the path is never missing, a symbolic link there is not
  // followed, and other names of the old file keep it.
  Task<Status> replace(std::string path, Create create);

  // Call it for each name of a source file that has several. Returns false for the first one, which the caller writes.
  bool postpone_link(const Id& source, const std::string& path, OnResult on_result);
  // The first name could not be written, so finish() skips the others.
  void omit_links(const Id& source);
  void postpone_attributes(std::string directory, AttributeChange change, OnResult on_result);
  std::size_t postponed() const { return link_count_ + directories_.size(); }
  // Call it when the files so far are written. Creates the links, and then sets the attributes, since each new entry
  // changes the time of its directory. The caller may continue with further files.
  Task<Status> finish();

 private:
  struct Link {
    std::string path;
    OnResult on_result;
  };
  struct Directory {
    std::string path;
    AttributeChange change;
    OnResult on_result;
  };

  Task<Status> link(std::string first, std::string path);
  Task<Status> link_all(std::string first, std::vector<Link> links);
  Task<Status> set_attributes(Directory directory);

  Env& env_;
  RemoteNamespace& names_;
  const Options options_;
  std::map<Id, std::optional<std::string>> first_names_;  // by source; none if the file was omitted
  std::map<Id, std::vector<Link>> links_;                 // by source
  std::size_t link_count_ = 0;                            // in links_
  std::vector<Directory> directories_;
};

}  // namespace vnetfs::node
