// the `history` command: lists who has changed what, from the audit log and the authority log.
#include <stdlib.h>
#include <string.h>

#include "crdt/root_keys.h"
#include "node/cli/client/shown_versions.h"
#include "node/cli/commands.h"
#include "node/cli/commands/audit/change_text.h"
#include "node/cli/commands/audit/present_state.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/options/option.h"
#include "node/cli/output/local_time.h"
#include "node/cli/output/result.h"
#include "node/cli/output/table_grid.h"
#include "node/os/clock.h"
#include "proto/record/transient_job.h"

enum { LIMIT_DEFAULT = 50, ROW_SPAN_MS = 60 * 1000 };
enum { START_SPAN_MS = 2000 };      // between a definition and the request in its row
enum { START_DISTANCE_MAX = 4000 }; // entries that are searched for the definitions of a request's job
// With --brief, the details of all rows share this size in JSON, and so does each other long text. All must
// fit HTTP_UNSENT_SIZE_MAX.
enum { BRIEF_SIZE = 384 * 1024, BRIEF_TEXT_SIZE_MIN = 256 };

struct root_change {    // an entry of the authority log
    size_t index;       // in that log
    int64_t arrived_ms; // if it was stored before 1.1.1: the time that it claims, or 0
};

struct listing {
    struct change_list list;
    struct present_states present;
    const char *by; // or NULL
    uint32_t limit;
    int64_t since_ms;
    struct root_change *authority; // owned; oldest first
    size_t authority_count;        // of those, the ones that are yet to be listed
    struct hash row;               // hash_row() of the last row
    int64_t row_ms;                // and its time
    uint64_t row_task_count;       // in the chunks that it stands for
    bool has_more;
    size_t count; // of the rows
    json_t *rows;
    struct grid grid;
    bool prints_diffs, is_brief;
};

static void listing_deinit(struct listing *listing)
{
    change_list_deinit(&listing->list);
    present_states_deinit(&listing->present);
    free(listing->authority);
    json_decref(listing->rows);
    grid_deinit(&listing->grid);
}

static struct print_text time_of(int64_t at_ms)
{
    return local_time_exact(zone_file_local().zone, at_ms, clock_wall_ms());
}

static bool is_operator_name(const struct authority_log *log, const char *text)
{
    for (size_t i = 0; i < log->operator_count; i++)
        if (strcmp(log->operators[i].name, text) == 0)
            return true;
    return false;
}

static bool is_by(const struct trust *trust, const struct node_id *signer, const char *by)
{
    return strcmp(by, change_signer_name(trust, signer).text) == 0 ||
           (change_signer_has_prefix(signer, by) && !is_operator_name(&trust->log, by));
}

static bool is_wanted(struct listing *listing, const struct node_id *signer)
{
    if (listing->by && !is_by(&listing->list.session->trust, signer, listing->by))
        return false;
    listing->has_more = listing->count == listing->limit;
    return !listing->has_more;
}

// Returns true if the change has arrived after a revocation that voids it was signed. Only a node that had
// not heard of that can have acted on it. A stolen worker can also make that up.
static bool is_after_revocation(const struct listing *listing, const struct change *change)
{
    const struct authority_log *log = &listing->list.session->trust.log;
    const struct node_id *signer = &change->entry.envelope.signer;
    if (change->entry.envelope.kind == ENVELOPE_AUTHORITY || hash_is_zero(&change->id.hash) ||
        !permission_is_void(log, signer, &change->id.hash))
        return false;
    const struct authority_log_revocation *revocation = authority_log_find_revocation(log, signer);
    return revocation && stamp_wall_ms(revocation->stamp) <= change->arrived_ms;
}

// Returns a row's detail or diff, whose size its signer chooses.
static json_t *text_document(const struct listing *listing, struct bytes text)
{
    const size_t size_max = MAX_OF(BRIEF_SIZE / listing->limit, (uint32_t)BRIEF_TEXT_SIZE_MIN);
    json_t *document = document_bytes(text);
    for (size_t size = MIN_OF(text.size, size_max);
         listing->is_brief && json_dumpb(document, NULL, 0, JSON_ENCODE_ANY) > size_max; size /= 2) {
        AUTO_FREE char *cut =
            print_new("%.*s\n(cut; `katydid history --diff` shows all)", (int)size, (const char *)text.data);
        json_decref(document);
        document = document_text(cut);
    }
    return document;
}

// Returns the part of a row's detail that is shown beside its diff, which lacks it.
static struct bytes beyond_diff(const struct change_text *text)
{
    const size_t at = text->version && text->diff ? text->revived_at : 0;
    return bytes_of(text->detail.size ? text->detail.data + at : (const uint8_t *)"", text->detail.size - at);
}

static json_t *row_document(const struct listing *listing, const struct change *change,
                            const struct change_text *text, const char *name)
{
    const struct node_id *signer = &change->entry.envelope.signer;
    const struct hash *input = &change->entry.private_hash;
    return json_pack(
        "{s:o, s:s, s:o, s:s, s:s, s:o, s:o, s:b, s:b, s:o, s:o, s:o, s:o, s:b, s:b, s:o}", "at",
        document_time(stamp_wall_ms(change->entry.stamp)), "by", name, "key",
        document_hex(signer, sizeof *signer), "action", text->action, "subject", text->subject, "version",
        text->version ? document_number(text->version) : json_null(), "record",
        hash_is_zero(&change->id.hash) ? json_null() : document_hex(&change->id, HASH_SIZE), "verified",
        change->is_verified, "second_hand", !change->is_verified && change->entry.class == AUDIT_SECOND_HAND,
        "detail", text_document(listing, buffer_view(&text->detail)), "diff",
        text->diff && text->diff[0] ? text_document(listing, bytes_of_text(text->diff)) : json_null(),
        "arrived", document_time(change->arrived_ms), "input_hash",
        hash_is_zero(input) ? json_null() : document_hex(input, HASH_SIZE), "superseded", text->has_lost,
        "after_revocation", is_after_revocation(listing, change), "beyond_diff",
        text_document(listing, beyond_diff(text)));
}

static void print_row(struct listing *listing, const struct change *change, const struct change_text *text,
                      const char *name)
{
    const struct print_text version = print_format("%llu", (unsigned long long)text->version),
                            when = time_of(change->arrived_ms);
    const int64_t signed_ms = stamp_wall_ms(change->entry.stamp);
    AUTO_FREE char *dated = signed_ms && llabs(signed_ms - change->arrived_ms) > LIMIT_STAMP_AHEAD_MS
                                ? print_new("(dated %s) ", time_of(signed_ms).text)
                                : base_copy_text("");
    AUTO_FREE char *subject =
        text->version ? print_new("%s v%s", text->subject, version.text) : base_copy_text(text->subject);
    const char *doubt =
        change->entry.class == AUDIT_SECOND_HAND ? "(unverified, second-hand) " : "(unverified) ";
    const char *detail = text->detail.size ? (const char *)text->detail.data : "";
    AUTO_FREE char *words =
        print_new("%s%s%.*s", dated, change->is_verified ? "" : doubt, (int)text->detail.size, detail);
    // Not in the detail, where the signer's own text could imitate it.
    const struct print_text action = print_format("%s%s", text->action,
                                                  is_after_revocation(listing, change) ? " (after revocation)"
                                                  : text->has_lost                     ? " (superseded)"
                                                                                       : "");
    const char *const cells[] = {when.text, name, action.text, subject, words};
    for (size_t i = 0; !listing->prints_diffs && i < COUNT_OF(cells); i++)
        grid_add(&listing->grid, cells[i]);
    if (!listing->prints_diffs)
        return;
    const bool is_version = text->version && text->diff;
    const struct bytes rest = beyond_diff(text);
    AUTO_FREE char *head =
        print_new("%s%sversion %s, record %s%.*s", dated, change->is_verified ? "" : doubt, version.text,
                  print_hex(&change->id, 4).text, (int)rest.size, (const char *)rest.data);
    print_line("%s  %s  %s %s  %s", when.text, name, action.text, text->subject, is_version ? head : words);
    printf("%s\n", text->diff ? text->diff : "");
}

static void add_row(struct listing *listing, const struct change *change, const struct change_text *text)
{
    const struct node_id *signer = &change->entry.envelope.signer;
    const struct print_text name = change_signer_name(&listing->list.session->trust, signer),
                            shown = change_signer_has_namesake(&listing->list.session->trust.log, signer)
                                        ? print_format("%s (%s)", name.text, print_hex(signer, 4).text)
                                        : name;
    listing->count++;
    if (change->is_verified)
        shown_add(&listing->list.session->trust, change->entry.envelope.raw, SHOWN_HISTORY);
    RESULT_ADD(listing->rows, row_document(listing, change, text, name.text),
               print_row(listing, change, text, shown.text));
}

// Returns the time that the signer claims, or 0 if this kind of entry has none.
static int64_t claimed_ms(const struct authority_entry *entry)
{
    return entry->change == AUTHORITY_REVOKE ? stamp_wall_ms(entry->revoke.stamp)
                                             : MAX_OF(entry->operator_.granted_ms, entry->checkpoint.at_ms);
}

static int compare_arrivals(const void *a, const void *b)
{
    const struct root_change *one = a, *other = b;
    if (one->arrived_ms != other->arrived_ms)
        return one->arrived_ms < other->arrived_ms ? -1 : 1;
    return (one->index > other->index) - (one->index < other->index);
}

// Asks the agent when each entry of the authority log arrived, and sorts the entries by that time.
static int load_authority(struct listing *listing)
{
    struct client *client = &listing->list.session->client;
    const struct authority_log *log = &listing->list.session->trust.log;
    CLEANUP(buffer_deinit) struct buffer times = {0}, ids = {0};
    for (size_t i = 0; i < log->entry_count; buffer_clear(&ids)) {
        while (i < log->entry_count && ids.size + HASH_SIZE <= LIMIT_RECORD_SIZE_MAX / 2)
            buffer_add(&ids, &log->entries[i++]->id, HASH_SIZE);
        const struct bytes asked = buffer_view(&ids);
        client_send(client,
                    &(struct control_request){
                        .kind = CONTROL_AUDIT, .arrivals = true, .records = &asked, .record_count = 1});
        for (struct control_reply reply; client_next(client, CONTROL_REPLY_LOG, &reply);)
            buffer_add(&times, reply.is.log.data.data, reply.is.log.data.size);
        RETURN_IF_ERROR(client_end(client));
    }
    struct reader reader = reader_of(buffer_view(&times));
    listing->authority = base_alloc(log->entry_count, sizeof *listing->authority);
    listing->authority_count = log->entry_count;
    for (size_t i = 0; i < log->entry_count; i++) {
        const uint64_t at_ms = reader_u64(&reader);
        const bool is_known = at_ms && at_ms <= LIMIT_WALL_MS_MAX;
        listing->authority[i] =
            (struct root_change){i, is_known ? (int64_t)at_ms : claimed_ms(&log->entries[i]->entry)};
    }
    qsort(listing->authority, log->entry_count, sizeof *listing->authority, compare_arrivals);
    return COMMAND_DONE;
}

// Returns true if the entry is a part of the list of a revocation or grant, and a later row stands for it.
// One that ends its branch can still have decided a fork.
static bool is_continued(const struct authority_log *log, const struct authority_log_entry *item)
{
    for (size_t i = 0; item->entry.revoke.more && i < log->entry_count; i++) {
        const struct authority_log_entry *next = log->entries[i];
        const bool is_grant = next->entry.change == AUTHORITY_OPERATOR; // one that narrows the key
        if (next->previous == item &&
            public_key_equal(is_grant ? &next->entry.operator_.key : &next->entry.revoke.key,
                             &item->entry.revoke.key))
            return true;
    }
    return false;
}

// Lists the entries of the authority log that are newer than `next`, which may be NULL.
static void list_authority(struct listing *listing, const struct change *next)
{
    struct session *session = listing->list.session;
    for (; listing->authority_count && !listing->has_more; listing->authority_count--) {
        CLEANUP(change_text_deinit) struct change_text text = {0};
        const struct root_change *last = &listing->authority[listing->authority_count - 1];
        const struct authority_log_entry *item = session->trust.log.entries[last->index];
        struct change change = {.id = item->id,
                                .arrived_ms = last->arrived_ms,
                                .is_verified = true,
                                .entry.stamp = stamp_of_wall_ms(claimed_ms(&item->entry))};
        if (change.arrived_ms < listing->since_ms || (next && change.arrived_ms < next->arrived_ms))
            return;
        if (is_continued(&session->trust.log, item) ||
            envelope_parse(buffer_view(&item->envelope), &change.entry.envelope) ||
            !is_wanted(listing, &change.entry.envelope.signer))
            continue;
        if (!authority_log_is_active(&session->trust.log, item))
            buffer_add_text(&text.detail, item->is_void ? "(void)" : "(forked)");
        change_text_of_authority(session, &item->entry, &text);
        add_row(listing, &change, &text);
    }
}

static struct hash hash_row(const struct change *change, const struct change_text *text)
{
    struct hasher hasher;
    hasher_start(&hasher, "katydid-history-row-1");
    hasher_add(&hasher, &change->entry.envelope.signer, NODE_ID_SIZE);
    hasher_add_u64(&hasher, text->submission);
    hasher_add_u64(&hasher, text->version);
    hasher_add_u64(&hasher, change->is_verified);
    hasher_add_text(&hasher, text->action);
    hasher_add_text(&hasher, text->subject);
    hasher_add(&hasher, text->detail.data, text->detail.size);
    return hasher_finish(&hasher);
}

static bool is_of_same_job(const struct change *one, const struct change *other)
{
    return strcmp(one->entry.name, other->entry.name) == 0 &&
           strcmp(one->entry.subject, other->entry.subject) == 0;
}

// Returns true if the request's signer has made `older`, a definition, just before, and has not backdated it.
static bool is_defined_for(const struct change *start, const struct change *older)
{
    return older->entry.envelope.kind == ENVELOPE_DEFINITION &&
           node_id_equal(&older->entry.envelope.signer, &start->entry.envelope.signer) &&
           older->arrived_ms >= start->arrived_ms - START_SPAN_MS &&
           stamp_wall_ms(older->entry.stamp) >= older->arrived_ms - LIMIT_STAMP_AHEAD_MS;
}

// Sets `*ret_definition` if the change at `index` only starts what its signer has just defined. That may be a
// decoy if the job has another entry, so the search goes on as far as a later stamp can have arrived.
static int find_started(struct listing *listing, size_t index, struct change **ret_definition)
{
    const struct change *start = listing->list.items[index], *older;
    size_t found = 0;
    if (!change_text_is_plain_start(start))
        return COMMAND_DONE;
    for (size_t i = index + 1; i <= index + START_DISTANCE_MAX; i++) {
        RETURN_IF_ERROR(change_list_get(&listing->list, i, &older));
        if (!older ||
            older->arrived_ms < start->arrived_ms - START_SPAN_MS - (found ? 2 * LIMIT_STAMP_AHEAD_MS : 0)) {
            *ret_definition = found ? listing->list.items[found] : NULL;
            break;
        }
        if (!is_of_same_job(start, older))
            continue;
        if (found || !is_defined_for(start, older) || older->arrived_ms < listing->since_ms)
            break;
        found = i;
    }
    return COMMAND_DONE;
}

// Says so if the change at `index` is a request or event that claims to be older than an edit which arrived
// first. One that is backdated further is marked as `dated`.
static int note_replaced(struct listing *listing, size_t index, struct change_text *text)
{
    const struct change *request = listing->list.items[index], *older;
    const bool is_event = request->entry.envelope.kind == ENVELOPE_EVENT;
    if (!is_event &&
        (request->entry.envelope.kind != ENVELOPE_RUN_REQUEST || transient_is_job(request->entry.name)))
        return COMMAND_DONE;
    for (size_t i = index + 1; i <= index + START_DISTANCE_MAX; i++) {
        RETURN_IF_ERROR(change_list_get(&listing->list, i, &older));
        if (!older || older->arrived_ms < request->arrived_ms - 2 * LIMIT_STAMP_AHEAD_MS)
            break;
        const bool is_edit =
            older->entry.role == AUDIT_VERSION && older->entry.envelope.kind == ENVELOPE_DEFINITION;
        if (!is_edit || older->entry.stamp <= request->entry.stamp ||
            !(is_event || is_of_same_job(request, older)))
            continue;
        buffer_add_format(
            &text->detail,
            "%s(dated before record %s of %s, so it may start that or the version that it replaced)",
            text->detail.size ? " " : "", print_hex(&older->id, 4).text,
            name_short_job(older->entry.subject));
        break;
    }
    return COMMAND_DONE;
}

static int list_changes(struct listing *listing)
{
    for (size_t i = 0; !listing->has_more; i++) {
        CLEANUP(change_text_deinit) struct change_text text = {.lists_tasks = listing->prints_diffs};
        const struct change *change;
        RETURN_IF_ERROR(change_list_get(&listing->list, i, &change));
        list_authority(listing, change);
        if (!change || change->arrived_ms < listing->since_ms)
            break;
        RETURN_IF_ERROR(
            present_states_judge(&listing->present, &listing->list.session->client, change, &text.has_lost));
        if (!is_wanted(listing, &change->entry.envelope.signer))
            continue;
        struct change *definition = NULL;
        RETURN_IF_ERROR(find_started(listing, i, &definition));
        if (definition) {
            definition->start = change;
            continue;
        }
        RETURN_IF_ERROR(change_text_of(&listing->list, change, &text));
        RETURN_IF_ERROR(note_replaced(listing, i, &text));
        listing->row_task_count += text.task_count;
        // The records of one command share a row, unless they differ.
        const struct hash row = hash_row(change, &text);
        if (!text.submission || !hash_equal(&row, &listing->row) ||
            listing->row_task_count > text.task_total || listing->row_ms - change->arrived_ms > ROW_SPAN_MS) {
            add_row(listing, change, &text);
            listing->row = row;
            listing->row_task_count = text.task_count;
            listing->row_ms = change->arrived_ms;
        }
    }
    return COMMAND_DONE;
}

static json_t *report_gaps(const struct listing *listing)
{
    static const char *const CLASSES[CHANGE_LIST_OPAQUE + 1] = {
        "changes",
        "commands",
        "runs and batches",
        "secrets and commands with input",
        "secrets and commands with input that other peers report",
        "events",
        "records",
        "unreadable records"};
    json_t *gaps = json_array();
    for (struct reader list = reader_of(buffer_view(&listing->list.gaps)); reader_has_more(&list);) {
        struct audit_gap gap;
        reader_copy(&list, &gap, sizeof gap);
        const int64_t until_ms = stamp_wall_ms(audit_key_stamp(&gap.last));
        const bool is_loss = node_id_is_zero(&gap.signer);
        const struct print_text signer = change_signer_name(&listing->list.session->trust, &gap.signer);
        const char *name = is_loss ? NULL : signer.text,
                   *what = is_loss ? "anything" : CLASSES[gap.class % COUNT_OF(CLASSES)];
        if (until_ms < listing->since_ms || (is_loss && until_ms < clock_wall_ms() - AUDIT_KEEP_MS))
            continue;
        json_array_append_new(
            gaps, json_pack("{s:s?, s:s, s:o}", "by", name, "what", what, "until", document_time(until_ms)));
        if (is_loss)
            print_notice(
                "this node lost data, became a worker or was restored; changes up to %s may be missing, "
                "unless another peer had them",
                time_of(until_ms).text);
        else if (gap.class != CHANGE_LIST_OPAQUE) // the list has named those
            print_notice(
                "this node had no space to keep %s's %s up to %s; a peer with a larger disk may have them",
                name, what, time_of(until_ms).text);
    }
    return gaps;
}

// Reports that void entries of the authority log may be missing. They were signed before the last checkpoint.
static void report_void_gap(const struct listing *listing, json_t *gaps)
{
    const struct trust *trust = &listing->list.session->trust;
    const struct authority_log_entry *entry = root_keys_find_gap(&trust->log);
    if (!entry || claimed_ms(&trust->log.checkpoint->entry) < listing->since_ms)
        return;
    const struct node_id signer = node_id_of(&entry->signer);
    json_array_append_new(gaps, json_pack("{s:s, s:s, s:o}", "by", change_signer_name(trust, &signer).text,
                                          "what", "void entries", "until",
                                          document_time(claimed_ms(&trust->log.checkpoint->entry))));
    print_notice(CHANGE_VOID_GAP_TEXT);
}

// Returns true if a rotation of the root key has made a grant void.
static bool has_void_grant(const struct authority_log *log)
{
    for (size_t i = 0; i < log->entry_count; i++)
        if (log->entries[i]->is_void && log->entries[i]->entry.change == AUTHORITY_OPERATOR)
            return true;
    return false;
}

// Names the nodes that are too old to keep every command for the history, and adds them to `names`.
static int report_old_nodes(const struct listing *listing, json_t *names)
{
    enum { NAMED_COUNT_MAX = 10 };
    CLEANUP(buffer_deinit) struct buffer text = {0};
    struct session *session = listing->list.session;
    bool has_workers = false;
    client_send(&session->client, &(struct control_request){.kind = CONTROL_MEMBERS});
    for (struct control_reply reply; client_next(&session->client, CONTROL_REPLY_MEMBER, &reply);) {
        const struct control_member *node = &reply.is.member;
        has_workers |= node->is_worker;
        if (node->state == CONTROL_LEFT || node->has_unknown_features ||
            !features_predate_1_2(&node->features))
            continue;
        if (json_array_size(names) <= NAMED_COUNT_MAX)
            buffer_add_format(&text, "%s%s", text.size ? ", " : "",
                              json_array_size(names) < NAMED_COUNT_MAX ? node->name : "and more");
        json_array_append_new(names, document_text(node->name));
    }
    if (text.size)
        print_notice("a key can hide what it runs on a node older than 1.2; upgrade %.*s", (int)text.size,
                     (const char *)text.data);
    if (has_workers && has_void_grant(&session->trust.log))
        print_notice("what a key with a void grant ran on an offline worker is only in that worker's log");
    return client_end(&session->client);
}

int commands_history(const struct command_line *line)
{
    static const char *const HEADINGS[] = {"WHEN", "WHO", "ACTION", "~OF", "DETAIL"};
    const struct typed_time_context context = {zone_file_local().zone, clock_wall_ms(), TYPED_TIME_PAST};
    char job[NAME_JOB_SIZE] = "";
    CLEANUP(session_close) struct session session = {0};
    CLEANUP(listing_deinit)
    struct listing listing = {.list = {&session, .subject = job, .is_by_arrival = true},
                              .by = command_line_find(line, "by"),
                              .limit = command_line_has(line, "since") ? UINT32_MAX : LIMIT_DEFAULT,
                              .rows = json_array(),
                              .prints_diffs = command_line_has(line, "diff"),
                              .is_brief = command_line_has(line, "brief")};
    listing.list.prints_all_opaque = listing.prints_diffs && !listing.is_brief;
    grid_init(&listing.grid, HEADINGS, COUNT_OF(HEADINGS));
    if (line->argument_count)
        RETURN_IF_ERROR(job_view_name(line->arguments[0], job));
    RETURN_IF_ERROR(option_count(line, "limit", INT32_MAX, &listing.limit));
    RETURN_IF_ERROR(option_time(line, "since", &context, &listing.since_ms));
    RETURN_IF_ERROR(session_open(line, &session));
    RETURN_IF_ERROR(change_list_refresh(&listing.list));
    json_auto_t *doubt = document_text_or_null(session.client.end.text);
    RETURN_IF_ERROR(load_authority(&listing));
    listing.authority_count = job[0] ? 0 : listing.authority_count;
    RETURN_IF_ERROR(list_changes(&listing));
    if (listing.by && !listing.count && !is_operator_name(&session.trust.log, listing.by))
        print_notice(
            "no valid grant has the name %s; for a void grant, pass the key id from `katydid key log`",
            listing.by);
    json_auto_t *gaps = report_gaps(&listing);
    if (!job[0])
        report_void_gap(&listing, gaps);
    if (job[0] && !listing.list.count)
        return print_status(COMMAND_NOT_FOUND,
                            "the history has no job %s; `katydid history` lists all changes",
                            name_short_job(job));
    json_auto_t *old_nodes = json_array();
    RETURN_IF_ERROR(report_old_nodes(&listing, old_nodes));
    RESULT_SHOW(json_pack("{s:O, s:b, s:O, s:O, s:O}", "changes", listing.rows, "more", listing.has_more,
                          "gaps", gaps, "old_nodes", old_nodes, "doubt", doubt),
                grid_print_or(&listing.grid, listing.count ? NULL : "no changes match"));
    if (listing.has_more)
        RESULT_HINT(print_notice("there are older changes; see them with --since or --limit"));
    return COMMAND_DONE;
}
