#include "node/cli/client/exported_jobs.h"

#include <stdio.h>
#include <string.h>

#include "crdt/fair_share.h"
#include "crdt/hlc_stamp.h"
#include "crdt/root_keys.h"
#include "node/cli/client/attach_choices.h"
#include "node/cli/client/sign.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "proto/base/text.h"

#define UNPROVEN "unproven:" // before the id in `signed_by`, if the agent may have chosen an old version

// Stands in for the keys whose grant is void, and those of other fleets
static const struct gate_origin UNKNOWN = {.author = "an unknown key", .key = {{1}}, .is_denied = true};

// The mark is the stamp of the last export. Without an author, it counts the job's authors. Without a job, it
// is the stamp up to which the author's exports are discarded.
static struct hash key_of(const struct trust *trust, const struct definition *job,
                          const struct node_id *author)
{
    AUTO_FREE char *name = print_new("%s/%s %s", job ? job->namespace_name : "", job ? job->name : "",
                                     author ? print_hex(author, sizeof *author).text : "");
    return seen_key(SEEN_EXPORT, print_hex(&trust->log.fleet, HASH_SIZE).text, name);
}

enum edits_mark { EDITS_NUMBER = 2, EDITS_STAMP }; // 1 + their highest authority number; their last export

// Returns the key of a mark about the job's edits that were exported under `checkpoint`, which may be NULL.
static struct hash key_of_edits(const struct trust *trust, const struct definition *job,
                                const struct authority_log_entry *checkpoint, enum edits_mark mark)
{
    struct node_id term = {{0}};
    if (checkpoint)
        memcpy(&term, &checkpoint->id, sizeof term);
    term.b[0] = (uint8_t)mark;
    return key_of(trust, job, &term);
}

// Returns the stamp of the last export that may hold an edit which has since become tainted
// (gate_is_tainted()), or 0.
static uint64_t find_tainted_export(const struct trust *trust, const struct definition *job)
{
    const struct authority_log *log = &trust->log;
    uint64_t stamp = 0;
    for (size_t i = 0; log->checkpoint && i <= log->entry_count; i++) {
        const struct authority_log_entry *entry = i < log->entry_count ? log->entries[i] : NULL;
        if (entry && entry != entry->checkpoint)
            continue;
        const uint64_t mark = seen_get(trust->seen, key_of_edits(trust, job, entry, EDITS_NUMBER));
        if (mark && root_keys_find_undoing(log, mark - 1))
            stamp = MAX_OF(stamp, seen_get(trust->seen, key_of_edits(trust, job, entry, EDITS_STAMP)));
    }
    return stamp;
}

void exported_remember(const struct trust *trust, const struct definition *job, const struct node_id *author)
{
    const struct hash all = key_of(trust, job, NULL), one = key_of(trust, job, author);
    const uint64_t stamp = stamp_of_wall_ms(clock_wall_ms());
    seen_raise(trust->seen, all, seen_get(trust->seen, all) + !seen_get(trust->seen, one));
    seen_raise(trust->seen, one, stamp);
    seen_raise(trust->seen, key_of(trust, job, &UNKNOWN.key), stamp);
    if (gate_is_edit(job) && !gate_is_tainted(&trust->log, job)) { // that one has `signed_by`
        const struct authority_log_entry *term = trust->log.checkpoint;
        seen_raise_number(trust->seen, key_of_edits(trust, job, term, EDITS_NUMBER),
                          job->authority_number + 1);
        seen_raise(trust->seen, key_of_edits(trust, job, term, EDITS_STAMP), stamp);
    }
    attach_choices_note_export(trust->seen, job);
}

static struct print_text id_of(const struct node_id *author)
{
    return print_hex(author, 8);
}

void exported_print_author(const struct trust *trust, const struct gate_origin *origin, struct buffer *yaml)
{
    const bool is_unproven = origin->is_unproven || origin->is_outdated || origin->is_tainted;
    const char *doubt = origin->is_tainted  ? "may have copied a thief's changes"
                        : origin->is_denied ? "may no longer define it"
                        : share_key_is_restricted(&trust->log, &origin->key) ? "is restricted"
                        : is_unproven                                        ? "may have signed it long ago"
                                                                             : NULL;
    if (doubt)
        buffer_add_format(
            yaml, "    signed_by: \"%s%s\" # %s %s; delete this line once you have checked the job%s\n",
            is_unproven ? UNPROVEN : "", id_of(&origin->key).text, origin->author, doubt,
            origin->attached.size_bytes ? " and its attached files" : "");
}

bool exported_is_foreign(const struct signer *signer, const struct trust_definition *version)
{
    return gate_is_adopted(signer, &(struct gate_origin){.key = version->signer_id}) &&
           seen_get(signer->trust->seen, key_of(signer->trust, &version->definition, &version->signer_id));
}

// Returns the value of --accept that discards the exports of this key, and of no other.
static struct print_text waiver_word(const struct node_id *author)
{
    return print_format("exports:%.16s", node_id_equal(author, &UNKNOWN.key) ? "void" : id_of(author).text);
}

// Returns true if the user has discarded this key's exports up to `stamp`, or says so now.
static bool is_discarded(const struct signer *signer, const struct node_id *author, uint64_t stamp)
{
    const struct trust *trust = signer->trust;
    struct node_id subject = *author;
    if (author == &UNKNOWN.key && trust->log.checkpoint) // the next checkpoint may void further keys
        memcpy(&subject, &trust->log.checkpoint->id, sizeof subject);
    const struct authority_log_operator *holder = authority_log_find_operator(&trust->log, author);
    subject.b[0] ^= holder && holder->is_revoked; // a revocation asks again
    const struct hash waiver = key_of(trust, NULL, &subject);
    const char *typed;
    for (size_t i = 0; (typed = command_line_find_nth(signer->line, "accept", i)); i++) {
        if (strcmp(typed, waiver_word(author).text) != 0)
            continue;
        if (!command_line_has(signer->line, "dry-run"))
            seen_raise(trust->seen, waiver, stamp_of_wall_ms(clock_wall_ms()));
        return true;
    }
    return stamp < seen_get(trust->seen, waiver);
}

// Leaves out the anchors, which each `apply` may choose anew.
static struct hash hash_content(struct definition job)
{
    struct definition_trigger triggers[LIMIT_TRIGGER_COUNT_MAX];
    for (size_t i = 0; i < job.trigger_count; i++) {
        triggers[i] = job.triggers[i];
        triggers[i].anchor_ms = 0;
    }
    job.triggers = triggers;
    return definition_content(&job);
}

// Returns the origin for a file that names another key as the job's author, or an unproven version.
static struct gate_origin find_named(const struct trust *trust, const char *signed_by)
{
    const bool is_unproven = text_starts_with(signed_by, UNPROVEN);
    signed_by += is_unproven ? strlen(UNPROVEN) : 0;
    for (size_t i = 0; i < trust->log.operator_count; i++) {
        const struct authority_log_operator *author = &trust->log.operators[i];
        if (strcmp(id_of(&author->id).text, signed_by) == 0)
            return (struct gate_origin){.author = author->name,
                                        .key = author->id,
                                        .is_denied = author->is_revoked,
                                        .is_unproven = is_unproven,
                                        .is_restricted = !author->is_revoked && !is_unproven};
    }
    return UNKNOWN;
}

struct gate_origin exported_find_origin(const struct signer *signer, const struct definition *job,
                                        const char *signed_by)
{
    const struct trust *trust = signer->trust;
    uint64_t void_count = seen_get(trust->seen, key_of(trust, job, NULL));
    struct gate_origin found = *GATE_TYPED;
    for (size_t i = 0; void_count && i < trust->log.operator_count; i++) {
        const struct authority_log_operator *author = &trust->log.operators[i];
        const uint64_t stamp = seen_get(trust->seen, key_of(trust, job, &author->id));
        if (!stamp)
            continue;
        void_count--;
        struct gate_origin origin = gate_origin_of(trust, &author->id, &found.id, PERMISSION_GRANTED);
        origin.is_denied |= author->is_revoked;
        origin.is_restricted = !origin.is_denied && gate_is_adopted(signer, &origin) &&
                               share_key_is_restricted(&trust->log, &author->id);
        if (gate_has_doubt(&origin) ? !is_discarded(signer, &author->id, stamp)
                                    : !gate_has_doubt(&found) && gate_is_adopted(signer, &origin))
            found = origin;
    }
    const uint64_t void_stamp = void_count ? seen_get(trust->seen, key_of(trust, job, &UNKNOWN.key))
                                           : find_tainted_export(trust, job);
    if (void_stamp && !is_discarded(signer, &UNKNOWN.key, void_stamp))
        found = UNKNOWN;
    if (gate_has_doubt(&found))
        print_notice("this file may be an export; once you have deleted or checked all exports of jobs by "
                     "%s, pass `--accept %s` once",
                     found.author, waiver_word(&found.key).text);
    else if (signed_by && !(signer->operator_ && strcmp(id_of(&signer->operator_->id).text, signed_by) == 0))
        found = find_named(trust, signed_by);
    snprintf(found.subject, sizeof found.subject, "an exported version of %s/%s", job->namespace_name,
             job->name);
    if (gate_has_doubt(&found))
        found.id.hash = hash_content(*job);
    return found;
}
