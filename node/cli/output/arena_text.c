#include "node/cli/output/arena_text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/calendar/ascii.h"
#include "node/os/file.h"
#include "node/os/path_owner.h"

const char *arena_text_format(struct arena *arena, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    size_t capacity = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
    va_end(arguments);
    char *text = arena_alloc(arena, capacity, 1);
    va_start(arguments, format);
    vsnprintf(text, capacity, format, arguments);
    va_end(arguments);
    return text;
}

const char *arena_text_trim(struct arena *arena, const char *text, size_t size)
{
    for (; size && ascii_is_space(*text); size--)
        text++;
    while (size && ascii_is_space(text[size - 1]))
        size--;
    return arena_text(arena, bytes_of(text, size));
}

const char *arena_text_from_buffer(struct arena *arena, struct buffer *buffer)
{
    const char *text = buffer->size ? arena_text(arena, buffer_view(buffer)) : "";
    buffer_deinit(buffer);
    return text;
}

const char *arena_text_quote(struct arena *arena, const char *word)
{
    struct buffer out = {0};
    const char *c = word;
    while (ascii_is_letter(*c) || ascii_is_digit(*c) || (*c && strchr("_-+./:,@%=", *c)))
        c++;
    if (*word && !*c)
        return word;
    buffer_add_text(&out, "'");
    for (c = word; *c; c++)
        buffer_add(&out, *c == '\'' ? "'\\''" : c, *c == '\'' ? 4 : 1);
    buffer_add_text(&out, "'");
    return arena_text_from_buffer(arena, &out);
}

const char *arena_text_name(struct arena *arena, const char *text, bool keeps_dots)
{
    char *name = arena_alloc(arena, strlen(text) + 1, 1);
    for (size_t i = 0; text[i]; i++) {
        char c = text[i];
        name[i] = ascii_is_letter(c) || ascii_is_digit(c) || c == '_' || (c == '.' && keeps_dots) ? c : '-';
    }
    return name;
}

const char *arena_text_read_file(struct arena *arena, const char *path, const char **ret_text)
{
    struct buffer text = {0};
    int outcome = strcmp(path, "-") == 0 ? file_read(STDIN_FILENO, LIMIT_JOB_FILE_SIZE_MAX, &text)
                                         : path_owner_load(path, LIMIT_JOB_FILE_SIZE_MAX, &text);
    size_t size = text.size;
    *ret_text = arena_text_from_buffer(arena, &text);
    if (outcome < 0)
        return path_owner_explain(path, outcome);
    return size > LIMIT_JOB_FILE_SIZE_MAX ? "it is larger than 1 MiB"
           : strlen(*ret_text) < size     ? "it is not a text file"
                                          : NULL;
}

char *arena_text_load(const char *path, struct buffer *text)
{
    (void)file_load(path, LIMIT_JOB_FILE_SIZE_MAX, text);
    buffer_add_u8(text, 0);
    return (char *)text->data;
}

const char *arena_text_next_line(struct arena *arena, const char **text)
{
    const char *line = *text;
    size_t size = strcspn(line, "\n");
    *text += size + (line[size] == '\n');
    return arena_text(arena, bytes_of(line, size - (size && line[size - 1] == '\r')));
}

bool arena_text_ends_with(const char *text, const char *ending)
{
    return strlen(text) >= strlen(ending) && strcmp(text + strlen(text) - strlen(ending), ending) == 0;
}

const char *arena_text_next_word(struct arena *arena, const char **text)
{
    size_t size = strcspn(*text, " \t");
    const char *word = arena_text_trim(arena, *text, size);
    *text += size + strspn(*text + size, " \t");
    return word;
}

struct bytes arena_text_next_raw_line(struct bytes *text)
{
    const uint8_t *end = memchr(text->data, '\n', text->size);
    struct bytes line = bytes_of(text->data, end ? (size_t)(end - text->data) + 1 : text->size);
    *text = bytes_of(text->data + line.size, text->size - line.size);
    return line;
}

bool arena_text_is_among(const char *word, const char *words)
{
    while (*words) {
        size_t size = strcspn(words, " ");
        if (size == strlen(word) && strncmp(word, words, size) == 0)
            return true;
        words += size + (words[size] == ' ');
    }
    return false;
}

bool arena_text_number(const char *text, uint64_t max, uint64_t *ret_number)
{
    size_t size = strspn(text, "0123456789");
    if (size == 0 || size > 18 || text[size] || strtoull(text, NULL, 10) > max)
        return false;
    *ret_number = strtoull(text, NULL, 10);
    return true;
}
