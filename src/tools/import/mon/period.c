/* Converts mon's time periods, such as "wd {Mon-Fri} hr {7am-10pm}", to the `period` setting of an alert. */
#include "tools/import/mon/mon_internal.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* The set of weekdays, or of hours, that a period names. */
struct time_bitset {
        unsigned bits; /* one bit per day or hour; 0 if unrestricted */
        int count;
};

static int parse_weekday(const char *text)
{
        static const char days[] = "sumotuwethfrsa";

        if (isdigit((unsigned char)text[0]))
                return (atoi(text) + 6) % 7; /* In mon, 1 is Sunday. */
        for (int i = 0; i < 7; i++)
                if (strncasecmp(text, days + 2 * i, 2) == 0)
                        return i;
        return -1;
}

static int parse_hour(const char *text)
{
        char *end;
        long hour = strtol(text, &end, 10);

        if (end == text || hour < 0 || hour > 23)
                return -1;
        if (strncasecmp(end, "am", 2) == 0 || strncasecmp(end, "pm", 2) == 0 ||
            strncasecmp(end, "noon", 4) == 0)
                return (int)(hour % 12) + (tolower((unsigned char)*end) == 'a' ? 0 : 12);
        return (int)hour;
}

/* Parses ranges such as "Mon-Fri Sun" or "7am-10pm". Returns false if the text is invalid. */
static bool parse_ranges(char *text, int (*value_of)(const char *), struct time_bitset *s)
{
        char *save = NULL;

        for (char *w = strtok_r(text, " \t", &save); w; w = strtok_r(NULL, " \t", &save)) {
                char *dash = strchr(w, '-');
                int from = value_of(w), to = dash ? value_of(dash + 1) : from;
                if (from < 0 || to < 0)
                        return false;
                for (int i = from;; i = (i + 1) % s->count) {
                        s->bits |= 1U << i;
                        if (i == to)
                                break;
                }
        }
        return true;
}

static void print_days(const struct time_bitset *s, struct arena_string *to)
{
        static const char *const days[] = {"sun", "mon", "tue", "wed", "thu", "fri", "sat"};

        if (s->bits == 0 || s->bits == 0x7f)
                return;
        for (int i = 1; i <= 7; i++) {
                int last = i;
                if (!(s->bits & 1U << i % 7))
                        continue;
                while (last < 7 && s->bits & 1U << (last + 1) % 7)
                        last++;
                arena_string_append(to, "%s%s", to->length ? " " : "", days[i % 7]);
                if (last > i)
                        arena_string_append(to, "-%s", days[last % 7]);
                i = last;
        }
}

/* Writes the ranges of consecutive hours, which can span midnight. A range includes the whole of its last
 * hour. */
static void print_hours(const struct time_bitset *s, struct arena_string *to)
{
        if (s->bits == 0 || s->bits == 0xffffff)
                return;
        for (int i = 0; i < 24; i++) {
                int end = i;
                if (!(s->bits & 1U << i) || s->bits & 1U << (i + 23) % 24)
                        continue;
                while (s->bits & 1U << end)
                        end = (end + 1) % 24;
                arena_string_append(to, "%s%d:00-%d:00", to->length ? " " : "", i, end ? end : 24);
        }
}

const char *mon_convert_period(struct import *im, const struct directive *period)
{
        struct time_bitset days = {0, 7}, hours = {0, 24};
        struct arena_string text = {.arena = &im->arena};
        const char *message = directive_join_args(im, period);
        char *at = arena_strndup(&im->arena, message, strlen(message)), *label = strchr(at, ':');

        if (label && !memchr(at, '{', (size_t)(label - at)))
                at = label + 1;
        while (*(at += strspn(at, " \t"))) {
                char *open = strchr(at, '{'), *close = open ? strchr(open, '}') : NULL;
                bool is_day = strncasecmp(at, "wd", 2) == 0 || strncasecmp(at, "wday", 4) == 0,
                     is_hour = strncasecmp(at, "hr", 2) == 0 || strncasecmp(at, "hour", 4) == 0;
                if (close)
                        *close = '\0';
                if (!close || !(is_day || is_hour) ||
                    !parse_ranges(open + 1, is_day ? parse_weekday : parse_hour, is_day ? &days : &hours) ||
                    close[1] == ',') {
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, period->location, NULL,
                                "period %.100s is not imported, because haven supports only days of the week and times of "
                                "day; this alert will be sent at any time of any day, unless you set 'period' in its alert section",
                                message);
                        return NULL;
                }
                at = close + 1;
        }
        print_days(&days, &text);
        print_hours(&hours, &text);
        return text.text;
}
