// job_yaml.h - a definition as the YAML that `apply` would find unchanged.
#ifndef NODE_CLI_JOB_JOB_YAML_H
#define NODE_CLI_JOB_JOB_YAML_H

#include "proto/definition.h"

// Only what a codec takes, and with room for what signing adds.
bool job_yaml_can_print(const struct definition *definition);
// Appends "name:" and the keys below it, indented by two blanks. `name` is as it shall stand there.
void job_yaml_print(const struct definition *definition, const char *name, struct buffer *out);
// The same of a signed job, without the anchors of `every` that nobody wrote: applied where the job is, it
// keeps them; elsewhere it counts from then.
void job_yaml_print_brief(const struct definition *definition, const char *name, struct buffer *out);
// Writes a whole job file to stdout, of what was appended so.
void job_yaml_print_file(struct bytes jobs, bool has_jobs);

#endif
