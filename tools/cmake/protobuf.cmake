# protobuf.cmake - runs the protobuf compiler and builds the generated code as one library.
# <build>/generated mirrors the source tree: the header for proto/X.proto is included as "proto/X.pb-c.h".
# protobuf-c 1.5 deprecates protoc-c in favour of the plugin protoc-gen-c, which protoc runs.
find_program(PROTOC_C NAMES protoc protoc-c REQUIRED)
if(NOT PROTOC_C MATCHES "protoc-c$")
    find_program(PROTOC_GEN_C protoc-gen-c REQUIRED)
    set(PROTOC_PLUGIN "--plugin=protoc-gen-c=${PROTOC_GEN_C}")
endif()
function(protobuf_c_library name)
    set(out "${CMAKE_BINARY_DIR}/generated")
    file(MAKE_DIRECTORY "${out}")
    set(sources)
    foreach(message ${ARGN})
        file(RELATIVE_PATH stem "${CMAKE_SOURCE_DIR}" "${message}")
        cmake_path(REMOVE_EXTENSION stem)
        set(root "${CMAKE_SOURCE_DIR}")
        if(message MATCHES "\\.in$") # goes through the C preprocessor first
            cmake_path(GET stem PARENT_PATH folder)
            file(MAKE_DIRECTORY "${out}/${folder}")
            add_custom_command(OUTPUT "${out}/${stem}.proto"
                COMMAND "${CMAKE_C_COMPILER}" -E -P -undef -x c "-I${root}" -MMD -MT "${out}/${stem}.proto"
                    -MF "${out}/${stem}.d" -o "${out}/${stem}.proto" "${message}"
                DEPENDS "${message}" DEPFILE "${out}/${stem}.d" VERBATIM)
            set(root "${out}")
        endif()
        add_custom_command(
            OUTPUT "${out}/${stem}.pb-c.c" "${out}/${stem}.pb-c.h"
            COMMAND "${PROTOC_C}" ${PROTOC_PLUGIN} "--c_out=${out}" "--proto_path=${root}" "${root}/${stem}.proto"
            DEPENDS "${root}/${stem}.proto" VERBATIM)
        list(APPEND sources "${out}/${stem}.pb-c.c")
    endforeach()
    add_library(${name} STATIC ${sources})
    target_include_directories(${name} PUBLIC "${out}")
    target_link_libraries(${name} PUBLIC PkgConfig::protobuf_c)
    if(KATYDID_SANITIZE)
        target_compile_options(${name} PRIVATE -fsanitize=address)
    else()
        target_compile_options(${name} PRIVATE -fPIE) # match `build_flags`; not every compiler defaults to PIE
    endif()
endfunction()
