#include "node/core/fleet/state/time_zones.h"

#include "node/calendar/time_zone_tzif.h"
#include "node/core/fleet/state/outbox.h"
#include "node/core/fleet/state/self.h"
#include "proto/local/runner_frame.h"
#include "proto/reason/reason.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void zones_deinit(struct zones *zones)
{
    for (size_t i = 0; i < zones->count; i++)
        zone_free(zones->items[i].zone);
    free(zones->items);
    *zones = (struct zones){0};
}

struct zones_item *zones_find_item(const struct zones *zones, const char *name)
{
    for (size_t i = 0; i < zones->count; i++)
        if (strcmp(zones->items[i].name, name) == 0)
            return &zones->items[i];
    return NULL;
}

static void request_zone(struct self *self, const char *name)
{
    struct frame frame = {.kind = FRAME_ZONE_REQUEST};
    snprintf(frame.zone, sizeof frame.zone, "%s", name);
    outbox_frame(&self->outbox, &frame);
}

const struct zone *zones_find(struct self *self, const char *name, const char **ret_problem)
{
    *ret_problem = "";
    if (strcmp(name, "UTC") == 0)
        return zone_utc();
    if (strlen(name) >= sizeof self->zones.items->name) {
        *ret_problem = REASON_CONST(ZONE_NAME_TOO_LONG);
        return NULL;
    }
    struct zones_item *item = zones_find_item(&self->zones, name);
    if (!item) {
        item = APPEND(self->zones.items, self->zones.count, self->zones.capacity);
        *item = (struct zones_item){0};
        snprintf(item->name, sizeof item->name, "%s", name);
        request_zone(self, name);
    }
    *ret_problem = item->problem;
    return item->zone;
}

const char *zones_problem(const struct zones *zones, const char *name)
{
    const struct zones_item *item = zones_find_item(zones, name);
    return item && item->problem[0] ? item->problem : NULL;
}

void zones_want_version(struct self *self)
{
    request_zone(self, FRAME_ZONE_VERSION);
}
