/* The resource type `realserver`: a director's virtual address that this node serves as a backend, on its
 * loopback interface (src/director/loopback_vip.h). Unlike the virtual IP of an `address` resource,
 * it is configured on several nodes at once. */
#include "base/problem/problem.h"
#include "base/problem/types.h"
#include "director/loopback_vip.h"
#include "resource/engine/resource_ops.h"

#include <errno.h>
#include <net/if.h>
#include <stdio.h>

/* The interval at which haven checks the address, and restores it if other software has removed it. */
#define ADDRESS_CHECK_INTERVAL span_s(10)

struct realserver_resource {
        struct resource r;
        char state_path[256];
        /* GROUP/ADDRESS%INTERFACE, which identifies this resource to director/loopback_vip.h. */
        char owner_id[192];
};

static struct loopback_vip loopback_from_resource(struct resource *r)
{
        struct realserver_resource *s = (struct realserver_resource *)r;

        return (struct loopback_vip){.ip = r->config.realserver.ip,
                                     .device = r->config.realserver.device,
                                     .state_path = s->state_path,
                                     .user = s->owner_id};
}

static int realserver_init(struct resource *r)
{
        struct realserver_resource *s = (struct realserver_resource *)r;

        snprintf(s->state_path, sizeof(s->state_path), "%s/realserver", r->context->setup.run_dir);
        snprintf(s->owner_id, sizeof(s->owner_id), "%s/%s%%%s", r->group, r->config.name,
                 r->config.realserver.device);
        return 0;
}

static void realserver_destroy(struct resource *r)
{
        (void)r; /* The address stays configured in the kernel. */
}

static void realserver_start(struct resource *r)
{
        struct loopback_vip l = loopback_from_resource(r);
        char why[LOOPBACK_MESSAGE_SIZE], no[LOOPBACK_MESSAGE_SIZE];
        int error = loopback_vip_add(&l, why);

        if (error < 0) {
                /* Undo a partial setup. This also restores any kernel settings that loopback_vip_add() has
                 * saved and changed. */
                loopback_vip_remove(&l, no);
                resource_report(r, RESOURCE_EV_START_FAILED, "%s", why);
                return;
        }
        resource_report(r, RESOURCE_EV_STARTED, "%s", "");
        resource_set_timeout(r, ADDRESS_CHECK_INTERVAL);
}

static void realserver_stop(struct resource *r)
{
        struct loopback_vip l = loopback_from_resource(r);
        char why[LOOPBACK_MESSAGE_SIZE];

        if (loopback_vip_remove(&l, why) < 0)
                resource_report(r, RESOURCE_EV_STOP_FAILED, "%s", why);
        else
                resource_report(r, RESOURCE_EV_STOPPED, "%s", "");
}

static void realserver_probe(struct resource *r)
{
        struct loopback_vip l = loopback_from_resource(r);

        if (!loopback_vip_exists(&l)) {
                resource_report(r, RESOURCE_EV_FOUND_STOPPED, "is not assigned to the loopback interface");
                return;
        }
        resource_report(r, RESOURCE_EV_FOUND_RUNNING, "%s", "");
        resource_set_timeout(r, ADDRESS_CHECK_INTERVAL);
}

static bool realserver_on_timeout(struct resource *r)
{
        struct loopback_vip l = loopback_from_resource(r);
        char why[LOOPBACK_MESSAGE_SIZE];

        if (r->state != RESOURCE_STARTED)
                return false;
        int done = loopback_vip_add(&l, why);
        if (done < 0) {
                resource_report_phrase(r, RESOURCE_EV_FAILED, "cannot be restored: %s", why);
                return true;
        }
        if (done > 0)
                resource_report(r, RESOURCE_EV_INFO, "%s; restored it", why);
        resource_set_timeout(r, ADDRESS_CHECK_INTERVAL);
        return true;
}

/* Raises a problem if the configured interface does not exist. Only an IPv4 address needs the interface,
 * because haven changes the interface's ARP settings. A started resource is skipped here, because
 * realserver_on_timeout() already checks those settings periodically. */
static void realserver_report_problems(struct resource *r, const struct problem_sink *to)
{
        if (r->state != RESOURCE_STARTED && r->config.realserver.ip.family == AF_INET &&
            r->config.realserver.device[0] && if_nametoindex(r->config.realserver.device) == 0 &&
            errno == ENODEV)
                problem_raise(to, &problem_realserver_interface_missing, "interface %s does not exist",
                              r->config.realserver.device);
}

const struct resource_ops resource_ops_realserver = {
        .name = "realserver",
        .size = sizeof(struct realserver_resource),
        .init = realserver_init,
        .destroy = realserver_destroy,
        .start = realserver_start,
        .stop = realserver_stop,
        .probe = realserver_probe,
        .on_timeout = realserver_on_timeout,
        .report_problems = realserver_report_problems,
};
