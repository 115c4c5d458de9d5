#include "node/runner/masking/secret_forms.h"

#include "proto/base/unicode.h"

#include <sodium.h>
#include <string.h>

enum {
    GROWTH_MAX = 6,           // no encoding makes more than this of one byte
    FORMAT_SIZE = 64,         // the free space that buffer_add_format() wants
    DIGIT_COUNT_MIN = 8,      // fewer digits of base64 or hexadecimal would occur by chance in other data
    HEX_VALUE_SIZE_MAX = 256, // longer values are not printed in hexadecimal, and their patterns cost memory
};

static const char LOWER_HEX[] = "0123456789abcdef", UPPER_HEX[] = "0123456789ABCDEF";
#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

// --- escaping ---

struct escaping {
    // Appends the first character of `text`, and returns how many bytes that was.
    size_t (*add)(const struct escaping *escaping, struct bytes text, struct buffer *out);
    const char *characters; // those that `add` treats specially
    const char *text;       // for URLs and \x, the digits; for quotes, the replacement
    bool is_ascii;          // other characters are escaped too
};

static bool is_among(uint32_t character, const char *set)
{
    return character && character < 0x80 && strchr(set, (int)character);
}

// RFC 3986. `characters` stay as they are, but a space among them becomes a plus.
static size_t add_url(const struct escaping *escaping, struct bytes text, struct buffer *out)
{
    const uint8_t byte = text.data[0];
    if (is_among(byte, ALPHANUMERIC "-._") || is_among(byte, escaping->characters))
        buffer_add_u8(out, byte == ' ' ? '+' : byte);
    else
        buffer_add(out, (const char[]){'%', escaping->text[byte >> 4], escaping->text[byte & 15]}, 3);
    return 1;
}

// Puts a backslash before `characters`. With `is_ascii`, writes a tab and unprintable bytes as in C.
static size_t add_backslashed(const struct escaping *escaping, struct bytes text, struct buffer *out)
{
    const uint8_t byte = text.data[0];
    if (is_among(byte, escaping->characters))
        buffer_add_u8(out, '\\');
    if (!escaping->is_ascii || (byte >= ' ' && byte <= '~'))
        buffer_add_u8(out, byte);
    else if (byte == '\t')
        buffer_add_text(out, "\\t");
    else if (escaping->text)
        buffer_add(out, (const char[]){'\\', 'x', escaping->text[byte >> 4], escaping->text[byte & 15]}, 4);
    else
        buffer_add_format(out, "\\%03o", byte);
    return 1;
}

static size_t add_replaced(const struct escaping *escaping, struct bytes text, struct buffer *out)
{
    if (is_among(text.data[0], escaping->characters))
        buffer_add_text(out, escaping->text);
    else
        buffer_add_u8(out, text.data[0]);
    return 1;
}

// HTML and XML. `characters` become entities; `text` is that of the apostrophe.
static size_t add_entity(const struct escaping *escaping, struct bytes text, struct buffer *out)
{
    static const char SPECIAL[] = "&<>\"'";
    const char *const entities[] = {"&amp;", "&lt;", "&gt;", "&quot;", escaping->text};
    if (is_among(text.data[0], escaping->characters))
        buffer_add_text(out, entities[strchr(SPECIAL, text.data[0]) - SPECIAL]);
    else
        buffer_add_u8(out, text.data[0]);
    return 1;
}

// RFC 8259. `characters` are escaped although they need not be.
static size_t add_json(const struct escaping *escaping, struct bytes text, struct buffer *out)
{
    static const char SHORT[] = "\"\\/\b\f\r\t", LETTERS[] = "\"\\/bfrt";
    uint32_t character = text.data[0];
    const size_t size = escaping->is_ascii ? unicode_decode(text, &character) : 0;
    if (size <= 1 && character >= ' ' && !is_among(character, "\"\\") &&
        !is_among(character, escaping->characters))
        buffer_add_u8(out, text.data[0]);
    else if (is_among(character, SHORT))
        buffer_add_format(out, "\\%c", LETTERS[strchr(SHORT, (int)character) - SHORT]);
    else if (character > 0xffff) // a surrogate pair
        buffer_add_format(out, "\\u%04x\\u%04x", 0xd7c0 + (character >> 10), 0xdc00 + (character & 0x3ff));
    else
        buffer_add_format(out, "\\u%04x", character);
    return size ? size : 1;
}

static const struct escaping ESCAPINGS[] = {
    {add_url, "~", UPPER_HEX, true},                            // most libraries
    {add_url, "~", LOWER_HEX, true},                            // curl, in places
    {add_url, "~/", UPPER_HEX, true},                           // Python's quote()
    {add_url, "~ ", UPPER_HEX, true},                           // forms in Python and Go
    {add_url, "* ", UPPER_HEX, true},                           // forms in browsers and Java
    {add_url, "~!*'()", UPPER_HEX, true},                       // JavaScript's encodeURIComponent()
    {add_url, "~$&+,;=", UPPER_HEX, true},                      // the password of a URL in Go
    {add_json, "", NULL, false},                                // most libraries
    {add_json, "", NULL, true},                                 // Python
    {add_json, "/", NULL, true},                                // PHP
    {add_json, "<>&", NULL, false},                             // Go
    {add_replaced, "'", "'\\''", false},                        // bash -x
    {add_replaced, "'", "'\"'\"'", false},                      // dash's `set`, Python's shlex
    {add_replaced, "'", "''", false},                           // SQL, YAML
    {add_backslashed, "\\'", NULL, true},                       // $'...' in bash -x; Python's repr()
    {add_backslashed, "\\\"$`", NULL, false},                   // bash's `export -p`
    {add_backslashed, " !\"$&'()*,;<>?[\\]^`{|}", NULL, false}, // printf %q
    {add_backslashed, "\\'", NULL, false},                      // Python's repr() of text that is not ASCII
    {add_backslashed, "\\'", LOWER_HEX, true},                  // Python's bytes
    {add_backslashed, "\\", LOWER_HEX, true},                   // the same in double quotes
    {add_entity, "&<>", "", false},                             // XML text
    {add_entity, "&<>\"'", "&apos;", false},                    // XML attributes
    {add_entity, "&<>\"'", "&#39;", false},                     // HTML
    {add_entity, "&<>\"'", "&#x27;", false},                    // Python's html.escape()
};

// --- base64 and hexadecimal ---

struct radix {
    const char *digits;
    size_t bit_count; // per digit
    size_t line_size; // digits per line, or 0 for one line
};

static const struct radix RADIXES[] = {
    {ALPHANUMERIC "+/", 6, 0},                                         // RFC 4648
    {ALPHANUMERIC "-_", 6, 0},                                         // its variant for URLs
    {ALPHANUMERIC "+/", 6, 76},                                        // base64(1)
    {ALPHANUMERIC "+/", 6, 64},                                        // openssl
    {LOWER_HEX, 4, 0},          {UPPER_HEX, 4, 0}, {LOWER_HEX, 4, 60}, // xxd -p
};

// Appends the digits that depend on `value` alone, if its first `bit` bits share a digit with what precedes
// it. `out` has room for them.
static void add_digits(const struct radix *radix, struct bytes value, size_t bit, struct buffer *out)
{
    for (size_t count = 0; bit + radix->bit_count <= 8 * value.size; bit += radix->bit_count, count++) {
        const size_t at = bit / 8;
        const unsigned pair = (unsigned)value.data[at] << 8 | (at + 1 < value.size ? value.data[at + 1] : 0U);
        if (count && radix->line_size && count % radix->line_size == 0)
            buffer_add_u8(out, '\n');
        out->data[out->size++] =
            (uint8_t)radix->digits[(pair << bit % 8 & 0xffff) >> (16 - radix->bit_count)];
    }
}

// --- listing ---

struct escaped_byte {
    uint8_t text[GROWTH_MAX + 1];
    uint8_t size; // 0 until it is known
};

struct listing {
    secret_forms_visit *visit;
    void *context;
    struct buffer form; // owned; never grows, because that would leave copies that nothing erases
    struct escaped_byte cache[COUNT_OF(ESCAPINGS)][UINT8_MAX + 1];
};

static void list_digits(struct listing *listing, struct bytes value)
{
    for (const struct radix *radix = RADIXES; radix < RADIXES + COUNT_OF(RADIXES); radix++) {
        if (radix->bit_count == 4 && value.size > HEX_VALUE_SIZE_MAX)
            continue;
        // Within other data, such as "user:" in basic authentication, base64 has three alignments.
        const size_t alignment_count = radix->bit_count == 6 && !radix->line_size ? 3 : 1;
        for (size_t i = 0; i < alignment_count; i++) {
            listing->form.size = 0;
            add_digits(radix, value, 2 * i, &listing->form);
            if (listing->form.size >= DIGIT_COUNT_MIN)
                listing->visit(listing->context, buffer_view(&listing->form));
        }
    }
}

// Sets the form to the escaped line. Most bytes are looked up, as there can be 3 million for one job.
static void escape_line(struct listing *listing, const struct escaping *escaping, struct bytes line)
{
    struct escaped_byte *cache = listing->cache[escaping - ESCAPINGS];
    uint8_t *form = listing->form.data;
    size_t size = 0;
    for (size_t at = 0; at < line.size;) {
        struct escaped_byte *known = &cache[line.data[at]];
        if (known->size) {
            memcpy(form + size, known, sizeof *known); // one store; the excess is overwritten or ignored
            size += known->size;
            at++;
            continue;
        }
        const bool depends_on_next = escaping->add == add_json && escaping->is_ascii && line.data[at] >= 0x80;
        listing->form.size = size;
        at += escaping->add(escaping, bytes_of(line.data + at, line.size - at), &listing->form);
        if (!depends_on_next) {
            known->size = (uint8_t)(listing->form.size - size);
            memcpy(known->text, form + size, known->size);
        }
        size = listing->form.size;
    }
    listing->form.size = size;
}

static void list_line(struct listing *listing, struct bytes line)
{
    listing->visit(listing->context, line);
    for (const struct escaping *escaping = ESCAPINGS; escaping < ESCAPINGS + COUNT_OF(ESCAPINGS);
         escaping++) {
        escape_line(listing, escaping, line);
        if (!bytes_equal(buffer_view(&listing->form), line))
            listing->visit(listing->context, buffer_view(&listing->form));
    }
}

static struct bytes trim(struct bytes text)
{
    static const char SPACES[] = " \t\n\v\f\r";
    while (text.size && is_among(text.data[0], SPACES))
        text = bytes_of(text.data + 1, text.size - 1);
    while (text.size && is_among(text.data[text.size - 1], SPACES))
        text.size--;
    return text;
}

void secret_forms_list(struct bytes value, size_t size_min, secret_forms_visit *visit, void *context)
{
    struct listing listing = {.visit = visit, .context = context};
    value = trim(value);
    if (value.size < size_min)
        return;
    GROW(listing.form.data, GROWTH_MAX * value.size + FORMAT_SIZE, listing.form.capacity);
    visit(context, value);
    list_digits(&listing, value);
    for (size_t begin = 0, end = 0; begin < value.size; begin = end + 1) {
        const uint8_t *newline = memchr(value.data + begin, '\n', value.size - begin);
        end = newline ? (size_t)(newline - value.data) : value.size;
        const struct bytes line = trim(bytes_of(value.data + begin, end - begin));
        if (line.size >= size_min)
            list_line(&listing, line);
    }
    sodium_memzero(listing.form.data, listing.form.capacity);
    sodium_memzero(listing.cache, sizeof listing.cache);
    buffer_deinit(&listing.form);
}
