# install.cmake - install rules for the binary and its generated files: shell completion, man pages and systemd unit.
#
# A cross build runs the generators through CMAKE_CROSSCOMPILING_EMULATOR.
include(GNUInstallDirs)

add_executable(manual tools/packaging/manual.c)
target_compile_definitions(manual PRIVATE _GNU_SOURCE KATYDID_VERSION="${PROJECT_VERSION}")
target_link_libraries(manual PRIVATE cli io)

# Writes docs/reference/; see tools/docs/generate.
add_executable(reference tools/docs/reference.c)
target_link_libraries(reference PRIVATE cli io)

set(made "${CMAKE_BINARY_DIR}/documents")
set(program ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:katydid>)
string(TIMESTAMP day "%Y-%m-%d" UTC) # honours SOURCE_DATE_EPOCH
add_custom_command(OUTPUT "${made}/unit" DEPENDS katydid manual VERBATIM
    COMMAND ${CMAKE_COMMAND} -E rm -rf "${made}"
    COMMAND ${CMAKE_COMMAND} -E make_directory "${made}/man1"
    COMMAND manual "${made}/man1" ${day}
    COMMAND ${program} completion bash > "${made}/bash"
    COMMAND ${program} completion zsh > "${made}/zsh"
    COMMAND ${program} completion fish > "${made}/fish"
    COMMAND ${program} service show systemd > "${made}/unit")
add_custom_target(documents ALL DEPENDS "${made}/unit")

install(TARGETS katydid)
install(DIRECTORY "${made}/man1" TYPE MAN)
install(FILES "${made}/bash" DESTINATION "${CMAKE_INSTALL_DATADIR}/bash-completion/completions" RENAME katydid)
install(FILES "${made}/zsh" DESTINATION "${CMAKE_INSTALL_DATADIR}/zsh/site-functions" RENAME _katydid)
install(FILES "${made}/fish" DESTINATION "${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d" RENAME katydid.fish)
install(FILES README.md CHANGELOG.md SECURITY.md TYPE DOC)
install(DIRECTORY docs TYPE DOC PATTERN models EXCLUDE)
install(DIRECTORY tools/prometheus TYPE DOC)
# The unit contains the binary's absolute path, which is known only at install time because of `--prefix`.
install(CODE "
    file(READ [[${made}/unit]] unit)
    cmake_path(APPEND CMAKE_INSTALL_PREFIX [[${CMAKE_INSTALL_BINDIR}]] katydid OUTPUT_VARIABLE program)
    string(REPLACE /usr/bin/katydid \"\${program}\" unit \"\${unit}\")
    file(WRITE [[${made}/katydid.service]] \"\${unit}\")")
install(FILES "${made}/katydid.service" DESTINATION lib/systemd/system)
