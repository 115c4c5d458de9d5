cmake_minimum_required(VERSION 3.25...4.4)
include(tools/cmake/compiler.cmake) # finds a compiler for C23
project(katydid VERSION 1.2.0 LANGUAGES C)
include(CheckCompilerFlag)
check_compiler_flag(C -std=c23 KATYDID_HAS_C23) # CC or an existing build folder may have chosen the compiler
if(NOT KATYDID_HAS_C23)
    message(FATAL_ERROR "${CMAKE_C_COMPILER} is too old for C23: remove ${CMAKE_BINARY_DIR}, and unset CC or name GCC 14 or clang 19")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
list(APPEND CMAKE_MODULE_PATH "${CMAKE_SOURCE_DIR}/tools/cmake")

if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Debug, Release, RelWithDebInfo or MinSizeRel" FORCE)
endif()

option(KATYDID_SANITIZE "address and undefined behaviour sanitizers" OFF)
option(KATYDID_TRAP "report undefined behaviour with only a stack trace; faster" OFF)
option(KATYDID_TESTING "test hooks: clock offset, hostile network process, crash points" OFF)
option(KATYDID_STATIC "link all libraries statically, except the C library" OFF)
option(KATYDID_TESTS "build the tests" ON)
option(KATYDID_SHARED_PROGRAMS "link the tests into a few programs, instead of one per file" ON)
option(KATYDID_PRECOMPILE "precompile the common headers of each layer" OFF)
option(KATYDID_WERROR "treat warnings as errors" OFF)
option(KATYDID_COVERAGE "line coverage for gcovr" OFF)
option(KATYDID_FUZZ "libFuzzer drivers (clang only)" OFF)
set(KATYDID_TEST_PARTS default CACHE STRING "the parts of the suite that ctest knows: a list of default, slow and nightly")
set(KATYDID_COLD_FLAGS "" CACHE STRING "flags for files that take longer to compile than the tests spend in them")

include(build_flags) # the interface target `build_flags`: warning, hardening and sanitizer flags
include(packages) # system libraries, as PkgConfig:: targets
include(precompiled) # precompile()
include(protobuf) # protobuf_c_library(): compiles generated code without our warning flags

# One static library per layer, lowest first. A layer may use only the libraries it links; tests/check/ verifies this
# with nm.
file(GLOB_RECURSE proto_sources CONFIGURE_DEPENDS proto/*.c)
file(GLOB_RECURSE proto_messages CONFIGURE_DEPENDS proto/*.proto proto/*.proto.in)
add_library(proto STATIC ${proto_sources})
protobuf_c_library(proto_generated ${proto_messages})
target_link_libraries(proto PUBLIC build_flags PkgConfig::sodium
    PRIVATE proto_generated PkgConfig::protobuf_c PkgConfig::zstd)

file(GLOB_RECURSE crdt_sources CONFIGURE_DEPENDS crdt/*.c)
add_library(crdt STATIC ${crdt_sources})
target_link_libraries(crdt PUBLIC proto)

file(GLOB_RECURSE gossip_sources CONFIGURE_DEPENDS gossip/*.c)
add_library(gossip STATIC ${gossip_sources})
target_link_libraries(gossip PUBLIC proto)

file(GLOB_RECURSE core_sources CONFIGURE_DEPENDS node/calendar/*.c node/ledger/*.c node/core/*.c)
add_library(core STATIC ${core_sources})
target_link_libraries(core PUBLIC crdt gossip proto)

include(page) # the web page, as the library `page`

file(GLOB_RECURSE io_sources CONFIGURE_DEPENDS node/os/*.c node/runner/*.c node/io/*.c)
# The tests spend much time in these files of `io`, so they do not get KATYDID_COLD_FLAGS.
file(GLOB_RECURSE io_hot_sources CONFIGURE_DEPENDS node/io/store/*.c node/runner/masking/*.c)
list(REMOVE_ITEM io_sources ${io_hot_sources})
add_library(io_hot OBJECT ${io_hot_sources})
target_compile_definitions(io_hot PRIVATE _GNU_SOURCE KATYDID_VERSION="${PROJECT_VERSION}")
target_link_libraries(io_hot PRIVATE core PkgConfig::uv PkgConfig::sqlite)
add_library(io STATIC ${io_sources} $<TARGET_OBJECTS:io_hot>)
target_compile_definitions(io PRIVATE _GNU_SOURCE KATYDID_VERSION="${PROJECT_VERSION}")
# The agent distrusts a clock that is earlier than the build time (node/core/fleet/state/clock_trust.h). Reproducible builds set that
# time with SOURCE_DATE_EPOCH.
if(DEFINED ENV{SOURCE_DATE_EPOCH})
    set(built_s "$ENV{SOURCE_DATE_EPOCH}")
else()
    string(TIMESTAMP built_s "%s" UTC)
endif()
set_source_files_properties(node/io/daemon.c PROPERTIES COMPILE_DEFINITIONS "KATYDID_BUILT_S=${built_s}")
target_link_libraries(io PUBLIC core PkgConfig::uv PkgConfig::sodium
    PRIVATE page PkgConfig::sqlite PkgConfig::jansson llhttp)

file(GLOB_RECURSE cli_sources CONFIGURE_DEPENDS node/cli/*.c)
add_library(cli STATIC ${cli_sources})
target_compile_definitions(cli PRIVATE _GNU_SOURCE KATYDID_VERSION="${PROJECT_VERSION}")
target_link_libraries(cli PUBLIC core io PRIVATE PkgConfig::yaml PkgConfig::jansson)

target_compile_options(io PRIVATE ${KATYDID_COLD_FLAGS})
target_compile_options(cli PRIVATE ${KATYDID_COLD_FLAGS})
foreach(layer proto crdt gossip core io cli)
    precompile(${layer} ${layer})
endforeach()
precompile(io_hot store)

# The commit is in no library, so that a new one compiles one line and links one program.
set(commit_code "${CMAKE_BINARY_DIR}/commit.c")
add_custom_target(commit BYPRODUCTS "${commit_code}" COMMENT "Looking up the commit" VERBATIM
    COMMAND ${CMAKE_COMMAND} "-DSOURCE=${CMAKE_SOURCE_DIR}" "-DOUTPUT=${commit_code}" -P "${CMAKE_SOURCE_DIR}/tools/cmake/commit.cmake")

add_executable(katydid node/main.c "${commit_code}")
target_compile_definitions(katydid PRIVATE _GNU_SOURCE)
target_link_libraries(katydid PRIVATE cli io)
set_target_properties(katydid PROPERTIES KATYDID_STATIC ${KATYDID_TESTING}) # the tests start it thousands of times

include(install)

if(KATYDID_TESTS)
    enable_testing()
    add_subdirectory(tests/bench EXCLUDE_FROM_ALL)
    add_custom_target(test_programs ALL) # what the registered tests need
    add_subdirectory(tests EXCLUDE_FROM_ALL)
endif()
