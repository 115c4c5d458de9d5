# One test per test_NAME.py, which observes real agents from outside; ctest calls it real.NAME.
# Cases that are marked for another part (lib/suite.py) form real.NAME_slow and real.NAME_nightly.
file(GLOB_RECURSE attacker_sources CONFIGURE_DEPENDS attacker/*.c)
add_executable(attacker_tool ${attacker_sources})
target_compile_definitions(attacker_tool PRIVATE _GNU_SOURCE)
target_link_libraries(attacker_tool PRIVATE cli io core)

set(environment KATYDID_BINARY=$<TARGET_FILE:katydid> KATYDID_ATTACKER=$<TARGET_FILE:attacker_tool>
                KATYDID_PATIENCE=4 KATYDID_TESTING=$<BOOL:${KATYDID_TESTING}>
                PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/lib)

# This test demands that a job with a period of 1 s misses no due time while it moves between nodes. The catch-up
# window of such a job is 1 s, so other tests must not stall the machine meanwhile.
set(options_takeover ALONE)
# This test demands that a failover ends within 15 s. It excuses stalls of the machine, but cannot see a steady overload.
set(options_chaos ALONE)
# This test excuses no duplicate during a hot upgrade, and an overload could cause a failover.
set(options_release_upgrade ALONE)

# The default part spreads the cases of these files over several tests, so that none takes much more than 40 s:
# real.NAME_1, real.NAME_2 and so on.
set(shards at_most_once=2 attachments=2 audit_log=2 backup=2 batches=2 command_line=2 dependencies=2 doctor=2 exec=4 guides=3
           notify=2 one_node=2 partition=2 pinned_history=4 process_set=2 queue=2 releases=4 revoked_runs=2 root_keys=2 slow_links=2)

function(real_test name path part shard)
    katydid_test(real.${name} ${ARGN} NEEDS katydid attacker_tool COMMAND ${python} "${path}"
                 ENVIRONMENT ${environment} KATYDID_PART=${part} KATYDID_SHARD=${shard})
endfunction()

file(GLOB_RECURSE cases CONFIGURE_DEPENDS RELATIVE "${CMAKE_SOURCE_DIR}/tests" test_*.py)
foreach(source ${cases})
    test_name(name "${source}" test ${cases})
    set(path "${CMAKE_SOURCE_DIR}/tests/${source}")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${path}")
    file(STRINGS "${path}" marks REGEX "^ *@suite[.]|fleet_case[.]main")
    if(NOT marks MATCHES "fleet_case[.]main")
        message(FATAL_ERROR "tests/${source} would pass without running its cases: call fleet_case.main()")
    endif()
    foreach(part slow nightly)
        if(marks MATCHES "@suite[.]${part}")
            real_test(${name}_${part} "${path}" ${part} 1/1 ${options_${name}})
        endif()
    endforeach()
    if(shards MATCHES "(^|;)${name}=([0-9]+)")
        set(count ${CMAKE_MATCH_2})
        foreach(shard RANGE 1 ${count})
            real_test(${name}_${shard} "${path}" unmarked ${shard}/${count} ${options_${name}})
        endforeach()
    else()
        real_test(${name} "${path}" unmarked 1/1 ${options_${name}})
    endif()
endforeach()
