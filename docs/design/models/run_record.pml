/* run_record.pml - the merge of a run record (node/core/jobs/job/run_record.h).
 *
 * Two replicas may each write a record of one run, from their own view of the labels, while the nodes write
 * their tasks' results. Rows arrive in any order, and labels change at any time. The model checks that
 *   - a node that a stored record names stays in the run, so the run is ok only if that node's task is;
 *   - the deadline never moves back, so no copy ends a run early;
 *   - replicas that hold the same rows agree.
 * It leaves out pages, pruning, and the seconds before a record is written, in which readers go by the labels.
 */
#define NODES 3
#define ALL ((1 << NODES) - 1)
#define HAS(set, i) ((set) >> (i) & 1)

byte labelled = ALL, succeeded;  /* sets of nodes */
byte absent[2], deadline[2];     /* the record of each writer; deadline 0 until it is written */
byte results[2], records[2];     /* the rows that each replica holds */
byte members[2], closes[2];      /* what each has merged */

inline merge(writer)
{
    records[_pid] = records[_pid] | 1 << writer;
#ifdef MUTANT_LAST_NODES
    members[_pid] = results[_pid] | absent[writer];
#else
    members[_pid] = members[_pid] | absent[writer];
#endif
#ifdef MUTANT_LAST_DEADLINE
    closes[_pid] = deadline[writer]
#else
    closes[_pid] = (deadline[writer] > closes[_pid] -> deadline[writer] : closes[_pid])
#endif
}

active [2] proctype replica()
{
    byte i;
    do
    :: atomic { !deadline[_pid] && (labelled & ~members[_pid]) ->
           absent[_pid] = labelled & ~members[_pid];
           select(i : 1 .. 2); deadline[_pid] = i; i = 0;
           merge(_pid) }
    :: atomic { deadline[1 - _pid] -> merge((1 - _pid)) }
    :: atomic { select(i : 0 .. NODES - 1);
           results[_pid] = results[_pid] | succeeded & 1 << i;
           members[_pid] = members[_pid] | results[_pid]; i = 0 }
    od
}

active proctype fleet()
{
    byte i;
    do
    :: atomic { select(i : 0 .. NODES - 1); succeeded = succeeded | labelled & 1 << i; i = 0 }
    :: atomic { select(i : 0 .. NODES - 1); labelled = labelled ^ 1 << i; i = 0 }
    od
}

#ifdef MUTANT_PRESENT_LABELS
#define IS_OK(r) ((members[r] & labelled & ~results[r]) == 0)
#else
#define IS_OK(r) ((members[r] & ~results[r]) == 0)
#endif
#define HONOURS(r, w) (!HAS(records[r], w) || closes[r] >= deadline[w] && (!IS_OK(r) || (absent[w] & ~succeeded) == 0))

active proctype monitor()
{
    atomic {
        assert(HONOURS(0, 0) && HONOURS(0, 1) && HONOURS(1, 0) && HONOURS(1, 1));
        assert(results[0] != results[1] || records[0] != records[1] || members[0] == members[1] && closes[0] == closes[1])
    }
}
