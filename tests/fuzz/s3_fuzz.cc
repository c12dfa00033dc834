// The input as a key, as a form with its policy, as the lifecycle rules and the policy of a bucket, as attributes that
// others can set, and as ranges.
#include <algorithm>

#include "base/check.h"
#include "node/gateway/http/byte_ranges.h"
#include "node/gateway/http/form_parser.h"
#include "node/gateway/objects/encrypted_layout.h"
#include "node/gateway/objects/object_parts.h"
#include "node/gateway/objects/object_path.h"
#include "node/gateway/objects/version_label.h"
#include "node/gateway/s3/form_policy.h"
#include "node/gateway/s3/lifecycle_rules.h"
#include "node/gateway/s3/lock_settings.h"
#include "node/gateway/s3/notification_rules.h"
#include "node/gateway/s3/website_rules.h"
#include "node/model/access/policy_document.h"
#include "node/model/schema/escaped_name.h"
#include "node/model/schema/path.h"

using namespace vnetfs;
using namespace vnetfs::gateway;

namespace {

// No key leads out of its bucket, and the order of keys is kept.
void check_key(const std::string& key) {
  CHECK(node::unescape_key(node::escape_key(key)) == key);
  if (const auto text = node::unescape_key(key)) CHECK(node::escape_key(*text) == key);
  const std::string first = key.substr(0, key.size() / 2), second = key.substr(key.size() / 2);
  CHECK((first < second) == (node::escape_key(first) < node::escape_key(second)));
  const auto paths = paths_of("bucket", key);
  CHECK(paths.ok() || key.empty() || key.size() > kKeyMax);
  if (!paths.ok()) return;
  for (const std::string& text : {paths->natural, paths->escaped, paths->versions, paths->directory}) {
    if (text.empty()) continue;
    const auto path = node::Path::parse(text);
    CHECK(path.ok() && path->to_string() == text && text.starts_with("/bucket/"));
  }
}

// The content of the file; nothing if the form is malformed or incomplete.
std::optional<std::string> read_form(ByteView input, std::size_t piece) {
  FormParser parser("b");
  std::string content;
  for (std::size_t begin = 0, end = 0; !parser.ended();) {
    const auto step = parser.parse(input.subspan(begin, end - begin));
    if (!step.ok() || (step->used == 0 && end == input.size())) return std::nullopt;
    CHECK(step->used <= end - begin);
    begin += step->used;
    content.append(as_text(step->data));
    if (step->used == 0) end = std::min(end + piece, input.size());
  }
  return content;
}

// What the nodes take as certain for a directory holds for each request below it.
void check_policy(const std::string& text) {
  const auto policy = node::parse_bucket_policy(text, "/a");
  if (!policy.ok()) return;
  node::KeyIdentity ada;
  ada.user = "ada";
  for (const node::PolicyStatement& statement : *policy) {
    CHECK(!statement.is_public() || !statement.denies);
    node::PolicyQuestion question{&ada, node::action_named("GetObject"), "a", "ada/", true};
    const node::Applies below = statement.applies(question);
    question.key = "ada/x.txt";
    question.open = false;
    question.request = [](const std::string&) { return std::vector<std::string>{"10.0.0.1", "7"}; };
    const node::Applies exact = statement.applies(question);
    CHECK(exact != node::Applies::maybe && (below == node::Applies::maybe || below == exact));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView input(data, size);
  const std::string text(as_text(input));
  check_key(text);
  CHECK(read_form(input, size) == read_form(input, 7));
  if (const auto boundary = form_boundary(text)) CHECK(!boundary->empty());
  const HttpFields fields = {{"bucket", "b"}, {"key", "k"}};
  (void)check_form_policy(text, fields, 0).ok();
  check_policy(text);
  if (const auto rules = read_website_rules(text); rules.ok()) CHECK(!website_xml(*rules).empty());
  if (const auto rules = read_lifecycle_rules(text); rules.ok()) {
    CHECK(read_lifecycle_rules(lifecycle_xml(*rules)).ok());
    node::Inode file;
    file.attributes.modified = INT64_MAX;
    if (const auto expiry = expiry_of(*rules, "key", file, kDay)) CHECK(expiry->at >= 0);
  }
  if (const auto lock = read_lock_configuration(text); lock.ok())
    CHECK(validate(*lock).ok() && *read_lock_configuration(lock_configuration_xml(*lock)) == *lock);
  if (const auto term = read_retention(text, 0); term.ok()) CHECK(validate(*term).ok());
  if (const auto rules = read_notification_rules(text); rules.ok()) CHECK(!notification_xml(*rules).empty());
  (void)read_legal_hold(text).ok();
  CHECK(text.ends_with(split_lifecycle(text).xml));
  if (const auto label = node::parse_version_name(text)) CHECK(label->name() == text);
  CHECK(parse_parts(text, 100).size() <= kPartsMax);
  for (const ByteRange& range : read_ranges(text, 100, 8).value_or(std::vector<ByteRange>()))
    CHECK(range.length > 0 && range.first < 100 && range.length <= 100 - range.first);
  if (const auto layout = EncryptedLayout::parse(text, 100); layout && layout->size() > 0) {
    const EncryptedBlock last = layout->block_at(layout->size() - 1);
    CHECK(last.last && last.stored_offset + last.size + EncryptedBlock::kOverhead <= 100);
  }
  (void)accepts_gzip(text);
  return 0;
}
