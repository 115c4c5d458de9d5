// script_mutator.c - libFuzzer's mutator for scripts (script.h). It adds and removes lines and words, and
// draws the fields from protobuf-c's descriptors. One call makes several changes, because running a script is
// slow.
#include <string.h>

#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/script.h"
#include "tests/unit/support/support_records.h"

// Lists of values, separated by spaces
static const char JOBS[] = "a a a a b b c notify/n t.00000000.tmp497260";
static const char COUNTS[] =
    "0 0 1 1 1 1 2 2 2 3 3 4 5 6 7 8 9 10 50 100 256 1000 65535 999999 2147483647 4294967295 "
    "9223372036854775806 9223372036854775807 -1";
static const char TIMES[] =
    "0 1 -1 999 1000 1000 2000 3000 10000 60000 3600000 82800000 86400000 316224000000 now now-1 now+1500 "
    "now-5000 now+9000 now-86400000 now+86400000 16409779200000 -16409779200000";
static const char STAMPS[] =
    "0 1 stamp stamp-1 stamp-5000 stamp+5000 stamp-86400000 stamp+86400000 1075431289651200000";
static const char TEXTS[] =
    " a b n1 n2 n4 main/a main/b main/c main/* * #1 #2 #3 @1 @2 @4 / A=1 A=1| a^ all yes slots 0-3 ( "
    "for=4000 for=100000 exit=1 fails=1 say=300 deaf #!/bin/sh|";
static const char EXPRESSIONS[] = "*~*~*~*~* */2~*~*~*~*~* H~H~*~*~* 0~0~29~2~* 0~0~31~2~* 30~2~L~*~* x";
static const char ZONES[] = "UTC local Europe/Berlin Australia/Lord_Howe Nowhere TZ=JST-9 TZ=x";
// Fields of a definition that are valid only together
static const char TRIGGERS[] =
    "kind=1;expression=*/3~*~*~*~*~* kind=2;period_ms=1000 kind=2;period_ms=4000 "
    "kind=2;period_ms=2000;from_end=1 "
    "kind=2;period_ms=1000;from_end=1;restarts=1 kind=3;instants_ms.0=now+2000 kind=4;name=main/*;from=2 "
    "kind=5;jobs.0=main/a kind=5;jobs.0=main/*;outcome=2 kind=5;all=1;jobs.0=main/a;jobs.1=main/b "
    "kind=5;all=1;period_ms=5000;jobs.0=main/a;jobs.1=main/b kind=6 kind=7;changes=7 "
    "kind=8;changes=1;path=/in "
    "kind=9;changes=3 kind=10;command=x";
static const char SETTINGS[] =
    "triggers=0 spread_kind=0;parts_count=0;spread=1 spread_kind=0;parts_count=0;spread=0 "
    "spread=0;spread_kind=1;parts_count=2 spread=0;spread_kind=2;parts_count=3 "
    "spread=0;spread_kind=3;parts_count=0 "
    "spread_kind=4;parts_count=1;batch_name=b;submitted_count=1;tasks.0.number=1 group_name=g;group_limit=1 "
    "webhook_gateways=n1;webhook_port=8080 blackouts.0.from_ms=now;length_ms=4000 "
    "blackouts.1.expression=*~*~*~*~*;length_ms=60000 replaced.0.id=#2;until_ms=now "
    "demand.0.name=slots;amount=2 "
    "where.0.key=number;value=2 inputs.0.variable=A;job=main/a;key=A secrets.0.variable=S;name=s "
    "argv.1=exit=1;retry_times=2;retry_delay_ms=1000 argv.1=for=4000 workers=1;node=n4 guarantee=1";

static size_t draw(uint64_t *random, size_t below)
{
    return (size_t)(support_random(random) % below);
}

static void add_one_of(uint64_t *random, const char *list, struct buffer *out)
{
    const char *chosen = list;
    for (size_t count = 2; (list = strchr(list, ' ')); count++, list++)
        if (!draw(random, count))
            chosen = list + 1;
    buffer_add(out, chosen, strcspn(chosen, " "));
}

static const char *values_of(const ProtobufCFieldDescriptor *field)
{
    const char *name = field->name;
    if (field->type == PROTOBUF_C_TYPE_BYTES)
        return strstr(name, "expression") ? EXPRESSIONS : strstr(name, "zone") ? ZONES : TEXTS;
    if (name_glob("*ms", name))
        return TIMES;
    return strstr(name, "stamp") || strstr(name, "since") ? STAMPS : COUNTS;
}

static void add_assignment(uint64_t *random, const ProtobufCMessageDescriptor *message, struct buffer *out)
{
    for (;; buffer_add_text(out, ".")) {
        const ProtobufCFieldDescriptor *field = &message->fields[draw(random, message->n_fields)];
        buffer_add_text(out, field->name);
        if (field->label == PROTOBUF_C_LABEL_REPEATED)
            buffer_add_text(out, draw(random, 4) ? ".0" : ".1");
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) {
            buffer_add_text(out, "=");
            add_one_of(random, values_of(field), out);
            return;
        }
        message = field->descriptor;
    }
}

static void add_word(uint64_t *random, size_t verb, struct buffer *out)
{
    const ProtobufCMessageDescriptor *message = script_verbs[verb].message;
    const size_t choice = verb == SCRIPT_DEFINE ? draw(random, 8) : SIZE_MAX;
    buffer_add_text(out, " ");
    if (choice == 0) {
        add_one_of(random, SETTINGS, out);
    } else if (choice == 1) {
        add_one_of(random, "triggers=0;triggers.0. triggers.0. triggers.9.", out);
        add_one_of(random, TRIGGERS, out);
    } else if (choice == 2) {
        add_one_of(random, "triggers.0. triggers.0. triggers.1.", out);
        add_assignment(random,
                       protobuf_c_message_descriptor_get_field_by_name(message, "triggers")->descriptor, out);
    } else if (choice == 3 && !draw(random, 2)) {
        add_one_of(random, "version= schedule_version= schedule_version= incarnation=", out);
        add_one_of(random, COUNTS, out);
    } else if (verb == SCRIPT_SEND && !draw(random, 3)) {
        buffer_add_format(out, "offset=%zu", draw(random, 1024));
        buffer_add_format(out, ";flip=%zu", draw(random, 256));
    } else {
        add_assignment(random, message, out);
    }
}

static void add_line(uint64_t *random, struct buffer *out)
{
    const size_t verb = draw(random, 4) ? draw(random, SCRIPT_VERB_COUNT) : SCRIPT_DEFINE;
    buffer_add_format(out, "%s %zu ", script_verbs[verb].name, 1 + draw(random, SCRIPT_NODE_COUNT));
    add_one_of(random, JOBS, out);
    if (verb == SCRIPT_ASK || verb == SCRIPT_SEND)
        buffer_add_format(out, " kind=%zu", draw(random, 32));
    for (size_t count = draw(random, verb == SCRIPT_DEFINE ? 12 : 4); count; count--)
        add_word(random, verb, out);
    buffer_add_text(out, "\n");
}

// Appends the line with some of its words removed and others added.
static void change_line(uint64_t *random, char *line, struct buffer *out)
{
    const char *name = strsep(&line, " ");
    buffer_add_text(out, name);
    for (size_t i = 0; line; i++) {
        const char *word = strsep(&line, " ");
        if (i < 2 || draw(random, 8))
            buffer_add_format(out, " %s", word);
    }
    for (size_t verb = 0; verb < SCRIPT_VERB_COUNT; verb++)
        while (strcmp(script_verbs[verb].name, name) == 0 && draw(random, verb == SCRIPT_DEFINE ? 8 : 3))
            add_word(random, verb, out);
    buffer_add_text(out, "\n");
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    CLEANUP(buffer_deinit) struct buffer text = {0}, out = {0};
    uint64_t random = seed;
    buffer_add(&text, data, size);
    buffer_add_u8(&text, 0);
    for (char *rest = (char *)text.data; rest;) {
        char *line = strsep(&rest, "\n");
        while (!draw(&random, *line ? 16 : 2))
            add_line(&random, &out);
        if (!*line || !draw(&random, 10))
            continue;
        if (draw(&random, 3))
            buffer_add_format(&out, "%s\n", line);
        else
            change_line(&random, line, &out);
    }
    if (!out.size || out.size > size_max)
        return size;
    memcpy(data, out.data, out.size);
    return out.size;
}
