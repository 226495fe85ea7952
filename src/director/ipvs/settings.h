/* settings.h - what haven sets in net.ipv4.vs, which belongs to all that use IPVS in this network namespace.
 */
#pragma once

struct director;

/* Sets net.ipv4.vs.NAME to `value`. A failure is logged together with its `consequence`. */
void ipvs_set(const char *name, const char *value, const char *consequence);
/* As the director's plan needs it, whose table has just been made. */
void director_set_ipvs(const struct director *d);
