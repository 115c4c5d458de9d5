# testing.cmake - registers tests with ctest and assigns each to a part of the suite (see tools/test).
set(python /usr/bin/python3 -B) # Debian's interpreter, which can import the python3-* packages

# Reads tests/long_tests.txt into long_tests (the names) and long_<name> (part, build, seconds).
set(long_table "${CMAKE_SOURCE_DIR}/tests/long_tests.txt")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${long_table}")
file(STRINGS "${long_table}" rows REGEX "^[^#]")
foreach(row ${rows})
    if(NOT row MATCHES "^([^ ]+) +(default|slow) +(dev|release) +([0-9]+)$")
        message(FATAL_ERROR "tests/long_tests.txt: expected `TEST default|slow dev|release SECONDS`: ${row}")
    endif()
    list(APPEND long_tests ${CMAKE_MATCH_1})
    set(long_${CMAKE_MATCH_1} ${CMAKE_MATCH_2} ${CMAKE_MATCH_3} ${CMAKE_MATCH_4})
endforeach()

# Fails if the table names a test that does not exist. Call it after the last katydid_test().
function(check_long_tests)
    foreach(name ${long_tests})
        if(NOT TARGET ${name})
            message(FATAL_ERROR "tests/long_tests.txt lists ${name}, but there is no such test. "
                                "If you renamed or removed the test, update its row.")
        endif()
    endforeach()
endfunction()

# katydid_test(AREA.NAME {PROGRAM target [argument...] | COMMAND word...} [NEEDS target...] [NICE])
#
# Adds the test, and a build target of the same name that builds only what the test needs. The test is labelled
# with its area, its part (default or slow), `quick` if tools/test --quick runs it, and `release` if it uses the
# release build that $KATYDID_RELEASE names. NICE is for tests that only compute: real agents get the CPU first.
function(katydid_test name)
    cmake_parse_arguments(PARSE_ARGV 1 test "NICE" "" "PROGRAM;COMMAND;NEEDS")
    string(REGEX MATCH "^[a-z]+" area ${name})
    set(labels ${area} default)
    set(seconds 0)
    if(DEFINED long_${name})
        set(labels ${area} ${long_${name}})
        list(POP_BACK labels seconds)
        list(REMOVE_ITEM labels dev)
    elseif(area MATCHES "^(unit|sim)$")
        list(APPEND labels quick)
    endif()
    if(area STREQUAL "real") # real-agent tests mostly wait, so start them first
        math(EXPR seconds "${seconds} + 1000")
    endif()

    if(test_PROGRAM)
        list(POP_FRONT test_PROGRAM program)
        list(APPEND test_NEEDS ${program})
        set(test_COMMAND $<TARGET_FILE:${program}> ${test_PROGRAM})
        if("release" IN_LIST labels)
            file(RELATIVE_PATH path "${CMAKE_BINARY_DIR}" "${CMAKE_CURRENT_BINARY_DIR}/${program}")
            set(test_COMMAND sh -c "exec \"\${KATYDID_RELEASE:-$0}/${path}\" \"$@\"" "${CMAKE_BINARY_DIR}" ${test_PROGRAM})
        endif()
    endif()
    if(test_NICE)
        list(PREPEND test_COMMAND nice)
    endif()
    add_test(NAME ${name} COMMAND ${test_COMMAND})
    set_tests_properties(${name} PROPERTIES LABELS "${labels}" COST ${seconds} TIMEOUT 900 SKIP_RETURN_CODE 77)
    if("slow" IN_LIST labels)
        set_tests_properties(${name} PROPERTIES TIMEOUT 3000)
    endif()
    add_custom_target(${name})
    if(test_NEEDS)
        add_dependencies(${name} ${test_NEEDS})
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
