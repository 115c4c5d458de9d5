#include "proto/record/definition.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/codec/protobuf_codec.h"
#include "proto/record/definition.pb-c.h"
#include "proto/record/features.h"
#include "proto/record/incarnation.h"
#include "proto/record/job_outline.h"
#include "proto/record/node_selection.h"
#include "proto/record/parameters.h"
#include "proto/record/shebang.h"
#include "proto/record/step_values.h"
#include "proto/record/transient_job.h"
#include "proto/record/trigger_options.h"

static_assert((int)DEFINITION_MALFORMED == (int)CODEC_MALFORMED, "error codes must match");

const char *const definition_from_names[] = {"operators", "nodes", "any"};
const char *const definition_outcomes[] = {"ok", "not-ok", "any"};
const char *const definition_file_changes[] = {"create", "change", "remove", "move", "write"};
const char *const definition_member_changes[] = {"join", "leave", "dead"};
const char *const definition_subjects[] = {"jobs", "nodes"};

const char *definition_file_change_text(enum definition_file_change change)
{
    size_t bit = 0;
    while (bit + 1 < DEFINITION_FILE_CHANGE_COUNT && change >> (bit + 1))
        bit++;
    return definition_file_changes[bit];
}

static bool definition_is_zone_character(char c)
{
    return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
           (c && strchr("+-_.", c));
}

// Returns true if `zone` is a safe path below the zone directory: no component is empty or starts with a dot.
static bool definition_is_zone(const char *zone)
{
    for (const char *c = zone; *c; c++) {
        bool starts = c == zone || c[-1] == '/';
        if (*c == '/' ? starts : !definition_is_zone_character(*c) || (starts && *c == '.'))
            return false;
    }
    return *zone && zone[strlen(zone) - 1] != '/';
}

// Returns true if `pattern` is "*" or "namespace/name" with optional wildcards.
static bool definition_is_pattern(const char *pattern)
{
    const char *slash = strchr(pattern, '/');
    size_t size = strlen(pattern);
    if (strspn(pattern, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-*?/") != size)
        return false;
    return size < NAME_JOB_SIZE &&
           (slash ? slash > pattern && slash[1] && !strchr(slash + 1, '/') : strcmp(pattern, "*") == 0);
}

static void definition_check_kind(struct codec *codec, const struct definition_trigger *trigger)
{
    switch (trigger->kind) {
    case DEFINITION_CRON:
        codec_check(codec, trigger->expression);
        break;
    case DEFINITION_EVERY:
        codec_check(codec, trigger->period_ms >= LIMIT_PERIOD_MS_MIN);
        break;
    case DEFINITION_AT:
        codec_check(codec, trigger->instant_count);
        break;
    case DEFINITION_EVENT:
        codec_check(codec, trigger->name && definition_is_pattern(trigger->name));
        break;
    case DEFINITION_AFTER:
        codec_check(codec, trigger->job_count);
        codec_check(codec,
                    (trigger->expression != NULL) + (trigger->period_ms > 0) + (trigger->instant_count > 0) <=
                        trigger->all);
        codec_check(codec, !trigger->period_ms || trigger->period_ms >= LIMIT_PERIOD_MS_MIN);
        codec_check(codec, !trigger->name || definition_is_pattern(trigger->name));
        break;
    case DEFINITION_NONE:
    case DEFINITION_BOOT:
    case DEFINITION_ENSURE:
        break;
    case DEFINITION_MEMBER:
        codec_check(codec, trigger->changes && trigger->changes <= DEFINITION_MEMBER_ALL);
        break;
    case DEFINITION_ALERT:
        codec_check(codec, trigger->changes && trigger->changes <= DEFINITION_OF_ALL);
        break;
    case DEFINITION_STREAM:
        codec_check(codec, trigger->command);
        break;
    case DEFINITION_FILE:
        codec_check(codec, trigger->changes && trigger->changes <= DEFINITION_FILE_ALL);
        codec_check(codec, trigger->path && trigger->path[0] == '/');
        break;
    }
}

// The format has `ensure` as a flag of a boot trigger, because 1.0 refuses to store an unknown kind.
static void definition_write_trigger(const void *in, struct arena *scratch, void *message)
{
    (void)scratch;
    Katydid__Definition__Trigger *out = message;
    out->ensures = ((const struct definition_trigger *)in)->kind == DEFINITION_ENSURE;
    if (out->ensures)
        out->kind = DEFINITION_BOOT;
}

static void definition_read_trigger(struct codec *codec, void *out)
{
    struct definition_trigger *trigger = out;
    if (((const Katydid__Definition__Trigger *)codec->message)->ensures) {
        codec_check(codec, trigger->kind == DEFINITION_BOOT);
        trigger->kind = DEFINITION_ENSURE;
    }
    for (size_t i = 1; i < trigger->instant_count; i++)
        codec_check(codec, trigger->instants_ms[i] > trigger->instants_ms[i - 1]);
    for (size_t i = 0; i < trigger->job_count; i++) {
        codec_check(codec, definition_is_pattern(trigger->jobs[i]));
        for (size_t k = 0; k < i; k++)
            codec_check(codec, strcmp(trigger->jobs[i], trigger->jobs[k]) != 0);
    }
    codec_check(codec, !trigger->restarts || (trigger->kind == DEFINITION_EVERY && trigger->from_end));
    definition_check_kind(codec, trigger);
    *trigger = trigger_options_strip(trigger);
}

static const struct codec_field TRIGGER_FIELDS[] = {
    CODEC_NUMBER(1, struct definition_trigger, kind, DEFINITION_CRON, DEFINITION_STREAM),
    CODEC_TEXT_OR_NULL(2, struct definition_trigger, expression, LIMIT_TEXT_SIZE_MAX),
    CODEC_SPAN(3, struct definition_trigger, period_ms),
    CODEC_INSTANT(4, struct definition_trigger, anchor_ms),
    CODEC_NUMBERS(5, struct definition_trigger, instants_ms, instant_count, LIMIT_INSTANT_COUNT_MAX,
                  -LIMIT_WALL_MS_MAX, LIMIT_WALL_MS_MAX),
    CODEC_SPAN(6, struct definition_trigger, expires_ms),
    CODEC_TEXT_OR_NULL(7, struct definition_trigger, name, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(8, struct definition_trigger, from_end),
    CODEC_ANY(640, struct definition_trigger, restarts),
    CODEC_TEXT_OR_NULL(641, struct definition_trigger, command, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(9, struct definition_trigger, from, 0, DEFINITION_FROM_ANY),
    CODEC_LABELS(10, struct definition_trigger, where),
    CODEC_NAME_OR_EMPTY(11, struct definition_trigger, node),
    CODEC_SPAN(12, struct definition_trigger, quiet_ms),
    CODEC_SPAN(13, struct definition_trigger, throttle_ms),
    CODEC_TEXT_OR_NULL(14, struct definition_trigger, path, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(15, struct definition_trigger, changes),
    CODEC_TEXTS(16, struct definition_trigger, jobs, job_count, LIMIT_UPSTREAM_COUNT_MAX, NAME_JOB_SIZE - 1),
    CODEC_ANY(17, struct definition_trigger, all),
    CODEC_NUMBER(18, struct definition_trigger, outcome, 0, DEFINITION_OUTCOME_ANY),
    CODEC_SPAN(20, struct definition_trigger, delay_ms),
};
static const struct codec_record TRIGGER = {CODEC_ROWS(TRIGGER_FIELDS, struct definition_trigger),
                                            .read = definition_read_trigger,
                                            .write = definition_write_trigger};

static void definition_check_blackout(struct codec *codec, void *out)
{
    const struct definition_blackout *blackout = out;
    codec_check(codec, !blackout->expression || blackout->from_ms == 0);
}

static const struct codec_field BLACKOUT_FIELDS[] = {
    CODEC_TEXT_OR_NULL(1, struct definition_blackout, expression, LIMIT_TEXT_SIZE_MAX),
    CODEC_INSTANT(2, struct definition_blackout, from_ms),
    CODEC_NUMBER(3, struct definition_blackout, length_ms, 1, LIMIT_PERIOD_MS_MAX),
};
static const struct codec_record BLACKOUT = {CODEC_ROWS(BLACKOUT_FIELDS, struct definition_blackout),
                                             .read = definition_check_blackout};

static const struct codec_field REPLACED_FIELDS[] = {
    CODEC_ID(1, struct definition_replaced, id),
    CODEC_INSTANT(2, struct definition_replaced, until_ms),
};
static const struct codec_record REPLACED = {CODEC_ROWS(REPLACED_FIELDS, struct definition_replaced)};

static const struct codec_field TRIGGER_ID_FIELDS[] = {
    CODEC_NUMBER(1, struct trigger_id, schedule_version, 1, INT64_MAX),
    CODEC_STAMP(2, struct trigger_id, since),
    CODEC_NUMBER(3, struct trigger_id, number, 0, LIMIT_TRIGGER_COUNT_MAX - 1),
};
static const struct codec_record TRIGGER_ID = {CODEC_ROWS(TRIGGER_ID_FIELDS, struct trigger_id)};

static const struct codec_field VARIABLE_FIELDS[] = {
    CODEC_TEXT(1, struct definition_pair, key, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(2, struct definition_pair, value, LIMIT_DEFINITION_SIZE_MAX),
};
static const struct codec_record VARIABLE = {CODEC_ROWS(VARIABLE_FIELDS, struct definition_pair)};

static bool definition_is_variable(const char *name)
{
    return *name && !strchr(name, '=') && !text_starts_with(name, "KATYDID_");
}

static void definition_check_input(struct codec *codec, void *out)
{
    const struct definition_input *input = out;
    codec_check(codec, definition_is_variable(input->variable) && definition_is_pattern(input->job) &&
                           values_is_key(bytes_of_text(input->key)));
}

static const struct codec_field INPUT_FIELDS[] = {
    CODEC_TEXT(1, struct definition_input, variable, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(2, struct definition_input, job, NAME_JOB_SIZE - 1),
    CODEC_TEXT(3, struct definition_input, key, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(4, struct definition_input, is_raw),
};
static const struct codec_record INPUT = {CODEC_ROWS(INPUT_FIELDS, struct definition_input),
                                          .read = definition_check_input};

static const struct codec_field SECRET_FIELDS[] = {
    CODEC_TEXT(1, struct definition_secret, variable, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT(2, struct definition_secret, name, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(3, struct definition_secret, is_file),
};
static const struct codec_record SECRET = {CODEC_ROWS(SECRET_FIELDS, struct definition_secret)};

bool definition_sets_variable(const struct definition *definition, const char *variable)
{
    bool is_set = parameters_find(definition, variable) != NULL;
    for (size_t i = 0; i < definition->environment_count; i++)
        is_set |= strcmp(definition->environment[i].key, variable) == 0;
    for (size_t i = 0; i < definition->input_count; i++)
        is_set |= strcmp(definition->inputs[i].variable, variable) == 0;
    for (size_t i = 0; i < definition->secret_count; i++)
        is_set |= strcmp(definition->secrets[i].variable, variable) == 0;
    return is_set;
}

// Checks that variable names are valid and distinct. KATYDID_ names are reserved, so that a command can trust
// them.
static void definition_check_environment(struct codec *codec, const struct definition *definition)
{
    for (size_t i = 0; i < definition->environment_count; i++) {
        const char *key = definition->environment[i].key;
        codec_check(codec, definition_is_variable(key));
        for (size_t k = 0; k < i; k++)
            codec_check(codec, strcmp(definition->environment[k].key, key) != 0);
    }
    struct definition earlier = *definition; // without the secret being checked and those after it
    for (earlier.secret_count = 0; earlier.secret_count < definition->secret_count; earlier.secret_count++) {
        const struct definition_secret *secret = &definition->secrets[earlier.secret_count];
        codec_check(codec, definition_is_variable(secret->variable) &&
                               name_is_valid(bytes_of_text(secret->name)) &&
                               !definition_sets_variable(&earlier, secret->variable));
    }
    for (earlier.parameter_count = 0; earlier.parameter_count < definition->parameter_count;
         earlier.parameter_count++) {
        const char *name = definition->parameters[earlier.parameter_count].name;
        codec_check(codec, definition_is_variable(name) && values_is_key(bytes_of_text(name)) &&
                               !definition_sets_variable(&earlier, name));
    }
}

const char *definition_zone_rule(const char *zone)
{
    return text_after(zone, DEFINITION_ZONE_RULE);
}

static bool definition_is_rule_zone(const char *zone)
{
    const char *rule = definition_zone_rule(zone);
    for (const char *c = rule; c && *c; c++)
        if (!definition_is_zone_character(*c) && !strchr(",/:<>", *c))
            return false;
    return rule && *rule;
}

static void definition_check_command(struct codec *codec, const struct definition *definition)
{
    struct shebang shebang;
    if (definition->script)
        codec_check(codec, !definition->shell && !shebang_parse(definition->script, &shebang));
    else if (definition->shell)
        codec_check(codec, !definition->argument_count);
    else
        codec_check(codec, definition->argument_count && *definition->argv[0]);
}

bool definition_needs_deliveries(const struct definition *definition)
{
    const struct definition_webhook *webhook = &definition->webhook;
    const struct definition_trigger *stream = definition_find_stream(definition);
    return definition->rate > LIMIT_RATE_MAX || webhook->secret[0] || webhook->id || webhook->filters ||
           webhook->allows_get || (stream && (stream->quiet_ms || stream->throttle_ms));
}

bool definition_stages_files(const struct definition *definition)
{
    return !definition->is_upgrade;
}

bool definition_has_files(const struct definition *definition)
{
    const struct definition_files *files = &definition->files;
    return files->attached.size_bytes || files->collect_count || files->takes_upstream ||
           definition_seals_files(definition);
}

bool definition_seals_files(const struct definition *definition)
{
    return memcmp(&definition->files.seal_key, &(struct public_key){{0}}, sizeof(struct public_key)) != 0;
}

bool definition_needs_trees(const struct definition *definition)
{
    return definition->files.needs_trees;
}

bool definition_needs_kill_settings(const struct definition *definition)
{
    return definition->kill_mode == DEFINITION_KILL_MODE_MIXED ||
           definition->kill_signal != DEFINITION_KILL_SIGNAL_TERM;
}

bool definition_needs_rollouts_tag(const struct definition *definition)
{
    return definition_needs_rollouts(definition) || definition->finally;
}

static bool is_serial_chain(const struct definition *definition)
{
    return definition->is_serial_chain;
}

bool definition_needs_parameters(const struct definition *definition)
{
    return definition->parameter_count || definition->webhook.reads_query;
}

static bool lists_trigger_ids(const struct definition *definition)
{
    return definition->trigger_id_count;
}

static const struct {
    char name[NAME_SIZE];
    bool (*applies)(const struct definition *definition);
} DERIVED_NEEDS[] = {{FEATURES_DELIVERIES, definition_needs_deliveries},
                     {FEATURES_FILES, definition_has_files},
                     {FEATURES_PARAMETERS, definition_needs_parameters},
                     {FEATURES_SEALED_FILES, definition_seals_files},
                     {FEATURES_TREES, definition_needs_trees},
                     {FEATURES_ROLLOUTS, definition_needs_rollouts_tag},
                     {FEATURES_EACH, definition_has_each},
                     {FEATURES_KILL_SETTINGS, definition_needs_kill_settings},
                     {FEATURES_TRIGGER_IDS, lists_trigger_ids},
                     {FEATURES_CHAINS, is_serial_chain},
                     {FEATURES_ENSURE, definition_is_ensured}};

// Returns the bit of the feature's index in DERIVED_NEEDS, or 0.
static unsigned derived_bit(const char *feature)
{
    for (size_t i = 0; i < COUNT_OF(DERIVED_NEEDS); i++)
        if (strcmp(feature, DERIVED_NEEDS[i].name) == 0)
            return 1U << i;
    return 0;
}

// Writes the settings that 1.0 would reject or ignore in such a way that it stores the job but does not run
// it.
static void definition_write_needs(const void *in, struct arena *scratch, void *message)
{
    const struct definition *definition = in;
    Katydid__Definition__Definition *out = message;

    ProtobufCBinaryData *needs =
        arena_alloc(scratch, definition->need_count + COUNT_OF(DERIVED_NEEDS), sizeof *needs);
    out->n_needs = 0;
    for (size_t i = 0; i < definition->need_count; i++)
        if (!derived_bit(definition->needs[i]))
            needs[out->n_needs++] = out->needs[i];
    for (size_t i = 0; i < COUNT_OF(DERIVED_NEEDS); i++)
        if (DERIVED_NEEDS[i].applies(definition)) // dropping const is safe, because packing only reads
            needs[out->n_needs++] = (ProtobufCBinaryData){strlen(DERIVED_NEEDS[i].name),
                                                          (uint8_t *)(uintptr_t)DERIVED_NEEDS[i].name};
    out->needs = needs;
    if (definition->rate > LIMIT_RATE_MAX) {
        out->high_rate = definition->rate;
        out->rate = 0;
    }
}

static void definition_read_needs(struct codec *codec, struct definition *definition)
{
    const Katydid__Definition__Definition *message = codec->message;
    unsigned listed = 0;
    codec_check(codec, definition->rate <= LIMIT_RATE_MAX);
    if (message->high_rate > LIMIT_RATE_MAX)
        definition->rate = message->high_rate;
    for (size_t i = 0; i < definition->need_count; i++) {
        codec_check(codec, name_is_valid(bytes_of_text(definition->needs[i])));
        listed |= derived_bit(definition->needs[i]);
    }
    for (size_t i = 0; i < COUNT_OF(DERIVED_NEEDS); i++)
        codec_check(codec, (listed >> i & 1) || !DERIVED_NEEDS[i].applies(definition));
}

static bool is_in_namespace(const char *job, const struct definition *definition)
{
    char namespace_name[NAME_SIZE], name[NAME_SIZE];
    return name_split_job(job, namespace_name, name) &&
           strcmp(namespace_name, definition->namespace_name) == 0;
}

static void definition_check(struct codec *codec, void *out)
{
    struct definition *definition = out;
    codec_check(codec, name_is_user(bytes_of_text(definition->user)));
    codec_check(codec, definition_is_zone(definition->zone) || definition_is_rule_zone(definition->zone));
    codec_check(codec, incarnation_exists(definition->incarnation));
    // Listings hide a transient job, so it must not be able to start without a run request.
    codec_check(codec, trigger_ids_are_valid(definition));
    codec_check(codec, !definition->trigger_count || !transient_is_job(definition->name));
    definition_read_needs(codec, definition);
    for (size_t i = 0; i < definition->not_node_count; i++)
        codec_check(codec, name_is_valid(bytes_of_text(definition->not_nodes[i])));
    definition_check_command(codec, definition);
    for (size_t i = 0; i < definition->trigger_count; i++) {
        const struct definition_trigger *trigger = &definition->triggers[i];
        codec_check(codec,
                    !trigger->restarts || (definition->trigger_count == 1 && !definition->fanout.kind));
        codec_check(codec,
                    trigger->kind != DEFINITION_ENSURE ||
                        (definition->trigger_count == 1 && definition->spread == DEFINITION_SPREAD_ALL));
        codec_check(codec,
                    trigger->kind != DEFINITION_STREAM || trigger == definition_find_stream(definition));
    }
    codec_check(codec, !definition->event_input || !definition->standard_input);
    codec_check(codec, !definition->selector_count || transient_is_job(definition->name));
    codec_check(codec, !definition_seals_files(definition) || transient_is_job(definition->name));
    if (definition->binary_input.size)
        codec_check(codec, transient_is_job(definition->name) && !definition->event_input &&
                               !definition->standard_input);
    codec_check(codec, !definition->webhook.gateways || definition->webhook.port >= LIMIT_WEBHOOK_PORT_MIN);
    codec_check(codec, !definition->group.name[0] == !definition->group.limit);
    codec_check(codec, definition->group.name[0] || !definition->group.per[0]);
    codec_check(codec, !definition->retry_is_linear || !definition->retry_growth_milli);
    codec_check(codec, spread_is_valid(&definition->fanout) && spread_is_valid(&definition->stages));
    if (definition_has_each(definition))
        codec_check(codec, definition->fanout.kind == SPREAD_SHARDS &&
                               is_in_namespace(definition->each.job, definition) && definition->each.key &&
                               values_is_key(bytes_of_text(definition->each.key)));
    codec_check(codec,
                task_list_is_valid(&definition->batch, &definition->fanout, definition_priority(definition)));
    codec_check(codec, !definition->batch.count || transient_is_job(definition->name));
    codec_check(codec, !definition->fanout.kind || definition->spread == DEFINITION_SPREAD_ONE);
    definition_check_environment(codec, definition);
}

#define SPAN(number, member, max)             CODEC_NUMBER(number, struct definition, member, 0, max),
#define SIZE(number, member, max)             CODEC_COUNTER(number, struct definition, member),
#define NAME(number, member, max)             CODEC_NAME_OR_EMPTY(number, struct definition, member),
#define USER(number, member, max)             CODEC_WORD(number, struct definition, member),
#define TEXT(number, member, max)             CODEC_TEXT_OR_NULL(number, struct definition, member, max),
#define PATH(number, member, max)             TEXT(number, member, LIMIT_TEXT_SIZE_MAX)
#define WORD(number, member, max)             SPAN(number, member, max)
#define COUNT(number, member, max)            SPAN(number, member, max)
#define LEVEL(number, member, max)            SPAN(number, member, (max) + 1)
#define MILLI(number, member, max)            SPAN(number, member, max)
#define LIST(number, member, max)             TEXT(number, member, LIMIT_TEXT_SIZE_MAX)
#define OPTION_ROW(number, kind, member, max) kind(number, member, max)

static const struct codec_field FIELDS[] = {
    DEFINITION_OPTIONS(OPTION_ROW) // the single-valued options
    CODEC_NAME(1, struct definition, namespace_name),
    CODEC_NAME(2, struct definition, name),
    CODEC_NUMBER(3, struct definition, incarnation, 1, INT64_MAX),
    CODEC_NUMBER(4, struct definition, version, 1, INT64_MAX),
    CODEC_STAMP(5, struct definition, stamp),
    CODEC_ID_OR_ZERO(6, struct definition, edited_from),
    CODEC_COUNTER(7, struct definition, schedule_version),
    CODEC_STAMP(8, struct definition, since),
    CODEC_COUNTER(9, struct definition, authority_number),
    CODEC_TEXTS(10, struct definition, needs, need_count, LIMIT_NEED_COUNT_MAX, LIMIT_NAME_SIZE_MAX),
    CODEC_IDS(11, struct definition, settles, settle_count, LIMIT_SETTLED_COUNT_MAX),
    CODEC_PARTS(250, struct definition, replaced, replaced_count, LIMIT_REPLACED_COUNT_MAX,
                struct definition_replaced, &REPLACED),

    CODEC_PARTS(20, struct definition, triggers, trigger_count, LIMIT_TRIGGER_COUNT_MAX,
                struct definition_trigger, &TRIGGER),
    CODEC_PARTS(1100, struct definition, trigger_ids, trigger_id_count, LIMIT_TRIGGER_COUNT_MAX,
                struct trigger_id, &TRIGGER_ID),
    CODEC_STAMP(1101, struct definition, relaxed_since),
    CODEC_NUMBER(1102, struct definition, webhook_position, 0, LIMIT_TRIGGER_COUNT_MAX - 1),
    CODEC_TEXT(21, struct definition, zone, LIMIT_NAME_SIZE_MAX),
    CODEC_NUMBER(24, struct definition, catch_up, 0, DEFINITION_CATCH_UP_ALL),
    CODEC_SPAN(25, struct definition, catch_up_within_ms),
    CODEC_SPAN(26, struct definition, catch_up_spread_ms),
    CODEC_INSTANT(27, struct definition, not_before_ms),
    CODEC_INSTANT(28, struct definition, not_after_ms),
    CODEC_COUNTER(29, struct definition, due_count),

    CODEC_TEXTS(30, struct definition, argv, argument_count, LIMIT_ARGUMENT_COUNT_MAX,
                LIMIT_DEFINITION_SIZE_MAX),
    CODEC_TEXT_OR_NULL(31, struct definition, shell, LIMIT_DEFINITION_SIZE_MAX),
    CODEC_TEXT_OR_NULL(640, struct definition, script, LIMIT_DEFINITION_SIZE_MAX),
    CODEC_PARTS(34, struct definition, environment, environment_count, LIMIT_ENVIRONMENT_COUNT_MAX,
                struct definition_pair, &VARIABLE),
    CODEC_PARTS(1270, struct definition, parameters, parameter_count, LIMIT_PARAMETER_COUNT_MAX,
                struct parameter, &parameters_declaration_record),
    CODEC_PARTS(1271, struct definition, drops, drop_count, LIMIT_PARAMETER_COUNT_MAX, struct parameter_drop,
                &parameters_drop_record),
    CODEC_PARTS(221, struct definition, inputs, input_count, LIMIT_INPUT_COUNT_MAX, struct definition_input,
                &INPUT),
    CODEC_PARTS(450, struct definition, secrets, secret_count, LIMIT_JOB_SECRET_COUNT_MAX,
                struct definition_secret, &SECRET),
    CODEC_TEXT_OR_NULL(35, struct definition, standard_input, LIMIT_DEFINITION_SIZE_MAX),
    CODEC_ANY(39, struct definition, event_input),
    CODEC_TEXTS(681, struct definition, selectors, selector_count, LIMIT_SELECTOR_COUNT_MAX,
                LIMIT_SELECTOR_SIZE_MAX),
    CODEC_BYTES(680, struct definition, binary_input, LIMIT_DEFINITION_SIZE_MAX),
    CODEC_ID_OR_ZERO(800, struct definition, files.attached.hash),
    CODEC_NUMBER(801, struct definition, files.attached.size_bytes, 0, CONTENT_SIZE_MAX),
    CODEC_TEXTS(802, struct definition, files.sources, files.source_count, DEFINITION_PATH_COUNT_MAX,
                LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXTS(803, struct definition, files.collect, files.collect_count, DEFINITION_PATH_COUNT_MAX,
                LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXTS(1400, struct definition, files.excludes, files.exclude_count, DEFINITION_PATH_COUNT_MAX,
                LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(1401, struct definition, files.keeps_ignored),
    CODEC_ANY(1402, struct definition, files.needs_trees),
    CODEC_TEXT_OR_NULL(1403, struct definition, files.changes, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(804, struct definition, files.takes_upstream),
    CODEC_ANY(1300, struct definition, is_serial_chain),
    CODEC_ID_OR_ZERO(805, struct definition, files.seal_key),
    CODEC_ANY(820, struct definition, is_upgrade),

    CODEC_PARTS(40, struct definition, blackouts, blackout_count, LIMIT_BLACKOUT_COUNT_MAX,
                struct definition_blackout, &BLACKOUT),

    CODEC_ANY(658, struct definition, webhook.reads_query),
    CODEC_TEXT_OR_NULL(659, struct definition, webhook.former_gateways, LIMIT_TEXT_SIZE_MAX),
    CODEC_ID_OR_ZERO(660, struct definition, webhook.token),
    CODEC_TEXT_OR_NULL(661, struct definition, webhook.gateways, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(662, struct definition, webhook.port, 0, UINT16_MAX),
    CODEC_ANY(663, struct definition, webhook.is_loopback),
    CODEC_TEXT_OR_NULL(664, struct definition, webhook.fields, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(665, struct definition, webhook.drops_body),
    CODEC_NAME_OR_EMPTY(666, struct definition, webhook.secret),
    CODEC_TEXT_OR_NULL(667, struct definition, webhook.id, LIMIT_TEXT_SIZE_MAX),
    CODEC_TEXT_OR_NULL(668, struct definition, webhook.filters, LIMIT_TEXT_SIZE_MAX),
    CODEC_ANY(669, struct definition, webhook.allows_get),

    CONDITIONS_ROW(90, struct definition, when),
    CODEC_LABELS(51, struct definition, where),
    CODEC_STAMP(200, struct definition, nodes_since),
    CODEC_TEXTS(150, struct definition, not_nodes, not_node_count, LIMIT_NOT_NODE_COUNT_MAX,
                LIMIT_NAME_SIZE_MAX),
    CODEC_PARTS(201, struct definition, selections, selection_count, LIMIT_SELECTION_COUNT_MAX,
                struct definition_selection, &node_selection_record),
    CODEC_STAMP(152, struct definition, retry_since),
    CODEC_STAMP(860, struct definition, release),
    CODEC_ID_OR_ZERO(1500, struct definition, fallback),
    CODEC_ANY(1503, struct definition, rolls_back),
    CODEC_NUMBER(1504, struct definition, stages.kind, 0, SPREAD_ROLLING),
    CODEC_NUMBER(1505, struct definition, stages.canary_count, 0, SPREAD_COUNT_MAX),
    CODEC_NUMBER(1506, struct definition, stages.batch_count, 0, SPREAD_COUNT_MAX),
    CODEC_NUMBER(1507, struct definition, stages.batch_percent, 0, 100),
    CODEC_SPAN(1508, struct definition, stages.wait_ms),
    CODEC_NUMBER(1509, struct definition, stages.failed_percent, 0, 100),
    CODEC_TEXT_OR_NULL(873, struct definition, source, LIMIT_TEXT_SIZE_MAX),
    CODEC_NUMBER(55, struct definition, guarantee, 0, DEFINITION_AT_MOST_ONCE),
    CODEC_NUMBER(56, struct definition, retry_times, 0, LIMIT_RETRY_COUNT_MAX),
    CODEC_SPAN(57, struct definition, retry_delay_ms),
    CODEC_ANY(58, struct definition, retry_growth_milli),
    CODEC_SPAN(59, struct definition, keep_ms),
    CODEC_ANY(60, struct definition, keep_runs),
    CODEC_NAME_OR_EMPTY(110, struct definition, group.name),
    CODEC_NUMBER(111, struct definition, group.limit, 0, LIMIT_GROUP_COUNT_MAX),
    CODEC_NAME_OR_EMPTY(112, struct definition, group.per),
    RESOURCES_ROW(65, struct definition, demand),
    CODEC_ANY(80, struct definition, retry_is_linear),
    CODEC_SPAN(81, struct definition, retry_jitter_ms),
    CODEC_NUMBER(50, struct definition, spread, 0, DEFINITION_SPREAD_ALL),
    CODEC_NUMBER(100, struct definition, fanout.kind, 0, SPREAD_TASKS),
    CODEC_NUMBER(101, struct definition, fanout.count, 0, SPREAD_COUNT_MAX),
    CODEC_NUMBER(102, struct definition, fanout.canary_count, 0, SPREAD_COUNT_MAX),
    CODEC_NUMBER(103, struct definition, fanout.batch_count, 0, SPREAD_COUNT_MAX),
    CODEC_NUMBER(104, struct definition, fanout.batch_percent, 0, 100),
    CODEC_SPAN(105, struct definition, fanout.wait_ms),
    CODEC_NUMBER(106, struct definition, fanout.failed_percent, 0, 100),
    CODEC_TEXT_OR_NULL(1280, struct definition, each.job, NAME_JOB_SIZE - 1),
    CODEC_TEXT_OR_NULL(1281, struct definition, each.key, LIMIT_NAME_SIZE_MAX),
    CODEC_ANY(1282, struct definition, each.is_raw),
    CODEC_NUMBER(1283, struct definition, each.count_max, 0, LIMIT_ITEM_COUNT_MAX),
    CODEC_NAME_OR_EMPTY(620, struct definition, batch.name),
    CODEC_ANY(621, struct definition, batch.submission),
    CODEC_NUMBER(622, struct definition, batch.round, 0, INT32_MAX),
    CODEC_NUMBER(623, struct definition, batch.total_count, 0, TASK_LIST_PART_COUNT_MAX),
    CODEC_INSTANT(624, struct definition, batch.submitted_ms),
    CODEC_PARTS(625, struct definition, batch.items, batch.count, SPREAD_COUNT_MAX, struct task_list_item,
                &task_list_item_record),
};
static const struct codec_record DEFINITION = {
    CODEC_ROWS(FIELDS, struct definition), .descriptor = &katydid__definition__definition__descriptor,
    .body_max = LIMIT_DEFINITION_SIZE_MAX, .read = definition_check, .write = definition_write_needs};

CODEC_FUNCTIONS(definition, struct definition, DEFINITION);

static void check_outline(struct codec *codec, void *out)
{
    codec_check(codec, incarnation_exists(((const struct definition *)out)->incarnation));
}

// Every version must derive the same bytes, so a field that definitions already have can never be added.
static const struct codec_field OUTLINE_FIELDS[] = {
    CODEC_NAME(1, struct definition, namespace_name),
    CODEC_NAME(2, struct definition, name),
    CODEC_NUMBER(3, struct definition, incarnation, 1, INT64_MAX),
    CODEC_NUMBER(4, struct definition, version, 1, INT64_MAX),
    CODEC_STAMP(5, struct definition, stamp),
    CODEC_COUNTER(7, struct definition, schedule_version),
    CODEC_STAMP(8, struct definition, since),
    CODEC_COUNTER(9, struct definition, authority_number),
    CODEC_WORD(32, struct definition, user), // with the priority, for the check of the signer's scope
    CODEC_NUMBER(62, struct definition, priority, 0, 101),
    CODEC_SPAN(36, struct definition, time_limit_ms),
    CODEC_NUMBER(50, struct definition, spread, 0, DEFINITION_SPREAD_ALL),
    CODEC_NUMBER(100, struct definition, fanout.kind, 0, SPREAD_TASKS),
    CODEC_LABELS(51, struct definition, where),
    CODEC_NAME_OR_EMPTY(52, struct definition, node),
    CODEC_TEXTS(150, struct definition, not_nodes, not_node_count, LIMIT_NOT_NODE_COUNT_MAX,
                LIMIT_NAME_SIZE_MAX),
    CODEC_STAMP(200, struct definition, nodes_since),
    CODEC_NUMBER(430, struct definition, workers, 0, DEFINITION_WORKERS_YES),
};
static const struct codec_record OUTLINE = {CODEC_ROWS(OUTLINE_FIELDS, struct definition),
                                            .descriptor = &katydid__definition__definition__descriptor,
                                            .body_max = LIMIT_DEFINITION_SIZE_MAX, .read = check_outline};

const ProtobufCMessageDescriptor *const definition_descriptor = &katydid__definition__definition__descriptor;

CODEC_FUNCTIONS(outline, struct definition, OUTLINE);
