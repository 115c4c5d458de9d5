// ledger_writer.h - gathers what became of due times, to be written: claims, results, verdicts and cursors.
//
// Items are gathered during one step and signed as one record per kind at its end (run/ledger_flush.h), so a
// signature and a row on disk cost per step and not per item. A claim is noted in the job's knowledge as
// it is written; results and verdicts are noted when they come and may be written a little later
// (run/coalesce.h).
#ifndef NODE_CORE_REPLICATION_LEDGER_WRITER_H
#define NODE_CORE_REPLICATION_LEDGER_WRITER_H

#include <stddef.h>

struct job;
struct ledger;
struct node_id;

struct ledger_writer {
    struct ledger_claim *claims; // owned
    size_t claim_count, claim_capacity;
    struct ledger_result *results; // owned; reasons and the times of ranges are owned copies
    size_t result_count, result_capacity;
    struct ledger_verdict *verdicts; // owned; reasons are owned copies
    size_t verdict_count, verdict_capacity;
    struct ledger_cursor *cursors; // owned
    size_t cursor_count, cursor_capacity;
};

void ledger_writer_deinit(struct ledger_writer *writer);
void ledger_writer_clear(struct ledger_writer *writer); // all was signed

void ledger_writer_claim(struct ledger *ledger, struct job *job, const struct ledger_claim *claim);
// To note is to let this node know, be it of its own word or another's; to write is to let everybody know.
// What a result or verdict points to is copied when it is written.
void ledger_writer_note_result(struct job *job, const struct ledger_result *result,
                               const struct node_id *signer);
void ledger_writer_write_result(struct ledger *ledger, const struct ledger_result *result);
void ledger_writer_note_verdict(struct job *job, const struct ledger_verdict *verdict);
void ledger_writer_write_verdict(struct ledger *ledger, const struct ledger_verdict *verdict);
void ledger_writer_cursor(struct ledger *ledger, const struct ledger_cursor *cursor);

void ledger_writer_reset_job(struct job *job); // for a new incarnation: forgets the duration estimate

#endif
