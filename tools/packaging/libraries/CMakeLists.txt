# Builds the static binary's libraries for musl, from the sources in INPUTS (inputs.py), and installs them in a sysroot.
# Their own build systems are bypassed, because those spend most of their time probing the C library.
cmake_minimum_required(VERSION 3.25...4.4)
project(libraries C)

# library(NAME MODULE FOLDER [HEADERS ..] [SOURCES pattern..] [RECURSE pattern..] [INCLUDES ..] [DEFINES ..])
# Builds and installs libNAME.a, its headers, and MODULE.pc for pkg-config. Paths are relative to FOLDER.
function(library name module folder)
    cmake_parse_arguments(PARSE_ARGV 3 the "" "" "HEADERS;SOURCES;RECURSE;INCLUDES;DEFINES")
    foreach(paths the_HEADERS the_SOURCES the_RECURSE the_INCLUDES)
        list(TRANSFORM ${paths} PREPEND "${INPUTS}/${folder}/")
    endforeach()
    file(GLOB sources ${the_SOURCES})
    if(the_RECURSE)
        file(GLOB_RECURSE sources ${the_RECURSE})
    endif()
    add_library(${name} STATIC ${sources})
    target_include_directories(${name} PRIVATE ${the_INCLUDES} "${CMAKE_BINARY_DIR}/include")
    target_compile_definitions(${name} PRIVATE _GNU_SOURCE ${the_DEFINES})
    file(WRITE "${CMAKE_BINARY_DIR}/${module}.pc" "Name: ${module}\nDescription:\nVersion: 0\nLibs: -l${name}\n")
    install(TARGETS ${name} DESTINATION lib)
    install(FILES "${CMAKE_BINARY_DIR}/${module}.pc" DESTINATION lib/pkgconfig)
    install(FILES ${the_HEADERS} DESTINATION include)
endfunction()

# SQLite comes first because it is slowest to compile. Unused features, and those a corrupt file could reach, are
# omitted.
library(sqlite3 sqlite3 amalgamation HEADERS sqlite3.h SOURCES sqlite3.c
    DEFINES HAVE_FDATASYNC HAVE_USLEEP HAVE_GMTIME_R HAVE_LOCALTIME_R HAVE_STRCHRNUL USE_PREAD
        SQLITE_DEFAULT_MEMSTATUS=0 SQLITE_MAX_MMAP_SIZE=0 SQLITE_OMIT_DEPRECATED SQLITE_OMIT_DESERIALIZE
        SQLITE_OMIT_JSON SQLITE_OMIT_LOAD_EXTENSION SQLITE_OMIT_SHARED_CACHE SQLITE_SECURE_DELETE)

set(unix async core dl fs getaddrinfo getnameinfo linux loop-watcher loop pipe poll process procfs-exepath proctitle
         random-devurandom random-getrandom random-sysctl-linux signal stream tcp thread tty udp)
list(TRANSFORM unix REPLACE "(.+)" "src/unix/\\1.c")
library(uv libuv libuv1 HEADERS include/uv.h SOURCES src/*.c ${unix} INCLUDES include src)
install(DIRECTORY "${INPUTS}/libuv1/include/uv" DESTINATION include)

# libsodium is built as portable C, identically on all architectures.
set(sodium "${INPUTS}/libsodium")
configure_file("${sodium}/builds/msvc/version.h" include/sodium/version.h COPYONLY)
library(sodium libsodium libsodium/src/libsodium HEADERS include/sodium.h RECURSE *.c INCLUDES include/sodium
    DEFINES CONFIGURED=1 HAVE_ATOMIC_OPS HAVE_C_VARARRAYS HAVE_EXPLICIT_BZERO HAVE_GETPID HAVE_GETRANDOM
        HAVE_INLINE_ASM HAVE_MADVISE HAVE_MLOCK HAVE_MMAP HAVE_MPROTECT HAVE_NANOSLEEP HAVE_POSIX_MEMALIGN
        HAVE_PTHREAD HAVE_SYS_MMAN_H HAVE_SYS_RANDOM_H HAVE_WEAK_SYMBOLS
        NATIVE_${CMAKE_C_BYTE_ORDER} $<$<EQUAL:${CMAKE_SIZEOF_VOID_P},8>:HAVE_TI_MODE>)
target_include_directories(sodium PRIVATE "${CMAKE_BINARY_DIR}/include/sodium")
target_compile_options(sodium PRIVATE -O2 -fno-strict-aliasing -fno-strict-overflow)
install(DIRECTORY "${sodium}/src/libsodium/include/sodium" "${CMAKE_BINARY_DIR}/include/sodium" DESTINATION include)

library(protobuf-c libprotobuf-c protobuf-c SOURCES protobuf-c/protobuf-c.c
    DEFINES $<$<STREQUAL:${CMAKE_C_BYTE_ORDER},BIG_ENDIAN>:WORDS_BIGENDIAN>)
install(FILES "${INPUTS}/protobuf-c/protobuf-c/protobuf-c.h" DESTINATION include/protobuf-c)

library(yaml yaml-0.1 libyaml HEADERS include/yaml.h SOURCES src/*.c INCLUDES include
    DEFINES YAML_VERSION_MAJOR=0 YAML_VERSION_MINOR=2 YAML_VERSION_PATCH=5 YAML_VERSION_STRING="0.2.5")

set(json_inline inline)
foreach(feature long_long localeconv atomic_builtins sync_builtins)
    set(json_have_${feature} 1)
endforeach()
configure_file("${INPUTS}/jansson/src/jansson_config.h.in" include/jansson_config.h @ONLY)
file(TOUCH "${CMAKE_BINARY_DIR}/include/jansson_private_config.h")
library(jansson jansson jansson HEADERS src/jansson.h SOURCES src/*.c INCLUDES src
    DEFINES HAVE_ATOMIC_BUILTINS HAVE_CLOSE HAVE_FCNTL_H HAVE_GETPID HAVE_GETTIMEOFDAY HAVE_OPEN HAVE_READ HAVE_SCHED_H
        HAVE_SCHED_YIELD HAVE_STDINT_H HAVE_SYS_STAT_H HAVE_SYS_TIME_H HAVE_SYS_TYPES_H HAVE_UNISTD_H USE_URANDOM)
install(FILES "${CMAKE_BINARY_DIR}/include/jansson_config.h" DESTINATION include)

# zstd can decompress any frame, but includes only the fast compression strategies (levels up to 4).
set(slow GREEDY LAZY LAZY2 BTLAZY2 BTOPT BTULTRA)
list(TRANSFORM slow REPLACE "(.+)" "ZSTD_EXCLUDE_\\1_BLOCK_COMPRESSOR")
library(zstd libzstd libzstd/lib HEADERS zstd.h zstd_errors.h SOURCES common/*.c compress/*.c decompress/*.c
    DEFINES ${slow} DYNAMIC_BMI2=0 HUF_FORCE_DECOMPRESS_X1 ZSTD_FORCE_DECOMPRESS_SEQUENCES_SHORT ZSTD_DISABLE_ASM
        ZSTD_LEGACY_SUPPORT=0 ZSTD_NO_INLINE ZSTD_TRACE=0)

install(FILES "${INPUTS}/uthash/src/uthash.h" DESTINATION include)

library(llhttp libllhttp llhttp HEADERS llhttp.h SOURCES *.c INCLUDES .)

library(cmocka cmocka cmocka HEADERS include/cmocka.h SOURCES src/cmocka.c INCLUDES include
    DEFINES HAVE_CLOCK_GETTIME HAVE_CLOCK_REALTIME HAVE_GCC_THREAD_LOCAL_STORAGE HAVE_INTTYPES_H HAVE_MALLOC_H
        HAVE_SIGLONGJMP HAVE_SIGNAL_H HAVE_STRINGS_H HAVE_STRSIGNAL HAVE_STRUCT_TIMESPEC _UINTPTR_T)
file(APPEND "${CMAKE_BINARY_DIR}/cmocka.pc" "Cflags: -D_UINTPTR_T\n") # stops cmocka.h from guessing uintptr_t
