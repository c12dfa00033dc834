#include "dht/kademlia/lookup.h"

#include <algorithm>
#include <utility>

namespace vnetfs::dht {

Lookup::Lookup(Kademlia& owner, const Id& target, FindOptions options)
    : owner_(owner), env_(owner.env_), target_(target), options_(options), list_(target, options.count) {}

void Lookup::start_from(const Contact& contact, const std::vector<Contact>& named) {
  list_.add_answered(contact);
  add_named(contact, named);
}

Task<Result<LookupResult>> Lookup::run() {
  for (const Contact& contact : owner_.table_.candidates(target_, kBucketMax)) list_.add(contact);
  no_contacts_ = list_.size() == 0;
  Instant deadline = env_.now() + options_.timeout;
  bool cancelled = false;
  while (!cancelled && env_.now() < deadline) {
    mark_late();
    changed_ = false;
    ask_more();
    if (changed_) continue;
    if (list_.done() || list_.in_flight() == 0) break;
    const Instant wake_at = asked_.empty() ? deadline : std::min(deadline, asked_.front().late_at);
    const TimerId timer = env_.clock().call_at(wake_at, [this] { waiting_.wake(); });
    cancelled = !co_await waiting_.wait();
    env_.clock().cancel(timer);
  }
  co_await queries_.stop();
  if (cancelled) co_return Code::cancelled;
  co_return make_result();
}

void Lookup::ask_more() {
  while (auto contact = list_.next()) {
    asked_.push_back(Asked{contact->id, env_.now() + kLateAfter});
    ++requests_;
    queries_.spawn(ask(std::move(*contact)));
  }
}

void Lookup::mark_late() {
  Instant now = env_.now();
  auto first = std::find_if(asked_.begin(), asked_.end(), [now](const Asked& asked) { return asked.late_at > now; });
  for (auto asked = asked_.begin(); asked != first; ++asked) list_.late(asked->id);
  asked_.erase(asked_.begin(), first);
}

Task<void> Lookup::ask(Contact contact) {
  net::FindNodeRequest request{.target = target_, .count = static_cast<std::uint16_t>(kBucketMax)};
  net::Target to = owner_.target_of(contact);
  contact.address = to.address;
  net::CallOptions call_options(kQueryTimeout);
  auto reply = co_await owner_.peers_.call<net::FindNode>(std::move(to), std::move(request), std::move(call_options));
  if (reply.is(Code::cancelled)) co_return;
  if (reply.ok()) {
    owner_.answered(contact);
    list_.answered(contact);
    add_named(contact, reply->response.nodes);
  } else {
    ++failures_;
    owner_.learn_failure(contact, reply.error());
    list_.failed(contact.id);
  }
  changed_ = true;
  waiting_.wake();
}

void Lookup::add_named(const Contact& from, const std::vector<Contact>& named) {
  std::size_t taken = 0;
  for (const Contact& contact : named) {
    if (++taken > kAnswerContactsMax) break;
    if (!owner_.wanted(contact)) continue;
    list_.add(contact, from.id);
    owner_.table_.named(contact);
  }
}

// Adds this node to the result if it is near enough.
Result<LookupResult> Lookup::make_result() {
  if (!list_.done()) return Error(Code::timed_out, "the nearest nodes did not respond in time");
  LookupResult found{.nearest = list_.result(), .hops = list_.hops(), .requests = requests_, .failures = failures_};
  if (found.nearest.empty() && !no_contacts_) return Error(Code::unreachable, "no other node responds");
  if (owner_.add_self(target_, options_.count, found.nearest)) found.hops = 0;
  return found;
}

}  // namespace vnetfs::dht
