// secret.h - what the subcommands of `katydid secret` share.
//
// Functions that return int return a command_status and print errors to stderr.
#ifndef NODE_CLI_COMMANDS_SECRETS_SECRET_H
#define NODE_CLI_COMMANDS_SECRETS_SECRET_H

#include "node/cli/client/verified_secrets.h"

struct secret_command {
    const struct command_line *line;
    struct session session;
    struct verified_secrets secrets;
    char namespace_name[NAME_SIZE], name[NAME_SIZE]; // from the command line; "" if no secret is named
    struct secret_name shown;
    struct table_job *entry; // of the named secret, or NULL if the name was never used
};

// secret_seal.c
int secret_set(struct secret_command *command);
int secret_sync(struct secret_command *command);

// secret_input.c: reads a value from --from-file, from a prompt if stdin is a terminal, or else from stdin.
int secret_input_read(const struct secret_command *command, struct secret_value *ret_value) WARN_UNUSED;

// secret_nodes.c: the choice of recipients.

struct secret_nodes { // the nodes that a selection matches
    struct secret_node {
        const struct directory_node *node;
        bool is_new;        // the node is not known to have the secret yet
        const char *doubt;  // why the node may not be the one that its name suggests, or NULL
        bool may_be_in_use; // despite the doubt, it has the present value, and must not lose the secret
                            // unasked
    } * items;              // owned, sorted by id
    size_t count, capacity;
    uint8_t page_bits; // the secret is to have 2^page_bits pages
};

// Returns true if the user has chosen nodes with --node, --where or --all. --workers only modifies a choice.
bool secret_nodes_has_options(const struct command_line *line);
// Replaces `*chosen` with that choice, which is allocated in `arena`. Without one, only applies --workers.
int secret_nodes_parse(const struct secret_command *command, struct arena *arena,
                       struct secret_selection *chosen) WARN_UNUSED;
// Finds the verified nodes that `secret` selects. Those that the signer of `before`, which may be NULL, has
// not made recipients are new. Fails if there are none, or more than nodes of version 1.0 can handle.
int secret_nodes_find(const struct secret_command *command, const struct secret *secret,
                      struct table_job *before, struct secret_nodes *ret_nodes) WARN_UNUSED;
// Returns the options that make this selection, like "--where role=db". The caller frees the text.
char *secret_nodes_describe(const struct secret_selection *selection);

#endif
