#include "node/calendar/text/wall_time.h"

#include "node/calendar/ascii.h"
#include "node/calendar/text/phrase.h"

#include <string.h>

struct wall_time wall_time_of(const struct zone *zone, int64_t at_ms)
{
    static const char *const WEEKDAYS[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    int64_t unix_s = calendar_floor_divide(at_ms, 1000);
    int64_t local_s = unix_s + zone_offset_at(zone, unix_s).utc_offset_s;
    int64_t day = calendar_floor_divide(local_s, CALENDAR_DAY_S);
    int second = (int)(local_s - day * CALENDAR_DAY_S);
    return (struct wall_time){
        .date = calendar_date_of(day),
        .weekday = WEEKDAYS[calendar_weekday_of(day)],
        .day = day,
        .hour = second / 3600,
        .minute = second / 60 % 60,
        .second = second % 60,
        .millisecond = (int)calendar_floor_modulo(at_ms, 1000),
    };
}

void wall_time_print(const struct zone *zone, int64_t at_ms, int64_t now_ms, bool is_exact,
                     char out[WALL_TIME_TEXT_SIZE])
{
    const struct wall_time wall = wall_time_of(zone, at_ms);
    int64_t distance = wall.day - wall_time_of(zone, now_ms).day;
    struct phrase phrase;
    phrase_init(&phrase, out, WALL_TIME_TEXT_SIZE);
    phrase_add(&phrase, "%s ", wall.weekday);
    if (distance < -6 || distance > 6)
        phrase_add(&phrase, "%04d-%02d-%02d ", (int)wall.date.year, (int)wall.date.month, (int)wall.date.day);
    phrase_add(&phrase, "%02d:%02d", wall.hour, wall.minute);
    if (wall.second || is_exact)
        phrase_add(&phrase, ":%02d", wall.second);
}

static const char *const DAYS[] = {"sunday",   "monday", "tuesday", "wednesday",
                                   "thursday", "friday", "saturday"};

int wall_time_find_weekday(const char *word, size_t size)
{
    for (int day = 0; day < 7; day++) {
        size_t same = 0;
        while (same < size && DAYS[day][same] && ascii_upper(word[same]) == ascii_upper(DAYS[day][same]))
            same++;
        if (same == size && (size == 3 || !DAYS[day][size]))
            return day;
    }
    return -1;
}

bool wall_time_read_weekdays(const char *text, char *out)
{
    for (char joint = ',';; out += 4) {
        size_t size = strcspn(text, ",- ");
        int day = wall_time_find_weekday(text, size);
        if (day < 0 || (joint == '-' && text[size] == '-'))
            return false;
        memcpy(out, DAYS[day], 3);
        joint = text[size];
        out[3] = joint == ' ' ? '\0' : joint;
        if (joint != ',' && joint != '-')
            return true;
        text += size + 1;
    }
}
