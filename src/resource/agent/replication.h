/* Asks the local server of a promotable agent about its replication. This code runs in haven-agent. */
#pragma once

#define AGENT_HAS_COPY "has-copy"
#define AGENT_LOADING  "loading"

/* The role of the server. QUERY_DEMOTED asks for the last position that it wrote as the primary. */
enum replication_query { QUERY_REPLICA, QUERY_PRIMARY, QUERY_DEMOTED };

/* Prints "REPLICATING EMPTY HISTORY OFFSET REASON" for the server that `agent` manages, or exits through
 * agent_fail(). The agent's parameters are taken from the environment.
 *
 * REPLICATING is 1 if the server receives and applies a primary's changes; otherwise REASON says why not.
 * EMPTY is 1 if the server has no data and has never received any. HISTORY and OFFSET are the position that a
 * primary has written, or that a replica has applied. The line AGENT_HAS_COPY follows if a Redis replica has
 * copied a primary's data since its start, and AGENT_LOADING while it reads what might be such a copy. If no
 * Redis server listens, the exit status is AGENT_NOT_RUNNING. */
void agent_print_replication(const char *agent, enum replication_query query);
