// A node with a storage backend of its own, which `vortex tier add cold memory://` then uses. This one forgets all when
// the process ends. A real one keeps the objects in a durable store that all nodes share.
#include <vortex/vortex.h>

#include <iostream>
#include <map>
#include <mutex>

struct Objects {
  std::mutex mutex;
  std::map<std::string, std::string> by_name;
};

class MemoryBackend : public vortex::StorageBackend {
 public:
  explicit MemoryBackend(Objects& objects) : objects_(objects) {}

  vortex::Status put(const std::string& name, std::string_view bytes) override {
    std::lock_guard lock(objects_.mutex);
    objects_.by_name[name] = bytes;
    return {};
  }
  vortex::Result<std::string> get(const std::string& name, std::uint64_t offset, std::size_t length) override {
    std::lock_guard lock(objects_.mutex);
    const auto found = objects_.by_name.find(name);
    if (found == objects_.by_name.end()) return vortex::Error{vortex::Code::not_found, "", "no such object"};
    return offset < found->second.size() ? found->second.substr(offset, length) : std::string();
  }
  vortex::Status erase(const std::string& name) override {
    std::lock_guard lock(objects_.mutex);
    objects_.by_name.erase(name);
    return {};
  }
  vortex::Result<std::vector<std::string>> list(const std::string& prefix, const std::string& after) override {
    std::lock_guard lock(objects_.mutex);
    std::vector<std::string> names;
    for (const auto& [name, bytes] : objects_.by_name)
      if (name.starts_with(prefix) && name > after && names.size() < 1000) names.push_back(name);
    return names;
  }

 private:
  Objects& objects_;
};

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "Usage: backend DATA_DIRECTORY HOST:PORT\n";
    return 2;
  }
  Objects objects;
  vortex::NodeOptions options{.data = argv[1], .listen = argv[2], .create = true};
  options.backends["memory"] = [&objects](const std::string&) { return std::make_unique<MemoryBackend>(objects); };
  auto node = vortex::Node::start(options);
  if (!node) {
    std::cerr << node.error().message << "\n";
    return 1;
  }
  std::cout << node->address() << std::endl;
  std::cin.get();  // run until there is input
  return 0;
}
