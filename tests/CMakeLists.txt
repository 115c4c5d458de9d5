include(testing)

add_library(shared_program STATIC program/program.c)
target_link_libraries(shared_program PRIVATE build_flags)

# One test per test_NAME.c anywhere under unit/; ctest calls it unit.NAME. The other C files are shared helpers.
file(GLOB_RECURSE unit_tests CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" unit/test_*.c)
file(GLOB_RECURSE unit_support CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" unit/*.c)
list(REMOVE_ITEM unit_support ${unit_tests})
add_library(unit_support STATIC ${unit_support})
target_link_libraries(unit_support PUBLIC cli io core PkgConfig::cmocka)
target_compile_definitions(unit_support PRIVATE _GNU_SOURCE)
precompile(unit_support unit)
add_library(unit_test INTERFACE)
target_compile_definitions(unit_test INTERFACE _GNU_SOURCE KATYDID_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
target_link_libraries(unit_test INTERFACE unit_support PkgConfig::sqlite PkgConfig::yaml PkgConfig::jansson)
foreach(source ${unit_tests})
    test_name(name "${source}" test ${unit_tests})
    string(REGEX REPLACE "^unit/([a-z]+).*" "\\1" layer "${source}")
    test_program(command unit.${name} ${source} test_${name} unit_${layer} unit_test)
    katydid_test(unit.${name} PROGRAM ${command})
    set(command_${name} ${command})
endforeach()
katydid_test(unit.store_damage_nightly PROGRAM ${command_store_damage}
             ENVIRONMENT KATYDID_SLOW_CASES=1)
target_link_options(test_remote_dispatch PRIVATE LINKER:--wrap=links_find_working)
# This test needs the shared SQLite, because a static one would be wrapped too.
target_link_options(test_store_power PRIVATE LINKER:--wrap=pwrite64 LINKER:--wrap=fdatasync)

add_subdirectory(fuzz)
add_subdirectory(calendar)
add_subdirectory(check)
add_subdirectory(real)
add_subdirectory(golden)
add_subdirectory(sim)
add_subdirectory(property)
if(KATYDID_TESTING AND NOT KATYDID_FUZZ) # other builds lack some tests
    check_long_tests()
endif()
