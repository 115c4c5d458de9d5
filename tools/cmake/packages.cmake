# packages.cmake - the libraries of the system, found with pkg-config.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
# The interpreter that can import the tests' modules: that of tools/install-packages, or else the system's.
if(EXISTS "${CMAKE_SOURCE_DIR}/build/venv/installed")
    set(venv "${CMAKE_SOURCE_DIR}/build/venv/bin")
endif()
find_program(PYTHON python3 HINTS ${venv} /usr/bin NO_CACHE NO_CMAKE_FIND_ROOT_PATH)

# Defines the target PkgConfig::NAME. With KATYDID_STATIC, or in a program that has the property of that name, it uses the
# first static archive found, if any, because each shared library costs memory for relocations and time at startup.
function(library name module)
    pkg_check_modules(${name} REQUIRED IMPORTED_TARGET GLOBAL ${module})
    find_library(${name}_archive NAMES ${ARGN} HINTS ${${name}_LIBDIR})
    if(KATYDID_STATIC AND ${name}_archive)
        set_target_properties(PkgConfig::${name} PROPERTIES INTERFACE_LINK_LIBRARIES "${${name}_archive};m")
    elseif(${name}_archive)
        set_target_properties(PkgConfig::${name} PROPERTIES INTERFACE_LINK_LIBRARIES
            "$<IF:$<BOOL:$<TARGET_PROPERTY:KATYDID_STATIC>>,${${name}_archive};m,${${name}_LINK_LIBRARIES}>")
    endif()
endfunction()

library(uv libuv libuv.a libuv_a.a)
library(sodium libsodium libsodium.a)
library(protobuf_c libprotobuf-c libprotobuf-c.a)
library(sqlite sqlite3 libsqlite3.a)
library(yaml yaml-0.1 libyaml.a)
library(jansson jansson libjansson.a)
library(zstd libzstd libzstd.a)
find_path(UTHASH_INCLUDE_DIR uthash.h REQUIRED) # only a header, in uthash-dev

# Debian 13 has llhttp as a library. Debian 12 has only the C sources of version 8; its strict mode is what
# version 9 always uses.
pkg_check_modules(llhttp_installed QUIET libllhttp)
if(llhttp_installed_FOUND)
    library(llhttp libllhttp libllhttp.a)
    add_library(llhttp ALIAS PkgConfig::llhttp)
else()
    find_path(LLHTTP_SOURCE_DIR llhttp.c PATHS /usr/share/llhttp)
    find_path(LLHTTP_INCLUDE_DIR llhttp.h PATHS /usr/share/include/llhttp)
    if(NOT LLHTTP_SOURCE_DIR OR NOT LLHTTP_INCLUDE_DIR)
        message(FATAL_ERROR "llhttp was not found: install libllhttp-dev (Debian 12: node-llhttp)")
    endif()
    add_library(llhttp STATIC ${LLHTTP_SOURCE_DIR}/api.c ${LLHTTP_SOURCE_DIR}/http.c ${LLHTTP_SOURCE_DIR}/llhttp.c)
    target_include_directories(llhttp SYSTEM PUBLIC ${LLHTTP_INCLUDE_DIR})
    target_compile_definitions(llhttp PUBLIC LLHTTP_STRICT_MODE=1)
    target_compile_options(llhttp PRIVATE -fPIE -ffunction-sections -fstack-protector-strong
        $<$<BOOL:${KATYDID_SANITIZE}>:-fsanitize=address>)
endif()

if(KATYDID_TESTS)
    pkg_check_modules(cmocka IMPORTED_TARGET cmocka)
    if(NOT cmocka_FOUND OR NOT PYTHON)
        message(FATAL_ERROR "the tests need cmocka and python3: install them, or configure with -DKATYDID_TESTS=OFF")
    endif()
endif()
