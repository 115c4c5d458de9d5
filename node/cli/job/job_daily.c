#include "node/cli/job/job_daily.h"

#include <string.h>

#include "node/cli/job/job_trigger.h"
#include "node/core/calendar/text/wall_time.h"

enum { TEXT_SIZE_MAX = 80 };

static bool add_cron(struct job_reading *reading, const struct job_file_node *node, int64_t second,
                     const char *days)
{
    struct job_file_node cron = *node;
    const struct print_text seconds = print_format("%d ", (int)(second % 60));
    const struct print_text text = print_format("%s%d %d * * %s", second % 60 ? seconds.text : "",
                                                (int)(second / 60 % 60), (int)(second / 3600), days);
    cron.text = arena_text(reading->value.arena, bytes_of_text(text.text));
    return job_trigger_cron(reading, &cron);
}

bool job_daily_read(struct job_reading *reading, const struct job_file_node *node)
{
    const char *text;
    int64_t second;
    if (!job_value_text(&reading->value, node, TEXT_SIZE_MAX, &text))
        return false;
    if (!typed_time_parse_clock(text, &second))
        return job_reading_refuse(reading, node, "`%s`: a time of day like 02:30 or 18:00 belongs here",
                                  text);
    return add_cron(reading, node, second, "*");
}

bool job_daily_read_weekly(struct job_reading *reading, const struct job_file_node *node)
{
    char days[TEXT_SIZE_MAX + 1];
    const char *text;
    int64_t second;
    if (!job_value_text(&reading->value, node, TEXT_SIZE_MAX, &text))
        return false;
    const char *clock = text + strcspn(text, " ");
    if (!wall_time_read_weekdays(text, days) || !typed_time_parse_clock(clock + strspn(clock, " "), &second))
        return job_reading_refuse(
            reading, node, "`%s`: days and a time like \"sun 02:30\" or \"mon-fri 07:00\" belong here", text);
    return add_cron(reading, node, second, days);
}
