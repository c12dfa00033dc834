// The steps that several changes of the directory tree share.
#pragma once

#include <functional>

#include "node/server/namespace/tree_transaction.h"

namespace vnetfs::node {

// The result of one attempt; nothing when the operation must be retried.
using Attempt = Result<std::optional<Inode>>;
using AttemptFunction = std::function<Task<Attempt>(TreeTransaction&)>;

// For the error of a step: the attempt is repeated if a record has changed since it was read.
inline Attempt retry_if_stale(const Error& error) { return error.is(Code::stale) ? Attempt(std::nullopt) : error; }

// Makes attempts until one has a result. If the operation was executed on this name before, returns that result.
// `precedence`: if this is only one of the caller's own attempts.
Task<Result<Inode>> run_with_retries(Tree& tree, const ChangeTarget& at, const Change& change,
                                     const AttemptFunction& attempt, Precedence* precedence = nullptr);

// Commits a plan that has added an entry, on condition that its name is free. Returns `inode`.
Task<Attempt> try_make(TreeTransaction& tx, NamespacePlan& plan, const EntryLocation& location, Inode inode,
                       const Change& change);
// Adds the removal of a name to the plan, on condition that the slot's version is unchanged. `stale` when the inode
// was removed meanwhile.
Task<Status> plan_removal(TreeTransaction& tx, NamespacePlan& plan, Action action, const ChangeTarget& by,
                          const Slot& slot, const Precondition& only_if, const Tree::Trash& trash);
// Requires that the sessions that have the file open do not change, and adds one. Returns whether there are any.
Task<Result<bool>> plan_open(TreeTransaction& tx, NamespacePlan& plan, Id file, bool own_record,
                             const std::optional<Id>& session, bool read_only = false, TenantTag tenant = std::nullopt);
Task<Status> plan_content_move(TreeTransaction& tx, NamespacePlan& plan, const Inode& inode, Id from, Id to);

// Adds that the upload is committed for this file, on condition that it is open.
Task<Status> plan_upload(TreeTransaction& tx, NamespacePlan& plan, const NewContent& content, Inode& inode);
// The header of a new directory. `salt`: that of its parent.
DirectoryHeader new_header(TreeTransaction& tx, const ChangeTarget& at, const EntryLocation& location,
                           Attributes attributes, const Inheritance& inherited, std::uint64_t salt);

// Where the name goes if it is removed.
Task<Result<Tree::Trash>> trash_for(Tree& tree, const ChangeTarget& at, Duration timeout);

}  // namespace vnetfs::node
