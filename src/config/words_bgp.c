/* The rows of the settings table for announcing an address by BGP. See words.h for the columns. */
#include "config/words.h"

#include "base/text.h"

#include <errno.h>
#include <stddef.h>

#define BGP(field)  offsetof(struct config_resource, bgp.field)
#define SIZE(field) sizeof(((struct config_bgp *)0)->field)

static const char *const daemons[] = {"no", "bird", "frr", NULL};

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

static const struct value_type type_sessions = {"session names", sessions_set, sessions_put};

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
        texts_add(to, "%s", daemons[*FIELD(int, w, from)]);
}

static const struct value_type type_daemon = {"a keyword", daemon_set, daemon_put};

#define DAEMON_WORDS(section)                                                                                \
        {section,                                                                                            \
         "bgp-socket",                                                                                       \
         &type_path,                                                                                         \
         .offset = BGP(socket),                                                                              \
         .most = SIZE(socket),                                                                               \
         .fallback = "",                                                                                     \
         .at_first = "",                                                                                     \
         .help = "control socket of the routing daemon; default: that of its package"},                      \
        {                                                                                                    \
                section, "bgp-sessions", &type_sessions,                                                     \
                        .list = true, .offset = BGP(sessions), .fallback = "", .at_first = "",               \
                        .help = "BGP sessions through which clients reach the address; default: all"         \
        }

const struct word bgp_words[] = {
        {"address", "bgp", &type_later_choice, .choices = daemons, .offset = BGP(daemon), .fallback = "no",
         .at_first = "", .help = "routing daemon that announces the address by BGP"},
        DAEMON_WORDS("address"),
        {"anycast", "bgp", &type_daemon, .choices = daemons + BGP_BIRD, .required = true,
         .offset = BGP(daemon), .help = "routing daemon that announces the address by BGP"},
        DAEMON_WORDS("anycast"),
};
const size_t bgp_words_count = COUNT(bgp_words);
