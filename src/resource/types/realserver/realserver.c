/* The resource type `realserver`: a director's virtual address that this node serves as a backend, on its
 * loopback interface (src/resource/director/loopback_vip.h). Unlike the virtual IP of an `address` resource, it is
 * configured on several nodes at once. */
#include "resource/director/loopback_vip.h"
#include "base/problem/problem.h"
#include "resource/engine/resource_ops.h"

#include <errno.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>

/* The interval at which haven checks the address, and restores it if other software has removed it. */
#define LOOK_AGAIN span_s(10)

struct realserver {
        struct resource r;
        char keep[256];
        char user[192]; /* GROUP/ADDRESS%INTERFACE, which identifies this resource to resource/director/loopback_vip.h. */
};

static const struct problem_type realserver_interface_missing = {
        .code = "realserver-interface-missing",
        .severity = SEVERITY_REDUNDANCY_LOST,
        .delay_s = 5,
        .disqualifies = true,
        .remedy = "create the interface on that node, or correct the setting 'device'",
};

static struct loopback of(struct resource *r)
{
        struct realserver *s = (struct realserver *)r;

        return (struct loopback){.ip = r->config.realserver.ip,
                                 .device = r->config.realserver.device,
                                 .keep = s->keep,
                                 .user = s->user};
}

static int init(struct resource *r)
{
        struct realserver *s = (struct realserver *)r;

        snprintf(s->keep, sizeof(s->keep), "%s/realserver", r->world->setup.run_dir);
        snprintf(s->user, sizeof(s->user), "%s/%s%%%s", r->group, r->config.name,
                 r->config.realserver.device);
        return 0;
}

static void done(struct resource *r)
{
        (void)r; /* The address stays configured in the kernel. */
}

static void start(struct resource *r)
{
        struct loopback l = of(r);
        char why[LOOPBACK_WHY], no[LOOPBACK_WHY];
        int error = loopback_set(&l, why);

        if (error < 0) {
                loopback_clear(&l, no); /* Undo a partial setup; the original settings have been saved. */
                resource_say(r, RESOURCE_EV_START_FAILED, "%s", why);
                return;
        }
        resource_say(r, RESOURCE_EV_STARTED, "%s", "");
        resource_timer(r, LOOK_AGAIN);
}

static void stop(struct resource *r)
{
        struct loopback l = of(r);
        char why[LOOPBACK_WHY];

        if (loopback_clear(&l, why) < 0)
                resource_say(r, RESOURCE_EV_STOP_FAILED, "%s", why);
        else
                resource_say(r, RESOURCE_EV_STOPPED, "%s", "");
}

static void look(struct resource *r)
{
        struct loopback l = of(r);

        if (!loopback_there(&l)) {
                resource_say(r, RESOURCE_EV_ABSENT, "is not assigned to the loopback interface");
                return;
        }
        resource_say(r, RESOURCE_EV_PRESENT, "%s", "");
        resource_timer(r, LOOK_AGAIN);
}

static bool expired(struct resource *r)
{
        struct loopback l = of(r);
        char why[LOOPBACK_WHY];

        if (r->state != RESOURCE_STARTED)
                return false;
        int done = loopback_set(&l, why);
        if (done < 0) {
                resource_say(r, RESOURCE_EV_FAILED, "cannot be restored: %s", why);
                return true;
        }
        if (done > 0)
                resource_say(r, RESOURCE_EV_NOTE, "%s; restored it", why);
        resource_timer(r, LOOK_AGAIN);
        return true;
}

/* Raises a problem if the configured interface does not exist. Only an IPv4 address needs the interface,
 * because haven changes the interface's ARP settings. A started resource is skipped here, because expired()
 * already checks those settings periodically. */
static void readiness(struct resource *r, const struct problem_sink *to)
{
        if (r->state != RESOURCE_STARTED && r->config.realserver.ip.family == AF_INET &&
            r->config.realserver.device[0] && if_nametoindex(r->config.realserver.device) == 0 &&
            errno == ENODEV)
                problem_raise(to, &realserver_interface_missing, "interface %s does not exist",
                              r->config.realserver.device);
}

const struct kind kind_realserver = {
        .name = "realserver",
        .size = sizeof(struct realserver),
        .init = init,
        .done = done,
        .start = start,
        .stop = stop,
        .look = look,
        .expired = expired,
        .readiness = readiness,
};
