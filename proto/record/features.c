#include "proto/record/features.h"

#include "proto/record/definition.h"
#include <assert.h>

enum {
    ONE_USER_TAG = 4,
    COUNT_IN_1_2 = 26,           // the first entries of SUPPORTED
    STATE_TAG_COUNT = 5,         // two for the user, and one each for the platform, a drain and a problem
    PLATFORM_TAG_STEP = 1 << 16, // above all tags of problems
};

static const char *const SUPPORTED[] = {FEATURES_BINARY_STDIN,
                                        FEATURES_FAIR_SHARES,
                                        FEATURES_BACKLOG,
                                        FEATURES_HELD_PORT,
                                        FEATURES_OUTPUT_WINDOW,
                                        FEATURES_TASK_CHANGES,
                                        FEATURES_CHUNK_TALLIES,
                                        FEATURES_LIVE_RUNS,
                                        FEATURES_SECRET_PAGES,
                                        FEATURES_VIEWS,
                                        FEATURES_DELIVERIES,
                                        FEATURES_AUDIT,
                                        FEATURES_STARTS,
                                        FEATURES_TOPICS,
                                        FEATURES_CHAINS,
                                        FEATURES_TREES,
                                        FEATURES_TRIGGER_IDS,
                                        FEATURES_ROUNDS,
                                        FEATURES_PARAMETERS,
                                        FEATURES_KILL_SETTINGS,
                                        FEATURES_FILES,
                                        FEATURES_SEALED_FILES,
                                        FEATURES_LARGE_ROLLOUTS,
                                        FEATURES_ENSURE,
                                        FEATURES_EACH,
                                        FEATURES_ROLLOUTS,
#ifdef KATYDID_TESTING
                                        "test-feature",
#endif
                                        NULL};

// Older versions reject a longer list, so the features of one release should share a tag.
static_assert(COUNT_OF(SUPPORTED) - 1 + STATE_TAG_COUNT <= FEATURES_COUNT_MAX,
              "an alive record must hold all features and the state of its node");

// Hashes a name with FNV-1a, which is fast enough for owner ranking. Never returns 0.
static uint32_t tag_of(const char *name)
{
    uint32_t hash = UINT32_C(2166136261);
    for (; *name; name++)
        hash = (hash ^ (uint8_t)*name) * UINT32_C(16777619);
    return hash ? hash : 1;
}

struct features features_of_build(void)
{
    struct features features = {0};
    for (size_t i = 0; SUPPORTED[i]; i++)
        features.tags[i] = tag_of(SUPPORTED[i]);
    return features;
}

bool features_has_tag(const struct features *features, uint32_t tag)
{
    for (size_t i = 0; i < COUNT_OF(features->tags); i++)
        if (features->tags[i] == tag)
            return true;
    return false;
}

bool features_set_tag(struct features *features, uint32_t tag, bool is_set)
{
    size_t at = 0;
    while (at < FEATURES_COUNT_MAX && features->tags[at] && features->tags[at] != tag)
        at++;
    if (at == FEATURES_COUNT_MAX && tag == FEATURES_DRAINED_TAG) // it displaces the newest problem
        at--;
    if (at == FEATURES_COUNT_MAX || (features->tags[at] == tag) == is_set)
        return false;
    for (; !is_set && at + 1 < FEATURES_COUNT_MAX; at++)
        features->tags[at] = features->tags[at + 1];
    features->tags[at] = is_set ? tag : 0;
    return true;
}

uint32_t features_problem_tag(unsigned kind)
{
    assert((kind + 1) << 4 < PLATFORM_TAG_STEP);
    return (kind + 1) << 4; // the tags of users and of quarantined jobs have one of the low bits
}

bool features_has(const struct features *features, const char *name)
{
    return features_has_tag(features, tag_of(name));
}

bool features_predate_1_2(const struct features *features)
{
    for (size_t i = 0; i < COUNT_IN_1_2; i++)
        if (!features_has(features, SUPPORTED[i]))
            return true;
    return false;
}

uint32_t features_user_tag(const char *user)
{
    return tag_of(user) << 2 | 2;
}

void features_limit_user(struct features *features, const char *user)
{
    features->tags[COUNT_OF(SUPPORTED) - 1] = ONE_USER_TAG;
    features->tags[COUNT_OF(SUPPORTED)] = features_user_tag(user);
}

uint32_t features_missing_user_tag(uint32_t user_tag)
{
    return (user_tag ^ 2) | 8; // neither a user's tag, nor ONE_USER_TAG, nor 0
}

bool features_allow_user(const struct features *features, uint32_t user_tag)
{
    return features_has_tag(features, ONE_USER_TAG)
               ? features_has_tag(features, user_tag)
               : !features_has_tag(features, features_missing_user_tag(user_tag));
}

const char *features_find_missing(const struct features *features, const struct definition *definition)
{
    for (size_t i = 0; i < definition->need_count; i++)
        if (!features_has(features, definition->needs[i]))
            return definition->needs[i];
    // A definition that has not been encoded yet does not list these.
    if (definition_is_ensured(definition) && !features_has(features, FEATURES_ENSURE))
        return FEATURES_ENSURE;
    if (definition_needs_parameters(definition) && !features_has(features, FEATURES_PARAMETERS))
        return FEATURES_PARAMETERS;
    if (definition_has_each(definition) && !features_has(features, FEATURES_EACH))
        return FEATURES_EACH;
    if (definition_seals_files(definition) && !features_has(features, FEATURES_SEALED_FILES))
        return FEATURES_SEALED_FILES;
    if (definition_needs_trees(definition) && !features_has(features, FEATURES_TREES))
        return FEATURES_TREES;
    if (definition_needs_rollouts_tag(definition) && !features_has(features, FEATURES_ROLLOUTS))
        return FEATURES_ROLLOUTS;
    if (definition->is_serial_chain && !features_has(features, FEATURES_CHAINS))
        return FEATURES_CHAINS;
    if (definition_needs_kill_settings(definition) && !features_has(features, FEATURES_KILL_SETTINGS))
        return FEATURES_KILL_SETTINGS;
    return definition_has_files(definition) && !features_has(features, FEATURES_FILES) ? FEATURES_FILES
                                                                                       : NULL;
}

void features_add_platform(struct features *features, enum features_platform platform)
{
    features_set_tag(features, PLATFORM_TAG_STEP * (uint32_t)platform, true);
}

enum features_platform features_get_platform(const struct features *features)
{
    enum features_platform platform = FEATURES_PLATFORM_COUNT - 1;
    while (platform && !features_has_tag(features, PLATFORM_TAG_STEP * (uint32_t)platform))
        platform--;
    return platform;
}
