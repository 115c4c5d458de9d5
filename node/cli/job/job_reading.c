#include "node/cli/job/job_reading.h"

#include <string.h>

#include "node/core/calendar/instant.h"
#include "node/core/calendar/trigger_error.h"
#include "node/core/calendar/zone.h"

bool job_reading_refuse(struct job_reading *reading, const struct job_file_node *node, const char *format,
                        ...)
{
    char text[JOB_FILE_TEXT_ROOM];
    FORMAT_TEXT(text, format);
    return job_file_refuse(reading->value.error, node->place, "%s", text);
}

static void note_jump(struct job_reading *reading, struct job_file_place place, const struct instant *instant)
{
    const struct typed_time time = {instant->ms, instant->kind, instant->local_s};
    if (instant->kind == ZONE_UNIQUE || reading->job->jump_note[0])
        return;
    typed_time_note(&time, reading->zone.zone, reading->job->jump_note);
    reading->job->jump_place = place;
}

bool job_reading_instant(struct job_reading *reading, const struct job_file_node *node, int64_t *ret_ms)
{
    const char *text;
    struct instant instant;
    struct trigger_error error;
    if (!job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    if (!instant_parse(text, reading->zone.zone, &instant, &error))
        return job_value_refuse(&reading->value, node, &error);
    const char *clock = strpbrk(text, "Tt ");
    bool has_offset = clock && strpbrk(clock, "Zz+-");
    if (strcmp(reading->definition->zone, "local") == 0 && !has_offset)
        return job_reading_refuse(reading, node,
                                  "`%.40s`: with zone local a time needs an offset, like %.40sZ", text, text);
    note_jump(reading, node->place, &instant);
    *ret_ms = instant.ms;
    return true;
}
