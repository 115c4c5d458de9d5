#include "node/cli/job/job_plain.h"

#include <stddef.h>
#include <string.h>

#include "node/cli/job/yaml_writer.h"
#include "node/cli/output/print.h"
#include "node/core/calendar/duration.h"
#include "proto/number_list.h"

enum {
    WORD_COUNT_MAX = 8,
    MILLI_MIN = 10,
};

#define OPTION(...)
#define NO_WORDS                                                                                             \
    {                                                                                                        \
        NULL, 0                                                                                              \
    }
#define FIELD(number, kind, member, most, key, place, option, argument, help, ...)                           \
    {key,                                                                                                    \
     option,                                                                                                 \
     JOB_PLAIN_##kind,                                                                                       \
     JOB_PLAIN_##place,                                                                                      \
     offsetof(struct definition, member),                                                                    \
     most,                                                                                                   \
     (const struct job_plain_word[]){__VA_ARGS__},                                                           \
     COUNT_OF(((const struct job_plain_word[]){__VA_ARGS__}))},

static const struct job_plain ROWS[] = {DEFINITION_OPTIONS(OPTION, FIELD)};

size_t job_plain_count(void)
{
    return COUNT_OF(ROWS);
}

const struct job_plain *job_plain_get(size_t index)
{
    return &ROWS[index];
}

static bool read_word(struct job_reading *reading, const struct job_plain *plain,
                      const struct job_file_node *node, void *out)
{
    const char *words[WORD_COUNT_MAX];
    unsigned index;
    assert(plain->word_count <= COUNT_OF(words));
    for (size_t i = 0; i < plain->word_count; i++)
        words[i] = plain->words[i].text;
    if (!job_value_choice(&reading->value, node, words, plain->word_count, &index))
        return false;
    memcpy(out, &plain->words[index].value, sizeof plain->words[index].value);
    return true;
}

static bool read_duration(struct job_reading *reading, const struct job_plain *plain,
                          const struct job_file_node *node, uint64_t *ret_ms)
{
    char most[DURATION_TEXT_SIZE];
    if (plain->words[0].text && node->kind == JOB_FILE_SCALAR &&
        strcmp(node->text, plain->words[0].text) == 0) {
        *ret_ms = plain->most;
        return true;
    }
    if (!job_value_duration(&reading->value, node, ret_ms))
        return false;
    duration_print(plain->most, most);
    return *ret_ms <= plain->most ||
           job_reading_refuse(reading, node, "`%.40s`: at most %s", node->text, most);
}

static bool read_number(struct job_reading *reading, const struct job_plain *plain,
                        const struct job_file_node *node, uint32_t *ret_number)
{
    uint64_t number;
    if (!job_value_number(&reading->value, node, plain->most, &number))
        return false;
    *ret_number = (uint32_t)number + (plain->kind == JOB_PLAIN_LEVEL);
    return *ret_number || job_reading_refuse(reading, node, "`0`: a number from 1 to %u belongs here",
                                             (unsigned)plain->most);
}

static bool read_milli(struct job_reading *reading, const struct job_plain *plain,
                       const struct job_file_node *node, uint32_t *ret_milli)
{
    const char *text;
    uint64_t milli = 0;
    if (!job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    for (; *text >= '0' && *text <= '9' && milli <= plain->most; text++)
        milli = milli * 10 + (uint64_t)(*text - '0') * 1000;
    if (*text == '.' && text[1])
        for (unsigned worth = 100; *++text >= '0' && *text <= '9' && worth; worth /= 10)
            milli += (uint64_t)(*text - '0') * worth;
    if (*text || milli < MILLI_MIN || milli > plain->most)
        return job_reading_refuse(reading, node, "`%.40s`: a number from 0.01 to %u belongs here, like 0.5",
                                  node->text, (unsigned)(plain->most / 1000));
    *ret_milli = (uint32_t)milli;
    return true;
}

static bool read_list(struct job_reading *reading, const struct job_plain *plain,
                      const struct job_file_node *node, const char **ret_text)
{
    struct number_list list;
    if (!job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, ret_text))
        return false;
    return number_list_parse(*ret_text, (unsigned)plain->most, &list) ||
           job_reading_refuse(reading, node, "`%.40s`: numbers from 0 to %u belong here, like 0-1,3",
                              node->text, (unsigned)plain->most);
}

static bool read_user(struct job_reading *reading, const struct job_file_node *node, char ret_user[NAME_ROOM])
{
    const char *text;
    if (!job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, &text))
        return false;
    if (!name_is_user(bytes_of_text(text)))
        return job_reading_refuse(reading, node, "`%.70s` is no name of a user; write it as `id -un` does",
                                  text);
    memcpy(ret_user, text, strlen(text) + 1);
    return true;
}

bool job_plain_read(struct job_reading *reading, const struct job_plain *plain,
                    const struct job_file_node *node)
{
    void *out = (char *)reading->definition + plain->offset;
    switch (plain->kind) {
    case JOB_PLAIN_SPAN:
        return read_duration(reading, plain, node, out);
    case JOB_PLAIN_SIZE:
        return job_value_size(&reading->value, node, plain->most, out);
    case JOB_PLAIN_NAME:
        return job_value_name(&reading->value, node, out);
    case JOB_PLAIN_USER:
        return read_user(reading, node, out);
    case JOB_PLAIN_TEXT:
        return job_value_text(&reading->value, node, LIMIT_TEXT_SIZE_MAX, out);
    case JOB_PLAIN_PATH:
        return job_value_path(&reading->value, node, out);
    case JOB_PLAIN_WORD:
        return read_word(reading, plain, node, out);
    case JOB_PLAIN_COUNT:
    case JOB_PLAIN_LEVEL:
        return read_number(reading, plain, node, out);
    case JOB_PLAIN_MILLI:
        return read_milli(reading, plain, node, out);
    case JOB_PLAIN_LIST:
        return read_list(reading, plain, node, out);
    }
    return false;
}

static void print_word(struct buffer *out, const struct job_plain *plain, const void *in)
{
    unsigned value;
    memcpy(&value, in, sizeof value);
    for (size_t i = 0; value && i < plain->word_count; i++)
        if (plain->words[i].value == value)
            yaml_writer_text(out, plain->key, plain->words[i].text);
}

static void print_number(struct buffer *out, const struct job_plain *plain, const void *in)
{
    uint32_t number;
    memcpy(&number, in, sizeof number);
    if (!number)
        return;
    yaml_writer_key(out, plain->key);
    buffer_add_format(out, "%u\n", (unsigned)number - (plain->kind == JOB_PLAIN_LEVEL));
}

static void print_milli(struct buffer *out, const struct job_plain *plain, const void *in)
{
    uint32_t milli;
    memcpy(&milli, in, sizeof milli);
    if (!milli)
        return;
    yaml_writer_key(out, plain->key);
    buffer_add_format(out, "%.7g\n", milli / 1000.0);
}

static void print_one(struct buffer *out, const struct job_plain *plain, const void *in)
{
    const char *text;
    uint64_t number;
    switch (plain->kind) {
    case JOB_PLAIN_SPAN:
        memcpy(&number, in, sizeof number);
        if (plain->words[0].text && number == plain->most)
            yaml_writer_text(out, plain->key, plain->words[0].text);
        else
            yaml_writer_duration(out, plain->key, number);
        break;
    case JOB_PLAIN_SIZE:
        memcpy(&number, in, sizeof number);
        yaml_writer_number(out, plain->key, number);
        break;
    case JOB_PLAIN_TEXT:
    case JOB_PLAIN_PATH:
    case JOB_PLAIN_LIST:
        memcpy(&text, in, sizeof text);
        yaml_writer_text(out, plain->key, text);
        break;
    case JOB_PLAIN_NAME:
    case JOB_PLAIN_USER:
        yaml_writer_text(out, plain->key, in);
        break;
    case JOB_PLAIN_WORD:
        print_word(out, plain, in);
        break;
    case JOB_PLAIN_COUNT:
    case JOB_PLAIN_LEVEL:
        print_number(out, plain, in);
        break;
    case JOB_PLAIN_MILLI:
        print_milli(out, plain, in);
        break;
    }
}

void job_plain_print(struct buffer *out, const struct definition *definition, enum job_plain_place place)
{
    for (size_t i = 0; i < COUNT_OF(ROWS); i++)
        if (ROWS[i].place == place)
            print_one(out, &ROWS[i], (const char *)definition + ROWS[i].offset);
}
