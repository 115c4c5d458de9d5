#include "node/runner/dns/resolver.h"

#include <stdlib.h>
#include <string.h>

#include "node/os/clock.h"
#include "node/os/process_log.h"
#include "node/os/socket_address.h"
#include "node/os/worker_thread.h"

struct found { // Resolved addresses, sorted so that round-robin DNS does not look like a change.
    struct address addresses[LIMIT_ADDRESS_COUNT_MAX];
    size_t count;
};

enum { ADVERTISE, SEED, KIND_COUNT };

static const struct {
    const char *option;
    uint16_t port;
} KINDS[KIND_COUNT] = {[ADVERTISE] = {"--advertise", 0}, [SEED] = {"--seed", SOCKET_PORT_DEFAULT}};

struct resolver {
    struct resolver_config config;
    // Last resolved addresses and current error of each name. Used only by the resolver thread.
    struct socket_lookup last[KIND_COUNT][LIMIT_ADDRESS_COUNT_MAX];
    size_t surplus_counts[KIND_COUNT]; // addresses that did not fit; likewise
    struct worker worker;              // its mutex guards the members below
    struct found found[KIND_COUNT], written[KIND_COUNT];
    bool has_result, is_closing;
    char texts[KIND_COUNT * LIMIT_ADDRESS_COUNT_MAX][ADDRESS_TEXT_SIZE];
};

// --- resolver thread ---

static int compare(const void *left, const void *right)
{
    const struct address *a = left, *b = right;
    int order = memcmp(a->ip, b->ip, sizeof a->ip);
    return order ? order : a->ip_size != b->ip_size ? a->ip_size - b->ip_size : a->port - b->port;
}

// Resolves all names of one kind. Returns false if any lookup fails.
static bool resolve(struct resolver *resolver, size_t kind, struct found *ret)
{
    const char *const *texts = kind == SEED ? resolver->config.seeds : resolver->config.advertise;
    size_t count = kind == SEED ? resolver->config.seed_count : resolver->config.advertise_count;
    bool all_resolved = true;
    size_t total = 0;
    *ret = (struct found){0};
    for (size_t i = 0; i < count; i++) {
        struct socket_lookup lookup;
        struct socket_lookup *last = &resolver->last[kind][i];
        bool is_resolved = socket_resolve(texts[i], KINDS[kind].port, &lookup);
        if (!is_resolved && !last->why)
            process_log(EFFECT_WARNING, "%s %s: %s; retrying every few seconds", KINDS[kind].option, texts[i],
                        lookup.why);
        if (is_resolved)
            *last = lookup;
        last->why = lookup.why;
        all_resolved &= is_resolved;
        total += last->count;
        for (size_t k = 0; k < last->count && ret->count < COUNT_OF(ret->addresses); k++)
            ret->addresses[ret->count++] = last->addresses[k];
    }
    if (total - ret->count > resolver->surplus_counts[kind])
        process_log(EFFECT_WARNING, "%s: the names have %zu addresses, and only the first %zu are used",
                    KINDS[kind].option, total, ret->count);
    resolver->surplus_counts[kind] = total - ret->count;
    qsort(ret->addresses, ret->count, sizeof ret->addresses[0], compare);
    return all_resolved;
}

// Resolves all names and publishes the result. Returns the time of the next refresh.
static uint64_t resolve_all(struct resolver *resolver)
{
    struct found found[KIND_COUNT];
    bool all_resolved = true;
    for (size_t kind = 0; kind < KIND_COUNT; kind++)
        all_resolved &= resolve(resolver, kind, &found[kind]);
    pthread_mutex_lock(&resolver->worker.mutex);
    memcpy(resolver->found, found, sizeof found);
    resolver->has_result = true;
    pthread_cond_broadcast(&resolver->worker.change);
    pthread_mutex_unlock(&resolver->worker.mutex);
    return clock_now_ms() + (all_resolved ? RESOLVER_REFRESH_MS : RESOLVER_RETRY_MS);
}

static void *resolver_thread(void *argument)
{
    struct resolver *resolver = argument;
    for (;;) {
        uint64_t until_ms = resolve_all(resolver);
        pthread_mutex_lock(&resolver->worker.mutex);
        while (!resolver->is_closing && worker_wait(&resolver->worker, until_ms))
            continue;
        if (resolver->is_closing)
            break;
        pthread_mutex_unlock(&resolver->worker.mutex);
    }
    if (worker_release(&resolver->worker))
        free(resolver);
    return NULL;
}

// --- runner thread ---

static bool has_names(const struct resolver_config *config)
{
    struct address address;
    bool has_name = false;
    for (size_t i = 0; i < config->advertise_count; i++)
        has_name |= !address_parse(config->advertise[i], 0, &address);
    for (size_t i = 0; i < config->seed_count; i++)
        has_name |= !address_parse(config->seeds[i], 0, &address);
    return has_name;
}

struct resolver *resolver_open(const struct resolver_config *config)
{
    struct resolver *resolver = base_alloc(1, sizeof *resolver);
    resolver->config = *config;
    worker_init(&resolver->worker);
    if (!has_names(config) || worker_start(&resolver->worker, resolver_thread, resolver, 0) != 0)
        (void)resolve_all(resolver);
    return resolver;
}

size_t resolver_write(struct resolver *resolver, const char **words)
{
    uint64_t until_ms = clock_now_ms() + RESOLVER_WAIT_MS;
    size_t count = 0;
    pthread_mutex_lock(&resolver->worker.mutex);
    while (!resolver->has_result && worker_wait(&resolver->worker, until_ms))
        continue;
    memcpy(resolver->written, resolver->found, sizeof resolver->found);
    pthread_mutex_unlock(&resolver->worker.mutex);
    for (size_t kind = 0; kind < KIND_COUNT; kind++)
        for (size_t i = 0; i < resolver->written[kind].count; i++) {
            char *text = resolver->texts[count / 2];
            address_print(&resolver->written[kind].addresses[i], text);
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

bool resolver_has_changed(struct resolver *resolver)
{
    bool has_changed = false;
    pthread_mutex_lock(&resolver->worker.mutex);
    for (size_t kind = 0; kind < KIND_COUNT; kind++)
        has_changed |= !is_equal(&resolver->found[kind], &resolver->written[kind]);
    pthread_mutex_unlock(&resolver->worker.mutex);
    return has_changed;
}

void resolver_close(struct resolver *resolver)
{
    pthread_mutex_lock(&resolver->worker.mutex);
    resolver->is_closing = true;
    pthread_cond_broadcast(&resolver->worker.change);
    if (worker_release(&resolver->worker))
        free(resolver);
}
