# One program per test_*.py, watching real agents from outside; ctest names it real.<name>. They wait more than
# they compute, so they begin early, and tools/test keeps places beside them for tests that compute.
add_executable(liar liar.c liar_link.c liar_lies.c liar_pester.c liar_sign.c liar_push.c liar_runner.c)
target_compile_definitions(liar PRIVATE _GNU_SOURCE)
target_link_libraries(liar PRIVATE cli io core)

file(GLOB stories CONFIGURE_DEPENDS test_*.py)
foreach(story ${stories})
    get_filename_component(name "${story}" NAME_WE)
    string(REGEX REPLACE "^test_" "" name "${name}")
    add_test(NAME real.${name} COMMAND /usr/bin/python3 -B "${story}")
    set_tests_properties(real.${name} PROPERTIES LABELS real COST 90 TIMEOUT 900 SKIP_RETURN_CODE 77
        RESOURCE_GROUPS fleets:1 ENVIRONMENT
        "KATYDID_BINARY=$<TARGET_FILE:katydid>;KATYDID_LIAR=$<TARGET_FILE:liar>;KATYDID_TIME_LIMIT_S=870;KATYDID_PATIENCE=4")
endforeach()
