// start_when.c - a START that passed all checks meets the conditions of its job; nothing is in the journal
// yet.
#include "node/io/runner/runner_state.h"
#include "proto/reason.h"

static uint8_t ask_sensors(struct runner *runner, struct check *check)
{
    static const uint8_t RULES[] = {[SENSORS_NOT_NOW] = FRAME_RULE_NOT_NOW,
                                    [SENSORS_MISSING] = FRAME_RULE_NO_SENSOR,
                                    [READINGS_LOOKING] = FRAME_RULE_LOOKING};
    if (!runner->readings)
        runner->readings = readings_new(&runner->options->machine);
    return RULES[readings_judge(runner->readings, &check->definition.when, check->world->now_ms,
                                &check->reason)];
}

static void begin_trial(struct runner *runner, const struct check *check, const struct run_id *id)
{
    const char *argv[] = {"/bin/sh", "-c", conditions_command(&check->definition.when), NULL};
    struct environment environment;
    start_cause_describe(check, &environment);
    const struct spawn_request request = {.argv = (char *const *)(uintptr_t)argv, // exec changes none of them
                                          .environment = environment.entries,
                                          .path = environment_find(&environment, "PATH"),
                                          .account = &check->user,
                                          .directory = check->definition.directory,
                                          .limits.may_gain =
                                              check->definition.privileges == DEFINITION_PRIVILEGES_GAIN};
    trials_begin(&runner->trials, runner->starters, id, &request);
    environment_deinit(&environment);
}

static uint8_t ask_command(struct runner *runner, struct check *check)
{
    const struct run_id id = trials_id(&check->run, &check->start->definition);
    int outcome = trials_ask(&runner->trials, &id, check->world->now_ms, &check->reason);
    if (outcome == TRIALS_UNKNOWN)
        begin_trial(runner, check, &id);
    if (outcome == TRIALS_FAILED)
        return FRAME_RULE_NOT_NOW;
    return outcome ? FRAME_RULE_LOOKING : 0;
}

static uint8_t ask_all(struct runner *runner, struct check *check)
{
    if (check->is_user_late) {
        check->reason = reason_make(check->user_trouble, check->user.name);
        return FRAME_RULE_LOOKING;
    }
    // Without its user there is nobody to run a command as, and the start fails for that.
    if (!check->definition.when.count || check->user_trouble)
        return 0;
    uint8_t rule = ask_sensors(runner, check);
    return !rule && conditions_command(&check->definition.when) ? ask_command(runner, check) : rule;
}

int start_when_judge(struct runner *runner, struct check *check)
{
    uint8_t rule = ask_all(runner, check);
    if (!rule)
        return 0;
    check->rule = rule;
    runner->tokens += 1000; // it was no start: thousands that wait must not use up those of the others
    return CHECK_DENIED;
}
