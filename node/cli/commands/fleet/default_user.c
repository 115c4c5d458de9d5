// the `default-user` command. Only the command line reads this setting: every signed job names its user.
#include "node/cli/client/session.h"
#include "node/cli/commands.h"
#include "node/cli/commands/fleet/key.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"

int commands_default_user(const struct command_line *line)
{
    CLEANUP(session_close) struct session session = {0};
    const char *user = command_line_argument(line, 0);
    const bool is_unset = command_line_has(line, "unset");
    if (user && is_unset)
        return print_usage("give a user or --unset, not both");
    if (user && !name_is_user(bytes_of_text(user)))
        return print_usage("`%.80s` is not a valid user name", user);
    if (user || is_unset) {
        RETURN_IF_ERROR(key_put_setting(line, TRUST_DEFAULT_USER, user ? user : ""));
        print_notice("existing jobs keep their user, until you apply a file that names none");
    } else {
        RETURN_IF_ERROR(session_open(line, &session));
        user = trust_default_user(&session.trust);
    }
    RESULT_SHOW(json_pack("{s:s?}", "user", user),
                user ? print_line("new jobs and commands run as %s, unless they name a user", user)
                     : print_line("the fleet has no default user; set one with `katydid default-user NAME`"));
    return COMMAND_DONE;
}
