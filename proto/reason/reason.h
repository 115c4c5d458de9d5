// reason.h - reasons: structured codes with typed arguments that say why something happened, and their
// rendering as English.
//
// A reason is stored and sent in packed form: a short zero-terminated UTF-8 string, or "" for no reason.
// Records, frames and jobs hold it as `const char *`; it is copied like any string and compared with strcmp.
// Programs decide by reason_code() and the argument accessors. Only output goes through reason_text().
//
//     reason = clause*
//     clause = STX code-name (US argument)* ETX      STX = 0x02, ETX = 0x03, US = 0x1f
//
// An argument is a decimal number, a text without those three bytes, or a nested reason. The first clause is
// the main one; further clauses add detail and are rendered after "; ". Every function accepts any string, so
// a decoder checks only size and UTF-8: an unknown code is rendered by name, and missing arguments are "" or
// 0.
//
// The codes are the rows of reason_table.h. A template names its arguments in the order they are passed:
//
//     {node} text    {count:number}    {limit:duration} ms    {until:time} Unix ms    {cause:reason} nested
//     {job:job} "namespace/name", shown without "main/"       [ by {user}] omitted if the argument is "" or 0
//
// An argument may be used again by name alone. One that only programs need is written {?name} or
// {?name:type}. A `|` marks the rest of a template as advice, which reason_text_brief() omits.
//
// The templates are the only source of advice for a code. A `^` precedes the command that is safe to paste,
// or an `@` if it must run on the node concerned. Between backticks it is part of the sentence; otherwise it
// ends the template and is not rendered. Its only variable is the job: JOB, or an argument that names it.
// The rows of reason_table_advice.h are the exception, because no other node chooses their arguments.
#ifndef PROTO_REASON_REASON_H
#define PROTO_REASON_REASON_H

#include "proto/base/name_validation.h"
#include "proto/reason/reason_table.h"

enum {
    REASON_ARGUMENT_COUNT_MAX = 8,
    REASON_SIZE = 512,          // maximum size of a packed reason, including its NUL; see reason_copy
    REASON_ARGUMENT_SIZE = 256, // maximum size of a text argument; longer ones are truncated
};

enum reason_code {
    REASON_NONE,    // the empty reason
    REASON_UNKNOWN, // a code that this version does not know
#define REASON_ROW(name, class, template) REASON_##name,
    REASON_TABLE(REASON_ROW)
#undef REASON_ROW
        REASON_CODE_COUNT
};

struct reason { // a zeroed struct means no reason
    char packed[REASON_SIZE];
};

struct reason_text {
    char text[LIMIT_TEXT_SIZE_MAX + 1];
};

// ---- building ----

// Builds a struct reason from a code and its arguments, as in reason_make(REASON_WAIT_LIMIT_GROUP, limit_ms,
// group). Takes up to 8 arguments, each an integer or a string (NULL counts as ""). Their number and types
// must match the code's message template.
#define reason_make(...) REASON_PICK_(__VA_ARGS__, 8, 7, 6, 5, 4, 3, 2, 1, 0, 0)(__VA_ARGS__)
// Expands to the encoded form of a reason without arguments, as a string constant. Example:
// REASON_CONST(DRAINED).
#define REASON_CONST(name) (&("\2" #name "\3")[0 * REASON_##name])

// Appends the encoded reason `packed` to `reason`, as further detail.
void reason_append(struct reason *reason, const char *packed);
// Copies an encoded reason into an array of `size` bytes. If it does not fit, long text arguments are
// shortened with "...", so that the codes and numbers survive. If that is not enough, the end is cut off at a
// character boundary.
void reason_copy(char *out, size_t size, const char *packed);

// ---- inspecting an encoded reason; NULL is treated as "" ----

// Returns the code of the main (first) clause of an encoded reason.
enum reason_code reason_code(const char *packed);
// Returns the class of the main (first) clause of an encoded reason.
enum reason_class reason_class(const char *packed);
// Returns the first clause with this code, nested ones included, or NULL. The result points into `packed`.
const char *reason_find(const char *packed, enum reason_code code);
// These functions return an argument of a reason's first clause, given its name in the message template, or 0
// or "" if there is none. A nested reason is returned in encoded form.
int64_t reason_number(const char *packed, const char *name);
struct reason_text reason_string(const char *packed, const char *name);

// Returns true if a clause has advice or names a command. The fix for any other problem of a job is an edit.
bool reason_has_advice(const char *packed);

struct reason_command {
    char text[64 + NAME_JOB_SIZE]; // "" if there is none
    bool is_remote;
};
// Returns the command of the last, and so most specific, clause that has one. It contains `job` but no
// argument of the reason, which another node may have written.
struct reason_command reason_command(const char *packed, const char *job);
// Returns the command of a code of class ADVICE, with its arguments. The caller must have made the reason.
struct reason_text reason_advice_command(const char *packed);

// ---- output ----

struct reason_clock { // A callback that appends a time to `out` in the format that the user should see.
    void (*print)(const void *context, int64_t wall_ms, struct buffer *out);
    const void *context;
};

// Render a reason as English text. Times are RFC 3339 in UTC unless `clock` is given.
struct reason_text reason_text(const char *packed);
struct reason_text reason_text_local(const char *packed, const struct reason_clock *clock);
// The text of a code of class ADVICE, as in reason_advice(REASON_ADVICE_UNDRAIN, node).
#define reason_advice(...) (reason_text(reason_make(__VA_ARGS__).packed).text)
// Like reason_text_local(), but omits the part of the text that advises what to do next. For callers that
// give that advice themselves.
struct reason_text reason_text_brief(const char *packed, const struct reason_clock *clock);
// Returns the stable lower-case name of the first clause's code, such as "paused"; "" for no reason.
struct reason_text reason_name(const char *packed);
// Appends a JSON array with one object per clause: [{"code":"paused","user":"ann","until":0}].
void reason_add_json(const char *packed, struct buffer *out);

#ifdef KATYDID_TESTING
// Turns garbling of all letters and digits in rendered reasons on or off. Tests use it to show that no code
// depends on the wording.
void reason_scramble(bool is_on);
#endif

// ---- the implementation of reason_make ----

struct reason_value {
    const char *text; // NULL if the value is a number
    int64_t number;
};
struct reason_value reason_value_text(const char *text);
struct reason_value reason_value_signed(int64_t number);
struct reason_value reason_value_unsigned(uint64_t number);
struct reason reason_pack(enum reason_code code, size_t count, const struct reason_value *values);

// clang-format off
#define REASON_V_(x) _Generic((x), char *: reason_value_text, const char *: reason_value_text, \
    unsigned long: reason_value_unsigned, unsigned long long: reason_value_unsigned, \
    default: reason_value_signed)(x)
#define REASON_PICK_(code, a, b, c, d, e, f, g, h, count, ...) REASON_MAKE_##count
#define REASON_PACK_(code, count, ...) reason_pack(code, count, (const struct reason_value[]){__VA_ARGS__})
#define REASON_V2_(a, b) REASON_V_(a), REASON_V_(b)
#define REASON_V4_(a, b, c, d) REASON_V2_(a, b), REASON_V2_(c, d)
#define REASON_MAKE_0(code) reason_pack(code, 0, NULL)
#define REASON_MAKE_1(code, a) REASON_PACK_(code, 1, REASON_V_(a))
#define REASON_MAKE_2(code, ...) REASON_PACK_(code, 2, REASON_V2_(__VA_ARGS__))
#define REASON_MAKE_3(code, a, ...) REASON_PACK_(code, 3, REASON_V_(a), REASON_V2_(__VA_ARGS__))
#define REASON_MAKE_4(code, ...) REASON_PACK_(code, 4, REASON_V4_(__VA_ARGS__))
#define REASON_MAKE_5(code, a, ...) REASON_PACK_(code, 5, REASON_V_(a), REASON_V4_(__VA_ARGS__))
#define REASON_MAKE_6(code, a, b, ...) REASON_PACK_(code, 6, REASON_V2_(a, b), REASON_V4_(__VA_ARGS__))
#define REASON_MAKE_7(code, a, b, c, ...) REASON_PACK_(code, 7, REASON_V_(a), REASON_V2_(b, c), REASON_V4_(__VA_ARGS__))
#define REASON_MAKE_8(code, a, b, c, d, ...) REASON_PACK_(code, 8, REASON_V4_(a, b, c, d), REASON_V4_(__VA_ARGS__))
// clang-format on

#endif
