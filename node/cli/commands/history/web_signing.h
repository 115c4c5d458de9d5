// web_signing.h - the HTTP endpoints that only `katydid web` serves, because they need the user's operator
// key.
//
// Each request runs one or two katydid commands as child processes, without a shell, so the page can do only
// what the command line can. The key never enters the HTTP server process. If the key is encrypted, its
// passphrase is requested on the terminal for each signature, and at no other time.
//
//   GET  /person/me           {"operator": NAME, "is_sealed": bool, "problem": ""}; if "problem" is set,
//                             signing is not possible
//   GET  /person/job?job=JOB  {"job", "text", "version", "by", "conflicts": [{"text", "by", "at"}]}: each
//                             text is a complete job file; "version" is an opaque id for all of them
//   POST /person/history      {"limit"}, optionally with "job" -> {"done": the output of `history`, "said"}
//   POST /person/earlier      {"job"}, optionally with "which" (a version or record) -> {"text", "said"}: the
//                             job file that `revert` would apply. Signs nothing
//   POST /person/check        {"text", "version"} -> {"is_fine": bool, "explanation", "diff", "said"}: the
//                             output of `check`; the "- old" and "+ new" lines, or "" if unchanged; errors
//                             ("stdin:LINE:COLUMN: ...") and warnings. Signs nothing
//   POST /person/apply        {"text", "version"}: the text holds one job; "version" comes from /person/job,
//                             or is "" for a new job. Refused if the job has changed since. Resolves the
//                             job's conflicts, even if the text is unchanged
//   POST /person/run, /pause, /resume   {"job"}; pause also takes "for" ("2h") and "note", and run takes
//                             "data" and "on" (a node)
//   POST /person/cancel       {"run"}, {"job"} or {"batch"}
//   POST /person/retry        {"run"} or {"job"}, optionally with "on" (a node); or {"batch"}, for its failed
//                             tasks. "done" is null in the reply
//   POST /person/delete       {"job"}
//
// Endpoints that sign reply with {"done": the command's --json output, "said": its warnings}. Errors have the
// usual form, {"end": {"text"}}, with status 400, 404, 409, 429, or 503 if no agent is running.
#ifndef NODE_CLI_COMMANDS_HISTORY_WEB_SIGNING_H
#define NODE_CLI_COMMANDS_HISTORY_WEB_SIGNING_H

#include "node/cli/command_line_parser.h"
#include "node/io/http/http_server.h"

struct web_signing_call;

struct web_signing {
    uv_loop_t *loop;                 // set by the caller
    const char *directory;           // borrowed; of the agent
    const struct command_line *line; // set by the caller; supplies --dir, --keys and --operator
    struct web_signing_call *calls;  // owned
};

void web_signing_serve(struct web_signing *signing, struct http_client *client,
                       const struct http_request *request);
// Stops the running child processes. Their memory is freed later, from the event loop.
void web_signing_close(struct web_signing *signing);

#endif
