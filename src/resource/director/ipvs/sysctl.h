/* Sets the sysctls in net.ipv4.vs that a director needs. These settings are shared by all users of IPVS in
 * the network namespace. */
#pragma once

struct director;

/* Sets net.ipv4.vs.NAME to `value`. A failure is logged together with its `consequence`. */
void ipvs_set_sysctl(const char *name, const char *value, const char *consequence);
/* Applies the sysctls that the director's virtual services require. Called after the IPVS table has been set
 * up. */
void director_apply_ipvs_sysctls(const struct director *d);
