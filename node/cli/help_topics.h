// help_topics.h - the topics of `katydid help`, also used for the man page and the reference documentation.
#ifndef NODE_CLI_HELP_TOPICS_H
#define NODE_CLI_HELP_TOPICS_H

#include "node/cli/command.h"

struct help_topic {
    const char *name; // name of the topic; NULL marks the end of the table
    const char *summary;
    // Newline-terminated lines. Each line is a whole paragraph, or preformatted text if it starts with a
    // space.
    const char *text;
    const struct command_option *terms; // optional list below the text; an entry without a name ends it
};

extern const struct help_topic help_topics[];

const struct help_topic *help_topics_find(const char *name); // Returns the topic with this name, or NULL.

#endif
