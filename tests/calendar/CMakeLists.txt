# The program tools/check-calendar questions; ctest check.calendar asks it a sample. The references are
# Debian's python3 (zoneinfo) and python3-croniter; without them there is nothing to compare with.
add_executable(calendar_oracle calendar_oracle.c)
target_compile_definitions(calendar_oracle PRIVATE _GNU_SOURCE)
target_link_libraries(calendar_oracle PRIVATE unit_support core)
execute_process(COMMAND /usr/bin/python3 -c "import croniter, zoneinfo" RESULT_VARIABLE no_croniter
                OUTPUT_QUIET ERROR_QUIET)
if(no_croniter)
    message(STATUS "python3-croniter is not installed: no check.calendar")
else()
    add_test(NAME check.calendar
             COMMAND nice "${CMAKE_SOURCE_DIR}/tools/check-calendar" --oracle $<TARGET_FILE:calendar_oracle>)
    set_tests_properties(check.calendar PROPERTIES LABELS check TIMEOUT 900 COST 90)
endif()
