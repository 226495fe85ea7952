/* Gives a project's containers to the examination of sockets, and its results to the watcher. */
#include "resource/types/compose/compose_internal.h"

#include "base/system/cgroup_tree.h"
#include "base/text.h"
#include "resource/engine/hang/diagnosis.h"

bool compose_get_part(const struct resource *r, size_t index, struct program_processes *ret_processes)
{
        const struct compose_resource *c = (const struct compose_resource *)r;
        json_t *running = json_object_get(c->guard.report, "running");
        void *at =
                r->state == RESOURCE_STARTED && c->mode == GUARD_ALLOW ? json_object_iter(running) : nullptr;

        for (; at && index > 0; index--)
                at = json_object_iter_next(running, at);
        if (!at)
                return false;
        const char *name = json_object_iter_key(at);
        const json_t *ports = json_object_get(json_object_get(c->guard.report, "udp_ports"), name);
        text_copy(ret_processes->container, sizeof(ret_processes->container), name);
        text_copy(ret_processes->control_group, sizeof(ret_processes->control_group),
                  cgroup_tree_control_group(json_get_string(running, name)));
        for (size_t i = 0; i < CONTAINER_UDP_PORTS_MAX; i++)
                ret_processes->published_udp_port[i] = (uint16_t)json_integer_value(json_array_get(ports, i));
        return true;
}

/* The next update sends the command. */
void compose_on_hung_part(struct resource *r, const struct program_processes *part, const char *why,
                          bool is_certain)
{
        struct compose_resource *c = (struct compose_resource *)r;

        json_decref(c->hung);
        c->hung = json_pack("{s:s, s:s, s:I}", "cgroup", part->control_group, "why", why, "at",
                            (json_int_t)instant_now().us);
}
