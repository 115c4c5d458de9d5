// json_schema.h - generates the JSON Schema (draft 7) of job files from the key table.
//
// The schema checks keys, structure, words and ranges. It leaves the syntax of times and the rules between
// keys to `katydid check`. The reader treats every scalar as text, so the schema accepts each type that YAML
// may give a valid value.
#ifndef NODE_CLI_JOBFILE_JSON_SCHEMA_H
#define NODE_CLI_JOBFILE_JSON_SCHEMA_H

void json_schema_print(void); // writes the schema to standard output

#endif
