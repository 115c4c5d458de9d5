// the `timeline` command: draws a Gantt chart of running and waiting jobs per node.
#include "node/cli/output/timeline.h"
#include "node/cli/client/recent_runs.h"
#include "node/cli/commands.h"
#include "node/cli/jobfile/zone_file.h"
#include "node/cli/options/option.h"
#include "node/cli/output/full_screen_mode.h"
#include "node/cli/output/local_time.h"
#include "node/os/clock.h"

enum {
    SINCE_DEFAULT_MS = 3600 * 1000,
    SPAN_MIN_MS = 1000,
    RUN_COUNT_DEFAULT = 10000, // without --since, the chart goes back no further than this many runs
};

// Moves the start of the timeline to where the first bar begins, so that no width is wasted on idle time.
static void trim_start(struct timeline *timeline)
{
    int64_t first_ms = timeline->until_ms - SPAN_MIN_MS;
    for (size_t i = 0; i < timeline->span_count; i++)
        first_ms = MIN_OF(first_ms, timeline->spans[i].from_ms);
    timeline->from_ms = MAX_OF(timeline->from_ms, first_ms);
}

static void print_screen(const struct command_line *line, struct timeline *timeline, const struct zone *zone)
{
    CLEANUP(page_deinit)
    struct page page = {.width = screen_size().width, .has_colour = terminal_has_colour(stdout)};
    if (!timeline->row_count) {
        print_notice("nothing has run since %s; use --since to look further back",
                     local_time_short(zone, timeline->from_ms, timeline->until_ms).text);
        return;
    }
    if (!command_line_has(line, "since"))
        trim_start(timeline);
    timeline_draw(timeline, zone, SIZE_MAX, &page);
    fwrite(page.text.data, 1, page.text.size, stdout);
}

static int show(const struct command_line *line, struct client *client, int64_t since_ms,
                const struct zone *zone)
{
    CLEANUP(recent_deinit) struct recent recent = {0};
    CLEANUP(queues_deinit) struct queues queues = {0};
    if (!recent_fetch(client, since_ms, command_line_has(line, "since") ? RECENT_ALL : RUN_COUNT_DEFAULT,
                      &recent))
        return client_end(client);
    queues_fetch_extra(client, "", NULL, 0, &queues);
    CLEANUP(timeline_deinit)
    struct timeline timeline = {.from_ms = since_ms, .until_ms = MAX_OF(clock_wall_ms(), since_ms + 1)};
    recent_fill(&recent, &queues, &timeline);
    RESULT_SHOW(result_list(timeline_document(&timeline), client->end.complete && !recent.complete_since_ms,
                            &client->end),
                print_screen(line, &timeline, zone));
    if (recent.complete_since_ms)
        print_notice("only the last %d due times are shown, those since %s; use --since to see more",
                     RUN_COUNT_DEFAULT,
                     local_time_short(zone, recent.complete_since_ms, timeline.until_ms).text);
    return client_end(client);
}

int commands_timeline(const struct command_line *line)
{
    const struct typed_time_context context = {zone_file_local().zone, clock_wall_ms(), TYPED_TIME_PAST};
    CLEANUP(client_close) struct client client = {0};
    int64_t since_ms = context.now_ms - SINCE_DEFAULT_MS;
    RETURN_IF_ERROR(option_time(line, "since", &context, &since_ms));
    if (since_ms >= context.now_ms)
        return print_usage("--since %.80s is in the future; use a time like 10m or 02:30",
                           command_line_find(line, "since"));
    RETURN_IF_ERROR(client_open(line, &client));
    return show(line, &client, since_ms, context.zone);
}
