// The files of web/ and openapi.json, which the build embeds into the program (embed.cmake).
#pragma once

#include <span>
#include <string_view>

namespace vnetfs::console {

struct Asset {
  std::string_view name;    // "index.html", "lib/lit-html.js"
  std::string_view digest;  // of the content, hexadecimal
  std::string_view content;
};

std::span<const Asset> assets();

}  // namespace vnetfs::console
