#include "node/cli/commands/jobs/apply_source.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "crdt/permission_check.h"
#include "crdt/scope_match.h"
#include "node/cli/client/sign.h"
#include "node/cli/client/trust_verification.h"
#include "node/cli/jobfile/job_set_loader.h"
#include "node/cli/options/option.h"
#include "node/cli/output/arena_text.h"
#include "node/cli/output/print.h"

enum { SOURCE_SIZE_MAX = 200 };

// A folder is known by its host and full path, because many repositories have one called `jobs`.
int apply_source_read(const struct command_line *line, struct arena *arena, const char **ret_source)
{
    const char *source = command_line_find(line, "source");
    for (size_t i = 0; !source && i < line->argument_count; i++) {
        char host[NAME_SIZE];
        if (!job_set_is_folder(line->arguments[i]))
            continue;
        if (line->argument_count > 1)
            return print_usage("give only one folder, or name the whole set with --source NAME");
        AUTO_FREE char *path = realpath(line->arguments[i], NULL);
        if (!path)
            return print_failure("%s: %s", line->arguments[i], strerror(errno));
        option_host_name(host);
        source = arena_text_format(arena, "%s:%s", host, path);
    }
    if (source && (!source[0] || !name_is_text(bytes_of_text(source), SOURCE_SIZE_MAX)))
        return print_usage("the source must be text of 1 to %d bytes; choose one with --source NAME",
                           SOURCE_SIZE_MAX);
    *ret_source = source;
    return COMMAND_DONE;
}

bool apply_source_matches(const struct definition *definition, const char *source)
{
    return definition->source && source ? strcmp(definition->source, source) == 0
                                        : definition->source == source;
}

bool apply_source_is_shared(const struct signer *signer, const struct job_set *files,
                            const struct trust_definition *job)
{
    const struct scope *own = permission_find_scope(&signer->trust->log, &signer->operator_->id),
                       *other = permission_find_scope(&signer->trust->log, &job->signer_id);
    const char *name = job->definition.namespace_name;
    if (job_set_has_namespace(files, name))
        return scope_has_namespace(own, name);
    for (size_t i = 0; other && i < files->job_count; i++)
        if (!scope_has_namespace(other, files->jobs[i].definition.namespace_name))
            return false;
    return scope_has_namespace(own, name);
}
