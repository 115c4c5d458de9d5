#include "node/cli/client/backup_inventory.h"

#include "node/os/clock.h"

bool inventory_admits(struct inventory *inventory, struct bytes record, int outcome)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    struct envelope envelope;
    struct table_record_fields fields;
    if ((outcome != TABLE_OUT_OF_SCOPE && outcome != TABLE_MALFORMED) || envelope_parse(record, &envelope))
        return outcome == 0 || outcome == TABLE_SUPERSEDED;
    if (table_record_read(&envelope, &arena, &fields))
        print_notice("leaving out a record of key %s that this version cannot read",
                     print_hex(&envelope.signer, 4).text);
    else
        print_notice("leaving out a record of %s/%s: %s", fields.namespace_name, fields.name,
                     table_outcome_text(outcome));
    inventory->left_out++;
    return true;
}

void inventory_count(struct inventory *inventory, const struct authority_log *log, const struct table *table)
{
    for (struct table_job *job = NULL; (job = table_next_job(table, job));) {
        inventory->jobs += job->active != NULL;
        const size_t decoded_count = table->decoded->count;
        inventory->attaching += job->active && table_definition(table, job)->files.attached.size_bytes;
        table_job_cache_rewind(table->decoded, decoded_count);
        inventory->paused += job->active && table_job_is_paused(job, clock_wall_ms());
    }
    for (const struct table_job *secret = NULL; (secret = table_next_secret(table, secret));)
        inventory->secrets += secret->active != NULL;
    for (size_t i = 0; i < log->operator_count; i++)
        inventory->operators += !log->operators[i].is_revoked;
}

struct print_text inventory_print(const struct inventory *inventory)
{
    const struct print_text paused = print_format(" (%zu paused)", inventory->paused);
    const struct print_text secrets = print_format(", %s", print_count(inventory->secrets, "secret").text);
    return print_format("%s%s%s, %s, %s, %s history", print_count(inventory->jobs, "job").text,
                        inventory->paused ? paused.text : "", inventory->secrets ? secrets.text : "",
                        print_count(inventory->operators, "operator").text,
                        print_count(inventory->nodes, "node").text, inventory->history ? "their" : "no");
}

json_t *inventory_document(const struct inventory *inventory)
{
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "jobs", document_number(inventory->jobs), "paused",
        document_number(inventory->paused), "secrets", document_number(inventory->secrets), "operators",
        document_number(inventory->operators), "nodes", document_number(inventory->nodes), "history_records",
        document_number(inventory->history), "jobs_without_their_files",
        document_number(inventory->attaching), "records_left_out", document_number(inventory->left_out));
}
