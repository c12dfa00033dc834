#include "net/served_requests.h"

#include "net/messages/basic.h"
#include "net/unread_responses.h"
#include "tests/unit/net/pipe_world.h"
#include "tests/unit/test.h"

using namespace vnetfs;
using namespace vnetfs::net;
using namespace vnetfs::net::test;

TEST_CASE("a larger node admits more requests and bytes of a key") {
  for (const std::size_t scale : {1u, 4u}) {
    Load load;
    load.set_scale(scale);
    Load::Party& key = load.enter(true, "key", false);
    while (load.request_fits(key)) load.add(key, &Load::Usage::requests, 1);
    while (load.bytes_fit(key, kMiB)) load.add(key, &Load::Usage::bytes, kMiB);
    EXPECT_EQ(key.used.requests, scale * 5376);
    EXPECT_EQ(key.used.bytes, scale * 168 * kMiB);
  }
}

TEST_CASE("a request counts for the node only as far as it has arrived") {
  PipeWorld world;
  Load load;
  Load::Party& party = load.enter(true, "key", false);
  {
    ServedRequests requests(world.loop(), load, party);
    requests.admit(1000, world.now());
    EXPECT_EQ(load.all().bytes, 0);
    EXPECT(requests.charge(300));
    EXPECT_EQ(load.all().bytes, 300);
    EXPECT(requests.charge(1000));
    EXPECT_EQ(requests.count(), 1);
    requests.end_admitted();
    EXPECT(requests.empty());
  }
  EXPECT_EQ(load.all().bytes, 0);
  EXPECT_EQ(load.all().requests, 0);
  load.leave(party);
}

TEST_CASE("a peer that does not read its responses is refused first, and then not read from") {
  Load load;
  Load::Party& party = load.enter(false, "", false);
  UnreadResponses unread(load, party);
  EXPECT_EQ(unread.free_space(), std::min(kUnreadResponsesMax, load.answer_space(party)));
  unread.add(kUnreadResponsesBusy + 1);
  EXPECT(unread.busy());
  EXPECT(!unread.must_stop_reading());
  unread.add(kUnreadResponsesStop - kUnreadResponsesBusy);
  EXPECT(unread.must_stop_reading());
  EXPECT_EQ(unread.free_space(), kSmallResponse);
  unread.clear();
  EXPECT(!unread.busy());
  EXPECT_EQ(load.all().answer_bytes, 0);
  load.leave(party);
}
