# The rules of the house, each a program that fails when one is broken.
set(python /usr/bin/python3)
foreach(name format layers headers sizes words)
    add_test(NAME check.${name} COMMAND ${python} -B "${CMAKE_CURRENT_SOURCE_DIR}/check_${name}.py")
endforeach()
add_test(NAME check.symbols COMMAND ${python} -B "${CMAKE_CURRENT_SOURCE_DIR}/check_symbols.py"
                                    "${CMAKE_BINARY_DIR}" "${CMAKE_C_COMPILER}")
add_test(NAME check.rooms COMMAND ${python} -B "${CMAKE_CURRENT_SOURCE_DIR}/check_rooms.py" "${CMAKE_BINARY_DIR}")
add_test(NAME check.writers COMMAND ${python} -B "${CMAKE_CURRENT_SOURCE_DIR}/check_writers.py" "${CMAKE_BINARY_DIR}")
set(checks check.format check.layers check.headers check.sizes check.words check.symbols check.rooms check.writers)
add_test(NAME check.reference COMMAND ${python} -B "${CMAKE_CURRENT_SOURCE_DIR}/check_reference.py"
                                      $<TARGET_FILE:reference>)
list(APPEND checks check.reference)
if(KATYDID_TESTING)
    add_test(NAME check.release COMMAND ${python} -B "${CMAKE_CURRENT_SOURCE_DIR}/check_release.py"
                                        "${CMAKE_BINARY_DIR}")
    list(APPEND checks check.release)
endif()
set_tests_properties(${checks} PROPERTIES LABELS check TIMEOUT 120 SKIP_RETURN_CODE 77)
add_test(NAME check.clang COMMAND nice ${python} -B "${CMAKE_CURRENT_SOURCE_DIR}/check_clang.py" "${CMAKE_BINARY_DIR}")
set_tests_properties(check.clang PROPERTIES LABELS check TIMEOUT 900 COST 100)
