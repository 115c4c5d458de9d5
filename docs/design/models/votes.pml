/* votes.pml - model of protocol rules 9 and 10 (../protocol.md): at-most-once runs. It follows node/core/jobs/voting and
   node/runner/trust/ballot_box.c.

   Runners contend for one task. The property: the task starts again only as a later attempt, after it has failed.

   Abstractions:
   - Dates. The rules only compare dates with the date of the task, so each clock, low-water mark, seal and floor is one
     bit: "has reached that date". Votes on other tasks could only set more of these bits, so that voters refuse more.
   - Clocks. The skew between nodes is unbounded. Each clock reaches the date at the worst moment, which is the latest:
     when its voter first votes.
   - Network. Every step may be delayed for ever, and a request or a seal can arrive at any later time and any number
     of times. This includes every partition, loss, reordering and replay, and nodes that stay down.
   - Runners. A contender is one nonce in a runner's memory. After a crash it takes no more steps, and the restarted
     runner is another contender. The pre-vote is left out, because a hostile network process can skip it.

   Bounds: LISTS, RESTARTS (of any voter), RESTORES (of a minority) and FORGETS. Variants:
     FORK         lists 1 and 2 both succeed list 0, on different branches of the authority log, and list 2 wins
     FIVE_VOTERS  the only list has five voters
     RETRIES      one contender for attempt 1 and two for attempt 2, instead of two for attempt 1

   Each flag that starts with MUTANT_ removes one rule, and each that starts with LIMIT_ allows a fault that the protocol
   does not survive. Both must lead to a duplicate. GOAL is a condition under which a start must be possible. */
#ifndef LISTS
#define LISTS 1
#endif
#ifndef RESTARTS
#define RESTARTS 0
#endif
#ifndef RESTORES
#define RESTORES 0
#endif
#ifndef FORGETS
#define FORGETS 0
#endif

/* Sets of nodes and of contenders are bit masks. */
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define WITHOUT_FIRST(set) ((set) & ((set) - 1))

#ifdef FIVE_VOTERS
#define NODES 5
#define VOTERS(list) 31
#define IS_MAJORITY(set) (WITHOUT_FIRST(WITHOUT_FIRST(set)) != 0)
#else
#if LISTS == 1
#define NODES 3
#else
#define NODES 4
#endif
/* The lists are {0, 1, 2}, {1, 2, 3} and {0, 2, 3}. Any two of them have majorities without a common node. */
#define VOTERS(list) ((list) == 0 -> 7 : ((list) == 1 -> 14 : 13))
#define IS_MAJORITY(set) (WITHOUT_FIRST(set) != 0)
#endif

#ifdef RETRIES
#define CONTENDERS 3
#define EARLIER_ATTEMPTS(c) ((c) == 0 -> 0 : BIT(0))
#else
#define CONTENDERS 2
#define EARLIER_ATTEMPTS(c) 0
#endif

/* A view is the set of later lists that a node knows of, for which the code has seals_digest(). */
#define KNOWS_1 1
#define KNOWS_2 2
#define KNOWS_BOTH 3
#define CURRENT_LIST(view) ((view) == KNOWS_BOTH -> 2 : (view))

typedef Voter {
    /* On disk. */
    unsigned votes : 3; /* contenders that it has voted for, or has copied a vote for */
    bit low_water;      /* its low-water mark has reached the date */
    unsigned view : 2;

    /* In memory. */
    bit has_own_vote;       /* only for MUTANT_OWN_VOTE_STOPS_COPY */
    bit in_doubt;           /* it started on or after the date, so it may have lost a vote */
    unsigned waits_for : 3; /* contenders with a challenge from before that start; the wait outlasts them */
    unsigned copied : 5;    /* voters whose votes it has copied since the wait */

    /* Its surroundings. */
    bit is_due;              /* its clock has reached the date */
    unsigned image : 3;      /* `votes` on the disk that the last restore replaced */
    unsigned sealed_view : 2 /* no restore goes back before this view */
}

Voter voters[NODES];
byte ballot[CONTENDERS];  /* the voters that have signed the contender's current challenge */
byte list_of[CONTENDERS]; /* the list that its value names */
byte drawn, started, failed; /* sets of contenders */
byte early_seals[4];      /* per view: the nodes that have sent a seal dated before the task */
byte restarts, restores, forgets;
hidden byte i;

#define me voters[_pid]
#define MY_LIST CURRENT_LIST(me.view)
#define IS_VOTER HAS(VOTERS(MY_LIST), _pid)

/* ---- Restarts and restored disks, which a voter cannot tell apart (vote_recovery.c) ---- */

#define HAS_BALLOT(c) (c < CONTENDERS && ballot[c % CONTENDERS] != 0)

inline boot() {
#ifdef MUTANT_OWN_VOTE_STOPS_COPY
    me.has_own_vote = me.votes != 0;
#endif
#ifndef MUTANT_VOTER_FORGETS
    me.in_doubt = me.is_due;
#endif
#ifndef MUTANT_NO_WAIT
    me.waits_for = HAS_BALLOT(0) | HAS_BALLOT(1) << 1 | HAS_BALLOT(2) << 2;
#endif
    me.copied = 0
}

/* The voters of a single list are alike, so the first ones can stand for any minority. */
#if defined(LIMIT_MAJORITY_RESTORED) || (LISTS > 1 && RESTORES == 1)
#define RESTORED_COUNT NODES
#else
#define RESTORED_COUNT ((NODES - 1) / 2)
#endif
#define MAY_RESTORE (restores < RESTORES && _pid < RESTORED_COUNT && me.is_due) /* before that, it has nothing to lose */

/* The voter gets back a disk with only these votes. */
inline restore(old_votes) {
    restores++;
    i = old_votes;
    me.image = (restores < RESTORES -> me.votes : 0);
    me.votes = i;
    me.low_water = false;
    me.view = me.sealed_view;
#ifdef LIMIT_CLOCK_SET_BACK
    me.is_due = false;
#endif
    boot()
}

#define NOT_COPIED (VOTERS(MY_LIST) & ~BIT(_pid) & ~me.copied)
#ifdef MUTANT_COPY_FROM_FEWER
#define ABSTAINS (me.in_doubt && WITHOUT_FIRST(NOT_COPIED))
#else
#define ABSTAINS (me.in_doubt && NOT_COPIED)
#endif
#define MAY_COPY(other) (me.in_doubt && !me.waits_for && IS_VOTER && HAS(NOT_COPIED, other))

/* The other voter answers even while it abstains itself. */
inline copy_votes(other) {
#ifdef MUTANT_OWN_VOTE_STOPS_COPY
    me.votes = me.votes | (me.has_own_vote -> 0 : voters[other].votes);
#else
    me.votes = me.votes | voters[other].votes;
#endif
#ifndef MUTANT_COPY_NO_LOW_WATER
    me.low_water = me.low_water | voters[other].low_water;
#endif
    me.copied = me.copied | BIT(other)
}

/* ---- Changing the list (seals.c) ---- */

#ifdef FORK
#define VIEW_EXISTS(v) true
#else
#define VIEW_EXISTS(v) ((v == KNOWS_1 && LISTS > 1) || (v == KNOWS_BOTH && LISTS > 2))
#endif
#define MAY_LEARN(v) (VIEW_EXISTS(v) && me.view != v && (me.view | v) == v)

inline learn(v) {
#ifdef MUTANT_COPY_ONCE
    me.in_doubt = ABSTAINS;
#endif
    me.view = v;
    me.copied = 0
}

/* A seal that has reached the date only makes the new list refuse the task, so such seals are left out. */
#ifdef MUTANT_SEAL_IGNORES_RESTART
#define SEAL_IS_EARLY (!me.votes && !me.low_water)
#else
#define SEAL_IS_EARLY (!me.votes && !me.low_water && !me.in_doubt)
#endif

inline seal() {
    early_seals[me.view] = early_seals[me.view] | BIT(_pid);
#ifndef LIMIT_RESTORE_BEFORE_SEAL
    me.sealed_view = me.view
#endif
}

/* Voters pass their floors on, so each may get the lowest floor that any choice of seals gives. */
#define IS_SEALED(list, view) IS_MAJORITY(early_seals[view] & VOTERS(list))
#if defined(MUTANT_FORK_NOT_SEALED)
#define BOTH_ARE_SEALED IS_SEALED(0, KNOWS_BOTH)
#elif defined(MUTANT_SEAL_LAST_LIST_ONLY)
#define BOTH_ARE_SEALED IS_SEALED(1, KNOWS_BOTH)
#elif defined(FORK)
#define BOTH_ARE_SEALED (IS_SEALED(1, KNOWS_BOTH) && IS_SEALED(0, KNOWS_BOTH))
#else /* the floor of list 1 can stand in for new seals of list 0 */
#define BOTH_ARE_SEALED (IS_SEALED(1, KNOWS_BOTH) && (IS_SEALED(0, KNOWS_BOTH) || IS_SEALED(0, KNOWS_1)))
#endif

#ifdef MUTANT_NO_SEAL /* this is also `voters set --force` while the old majority is still alive */
#define IS_ABOVE_FLOOR true
#else
#define IS_ABOVE_FLOOR (me.view == 0 || (me.view == KNOWS_BOTH -> BOTH_ARE_SEALED : IS_SEALED(0, me.view)))
#endif

/* ---- Voting (voter.c and vote_store.c) ---- */

#ifdef MUTANT_NO_RECEIPT
#define EXCUSED(c) EARLIER_ATTEMPTS(c)
#else
#define EXCUSED(c) (EARLIER_ATTEMPTS(c) & failed)
#endif
#define HAS_CONFLICT(c) (me.votes & ~BIT(c) & ~EXCUSED(c))

/* A contender appears with its first vote, and its start erases it. The last two are alike, so they appear in order. */
#define MAY_APPEAR(c) (c < CONTENDERS - 1 || HAS(drawn, CONTENDERS - 2))
#define IS_ASKING(c) (HAS(drawn, c) -> list_of[c] == MY_LIST && !HAS(started, c) : MAY_APPEAR(c))
#define MAY_VOTE(c) (!HAS_CONFLICT(c) && !me.low_water && IS_ASKING(c) && IS_VOTER && !ABSTAINS && IS_ABOVE_FLOOR)

inline vote(c) {
    drawn = drawn | BIT(c);
    list_of[c] = MY_LIST;
    me.is_due = true;
    me.votes = me.votes | BIT(c);
    ballot[c] = ballot[c] | BIT(_pid)
}

inline forget() {
    forgets++;
#ifndef MUTANT_NO_LOW_WATER
    me.low_water = true;
#endif
    me.votes = 0
}

active [NODES] proctype voter() {
end:
    do
    :: d_step { MAY_VOTE(0) -> vote(0) }
    :: d_step { MAY_VOTE(1) -> vote(1) }
#ifdef RETRIES
    :: d_step { MAY_VOTE(2) -> vote(2) }
#endif
    :: d_step { forgets < FORGETS && me.votes -> forget() }
    :: d_step { restarts < RESTARTS && me.is_due -> restarts++; boot() }
    :: d_step { MAY_RESTORE -> restore(0) }
    :: d_step { MAY_RESTORE && me.image -> restore(me.image) }
    :: d_step { MAY_COPY(0) -> copy_votes(0) }
    :: d_step { MAY_COPY(1) -> copy_votes(1) }
    :: d_step { MAY_COPY(2) -> copy_votes(2) }
#if NODES > 3
    :: d_step { MAY_COPY(3) -> copy_votes(3) }
#endif
#if NODES > 4
    :: d_step { MAY_COPY(4) -> copy_votes(4) }
#endif
#if LISTS > 1
    :: d_step { MAY_LEARN(KNOWS_1) -> learn(KNOWS_1) }
    :: d_step { MAY_LEARN(KNOWS_2) -> learn(KNOWS_2) }
    :: d_step { MAY_LEARN(KNOWS_BOTH) -> learn(KNOWS_BOTH) }
    :: d_step { me.view != 0 && SEAL_IS_EARLY && (_pid != 3 || me.view == KNOWS_BOTH) -> seal() } /* 3 is not in list 0 */
#endif
    od
}

/* ---- Runners (ballot_box.c) ---- */

#define contender (_pid - NODES)

/* The challenge expires or is replaced. The nonce stays, so the same voters can sign again. */
inline drop_challenge() {
    for (i : 0 .. NODES - 1) {
        voters[i].waits_for = voters[i].waits_for & ~BIT(contender)
    }
    ballot[contender] = 0
}

bit is_duplicate, is_goal;

inline start() {
    is_duplicate = (started & ~(failed & EARLIER_ATTEMPTS(contender))) != 0;
    assert(!is_duplicate);
#ifdef GOAL
    is_goal = (GOAL);
    assert(!is_goal);
#endif
    started = started | BIT(contender);
    drop_challenge()
}

active [CONTENDERS] proctype runner() {
end:
    do
    :: d_step { IS_MAJORITY(ballot[contender]) -> start() }
    :: d_step { ballot[contender] != 0 && restarts + restores > 0 -> drop_challenge() } /* matters only to a wait */
#ifdef RETRIES
    :: d_step { HAS(started & ~failed, contender) -> failed = failed | BIT(contender) }
#endif
    od
}
