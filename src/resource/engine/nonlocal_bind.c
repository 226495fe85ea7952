/* Lets a service bind to a virtual IP that its group adds only after the service has started.
 *
 * The sysctl ip_nonlocal_bind is enabled only while such a group is starting, because it affects every
 * program on the machine. A socket that is already bound stays bound when the sysctl is disabled again.
 *
 * A file in the run directory records that haven has
 * enabled one, so that haven never disables a sysctl that the administrator has set. */
#include "resource/engine/group/group_internal.h"

#include "base/file.h"
#include "base/log.h"
#include "base/path.h"
#include "base/text.h"

#include <string.h>
#include <unistd.h>

#define MARKER_PATH(context, family) PATH_FORMAT("%s/nonlocal-bind.%s", (context)->setup.run_dir, family)

/* The address families as they appear in sysctl paths. In a bit mask of families, bit i stands for
 * family_names[i]. */
static const char *const family_names[] = {"ipv4", "ipv6"};

/* Returns a bit mask of the address families for which the group needs ip_nonlocal_bind. The sysctl is needed
 * for each virtual IP that is listed after a program and has not been added yet. This can also apply in the
 * state GROUP_UP, if only the resources with `warm = yes` have been started. A virtual IP for which the start does not wait counts wherever it is listed. */
static unsigned families_needing_nonlocal_bind(const struct resource_group *g)
{
        bool program = false, any_program = false;
        unsigned needed = 0;

        if (g->context->setup.config->no_nonlocal_bind ||
            (g->state != GROUP_STARTING && g->state != GROUP_UP))
                return 0;
        for (size_t i = 0; i < g->count; i++)
                any_program |= resource_type_of(&g->resource[i]->config)->runs_user_program;
        for (size_t i = 0; i < g->count; i++) {
                const struct resource *r = g->resource[i];
                bool address = resource_type_of(&r->config)->is_address;
                bool passed_over = group_runs_without(g, r);
                if ((passed_over ? any_program : program) && address && r->state != RESOURCE_STARTED)
                        needed |= 1U << (config_resource_ip(&r->config)->family == AF_INET6);
                program |= resource_type_of(&r->config)->runs_user_program;
        }
        return needed;
}

/* Writes `digit` to the ip_nonlocal_bind sysctl of an address family. Returns 0 or a negative errno. */
static int write_sysctl(const char *family, const char *digit)
{
        return file_write_value(PATH_FORMAT("/proc/sys/net/%s/ip_nonlocal_bind", family), digit);
}

static bool is_sysctl_disabled(const char *family)
{
        return file_read_number(PATH_FORMAT("/proc/sys/net/%s/ip_nonlocal_bind", family), 1) == 0;
}

static void enable_sysctl(const struct resource_context *context, const char *family)
{
        static bool warned;
        const char *path = MARKER_PATH(context, family);

        if (!is_sysctl_disabled(family))
                return;
        int error = file_write_text(path, "", 0600);
        if (!error)
                error = write_sysctl(family, "1");
        if (!error)
                return;
        unlink(path);
        if (!warned)
                log_info(
                        "cannot enable the sysctl net.%s.ip_nonlocal_bind: %s; a service that binds to a virtual IP "
                        "must be listed after that address in its group",
                        family, strerror(-error));
        warned = true;
}

static void restore_sysctl(const struct resource_context *context, const char *family)
{
        const char *path = MARKER_PATH(context, family);

        if (access(path, F_OK) == 0 && write_sysctl(family, "0") == 0)
                unlink(path);
}

void nonlocal_bind_update(struct resource_group *g, bool ending)
{
        unsigned before = g->nonlocal_bind, others = 0;

        g->nonlocal_bind = ending ? 0 : families_needing_nonlocal_bind(g);
        if (g->nonlocal_bind == before)
                return;
        for (const struct resource_group *o = g->context->groups; o; o = o->next)
                others |= o == g ? 0 : o->nonlocal_bind;
        for (size_t i = 0; i < ARRAY_SIZE(family_names); i++) {
                if (g->nonlocal_bind & ~before & 1U << i)
                        enable_sysctl(g->context, family_names[i]);
                else if (before & ~g->nonlocal_bind & ~others & 1U << i)
                        restore_sysctl(g->context, family_names[i]);
        }
}

void nonlocal_bind_reset_after_crash(const struct resource_context *context)
{
        for (size_t i = 0; context->setup.run_dir && i < ARRAY_SIZE(family_names); i++)
                restore_sysctl(context, family_names[i]);
}
