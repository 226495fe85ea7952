/* lifecycle.h - how haven-web reports to haven-core, and how it hands over to its successor.
 *
 * haven-web sends a packet on descriptor 3 every few seconds: "ok", or the reason why it does not serve all its ports.
 * A packet from haven-core ends haven-web at once. If haven-core closes the descriptor without a packet, another
 * haven-web is expected. This process then keeps serving until the successor listens on the same ports. */
#pragma once

#include <stdbool.h>

#define LIFECYCLE_FD 3

/* Call before dropping privileges. Without this call or after its failure, the process waits for no successor. */
void lifecycle_open(const char *run_dir);
/* Logs an error and reports it to haven-core from now on. The first error is kept. */
void lifecycle_fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Tells the previous haven-web that this process serves requests. */
void lifecycle_ready(void);
/* Call when LIFECYCLE_FD is readable, and do not poll the descriptor afterwards. */
void lifecycle_core_gone(void);
/* Returns the time in ms until the next call is due, or -1 if the process must end. */
int lifecycle_turn(void);
/* Whether the process ends because a successor has taken over. */
bool lifecycle_hands_over(void);
