# page.cmake - builds the web page (node/page) into the library `page`, which implements node/io/http/assets.h.
#
# page.py fetches the locked npm packages into <build>/page:
# the page's libraries (see ARCHITECTURE.md), which are included in the binary; esbuild for bundling (MIT); and playwright-core
# for browser tests (Apache-2.0). Sets page_left_out to the reason why the page is omitted, or to "".
set(KATYDID_PAGE AUTO CACHE STRING "build the web page: ON, OFF, or AUTO (only if its libraries can be fetched)")
set(page_source "${CMAKE_SOURCE_DIR}/node/page")
set(page_folder "${CMAKE_BINARY_DIR}/page")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${page_source}/package-lock.json")
set(page_script "${CMAKE_CURRENT_LIST_DIR}/page.py")

set(page_left_out "")
if(NOT KATYDID_PAGE)
    set(page_left_out "KATYDID_PAGE is off")
elseif(NOT PYTHON)
    set(page_left_out "building it needs python3; install that, and run cmake again")
else()
    execute_process(COMMAND "${PYTHON}" "${page_script}" fetch "${page_source}" "${page_folder}" TIMEOUT 300
        RESULT_VARIABLE result ERROR_VARIABLE failure ERROR_STRIP_TRAILING_WHITESPACE)
    if(NOT result EQUAL 0)
        set(page_left_out "its libraries could not be fetched: ${failure}")
    endif()
endif()

if(page_left_out AND KATYDID_PAGE AND NOT KATYDID_PAGE STREQUAL "AUTO")
    message(FATAL_ERROR "the web page is required, but: ${page_left_out}")
elseif(page_left_out)
    message(NOTICE "the web page is left out: ${page_left_out}")
    file(REMOVE "${page_folder}/page.c") # the tests skip the page if this file is missing
    set(page_code "${page_folder}/none.c")
    file(CONFIGURE OUTPUT "${page_code}" CONTENT
        "#include \"node/io/http/assets.h\"\nconst struct asset assets_all[] = {{0}};\n")
else()
    set(page_code "${page_folder}/page.c")
    file(GLOB_RECURSE page_files CONFIGURE_DEPENDS "${page_source}/*")
    add_custom_command(OUTPUT "${page_code}"
        COMMAND "${PYTHON}" "${page_script}" bundle "${page_source}" "${page_folder}"
        DEPENDS ${page_files} "${page_script}" COMMENT "Bundling the page" VERBATIM)
endif()
add_library(page STATIC "${page_code}")
target_link_libraries(page PRIVATE proto PkgConfig::uv)
target_compile_definitions(page PRIVATE _GNU_SOURCE)
