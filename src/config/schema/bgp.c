/* The value types of the settings for announcing an address by BGP. */
#include "config/schema/bgp.h"

#include "base/text.h"

#include <errno.h>
#include <stddef.h>

#define SIZE(field) sizeof(((struct config_bgp *)0)->field)

const char *const config_bgp_daemons[] = {"no", "bird", "frr", NULL};

static int sessions_set(const struct word *w, const struct target *to, const char *text, char *why,
                        size_t size)
{
        char *list = FIELD(char, w, to);
        size_t used = strlen(list);

        if (!config_bgp_is_session_name(text)) {
                snprintf(why, size,
                         "is not a valid session name; use the name of a BIRD protocol, or the address or "
                         "interface of an FRR neighbor");
                return -EINVAL;
        }
        if (text_has_word(list, text)) {
                snprintf(why, size, "is listed twice");
                return -EINVAL;
        }
        if (used + strlen(text) + 2 > SIZE(sessions)) {
                snprintf(why, size, "does not fit in the list, which is limited to %zu characters",
                         SIZE(sessions) - 1);
                return -EINVAL;
        }
        text_format(list + used, SIZE(sessions) - used, "%s%s", used ? "," : "", text);
        return 0;
}

static void sessions_put(const struct word *w, const struct target *from, struct texts *to)
{
        for (const char *name = FIELD(char, w, from); *name; name += *name == ',') {
                int length = (int)strcspn(name, ",");
                texts_add(to, "%.*s", length, name);
                name += length;
        }
}

const struct value_type type_bgp_sessions = {"session names", sessions_set, sessions_put};

/* The type of a setting that must name a daemon, so that its choices begin with BGP_BIRD. */
static int daemon_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        int error = type_choice.set(w, to, text, why, size);

        if (!error)
                *FIELD(int, w, to) += BGP_BIRD;
        return error;
}

static void daemon_put(const struct word *w, const struct target *from, struct texts *to)
{
        texts_add(to, "%s", config_bgp_daemons[*FIELD(int, w, from)]);
}

const struct value_type type_bgp_daemon = {"a keyword", daemon_set, daemon_put};
