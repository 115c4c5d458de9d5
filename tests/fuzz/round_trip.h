// round_trip.h - macros that generate round-trip checks for codecs: decoding and encoding a second time must
// give the same bytes, and the arena must stay within its limit.
#ifndef TESTS_FUZZ_ROUND_TRIP_H
#define TESTS_FUZZ_ROUND_TRIP_H

#include <stdlib.h>

#include "proto/base/arena.h"

#define ROUND_TRIP_END                                                                                       \
    assert(arena.used <= arena.ceiling);                                                                     \
    buffer_deinit(&once);                                                                                    \
    buffer_deinit(&twice);                                                                                   \
    arena_deinit(&arena);                                                                                    \
    return is_accepted;

// Defines round_NAME(body), which round-trips a struct `type` and returns whether NAME_decode accepted
// `body`.
#define ROUND_TRIP(type, name)                                                                               \
    static bool round_##name(struct bytes body)                                                              \
    {                                                                                                        \
        struct arena arena = {0};                                                                            \
        struct buffer once = {0}, twice = {0};                                                               \
        struct type value;                                                                                   \
        bool is_accepted = name##_decode(body, &arena, &value) == 0;                                         \
        if (is_accepted) {                                                                                   \
            name##_encode(&value, &once);                                                                    \
            int outcome = name##_decode(buffer_view(&once), &arena, &value);                                 \
            assert(outcome == 0);                                                                            \
            name##_encode(&value, &twice);                                                                   \
            assert(bytes_equal(buffer_view(&once), buffer_view(&twice)));                                    \
        }                                                                                                    \
        ROUND_TRIP_END                                                                                       \
    }

// Like ROUND_TRIP, for lists of struct `type`.
#define ROUND_TRIP_LIST(type, name)                                                                          \
    static bool round_##name(struct bytes body)                                                              \
    {                                                                                                        \
        struct arena arena = {0};                                                                            \
        struct buffer once = {0}, twice = {0};                                                               \
        struct type *items;                                                                                  \
        size_t count;                                                                                        \
        bool is_accepted = name##_decode(body, &arena, &items, &count) == 0;                                 \
        if (is_accepted) {                                                                                   \
            name##_encode(items, count, &once);                                                              \
            int outcome = name##_decode(buffer_view(&once), &arena, &items, &count);                         \
            assert(outcome == 0);                                                                            \
            name##_encode(items, count, &twice);                                                             \
            assert(bytes_equal(buffer_view(&once), buffer_view(&twice)));                                    \
        }                                                                                                    \
        ROUND_TRIP_END                                                                                       \
    }

// Defines accepts_NAME(value), which encodes `value` and returns whether the decoder accepts it. The decoder
// gets a copy of the exact size, so that the sanitizer catches reads past the end.
#define ROUND_TRIP_ACCEPTS(type, name)                                                                       \
    static bool accepts_##name(const struct type *value)                                                     \
    {                                                                                                        \
        struct buffer body = {0};                                                                            \
        name##_encode(value, &body);                                                                         \
        uint8_t *exact = base_copy(body.data, body.size);                                                    \
        bool is_accepted = round_##name(bytes_of(exact, body.size));                                         \
        free(exact);                                                                                         \
        buffer_deinit(&body);                                                                                \
        return is_accepted;                                                                                  \
    }

#define ROUND_TRIP_LIST_ACCEPTS(type, name)                                                                  \
    static bool accepts_##name(const struct type *items, size_t count)                                       \
    {                                                                                                        \
        struct buffer body = {0};                                                                            \
        name##_encode(items, count, &body);                                                                  \
        uint8_t *exact = base_copy(body.data, body.size);                                                    \
        bool is_accepted = round_##name(bytes_of(exact, body.size));                                         \
        free(exact);                                                                                         \
        buffer_deinit(&body);                                                                                \
        return is_accepted;                                                                                  \
    }

#endif
