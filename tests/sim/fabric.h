// The network of a world: the links between machines, and the faults injected into them.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "tests/sim/dice.h"
#include "tests/sim/link.h"
#include "tests/sim/network_options.h"

namespace vnetfs::sim {

class Machine;
class SimListener;
class Stream;
class World;

class Fabric {
 public:
  explicit Fabric(World& world);
  ~Fabric();

  World& world() { return world_; }
  // May be changed at any time.
  NetworkOptions& options() { return options_; }
  Dice& dice() { return dice_; }

  Link& link(Machine& from, Machine& to);
  // One direction. Packets are lost until heal(); connections survive cuts shorter than `give_up`.
  void cut(Machine& from, Machine& to) { link(from, to).set_cut(true); }
  void heal(Machine& from, Machine& to) { link(from, to).set_cut(false); }
  // Cuts both directions between all machines of one group and all of the other.
  void partition(const std::vector<Machine*>& one, const std::vector<Machine*>& other);
  // One direction. Packets are delayed until release().
  void clog(Machine& from, Machine& to) { link(from, to).set_clogged(true); }
  void release(Machine& from, Machine& to) { link(from, to).set_clogged(false); }
  void slow(Machine& from, Machine& to, Duration extra_delay, std::uint64_t bytes_per_second);
  // Ends all cuts and delays.
  void heal_all();
  // Call it when a network fault in Machine::faults() has ended.
  void retransmit();

  // Resets the connections between the two machines, after an arbitrary part of the data in transit.
  std::size_t reset(Machine& one, Machine& other);
  // The connections between the two machines carry nothing any more, and neither end is notified (as with an expired
  // NAT entry).
  std::size_t silence(Machine& one, Machine& other);

  // The same for all connections to the machine, also new ones until open_ports(). Those that it opens itself work.
  void close_ports(Machine& machine);
  void open_ports(Machine& machine) { std::erase(closed_, &machine); }

  // Connection ends that are held by a process or wait to be accepted.
  std::size_t connections() const { return connections_; }
  std::size_t streams() const { return streams_.size(); }
  // Segments delivered, and their bytes.
  std::uint64_t segments() const { return segments_; }
  std::uint64_t bytes() const { return bytes_; }

  Machine* resolve(Machine& from, std::string_view host);
  SimListener* listener(const Machine& machine, std::uint16_t port) const;
  Stream& new_stream(Machine& from, Machine& to, std::uint16_t port);
  std::uint16_t take_port();

 private:
  friend class SimConnection;
  friend class SimListener;
  friend class Stream;
  friend class World;
  friend class Machine;
  std::vector<Stream*> between(const Machine& one, const Machine& other) const;
  void power_restored(Machine& machine);
  void retire(Stream& stream) { retired_.push_back(&stream); }
  // Frees the streams that both ends have released.
  void sweep();

  World& world_;
  NetworkOptions options_;
  Dice dice_;
  std::unordered_map<std::uint64_t, Link*> by_machines_;
  std::list<Link> links_;  // in order of creation
  std::map<std::pair<std::uint32_t, std::uint16_t>, SimListener*> listeners_;
  std::list<std::unique_ptr<Stream>> streams_;
  std::vector<Stream*> retired_;
  std::vector<const Machine*> closed_;
  std::size_t connections_ = 0;
  std::uint64_t segments_ = 0, bytes_ = 0;
  std::uint16_t next_port_;
};

}  // namespace vnetfs::sim
