# testing.cmake - registers tests with ctest and assigns each to a part of the suite (see tools/test).
# With a cache folder of its own, Python must be allowed to fill it, or each test compiles the standard library anew.
set(python env -u PYTHONDONTWRITEBYTECODE "PYTHONPYCACHEPREFIX=${CMAKE_BINARY_DIR}/pycache" "${PYTHON}")
find_program(PRLIMIT prlimit)
set(test_file_flags -O0 ${KATYDID_COLD_FLAGS}) # tests spend their time in the libraries
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    set(test_file_flags -Og -g1) # _FORTIFY_SOURCE needs some optimization
endif()

# Reads tests/long_tests.txt into long_tests (the names) and long_<name> (part, build, seconds).
set(long_table "${CMAKE_SOURCE_DIR}/tests/long_tests.txt")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${long_table}")
file(STRINGS "${long_table}" rows REGEX "^[^#]")
foreach(row ${rows})
    if(NOT row MATCHES "^([^ ]+) +(default|slow|nightly) +(dev|release) +([0-9]+)$")
        message(FATAL_ERROR "tests/long_tests.txt: expected `TEST default|slow|nightly dev|release SECONDS`: ${row}")
    endif()
    list(APPEND long_tests ${CMAKE_MATCH_1})
    set(long_${CMAKE_MATCH_1} ${CMAKE_MATCH_2} ${CMAKE_MATCH_3} ${CMAKE_MATCH_4})
endforeach()

# Fails if the table names a test that does not exist. Call it after the last katydid_test().
function(check_long_tests)
    foreach(name ${long_tests})
        if(NOT TARGET ${name} AND NOT TARGET ${name}_1)
            message(FATAL_ERROR "tests/long_tests.txt lists ${name}, but there is no such test. "
                                "If you renamed or removed the test, update its row.")
        endif()
    endforeach()
endfunction()

# Sets `area`, `part`, `build` and `seconds` for a test: from its row in the table, or else by its name.
macro(classify_test name)
    string(REGEX MATCH "^[a-z]+" area ${name})
    string(REGEX REPLACE "_[0-9]$" "" unsharded ${name})
    if(DEFINED long_${unsharded})
        set(row ${long_${unsharded}})
    elseif("${name}" MATCHES "_(slow|nightly)$")
        set(row ${CMAKE_MATCH_1} dev 0)
    elseif(area MATCHES "^(unit|sim)$")
        set(row quick dev 0)
    else()
        set(row default dev 0)
    endif()
    list(POP_FRONT row part build seconds)
endmacro()

# Prepares a program for many test files (tests/program/test_file.h).
function(share_program program)
    target_link_libraries(${program} PRIVATE shared_program)
    if(KATYDID_PRECOMPILE)
        string(REGEX MATCH "^(scenario|unit_core|unit)" headers ${program})
        precompile(${program} ${headers})
        target_precompile_headers(${program} PRIVATE <tests/program/test_file.h>)
    else()
        target_compile_options(${program} PRIVATE "SHELL:-include tests/program/test_file.h")
    endif()
endfunction()

# test_program(ret_command AREA.NAME SOURCE OWN SHARED LIBRARY...)
#
# Compiles SOURCE, a path below tests/, and returns the target and the arguments that run it. The target is called
# OWN. With KATYDID_SHARED_PROGRAMS, files share the target SHARED instead, unless they read arguments or wrap
# functions. Slow and release tests get a suffix on that name, so that tools/test compiles only what it runs.
function(test_program ret_command name source own shared)
    set(path "${CMAKE_SOURCE_DIR}/tests/${source}")
    set(program ${own})
    set(arguments)
    file(STRINGS "${path}" needs_own REGEX "^int main.int|__wrap_")
    if(KATYDID_SHARED_PROGRAMS AND NOT needs_own)
        classify_test(${name})
        string(REGEX REPLACE "_(quick|default|dev)" "" suffix _${part}_${build})
        set(program ${shared}${suffix})
        set(arguments ${source})
    endif()
    if(NOT TARGET ${program})
        add_executable(${program})
        target_compile_options(${program} PRIVATE ${test_file_flags})
        target_link_libraries(${program} PRIVATE ${ARGN})
        if(arguments)
            share_program(${program})
        endif()
    endif()
    target_sources(${program} PRIVATE "${path}")
    set(${ret_command} ${program} ${arguments} PARENT_SCOPE)
endfunction()

# katydid_test(AREA.NAME {PROGRAM target [argument...] | COMMAND word...} [NEEDS target...] [NICE | ALONE]
#              [ENVIRONMENT NAME=VALUE...])
#
# Adds a build target that builds only what the test needs, and the test if its part is in KATYDID_TEST_PARTS. It is labelled
# with its area, its part, `quick` if tools/test --quick runs it, and `release` if it uses the
# release build that $KATYDID_RELEASE names. NICE is for tests that only compute: real agents get the CPU first, and
# the limit is on the CPU time of each process instead of on wall time. Beside an ALONE test, only NICE ones run.
#
# tools/test provides three resources: a test of real agents takes a slot of `fleets`, and any other one of `cpus`.
# Of the 1000 slots of `priority`, a NICE test takes none, an ALONE test all, and any other test one.
function(katydid_test name)
    cmake_parse_arguments(PARSE_ARGV 1 test "NICE;ALONE" "" "PROGRAM;COMMAND;NEEDS;ENVIRONMENT")
    classify_test(${name})
    set(labels ${area} ${part} ${build})
    set(limit_s 900)
    if(part STREQUAL "quick")
        set(part default)
        list(APPEND labels default)
    elseif(NOT part STREQUAL "default")
        set(limit_s 3000)
    endif()
    set(resources cpus:1)
    if(area STREQUAL "real") # real-agent tests mostly wait, so start them first
        math(EXPR seconds "${seconds} + 1000")
        set(resources fleets:1)
        math(EXPR own_limit_s "${limit_s} - 30") # the test then ends itself, and prints the agents' logs
        list(APPEND test_ENVIRONMENT KATYDID_TIME_LIMIT_S=${own_limit_s})
    endif()

    if(test_PROGRAM)
        list(POP_FRONT test_PROGRAM program)
        list(APPEND test_NEEDS ${program})
        set(test_COMMAND $<TARGET_FILE:${program}> ${test_PROGRAM})
        if(build STREQUAL "release")
            file(RELATIVE_PATH path "${CMAKE_BINARY_DIR}" "${CMAKE_CURRENT_BINARY_DIR}/${program}")
            set(test_COMMAND sh -c "exec \"\${KATYDID_RELEASE:-$0}/${path}\" \"$@\"" "${CMAKE_BINARY_DIR}" ${test_PROGRAM})
        endif()
    elseif(area STREQUAL "real" AND build STREQUAL "release")
        list(PREPEND test_COMMAND sh -c "KATYDID_BINARY=\"\${KATYDID_RELEASE:-$0}/katydid\" exec \"$@\"" "${CMAKE_BINARY_DIR}")
    endif()
    if(test_NICE AND PRLIMIT)
        list(PREPEND test_COMMAND nice -n 19 "${PRLIMIT}" --cpu=${limit_s}:)
        set(limit_s 0)
    elseif(test_ALONE) # starts first, while there are NICE tests to use the CPUs
        math(EXPR seconds "${seconds} + 1000")
        string(APPEND resources ,priority:1000)
    else()
        string(APPEND resources ,priority:1)
    endif()
    add_custom_target(${name})
    if(test_NEEDS)
        add_dependencies(${name} ${test_NEEDS})
    endif()
    if(NOT part IN_LIST KATYDID_TEST_PARTS)
        return()
    endif()
    add_test(NAME ${name} COMMAND ${test_COMMAND})
    set_tests_properties(${name} PROPERTIES LABELS "${labels}" COST ${seconds} TIMEOUT ${limit_s} SKIP_RETURN_CODE 77
                                            RESOURCE_GROUPS ${resources} ENVIRONMENT "${test_ENVIRONMENT}")
    if(test_NEEDS)
        add_dependencies(test_programs ${test_NEEDS})
    endif()
endfunction()

# test_name(ret_name SOURCE PREFIX SOURCES...)
#
# Returns the name of the test in SOURCE: `cron` for unit/calendar/PREFIX_cron.c. If several of SOURCES have that
# file name, the folders are part of it: `calendar_cron`.
function(test_name ret_name source prefix)
    cmake_path(GET source FILENAME file)
    string(REGEX REPLACE "^${prefix}_(.*)\\.[a-z]+$" "\\1" name "${file}")
    list(FILTER ARGN INCLUDE REGEX "(^|/)${file}$")
    list(LENGTH ARGN count)
    if(count GREATER 1)
        string(REGEX REPLACE "^[^/]+/(.*)${file}$" "\\1${name}" name "${source}")
        string(REPLACE "/" "_" name "${name}")
    endif()
    set(${ret_name} ${name} PARENT_SCOPE)
endfunction()
