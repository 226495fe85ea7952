/* called.h - what haven's own programs share that are called as agents (haven-mount, haven-nfs, haven-gluster). Each does
 * one thing and ends. */
#pragma once

#include <stdbool.h>

/* Ends it with a status of enum agent_exit (agent.h), and says why as agents do: on one line, cut where it is too long. */
void __attribute__((noreturn, format(printf, 2, 3))) fail(int status, const char *format, ...);
/* Of its environment, such as OCF_RESKEY_device; "" where it is not there. */
const char *parameter(const char *name);
/* One line that havend tells as an event. */
void __attribute__((format(printf, 1, 2))) tell(const char *format, ...);
/* One line that havend raises as a problem (resource/storage.c lists the codes). `node` is the affected node: "" for this
 * node, or "*" for the whole cluster. */
void __attribute__((format(printf, 3, 4)))
report_problem(const char *code, const char *node, const char *format, ...);
/* Reports a problem of this node, and ends the program with AGENT_DEGRADED and the same text. */
void __attribute__((noreturn, format(printf, 2, 3))) fail_degraded(const char *code, const char *format, ...);
/* With those above it. True: it was not there before. Fails where it cannot be, or is something else. */
bool directory_make(const char *path);
