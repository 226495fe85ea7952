/* The basic value types of settings (durations, numbers, keywords, strings and addresses), and the formatting
 * of values. See struct value_type in schema/schema.h. */
#include "config/schema/schema.h"

#include "base/text.h"
#include "config/parser/unicode.h"
#include "config/strict.h"
#include "config/value/list.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

bool word_is_of(const struct word *w, const char *section, const char *kind)
{
        size_t n = strlen(section);

        if (strncmp(w->section, section, n) != 0)
                return false;
        return w->section[n] == '\0' ||
               (kind && w->section[n] == ' ' && strcmp(w->section + n + 1, kind) == 0);
}

void texts_add(struct texts *t, const char *format, ...)
{
        va_list args;
        char *text;

        va_start(args, format);
        int n = vasprintf(&text, format, args);
        va_end(args);
        if (n == -1)
                abort();
        t->text = memory_grow(t->text, t->count + 1, sizeof(char *));
        t->text[t->count++] = text;
}

void texts_free(struct texts *t)
{
        for (size_t i = 0; i < t->count; i++)
                free(t->text[i]);
        free(t->text);
        *t = (struct texts){0};
}

static bool is_plain(const char *text)
{
        bool plain = text[0] != '\0' && strncmp(text, "//", 2) != 0;

        for (const char *c = text; *c && plain; c++)
                plain = isalnum((unsigned char)*c) || strchr("._-/:@%", *c);
        return plain;
}

void quoted_print(const char *text, FILE *to)
{
        if (is_plain(text)) {
                fputs(text, to);
                return;
        }
        fputc('"', to);
        for (; *text; text++) {
                if (strchr("\"\\$\n", *text))
                        fputc('\\', to);
                fputc(*text == '\n' ? 'n' : *text, to);
        }
        fputc('"', to);
}

char *word_text(const struct word *w, const struct target *from)
{
        struct texts texts = {0};
        char *result = NULL;
        size_t size;

        if (!w->type->put)
                return NULL;
        w->type->put(w, from, &texts);
        if (!w->list && texts.count == 1 && is_plain(texts.text[0])) { /* Fast path for nearly all values. */
                result = texts.text[0];
                texts.count = 0;
                texts_free(&texts);
                return result;
        }
        FILE *to = open_memstream(&result, &size);
        if (!to)
                abort();
        if (w->list)
                fputc('{', to);
        for (size_t i = 0; i < texts.count; i++) {
                if (i > 0)
                        fputs(", ", to);
                quoted_print(texts.text[i], to);
        }
        if (w->list)
                fputc('}', to);
        fclose(to);
        texts_free(&texts);
        return result;
}

/* Formats a duration in the largest unit that divides it, so that it parses back to the same value. */
static void put_exact_span(span s, struct texts *to)
{
        static const struct {
                const char *name;
                int64_t us;
        } units[] = {{"h", 3600000000}, {"m", 60000000}, {"s", 1000000}, {"ms", 1000}, {"us", 1}};
        size_t i = 0;

        if (s.us == 0) {
                texts_add(to, "0s");
                return;
        }
        while (s.us % units[i].us != 0)
                i++;
        texts_add(to, "%lld%s", (long long)(s.us / units[i].us), units[i].name);
}

static void span_name(int64_t us, char *text, size_t size)
{
        struct texts t = {0};

        put_exact_span(span_us(us), &t);
        text_copy(text, size, t.text[0]);
        texts_free(&t);
}

static int span_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        char least[SPAN_TEXT], most[SPAN_TEXT];
        span s;

        if (span_parse(text, &s) < 0) {
                snprintf(why, size,
                         "is not a valid duration; write a number and a unit, such as 100ms, 10s or 5m");
                return -EINVAL;
        }
        span_name(w->least, least, sizeof(least));
        span_name(w->most, most, sizeof(most));
        if (s.us < w->least) {
                snprintf(why, size, "is too short; the valid range is %s to %s", least, most);
                return -EINVAL;
        }
        if (s.us > w->most) {
                snprintf(why, size, "is too long; the valid range is %s to %s", least, most);
                return -EINVAL;
        }
        *FIELD(span, w, to) = s;
        return 0;
}

static void span_put(const struct word *w, const struct target *from, struct texts *to)
{
        put_exact_span(*FIELD(span, w, from), to);
}

const struct value_type type_span = {"a duration", span_set, span_put};

static int parse_int(const char *text, int64_t least, int64_t most, int64_t *ret)
{
        char *end;

        errno = 0;
        long long v = strtoll(text, &end, 10);
        if (!isdigit((unsigned char)text[0]) || *end != '\0' || errno || v < least || v > most)
                return -EINVAL;
        *ret = v;
        return 0;
}

static int int_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        int64_t v;

        if (parse_int(text, w->least, w->most, &v) < 0) {
                snprintf(why, size, "is not a whole number from %lld to %lld", (long long)w->least,
                         (long long)w->most);
                return -EINVAL;
        }
        *FIELD(int, w, to) = (int)v;
        return 0;
}

static void int_put(const struct word *w, const struct target *from, struct texts *to)
{
        texts_add(to, "%d", *FIELD(int, w, from));
}

const struct value_type type_int = {"a number", int_set, int_put};

static int port_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        int64_t v;

        if (parse_int(text, 1, 65535, &v) < 0) {
                snprintf(why, size, "is not a valid port; use a number from 1 to 65535");
                return -EINVAL;
        }
        *FIELD(uint16_t, w, to) = (uint16_t)v;
        return 0;
}

static void port_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (*FIELD(uint16_t, w, from) != 0)
                texts_add(to, "%u", *FIELD(uint16_t, w, from));
}

const struct value_type type_port = {"a port", port_set, port_put};

static int bool_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (strcmp(text, "yes") != 0 && strcmp(text, "no") != 0) {
                snprintf(why, size, "is not valid; use yes or no");
                return -EINVAL;
        }
        *FIELD(bool, w, to) = text[0] == 'y';
        return 0;
}

static void bool_put(const struct word *w, const struct target *from, struct texts *to)
{
        texts_add(to, "%s", *FIELD(bool, w, from) ? "yes" : "no");
}

const struct value_type type_bool = {"yes or no", bool_set, bool_put};

/* Returns the index of `text` among the choices, or -EINVAL with the list of choices in `why`. */
static int choose(const struct word *w, const char *text, char *why, size_t size)
{
        size_t used;

        for (int i = 0; w->choices[i]; i++)
                if (strcmp(w->choices[i], text) == 0)
                        return i;
        used = (size_t)snprintf(why, size, "is not valid; use ");
        for (int i = 0; w->choices[i] && used < size; i++)
                used += (size_t)snprintf(why + used, size - used, "%s%s",
                                         i == 0              ? ""
                                         : w->choices[i + 1] ? ", "
                                                             : " or ",
                                         w->choices[i]);
        return -EINVAL;
}

static int choice_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        int i = choose(w, text, why, size);

        if (i < 0)
                return i;
        *FIELD(int, w, to) = i; /* The enums of config.h have the size of an int. */
        return 0;
}

static void choice_put(const struct word *w, const struct target *from, struct texts *to)
{
        texts_add(to, "%s", w->choices[*FIELD(int, w, from)]);
}

const struct value_type type_choice = {"a keyword", choice_set, choice_put};

/* Prints the keyword, unless it is the first choice, which is the default. This type is for settings that
 * were added after the first release. Omitting the default keeps the canonical text of a file without the
 * setting the same in all releases. */
static void later_choice_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (*FIELD(int, w, from) != 0)
                choice_put(w, from, to);
}

const struct value_type type_later_choice = {"a keyword", choice_set, later_choice_put};

/* Prints the number, unless it is the default 0. As with later_choice_put(), this keeps the canonical text
 * the same in all releases. */
static void later_int_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (*FIELD(int, w, from) != 0)
                int_put(w, from, to);
}

const struct value_type type_later_int = {"a number", int_set, later_int_put};

#define PROFILE_AUTO 3

/* Validates the profile and records whether it is "auto". set_profile() in build/build.c derives the timing
 * values. */
static int profile_set(const struct word *w, const struct target *to, const char *text, char *why,
                       size_t size)
{
        int i = choose(w, text, why, size);

        if (i < 0)
                return i;
        ((struct config *)to->object)->pace = i == PROFILE_AUTO;
        return 0;
}

/* Prints only the profile "auto". The other profiles are fully expressed by `heartbeat` and `dead`. */
static void profile_put(const struct word *w, const struct target *from, struct texts *to)
{
        if (((const struct config *)from->object)->pace)
                texts_add(to, "%s", w->choices[PROFILE_AUTO]);
}

const struct value_type type_profile = {"a profile", profile_set, profile_put};

static int events_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        int i = choose(w, text, why, size);

        if (i < 0)
                return i;
        if (*FIELD(unsigned, w, to) & 1U << i) {
                snprintf(why, size, "is listed twice");
                return -EINVAL;
        }
        *FIELD(unsigned, w, to) |= 1U << i;
        return 0;
}

static void events_put(const struct word *w, const struct target *from, struct texts *to)
{
        for (int i = 0; w->choices[i]; i++)
                if (*FIELD(unsigned, w, from) & 1U << i)
                        texts_add(to, "%s", w->choices[i]);
}

const struct value_type type_events = {"events", events_set, events_put};

static int text_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (!text_copy(FIELD(char, w, to), (size_t)w->most, text)) {
                snprintf(why, size, "is longer than %lld characters", (long long)w->most - 1);
                return -EINVAL;
        }
        return 0;
}

static void text_put(const struct word *w, const struct target *from, struct texts *to)
{
        texts_add(to, "%s", FIELD(char, w, from));
}

const struct value_type type_text = {"a string", text_set, text_put};

/* Recognizes an fstab-style disk name such as UUID=..., and returns the suffix of the equivalent directory
 * /dev/disk/by-*, or NULL. */
static const char *disk_folder(const char *text, size_t *ret_skip)
{
        static const char *const tag[][2] = {{"UUID=", "uuid"},
                                             {"LABEL=", "label"},
                                             {"PARTUUID=", "partuuid"},
                                             {"PARTLABEL=", "partlabel"}};

        for (size_t i = 0; i < COUNT(tag); i++)
                if (strncmp(text, tag[i][0], strlen(tag[i][0])) == 0) {
                        *ret_skip = strlen(tag[i][0]);
                        return tag[i][1];
                }
        return NULL;
}

static int path_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        size_t skip;
        const char *folder = disk_folder(text, &skip);

        if (folder) {
                snprintf(why, size, "is not a path; use /dev/disk/by-%s/%.100s", folder, text + skip);
                return -EINVAL;
        }
        if (text[0] != '/') {
                snprintf(why, size, "is not an absolute path; start it with '/'");
                return -EINVAL;
        }
        return text_set(w, to, text, why, size);
}

const struct value_type type_path = {"a path", path_set, text_put};

static int name_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (!text_is_name(text)) {
                snprintf(why, size,
                         "is not a valid name; use only letters, digits, '.', '_' and '-', and start with a "
                         "letter or digit");
                return -EINVAL;
        }
        return text_set(w, to, text, why, size);
}

const struct value_type type_name = {"a name", name_set, text_put};

/* Stores a user or interface name. Misleading characters are rejected even in quotes, because no such name
 * contains them. */
static int name_of_system_set(const struct word *w, const struct target *to, const char *text, char *why,
                              size_t size)
{
        char trap[TRAP_TEXT];

        if (strict() && text_misleads(text, trap)) {
                snprintf(why, size, "contains a misleading character: %s", trap);
                return -EINVAL;
        }
        return text_set(w, to, text, why, size);
}

static int user_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (text[0] == '-' || strpbrk(text, "/: \t")) {
                snprintf(why, size,
                         "is not a valid user name; it cannot start with '-' or contain '/', ':' or spaces");
                return -EINVAL;
        }
        return name_of_system_set(w, to, text, why, size);
}

const struct value_type type_user = {"a user name", user_set, text_put};

/* Follows the kernel's rules in dev_valid_name() (net/core/dev.c). */
static int device_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        if (strpbrk(text, "/: \t") || strcmp(text, ".") == 0 || strcmp(text, "..") == 0) {
                snprintf(why, size, "is not a valid interface name; it cannot contain '/', ':' or spaces");
                return -EINVAL;
        }
        return name_of_system_set(w, to, text, why, size);
}

const struct value_type type_device = {"an interface name", device_set, text_put};

static int read_ip(const char *text, struct ip *ret_ip, char *why, size_t size)
{
        struct ip ip;
        uint8_t bits;

        if (ip_parse(text, &ip) < 0) {
                if (ip_parse_prefix(text, &ip, &bits) == 0)
                        snprintf(why, size, "must be a single address; remove the /%u", bits);
                else
                        snprintf(why, size,
                                 "is not a valid IP address; write, for example, 10.0.0.1 or 2001:db8::1");
                return -EINVAL;
        }
        *ret_ip = ip;
        return 0;
}

static int ip_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        return read_ip(text, FIELD(struct ip, w, to), why, size);
}

static void ip_put(const struct word *w, const struct target *from, struct texts *to)
{
        const struct ip *ip = FIELD(struct ip, w, from);
        char text[IP_TEXT];

        if (ip->family != 0)
                texts_add(to, "%s", ip_format(ip, text));
}

const struct value_type type_ip = {"an IP address", ip_set, ip_put};

static bool is_same_ip(const void *a, const void *b)
{
        return ip_equal(a, b);
}

static int ips_set(const struct word *w, const struct target *to, const char *text, char *why, size_t size)
{
        struct ip ip;

        if (read_ip(text, &ip, why, size) < 0)
                return -EINVAL;
        return list_append_unique(w, to, &ip, sizeof(ip), is_same_ip, why, size);
}

static void ips_put(const struct word *w, const struct target *from, struct texts *to)
{
        size_t count = *(const size_t *)((const char *)from->object + w->count_offset);
        char text[IP_TEXT];

        for (size_t i = 0; i < count; i++)
                texts_add(to, "%s", ip_format(&FIELD(struct ip, w, from)[i], text));
}

const struct value_type type_ips = {"addresses", ips_set, ips_put};
