// web_person.h - what `katydid web` serves beyond any agent: all that needs the key of the person.
//
// Each request is one or two commands of this same program, run as children without a shell; so the page can
// do nothing that the command line cannot, and does it the same way. The key never enters the process that
// speaks HTTP. A sealed one is asked for on the terminal, at each signature and at nothing else.
//
//   GET  /person/me           {"operator": NAME, "is_sealed": bool, "problem": ""}; with a problem nobody
//                             can sign here
//   GET  /person/job?job=JOB  {"job", "text", "version", "by", "conflicts": [{"text", "by", "at"}]}: each
//                             text is a whole job file; `version` names them all, and is only passed back
//   POST /person/check        {"text", "version"} -> {"is_fine": bool, "explanation", "diff", "said"}: what
//                             `check` prints; the lines "- old" and "+ new" that signing would change, "" if
//                             none; mistakes ("stdin:LINE:COLUMN: ...") and warnings. Nothing is signed
//   POST /person/apply        {"text", "version"}: the text holds one job, and `version` is that of
//                             /person/job, or "" for a job that is not there yet. Refused if that is no
//                             longer so. Settles the conflicts of the job, also where the text is unchanged
//   POST /person/run, /pause, /resume   {"job"}; pause also takes "for" ("2h") and "note"
//   POST /person/cancel       {"run"} or {"job"}
//
// What signs answers {"done": what the command prints with --json, "said": its warnings}. A refusal has the
// shape of all others, {"end": {"text"}}: 400, 404, 409, 429, or 503 without an agent.
#ifndef NODE_CLI_COMMANDS_WEB_PERSON_H
#define NODE_CLI_COMMANDS_WEB_PERSON_H

#include "node/cli/command_line.h"
#include "node/io/http/http.h"

struct web_person_call;

struct web_person {
    uv_loop_t *loop;                 // set by the caller
    const struct command_line *line; // of `web`, set by the caller: says where the node and the keys are
    struct web_person_call *calls;   // owned
};

void web_person_serve(struct web_person *person, struct http_client *client,
                      const struct http_request *request);
void web_person_close(struct web_person *person); // ends the children; memory goes as the loop runs on

#endif
