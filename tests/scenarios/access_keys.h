// Access keys for clients that may not do everything.
#pragma once

#include <string>
#include <utility>

#include "tests/scenarios/full_node.h"

namespace vnetfs::sim {

// With a single rule, such as "r:/photos". Asks again while the node is busy.
inline Task<Result<node::AccessKeyText>> make_key(FullClient& root, std::string rule) {
  net::CreateKeyRequest request;
  request.rules.push_back(std::move(rule));
  while (true) {
    auto made = co_await root.session.ask<net::CreateKey>(request, seconds(20));
    if (made.ok()) co_return node::AccessKeyText::parse(made->key);
    if (!made.is(Code::busy)) co_return made.error();
    CO_RETURN_IF_ERROR(co_await sleep_for(root.env, milliseconds(100)));
  }
}

}  // namespace vnetfs::sim
