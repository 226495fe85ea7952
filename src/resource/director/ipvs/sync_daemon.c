/* Starts and stops the IPVS sync daemons for the director's IPVS backend. */
#include "resource/director/ipvs/sync_daemon.h"

#include "base/log.h"
#include "resource/director/director_internal.h"
#include "resource/director/ipvs/sysctl.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* Configures when the kernel sends a connection's state to the standby node (ip_vs_sync_conn_needed()). By
 * default, the kernel does so at exactly the 3rd packet and then every 50 packets. One retransmission can
 * make it miss the 3rd packet, and a failover would then break the connection until the 53rd. With these
 * settings, the state is sent when the connection is established, and then every ten seconds while it is in
 * use. It is also repeated once, because multicast packets can be lost. */
static void set_sync_sysctls(void)
{
        const char *consequence = "a failover can break recently opened connections";

        ipvs_set_sysctl("sync_refresh_period", "10", consequence);
        ipvs_set_sysctl("sync_retries", "1", consequence);
        ipvs_set_sysctl("sync_threshold", "0\t0", consequence);
}

void director_set_sync_daemon(struct director *d, enum sync_role role, bool run)
{
        struct sync_daemon there[2];
        int error;

        if (!d->setup.sync.interface[0] || !d->ipvs.kernel.socket || d->setup.never_active)
                return;
        error = ipvs_read_sync_daemons(&d->ipvs.kernel, there);
        if (!error && run != there[role].running) {
                if (run)
                        set_sync_sysctls();
                error = run ? ipvs_start_sync_daemon(&d->ipvs.kernel, role, &d->setup.sync)
                            : ipvs_stop_sync_daemon(&d->ipvs.kernel, role);
        }
        if (error && error != d->ipvs.sync_error[role])
                log_warning(
                        "director: cannot configure connection synchronization %s on interface %s: %s; established connections can be lost in a failover; check the 'sync-interface' setting and the interface",
                        role == SYNC_MASTER ? "to the standby node" : "from the active node",
                        d->setup.sync.interface, strerror(-error));
        d->ipvs.sync_error[role] = error;
}
