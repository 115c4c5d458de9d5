# Compares this build with the golden files of each released version (docs/reference/compatibility.md).
add_executable(golden_samples samples.c sample_messages.c)
target_compile_definitions(golden_samples PRIVATE _GNU_SOURCE)
target_link_libraries(golden_samples PRIVATE unit_support)
katydid_test(real.golden NEEDS katydid golden_samples COMMAND ${python} "${CMAKE_CURRENT_SOURCE_DIR}/golden.py"
             ENVIRONMENT KATYDID_BINARY=$<TARGET_FILE:katydid> KATYDID_PATIENCE=4 KATYDID_TESTING=$<BOOL:${KATYDID_TESTING}>
                         PYTHONPATH=${CMAKE_SOURCE_DIR}/tests/real/lib)
