#include "node/cli/commands/fleet/key_log.h"

#include <string.h>

#include "crdt/root_keys.h"
#include "node/cli/client/change_list.h"
#include "node/cli/commands/audit/change_text.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/output/print.h"
#include "node/cli/output/table_grid.h"
#include "proto/base/text.h"

static const char *state_of(const struct authority_log *log, const struct authority_log_entry *entry)
{
    return entry->is_void ? "void" : authority_log_is_active(log, entry) ? "valid" : "forked";
}

static json_t *entry_document(struct session *session, const struct authority_log_entry *entry)
{
    CLEANUP(change_text_deinit) struct change_text text = {0};
    const struct node_id signer = node_id_of(&entry->signer), key = node_id_of(&entry->entry.operator_.key);
    change_text_of_authority(session, &entry->entry, &text);
    if (entry->entry.change != AUTHORITY_CHECKPOINT &&
        change_signer_is_recovery(&session->trust.log, &signer))
        buffer_add_format(&text.detail, "%ssigned with the recovery key", text.detail.size ? "; " : "");
    return json_pack(
        "{s:o, s:o, s:o, s:s, s:o, s:s, s:s, s:o, s:o}", "number", document_number(entry->number), "id",
        document_hex(&entry->id, HASH_SIZE), "parent", document_hex(&entry->entry.previous, HASH_SIZE),
        "state", state_of(&session->trust.log, entry), "signer", document_hex(&signer, sizeof signer),
        "action", entry->entry.revoke.more ? "records of" : text.action, "subject", text.subject, "key",
        entry->entry.change == AUTHORITY_OPERATOR ? document_hex(&key, sizeof key) : json_null(), "detail",
        document_bytes(buffer_view(&text.detail)));
}

json_t *key_log_list(struct session *session, uint64_t number)
{
    const struct authority_log *log = &session->trust.log;
    json_t *rows = json_array();
    for (size_t i = authority_log_index_of(log, number); i < log->entry_count; i++)
        json_array_append_new(rows, entry_document(session, log->entries[i]));
    return rows;
}

void key_log_print(const json_t *rows, FILE *out)
{
    static const char *const HEADINGS[] = {"NUMBER", "ENTRY", "STATE", "CHANGE", "DETAIL"};
    CLEANUP(grid_deinit) struct grid grid = {0};
    grid_init(&grid, HEADINGS, COUNT_OF(HEADINGS));
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *key = json_string_value(json_object_get(row, "key"));
        AUTO_FREE char *change = print_new("%s %s%s", result_text(row, "action"), result_text(row, "subject"),
                                           key ? print_format(" (%.8s)", key).text : "");
        grid_add(&grid,
                 print_format("%lld", (long long)json_integer_value(json_object_get(row, "number"))).text);
        grid_add(&grid, print_format("%.*s", 2 * KEY_LOG_ID_SIZE, result_text(row, "id")).text);
        grid_add(&grid, result_text(row, "state"));
        grid_add(&grid, change);
        grid_add(&grid, result_text(row, "detail"));
    }
    grid_print(&grid, out);
}

uint64_t key_log_find_reviewed(const struct trust *trust, const struct authority_log_entry *entry,
                               bool is_recovery)
{
    for (; entry; entry = entry->previous)
        if (entry == entry->checkpoint && trust_has_signed(trust, entry) &&
            !(is_recovery && public_key_equal(&entry->signer, &entry->entry.checkpoint.keys.recovery)))
            return entry->number;
    return 0;
}

bool key_log_warn_of_missing(const struct trust *trust)
{
    const struct authority_log *log = &trust->log;
    for (size_t i = authority_log_index_of(log, key_log_find_reviewed(trust, log->checkpoint, false));
         i < log->entry_count; i++) {
        const struct authority_log_entry *parent = log->entries[i];
        if (!trust_count_missing(trust, parent))
            continue;
        print_notice(
            "warning: the agent lacks a change that you signed after entry %llu, and `key rotate` here "
            "would undo it; use a node that has it",
            (unsigned long long)parent->number);
        return true;
    }
    return false;
}

static void warn_of_forked(const struct trust *trust)
{
    for (size_t i = 0; i < trust->log.entry_count; i++) {
        const struct authority_log_entry *entry = trust->log.entries[i];
        if (!entry->is_void && !authority_log_is_active(&trust->log, entry) && trust_has_signed(trust, entry))
            print_notice(
                "warning: the forked entry %s is yours, and the valid one with its number may be a thief's",
                print_hex(&entry->id, KEY_LOG_ID_SIZE).text);
    }
}

int key_log(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    RETURN_IF_ERROR(session_open(line, &session));
    json_auto_t *rows = key_log_list(&session, 0);
    RESULT_SHOW(json_incref(rows), key_log_print(rows, stdout));
    key_log_warn_of_missing(&session.trust);
    warn_of_forked(&session.trust);
    if (root_keys_find_gap(&session.trust.log))
        print_notice(CHANGE_VOID_GAP_TEXT);
    for (size_t i = 0; i < session.trust.log.entry_count; i++) {
        if (!root_keys_is_unreviewed(&session.trust.log, session.trust.log.entries[i]))
            continue;
        print_notice(
            "void entries have no effect, but edits that were made meanwhile may keep a thief's changes: "
            "check `katydid history --diff`, repeat the entries that were yours, and then end the report in "
            "`status` with `katydid key rotate root` on this node");
        break;
    }
    return COMMAND_DONE;
}

int key_log_find_entry(const struct authority_log *log, const char *option, const char *text,
                       const struct authority_log_entry **ret)
{
    size_t count = 0;
    for (size_t i = 0; strlen(text) >= (size_t)2 * KEY_LOG_ID_SIZE && i < log->entry_count; i++) {
        if (!text_starts_with(print_hex(&log->entries[i]->id, HASH_SIZE).text, text))
            continue;
        *ret = log->entries[i];
        count++;
    }
    return count == 1 ? COMMAND_DONE
                      : print_status(COMMAND_NOT_FOUND,
                                     "--%s %.70s: %s entry has this id; copy it from the column ENTRY of "
                                     "`katydid key log`",
                                     option, text, count ? "more than one" : "no");
}
