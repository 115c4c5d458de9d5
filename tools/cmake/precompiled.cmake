# precompiled.cmake - the headers that most files of a layer include.
#
# Each file must still include what it uses: the release is built without these, and check.clang ignores them.
set(headers_proto proto/base/base.h stdlib.h)
set(headers_crdt crdt/table_record.h stdlib.h)
set(headers_gossip gossip/state.h stdlib.h)
set(headers_core node/core/jobs/job/jobs.h node/core/fleet/membership/fleet_membership.h node/core/fleet/state/self.h stdlib.h)
set(headers_io proto/local/runner_frame.h proto/reason/reason.h proto/record/definition.h errno.h fcntl.h stdlib.h unistd.h)
set(headers_store node/io/store/database.h stdlib.h)
set(headers_cli node/cli/client/session.h proto/reason/reason.h stdlib.h unistd.h)
set(headers_unit setjmp.h stdarg.h stddef.h stdint.h stdlib.h cmocka.h proto/record/definition.h)
set(headers_unit_core ${headers_unit} tests/unit/support/support_core.h)
set(headers_sim tests/sim/world/sim.h tests/sim/world/sim_node.h stdlib.h)
set(headers_scenario tests/sim/world/scenario.h stdlib.h)
set(headers_tiny crdt/job_table.h proto/reason/reason.h proto/record/definition.h stdlib.h)

# With KATYDID_PRECOMPILE, precompiles the list headers_<set> for a target. All its files must have the same flags.
function(precompile target set)
    if(KATYDID_PRECOMPILE)
        list(TRANSFORM headers_${set} REPLACE ".+" "<\\0>")
        target_precompile_headers(${target} PRIVATE ${headers_${set}})
    endif()
endfunction()
