#include "node/cli/jobfile/job_reading_state.h"

#include <string.h>

#include "node/calendar/instant.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"
#include "node/cli/output/arena_text.h"

bool job_reading_fail(struct job_reading *reading, const struct job_file_node *node, const char *format, ...)
{
    char text[JOB_FILE_TEXT_SIZE];
    FORMAT_TEXT(text, format);
    return job_file_fail(reading->value.error, node->place, "%s", text);
}

static void note_dst_change(struct job_reading *reading, struct job_file_position place,
                            const struct instant *instant)
{
    const struct typed_time time = {instant->ms, instant->kind, instant->local_s};
    if (instant->kind == ZONE_UNIQUE || reading->job->dst_note[0])
        return;
    typed_time_note(&time, reading->zone.zone, reading->job->dst_note);
    reading->job->dst_place = place;
}

bool job_reading_instant(struct job_reading *reading, const struct job_file_node *node, int64_t *ret_ms)
{
    const char *text;
    struct instant instant;
    struct trigger_error error;
    if (!job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    if (!instant_parse(text, reading->zone.zone, &instant, &error))
        return job_value_fail(&reading->value, node, &error);
    const char *clock = strpbrk(text, "Tt ");
    bool has_offset = clock && strpbrk(clock, "Zz+-");
    if (strcmp(reading->definition->zone, "local") == 0 && !has_offset)
        return job_reading_fail(
            reading, node, "`%.40s`: with `zone: local`, a time needs a UTC offset, like %.40sZ", text, text);
    note_dst_change(reading, node->place, &instant);
    *ret_ms = instant.ms;
    return true;
}

const char *job_reading_full_name(struct job_reading *reading, const char *name)
{
    struct job_schema_job *job = reading->job;
    const char *namespace_name = reading->context->namespace_name;
    if (strchr(name, '/'))
        return name;
    name = arena_text_format(reading->value.arena, "%s/%s", namespace_name ? namespace_name : "main", name);
    job->short_names =
        job_file_extend(reading->value.arena, job->short_names, &job->short_name_count, &name, sizeof name);
    return name;
}

bool job_reading_flag(struct job_reading *reading, const struct job_file_node *node, bool *ret_flag)
{
    const char *text = node->text ? node->text : "";
    *ret_flag = name_is_listed(text, "yes,true");
    return *ret_flag || name_is_listed(text, "no,false") ||
           job_reading_fail(reading, node, "expected yes or no");
}
