// expelled.h - what follows here when a node belongs to the fleet no more.
//
// An operator expelled it, or the root revoked its key; the directory knows (crdt/directory.h). Then nobody
// talks to it, its name is free, and what it could hold back or claim for itself counts no more: a job that
// was promised to it is promised to nobody. Results of runs stay, as history, unless the operator purges
// them. It is told why once more when it calls; from then on it starts nothing, says nothing, and `status`
// there says what to do.
#ifndef NODE_CORE_INBOX_EXPELLED_H
#define NODE_CORE_INBOX_EXPELLED_H

struct core;
struct link;
struct node_id;

// The directory changed.
void expelled_follow(struct core *core);
// Such a node has called: the records that prove what it is go out over the link, nothing else does.
void expelled_answer(struct core *core, struct link *link, const struct node_id *id);

#endif
