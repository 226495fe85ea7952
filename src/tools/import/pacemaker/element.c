/* Accessors for the elements of a Pacemaker CIB, and parsers for the syntax of their values. Used by all
 * files of the Pacemaker importer. */
#include "tools/import/pacemaker/pacemaker_internal.h"

#include "base/parse.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

const char *element_attribute(const struct directive *e, const char *name)
{
        for (size_t w = 1; e && w + 1 < e->count; w += 2)
                if (strcmp(e->word[w], name) == 0)
                        return e->word[w + 1];
        return "";
}

struct directive *element_next(const struct directive *root, struct directive *e)
{
        if (e->first && strcmp(directive_word(e, 0), "status") != 0)
                return e->first;
        while (e != root && !e->next)
                e = e->parent;
        return e == root ? nullptr : e->next;
}

/* Looks up the parameter or meta attribute `name`. Several attribute sets of the resource may define it. The
 * set with the highest score takes precedence. Among sets with equal scores, the first one does. */
const char *element_nvpair_value(struct directive *resource, const char *in, const char *name)
{
        const char *value = nullptr;
        double best = 0;

        for (struct directive *set = directive_lookup(resource, in); set; set = directive_lookup_next(set)) {
                double score = pcm_parse_score(element_attribute(set, "score"));
                for (struct directive *pair = set->first; pair && (!value || score > best); pair = pair->next)
                        if (element_has_value(pair, "name", name)) {
                                value = element_attribute(pair, "value");
                                best = score;
                        }
        }
        return value;
}

bool element_has_rule(const struct directive *set)
{
        return directive_peek(set, "rule");
}

const char *element_parameter(struct directive *resource, const char *name)
{
        return element_nvpair_value(resource, "instance_attributes", name);
}

const char *element_ocf_agent(struct import *im, const struct directive *e)
{
        return arena_format(&im->arena, "%s:%s", element_attribute(e, "provider"),
                            element_attribute(e, "type"));
}

bool element_has_name(const struct directive *e, const char *name)
{
        return strcmp(directive_word(e, 0), name) == 0;
}

bool element_is_container(const struct directive *e)
{
        return element_has_name(e, "group") || element_has_name(e, "clone") ||
               element_has_name(e, "master") || element_has_name(e, "bundle");
}

bool element_has_value(const struct directive *e, const char *attribute, const char *value)
{
        return strcmp(element_attribute(e, attribute), value) == 0;
}

bool element_is_stonith(const struct directive *e)
{
        return element_has_name(e, "primitive") && element_has_value(e, "class", "stonith");
}

bool element_is_remote(const struct directive *e)
{
        return element_has_value(e, "provider", "pacemaker") && element_has_value(e, "type", "remote");
}

bool element_is_drbd(const struct directive *e)
{
        return element_has_value(e, "type", "drbd") &&
               (element_has_value(e, "provider", "linbit") || element_has_value(e, "provider", "heartbeat"));
}

bool pcm_is_true(const char *value)
{
        return value && TEXT_IS_ONE_OF_NOCASE(value, "true", "on", "yes", "y", "1");
}

bool pcm_is_false(const char *value)
{
        return value && TEXT_IS_ONE_OF_NOCASE(value, "false", "off", "no", "n", "0");
}

bool pcm_role_is_promoted(const char *role)
{
        return role && TEXT_IS_ONE_OF_NOCASE(role, "Master", "Promoted");
}

bool pcm_role_is_unpromoted(const char *role)
{
        return role && TEXT_IS_ONE_OF_NOCASE(role, "Slave", "Unpromoted");
}

bool element_is_address(const struct directive *e)
{
        return element_has_value(e, "class", "ocf") &&
               TEXT_IS_ONE_OF_NOCASE(element_attribute(e, "type"), "IPaddr", "IPaddr2", "IPv6addr");
}

bool pcm_is_stop_action(const char *action)
{
        return action && TEXT_IS_ONE_OF_NOCASE(action, "stop", "demote");
}

bool pcm_is_legacy_meta_attribute(const char *name)
{
        return name && TEXT_IS_ONE_OF_NOCASE(name, "target-role", "target_role", "is-managed", "is_managed",
                                             "allow-migrate", "allow_migrate", "resource_stickiness",
                                             "resource-stickiness");
}

double pcm_parse_score(const char *text)
{
        bool less = text[0] == '-';
        const char *word = text + (less || text[0] == '+');

        if (strncasecmp(word, "inf", 3) == 0 || strcasecmp(word, "mandatory") == 0 ||
            atoll(word) >= PCM_INFINITY)
                return less ? -INFINITY : INFINITY;
        return atoi(text);
}

/* Converts an ISO 8601 duration without years and months, such as P1DT2H3M4S. `text` begins after the P. */
static const char *convert_iso_duration(struct import *im, const char *text)
{
        long long seconds = 0;
        bool clock = false;

        while (*text) {
                char *unit;
                clock |= *text == 'T';
                long long n = strtoll(text + (*text == 'T'), &unit, 10);
                int factor = *unit == 'W'            ? 604800
                             : *unit == 'D'          ? 86400
                             : *unit == 'H'          ? 3600
                             : *unit == 'M' && clock ? 60
                                                     : *unit == 'S';
                if (!factor || n < 0 || n > INT32_MAX || seconds > INT32_MAX)
                        return nullptr;
                seconds += n * factor;
                text = unit + 1;
        }
        return seconds ? arena_format(&im->arena, "%llds", seconds) : nullptr;
}

/* Converts a Pacemaker duration to haven's syntax. A number without a unit means seconds. */
const char *pcm_convert_duration(struct import *im, const char *text)
{
        if (!text)
                return nullptr;
        if (text[0] == 'P')
                return convert_iso_duration(im, text + 1);
        size_t n = strspn(text, "0123456789");
        const char *unit = text + n + strspn(text + n, " ");
        if (strspn(text, "0") == n)
                return nullptr;
        unit = strncasecmp(unit, "ms", 2) == 0        ? "ms"
               : strncasecmp(unit, "us", 2) == 0      ? "us"
               : tolower((unsigned char)*unit) == 'm' ? "m"
               : tolower((unsigned char)*unit) == 'h' ? "h"
                                                      : "s";
        return arena_format(&im->arena, "%.*s%s", (int)n, text, unit);
}
