#include "node/io/runner/bequest.h"

#include <fcntl.h>

#include "proto/wire.h"

enum part { PART_AGENT = 1, PART_HOUSE, PART_DYING, PART_RUN, PART_WATCH, PART_NEWS };

// ---- the parts, each for both directions ----

static void text(struct wire *wire, char *member, size_t room)
{
    uint16_t size = wire->out ? (uint16_t)strlen(member) : 0;
    WIRE_NUMBER(wire, size, 2);
    wire_check(wire, size < room);
    if (!wire->failed)
        wire_bytes(wire, member, size);
}

static void frame(struct wire *wire, struct frame *member)
{
    CLEANUP(buffer_deinit) struct buffer encoded = {0};
    if (wire->out)
        frame_encode(member, &encoded);
    uint16_t size = (uint16_t)encoded.size;
    WIRE_NUMBER(wire, size, 2);
    if (wire->out)
        wire_bytes(wire, encoded.data, encoded.size);
    else
        wire_check(wire, frame_decode(reader_bytes(&wire->reader, size), member) == 0);
    // What its processes have taken so far is in no STARTED.
    WIRE_NUMBER(wire, member->user_ms, 8);
    WIRE_NUMBER(wire, member->system_ms, 8);
    WIRE_NUMBER(wire, member->memory_bytes, 8);
    WIRE_NUMBER(wire, member->written_bytes, 8);
    WIRE_NUMBER(wire, member->frozen_ms, 8);
    text(wire, member->reason, sizeof member->reason);
}

static void cage(struct wire *wire, struct cage *member)
{
    WIRE_NUMBER(wire, member->cgroup, 8);
    WIRE_NUMBER(wire, member->memory, 1);
    WIRE_NUMBER(wire, member->cpu, 1);
    WIRE_NUMBER(wire, member->processes, 1);
    WIRE_NUMBER(wire, member->memory_limit_bytes, 8);
    WIRE_NUMBER(wire, member->process_limit, 4);
    WIRE_NUMBER(wire, member->nice, 4);
    wire_bool(wire, &member->has_outsiders);
}

static void agent_part(struct wire *wire, const struct bequest *bequest)
{
    WIRE_NUMBER(wire, bequest->dir->directory, 4);
    WIRE_NUMBER(wire, bequest->dir->runner, 4);
    WIRE_NUMBER(wire, bequest->dir->net, 4);
    WIRE_NUMBER(wire, bequest->dir->lock, 4);
    WIRE_NUMBER(wire, bequest->dir->network_user, 4);
    WIRE_NUMBER(wire, bequest->dir->network_group, 4);
    WIRE_NUMBER(wire, *bequest->control, 4);
    WIRE_NUMBER(wire, *bequest->asker, 4);
}

static void house_part(struct wire *wire, struct cage_house *house)
{
    struct cgroup_tree *tree = &house->tree;
    text(wire, tree->own, sizeof tree->own);
    text(wire, tree->prefix, sizeof tree->prefix);
    wire_bool(wire, &tree->has_memory);
    wire_bool(wire, &tree->has_cpu);
    wire_bool(wire, &tree->has_pids);
    wire_bool(wire, &tree->has_stepped_aside);
    WIRE_NUMBER(wire, tree->last_number, 8);
    WIRE_NUMBER(wire, house->warden.pid, 4);
    WIRE_NUMBER(wire, house->warden.pipe, 4);
}

static void run_part(struct wire *wire, struct processes_run *run)
{
    WIRE_BYTES(wire, run->id.b);
    WIRE_BYTES(wire, run->job.b);
    WIRE_NUMBER(wire, run->state, 1);
    WIRE_NUMBER(wire, run->cause, 1);
    wire_check(wire, run->state <= PROCESSES_ENDED && run->cause <= PROCESSES_SHUTDOWN);
    WIRE_NUMBER(wire, run->pid, 4);
    WIRE_NUMBER(wire, run->output, 4);
    WIRE_NUMBER(wire, run->errors, 4);
    for (size_t i = 0; i < 2; i++) {
        WIRE_NUMBER(wire, run->lifeline.ends[i], 4);
        WIRE_NUMBER(wire, run->taken[i], 8);
    }
    WIRE_NUMBER(wire, run->grace_ms, 8);
    WIRE_NUMBER(wire, run->deadline_ms, 8);
    frame(wire, &run->frame);
    cage(wire, &run->cage);
    wire_bool(wire, &run->has_success_codes);
    WIRE_BYTES(wire, run->success_codes.bits);
    wire_bool(wire, &run->keeps_background);
}

static void watch_part(struct wire *wire, struct watches_item *item)
{
    WIRE_BYTES(wire, item->definition.b);
    WIRE_NUMBER(wire, item->trigger, 2);
    WIRE_NUMBER(wire, item->pid, 4);
    WIRE_NUMBER(wire, item->output, 4);
    WIRE_NUMBER(wire, item->started_ms, 8);
    wire_bool(wire, &item->is_told);
    text(wire, item->trouble, sizeof item->trouble);
}

static void news_part(struct wire *wire, struct watches_news *news)
{
    WIRE_BYTES(wire, news->token.b);
    WIRE_BYTES(wire, news->definition.b);
    WIRE_NUMBER(wire, news->trigger, 2);
    WIRE_NUMBER(wire, news->wall_ms, 8);
    WIRE_NUMBER(wire, news->seen_ms, 8);
    WIRE_NUMBER(wire, news->told_ms, 8);
    wire_bytes(wire, &news->report, sizeof news->report);
}

// ---- writing ----

// Puts in front of what was written since `begin` how long it is.
static void close_part(struct wire *wire, size_t begin)
{
    bytes_store(wire->out->size - begin, wire->out->data + begin - 4, 4);
}

static size_t open_part(struct wire *wire, enum part kind)
{
    buffer_add_u8(wire->out, (uint8_t)kind);
    buffer_add_u32(wire->out, 0);
    return wire->out->size;
}

#define ADD_PART(wire, kind, members)                                                                        \
    do {                                                                                                     \
        size_t begin = open_part(wire, kind);                                                                \
        members;                                                                                             \
        close_part(wire, begin);                                                                             \
    } while (0)

void bequest_encode(const struct bequest *bequest, struct buffer *out)
{
    struct wire writing = wire_writing(out), *wire = &writing;
    struct processes *processes = bequest->processes;
    struct watches *watches = bequest->watches;
    buffer_add_u32(out, BEQUEST_FORM_NEWEST);
    ADD_PART(wire, PART_AGENT, agent_part(wire, bequest));
    ADD_PART(wire, PART_HOUSE, house_part(wire, &processes->house));
    for (size_t i = 0; i < processes->house.tree.dying_count; i++)
        ADD_PART(wire, PART_DYING, buffer_add_u64(out, processes->house.tree.dying[i]));
    for (size_t i = 0; i < processes->count; i++) {
        assert(!processes->items[i]->starting && !processes->items[i]->is_frozen);
        ADD_PART(wire, PART_RUN, run_part(wire, processes->items[i]));
    }
    for (size_t i = 0; i < watches->count; i++)
        ADD_PART(wire, PART_WATCH, watch_part(wire, &watches->items[i]));
    for (size_t i = 0; i < watches->news_count; i++)
        ADD_PART(wire, PART_NEWS, news_part(wire, &watches->news[i]));
}

// ---- reading ----

static void read_run(struct wire *wire, struct processes *processes)
{
    struct processes_run run = {0};
    run_part(wire, &run);
    if (!wire->failed)
        processes_add(processes, &run);
}

static void read_watch(struct wire *wire, struct watches *watches)
{
    struct watches_item item = {0};
    watch_part(wire, &item);
    if (!wire->failed)
        watches_adopt(watches, &item);
}

static void read_news(struct wire *wire, struct watches *watches)
{
    struct watches_news news = {0};
    news_part(wire, &news);
    if (watch_report_is_valid(&news.report))
        *APPEND(watches->news, watches->news_count, watches->news_capacity) = news;
}

static bool read_part(uint8_t kind, struct bytes members, const struct bequest *bequest)
{
    struct wire wire = wire_reading(members);
    struct cage_house *house = &bequest->processes->house;
    if (kind == PART_AGENT)
        agent_part(&wire, bequest);
    else if (kind == PART_HOUSE)
        house_part(&wire, house);
    else if (kind == PART_DYING)
        *APPEND(house->tree.dying, house->tree.dying_count, house->tree.dying_capacity) =
            reader_u64(&wire.reader);
    else if (kind == PART_RUN)
        read_run(&wire, bequest->processes);
    else if (kind == PART_WATCH)
        read_watch(&wire, bequest->watches);
    else if (kind == PART_NEWS)
        read_news(&wire, bequest->watches);
    return !wire.failed;
}

bool bequest_decode(struct bytes input, const struct bequest *bequest)
{
    struct reader reader = reader_of(input);
    uint32_t form = reader_u32(&reader);
    bool is_good = form >= BEQUEST_FORM_OLDEST && form <= BEQUEST_FORM_NEWEST;
    while (is_good && reader.rest.size) {
        uint8_t kind = reader_u8(&reader);
        struct bytes members = reader_bytes(&reader, reader_u32(&reader));
        is_good = !reader.failed && read_part(kind, members, bequest);
    }
    return is_good;
}

// ---- descriptors ----

// 0 is what a zeroed one has in place of none.
static void keep_open(const int *descriptors, size_t count, bool keeps)
{
    for (size_t i = 0; i < count; i++)
        if (descriptors[i] > 0)
            (void)fcntl(descriptors[i], F_SETFD, keeps ? 0 : FD_CLOEXEC);
}

void bequest_keep_open(const struct bequest *bequest, bool keeps)
{
    const struct agent_dir *dir = bequest->dir;
    const int own[] = {dir->directory,
                       dir->runner,
                       dir->net,
                       dir->lock,
                       *bequest->control,
                       *bequest->asker,
                       bequest->processes->house.warden.pipe};
    keep_open(own, COUNT_OF(own), keeps);
    for (size_t i = 0; i < bequest->processes->count; i++) {
        const struct processes_run *run = bequest->processes->items[i];
        const int ends[] = {run->output, run->errors, run->lifeline.ends[0], run->lifeline.ends[1]};
        keep_open(ends, COUNT_OF(ends), keeps);
    }
    for (size_t i = 0; i < bequest->watches->count; i++)
        keep_open(&bequest->watches->items[i].output, 1, keeps);
}
