# tools/checks/calendar compares this program's answers with Python's zoneinfo and croniter. The test checks a sample.
add_executable(calendar_oracle calendar_oracle.c)
target_compile_definitions(calendar_oracle PRIVATE _GNU_SOURCE)
target_link_libraries(calendar_oracle PRIVATE unit_support core)
katydid_test(check.calendar NICE NEEDS calendar_oracle
    COMMAND "${CMAKE_SOURCE_DIR}/tools/checks/calendar" --oracle $<TARGET_FILE:calendar_oracle>)
