// attacker.h - attack tool that simulates a stolen key, a malicious node or a compromised network process.
//
// Used by test_trust.py. It forges records, submits them through each of an agent's interfaces and prints the
// agent's response. Each subcommand is a function that returns the exit status.
#ifndef TESTS_REAL_ATTACKER_ATTACKER_H
#define TESTS_REAL_ATTACKER_ATTACKER_H

#include "node/runner/disk/agent_keys.h"
#include "proto/transport/encrypted_stream.h"

enum { ATTACKER_FILE_COUNT_MAX = 16 };

// Appends the contents of a file to `out`. Exits on error.
void attacker_read(const char *path, struct buffer *out);
// Prints an error and exits with status 9, which means that the attack could not be carried out.
[[noreturn]] PRINTF_LIKE(1, 2) void attacker_fail(const char *text, ...);

struct attacker_link {
    int fd;
    struct agent_keys keys;
    struct stream stream;
};

// Opens a link to `address` with the keys of the node in `directory`. Exits on error.
void attacker_link_open(struct attacker_link *link, const char *directory, const char *address);
bool attacker_link_flush(struct attacker_link *link);   // returns false if the peer closed the link
bool attacker_link_receive(struct attacker_link *link); // waits for data; false on timeout or a closed link
void attacker_link_close(struct attacker_link *link);
// Sends validly signed but false claims: that this node owns, ran or skipped `job` ("namespace/name"), and
// that it has the peer's address. Stops early if the peer closes the link.
void attacker_forge_history(struct attacker_link *link, const char *job);

// `sign FILE SIGNER FLEET NUMBER JOB USER SHELL [OTHER]`: writes a definition that has been due every second
// for an hour, and prints its record id. SIGNER is an operator's key file or a node's directory. FLEET is the
// fleet id to sign for, or `own` for the key's fleet. NUMBER is the authority log number. If OTHER is given,
// it replaces SHELL in the body while the signature remains the one made for SHELL.
int attacker_sign(int argc, char **argv);
// `sign-needs FILE SIGNER NUMBER JOB USER FEATURE NODE`: writes a weekly job as a later version would. The
// job needs FEATURE and may run on any node but NODE.
int attacker_sign_needs(int argc, char **argv);
// `sign-secret FILE SIGNER NUMBER READER DIR`: writes the secret lab/TOKEN for all peers and workers. It is
// sealed to the operator whose key file is READER, and lists the node in DIR as a recipient.
int attacker_sign_secret(int argc, char **argv);
// `sign-part FILE ROOT NUMBER PARENT KEY`: replaces the record of KEY in FILE with entry NUMBER of the
// authority log: an unfinished list that keeps that record.
int attacker_sign_part(int argc, char **argv);
// With the site `last`, the next command uses up the serial numbers.
// `sign-node FILE SIGNER NUMBER DIR NAME SITE [expel]`: writes a node record that gives the node in DIR a
// name and the label site=SITE, or expels it.
int attacker_sign_node(int argc, char **argv);
// `sign-admission FILE DIR TOKEN NAME KEY`: writes an admission by the node in DIR for the first use of the
// invite of TOKEN, for a new node key. The proof is made with the token if KEY is `token`, and else with the
// node key.
int attacker_sign_admission(int argc, char **argv);
// `sign-run FILE DIR ok|self-paused JOB DUE_MS`: writes a result or a skip record of the job's first
// schedule, signed by the node in DIR.
// With a further argument `-`, the result has the parameter set from standard input.
int attacker_sign_run(int argc, char **argv);
// `put DIR FILE...`: submits each record through DIR/control without client-side checks and prints the reply.
int attacker_put(int argc, char **argv);
// `push DIR ADDRESS FILE...`: sends the records over a link with the keys of the node in DIR, and waits until
// the peer has processed them.
int attacker_push(int argc, char **argv);
// `snoop DIR ADDRESS JOB`: asks a peer for the job's history with the keys of the node in DIR, and prints the
// number of records in the answer.
int attacker_snoop(int argc, char **argv);
// `pester DIR ADDRESS SECONDS JOB`: attacks a peer over successive links with the keys of the node in DIR.
// Sends floods of queries without reading the replies, garbage of every message type, bogus relay requests,
// and forged records for JOB, which another node owns and which is due every second.
int attacker_pester(int argc, char **argv);
// `runner DIR FILE=ID...`: starts the real runner on DIR with a malicious network process, which submits each
// record and sends a START for each id at the current due time. Runs until SIGTERM.
int attacker_runner(int argc, char **argv);
// Acts as the malicious network process, and never returns, if started as one. Otherwise returns false.
bool attacker_is_network_process(int argc, char **argv);

#endif
