# packages.cmake - the libraries from Debian packages, found with pkg-config.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

# PkgConfig::NAME. With KATYDID_STATIC it is the first of the archives that the machine has, else the shared
# library: each of those costs every process its pages of relocations and every start the time to make them.
function(library name module)
    pkg_check_modules(${name} REQUIRED IMPORTED_TARGET GLOBAL ${module})
    if(KATYDID_STATIC)
        find_library(${name}_archive NAMES ${ARGN} HINTS ${${name}_LIBDIR})
    endif()
    if(KATYDID_STATIC AND ${name}_archive)
        set_target_properties(PkgConfig::${name} PROPERTIES INTERFACE_LINK_LIBRARIES "${${name}_archive};m")
    endif()
endfunction()

library(uv libuv libuv.a libuv_a.a)
library(sodium libsodium libsodium.a)
library(protobuf_c libprotobuf-c libprotobuf-c.a)
library(sqlite sqlite3 libsqlite3.a)
library(yaml yaml-0.1 libyaml.a)
library(jansson jansson libjansson.a)
library(zstd libzstd libzstd.a)
# It has no file for pkg-config, and is too small to be worth sharing.
find_library(http_parser NAMES libhttp_parser.a http_parser REQUIRED)
if(KATYDID_TESTS)
    pkg_check_modules(cmocka REQUIRED IMPORTED_TARGET cmocka)
endif()
