# One test per test_NAME.py, which observes real agents from outside; ctest calls it real.NAME.
file(GLOB_RECURSE attacker_sources CONFIGURE_DEPENDS attacker/*.c)
add_executable(attacker_tool ${attacker_sources})
target_compile_definitions(attacker_tool PRIVATE _GNU_SOURCE)
target_link_libraries(attacker_tool PRIVATE cli io core)

set(environment KATYDID_BINARY=$<TARGET_FILE:katydid> KATYDID_ATTACKER=$<TARGET_FILE:attacker_tool>
                KATYDID_TIME_LIMIT_S=870 KATYDID_PATIENCE=4 PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/lib)

# This test demands that a job with a period of 1 s misses no due time while it moves between nodes. The catch-up
# window of such a job is 1 s, so other tests must not stall the machine meanwhile.
set(options_takeover ALONE)
# This test demands that a failover ends within 15 s. It excuses stalls of the machine, but cannot see a steady overload.
set(options_chaos ALONE)
# This test excuses no duplicate during a hot upgrade, and an overload could cause a failover.
set(options_release_upgrade ALONE)

file(GLOB_RECURSE cases CONFIGURE_DEPENDS RELATIVE "${CMAKE_SOURCE_DIR}/tests" test_*.py)
foreach(source ${cases})
    test_name(name "${source}" test ${cases})
    katydid_test(real.${name} ${options_${name}} NEEDS katydid attacker_tool
                 COMMAND ${python} "${CMAKE_SOURCE_DIR}/tests/${source}"
                 ENVIRONMENT ${environment})
endforeach()
katydid_test(real.doctor_slow NEEDS katydid COMMAND ${python} "${CMAKE_CURRENT_SOURCE_DIR}/cli/test_doctor.py"
             ENVIRONMENT ${environment} KATYDID_SLOW_CASES=1)
