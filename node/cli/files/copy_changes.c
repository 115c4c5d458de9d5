#include "node/cli/files/copy_changes.h"

#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "proto/base/limits.h"

enum { PRINTED_COUNT = 20, LIST_SIZE_MAX = LIMIT_OUTPUT_SIZE_DEFAULT / 2 };

static const struct {
    const char *key, *text;
} NAMES[COPY_CHANGE_COUNT] = {
    [COPY_CREATED] = {"created", "created"},
    [COPY_UPDATED] = {"updated", "updated"},
    [COPY_PERMISSIONS] = {"permissions", "with a new mode or owner"},
    [COPY_SUPERSEDED] = {"superseded", "superseded by a later `katydid cp`"},
    [COPY_UNCHANGED] = {"unchanged", "unchanged"},
};

void copy_changes_deinit(struct copy_changes *changes)
{
    json_decref(changes->list);
}

void copy_changes_add(struct copy_changes *changes, enum copy_change change, const char *path)
{
    if (changes)
        changes->counts[change]++;
    if (!changes || change == COPY_UNCHANGED)
        return;
    if (changes->list_size > LIST_SIZE_MAX) {
        changes->unlisted_count++;
        return;
    }
    json_t *item = json_pack("{s:o, s:s}", "path", document_text(path), "change", NAMES[change].key);
    changes->list_size += json_dumpb(item, NULL, 0, 0);
    changes->list = changes->list ? changes->list : json_array();
    json_array_append_new(changes->list, item);
}

json_t *copy_changes_document(const struct copy_changes *changes)
{
    json_t *document =
        json_pack("{s:o, s:b}", "items", changes->list ? json_incref(changes->list) : json_array(),
                  "complete", !changes->unlisted_count);
    for (size_t i = 0; i < COPY_CHANGE_COUNT; i++)
        json_object_set_new(document, NAMES[i].key, document_number(changes->counts[i]));
    return document;
}

void copy_changes_print(const struct copy_changes *changes, const char *prefix, bool is_dry)
{
    CLEANUP(buffer_deinit) struct buffer totals = {0};
    const size_t count = json_array_size(changes->list),
                 printed_count = is_dry ? count : MIN_OF(count, (size_t)PRINTED_COUNT);
    for (size_t i = 0; i < printed_count; i++) {
        const json_t *item = json_array_get(changes->list, i);
        print_line("%s%s %s", prefix, result_text(item, "change"), result_text(item, "path"));
    }
    if (count + changes->unlisted_count > printed_count)
        print_line("%s... and %zu more", prefix, count + changes->unlisted_count - printed_count);
    for (size_t i = 0; i < COPY_CHANGE_COUNT; i++)
        if (changes->counts[i])
            buffer_add_format(&totals, "%s%zu %s", totals.size ? ", " : "", changes->counts[i],
                              NAMES[i].text);
    if (totals.size)
        print_line("%s%s%.*s", prefix, is_dry ? "dry run: " : "", (int)totals.size,
                   (const char *)totals.data);
}
