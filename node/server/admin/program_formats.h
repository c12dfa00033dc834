// What a program understands. Tests extend it to act as a later version, without compiling the product twice.
#pragma once

#include "base/env.h"
#include "dht/partition/command.h"
#include "net/messages/levels.h"

namespace vnetfs::net {
class Dispatcher;
}
namespace vnetfs::dht {
class Membership;
}

namespace vnetfs::node {

class Metadata;

struct ProgramFormats {
  net::LevelRange levels = net::kProgramLevels;
  dht::CommandDecoder decoder = dht::decode_command;
  // Optional. Registers further handlers, and returns a task that is cancelled when the node stops.
  Task<void> (*extend)(Env&, net::Dispatcher&, dht::Membership&, Metadata&) = nullptr;
};

}  // namespace vnetfs::node
