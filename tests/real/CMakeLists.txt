# One test per test_NAME.py, which observes real agents from outside; ctest calls it real.NAME.
# Each takes one slot of the resource `fleets`, by which tools/test limits how many run at a time.
file(GLOB_RECURSE liar_sources CONFIGURE_DEPENDS liar*.c)
add_executable(liar ${liar_sources})
target_compile_definitions(liar PRIVATE _GNU_SOURCE)
target_link_libraries(liar PRIVATE cli io core)

set(environment KATYDID_BINARY=$<TARGET_FILE:katydid> KATYDID_LIAR=$<TARGET_FILE:liar>
                KATYDID_TIME_LIMIT_S=870 KATYDID_PATIENCE=4)
file(GLOB_RECURSE cases CONFIGURE_DEPENDS RELATIVE "${CMAKE_SOURCE_DIR}/tests" test_*.py)
foreach(source ${cases})
    test_name(name "${source}" test ${cases})
    katydid_test(real.${name} NEEDS katydid liar COMMAND ${python} "${CMAKE_SOURCE_DIR}/tests/${source}")
    set_tests_properties(real.${name} PROPERTIES RESOURCE_GROUPS fleets:1 ENVIRONMENT "${environment}")
endforeach()
