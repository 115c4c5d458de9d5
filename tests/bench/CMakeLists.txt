# What tools/bench measures with: each program does one thing, ours or bare, and prints one JSON object.
# They are built with everything else, so that they do not rot, and are no tests.
foreach(name runs late mark idle next heap queue)
    add_executable(bench_${name} bench_${name}.c)
    target_compile_definitions(bench_${name} PRIVATE _GNU_SOURCE)
    target_link_libraries(bench_${name} PRIVATE io core PkgConfig::sqlite)
endforeach()
