#include "node/cli/jobfile/job_spread_syntax.h"

#include <stdlib.h>
#include <string.h>

#include "node/calendar/duration.h"
#include "node/calendar/text/job_text.h"
#include "node/calendar/text/phrase.h"
#include "node/cli/jobfile/job_change.h"

static const char SHARDS[] = "shards ";

// ---- reading ----

// Parses a number up to `max` that is followed by exactly `unit`.
static bool parse(const char *text, const char *unit, uint32_t max, uint32_t *ret_number)
{
    size_t size = strspn(text, "0123456789");
    if (!size || size > 9 || strcmp(text + size, unit) != 0 || strtoul(text, NULL, 10) > max)
        return false;
    *ret_number = (uint32_t)strtoul(text, NULL, 10);
    return true;
}

bool job_spread_read(struct job_reading *reading, const struct job_file_node *node)
{
    uint32_t count;
    if (!job_value_is(&reading->value, node, JOB_FILE_SCALAR, "one, all, a number of nodes, or shards N"))
        return false;
    reading->has_spread = true;
    reading->definition->spread =
        strcmp(node->text, "all") == 0 ? DEFINITION_SPREAD_ALL : DEFINITION_SPREAD_ONE;
    if (strcmp(node->text, "all") == 0 || strcmp(node->text, "one") == 0)
        return true;
    bool is_sharded = strncmp(node->text, SHARDS, strlen(SHARDS)) == 0;
    if (!parse(node->text + (is_sharded ? strlen(SHARDS) : 0), "", SPREAD_COUNT_MAX, &count) || !count)
        return job_reading_fail(reading, node,
                                "`%.40s`: expected one, all, a number of nodes N, or shards N; N is 1 to %d",
                                node->text, SPREAD_COUNT_MAX);
    if (count > 1)
        reading->definition->fanout =
            (struct spread){.kind = is_sharded ? SPREAD_SHARDS : SPREAD_NODES, .count = count};
    return true;
}

bool job_spread_read_batch(struct job_reading *reading, const struct job_file_node *node)
{
    struct spread *spread = &reading->definition->fanout;
    if (!job_value_is(&reading->value, node, JOB_FILE_SCALAR, "a batch like 2 or 25%"))
        return false;
    if (!parse(node->text, "%", 100, &spread->batch_percent))
        (void)parse(node->text, "", SPREAD_COUNT_MAX, &spread->batch_count);
    return spread->batch_count || spread->batch_percent ||
           job_reading_fail(reading, node, "`%.40s`: a batch must be 1 to %d nodes, or 1%% to 100%% of them",
                            node->text, SPREAD_COUNT_MAX);
}

bool job_spread_check_rolling(struct job_reading *reading, const struct job_file_node *node)
{
    struct definition *definition = reading->definition;
    if (reading->has_spread && definition->spread != DEFINITION_SPREAD_ALL)
        return job_reading_fail(reading, node, "a rollout covers all matching nodes; leave out `spread`");
    if (definition->fanout.wait_ms >= DEFINITION_WAIT_LIMIT_MS_MAX)
        return job_reading_fail(reading, job_file_find(node, "wait"),
                                "a rollout must finish within 23h; use a shorter wait between batches");
    definition->spread = DEFINITION_SPREAD_ONE;
    definition->fanout.kind = SPREAD_ROLLING;
    definition->fanout.batch_count += !job_file_find(node, "batch");
    if (definition_has_releases(definition)) { // its releases roll out, and not its runs
        definition->spread = DEFINITION_SPREAD_ALL;
        definition->stages = definition->fanout;
        definition->fanout = (struct spread){0};
    }
    return true;
}

// ---- printing ----

static struct print_text describe_batch(const struct spread *spread)
{
    return spread->batch_percent ? print_format("%u%%", (unsigned)spread->batch_percent)
                                 : print_format("%u", (unsigned)MAX_OF(spread->batch_count, 1U));
}

void job_spread_print(struct buffer *out, const void *record)
{
    const struct definition *definition = record;
    if (!definition_has_each(definition) &&
        (definition->fanout.kind || definition->spread != DEFINITION_SPREAD_ONE))
        buffer_add_text(out, job_text_spread(definition).text);
}

void job_spread_print_batch(struct buffer *out, const void *record)
{
    const struct spread *spread = &((const struct definition *)record)->fanout;
    if (spread->kind == SPREAD_ROLLING)
        buffer_add_text(out, describe_batch(spread).text);
}

static void explain_rolling(const char *title, const struct spread *spread, struct phrase *phrase)
{
    char wait[DURATION_TEXT_SIZE];
    duration_print(spread->wait_ms, wait);
    phrase_add(phrase, "%s: ", title);
    if (spread->canary_count)
        phrase_add(phrase, "%u first, then ", (unsigned)spread->canary_count);
    phrase_add(phrase, "%s at a time", describe_batch(spread).text);
    if (spread->wait_ms)
        phrase_add(phrase, ", %s apart", wait);
    if (spread->failed_percent)
        phrase_add(phrase, "; stops when %sover %u%% fail", spread->canary_count ? "a canary or " : "",
                   (unsigned)spread->failed_percent);
    else
        phrase_add(phrase, "; stops when one fails");
}

void job_spread_explain(const struct definition *definition, char ret_text[JOB_SPREAD_TEXT_SIZE])
{
    const struct spread *spread = &definition->fanout;
    struct phrase phrase;
    unsigned count = spread->count;
    phrase_init(&phrase, ret_text, JOB_SPREAD_TEXT_SIZE);
    if (definition->stages.kind)
        explain_rolling("on matching nodes; a new version", &definition->stages, &phrase);
    else if (spread->kind == SPREAD_ROLLING)
        explain_rolling("on matching nodes", spread, &phrase);
    else if (definition_has_each(definition))
        phrase_add(&phrase, "once for each of up to %u items, with KATYDID_ITEM; succeeds if all do",
                   (unsigned)definition_item_count_max(definition));
    else if (spread->kind)
        phrase_add(&phrase, "%s %u %s, with KATYDID_SHARD 0 to %u; succeeds if all do",
                   spread->kind == SPREAD_SHARDS ? "in" : "on", count,
                   spread->kind == SPREAD_SHARDS ? "shards" : "nodes", count - 1);
}
