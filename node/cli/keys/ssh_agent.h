// ssh_agent.h - signs with an Ed25519 key that the ssh-agent at $SSH_AUTH_SOCK holds.
//
// The agent's signature is plain Ed25519, so nodes of every version accept it. Functions that return int
// return a command_status and print errors to stderr.
// Source: draft-ietf-sshm-ssh-agent (the protocol); RFC 8709 (the encoding of keys and signatures).
#ifndef NODE_CLI_KEYS_SSH_AGENT_H
#define NODE_CLI_KEYS_SSH_AGENT_H

#include "proto/base/ids.h"

// Reads a file with one public key in OpenSSH's format, like id_ed25519.pub.
int ssh_agent_read_key(const char *path, struct public_key *ret_key) WARN_UNUSED;
// Checks that the agent offers `key`. Signs nothing, so the agent asks for no confirmation.
int ssh_agent_check(const struct public_key *key) WARN_UNUSED;
// Has the agent sign `message`, and verifies the signature. Waits up to 2 minutes for a confirmation. On any
// failure it prints the cause and exits with COMMAND_FAILED, so that no caller can submit, store or cache a
// record without a signature.
void ssh_agent_sign(const struct public_key *key, struct bytes message, struct signature *ret_signature);

#endif
