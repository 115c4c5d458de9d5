# One program per scenario file; ctest calls it sim.NAME. The other C files are the simulator library, except for
# those that the programs at the end of this file name.
set(prefix story)
file(GLOB_RECURSE scenarios CONFIGURE_DEPENDS RELATIVE "${CMAKE_SOURCE_DIR}/tests" ${prefix}_*.c)
file(GLOB_RECURSE sim_sources CONFIGURE_DEPENDS *.c)
list(FILTER sim_sources EXCLUDE REGEX "/(${prefix}_[^/]*|cheap|lives|planted|plants|seeds|steps)\\.c$")
add_library(sim STATIC ${sim_sources})
target_link_libraries(sim PUBLIC unit_support io core PkgConfig::sqlite PkgConfig::cmocka)
target_compile_definitions(sim PUBLIC _GNU_SOURCE)
foreach(source ${scenarios})
    test_name(name "${source}" ${prefix} ${scenarios})
    add_executable(${prefix}_${name} "${CMAKE_SOURCE_DIR}/tests/${source}")
    target_link_libraries(${prefix}_${name} PRIVATE sim)
    katydid_test(sim.${name} NICE PROGRAM ${prefix}_${name})
endforeach()
target_link_options(${prefix}_repair PRIVATE LINKER:--wrap=links_send) # counts the messages sent

# Fast stand-ins for cryptography and compression, for simulations that would spend minutes on signatures.
set(cheap crypto_generichash_init crypto_generichash_update crypto_generichash_final
          crypto_generichash_blake2b_init crypto_generichash_blake2b_update crypto_generichash_blake2b_final
          crypto_sign_detached crypto_sign_verify_detached
          crypto_scalarmult_curve25519 crypto_scalarmult_curve25519_base
          crypto_aead_chacha20poly1305_ietf_encrypt crypto_aead_chacha20poly1305_ietf_decrypt
          crypto_aead_xchacha20poly1305_ietf_encrypt crypto_aead_xchacha20poly1305_ietf_decrypt
          ZSTD_compress)
list(TRANSFORM cheap PREPEND "LINKER:--wrap=")
add_library(sim_cheap OBJECT cheap.c)
target_link_libraries(sim_cheap PUBLIC sim)
target_link_options(sim_cheap PUBLIC ${cheap})
target_sources(sim_cheap INTERFACE $<TARGET_OBJECTS:sim_cheap>)
foreach(name many metrics news reasons)
    target_link_libraries(${prefix}_${name} PRIVATE sim_cheap)
endforeach()

# Random scenarios. The seeds and their number are fixed, so that every run of the suite tests the same ones;
# tools/sim tries new seeds.
add_library(lives OBJECT lives.c)
target_link_libraries(lives PUBLIC sim_cheap)
add_executable(sim_seeds seeds.c)
target_link_libraries(sim_seeds PRIVATE lives)
katydid_test(sim.seeds NICE PROGRAM sim_seeds --seed 1 --count 50 --parallel 2)
katydid_test(sim.replay NICE PROGRAM sim_seeds --seed 1 --count 5 --twice)
if(KATYDID_TESTING) # every record, message and reply must be the same when all wording is scrambled
    katydid_test(sim.scrambled NICE PROGRAM sim_seeds --seed 11 --count 5 --twice --scramble)
endif()

add_executable(sim_steps steps.c)
target_link_libraries(sim_steps PRIVATE sim_cheap)
target_link_options(sim_steps PRIVATE LINKER:--wrap=core_step)

# Known bugs, injected by wrapping these functions of the core. The simulator must find each of them.
set(planted core_step envelope_verify_next table_add table_job_is_paused known_find due_next jobs_add_pending
            history_status takeover_start fleet_is_gone takeover_drop_all takeover_on_request outbox_write_meta
            ledger_writer_claim known_mark_running judge_acked claims_compare replication_record anti_entropy_tick
            ask_fleet recovery_known recovery_of_due discovery_on_beacon discovery_moved twin_on_record twin_received twin_load
            clock_handle_jump learn_row queue_add queue_remove runs_signal schedule_is_unblocked admission_give_up
            rollout_of
            book_set_members permits_add permits_list)
list(TRANSFORM planted PREPEND "LINKER:--wrap=")
add_executable(sim_planted planted.c plants.c)
target_link_libraries(sim_planted PRIVATE lives)
target_link_options(sim_planted PRIVATE ${planted})
katydid_test(sim.planted NICE PROGRAM sim_planted --quick --count 200 --parallel 2)
