# commit.cmake - a script that writes the commit of a source tree into a C file, for `katydid --version`.
#
#   cmake -DSOURCE=FOLDER -DOUTPUT=FILE -P commit.cmake
#
# Every build runs it, so FILE is touched only if its text changes. In an archive, `git archive` or tools/package has put the
# commit into commit.txt. That comes first, because a packager may import the archive into another repository.
cmake_minimum_required(VERSION 3.25...4.4)
file(STRINGS "${SOURCE}/tools/cmake/commit.txt" commit REGEX "^[0-9a-f]+(-dirty)?$")
if(NOT commit AND EXISTS "${SOURCE}/.git")
    set(git git --no-optional-locks -C "${SOURCE}")
    execute_process(COMMAND ${git} rev-parse --verify HEAD OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE)
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no OUTPUT_VARIABLE changes)
    if(commit AND changes)
        string(APPEND commit -dirty)
    endif()
endif()
string(REPEAT "[0-9a-f]" 12 digits)
string(REGEX REPLACE "^(${digits})[0-9a-f]*" "\\1" commit "${commit}")
file(CONFIGURE OUTPUT "${OUTPUT}" CONTENT "const char *help_commit = \"${commit}\";\n")
