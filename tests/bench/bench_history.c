// bench_history.c - lengthens the history of a stopped fleet, far faster than running its jobs would.
//
//   bench_history COPIES SHIFT_MS NET_DIRECTORY...
//
// Signs the first node's claims and results again, COPIES times, each time SHIFT_MS earlier,
// and stores them on all nodes. The runs must be scheduled ones. Output is not copied.
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/io/store/row_writer.h"
#include "node/ledger/occurrence_id.h"
#include "node/ledger/row_accessors.h"
#include "node/runner/disk/agent_keys.h"

static struct node {
    struct node_id id;
    struct envelope_signer signer;
    struct database database;
} * nodes;
static size_t node_count;

static void check(int outcome, const char *what)
{
    if (!outcome)
        return;
    fprintf(stderr, "bench_history: cannot %s: error %d\n", what, outcome);
    exit(1);
}

static void open_node(struct node *node, const char *directory)
{
    char path[PATH_MAX];
    struct agent_keys keys;
    check(agent_keys_load(open(directory, O_RDONLY | O_CLOEXEC), &keys), "load the keys");
    node->signer = agent_keys_signer(&keys);
    node->id = node_id_of(&node->signer.key);
    snprintf(path, sizeof path, "%s/katydid.db", directory);
    check(database_open(&node->database, path, &(struct store_options){0}), "open the database");
    check(database_execute(&node->database, "PRAGMA cache_size = -200000; BEGIN"), "begin");
}

static void shift_claim(struct ledger_claim *claim, int64_t shift_ms)
{
    claim->occurrence.due_ms -= shift_ms;
    claim->at_ms -= shift_ms;
    const struct occurrence_id id = occurrence_id_of(&claim->occurrence);
    claim->run = run_id_of(&id, &claim->executor, claim->executor_generation, claim->attempt);
}

static void shift_result(struct ledger_result *result, const struct node_id *executor, int64_t shift_ms)
{
    result->occurrence.due_ms -= shift_ms;
    result->started_ms -= result->started_ms ? shift_ms : 0;
    result->ended_ms -= shift_ms;
    const struct occurrence_id id = occurrence_id_of(&result->occurrence);
    result->run = run_id_of(&id, executor, result->generation, result->attempt);
}

// Returns the number of the claim's due times that have run. A pause has skipped those after them.
static uint32_t count_results(const struct ledger_claim *claim)
{
    int64_t count = 0;
    check(
        database_number(&nodes->database,
                        "SELECT SUM(count) FROM item WHERE job = ?1 AND last BETWEEN ?2 AND ?3 AND kind = 66",
                        SQL_VALUES(SQL_TEXT(claim->occurrence.job), SQL_NUMBER(claim->occurrence.due_ms),
                                   SQL_NUMBER(ledger_claim_due_ms(claim, claim->count - 1))),
                        &count),
        "read");
    return MIN_OF((uint32_t)count, claim->count);
}

static void copy_record(struct bytes original, int64_t shift_ms)
{
    CLEANUP(arena_deinit) struct arena arena = {0};
    CLEANUP(buffer_deinit) struct buffer body = {0}, copy = {0};
    struct envelope envelope;
    struct row_list list = {0};
    check(envelope_parse(original, &envelope) || row_list_decode(&envelope, &arena, &list),
          "decode a record");
    if (list.kind == EVENT_ROW_CLAIM) {
        size_t kept = 0;
        for (size_t i = 0; i < list.count; i++) {
            struct ledger_claim claim = list.claims[i];
            claim.count = count_results(&claim);
            claim.step_ms = claim.count > 1 ? claim.step_ms : 0;
            shift_claim(&claim, shift_ms);
            if (claim.count)
                list.claims[kept++] = claim;
        }
        if (!kept)
            return;
        ledger_claims_encode(list.claims, kept, &body);
    } else {
        for (size_t i = 0; i < list.count; i++)
            shift_result(&list.results[i], &envelope.signer, shift_ms);
        ledger_results_encode(list.results, list.count, &body);
    }
    const struct node *author = FIND_BY(nodes, node_count, id, &envelope.signer);
    check(!author, "find a signer");
    const struct record_id id = envelope_sign(&author->signer, envelope.kind, buffer_view(&body), &copy);
    const struct effect_write write = {
        .kind = EFFECT_WRITE_LEDGER, .record = id.hash, .envelope = buffer_view(&copy)};
    for (size_t i = 0; i < node_count; i++)
        check(writer_perform(&nodes[i].database, &write), "store a record");
}

int main(int argc, char **argv)
{
    static const char originals[] = "SELECT envelope FROM ledger WHERE row <= ?1 AND kind IN (64, 66)";
    int64_t last_row = 0;
    int outcome = 0;
    check(argc < 4 || sodium_init() < 0, "start; usage: bench_history COPIES SHIFT_MS NET_DIRECTORY...");
    node_count = (size_t)argc - 3;
    nodes = base_alloc(node_count, sizeof *nodes);
    for (size_t i = 0; i < node_count; i++)
        open_node(&nodes[i], argv[3 + i]);
    check(database_number(&nodes->database, "SELECT MAX(row) FROM ledger", NULL, &last_row), "read");
    for (int64_t copy = strtoll(argv[1], NULL, 10); copy > 0 && !outcome; copy--) {
        sqlite3_stmt *rows = database_prepare(&nodes->database, originals, SQL_VALUES(SQL_NUMBER(last_row)));
        while (database_next(&nodes->database, rows, &outcome))
            copy_record(database_column_bytes(rows, 0), copy * strtoll(argv[2], NULL, 10));
    }
    for (size_t i = 0; i < node_count; i++) {
        check(database_end(&nodes[i].database, outcome), "commit");
        check(database_checkpoint(&nodes[i].database, true), "write a checkpoint");
        database_deinit(&nodes[i].database);
    }
    return 0;
}
