/* The value types for the settings of a virtual IP. */
#include "config/schema/schema.h"

#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static int label_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        const char *colon = strchr(text, ':');

        if (colon && colon[1] != '\0' && !strchr(colon + 1, ':')) {
                snprintf(why, size,
                         "includes the interface name, which haven adds to the label automatically; write "
                         "only %s",
                         colon + 1);
                return -EINVAL;
        }
        return type_device.set(w, to, text, why, size);
}

static void label_put(const struct word *w, const struct target *from, struct texts *to)
{
        type_device.put(w, from, to);
}

const struct value_type type_label = {"a label", label_set, label_put};

static int routes_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        struct config_resource *r = to->object;
        struct route route;

        if (route_parse(text, &route, why, size) < 0)
                return -EINVAL;
        for (size_t i = 0; i < r->address.route_count; i++)
                if (ip_equal(&r->address.route[i].to, &route.to) && r->address.route[i].bits == route.bits &&
                    r->address.route[i].metric == route.metric) {
                        snprintf(why, size,
                                 "has the same destination and metric as another route; give the preferred "
                                 "route a lower metric");
                        return -EINVAL;
                }
        if (r->address.route_count == (size_t)w->most) {
                snprintf(why, size, "does not fit in the list; the maximum number of values is %lld",
                         (long long)w->most);
                return -EINVAL;
        }
        r->address.route[r->address.route_count++] = route;
        return 0;
}

static void routes_put(const struct word *w, const struct target *from, struct texts *to)
{
        const struct config_resource *r = from->object;
        char text[ROUTE_TEXT];

        (void)w;
        for (size_t i = 0; i < r->address.route_count; i++)
                texts_add(to, "%s", route_format(&r->address.route[i], text));
}

const struct value_type type_routes = {"routes", routes_set, routes_put};

/* The kernel's reserved tables: default, main and local (linux/rtnetlink.h). */
#define TABLE_OWN_FIRST 253
#define TABLE_OWN_LAST  255

static int table_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (type_int.set(w, to, text, why, size) < 0) {
                snprintf(why, size,
                         "is not a valid routing table number; use a number such as 100, because the names "
                         "in /etc/iproute2/rt_tables can differ between nodes");
                return -EINVAL;
        }
        int table = *FIELD(int, w, to);
        if (table >= TABLE_OWN_FIRST && table <= TABLE_OWN_LAST) {
                snprintf(why, size,
                         "is a reserved routing table; use another number, such as 100, or remove the "
                         "'table' setting");
                return -EINVAL;
        }
        return 0;
}

static void table_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (*FIELD(int, w, from) != 0)
                type_int.put(w, from, to);
}

const struct value_type type_table = {"a routing table", table_set, table_put};

static int probe_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        bool *skip = FIELD(bool, w, to);
        int error = type_bool.set(w, to, text, why, size);

        if (!error)
                *skip = !*skip;
        return error;
}

/* The default is not printed, so that the canonical text of a file without the setting stays the same in all releases. */
static void probe_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (*FIELD(bool, w, from))
                texts_add(to, "no");
}

const struct value_type type_probe = {"yes or no", probe_set, probe_put};

static int repeat_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        return type_int.set(w, to, text, why, size);
}

static void repeat_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (*FIELD(int, w, from) > 1)
                type_int.put(w, from, to);
}

const struct value_type type_repeat = {"a number", repeat_set, repeat_put};
