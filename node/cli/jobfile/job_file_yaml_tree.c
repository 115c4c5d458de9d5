#include "node/cli/jobfile/job_file_yaml_tree.h"

#include <stdlib.h>
#include <string.h>
#include <yaml.h>

enum { ANCHOR_COUNT_MAX = 1000 };

// A list or map that is still being parsed. These form a stack, innermost last.
struct level {
    struct job_file_node *node;
    const char *key; // map key that is waiting for its value, or NULL
    struct job_file_position key_place;
};

struct anchor {
    const char *name;
    const struct job_file_node *node;
};

struct parse {
    yaml_parser_t parser;
    struct bytes text;
    struct arena *arena;
    struct job_file_error *error;
    struct level levels[LIMIT_JOB_FILE_DEPTH_MAX];
    size_t depth;
    size_t node_count;
    struct anchor *anchors; // in the arena, in file order
    size_t anchor_count;
    size_t copied_size; // bytes of text that aliases have added
    struct job_file_node *root;
};

bool job_file_fail(struct job_file_error *ret_error, struct job_file_position place, const char *format, ...)
{
    ret_error->place = place;
    FORMAT_TEXT(ret_error->text, format);
    return false;
}

// ---- the tree ----

static void *allocate(struct arena *arena, size_t count, size_t size)
{
    // No limit is needed, because the file size and the number of values are limited
    arena->ceiling = SIZE_MAX;
    void *memory = arena_alloc(arena, count, size);
    assert(memory);
    return memory;
}

static struct job_file_node *new_node(struct arena *arena, enum job_file_kind kind)
{
    struct job_file_node *node = allocate(arena, 1, sizeof *node);
    node->kind = kind;
    return node;
}

struct job_file_node *job_file_scalar(struct arena *arena, const char *text)
{
    struct job_file_node *node = new_node(arena, JOB_FILE_SCALAR);
    node->text = text;
    return node;
}

struct job_file_node *job_file_list(struct arena *arena)
{
    return new_node(arena, JOB_FILE_LIST);
}

struct job_file_node *job_file_map(struct arena *arena)
{
    return new_node(arena, JOB_FILE_MAP);
}

// Makes space for one more item by doubling. Old arrays stay in the arena, which at most doubles memory use.
static void *grow(struct arena *arena, void *array, size_t count, size_t size)
{
    // The capacity doubles each time, so the array is full only if count is 0 or a power of two
    if (count & (count - 1))
        return array;
    void *larger = allocate(arena, count ? 2 * count : 1, size);
    if (count)
        memcpy(larger, array, count * size);
    return larger;
}

void job_file_append(struct arena *arena, struct job_file_node *list, struct job_file_node *item)
{
    list->items = grow(arena, list->items, list->count, sizeof(struct job_file_node *));
    list->items[list->count++] = item;
}

static void add_entry(struct arena *arena, struct job_file_node *map, struct job_file_entry entry)
{
    map->entries = grow(arena, map->entries, map->count, sizeof *map->entries);
    map->entries[map->count++] = entry;
}

void job_file_set(struct arena *arena, struct job_file_node *map, const char *key,
                  struct job_file_node *value)
{
    add_entry(arena, map, (struct job_file_entry){.key = key, .value = value});
}

const struct job_file_node *job_file_find(const struct job_file_node *map, const char *key)
{
    for (size_t i = 0; map && map->kind == JOB_FILE_MAP && i < map->count; i++) {
        if (map->entries[i].key[0] == key[0] && strcmp(map->entries[i].key, key) == 0)
            return map->entries[i].value;
    }
    return NULL;
}

const struct job_file_node *job_file_item(const struct job_file_node *node, size_t index)
{
    if (node->kind != JOB_FILE_LIST)
        return index ? NULL : node;
    return index < node->count ? node->items[index] : NULL;
}

void *job_file_extend(struct arena *arena, const void *items, size_t *count, const void *item, size_t size)
{
    char *copy = allocate(arena, *count + 1, size);
    if (*count)
        memcpy(copy, items, *count * size);
    memcpy(copy + (*count)++ * size, item, size);
    return copy;
}

// ---- libyaml events ----

static struct job_file_position place_of(yaml_mark_t mark)
{
    return (struct job_file_position){mark.line + 1, mark.column + 1};
}

static bool refuse_star(struct parse *parse, struct job_file_position place)
{
    return job_file_fail(parse->error, place,
                         "a value that begins with * needs quotes in YAML: \"*/5 * * * *\"");
}

// Returns the first byte of the character at `mark`, or 0 past the end. Columns count UTF-8 characters.
static char char_at(struct bytes text, yaml_mark_t mark)
{
    size_t at = 0;
    for (; at < text.size && mark.line; at++)
        mark.line -= text.data[at] == '\n';
    for (; at < text.size; at++)
        if ((text.data[at] & 0xc0) != 0x80 && mark.column-- == 0)
            return (char)text.data[at];
    return '\0';
}

static bool refuse_syntax(struct parse *parse)
{
    const yaml_parser_t *parser = &parse->parser;
    struct job_file_position place = place_of(parser->problem_mark);
    const char *context = parser->context ? parser->context : "";
    const char *problem = parser->problem ? parser->problem : "not YAML";
    char found = char_at(parse->text, parser->problem_mark);
    // For a scanner error, libyaml's context_mark points to the start of the token that failed.
    bool is_in_token = parser->error == YAML_SCANNER_ERROR && parser->context;
    bool is_bad_start = is_in_token && parser->context_mark.index == parser->problem_mark.index;
    if (is_in_token && char_at(parse->text, parser->context_mark) == '*')
        return refuse_star(parse, place_of(parser->context_mark));
    if (parser->error == YAML_READER_ERROR)
        return job_file_fail(parse->error, (struct job_file_position){0},
                             "not valid UTF-8 text: %s (byte %zu)", problem, parser->problem_offset);
    if (is_bad_start && found == '\t')
        return job_file_fail(parse->error, place, "YAML must be indented with spaces, not with tabs");
    if (is_bad_start && found && strchr("@`%|>", found))
        return job_file_fail(parse->error, place, "a value that begins with %c needs quotes in YAML", found);
    return job_file_fail(parse->error, place, "%s%s%s", context, context[0] ? ": " : "", problem);
}

static bool add_anchor(struct parse *parse, const yaml_char_t *name, const struct job_file_node *node)
{
    if (!name)
        return true;
    if (parse->anchor_count == ANCHOR_COUNT_MAX)
        return job_file_fail(parse->error, node->place, "more than %d anchors; split the file",
                             ANCHOR_COUNT_MAX);
    const size_t size = strlen((const char *)name) + 1;
    parse->anchors = grow(parse->arena, parse->anchors, parse->anchor_count, sizeof *parse->anchors);
    parse->anchors[parse->anchor_count++] =
        (struct anchor){memcpy(allocate(parse->arena, size, 1), name, size), node};
    return true;
}

static bool add_value(struct parse *parse, struct job_file_node *node)
{
    if (++parse->node_count > JOB_FILE_NODE_COUNT_MAX)
        return job_file_fail(parse->error, node->place, "more than %d values; split the file",
                             JOB_FILE_NODE_COUNT_MAX);
    if (parse->depth == 0) {
        parse->root = node;
        return true;
    }
    struct level *level = &parse->levels[parse->depth - 1];
    if (level->node->kind == JOB_FILE_LIST) {
        job_file_append(parse->arena, level->node, node);
        return true;
    }
    if (level->key) {
        add_entry(parse->arena, level->node, (struct job_file_entry){level->key, level->key_place, node});
        level->key = NULL;
        return true;
    }
    if (node->kind != JOB_FILE_SCALAR)
        return job_file_fail(parse->error, node->place, "a key must be a plain word, not a list or a map");
    level->key = node->text;
    level->key_place = node->place;
    return true;
}

static bool add_scalar(struct parse *parse, const yaml_event_t *event)
{
    struct job_file_position place = place_of(event->start_mark);
    size_t size = event->data.scalar.length;
    if (memchr(event->data.scalar.value, 0, size))
        return job_file_fail(parse->error, place, "a string cannot contain a NUL byte");
    char *text = allocate(parse->arena, size + 1, 1);
    memcpy(text, event->data.scalar.value, size);
    struct job_file_node *node = job_file_scalar(parse->arena, text);
    node->place = place;
    node->place.column += event->data.scalar.style == YAML_SINGLE_QUOTED_SCALAR_STYLE ||
                          event->data.scalar.style == YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    return add_anchor(parse, event->data.scalar.anchor, node) && add_value(parse, node);
}

static bool open_level(struct parse *parse, enum job_file_kind kind, struct job_file_position place,
                       const yaml_char_t *anchor)
{
    struct job_file_node *node = new_node(parse->arena, kind);
    node->place = place;
    if (!add_anchor(parse, anchor, node) || !add_value(parse, node))
        return false;
    if (parse->depth == LIMIT_JOB_FILE_DEPTH_MAX)
        return job_file_fail(parse->error, node->place, "nested more than %d levels deep",
                             LIMIT_JOB_FILE_DEPTH_MAX);
    parse->levels[parse->depth++] = (struct level){.node = node};
    return true;
}

static int compare_entries(const void *a, const void *b)
{
    const struct job_file_entry *const *left = a, *const *right = b;
    int order = strcmp((*left)->key, (*right)->key);
    return order ? order : (*left > *right) - (*left < *right); // equal keys stay in file order
}

static struct job_file_entry **sort_entries(struct arena *arena, const struct job_file_node *map)
{
    struct job_file_entry **sorted = allocate(arena, MAX_OF(map->count, (size_t)1), sizeof *sorted);
    for (size_t i = 0; i < map->count; i++)
        sorted[i] = &map->entries[i];
    qsort(sorted, map->count, sizeof *sorted, compare_entries);
    return sorted;
}

// Replaces the key `<<` by the entries of its maps. The map's own keys win, then those of earlier maps.
static bool merge(struct parse *parse, struct job_file_node *map, const struct job_file_node *sources)
{
    const struct job_file_node *source;
    for (size_t i = 0; (source = job_file_item(sources, i)); i++) {
        if (source->kind != JOB_FILE_MAP)
            return job_file_fail(parse->error, source->place, "`<<` takes a map or a list of maps");
        for (size_t k = 0; k < source->count; k++)
            add_entry(parse->arena, map, source->entries[k]);
    }
    struct job_file_entry **sorted = sort_entries(parse->arena, map);
    size_t count = 0;
    for (size_t i = 1; i < map->count; i++)
        if (strcmp(sorted[i - 1]->key, sorted[i]->key) == 0)
            sorted[i]->value = NULL;
    for (size_t i = 0; i < map->count; i++)
        if (map->entries[i].value && map->entries[i].value != sources)
            map->entries[count++] = map->entries[i];
    map->count = count;
    return true;
}

static bool close_map(struct parse *parse, struct job_file_node *map)
{
    struct job_file_entry **sorted = sort_entries(parse->arena, map);
    for (size_t i = 1; i < map->count; i++) {
        if (strcmp(sorted[i - 1]->key, sorted[i]->key) == 0)
            return job_file_fail(parse->error, sorted[i]->place,
                                 "duplicate key `%.80s`; it is also on line %zu", sorted[i]->key,
                                 sorted[i - 1]->place.line);
    }
    const struct job_file_node *sources = job_file_find(map, "<<");
    return !sources || merge(parse, map, sources);
}

static bool copy_text(struct parse *parse, const char *text, struct job_file_position place)
{
    struct job_file_node *copy = job_file_scalar(parse->arena, text);
    copy->place = place;
    parse->copied_size += strlen(text);
    if (parse->copied_size > LIMIT_JOB_FILE_SIZE_MAX)
        return job_file_fail(parse->error, place, "aliases add more than %d bytes; split the file",
                             LIMIT_JOB_FILE_SIZE_MAX);
    return add_value(parse, copy);
}

// Adds `node` as if it were written out again, so that the limits of a file bound aliases and this recursion.
static bool copy_value(struct parse *parse, const struct job_file_node *node)
{
    if (node->kind == JOB_FILE_SCALAR)
        return copy_text(parse, node->text, node->place);
    if (!open_level(parse, node->kind, node->place, NULL))
        return false;
    const bool is_map = node->kind == JOB_FILE_MAP;
    for (size_t i = 0; i < node->count; i++)
        if ((is_map && !copy_text(parse, node->entries[i].key, node->entries[i].place)) ||
            !copy_value(parse, is_map ? node->entries[i].value : node->items[i]))
            return false;
    parse->depth--;
    return true;
}

static bool add_alias(struct parse *parse, const char *name, struct job_file_position place)
{
    const struct job_file_node *node = NULL;
    for (size_t i = parse->anchor_count; !node && i-- > 0;)
        if (strcmp(parse->anchors[i].name, name) == 0)
            node = parse->anchors[i].node;
    if (!node)
        return job_file_fail(
            parse->error, place,
            "there is no anchor &%.80s above; other text that begins with * needs quotes in YAML", name);
    for (size_t i = 0; i < parse->depth; i++)
        if (parse->levels[i].node == node)
            return job_file_fail(parse->error, place, "*%.80s is inside its own anchor", name);
    return copy_value(parse, node);
}

static bool has_tag(const yaml_event_t *event)
{
    switch (event->type) {
    case YAML_SCALAR_EVENT:
        return event->data.scalar.tag;
    case YAML_SEQUENCE_START_EVENT:
        return event->data.sequence_start.tag;
    case YAML_MAPPING_START_EVENT:
        return event->data.mapping_start.tag;
    default:
        return false;
    }
}

// Handles one parser event. Returns false on error.
static bool handle_event(struct parse *parse, const yaml_event_t *event)
{
    struct job_file_position place = place_of(event->start_mark);
    if (has_tag(event))
        return job_file_fail(parse->error, place,
                             "YAML tags are not supported; quote a value that begins with !");
    switch (event->type) {
    case YAML_DOCUMENT_START_EVENT:
        return !parse->root ||
               job_file_fail(parse->error, place, "found a second document; a file must contain only one");
    case YAML_ALIAS_EVENT:
        return add_alias(parse, (const char *)event->data.alias.anchor, place);
    case YAML_SCALAR_EVENT:
        return add_scalar(parse, event);
    case YAML_SEQUENCE_START_EVENT:
        return open_level(parse, JOB_FILE_LIST, place, event->data.sequence_start.anchor);
    case YAML_MAPPING_START_EVENT:
        return open_level(parse, JOB_FILE_MAP, place, event->data.mapping_start.anchor);
    case YAML_MAPPING_END_EVENT:
        return close_map(parse, parse->levels[--parse->depth].node);
    case YAML_SEQUENCE_END_EVENT:
        parse->depth--;
        return true;
    default:
        return true;
    }
}

static bool run(struct parse *parse)
{
    bool is_done = false;
    while (!is_done) {
        yaml_event_t event;
        if (!yaml_parser_parse(&parse->parser, &event))
            return refuse_syntax(parse);
        bool is_ok = handle_event(parse, &event);
        is_done = event.type == YAML_STREAM_END_EVENT;
        yaml_event_delete(&event);
        if (!is_ok)
            return false;
    }
    return parse->root || job_file_fail(parse->error, (struct job_file_position){1, 1}, "the file is empty");
}

bool job_file_parse(struct bytes text, struct arena *arena, struct job_file_node **ret_root,
                    struct job_file_error *ret_error)
{
    struct parse parse = {.text = text, .arena = arena, .error = ret_error};
    if (text.size > LIMIT_JOB_FILE_SIZE_MAX)
        return job_file_fail(ret_error, (struct job_file_position){0}, "larger than %d bytes; split the file",
                             LIMIT_JOB_FILE_SIZE_MAX);
    if (text.size == 0)
        return job_file_fail(ret_error, (struct job_file_position){1, 1}, "the file is empty");
    if (!yaml_parser_initialize(&parse.parser))
        abort();
    yaml_parser_set_encoding(&parse.parser, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&parse.parser, text.data, text.size);
    bool is_parsed = run(&parse);
    yaml_parser_delete(&parse.parser);
    if (is_parsed)
        *ret_root = parse.root;
    return is_parsed;
}
