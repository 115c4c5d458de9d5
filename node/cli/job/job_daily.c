#include "node/cli/job/job_daily.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "node/cli/job/job_trigger.h"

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

// "Monday-fri,sun" as "mon-fri,sun", up to a blank or the end. False: they are no days.
static bool read_days(const char *text, char out[TEXT_SIZE_MAX + 1])
{
    for (char joint = ',';;) {
        size_t size = strcspn(text, ",- ");
        if (typed_time_find_weekday(text, size) < 0 || (joint == '-' && text[size] == '-'))
            return false;
        for (size_t i = 0; i < 3; i++)
            *out++ = (char)tolower((unsigned char)text[i]);
        joint = text[size];
        *out++ = joint == ' ' ? '\0' : joint;
        if (joint != ',' && joint != '-')
            return true;
        text += size + 1;
    }
}

bool job_daily_read_weekly(struct job_reading *reading, const struct job_file_node *node)
{
    char days[TEXT_SIZE_MAX + 1];
    const char *text;
    int64_t second;
    if (!job_value_text(&reading->value, node, TEXT_SIZE_MAX, &text))
        return false;
    const char *clock = text + strcspn(text, " ");
    if (!read_days(text, days) || !typed_time_parse_clock(clock + strspn(clock, " "), &second))
        return job_reading_refuse(
            reading, node, "`%s`: days and a time like \"sun 02:30\" or \"mon-fri 07:00\" belong here", text);
    return add_cron(reading, node, second, days);
}

struct print_text job_daily_text(const char *expression)
{
    char minute[3], hour[3], days[TEXT_SIZE_MAX + 1] = "daily";
    int used = 0;
    sscanf(expression, "%2[0-9]%*[ \t]%2[0-9]%*[ \t]*%*[ \t]*%*[ \t]%n", minute, hour, &used);
    const char *rest = expression + used;
    if (!used || strlen(rest) > TEXT_SIZE_MAX || strchr(rest, ' ') ||
        (strcmp(rest, "*") != 0 && !read_days(rest, days)))
        return (struct print_text){""};
    return print_format("%s%s:%s%s %s", hour[1] ? "" : "0", hour, minute[1] ? "" : "0", minute, days);
}
