/* The problems that haven-mirror reports to `haven health`. Any thread may call these functions.
 *
 * Each code needs a problem type in the table in resource/types/mirror/problems.c. On a receiver, which has
 * no haven-core, the log and the status of the systemd unit show the cause. */
#pragma once

#include "resource/mirror/ipc.h"

#define MIRROR_PROBLEM_QUARANTINED "mirror-files-quarantined"
#define MIRROR_PROBLEM_UNSUPPORTED "mirror-attributes-unsupported"

/* Raises a problem. It lasts until it is cleared, even if the node changes its role. A repeated call replaces
 * the cause. */
void mirror_problem_set(const char *code, const char *format, ...) __attribute__((format(printf, 2, 3)));
void mirror_problem_clear(const char *code);
/* Copies the cause of the problem to `cause`. Returns false and copies nothing if the problem is not set. */
bool mirror_problem_get(const char *code, char *cause, size_t size);
/* Adds the current problems to a status message. */
void mirror_problems_report(struct mirror_status *s);
