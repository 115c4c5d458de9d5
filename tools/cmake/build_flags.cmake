# build_flags.cmake - compiler and linker flags for all of the project's own code.
#
# Generated code and third-party test engines do not link `build_flags`, so the warning flags do not apply to them.
include(CheckLinkerFlag)
add_library(build_flags INTERFACE)
target_include_directories(build_flags INTERFACE "${CMAKE_SOURCE_DIR}")
target_compile_options(build_flags INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wformat=2 -Wundef -Wvla
    -Wstrict-prototypes -Wmissing-prototypes -Wwrite-strings -Wcast-qual -Wpointer-arith
    -Wimplicit-fallthrough -fno-common -ffunction-sections -fdata-sections)
# Use a 64-bit time_t on 32-bit platforms too. 64-bit file offsets are needed to match libuv's structs.
target_compile_definitions(build_flags INTERFACE _TIME_BITS=64 _FILE_OFFSET_BITS=64)
target_link_options(build_flags INTERFACE -Wl,--gc-sections)
# Output parameters are written only on success, which causes false positives in optimized gcc builds. clang's
# -Wsometimes-uninitialized and the sanitizers check for the same mistakes.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
    target_compile_options(build_flags INTERFACE -Wno-maybe-uninitialized)
endif()
if(KATYDID_WERROR)
    target_compile_options(build_flags INTERFACE -Werror -Wno-error=deprecated-declarations) # deprecated APIs still work
endif()

# Keep assertions enabled in all build types, including release.
foreach(kind DEBUG RELEASE RELWITHDEBINFO MINSIZEREL)
    string(REGEX REPLACE "[-/]DNDEBUG" "" CMAKE_C_FLAGS_${kind} "${CMAKE_C_FLAGS_${kind}}")
endforeach()

if(KATYDID_SANITIZE)
    target_compile_options(build_flags INTERFACE -fsanitize=address,undefined -fno-omit-frame-pointer
        -fno-sanitize-recover=all)
    # Tests start the program thousands of times; -no-pie avoids relocating megabytes of sanitizer metadata each time.
    target_link_options(build_flags INTERFACE -fsanitize=address,undefined -no-pie)
    if(CMAKE_C_COMPILER_ID STREQUAL "GNU") # clang's default; saves binding thousands of symbols at each start
        target_link_options(build_flags INTERFACE -static-libasan -static-libubsan -static-libgcc)
        # The same address checks as calls instead of inline code: these files compile 15 % faster.
        list(APPEND KATYDID_COLD_FLAGS --param=asan-instrumentation-with-call-threshold=0)
    endif()
    if(KATYDID_TRAP) # the same checks without their descriptions, which are half of the program and of its start time
        target_compile_options(build_flags INTERFACE -fsanitize-undefined-trap-on-error)
        add_library(sanitizer_options OBJECT tests/program/sanitizer_options.c)
        target_link_libraries(build_flags INTERFACE $<TARGET_OBJECTS:sanitizer_options>)
    endif()
elseif(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    target_compile_options(build_flags INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2 -fstack-protector-strong
        -fstack-clash-protection -fPIE)
    target_link_options(build_flags INTERFACE -pie -Wl,-z,relro,-z,now)
    check_linker_flag(C "LINKER:--fatal-warnings,-z,pack-relative-relocs" packs_relocations)
    if(packs_relocations) # every process reads all relocations at startup
        target_link_options(build_flags INTERFACE LINKER:-z,pack-relative-relocs)
    endif()
endif()
if(KATYDID_TESTING) # these builds link a hundred programs
    check_linker_flag(C -fuse-ld=mold has_mold)
    if(has_mold)
        target_link_options(build_flags INTERFACE -fuse-ld=mold)
    endif()
endif()
if(KATYDID_COVERAGE)
    target_compile_options(build_flags INTERFACE --coverage)
    target_link_options(build_flags INTERFACE --coverage)
endif()
if(KATYDID_TESTING)
    target_compile_definitions(build_flags INTERFACE KATYDID_TESTING=1)
endif()
if(KATYDID_FUZZ)
    target_compile_options(build_flags INTERFACE -fsanitize=fuzzer-no-link)
endif()
