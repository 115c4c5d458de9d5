include(testing)

# One program per test_NAME.c anywhere under unit/; ctest calls it unit.NAME. The other C files are shared helpers.
file(GLOB_RECURSE unit_tests CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" unit/test_*.c)
file(GLOB_RECURSE unit_support CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" unit/*.c)
list(REMOVE_ITEM unit_support ${unit_tests})
add_library(unit_support STATIC ${unit_support})
target_link_libraries(unit_support PUBLIC cli io core PkgConfig::cmocka)
target_compile_definitions(unit_support PRIVATE _GNU_SOURCE)
foreach(source ${unit_tests})
    test_name(name "${source}" test ${unit_tests})
    add_executable(test_${name} "${source}")
    target_compile_definitions(test_${name} PRIVATE _GNU_SOURCE KATYDID_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
    target_link_libraries(test_${name} PRIVATE cli io core PkgConfig::cmocka PkgConfig::sqlite PkgConfig::yaml
                                               PkgConfig::jansson unit_support)
    katydid_test(unit.${name} PROGRAM test_${name})
endforeach()
target_link_options(test_remote_dispatch PRIVATE LINKER:--wrap=links_find_working)
target_link_options(test_store_power PRIVATE LINKER:--wrap=pwrite64 LINKER:--wrap=fdatasync)

add_subdirectory(fuzz)
add_subdirectory(calendar)
add_subdirectory(check)
add_subdirectory(real)
add_subdirectory(sim)
add_subdirectory(property)
if(NOT KATYDID_FUZZ) # that build has libFuzzer programs in place of the fuzz.* tests
    check_long_tests()
endif()
