#include "node/cli/jobfile/job_reading_state.h"

#include <string.h>

#include "node/calendar/instant.h"
#include "node/calendar/time_zone_tzif.h"
#include "node/calendar/trigger_error.h"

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
