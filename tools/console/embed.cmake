# cmake -DFOLDER=… -DOUTPUT=… -P embed.cmake: writes the definition of assets() (assets.h), with all files of the folder
# and openapi.json.
file(GLOB_RECURSE names RELATIVE ${FOLDER} ${FOLDER}/*)
set(rows "")
foreach(name ${names} ../openapi.json)
  file(READ ${FOLDER}/${name} bytes HEX)
  file(SHA1 ${FOLDER}/${name} digest)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  string(REPLACE "../" "" name ${name})
  string(APPEND rows "    {\"${name}\", \"${digest}\", \"${bytes}\"sv},\n")
endforeach()
file(WRITE ${OUTPUT} "#include \"tools/console/assets.h\"
using namespace std::string_view_literals;
std::span<const vnetfs::console::Asset> vnetfs::console::assets() {
  static constexpr Asset kAll[] = {
${rows}  };
  return kAll;
}
")
