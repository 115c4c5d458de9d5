/* grant.pml - model of the reserved rule 9 (../protocol.md): at most one start. NOT IMPLEMENTED.

   Single-decree Paxos for one attempt, with two proposers (c) and three voters (v). The value is a nonce that the
   proposer keeps only in memory, so a restarted proposer cannot start on an earlier decision. A sent message stays
   set, which models loss, duplication and reordering. Property: at most one start.

   Mutants that must fail: FORGET (a voter loses durable state), IGNORE_NONCE (a proposer starts on any value of its node). */
#ifndef BALLOTS
#define BALLOTS 4
#endif
#define V 4

/* Proposer state. phase: 0 idle, 1 prepare, 2 accept, 3 started. */
byte nonce[2];
byte restarts[2];
byte ballot[2], phase[2], value[2];
byte last_ballot[2];

/* Durable voter state. */
byte promised[3], accepted_ballot[3], accepted_value[3];

/* Messages. */
byte prepare_sent[5];
byte promise_sent[15];
byte accept_sent[5];
byte accepted_by[5];

/* What each proposer has received. */
byte promises[2], best_ballot[2], best_value[2], accepts[2];
byte starts=0, nf=1, crashes=2, voter_crashes=1;
#define MAJORITY(m) ((m)==3||(m)==5||(m)==6||(m)==7)
#define BIT(n) (1<<(n))
#define PREPARE(c,b) :: d_step{ ((b)&1)==(c) && last_ballot[c]<(b) && (b)<=BALLOTS && phase[c]!=3 -> \
    last_ballot[c]=(b); ballot[c]=(b); phase[c]=1; promises[c]=0; best_ballot[c]=0; best_value[c]=0; \
    accepts[c]=0; value[c]=0; prepare_sent[b]=1 }
#define PROMISE(v,b) :: d_step{ prepare_sent[b] && promise_sent[(v)*5+(b)]==0 && promised[v]<(b) -> \
    promised[v]=(b); promise_sent[(v)*5+(b)]=1+((accepted_ballot[v]<<3)|accepted_value[v]) }
#define RECEIVE_PROMISE(c,v,b) :: d_step{ phase[c]==1 && ballot[c]==(b) && promise_sent[(v)*5+(b)] && \
    !(promises[c]&BIT(v)) -> promises[c]=promises[c]|BIT(v); \
   if :: ((promise_sent[(v)*5+(b)]-1)>>3)>best_ballot[c] -> best_ballot[c]=(promise_sent[(v)*5+(b)]-1)>>3; \
    best_value[c]=(promise_sent[(v)*5+(b)]-1)&7 :: else fi }
#define PROPOSE(c) :: d_step{ phase[c]==1 && MAJORITY(promises[c]) && (best_value[c] || nonce[c]) -> \
    if :: best_value[c] -> value[c]=best_value[c] :: else -> value[c]=nonce[c] fi; phase[c]=2; \
    accept_sent[ballot[c]]=value[c]; accepts[c]=0 }
#define ACCEPT(v,b) :: d_step{ accept_sent[b] && promised[v]<=(b) && !(accepted_by[b]&BIT(v)) -> promised[v]=(b); \
    accepted_ballot[v]=(b); accepted_value[v]=accept_sent[b]; accepted_by[b]=accepted_by[b]|BIT(v) }
#define RECEIVE_ACCEPTED(c,v,b) :: d_step{ phase[c]==2 && ballot[c]==(b) && (accepted_by[b]&BIT(v)) && \
    !(accepts[c]&BIT(v)) -> accepts[c]=accepts[c]|BIT(v) }
#ifdef IGNORE_NONCE
#define MINE(c) (((value[c]-1)&1)==(c))
#else
#define MINE(c) (nonce[c]!=0 && value[c]==nonce[c])
#endif
#define SPEND(c) nonce[c]=0;
#define START(c) :: d_step{ phase[c]==2 && MAJORITY(accepts[c]) && MINE(c) -> assert(starts==0); starts++; \
    SPEND(c) phase[c]=3 }
#define CRASH_PROPOSER(c) :: d_step{ crashes>0 && restarts[c]<1 -> crashes--; restarts[c]++; \
    nonce[c]=1+2*restarts[c]+(c); phase[c]=0; ballot[c]=0; value[c]=0; promises[c]=0; best_ballot[c]=0; \
    best_value[c]=0; accepts[c]=0 }
#ifdef FORGET
#define CRASH_VOTER(v) :: d_step{ voter_crashes>0 && (promised[v]||accepted_ballot[v]) -> voter_crashes--; FK(v) }
#if FORGET==1
#define FK(v) promised[v]=accepted_ballot[v];
#else
#define FK(v) promised[v]=0; accepted_ballot[v]=0; accepted_value[v]=0;
#endif
#else
#define CRASH_VOTER(v)
#endif
#define B4(X,a) X(a,1) X(a,2) X(a,3) X(a,4)
#define CV(X,c) X(c,0,1) X(c,1,1) X(c,2,1) X(c,0,2) X(c,1,2) X(c,2,2) X(c,0,3) X(c,1,3) X(c,2,3) X(c,0,4) \
    X(c,1,4) X(c,2,4)
active proctype p() { d_step{ nonce[0]=1; nonce[1]=2 }
end: do
 B4(PREPARE,0) B4(PREPARE,1) B4(PROMISE,0) B4(PROMISE,1) B4(PROMISE,2) CV(RECEIVE_PROMISE,0)
    CV(RECEIVE_PROMISE,1) PROPOSE(0) PROPOSE(1)
 B4(ACCEPT,0) B4(ACCEPT,1) B4(ACCEPT,2) CV(RECEIVE_ACCEPTED,0) CV(RECEIVE_ACCEPTED,1) START(0) START(1)
    CRASH_PROPOSER(0) CRASH_PROPOSER(1) CRASH_VOTER(0) CRASH_VOTER(1) CRASH_VOTER(2)
 od }
