# One test per test_NAME.py, which observes real agents from outside; ctest calls it real.NAME.
# Each takes one slot of the resource `fleets`, by which tools/test limits how many run at a time.
file(GLOB_RECURSE attacker_sources CONFIGURE_DEPENDS attacker/*.c)
add_executable(attacker_tool ${attacker_sources})
target_compile_definitions(attacker_tool PRIVATE _GNU_SOURCE)
target_link_libraries(attacker_tool PRIVATE cli io core)

set(environment KATYDID_BINARY=$<TARGET_FILE:katydid> KATYDID_ATTACKER=$<TARGET_FILE:attacker_tool>
                KATYDID_TIME_LIMIT_S=870 KATYDID_PATIENCE=4 PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/lib)
file(GLOB_RECURSE cases CONFIGURE_DEPENDS RELATIVE "${CMAKE_SOURCE_DIR}/tests" test_*.py)
foreach(source ${cases})
    test_name(name "${source}" test ${cases})
    katydid_test(real.${name} NEEDS katydid attacker_tool COMMAND ${python} "${CMAKE_SOURCE_DIR}/tests/${source}")
    set_tests_properties(real.${name} PROPERTIES RESOURCE_GROUPS fleets:1 ENVIRONMENT "${environment}")
endforeach()

# This test demands that a job with a period of 1 s misses no due time while it moves between nodes. The catch-up
# window of such a job is 1 s, so other tests must not stall the machine meanwhile.
set_tests_properties(real.takeover PROPERTIES RUN_SERIAL TRUE)
# This test demands that a failover ends within 15 s. It excuses stalls of the machine, but cannot see a steady overload.
set_tests_properties(real.chaos PROPERTIES RUN_SERIAL TRUE)
