# The tests of all builds, for one ctest in build/all (scripts/test).
subdirs(../release)

# Tests of real processes spend most of their time waiting. The other presets are compiled meanwhile, under nice;
# their tests require the fixture of their preset.
foreach(preset asan tsan fuzz)
  subdirs(../${preset})
  add_test(${preset}.build sh -c "exec nice -n 19 cmake --build ../${preset} --parallel $(nproc)")
  set_tests_properties(${preset}.build PROPERTIES LABELS build FIXTURES_SETUP ${preset} RESOURCE_LOCK compiler TIMEOUT 7200)
endforeach()
