# The simulator, and one program per story_*.c; ctest names it sim.<stem>. Adding a story is adding a file.
file(GLOB sim_sources CONFIGURE_DEPENDS sim*.c story.c)
add_library(sim STATIC ${sim_sources})
target_link_libraries(sim PUBLIC unit_support io core PkgConfig::sqlite PkgConfig::cmocka)
target_compile_definitions(sim PUBLIC _GNU_SOURCE)
file(GLOB stories CONFIGURE_DEPENDS story_*.c)
foreach(source ${stories})
    get_filename_component(stem "${source}" NAME_WE)
    string(REGEX REPLACE "^story_" "" name "${stem}")
    add_executable(${stem} "${source}")
    target_link_libraries(${stem} PRIVATE sim)
    add_program_test(sim.${name} ${stem})
    set_tests_properties(sim.${name} PROPERTIES LABELS sim COST 50 TIMEOUT 600)
endforeach()

# Lives made up from seeds that nobody has lived before, as many as fit into a minute; one that fails is printed with
# the command that replays it. They have cheap cryptography (cheap.c), linked in place of the real one.
set(cheap crypto_generichash_init crypto_generichash_update crypto_generichash_final
          crypto_generichash_blake2b_init crypto_generichash_blake2b_update crypto_generichash_blake2b_final
          crypto_sign_detached crypto_sign_verify_detached
          crypto_scalarmult_curve25519 crypto_scalarmult_curve25519_base
          crypto_aead_chacha20poly1305_ietf_encrypt crypto_aead_chacha20poly1305_ietf_decrypt
          crypto_aead_xchacha20poly1305_ietf_encrypt crypto_aead_xchacha20poly1305_ietf_decrypt
          ZSTD_compress)
list(TRANSFORM cheap PREPEND "LINKER:--wrap=")
add_library(lives OBJECT lives.c cheap.c)
target_compile_definitions(lives PUBLIC _GNU_SOURCE)
target_link_libraries(lives PUBLIC sim)
target_link_options(lives PUBLIC ${cheap})
target_sources(story_many PRIVATE cheap.c) # so many nodes would compute signatures for minutes
target_link_options(story_many PRIVATE ${cheap})
target_sources(story_news PRIVATE cheap.c) # and so many hours
target_link_options(story_news PRIVATE ${cheap})
target_sources(story_metrics PRIVATE cheap.c)
target_link_options(story_metrics PRIVATE ${cheap})
target_link_options(story_repair PRIVATE LINKER:--wrap=links_send) # counts what is said
add_executable(sim_seeds seeds.c)
target_link_libraries(sim_seeds PRIVATE lives)
add_test(NAME sim.seeds COMMAND sim_seeds --count 50 --seconds 60 --parallel 2)
add_test(NAME sim.replay COMMAND sim_seeds --seed 1 --twice --count 5 --seconds 20)
set_tests_properties(sim.seeds sim.replay PROPERTIES LABELS sim TIMEOUT 900) # some are long
add_executable(sim_steps steps.c cheap.c)
target_link_libraries(sim_steps PRIVATE sim)
target_link_options(sim_steps PRIVATE ${cheap} LINKER:--wrap=core_step)

# Mistakes planted in the core, linked over its functions: the simulator must find each.
set(planted core_step envelope_verify_next table_add table_job_is_paused known_find due_next jobs_add_pending
            history_status takeover_start fleet_is_gone takeover_drop_all takeover_asked outbox_write_meta
            ledger_writer_claim known_mark_running judge_acked claims_compare replication_record anti_entropy_tick
            ask_fleet recovery_known recovery_of_due discovery_heard discovery_moved twin_heard twin_received twin_load
            clock_follow learn_row queue_add queue_remove runs_signal schedule_waits_for_nothing admission_give_up
            rollout_of
            book_set_members permits_add permits_list)
list(TRANSFORM planted PREPEND "LINKER:--wrap=")
add_executable(sim_planted planted.c plants.c)
target_link_libraries(sim_planted PRIVATE lives)
target_link_options(sim_planted PRIVATE ${planted})
add_program_test(sim.planted sim_planted --quick --count 200 --parallel 2)
set_tests_properties(sim.planted PROPERTIES LABELS sim TIMEOUT 600)
