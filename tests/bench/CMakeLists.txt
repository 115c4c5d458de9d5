# Benchmark programs for tools/bench. Each measures one thing, in katydid or in a baseline, and prints a JSON object.
# They are not tests, but `tools/test --slow` builds them so that they keep compiling.
add_custom_target(benchmarks)
foreach(name wear runs late mark idle next heap queue spawn vote history)
    add_executable(bench_${name} bench_${name}.c)
    target_compile_definitions(bench_${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(bench_${name} PRIVATE io core PkgConfig::sqlite)
    add_dependencies(benchmarks bench_${name})
endforeach()
target_link_libraries(bench_wear PRIVATE unit_support)
