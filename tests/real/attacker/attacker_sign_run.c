// attacker_sign_run.c - signs a record about a run that never happened.
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/ledger/occurrence_id.h"
#include "node/os/clock.h"
#include "proto/reason/reason.h"
#include "proto/record/ledger_records.h"
#include "proto/record/parameters.h"
#include "tests/real/attacker/attacker.h"

static void encode_success(const struct ledger_occurrence *of, const struct node_id *self, struct bytes set,
                           struct buffer *out)
{
    const struct occurrence_id id = occurrence_id_of(of);
    const struct ledger_result result = {.occurrence = *of,
                                         .run = run_id_of(&id, self, 1, 1),
                                         .attempt = 1,
                                         .status = LEDGER_OK,
                                         .reason = "",
                                         .started_ms = of->due_ms,
                                         .ended_ms = clock_wall_ms(),
                                         .count = 1,
                                         .generation = 1,
                                         .root.parameters = parameters_tag(set),
                                         .parameters = set,
                                         .definition = {{1}}};
    ledger_results_encode(&result, 1, out);
}

static void encode_self_pause(const struct ledger_occurrence *of, struct buffer *out)
{
    const struct reason reason = reason_make(REASON_SELF_PAUSED, of->due_ms, 3, of->job);
    const struct ledger_skip skip = {.occurrence = *of,
                                     .last_due_ms = of->due_ms,
                                     .count = 1,
                                     .status = LEDGER_SKIPPED,
                                     .reason = reason.packed,
                                     .at_ms = clock_wall_ms()};
    ledger_skips_encode(&skip, 1, out);
}

int attacker_sign_run(int argc, char **argv)
{
    uint8_t set[LIMIT_PARAMETER_SET_SIZE_MAX];
    const size_t set_size = argc > 5 ? fread(set, 1, sizeof set, stdin) : 0;
    struct agent_keys keys;
    char net[4096];
    snprintf(net, sizeof net, "%s/net", argv[1]);
    int folder = open(net, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0 || agent_keys_load(folder, &keys) != 0)
        attacker_fail("cannot load node keys from %s", argv[1]);
    close(folder);
    const struct envelope_signer signer = agent_keys_signer(&keys);
    const struct node_id self = node_id_of(&signer.key);
    const bool is_success = strcmp(argv[2], "ok") == 0;
    struct ledger_occurrence of = {
        .incarnation = 1, .schedule_version = 1, .due_ms = strtoll(argv[4], NULL, 10)};
    snprintf(of.job, sizeof of.job, "%s", argv[3]);
    CLEANUP(buffer_deinit) struct buffer body = {0};
    CLEANUP(buffer_deinit) struct buffer envelope = {0};
    if (is_success)
        encode_success(&of, &self, bytes_of(set, set_size), &body);
    else
        encode_self_pause(&of, &body);
    (void)envelope_sign(&signer, is_success ? ENVELOPE_RESULT : ENVELOPE_SKIP, buffer_view(&body), &envelope);
    FILE *file = fopen(argv[0], "wb");
    if (!file || fwrite(envelope.data, 1, envelope.size, file) != envelope.size || fclose(file) != 0)
        attacker_fail("cannot write %s", argv[0]);
    return 0;
}
