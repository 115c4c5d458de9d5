# Sanitizers make these take minutes, for code that the short stories and the lives go through as well. Where
# KATYDID_RELEASE names a release build with the target long_tests, as tools/test has it, they are taken from there.
set(long_tests
    unit.discipline unit.gossip unit.gossip_news unit.store_undo unit.table_laws
    sim.addresses sim.conditions sim.copies sim.false_ends
    sim.false_times sim.fleet sim.handover sim.history sim.intervals sim.liars sim.machines sim.many sim.modifiers
    sim.planted sim.ranges sim.repair sim.stalls sim.take sim.told)
add_custom_target(long_tests)
function(add_program_test name program) # [ARGUMENT]...
    if(name MATCHES "^sim")
        set(launcher nice) # its time is its own: real agents beside it go first
    endif()
    if(NOT name IN_LIST long_tests)
        add_test(NAME ${name} COMMAND ${launcher} $<TARGET_FILE:${program}> ${ARGN})
        return()
    endif()
    add_dependencies(long_tests ${program})
    file(RELATIVE_PATH path "${CMAKE_BINARY_DIR}" "${CMAKE_CURRENT_BINARY_DIR}/${program}")
    add_test(NAME ${name} COMMAND ${launcher} sh -c "exec \"\${KATYDID_RELEASE:-$0}/${path}\" \"$@\"" "${CMAKE_BINARY_DIR}" ${ARGN})
endfunction()

# One program per tests/unit/test_*.c; ctest names it unit.<stem>. Adding a test is adding a file.
file(GLOB unit_tests CONFIGURE_DEPENDS unit/test_*.c)
file(GLOB unit_support CONFIGURE_DEPENDS unit/support_*.c)
if(unit_support)
    add_library(unit_support STATIC ${unit_support})
    target_link_libraries(unit_support PUBLIC cli io core PkgConfig::cmocka)
    target_compile_definitions(unit_support PRIVATE _GNU_SOURCE)
endif()
foreach(source ${unit_tests})
    get_filename_component(stem "${source}" NAME_WE)
    string(REGEX REPLACE "^test_" "" name "${stem}")
    add_executable(${stem} "${source}")
    target_compile_definitions(${stem} PRIVATE _GNU_SOURCE KATYDID_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
    target_link_libraries(${stem} PRIVATE cli io core PkgConfig::cmocka PkgConfig::sqlite PkgConfig::yaml
                                          PkgConfig::jansson $<$<BOOL:${unit_support}>:unit_support>)
    add_program_test(unit.${name} ${stem})
    set_tests_properties(unit.${name} PROPERTIES LABELS unit TIMEOUT 900)
endforeach()
set_tests_properties(unit.table_laws PROPERTIES COST 100) # the longest goes first
add_subdirectory(fuzz)
add_subdirectory(calendar)
add_subdirectory(check)
add_subdirectory(real)
add_subdirectory(sim)
