// output_sources.h - reads a run's output from one node at a time.
//
// Each page of output comes from the local disk first. What its hash chain still lacks is then requested from
// the other sources in turn: the job's replicas, the executor, and the nodes that had the run's records.
// Replicas come first, so that reading all tasks of a run takes one link and not one per task. The executor
// comes first while there is no result, because only it knows how far the output goes.
//
// If the chain is still broken after that, a second pass requests the whole page from each source. That finds
// the segments behind a gap that no node can fill, and the other branch after a crash
// (ledger/output_chain.h).
#ifndef NODE_CORE_REQUESTS_QUERY_OUTPUT_SOURCES_H
#define NODE_CORE_REQUESTS_QUERY_OUTPUT_SOURCES_H

struct answer;
struct history_item;
struct history_run;
struct ingest;

// Lists this node and the current replicas of `job`, which may be "", as the request's sources.
void output_sources_of_job(struct ingest *ingest, struct answer *answer, const char *job);
// Lists the sources of a run in the request's history.
void output_sources_of_run(struct ingest *ingest, struct answer *answer, const struct history_item *due,
                           const struct history_run *run);
// Starts again with the local disk, for a new page or a new lookup.
void output_sources_rewind(struct answer *answer);

// Asks the next source for the claim and result of the run whose full id is answer->run_prefix. If the claim
// is known already, `claimed` makes its executor a source. Returns false if no source is left.
bool output_sources_query_run(struct ingest *ingest, struct answer *answer,
                              const struct history_run *claimed);
// Asks the next source for what the current page lacks. Returns false if the page is complete or no source is
// left.
bool output_sources_query_page(struct ingest *ingest, struct answer *answer);
// Updates the request's unreachable nodes after the last page. They do not matter if the output is verified,
// and otherwise include the offline nodes that may have more.
void output_sources_finish(struct ingest *ingest, struct answer *answer);

#endif
