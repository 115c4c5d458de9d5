#include "node/runner/dns/resolver.h"

#include <stdlib.h>
#include <string.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/os/socket.h"
#include "node/os/worker.h"

struct found { // sorted, so that round-robin DNS does not look like a change
    struct address addresses[LIMIT_ADDRESS_COUNT_MAX];
    size_t count;
};

enum { ADVERTISE, SEED, KIND_COUNT };

static const struct {
    const char *option;
    uint16_t port;
} KINDS[KIND_COUNT] = {[ADVERTISE] = {"--advertise", 0}, [SEED] = {"--seed", SOCKET_PORT_DEFAULT}};

struct resolver {
    struct resolver_config wish;
    // Last resolved addresses and current error of each name. Used only by the resolver thread.
    struct socket_lookup last[KIND_COUNT][LIMIT_ADDRESS_COUNT_MAX];
    struct worker worker; // its mutex guards the members below
    struct found found[KIND_COUNT], written[KIND_COUNT];
    bool is_first_over, is_closing;
    char texts[KIND_COUNT * LIMIT_ADDRESS_COUNT_MAX][ADDRESS_TEXT_SIZE];
};

// --- resolver thread ---

static int compare(const void *left, const void *right)
{
    const struct address *a = left, *b = right;
    int order = memcmp(a->ip, b->ip, sizeof a->ip);
    return order ? order : a->ip_size != b->ip_size ? a->ip_size - b->ip_size : a->port - b->port;
}

static void add_all(struct found *found, const struct socket_lookup *lookup)
{
    for (size_t i = 0; i < lookup->count && found->count < COUNT_OF(found->addresses); i++)
        found->addresses[found->count++] = lookup->addresses[i];
}

// Resolves all names of one kind. Returns false if any lookup fails.
static bool look_up(struct resolver *places, size_t kind, struct found *ret)
{
    const char *const *texts = kind == SEED ? places->wish.seeds : places->wish.advertise;
    size_t count = kind == SEED ? places->wish.seed_count : places->wish.advertise_count;
    bool all_resolved = true;
    *ret = (struct found){0};
    for (size_t i = 0; i < count; i++) {
        struct socket_lookup lookup;
        struct socket_lookup *last = &places->last[kind][i];
        bool is_known = socket_look_up(texts[i], KINDS[kind].port, &lookup);
        if (!is_known && !last->why)
            process_log_log(EFFECT_WARNING, "%s %s: %s; retrying every few seconds", KINDS[kind].option,
                            texts[i], lookup.why);
        if (is_known)
            *last = lookup;
        last->why = lookup.why;
        all_resolved &= is_known;
        add_all(ret, last);
    }
    qsort(ret->addresses, ret->count, sizeof ret->addresses[0], compare);
    return all_resolved;
}

// Resolves all names and publishes the result. Returns the time of the next refresh.
static uint64_t look_up_all(struct resolver *places)
{
    struct found found[KIND_COUNT];
    bool all_resolved = true;
    for (size_t kind = 0; kind < KIND_COUNT; kind++)
        all_resolved &= look_up(places, kind, &found[kind]);
    pthread_mutex_lock(&places->worker.mutex);
    memcpy(places->found, found, sizeof found);
    places->is_first_over = true;
    pthread_cond_broadcast(&places->worker.change);
    pthread_mutex_unlock(&places->worker.mutex);
    return clock_now_ms() + (all_resolved ? RESOLVER_REFRESH_MS : RESOLVER_RETRY_MS);
}

static void *serve(void *argument)
{
    struct resolver *places = argument;
    for (;;) {
        uint64_t until_ms = look_up_all(places);
        pthread_mutex_lock(&places->worker.mutex);
        while (!places->is_closing && worker_wait(&places->worker, until_ms))
            continue;
        if (places->is_closing)
            break;
        pthread_mutex_unlock(&places->worker.mutex);
    }
    if (worker_release(&places->worker))
        free(places);
    return NULL;
}

// --- runner thread ---

static bool has_names(const struct resolver_config *wish)
{
    struct address address;
    bool has_name = false;
    for (size_t i = 0; i < wish->advertise_count; i++)
        has_name |= !address_parse(wish->advertise[i], 0, &address);
    for (size_t i = 0; i < wish->seed_count; i++)
        has_name |= !address_parse(wish->seeds[i], 0, &address);
    return has_name;
}

struct resolver *resolver_open(const struct resolver_config *wish)
{
    struct resolver *places = base_alloc(1, sizeof *places);
    places->wish = *wish;
    worker_init(&places->worker);
    if (!has_names(wish) || worker_start(&places->worker, serve, places, 0) != 0)
        (void)look_up_all(places);
    return places;
}

size_t resolver_write(struct resolver *places, const char **words)
{
    uint64_t until_ms = clock_now_ms() + RESOLVER_WAIT_MS;
    size_t count = 0;
    pthread_mutex_lock(&places->worker.mutex);
    while (!places->is_first_over && worker_wait(&places->worker, until_ms))
        continue;
    memcpy(places->written, places->found, sizeof places->found);
    pthread_mutex_unlock(&places->worker.mutex);
    for (size_t kind = 0; kind < KIND_COUNT; kind++)
        for (size_t i = 0; i < places->written[kind].count; i++) {
            char *text = places->texts[count / 2];
            address_print(&places->written[kind].addresses[i], text);
            words[count++] = KINDS[kind].option;
            words[count++] = text;
        }
    return count;
}

static bool is_equal(const struct found *a, const struct found *b)
{
    bool is_equal = a->count == b->count;
    for (size_t i = 0; i < a->count && is_equal; i++)
        is_equal = address_equal(&a->addresses[i], &b->addresses[i]);
    return is_equal;
}

bool resolver_have_changed(struct resolver *places)
{
    bool has_moved = false;
    pthread_mutex_lock(&places->worker.mutex);
    for (size_t kind = 0; kind < KIND_COUNT; kind++)
        has_moved |= !is_equal(&places->found[kind], &places->written[kind]);
    pthread_mutex_unlock(&places->worker.mutex);
    return has_moved;
}

void resolver_close(struct resolver *places)
{
    pthread_mutex_lock(&places->worker.mutex);
    places->is_closing = true;
    pthread_cond_broadcast(&places->worker.change);
    if (worker_release(&places->worker))
        free(places);
}
