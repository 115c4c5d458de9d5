# One test per scenario file; ctest calls it sim.NAME. The other C files are the simulator library, except for
# those that the programs at the end of this file name.
file(GLOB_RECURSE scenarios CONFIGURE_DEPENDS RELATIVE "${CMAKE_SOURCE_DIR}/tests" scenario_*.c)
file(GLOB_RECURSE sim_sources CONFIGURE_DEPENDS *.c)
list(FILTER sim_sources EXCLUDE REGEX
     "/(scenario_[^/]*|fast_crypto|fast_heap|random_runs|planted|planted_bugs|planted_runs|planted_votes|seeds|steps|fleet_cost|worker_fleet)\\.c$")
add_library(sim STATIC ${sim_sources})
target_link_libraries(sim PUBLIC unit_support io core PkgConfig::sqlite PkgConfig::cmocka)
target_compile_definitions(sim PUBLIC _GNU_SOURCE)
precompile(sim sim)
set(files append_log_open append_log_append append_log_append_buffered append_log_sync append_log_replace
          checksummed_file_write checksummed_file_read) # the runner's files are in memory (world/sim_files.h)
list(TRANSFORM files PREPEND "LINKER:--wrap=")
target_link_options(sim PUBLIC ${files} LINKER:--undefined=sim_files_open)
target_link_options(sim PUBLIC LINKER:--wrap=message_promise_encode LINKER:--wrap=message_dispatch_encode
                    LINKER:--wrap=attempts_claim
                    LINKER:--undefined=sim_node_step)
target_link_options(sim PUBLIC LINKER:--wrap=sqlite3_prepare_v3 LINKER:--undefined=sim_database_open)
# These scenarios forge records, measure compression, or depend on real hashes. The others use the stand-ins below.
set(with_real_crypto forged_records forged_dispatch hostile hostile_votes record_signers output_transfer remote_dispatch)
foreach(source ${scenarios})
    test_name(name "${source}" scenario ${scenarios})
    if(name IN_LIST with_real_crypto)
        test_program(command sim.${name} ${source} scenario_${name} scenarios_real_crypto sim)
    else()
        test_program(command sim.${name} ${source} scenario_${name} scenarios sim_fast_crypto)
    endif()
    katydid_test(sim.${name} NICE PROGRAM ${command})
endforeach()
target_link_options(scenario_repair PRIVATE LINKER:--wrap=links_send) # counts the messages sent
target_link_options(scenario_catch_up PRIVATE LINKER:--wrap=links_send LINKER:--wrap=envelope_verify)
target_link_options(scenario_many_workers PRIVATE LINKER:--wrap=links_send LINKER:--wrap=takeover_events_free
                    LINKER:--wrap=attempts_find_attempt)
target_link_options(scenario_output_transfer PRIVATE LINKER:--wrap=links_send)
target_link_options(scenario_topics PRIVATE LINKER:--wrap=links_send)
target_link_options(scenario_swarm PRIVATE LINKER:--wrap=links_send)
target_link_options(scenario_shared_time PRIVATE LINKER:--wrap=sync_on_want LINKER:--wrap=table_record_definition
                    LINKER:--wrap=ingest_peer_record LINKER:--wrap=worker_may_send
                    LINKER:--wrap=ingest_peer_authority LINKER:--wrap=table_next_request_of
                    LINKER:--wrap=event_fires)
target_link_options(scenario_silent_worker PRIVATE LINKER:--wrap=links_send)
target_link_options(scenario_hostile_worker PRIVATE LINKER:--wrap=links_send LINKER:--wrap=worker_rule_from
                    LINKER:--wrap=worker_rule_to)

# Fast stand-ins for cryptography and compression, for simulations that would spend minutes on signatures.
set(wrap crypto_generichash_init crypto_generichash_update crypto_generichash_final
         crypto_generichash_blake2b_init crypto_generichash_blake2b_update crypto_generichash_blake2b_final
         crypto_sign_detached crypto_sign_verify_detached
         crypto_scalarmult_curve25519 crypto_scalarmult_curve25519_base
         crypto_aead_chacha20poly1305_ietf_encrypt crypto_aead_chacha20poly1305_ietf_decrypt
         crypto_aead_xchacha20poly1305_ietf_encrypt crypto_aead_xchacha20poly1305_ietf_decrypt
         ZSTD_compress)
list(TRANSFORM wrap PREPEND "LINKER:--wrap=")
add_library(sim_fast_crypto OBJECT world/fast_crypto.c)
target_link_libraries(sim_fast_crypto PUBLIC sim)
target_link_options(sim_fast_crypto PUBLIC ${wrap})
target_sources(sim_fast_crypto INTERFACE $<TARGET_OBJECTS:sim_fast_crypto>)
find_library(mimalloc_library mimalloc)
if(mimalloc_library AND NOT KATYDID_SANITIZE)
    target_sources(sim_fast_crypto PRIVATE world/fast_heap.c)
    target_link_libraries(sim_fast_crypto PUBLIC ${mimalloc_library})
endif()

# Random scenarios. Only the nightly part and tools/sim try new seeds.
# Add no test of a single seed (CONTRIBUTING.md). The four that remain exercise record_closer.c and missed_upstream.c.
add_library(random_runs OBJECT random/random_runs.c)
target_link_libraries(random_runs PUBLIC sim_fast_crypto)
add_executable(sim_seeds random/seeds.c)
target_link_libraries(sim_seeds PRIVATE random_runs)
katydid_test(sim.seeds NICE PROGRAM sim_seeds --seed 6 --count 45 --parallel 2) # sim.replay has the first five
katydid_test(sim.seeds_50_nodes NICE PROGRAM sim_seeds --nodes 50 --seed 5 --count 2 --parallel 2) # one of each kind
# One block of seeds, which covers every pair of values (scenario_crossing_pairs.c).
katydid_test(sim.crossings NICE PROGRAM sim_seeds --crossings --seed 1 --count 50 --parallel 2)
# A node prunes its missed task while another task still runs, so that only successes remain.
katydid_test(sim.crossings_pruned_miss NICE PROGRAM sim_seeds --crossings --seed 1798711276839 --count 1)
katydid_test(sim.bursts NICE PROGRAM sim_seeds --bursts --seed 1 --count 72 --parallel 2) # every trigger with every fault
katydid_test(sim.voting NICE PROGRAM sim_seeds --at-most-once --seed 1 --count 20 --parallel 2)
# With a short history (crossings/aging.h): every trigger of a burst, and the calendar triggers of a crossing.
katydid_test(sim.bursts_aging NICE PROGRAM sim_seeds --bursts --seed 6024 --count 16 --parallel 2)
katydid_test(sim.crossings_aging NICE PROGRAM sim_seeds --crossings --seed 6010 --count 11 --parallel 2)
# The node that writes a run's summary returns, skips its own task, and gets no record of the others.
katydid_test(sim.crossings_aged_skip NICE PROGRAM sim_seeds --crossings --seed 16017 --count 1)
# A sample of each kind for the default part, and new seeds for the nightly part.
function(seed_tests name first_seed sample_count nightly_count)
    katydid_test(sim.${name}_sample NICE PROGRAM sim_seeds ${ARGN} --seed ${first_seed} --count ${sample_count})
    katydid_test(sim.${name}_nightly NICE PROGRAM sim_seeds ${ARGN} --count ${nightly_count} --go-on --parallel 2
                 ENVIRONMENT $<$<BOOL:${KATYDID_SANITIZE}>:SIM_SANITIZE=1>)
endfunction()
seed_tests(seeds 51 4 50)
seed_tests(crossings 51 10 100 --crossings)
seed_tests(bursts 73 8 144 --bursts)
seed_tests(voting 21 1 20 --at-most-once)
katydid_test(sim.replay NICE PROGRAM sim_seeds --seed 1 --count 5 --twice)
if(KATYDID_TESTING) # every record, message and reply must be the same when all wording is scrambled
    katydid_test(sim.scrambled NICE PROGRAM sim_seeds --seed 11 --count 5 --twice --scramble)
endif()

add_executable(sim_steps random/steps.c)
target_link_libraries(sim_steps PRIVATE sim_fast_crypto)
target_link_options(sim_steps PRIVATE LINKER:--wrap=core_step)

set(measured core_step sim_check_stepped sim_net_datagram sim_net_send crypto_sign_verify_detached free)
list(TRANSFORM measured PREPEND "LINKER:--wrap=")
add_executable(sim_fleet_cost random/fleet_cost.c)
target_link_libraries(sim_fleet_cost PRIVATE sim)
target_link_options(sim_fleet_cost PRIVATE ${measured})
add_executable(sim_worker_fleet random/worker_fleet.c)
target_link_libraries(sim_worker_fleet PRIVATE sim_fast_crypto)
target_link_options(sim_worker_fleet PRIVATE LINKER:--wrap=core_step LINKER:--wrap=free)
katydid_test(sim.worker_fleet NICE PROGRAM sim_worker_fleet 200)
add_dependencies(benchmarks sim_steps sim_fleet_cost sim_worker_fleet)

# Known bugs, injected by wrapping these functions of the core. The simulator must find each of them.
set(planted core_step envelope_verify_next table_add table_job_is_paused attempts_find due_next jobs_add_pending
            history_status takeover_start fleet_is_offline takeover_drop_all takeover_on_request outbox_write_job_meta
            ledger_writer_claim attempts_mark_running detector_acked claims_compare replication_record anti_entropy_advance
            peer_query_fleet recovery_if_claimed recovery_of_due discovery_on_beacon discovery_moved clone_on_record clone_received clone_load
            clock_handle_jump ledger_apply_row ledger_apply_late queue_add queue_remove runs_signal schedule_is_unblocked admission_give_up
            rollout_of history_duplicate_count
            permit_table_set_members permits_add permits_list
            overdue_find upstream_choose triggers_on_file definition_lets_finish
            voter_tick vote_recovery_is_done seals_find_floor vote_store_get ballot_box_add_votes
            voter_list_majority vote_store_load)
list(TRANSFORM planted PREPEND "LINKER:--wrap=")
add_executable(sim_planted random/planted.c random/planted_bugs.c random/planted_runs.c random/planted_votes.c)
target_link_libraries(sim_planted PRIVATE random_runs)
target_link_options(sim_planted PRIVATE ${planted})
katydid_test(sim.planted NICE PROGRAM sim_planted --quick --count 200)

# The random scenarios with tiny internal bounds (BOUND in proto/base/base.h). These change the size of structs, so the
# code that uses them is compiled again; the rest comes from the libraries.
set(bounded crdt node/calendar node/ledger node/core node/io/store node/runner/authorize node/runner/exec
            node/runner/secrets node/runner/trust node/runner/watch)
list(TRANSFORM bounded REPLACE ".+" "${CMAKE_SOURCE_DIR}/\\0/*.c")
file(GLOB_RECURSE bounded_sources CONFIGURE_DEPENDS ${bounded})
add_executable(sim_tiny random/seeds.c ${sim_sources} ${bounded_sources})
target_compile_definitions(sim_tiny PRIVATE KATYDID_TINY)
target_compile_options(sim_tiny PRIVATE -Og) # compiling takes longer than the tests below
precompile(sim_tiny tiny)
target_link_libraries(sim_tiny PRIVATE random_runs)
katydid_test(sim.tiny NICE PROGRAM sim_tiny --seed 1 --count 20 --parallel 2)
# A node returns after the upstream results for its task, or for its join, have left memory.
katydid_test(sim.tiny_evicted_result NICE PROGRAM sim_tiny --crossings --seed 1798711959936 --count 1)
katydid_test(sim.tiny_evicted_part NICE PROGRAM sim_tiny --crossings --seed 1798711960141 --count 1)
katydid_test(sim.tiny_crossings NICE PROGRAM sim_tiny --crossings --seed 1 --count 50 --parallel 2)
katydid_test(sim.tiny_voting NICE PROGRAM sim_tiny --at-most-once --seed 1 --count 3 --parallel 2)
