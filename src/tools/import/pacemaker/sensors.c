/* Imports Pacemaker's sensors as checks in the node sections. A sensor is a resource that only measures
 * something, and publishes the result as a node attribute for location rules: ping, ethmonitor or diskd. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include <stdlib.h>
#include <string.h>

#define LIST_SEPARATORS " \t,"

static const char *parameter_or_default(struct directive *e, const char *name, const char *fallback)
{
        const char *value = element_parameter(e, name);

        return value && *value ? value : fallback;
}

static bool is_ocf_agent(const struct directive *e, const char *type)
{
        return element_has_value(e, "class", "ocf") && element_has_value(e, "type", type);
}

static bool is_ping_agent(const struct directive *e)
{
        return is_ocf_agent(e, "ping") || is_ocf_agent(e, "pingd");
}

bool element_is_sensor(struct directive *e)
{
        return is_ping_agent(e) ||
               (is_ocf_agent(e, "ethmonitor") && parameter_or_default(e, "interface", nullptr)) ||
               (is_ocf_agent(e, "diskd") &&
                parameter_or_default(e, "device", parameter_or_default(e, "write_dir", nullptr)));
}

/* --- Pacemaker on the Heartbeat stack, where ha.cf has the ping targets and possibly pingd itself --- */

struct pingd_settings {
        const char *attribute; /* the node attribute that pingd sets; NULL if ha.cf does not start pingd */
        int multiplier;
};

static void parse_respawn_line(char *line, struct pingd_settings *pingd)
{
        const char *before = "";

        for (char *save = nullptr, *w = strtok_r(line, LIST_SEPARATORS, &save); w;
             before = w, w = strtok_r(nullptr, LIST_SEPARATORS, &save))
                if (strcmp(basename(w), "pingd") == 0 && !pingd->attribute)
                        *pingd = (struct pingd_settings){"pingd", 1};
                else if (pingd->attribute && strcmp(before, "-m") == 0)
                        pingd->multiplier = atoi(w);
                else if (pingd->attribute && strcmp(before, "-a") == 0)
                        pingd->attribute = w;
}

static struct pingd_settings read_ha_cf_ping_settings(struct pcm_importer *p)
{
        char *text = p->heartbeat_file ? import_read_file(p->im, p->heartbeat_file) : nullptr;
        struct arena_string hosts = {.arena = &p->im->arena};
        struct pingd_settings pingd = {0};

        for (char *line; text && (line = strsep(&text, "\n"));) {
                line[strcspn(line, "#")] = '\0';
                line += strspn(line, LIST_SEPARATORS);
                const char *keyword = strsep(&line, LIST_SEPARATORS);
                if (line && strcmp(keyword, "ping") == 0)
                        arena_string_append(&hosts, "%s ", line);
                else if (line && strcmp(keyword, "respawn") == 0 && !pingd.attribute)
                        parse_respawn_line(line, &pingd);
        }
        p->ping_hosts = hosts.text ? hosts.text : "";
        return pingd;
}

/* --- the value of each attribute on a healthy node --- */

static const char *get_ping_hosts(const struct pcm_importer *p, struct directive *e)
{
        return parameter_or_default(e, "host_list", is_ocf_agent(e, "pingd") ? p->ping_hosts : "");
}

static bool add_ping_attribute(struct pcm_importer *p, const char *name, const char *hosts, int multiplier)
{
        long long count = 0;

        for (; *(hosts += strspn(hosts, LIST_SEPARATORS)); hosts += strcspn(hosts, LIST_SEPARATORS))
                count++;
        if (count)
                arena_map_put(&p->sensors, name, arena_format(&p->im->arena, "%lld", count * multiplier));
        return count > 0;
}

/* --- checks --- */

/* Adds a check to every node. `settings` is a NULL-terminated list of alternating names and values. Returns
 * false if the nodes already have CHECKS_MAX checks. */
static bool add_check_to_all_nodes(struct pcm_importer *p, const struct directive *e, const char *type,
                                   const char *name, const char *const *settings)
{
        if (p->check_count == CHECKS_MAX)
                return false;
        p->check_count++;
        for (int n = 0; n < p->node_count; n++) {
                struct import_item *check = import_add_section(p->im, p->node_item[n], "check", type);
                check->origin = e;
                import_set_value(p->im, check, "name", "%s", import_unique_name(p->im, p->node[n], name));
                for (const char *const *s = settings; *s; s += 2)
                        import_set_value(p->im, check, s[0], "%s", s[1]);
        }
        return true;
}

/* Adds to every node an ICMP check for each of `hosts`. `e` is the Pacemaker ping resource, or NULL if
 * Heartbeat starts pingd from ha.cf. */
static void add_ping_checks(struct pcm_importer *p, const struct directive *e, const char *hosts)
{
        const char *what =
                e ? arena_format(&p->im->arena, "resource %s", element_attribute(e, "id")) : "pingd";
        char *copy = arena_format(&p->im->arena, "%s", hosts), *save = nullptr;
        struct input_location at = e ? e->location : (struct input_location){p->heartbeat_file, 0};
        bool any = false;

        for (char *host = strtok_r(copy, LIST_SEPARATORS, &save); host;
             host = strtok_r(nullptr, LIST_SEPARATORS, &save))
                if (add_check_to_all_nodes(p, e, "icmp", host,
                                           (const char *const[]){"address", host, nullptr}))
                        any = true;
                else
                        import_add_remark(
                                p->im, REMARK_NOT_IMPORTED, at, nullptr,
                                "host %.100s of %s is not imported, because a node can have at most %d checks",
                                host, what, CHECKS_MAX);
        if (any)
                import_add_remark(
                        p->im, REMARK_CHANGED, at, nullptr,
                        "%s became 'check icmp' sections in every node section, one for each host that it pings; all groups move "
                        "away from a node that fails to reach any one of those hosts",
                        what);
        else if (e && !hosts[strspn(hosts, LIST_SEPARATORS)])
                pcm_set_skip_reason(
                        p, e,
                        "the ping resource has no host_list parameter; if the cluster uses Heartbeat, repeat the import "
                        "with ha.cf as an additional argument");
}

static bool convert_diskd(struct pcm_importer *p, struct directive *e)
{
        const char *interval = pcm_convert_duration(p->im, parameter_or_default(e, "interval", "30")),
                   *device = parameter_or_default(e, "device", nullptr);
        struct arena_string command = {.arena = &p->im->arena};

        import_append_argument(p->im, &command, "/bin/dd");
        import_append_argument(
                p->im, &command,
                device ? arena_format(&p->im->arena, "if=%s", device)
                       : arena_format(&p->im->arena, "of=%s/diskcheck", element_parameter(e, "write_dir")));
        arena_string_append(&command, " %s bs=4096 count=1 status=none",
                            device ? "of=/dev/null iflag=direct" : "if=/dev/zero oflag=nofollow conv=fsync");
        interval = interval ? interval : "30s";
        return add_check_to_all_nodes(p, e, "command", element_attribute(e, "id"),
                                      (const char *const[]){"command", command.text, "user", "root",
                                                            "interval", interval, "timeout", interval,
                                                            nullptr});
}

void pcm_convert_sensor(struct pcm_importer *p, struct directive *e)
{
        bool disk = is_ocf_agent(e, "diskd");

        if (is_ping_agent(e))
                add_ping_checks(p, e, get_ping_hosts(p, e));
        else if (disk ? convert_diskd(p, e)
                      : add_check_to_all_nodes(
                                p, e, "interface", element_attribute(e, "id"),
                                (const char *const[]){"device", element_parameter(e, "interface"), nullptr}))
                import_add_remark(
                        p->im, REMARK_CHANGED, e->location, nullptr,
                        "resource %s became a 'check %s' section in every node section; all groups move away from a node %s",
                        element_attribute(e, "id"), disk ? "command" : "interface",
                        disk ? "that cannot access the disk" : "whose interface is down or has no carrier");
        else
                pcm_set_skip_reason(
                        p, e, "it would become a check of each node, but a node can have at most %d checks",
                        CHECKS_MAX);
}

void pcm_collect_sensors(struct pcm_importer *p)
{
        struct pingd_settings pingd = read_ha_cf_ping_settings(p);

        if (pingd.attribute && add_ping_attribute(p, pingd.attribute, p->ping_hosts, pingd.multiplier))
                add_ping_checks(p, nullptr, p->ping_hosts);
        for (struct directive *e = p->root; e; e = element_next(p->root, e)) {
                if (!element_has_name(e, "primitive") || !element_is_sensor(e))
                        continue;
                int multiplier = atoi(parameter_or_default(e, "multiplier", "1"));
                if (is_ping_agent(e))
                        add_ping_attribute(p, parameter_or_default(e, "name", "pingd"), get_ping_hosts(p, e),
                                           multiplier);
                else if (is_ocf_agent(e, "diskd"))
                        arena_map_put(&p->sensors, parameter_or_default(e, "name", "diskd"),
                                      arena_format(&p->im->arena, "normal"));
                else
                        arena_map_put(&p->sensors,
                                      parameter_or_default(e, "name",
                                                           arena_format(&p->im->arena, "ethmonitor-%s",
                                                                        element_parameter(e, "interface"))),
                                      arena_format(&p->im->arena, "%d", multiplier));
        }
}
