# compiler.cmake - chooses a compiler for C23. Include it before project().
#
# The default compiler is used if it can, which GCC does from version 14 on. Debian 12 has GCC 12, so tools/install-packages
# adds clang there. CC and CMAKE_C_COMPILER override this choice.
function(check_c23 ret_is_met program)
    execute_process(COMMAND "${program}" -std=c23 -fsyntax-only -x c /dev/null RESULT_VARIABLE status OUTPUT_QUIET ERROR_QUIET)
    if(NOT status EQUAL 0)
        set(${ret_is_met} FALSE PARENT_SCOPE)
    endif()
endfunction()

if(NOT CMAKE_C_COMPILER AND NOT DEFINED ENV{CC} AND NOT CMAKE_TOOLCHAIN_FILE)
    find_program(CMAKE_C_COMPILER NAMES cc gcc clang clang-19 clang-22 VALIDATOR check_c23)
    if(NOT CMAKE_C_COMPILER)
        message(FATAL_ERROR "no compiler for C23 was found: install GCC 14 or clang 19, or a later one, or set CC. "
                            "On Debian, `tools/install-packages build` does that.")
    endif()
endif()
