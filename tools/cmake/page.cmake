# page.cmake - builds the web page (node/page) into the library `page`, which implements node/io/http/assets.h.
#
# npm installs the locked packages into <build>/page whenever the lock file changes, without running their scripts:
# the page's libraries (see ARCHITECTURE.md), which are included in the binary; esbuild for bundling (MIT); and playwright-core
# for browser tests (Apache-2.0). Sets page_left_out to the reason why the page is omitted, or to "".
set(KATYDID_PAGE AUTO CACHE STRING "build the web page: ON, OFF, or AUTO (only if npm can fetch its dependencies)")
set(page_source "${CMAKE_SOURCE_DIR}/node/page")
set(page_folder "${CMAKE_BINARY_DIR}/page")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${page_source}/package-lock.json")
find_program(NODE NAMES node nodejs NO_CMAKE_FIND_ROOT_PATH)
find_program(NPM npm NO_CMAKE_FIND_ROOT_PATH)

function(page_fetch ret_failure)
    file(SHA256 "${page_source}/package-lock.json" lock)
    set(stamp "${page_folder}/node_modules/.fetched-${lock}")
    if(EXISTS "${stamp}")
        return()
    endif()
    file(COPY "${page_source}/package.json" "${page_source}/package-lock.json" DESTINATION "${page_folder}")
    execute_process(
        COMMAND "${NPM}" ci --include=dev --include=optional --ignore-scripts --prefer-offline --no-audit --no-fund
                --no-update-notifier --fetch-retries=0 --fetch-timeout=30000
        WORKING_DIRECTORY "${page_folder}" TIMEOUT 300 RESULT_VARIABLE result
        OUTPUT_FILE "${page_folder}/npm.log" ERROR_FILE "${page_folder}/npm.log")
    if(result EQUAL 0) # npm silently skips esbuild's optional binary on failure, so check that it works
        execute_process(COMMAND "${NODE}" -e "require('esbuild').transformSync('')" --input-type=commonjs
            WORKING_DIRECTORY "${page_folder}" RESULT_VARIABLE result OUTPUT_QUIET ERROR_QUIET)
    endif()
    if(result EQUAL 0)
        file(TOUCH "${stamp}")
    else()
        set(${ret_failure} "npm could not fetch its dependencies; see ${page_folder}/npm.log" PARENT_SCOPE)
    endif()
endfunction()

set(page_left_out "")
if(NOT KATYDID_PAGE)
    set(page_left_out "KATYDID_PAGE is off")
elseif(NOT NODE OR NOT NPM)
    set(page_left_out "building it needs node and npm; install them, and run cmake again")
else()
    page_fetch(page_left_out)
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
        COMMAND "${NODE}" "${CMAKE_CURRENT_LIST_DIR}/page.mjs" "${page_source}" "${page_folder}"
        DEPENDS ${page_files} "${CMAKE_CURRENT_LIST_DIR}/page.mjs" COMMENT "Bundling the page" VERBATIM)
endif()
add_library(page STATIC "${page_code}")
target_link_libraries(page PRIVATE proto PkgConfig::uv)
target_compile_definitions(page PRIVATE _GNU_SOURCE)
