// bench_vote.c - the floor for an at-most-once start: one bare vote among three processes on this machine.
//
// Usage: bench_vote DIRECTORY. The voters answer a pre-vote at once, and a vote after a signature and one
// synced sector. Like the agents of the benchmark, they share one disk, so their syncs wait for each other.
#include <fcntl.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/os/clock.h"

enum { VOTER_COUNT = 3, MAJORITY = 2, IDLE_US = 30000 };
enum phase { PRE_VOTE, VOTE };

struct reply {
    unsigned char phase;
    unsigned char signature[crypto_sign_BYTES];
};

static unsigned char public_key[crypto_sign_PUBLICKEYBYTES], secret_key[crypto_sign_SECRETKEYBYTES];

static void require(int has_succeeded)
{
    if (has_succeeded)
        return;
    perror("bench_vote");
    exit(1);
}

static void write_synced(int file)
{
    static const char SECTOR[512];
    require(pwrite(file, SECTOR, sizeof SECTOR, 0) > 0 && fdatasync(file) == 0);
}

// Starts a voter, which exits after one vote. Returns the socket that leads to it.
static int start_voter(const char *directory)
{
    int ends[2];
    const int file = open(directory, O_TMPFILE | O_WRONLY, 0600);
    require(file >= 0 && socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) == 0);
    write_synced(file);
    const pid_t pid = fork();
    require(pid >= 0);
    if (pid)
        return ends[0];
    struct reply reply = {0};
    crypto_sign_detached(reply.signature, NULL, &reply.phase, 1, secret_key); // faults the code in
    while (reply.phase != VOTE && read(ends[1], &reply.phase, 1) == 1) {
        if (reply.phase == VOTE) {
            crypto_sign_detached(reply.signature, NULL, &reply.phase, 1, secret_key);
            write_synced(file);
        }
        require(write(ends[1], &reply, sizeof reply) > 0);
    }
    usleep(IDLE_US); // an exit would compete with the measurement
    _exit(0);
}

static void collect_majority(struct pollfd *voters, unsigned char phase)
{
    for (size_t i = 0; i < VOTER_COUNT; i++)
        require(write(voters[i].fd, &phase, 1) == 1);
    for (size_t count = 0; count < MAJORITY;) {
        require(poll(voters, VOTER_COUNT, 10000) > 0);
        for (size_t i = 0; i < VOTER_COUNT && count < MAJORITY; i++) {
            struct reply reply;
            if (!voters[i].revents || read(voters[i].fd, &reply, sizeof reply) <= 0 || reply.phase != phase)
                continue;
            require(phase == PRE_VOTE ||
                    crypto_sign_verify_detached(reply.signature, &phase, 1, public_key) == 0);
            count++;
        }
    }
}

int main(int argc, char **argv)
{
    struct pollfd voters[VOTER_COUNT];
    require(argc == 2 && sodium_init() >= 0);
    crypto_sign_keypair(public_key, secret_key);
    for (size_t i = 0; i < VOTER_COUNT; i++)
        voters[i] = (struct pollfd){.fd = start_voter(argv[1]), .events = POLLIN};
    usleep(IDLE_US);
    const uint64_t begun_ns = clock_boottime_ns();
    collect_majority(voters, PRE_VOTE);
    collect_majority(voters, VOTE);
    printf("{\"vote_ms\": %.3f}\n", (double)(clock_boottime_ns() - begun_ns) / 1e6);
    return 0;
}
