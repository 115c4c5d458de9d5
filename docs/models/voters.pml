/* voters.pml - model of the reserved rule 10 (../protocol.md): changing the voter list. NOT IMPLEMENTED.

   The list changes from {A,B,C} to {A,B,D} to {A,D,E}, with one proposer per list (e). A voter (v) seals a list by
   promising to grant nothing more under it and reporting the value it has accepted. Seals from a majority activate
   the next list. With INSTALL, a voter of the new list adopts the highest value among those seals before it takes
   part. Property: all lists choose the same value.

   Mutant that must fail: NO_SEAL (a list is active as soon as it is known). */
#ifndef BALLOTS
#define BALLOTS 2
#endif
#define M0 7
#define M1 11
#define M2 25
#define VOTERS(e) ((e)==0 -> 7 : ((e)==1 -> 11 : 25))
#define CNT(x) (((x)&1)+(((x)>>1)&1)+(((x)>>2)&1)+(((x)>>3)&1)+(((x)>>4)&1))
#define MAJORITY(m,e) (CNT((m)&VOTERS(e))>=2)
#define BIT(n) (1<<(n))
#define BAL(e,b) ((e)*BALLOTS+(b))
byte log=2;

/* Durable voter state, and the seals that were sent. */
byte promised[5], accepted_ballot[5], accepted_value[5];
byte sealed_by[2];
byte seal_ballot[10], seal_value[10];
byte lists_sealed[5];

/* Proposer state and messages. */
byte phase[3], ballot[3], promises[3], best_ballot[3], best_value[3], value[3], ballots_used[3];
byte promise_sent[35];
byte prepare_sent[7], accept_sent[7], accepted_by[7];
byte installed[5];
byte chosen=0;
#define LEARN :: d_step{ log<2 -> log++; printf("log=%d\n",log) }

/* A voter that knows list e+1 seals list e, once. */
#define SEAL(v,e) :: d_step{ log>(e) && (VOTERS(e)&BIT(v)) && !(sealed_by[e]&BIT(v)) SEALPRE(v,e) -> \
    printf("SEAL %d e%d accept_sent=%d/%d\n",v,e,accepted_ballot[v],accepted_value[v]); \
    sealed_by[e]=sealed_by[e]|BIT(v); seal_ballot[(e)*5+(v)]=accepted_ballot[v]; \
    seal_value[(e)*5+(v)]=accepted_value[v]; \
   if :: lists_sealed[v]<(e)+1 -> lists_sealed[v]=(e)+1 :: else fi }
#ifdef INSTALL
#define SEALPRE(v,e) && installed[v]>=(e)
#define INST(v,e) && installed[v]>=(e)
#define ADOPT(v,e,s) :: d_step{ installed[v]<(e) && ACTIVE(e) && (sealed_by[(e)-1]&(s))==(s) -> installed[v]=(e); \
    PT(v,e,s,0) PT(v,e,s,1) PT(v,e,s,2) PT(v,e,s,3) PT(v,e,s,4) \
   if :: lists_sealed[v]<(e) -> lists_sealed[v]=(e) :: else fi; printf("INSTALL %d e%d seals %d -> \
    %d/%d\n",v,e,s,accepted_ballot[v],accepted_value[v]) }
#define PT(v,e,s,w) if :: ((s)&BIT(w)) && seal_ballot[((e)-1)*5+(w)]>accepted_ballot[v] -> \
    accepted_ballot[v]=seal_ballot[((e)-1)*5+(w)]; accepted_value[v]=seal_value[((e)-1)*5+(w)] :: else fi;
#define P31(v) ADOPT(v,1,3) ADOPT(v,1,5) ADOPT(v,1,6)
#define P32(v) ADOPT(v,2,3) ADOPT(v,2,9) ADOPT(v,2,10)
#else
#define SEALPRE(v,e) && ACTIVE(e)
#define INST(v,e)
#endif
#ifdef NO_SEAL
#define ACTIVE(e) (log>=(e))
#else
#define ACTIVE(e) ((e)==0 || (log>=(e) && MAJORITY(sealed_by[0],0) && ((e)<2 || MAJORITY(sealed_by[1],1))))
#endif
#define SEEDB(e,s) best_ballot[e]=0; best_value[e]=0; SD(e,s,0) SD(e,s,1) SD(e,s,2) SD(e,s,3) SD(e,s,4)
#define SD(e,s,v) if :: ((s)&BIT(v)) && seal_ballot[((e)-1)*5+(v)]>best_ballot[e] -> \
    best_ballot[e]=seal_ballot[((e)-1)*5+(v)]; best_value[e]=seal_value[((e)-1)*5+(v)] :: else fi;
#if defined(NO_SEAL) || defined(SEALNOVAL) || defined(INSTALL)
#define SEED1(e,s) best_ballot[e]=0; best_value[e]=0;
#else
#define SEED1(e,s) SEEDB(e,s)
#endif
#define PREPARE_FIRST :: d_step{ phase[0]<3 && ballots_used[0]<BALLOTS -> ballots_used[0]++; \
    ballot[0]=BAL(0,ballots_used[0]); phase[0]=1; promises[0]=0; best_ballot[0]=0; best_value[0]=0; \
    prepare_sent[ballot[0]]=1; printf("NEW e0 b%d\n",ballot[0]) }
#ifdef NO_SEAL
#define SUB(e,s) (((s)==3) && ACTIVE(e))
#else
#define SUB(e,s) (ACTIVE(e) && (sealed_by[(e)-1]&(s))==(s))
#endif
#define PREPARE(e,s) :: d_step{ phase[e]<3 && ballots_used[e]<BALLOTS && SUB(e,s) -> ballots_used[e]++; \
    ballot[e]=BAL(e,ballots_used[e]); phase[e]=1; promises[e]=0; SEED1(e,s) prepare_sent[ballot[e]]=1; \
    printf("NEW e%d b%d seed %d/%d\n",e,ballot[e],best_ballot[e],best_value[e]) }
#define MAY_GRANT(v,e) (lists_sealed[v]<=(e))
#define PROMISE(v,e,b) :: d_step{ prepare_sent[BAL(e,b)] && (VOTERS(e)&BIT(v)) && \
    promise_sent[(v)*7+BAL(e,b)]==0 && promised[v]<BAL(e,b) && MAY_GRANT(v,e) INST(v,e) -> promised[v]=BAL(e,b); \
    promise_sent[(v)*7+BAL(e,b)]=1+(accepted_ballot[v]*4+accepted_value[v]); printf("PROMISE %d e%d b%d\n",v,e,b) }
#define HEARP(e,v) :: d_step{ phase[e]==1 && promise_sent[(v)*7+ballot[e]] && !(promises[e]&BIT(v)) -> \
    promises[e]=promises[e]|BIT(v); \
   if :: ((promise_sent[(v)*7+ballot[e]]-1)/4)>best_ballot[e] -> \
    best_ballot[e]=(promise_sent[(v)*7+ballot[e]]-1)/4; best_value[e]=(promise_sent[(v)*7+ballot[e]]-1)&3 :: else fi }
#define PV(v,e) promise_sent[(v)*7+ballot[e]]
#define PBV(v,e) ((PV(v,e)-1)/4)
#define PVV(v,e) ((PV(v,e)-1)&3)
#define PROPOSE(e,v,w) :: d_step{ phase[e]==1 && PV(v,e) && PV(w,e) -> if :: PBV(v,e)>best_ballot[e] -> \
    best_ballot[e]=PBV(v,e); best_value[e]=PVV(v,e) :: else fi; if :: PBV(w,e)>best_ballot[e] -> \
    best_ballot[e]=PBV(w,e); best_value[e]=PVV(w,e) :: else fi; \
   if :: best_value[e] -> value[e]=best_value[e] :: else -> value[e]=(e)+1 fi; phase[e]=2; \
    accept_sent[ballot[e]]=value[e]; best_ballot[e]=0; best_value[e]=0; printf("PROPOSE e%d v%d\n",e,value[e]); \
    value[e]=0 }

/* The property is asserted when a majority accepts a value. */
#define ACCEPT(v,e,b) :: d_step{ accept_sent[BAL(e,b)] && (VOTERS(e)&BIT(v)) && promised[v]<=BAL(e,b) && \
    MAY_GRANT(v,e) INST(v,e) && !(accepted_by[BAL(e,b)]&BIT(v)) -> promised[v]=BAL(e,b); \
    accepted_ballot[v]=BAL(e,b); accepted_value[v]=accept_sent[BAL(e,b)]; \
    accepted_by[BAL(e,b)]=accepted_by[BAL(e,b)]|BIT(v); printf("ACCEPT %d e%d b%d v%d\n",v,e,b,accepted_value[v]); \
   if :: MAJORITY(accepted_by[BAL(e,b)],e) -> assert(chosen==0 || chosen==accepted_value[v]); \
    chosen=accepted_value[v] :: else fi }
#if BALLOTS==2
#define EB(X,v,e) X(v,e,1) X(v,e,2)
#else
#define EB(X,v,e) X(v,e,1)
#endif
#define VOT(X) EB(X,0,0) EB(X,1,0) EB(X,2,0) EB(X,0,1) EB(X,1,1) EB(X,3,1) EB(X,0,2) EB(X,3,2) EB(X,4,2)
active proctype p() {
end: do
 SEAL(0,0) SEAL(1,0) SEAL(2,0) SEAL(0,1) SEAL(1,1) SEAL(3,1)
#ifdef INSTALL
 PREPARE_FIRST PREPARE(1,0) PREPARE(2,0)
#else
 PREPARE_FIRST PREPARE(1,3) PREPARE(1,5) PREPARE(1,6) PREPARE(2,3) PREPARE(2,9) PREPARE(2,10)
#endif
 VOT(PROMISE) VOT(ACCEPT)
 PROPOSE(0,0,1) PROPOSE(0,0,2) PROPOSE(0,1,2) PROPOSE(1,0,1) PROPOSE(1,0,3) PROPOSE(1,1,3) PROPOSE(2,0,3)
    PROPOSE(2,0,4) PROPOSE(2,3,4)
#ifdef INSTALL
 P31(0) P31(1) P31(3) P32(0) P32(3) P32(4)
#endif
 od }
