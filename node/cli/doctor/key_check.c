#include "node/cli/doctor/key_check.h"

#include <glob.h>

#include "crdt/root_keys.h"
#include "node/cli/client/revoked_changes.h"
#include "node/cli/client/verified_nodes.h"
#include "node/cli/keys/keystore.h"
#include "node/cli/output/arena_text.h"

static const struct report_finding FINDING = {.kind = "key"};

static void find_recovery_key(struct doctor_context *doctor, const char *directory,
                              const struct root_keys *keys)
{
    AUTO_FREE char *pattern = keystore_path(directory, "*.key*");
    glob_t files = {0};
    const size_t count = glob(pattern, 0, NULL, &files) ? 0 : files.gl_pathc;
    for (size_t i = 0; i < count; i++) {
        struct keystore_key key;
        if (keystore_read_public(files.gl_pathv[i], &key) ||
            !public_key_equal(&key.public_key, &keys->recovery))
            continue;
        report_add(
            &doctor->report, &FINDING,
            "the recovery key is still on this node, and whoever steals it can take the fleet for good");
        report_advise(&doctor->report, REASON_ADVICE_MOVE_RECOVERY_KEY,
                      arena_text_quote(&doctor->arena, files.gl_pathv[i]));
    }
    globfree(&files);
}

static void find_doubted_nodes(struct doctor_context *doctor, const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    const struct directory_node *first = NULL;
    size_t count = 0;
    if (session_open(line, &session) || nodes_load(&session))
        return;
    for (const struct directory_node *node = NULL; (node = directory_next(&session.directory, node));) {
        struct revoked_changes changes;
        revoked_changes_find(&session, node, &changes);
        if (!node->is_revoked && revoked_changes_affect_selection(&changes, node) && !count++)
            first = node;
    }
    if (!first)
        return;
    report_add(
        &doctor->report, &FINDING,
        "a revoked key has chosen the name, labels or role of %s (%s in all), and jobs select by those",
        first->name, print_count(count, "node").text);
    report_add_advice(&doctor->report, revoked_changes_advice(first).packed);
}

void key_check_all(struct doctor_context *doctor, const struct command_line *line, const struct trust *trust)
{
    const struct root_keys *keys = root_keys_in_force(&trust->log);
    const struct authority_log_operator *revived = trust_find_lost_revocation(trust, NULL);
    const char *name = revived ? revived->name : NULL;
    if (name) {
        report_add(&doctor->report, &(struct report_finding){.kind = "key", .needs_action = true},
                   "you have revoked the key of %s, but it is valid on this node", name);
        report_advise(&doctor->report, REASON_ADVICE_SEE_KEY_LOG);
    }
    for (size_t i = 0; i < trust->log.operator_count; i++) {
        if (!trust_lacks_grant(trust, &trust->log.operators[i]))
            continue;
        report_add(&doctor->report, &(struct report_finding){.kind = "key", .needs_action = true},
                   "this node lacks your last `key grant` for %s", trust->log.operators[i].name);
        report_advise(&doctor->report, REASON_ADVICE_SEE_KEY_LOG);
    }
    if (trust_lacks_rotation(trust) || trust_lacks_rival(trust)) {
        report_add(&doctor->report, &(struct report_finding){.kind = "key", .needs_action = true},
                   "this node lacks a key change of yours that can still arrive, and undo later ones");
        report_advise(&doctor->report, REASON_ADVICE_ROTATE);
    }
    if (revoked_changes_exist(&trust->log) && doctor_has_time(doctor))
        find_doubted_nodes(doctor, line);
    if (!keys) {
        report_add(&doctor->report, &FINDING,
                   "the root keys are not ranked, so the thief of either can take the fleet for good");
        report_advise(&doctor->report, REASON_ADVICE_RANK_ROOT_KEYS);
    } else if (!doctor->client.is_elsewhere) {
        find_recovery_key(doctor, trust->keys, keys);
    }
}
