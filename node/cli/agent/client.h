// client.h - talking to the agent over DIR/control.
//
// The runner holds the socket, so a request waits through a restart of the network process. Says on
// stderr what it waits for when that takes long, and gives up after CLIENT_ANSWER_MS.
#ifndef NODE_CLI_AGENT_CLIENT_H
#define NODE_CLI_AGENT_CLIENT_H

#include "node/cli/command_line.h"
#include "proto/control.h"

enum {
    CLIENT_NOTICE_MS = 3000,
    CLIENT_ANSWER_MS = 60000,
};

// Returns when the socket has bytes; false: the answer is given up.
typedef bool client_wait(void *context, int socket);

struct client {
    char *directory; // owned: DIR
    int socket;
    bool waits_for_ever; // no limit on the next replies: follow, wait
    const char *awaited; // what a slow answer waits for, in words; NULL: the agent
    client_wait *wait;   // for who has more to look after, and says itself what is slow; may be NULL
    void *wait_context;
    struct buffer input;   // owned
    size_t taken_size;     // of it: replies that were decoded
    struct arena arena;    // of the reply handed out last
    struct arena kept;     // of what client_ask handed out
    struct buffer request; // sent again when the agent restarts before it has answered
    size_t reply_count;
    unsigned reconnect_count; // since the request was sent
    bool is_ended;
    bool is_cut; // by an agent that went away in the middle of its answer
    struct arena end_arena;
    struct control_reply end; // the last reply, once client_next has returned false
};

// COMMAND_DONE, COMMAND_NO_AGENT or COMMAND_FAILED, said on stderr.
int client_open(const struct command_line *line, struct client *ret_client);
// The same of the agent at `directory`, with nothing said. client_close is needed either way.
bool client_open_quietly(const char *directory, struct client *ret_client);
// Another socket below DIR, with nothing said. 0 or -errno.
int client_connect(const char *directory, const char *name, int type, int *ret_socket) WARN_UNUSED;
void client_close(struct client *client); // safe on a zeroed one

void client_send(struct client *client, const struct control_request *request);
// The next reply of this kind, valid until the next call; false at the end. CONTROL_REPLY_END: of any kind.
bool client_next(struct client *client, enum control_reply_kind kind, struct control_reply *ret_reply);
// What client_next gave last stays valid until the next client_send.
void client_keep(struct client *client);
// After client_next returned false: the exit status the agent gave. Its text is said on stderr, and so
// are the names of nodes that could not be asked.
int client_end(struct client *client);

// Sends, and skips all that is answered. Returns the exit status the agent gave, of which nothing is said
// yet.
int client_tell(struct client *client, const struct control_request *request);
// The same, but for the first reply of this kind, which lives until the next client_send. False: none came.
bool client_find(struct client *client, const struct control_request *request, enum control_reply_kind kind,
                 struct control_reply *ret_reply);
// As client_find. COMMAND_DONE where there was one, whatever exit status the agent gave; all that is to be
// said is said on stderr.
int client_ask(struct client *client, const struct control_request *request, enum control_reply_kind kind,
               struct control_reply *ret_reply);
// The status of the agent alone, which asks no other node for it.
int client_ask_self(struct client *client, struct control_reply *ret_reply);

#endif
