// news_trigger.h - channels: jobs that are due when a job or a machine goes wrong, stays so, or is well
// again.
//
// The owner of a channel lays side by side, for each subject, what the channel's ledger says was told and how
// things are now: of jobs by what is reported (cause/health.h), of machines by its own view. What follows
// from the two is for cause/news.h to say. From there on a piece of news is an occurrence like any other, so
// it is tried again, on other nodes too, and whoever takes the channel over finds it.
//
// Each part of a fleet that is split tells what it sees. A channel does not hear of itself, but of others.
#ifndef NODE_CORE_TRIGGER_NEWS_TRIGGER_H
#define NODE_CORE_TRIGGER_NEWS_TRIGGER_H

#include <stdint.h>

struct job;
struct schedule;

enum { NEWS_TRIGGER_UNDER_WAY_MAX = 32 }; // of one channel; more news waits for those to end

void news_trigger_look(struct schedule *schedule, struct job *job, uint16_t trigger); // each second

#endif
