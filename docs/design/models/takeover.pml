/* takeover.pml - model of protocol rules 6 to 8 (../protocol.md): takeover, claims and remote dispatch.

   Three nodes, all of them replicas, share one job with on_lost: rerun and catch_up: all. In macro arguments, n and m
   are nodes, x is an executor, d is a due time, and k is a replica or an attempt. Sets of nodes are bit masks.

   The protocol as built has all of these flags. Leaving one out gives a mutant that must fail:
     ORDERED_EPOCHS      epochs are (number, node) and totally ordered
     WAIT_FOR_ALL        a takeover waits for every replica that it has not given up as dead or overdue
     RELEASE_ATTEMPTS    replying to a takeover abandons every attempt that has not started
     ASK_ON_RETURN       an owner sends its takeover request to a node that comes back, and remains the owner meanwhile
     CURSOR_WITH_CLAIMS  a cursor is accepted only with the claims that it covers
   REMOTE_EXECUTOR lets the owner choose another node as executor.

   Fault budgets: LOSSES, CRASHES, SUSPICIONS (false ones), TIMEOUTS, PARTITIONS, DRAINS. Bounds: DUE_TIMES, EPOCH_MAX.
   A timeout makes a live replica overdue. A stall changes the ranking like a drain, and is not modelled separately.

   Properties:
     CHECK_ONCE                a due time starts at most once
     CHECK_ONCE_PER_CRASH      a due time starts again only if its earlier executor crashed
     CHECK_NO_KNOWN_DUPLICATE  no node starts a due time that it knows a live node has started, once all live nodes
                               have replied to its takeover
     CHECK_CONVERGED           when nothing more can happen, all live nodes agree and every due time has an outcome */
#ifndef DUE_TIMES
#define DUE_TIMES 2
#endif
#ifndef LOSSES
#define LOSSES 0
#endif
#ifndef CRASHES
#define CRASHES 0
#endif
#ifndef SUSPICIONS
#define SUSPICIONS 0
#endif
#ifndef TIMEOUTS
#define TIMEOUTS 0
#endif
#ifndef PARTITIONS
#define PARTITIONS 0
#endif
#ifndef DRAINS
#define DRAINS 0
#endif
#ifndef EPOCH_MAX
#define EPOCH_MAX 4
#endif

/* A ledger entry has 3 bits per (executor, attempt): claimed, closed, ended. */
#define BIT(n) (1<<(n))
#define CLAIMED_BITS 37449
#define ENDED_BITS 149796
#define SHIFT(x,k) (3*((x)*2+(k)))
#define LEDGER(n,d) ledger[(n)*2+(d)]
#define STATE(n,d,x,k) ((LEDGER(n,d)>>SHIFT(x,k))&7)
#define OPEN(v) ((v)&CLAIMED_BITS&(~((v)>>1)))
#define OF(x) (9<<(6*(x)))
#define ATTEMPT_BIT(d,k) (1<<((d)*2+(k)))
#define ELIGIBLE(n) (view[n]&(~seen_draining[n])&7)
#define RANKS_FIRST(n) ((ELIGIBLE(n)&BIT(n)) && (ELIGIBLE(n)&(BIT(n)-1))==0)
#define SAME_SIDE(a,b) (((partition>>(a))&1)==((partition>>(b))&1))
#define CONNECTED(a,b) ((up&BIT(a)) && (up&BIT(b)) && SAME_SIDE(a,b))
#ifdef ORDERED_EPOCHS
#define OWNER_EPOCH(n) owner_epoch[n]
#else
#define OWNER_EPOCH(n) ((owner_epoch[n]>>2)<<2)
#endif
#ifdef ORDERED_EPOCHS
#define NEXT_EPOCH(x,n) ((((x)>>2)+1)<<2 | (n))
#else
#define NEXT_EPOCH(x,n) ((((x)>>2)+1)<<2)
#endif

/* Global state and the remaining fault budgets. */
byte up=7, now=0, partition=0, restarted=0, stays_down=0, draining=0;
byte losses=LOSSES, crashes=CRASHES, suspicions=SUSPICIONS, partitions=PARTITIONS, drains=DRAINS, timeouts=TIMEOUTS;

/* Per node. role: 0 not owner, 1 taking over, 2 owner. */
byte view[3]=7, seen_draining[3]=0, seen_restarted[3]=0, role[3]=0, own_epoch[3]=0, promised[3]=0, owner_epoch[3]=0, answered[3]=0, cursor[3]=0;
byte overdue[3]=0, own_claims[3]=0, dispatched[3]=0, running[3]=0;
int ledger[6];

/* Messages in flight. */
byte reply_epoch[9], reply_cursor[9], reply_owner[9]; int reply_ledger[18];
byte dispatch[3], dispatch_epoch[3], dispatch_generation=0;

/* Attempts reported as running during this takeover, and attempts claimed since. */
short reported[3]=0;
byte claimed[3]=0;
byte claim_generation[2];

/* History variables, used only by the properties. */
byte started[2], crashed_runs[2];
#ifdef CHECK_NO_KNOWN_DUPLICATE
byte known_starts[6]; byte reply_starts[18];
#define MERGE_STARTS(n,k) known_starts[(n)*2]=known_starts[(n)*2]|known_starts[(k)*2]; \
    known_starts[(n)*2+1]=known_starts[(n)*2+1]|known_starts[(k)*2+1];
#else
#define MERGE_STARTS(n,k)
#endif
#define GMV(n,k)
inline raise(a,b) { if :: (a)<(b) -> a=b :: else fi }
inline depose(n) { if :: role[n]>0 && own_epoch[n]<promised[n] -> role[n]=0; answered[n]=0 :: else fi }
inline check_rank(n) { if :: role[n]>0 && !RANKS_FIRST(n) -> role[n]=0; answered[n]=0 :: else fi }
#define SGS(n,x,d,k) if :: (seen_restarted[n]&BIT(x)) -> \
    claim_generation[d]=claim_generation[d]|(1<<((x)*2+(k))) :: else -> \
    claim_generation[d]=claim_generation[d]&(~(1<<((x)*2+(k)))) fi
#define CLOSEG(n,d,x,k) if :: STATE(n,d,x,k)==1 && !(claim_generation[d]&(1<<((x)*2+(k)))) -> \
    LEDGER(n,d)=LEDGER(n,d)|(3<<SHIFT(x,k)) :: else fi;
#define CLOSE1(n,d,x,k) if :: STATE(n,d,x,k)==1 -> LEDGER(n,d)=LEDGER(n,d)|(3<<SHIFT(x,k)) :: else fi;
#define CLOSEALL(n,x) CLOSEG(n,0,x,0) CLOSEG(n,0,x,1) CLOSEG(n,1,x,0) CLOSEG(n,1,x,1)

/* Executor n abandons an attempt unless it is running. */
#define RELEASE_ONE(n,d,k) if :: STATE(n,d,n,k)==1 && !(running[n]&ATTEMPT_BIT(d,k)) -> \
    LEDGER(n,d)=LEDGER(n,d)|(3<<SHIFT(n,k)); own_claims[n]=own_claims[n]&(~ATTEMPT_BIT(d,k)); \
    dispatched[n]=dispatched[n]&(~ATTEMPT_BIT(d,k)) :: else fi;
#define RELEASE_ALL(n) RELEASE_ONE(n,0,0) RELEASE_ONE(n,0,1) RELEASE_ONE(n,1,0) RELEASE_ONE(n,1,1)
#define CLEAR_REPLY(n,k) reply_epoch[(n)*3+(k)]=0; reply_cursor[(n)*3+(k)]=0; reply_owner[(n)*3+(k)]=0; \
    reply_ledger[((n)*3+(k))*2]=0; reply_ledger[((n)*3+(k))*2+1]=0; CLRG(n,k)
#ifdef CHECK_NO_KNOWN_DUPLICATE
#define CLRG(n,k) reply_starts[((n)*3+(k))*2]=0; reply_starts[((n)*3+(k))*2+1]=0;
#else
#define CLRG(n,k)
#endif
inline note_restart(n,m) { if :: (restarted&BIT(m)) && !(seen_restarted[n]&BIT(m)) ->
    seen_restarted[n]=seen_restarted[n]|BIT(m);
   :: else fi }

/* The first-ranked node starts a takeover with a new epoch. */
#define TAKEOVER(n) :: d_step{ (up&BIT(n)) && role[n]==0 && RANKS_FIRST(n) && (promised[n]>>2)<EPOCH_MAX -> \
    printf("TAKEOVER %d now=%d\n",n,now); promised[n]=NEXT_EPOCH(promised[n],n); claimed[n]=0; reported[n]=0; \
    own_epoch[n]=promised[n]; role[n]=1; overdue[n]=0; answered[n]=BIT(n); CLEAR_REPLY(n,0) CLEAR_REPLY(n,1) CLEAR_REPLY(n,2) }

/* Replica k refuses a lower epoch, or promises this one and sends its state. */
#define REPLY(n,k) :: d_step{ role[n]>0 && CONNECTED(n,k) && !(answered[n]&BIT(k)) && \
    reply_epoch[(n)*3+(k)]==0 -> printf("REPLY %d %d now=%d\n",n,k,now); \
   if :: promised[k]>own_epoch[n] -> promised[n]=promised[k]; role[n]=0; answered[n]=0 \
      :: else -> if :: promised[k]<own_epoch[n] -> RELX(k) skip :: else -> RELEASE_OLDER(n,k) skip fi; promised[k]=own_epoch[n]; depose(k); \
    SEENX(k,n) reply_epoch[(n)*3+(k)]=own_epoch[n]; \
    reply_cursor[(n)*3+(k)]=cursor[k]; reply_owner[(n)*3+(k)]=owner_epoch[k]; \
         reply_ledger[((n)*3+(k))*2]=LEDGER(k,0); reply_ledger[((n)*3+(k))*2+1]=LEDGER(k,1); SNAPG(n,k) fi }
#define SEENX(k,n) if :: !(view[k]&BIT(n)) -> view[k]=view[k]|BIT(n); note_restart(k,n); \
    ASK(k,n) check_rank(k) :: else fi;
#ifdef RELEASE_ATTEMPTS
#define RELX(k) RELEASE_ALL(k)
/* Node k may know n's epoch from a claim or an earlier request. It then keeps only the attempts that n has claimed. */
#define RELEASE_UNCLAIMED(n,k,j) if :: !MYCL(n,k,j) -> RELEASE_ONE(k,0,j) RELEASE_ONE(k,1,j) skip :: else fi;
#define RELEASE_OLDER(n,k) RELEASE_UNCLAIMED(n,k,0) RELEASE_UNCLAIMED(n,k,1)
#else
#define RELX(k)
#define RELEASE_OLDER(n,k)
#endif
#ifdef CHECK_NO_KNOWN_DUPLICATE
#define SNAPG(n,k) reply_starts[((n)*3+(k))*2]=known_starts[(k)*2]; \
    reply_starts[((n)*3+(k))*2+1]=known_starts[(k)*2+1];
#define MRGG(n,k) known_starts[(n)*2]=known_starts[(n)*2]|reply_starts[((n)*3+(k))*2]; \
    known_starts[(n)*2+1]=known_starts[(n)*2+1]|reply_starts[((n)*3+(k))*2+1];
#else
#define SNAPG(n,k)
#define MRGG(n,k)
#endif
#define RU1(n,k,d,j) if :: ((reply_ledger[((n)*3+(k))*2+(d)]>>SHIFT(k,j))&7)==1 -> \
    reported[n]=reported[n]|(1<<((d)*6+(k)*2+(j))) :: else fi;
#if defined(RELEASE_ATTEMPTS) && !defined(NOUNHEARD)
#define RELU(n,k) RU1(n,k,0,0) RU1(n,k,0,1) RU1(n,k,1,0) RU1(n,k,1,1)
#else
#define RELU(n,k)
#endif

/* The candidate merges a reply. An owner that learns from a late one that a due time which it has claimed was started
   elsewhere takes the job over again. */
#define OVERTAKEN(n,d) ((own_claims[n]&(~running[n])&(3<<((d)*2))) && \
    ((reported[n]&(63<<((d)*6))) || (LEDGER(n,d)&ENDED_BITS)))
#define RECEIVE_REPLY(n,k) :: d_step{ reply_epoch[(n)*3+(k)]!=0 && (up&BIT(n)) && SAME_SIDE(n,k) -> \
    printf("RECEIVE_REPLY %d %d now=%d\n",n,k,now); \
   if :: role[n]>0 && own_epoch[n]==reply_epoch[(n)*3+(k)] -> answered[n]=answered[n]|BIT(k); \
    LEDGER(n,0)=LEDGER(n,0)|reply_ledger[((n)*3+(k))*2]; LEDGER(n,1)=LEDGER(n,1)|reply_ledger[((n)*3+(k))*2+1]; \
      RELU(n,k) raise(cursor[n],reply_cursor[(n)*3+(k)]); raise(owner_epoch[n],reply_owner[(n)*3+(k)]); \
    MRGG(n,k) if :: role[n]==2 && (OVERTAKEN(n,0) || OVERTAKEN(n,1)) -> role[n]=0; answered[n]=0 :: else fi \
      :: else fi; CLEAR_REPLY(n,k) }
#define LOSE_REPLY(n,k) :: d_step{ reply_epoch[(n)*3+(k)]!=0 && (losses>0 || !SAME_SIDE(n,k) || !(up&BIT(n))) -> \
    printf("LOSE_REPLY %d %d now=%d\n",n,k,now); if :: SAME_SIDE(n,k) && (up&BIT(n)) -> losses-- :: else fi; \
    CLEAR_REPLY(n,k) }
#ifdef WAIT_FOR_ALL
#define ALL_REPLIED(n) ((view[n]&(~answered[n])&(~overdue[n]))==0)
#else
#define ALL_REPLIED(n) (owner_epoch[n]==0 || (answered[n]&BIT(owner_epoch[n]&3)) || !(view[n]&BIT(owner_epoch[n]&3)))
#endif

/* An own claim that has not started yields to another node's open or ended attempt. */
#define YIELD_CLAIM(n,d,k) if :: STATE(n,d,n,k)==1 && !(running[n]&ATTEMPT_BIT(d,k)) && \
    ((OPEN(LEDGER(n,d))&(~OF(n))) || (LEDGER(n,d)&ENDED_BITS)) -> LEDGER(n,d)=LEDGER(n,d)|(3<<SHIFT(n,k)); \
    own_claims[n]=own_claims[n]&(~ATTEMPT_BIT(d,k)) :: else fi;

/* The takeover is complete. */
#define BECOME_OWNER(n) :: d_step{ role[n]==1 && (up&BIT(n)) && ALL_REPLIED(n) -> \
    printf("BECOME_OWNER %d now=%d\n",n,now); role[n]=2; answered[n]=(answered[n]|(~overdue[n]))&7; \
    owner_epoch[n]=((own_epoch[n]>>2)<<2)|(n); \
    YIELD_CLAIM(n,0,0) YIELD_CLAIM(n,0,1) YIELD_CLAIM(n,1,0) YIELD_CLAIM(n,1,1) }
#define ACTIVE(n) (role[n]==2 && own_epoch[n]==promised[n])
#ifdef RELEASE_ATTEMPTS
#define MYCL(n,x,k) (claimed[n]&(1<<((x)*2+(k))))
#else
#define MYCL(n,x,k) 1
#endif
#define OLDG(n,d,x,k) ((seen_restarted[n]&BIT(x)) && !(claim_generation[d]&(1<<((x)*2+(k)))))
#if defined(RELEASE_ATTEMPTS) && !defined(NOUNHEARD)
#define STILL(n,d,x,k) (MYCL(n,x,k) || (reported[n]&(1<<((d)*6+(x)*2+(k)))))
#else
#define STILL(n,d,x,k) 1
#endif
#define ALIVE_ATTEMPT(n,d,x,k) (STATE(n,d,x,k)==1 && (((x)==(n) && \
    ((own_claims[n]|dispatched[n]|running[n])&ATTEMPT_BIT(d,k))) || ((x)!=(n) && (view[n]&BIT(x)) && \
    STILL(n,d,x,k) && !OLDG(n,d,x,k))))
#define NO_ALIVE_ATTEMPT(n,d) (!(ALIVE_ATTEMPT(n,d,0,0)||ALIVE_ATTEMPT(n,d,0,1)||ALIVE_ATTEMPT(n,d,1,0)|| \
    ALIVE_ATTEMPT(n,d,1,1)||ALIVE_ATTEMPT(n,d,2,0)||ALIVE_ATTEMPT(n,d,2,1)))
#ifdef CURSOR_WITH_CLAIMS
#define CURK(n,d)
#else
#define CURK(n,d) && LEDGER(n,d)!=0
#endif

/* The owner claims the next due time, or one whose attempts have all been lost. */
#define CANCLAIM(n,d) (ACTIVE(n) && now>=(d) && ((cursor[n]==(d)) || (cursor[n]>(d) CURK(n,d) && \
    NO_ALIVE_ATTEMPT(n,d) && (LEDGER(n,d)&ENDED_BITS)==0)))
#define CLAIM(n,d) :: d_step{ CANCLAIM(n,d) && STATE(n,d,n,1)==0 -> printf("CLAIM %d %d now=%d\n",n,d,now); \
   if :: STATE(n,d,n,0)==0 -> LEDGER(n,d)=LEDGER(n,d)|(1<<SHIFT(n,0)); \
    own_claims[n]=own_claims[n]|ATTEMPT_BIT(d,0); SGS(n,n,d,0) :: else -> \
    LEDGER(n,d)=LEDGER(n,d)|(1<<SHIFT(n,1)); own_claims[n]=own_claims[n]|ATTEMPT_BIT(d,1); SGS(n,n,d,1) fi; \
    raise(cursor[n],(d)+1) }
#define CLAIM_REMOTE(n,x,d) :: d_step{ CANCLAIM(n,d) && (ELIGIBLE(n)&BIT(x)) && STATE(n,d,x,1)==0 -> \
    printf("CLAIM_REMOTE %d %d %d now=%d\n",n,x,d,now); \
   if :: STATE(n,d,x,0)==0 -> LEDGER(n,d)=LEDGER(n,d)|(1<<SHIFT(x,0)); claimed[n]=claimed[n]|(1<<((x)*2)); \
    SGS(n,x,d,0) :: else -> LEDGER(n,d)=LEDGER(n,d)|(1<<SHIFT(x,1)); claimed[n]=claimed[n]|(2<<((x)*2)); \
    SGS(n,x,d,1) fi; raise(cursor[n],(d)+1) }
#define ON_ALL_REPLICAS(n,d,x,k) ((!(view[n]&1)||STATE(0,d,x,k)) && (!(view[n]&2)||STATE(1,d,x,k)||x==1) && \
    (!(view[n]&4)||STATE(2,d,x,k)||x==2))
#define LIVEAT(n,d,x,k) (MYCL(n,x,k) && ALIVE_ATTEMPT(n,d,x,k) && (LEDGER(n,d)&ENDED_BITS)==0)

/* The owner dispatches an attempt once every live replica has stored the claim. */
#define DISPATCH(n,x,d,k) :: d_step{ ACTIVE(n) && STATE(n,d,x,k)==1 && LIVEAT(n,d,x,k) && (view[n]&BIT(x)) && \
    CONNECTED(n,x) && !(dispatch[x]) && !((dispatched[x]|running[x])&ATTEMPT_BIT(d,k)) && STATE(x,d,x,k)<3 && \
    ON_ALL_REPLICAS(n,d,x,k) -> printf("DISPATCH %d %d %d %d now=%d\n",n,x,d,k,now); \
   dispatch[x]=ATTEMPT_BIT(d,k); dispatch_epoch[x]=own_epoch[n]; if :: (seen_restarted[n]&BIT(x)) -> \
    dispatch_generation=dispatch_generation|BIT(x) :: else -> dispatch_generation=dispatch_generation&(~BIT(x)) fi }
#ifdef RELEASE_ATTEMPTS
#define STALE(x) (dispatch_epoch[x]<promised[x])
#else
#define STALE(x) 0
#endif

/* The executor refuses a dispatch with a stale epoch or generation. */
#define RECEIVE_DISPATCH(x,d,k) :: d_step{ (dispatch[x]&ATTEMPT_BIT(d,k)) && (up&BIT(x)) -> \
    printf("RECEIVE_DISPATCH %d %d %d now=%d\n",x,d,k,now); \
   if :: STALE(x) || ((restarted&BIT(x)) && !(dispatch_generation&BIT(x))) || STATE(x,d,x,k)>=3 -> \
    if :: STATE(x,d,x,k)<3 -> LEDGER(x,d)=LEDGER(x,d)|(3<<SHIFT(x,k)) :: else fi \
      :: else -> LEDGER(x,d)=LEDGER(x,d)|(1<<SHIFT(x,k)); dispatched[x]=dispatched[x]|ATTEMPT_BIT(d,k); \
    raise(cursor[x],(d)+1) fi; dispatch[x]=0; dispatch_epoch[x]=0; dispatch_generation=dispatch_generation&(~BIT(x)) }
#define LOSE_DISPATCH(x) :: d_step{ dispatch[x] && (losses>0 || !(up&BIT(x))) -> \
    printf("LOSE_DISPATCH %d now=%d\n",x,now); if :: (up&BIT(x)) -> losses-- :: else fi; dispatch[x]=0; \
    dispatch_epoch[x]=0; dispatch_generation=dispatch_generation&(~BIT(x)) }
#define LOST(n,x,d) :: d_step{ ACTIVE(n) && (OPEN(LEDGER(n,d))&OF(x)) && !(view[n]&BIT(x)) -> \
    printf("LOST %d %d %d now=%d\n",n,x,d,now); CLOSE1(n,d,x,0) CLOSE1(n,d,x,1) }
#define OLD(n,d,k) (STATE(n,d,n,k)==1 && !((own_claims[n]|dispatched[n]|running[n])&ATTEMPT_BIT(d,k)))
#define MYLOST(n,d) :: d_step{ ACTIVE(n) && (OLD(n,d,0)||OLD(n,d,1)) && SELFOK(n) -> \
    printf("MYLOST %d %d now=%d\n",n,d,now); if :: OLD(n,d,0) -> CLOSE1(n,d,n,0) :: else fi; if :: OLD(n,d,1) -> \
    CLOSE1(n,d,n,1) :: else fi }
#define SELFOK(n) 1
#define MAYMINE(n) (role[n]==2 && own_epoch[n]==promised[n])
#ifdef CHECK_ONCE
#define ACHK(n,d,k) assert(started[d]==0);
#else
#define ACHK(n,d,k)
#endif
#ifdef CHECK_ONCE_PER_CRASH
#define BCHK(n,d,k) assert((started[d]&(~crashed_runs[d]))==0);
#else
#define BCHK(n,d,k)
#endif
#define VM(n) ((view[n]&1)*3 + ((view[n]>>1)&1)*12 + ((view[n]>>2)&1)*48)
#ifdef CHECK_NO_KNOWN_DUPLICATE
#define CCHK(n,d,k) assert((view[n]&(~answered[n])) || (known_starts[(n)*2+(d)]&(~crashed_runs[d])&VM(n))==0); \
    known_starts[(n)*2+(d)]=known_starts[(n)*2+(d)]|(1<<((n)*2+(k)));
#else
#define CCHK(n,d,k)
#endif

/* An attempt starts. The safety properties are asserted here. */
#define START(n,d,k) :: d_step{ (up&BIT(n)) && now>(d) && STATE(n,d,n,k)==1 && !(running[n]&ATTEMPT_BIT(d,k)) && \
    (((own_claims[n]&ATTEMPT_BIT(d,k)) && MAYMINE(n)) || (dispatched[n]&ATTEMPT_BIT(d,k))) && \
    (LEDGER(n,d)&ENDED_BITS)==0 -> printf("START %d %d %d now=%d\n",n,d,k,now); \
   ACHK(n,d,k) BCHK(n,d,k) CCHK(n,d,k) started[d]=started[d]|(1<<((n)*2+(k))); \
    running[n]=running[n]|ATTEMPT_BIT(d,k) }
#define FINISH(n,d,k) :: d_step{ (running[n]&ATTEMPT_BIT(d,k)) -> printf("FINISH %d %d %d now=%d\n",n,d,k,now); \
    running[n]=running[n]&(~ATTEMPT_BIT(d,k)); own_claims[n]=own_claims[n]&(~ATTEMPT_BIT(d,k)); \
    dispatched[n]=dispatched[n]&(~ATTEMPT_BIT(d,k)); LEDGER(n,d)=LEDGER(n,d)|(7<<SHIFT(n,k)) }
#define NOOP(v) ((v)&(~(OPEN(v))))
#define PASS(n,k,v) (v)
#define OKCL(n,k) 1
#define NEWK(n,k) ((PASS(n,k,LEDGER(n,0))&(~LEDGER(k,0))) || (PASS(n,k,LEDGER(n,1))&(~LEDGER(k,1))))
#ifdef CURSOR_WITH_CLAIMS
#define CURP(n,k) (cursor[n]>cursor[k])
#define CURM(n,k) raise(cursor[k],cursor[n]);
#define SEND_CURSOR(n,k)
#else
#define CURP(n,k) 0
#define CURM(n,k)
#define SEND_CURSOR(n,k) :: d_step{ CONNECTED(n,k) && (view[n]&BIT(k)) && cursor[n]>cursor[k] -> \
    printf("SEND_CURSOR %d %d now=%d\n",n,k,now); cursor[k]=cursor[n]; MERGE_STARTS(k,n) }
#endif

/* Node n sends its ledger to node k. */
#define REPLICATE(n,k) :: d_step{ CONNECTED(n,k) && (view[n]&BIT(k)) && (view[k]&BIT(n)) && (NEWK(n,k) || \
    CURP(n,k) || owner_epoch[n]>owner_epoch[k]) -> printf("REPLICATE %d %d now=%d\n",n,k,now); note_restart(k,n); \
   LEDGER(k,0)=LEDGER(k,0)|PASS(n,k,LEDGER(n,0)); LEDGER(k,1)=LEDGER(k,1)|PASS(n,k,LEDGER(n,1)); \
    CURM(n,k) raise(owner_epoch[k],owner_epoch[n]); raise(promised[k],OWNER_EPOCH(n)); depose(k); MERGE_STARTS(k,n) }

/* Faults and the failure detector. */
#define CRASH(n) :: d_step{ crashes>0 && (up&BIT(n)) -> printf("CRASH %d now=%d\n",n,now); crashes--; \
    up=up&(~BIT(n)); role[n]=0; own_epoch[n]=0; answered[n]=0; claimed[n]=0; reported[n]=0; \
   crashed_runs[0]=crashed_runs[0]|(started[0]&(3<<((n)*2))); \
    crashed_runs[1]=crashed_runs[1]|(started[1]&(3<<((n)*2))); running[n]=0; own_claims[n]=0; dispatched[n]=0; \
    CLEAR_REPLY(n,0) CLEAR_REPLY(n,1) CLEAR_REPLY(n,2) }
#define RESTART(n) :: d_step{ !(up&BIT(n)) && !(stays_down&BIT(n)) -> printf("RESTART %d now=%d\n",n,now); \
    up=up|BIT(n); restarted=restarted|BIT(n); seen_restarted[n]=seen_restarted[n]|BIT(n); view[n]=7; RELX(n) }
#define STAY_DOWN(n) :: d_step{ !(up&BIT(n)) && !(stays_down&BIT(n)) -> printf("STAY_DOWN %d now=%d\n",n,now); \
    stays_down=stays_down|BIT(n) }
#define DEAD(n,m) :: d_step{ (up&BIT(n)) && (view[n]&BIT(m)) && !CONNECTED(n,m) -> \
    printf("DEAD %d %d now=%d\n",n,m,now); view[n]=view[n]&(~BIT(m)) }
#define SUSPECT_FALSELY(n,m) :: d_step{ suspicions>0 && CONNECTED(n,m) && (view[n]&BIT(m)) -> \
    printf("SUSPECT_FALSELY %d %d now=%d\n",n,m,now); suspicions--; view[n]=view[n]&(~BIT(m)) }
#define TIME_OUT(n,m) :: d_step{ timeouts>0 && role[n]==1 && (view[n]&(~answered[n])&BIT(m)) -> \
    printf("TIME_OUT %d %d now=%d\n",n,m,now); timeouts--; overdue[n]=overdue[n]|BIT(m) }
#ifdef ASK_ON_RETURN
#define ASK(n,m) answered[n]=answered[n]&(~BIT(m)); CLEAR_REPLY(n,m)
#else
#define ASK(n,m)
#endif
#define ALIVE(n,m) :: d_step{ CONNECTED(n,m) && !(view[n]&BIT(m)) -> printf("ALIVE %d %d now=%d\n",n,m,now); \
    view[n]=view[n]|BIT(m); ASK(n,m) check_rank(n); note_restart(n,m); GMV(n,m) }
#define SEE_RESTART(n,m) :: d_step{ CONNECTED(n,m) && (view[n]&BIT(m)) && (restarted&BIT(m)) && \
    !(seen_restarted[n]&BIT(m)) -> printf("SEE_RESTART %d %d now=%d\n",n,m,now); note_restart(n,m); GMV(n,m) }
#define TOGGLE_DRAIN(m) :: d_step{ drains>0 && (up&BIT(m)) -> printf("TOGGLE_DRAIN %d now=%d\n",m,now); drains--; \
    draining=draining^BIT(m); seen_draining[m]=seen_draining[m]^BIT(m); check_rank(m) }
#define SEE_DRAIN(n,m) :: d_step{ CONNECTED(n,m) && ((seen_draining[n]^draining)&BIT(m)) -> \
    printf("SEE_DRAIN %d %d now=%d\n",n,m,now); seen_draining[n]=seen_draining[n]^BIT(m); check_rank(n); GMV(n,m) }
#define PARTITION(c) :: d_step{ partitions>0 && partition==0 -> printf("PARTITION %d now=%d\n",c,now); \
    partitions--; partition=c }

/* These macros expand an action for every combination of arguments. */
#define EACH_NODE(X) X(0) X(1) X(2)
#define EACH_PAIR(X) X(0,1) X(0,2) X(1,0) X(1,2) X(2,0) X(2,1)
#if DUE_TIMES==2
#define EACH_NODE_DUE(X) X(0,0) X(1,0) X(2,0) X(0,1) X(1,1) X(2,1)
#define EACH_PAIR_DUE(X) X(0,1,0) X(0,2,0) X(1,0,0) X(1,2,0) X(2,0,0) X(2,1,0) X(0,1,1) X(0,2,1) X(1,0,1) \
    X(1,2,1) X(2,0,1) X(2,1,1)
#define EACH_NODE_ATTEMPT(X) X(0,0,0) X(1,0,0) X(2,0,0) X(0,1,0) X(1,1,0) X(2,1,0) X(0,0,1) X(1,0,1) X(2,0,1) \
    X(0,1,1) X(1,1,1) X(2,1,1)
#define EACH_ATTEMPT(X,n,x) X(n,x,0,0) X(n,x,0,1) X(n,x,1,0) X(n,x,1,1)
#else
#define EACH_NODE_DUE(X) X(0,0) X(1,0) X(2,0)
#define EACH_PAIR_DUE(X) X(0,1,0) X(0,2,0) X(1,0,0) X(1,2,0) X(2,0,0) X(2,1,0)
#define EACH_NODE_ATTEMPT(X) X(0,0,0) X(1,0,0) X(2,0,0) X(0,0,1) X(1,0,1) X(2,0,1)
#define EACH_ATTEMPT(X,n,x) X(n,x,0,0) X(n,x,0,1)
#endif
active proctype sys() {
end: do
 :: d_step{ now<DUE_TIMES -> now++; printf("TICK now=%d\n",now) }
 EACH_NODE(TAKEOVER) EACH_PAIR(REPLY) EACH_PAIR(RECEIVE_REPLY) EACH_NODE(BECOME_OWNER) EACH_NODE_DUE(CLAIM)
    EACH_NODE_ATTEMPT(START) EACH_NODE_ATTEMPT(FINISH) EACH_PAIR(REPLICATE) EACH_PAIR(SEND_CURSOR)
#if LOSSES>0 || PARTITIONS>0 || CRASHES>0
 EACH_PAIR(LOSE_REPLY)
#endif
#ifdef REMOTE_EXECUTOR
 EACH_PAIR_DUE(CLAIM_REMOTE) EACH_ATTEMPT(DISPATCH,0,1) EACH_ATTEMPT(DISPATCH,0,2) EACH_ATTEMPT(DISPATCH,1,0)
    EACH_ATTEMPT(DISPATCH,1,2) EACH_ATTEMPT(DISPATCH,2,0) EACH_ATTEMPT(DISPATCH,2,1)
    EACH_NODE_ATTEMPT(RECEIVE_DISPATCH) EACH_NODE(LOSE_DISPATCH)
#endif
#if CRASHES>0
 EACH_NODE(CRASH) EACH_NODE(RESTART) EACH_NODE(STAY_DOWN) EACH_PAIR(SEE_RESTART)
#endif
#if CRASHES>0 || PARTITIONS>0
 EACH_PAIR(DEAD)
#endif
#if TIMEOUTS>0
 EACH_PAIR(TIME_OUT)
#endif
#if SUSPICIONS>0
 EACH_PAIR(SUSPECT_FALSELY)
#endif
#if CRASHES>0 || PARTITIONS>0 || SUSPICIONS>0
 EACH_PAIR(ALIVE)
#endif
#if DRAINS>0
 TOGGLE_DRAIN(0) TOGGLE_DRAIN(1) EACH_PAIR(SEE_DRAIN)
#endif
#if PARTITIONS>0
 PARTITION(1) PARTITION(2) PARTITION(4)
 :: d_step{ partition!=0 -> partition=0; printf("HEAL\n") }
#endif
 od }
#ifdef CHECK_CONVERGED
#ifdef REMOTE_EXECUTOR
#define XL(n) (STATE(n,0,0,1)<1 && STATE(n,0,1,1)<1 && STATE(n,0,2,1)<1)
#define XLIM (XL(0)&&XL(1)&&XL(2))
#else
#define XLIM 1
#endif
#define WITHIN_BOUNDS ((promised[0]>>2)<EPOCH_MAX && (promised[1]>>2)<EPOCH_MAX && (promised[2]>>2)<EPOCH_MAX && \
    STATE(0,0,0,1)<2 && STATE(1,0,1,1)<2 && STATE(2,0,2,1)<2 && XLIM && STATE(0,1,0,1)<2 && STATE(1,1,1,1)<2 && \
    STATE(2,1,2,1)<2)
#define HAS_OUTCOME(n) (!(up&BIT(n)) || ((LEDGER(n,0)&ENDED_BITS) && (DUE_TIMES<2 || (LEDGER(n,1)&ENDED_BITS))))
#define SAME(a,b) (!(up&BIT(a)) || !(up&BIT(b)) || (LEDGER(a,0)==LEDGER(b,0) && LEDGER(a,1)==LEDGER(b,1) && \
    cursor[a]==cursor[b] && owner_epoch[a]==owner_epoch[b]))
active proctype watch() { timeout ->
   assert(!WITHIN_BOUNDS || (HAS_OUTCOME(0) && HAS_OUTCOME(1) && HAS_OUTCOME(2)));
   assert(!WITHIN_BOUNDS || (SAME(0,1) && SAME(1,2) && SAME(0,2))) }
#endif
