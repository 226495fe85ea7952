/* The table of ldirectord.cf keywords, and the parsers for their values. parser.c calls ldirectord_take()
 * for each setting. */
#include "resource/director/ldirectord/parser_internal.h"

#include "base/text.h"
#include "resource/director/ldirectord/parse_address.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COMMON(field)                                                                                        \
        .in_file = offsetof(struct ldirectord_file, common.field),                                           \
        .in_service = offsetof(struct ldirectord_service, common.field)
#define WIDE(field)  .in_file = offsetof(struct ldirectord_file, field)
#define INNER(field) .in_service = offsetof(struct ldirectord_service, field)

const struct word ldirectord_words[] = {
        {"checktimeout", FILE_WIDE | IN_SERVICE, FORM_POSITIVE, COMMON(checktimeout)},
        {"negotiatetimeout", FILE_WIDE | IN_SERVICE, FORM_POSITIVE, COMMON(negotiatetimeout)},
        {"checkinterval", FILE_WIDE | IN_SERVICE, FORM_POSITIVE, COMMON(checkinterval)},
        {"checkcount", FILE_WIDE | IN_SERVICE, FORM_POSITIVE, COMMON(checkcount)},
        {"failurecount", FILE_WIDE | IN_SERVICE, FORM_POSITIVE, COMMON(failurecount)},
        {"quiescent", FILE_WIDE | IN_SERVICE, FORM_YES, COMMON(quiescent)},
        {"cleanstop", FILE_WIDE | IN_SERVICE, FORM_YES, COMMON(cleanstop)},
        {"fallbackcommand", FILE_WIDE | IN_SERVICE, FORM_MAYBE_QUOTED, COMMON(fallbackcommand)},
        {"emailalertfreq", FILE_WIDE | IN_SERVICE, FORM_NUMBER, COMMON(emailalertfreq)},
        {"emailalertstatus", FILE_WIDE | IN_SERVICE, FORM_OWN, COMMON(emailalertstatus)},
        {"emailalert", FILE_WIDE | IN_SERVICE, FORM_MAYBE_QUOTED, COMMON(emailalert)},
        {"smtp", FILE_WIDE | IN_SERVICE, FORM_OWN, COMMON(smtp)},
        {"fallback", FILE_WIDE | IN_SERVICE, FORM_OWN, COMMON(fallback)},
        {"fallback6", FILE_WIDE | IN_SERVICE, FORM_OWN, COMMON(fallback)},
        {"autoreload", FILE_WIDE, FORM_YES, WIDE(autoreload)},
        {"fork", FILE_WIDE, FORM_YES, WIDE(fork)},
        {"supervised", FILE_WIDE, FORM_YES, WIDE(supervised)},
        {"readdquiescent", FILE_WIDE, FORM_YES, WIDE(readdquiescent)},
        {"callback", FILE_WIDE, FORM_QUOTED_OR_EMPTY, WIDE(callback)},
        {"logfile", FILE_WIDE, FORM_QUOTED_OR_EMPTY, WIDE(logfile)},
        {"execute", FILE_WIDE, FORM_OWN, 0, 0},
        {"maintenancedir", FILE_WIDE, FORM_TEXT, WIDE(maintenancedir)},
        {"emailalertfrom", FILE_WIDE, FORM_TEXT, WIDE(emailalertfrom)},
        {"timeout", FILE_WIDE, FORM_WRONG, 0, 0},
        {"connecttimeout", FILE_WIDE | IN_SERVICE, FORM_WRONG, 0, 0},
        {"real", IN_SERVICE, FORM_OWN, 0, 0},
        {"real6", IN_SERVICE, FORM_OWN, 0, 0},
        {"checktype", IN_SERVICE, FORM_OWN, 0, 0},
        {"service", IN_SERVICE, FORM_OWN, 0, 0},
        {"checkcommand", IN_SERVICE, FORM_MAYBE_QUOTED, INNER(checkcommand)},
        {"checkport", IN_SERVICE, FORM_OWN, 0, 0},
        {"request", IN_SERVICE, FORM_QUOTED, INNER(request)},
        {"receive", IN_SERVICE, FORM_QUOTED, INNER(receive)},
        {"httpmethod", IN_SERVICE, FORM_OWN, 0, 0},
        {"virtualhost", IN_SERVICE, FORM_MAYBE_QUOTED, INNER(virtualhost)},
        {"login", IN_SERVICE, FORM_QUOTED, INNER(login)},
        {"passwd", IN_SERVICE, FORM_QUOTED, INNER(passwd)},
        {"database", IN_SERVICE, FORM_QUOTED, INNER(database)},
        {"secret", IN_SERVICE, FORM_QUOTED, INNER(secret)},
        {"load", IN_SERVICE, FORM_OWN, 0, 0},
        {"scheduler", IN_SERVICE, FORM_OWN, 0, 0},
        {"schedflags", IN_SERVICE, FORM_TEXT, INNER(schedflags)},
        {"persistent", IN_SERVICE, FORM_NUMBER, INNER(persistent)},
        {"netmask", IN_SERVICE, FORM_OWN, 0, 0},
        {"protocol", IN_SERVICE, FORM_OWN, 0, 0},
        {"ops", IN_SERVICE, FORM_YES, INNER(ops)},
        {"monitorfile", IN_SERVICE, FORM_MAYBE_QUOTED, INNER(monitorfile)},
        {"servicename", IN_SERVICE, FORM_TEXT_OR_EMPTY, INNER(servicename)},
        {"comment", IN_SERVICE, FORM_TEXT_OR_EMPTY, INNER(comment)},
};
const size_t ldirectord_word_count = COUNT(ldirectord_words);

int ldirectord_wrong(struct reading *r, const char *format, ...)
{
        va_list args;

        r->mistake->line = r->line;
        va_start(args, format);
        vsnprintf(r->mistake->text, sizeof(r->mistake->text), format, args);
        va_end(args);
        text_cut(r->mistake->text);
        return -EINVAL;
}

void ldirectord_warn(const struct reading *r, const char *format, ...)
{
        char text[200];
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof(text), format, args);
        va_end(args);
        text_cut(text);
        if (r->lookup && r->lookup->warn)
                r->lookup->warn(r->lookup->user, r->line, text);
}

int ldirectord_keep(char **field, const char *text, size_t n)
{
        free(*field);
        *field = strndup(text, n);
        return *field ? 0 : -ENOMEM;
}

bool ldirectord_in_quotes(const char *value, const char **ret_text, size_t *ret_n)
{
        const char *end = strrchr(value, '"');

        if (value[0] != '"' || end == value)
                return false;
        *ret_text = value + 1;
        *ret_n = (size_t)(end - value - 1);
        return true;
}

/* Stores the value of `logfile` or `monitorfile`, and checks that the file is writable. A `logfile` that does
 * not begin with '/' is a syslog facility. */
static int take_path(struct reading *r, const struct word *w, char **field, const char *text, size_t n)
{
        int error = ldirectord_keep(field, text, n);
        bool file = !error && ((*field)[0] == '/' || w->name[0] == 'm');

        if (file && r->lookup && r->lookup->append)
                error = r->lookup->append(r->lookup->user, *field);
        return error && error != -ENOMEM
                       ? ldirectord_wrong(r, "unable to open %s: %s: %s", w->name, *field, strerror(-error))
                       : error;
}

/* Returns whether the keyword accepts an empty value, which clears the setting. */
static bool may_be_empty(const struct reading *r, const struct word *w)
{
        return w->form == FORM_QUOTED_OR_EMPTY || w->form == FORM_TEXT_OR_EMPTY ||
               strcmp(w->name, "virtualhost") == 0 ||
               (!r->service && strcmp(w->name, "fallbackcommand") == 0);
}

static int take_text(struct reading *r, const struct word *w, char **field, const char *value)
{
        const char *text = value;
        size_t n = strlen(value);
        bool plain = w->form == FORM_TEXT || w->form == FORM_TEXT_OR_EMPTY;
        bool quoted = !plain && ldirectord_in_quotes(value, &text, &n);

        if ((w->form == FORM_QUOTED || w->form == FORM_QUOTED_OR_EMPTY) && !quoted)
                return ldirectord_wrong(
                        r,
                        "the value of '%s' must be in double quotes and cannot contain '#'; ldirectord rejects such a line as \"Unknown command\"",
                        w->name);
        if (strcmp(w->name, "logfile") == 0 || (n && strcmp(w->name, "monitorfile") == 0))
                return take_path(r, w, field, text, n);
        if (n == 0 && !may_be_empty(r, w))
                return ldirectord_wrong(r, "%s: no value set; add a value after '='", w->name);
        if (n == 0) {
                free(*field);
                *field = NULL;
                return 0;
        }
        if (strcmp(w->name, "schedflags") == 0)
                n = strcspn(text, " \t");
        if (r->service && strcmp(w->name, "receive") == 0)
                r->service->receive_line = r->line;
        if (r->service && strcmp(w->name, "request") == 0) {
                r->service->request_line = r->line;
                free(*field);
                *field = ldirectord_request(text, n);
                return *field ? 0 : -ENOMEM;
        }
        return ldirectord_keep(field, text, n);
}

/* Parses `smtp`. The value must begin with a host name or address, and the rest is ignored. */
static int take_smtp(struct reading *r, char **field, const char *value)
{
        size_t n = 0;

        while (isalnum((unsigned char)value[n]) || (value[n] && strchr("._+-", value[n])))
                n++;
        if (n == 0)
                return ldirectord_wrong(
                        r, "smtp must be a mail server's name or address without quotes, not %s", value);
        if (value[n])
                ldirectord_warn(r, "smtp: '%s' is read as '%.*s'; the rest of the value is ignored", value,
                                (int)n, value);
        return ldirectord_keep(field, value, n);
}

/* Warns if a numeric value has characters besides its `digits`, because these characters are ignored. The
 * number always means seconds or a count, so a unit that starts with 's' is harmless and gets no warning. */
static void warn_of_rest(const struct reading *r, const struct word *w, const char *value, const char *digits)
{
        size_t n = strspn(digits, "0123456789");
        char next = digits[n + strspn(digits + n, " \t\"")];

        if (digits != value + (value[0] == '"') || (next && next != 's' && next != '#'))
                ldirectord_warn(r, "%s: '%s' is read as %.*s; the other characters of the value are ignored",
                                w->name, value, (int)n, digits);
}

static int take_number(struct reading *r, const struct word *w, unsigned *field, const char *value)
{
        const char *digits = strpbrk(value, "0123456789");
        unsigned long number = digits ? strtoul(digits, NULL, 10) : 0;

        if (strcmp(w->name, "emailalertfreq") == 0 && digits != value)
                digits = NULL; /* This value must begin with its digits. */
        if (!digits || number > INT32_MAX || (w->form == FORM_POSITIVE && number == 0))
                return ldirectord_wrong(r, "%s must be a number%s", w->name,
                                        w->form == FORM_POSITIVE ? " greater than 0" : "");
        *field = (unsigned)number;
        warn_of_rest(r, w, value, digits);
        return 0;
}

static int take_yes(struct reading *r, const struct word *w, bool *field, const char *value)
{
        if (strcmp(value, "yes") != 0 && strcmp(value, "no") != 0)
                return ldirectord_wrong(r, "%s must be 'yes' or 'no', not '%s'", w->name, value);
        if (r->blank_behind)
                ldirectord_warn(
                        r, "the trailing space on this line is ignored; ldirectord would reject the line");
        *field = value[0] == 'y';
        return 0;
}

static int take_status(struct reading *r, char **field, const char *value)
{
        static const char *const known[] = {"all", "none", "starting", "running", "stopping", "reloading"};
        size_t count = 0;
        bool none = false;

        for (const char *at = value; *at;) {
                size_t n = strcspn(at, ", \t");
                bool found = n == 0;
                for (size_t i = 0; i < COUNT(known) && !found; i++)
                        found = strlen(known[i]) == n && !strncmp(at, known[i], n);
                if (!found)
                        return ldirectord_wrong(
                                r,
                                "emailalertstatus: unknown status in %s; use all, none, starting, running, stopping or reloading",
                                value);
                count += n > 0;
                none |= n == 4 && !strncmp(at, "none", n);
                at += n + strspn(at + n, ", \t");
        }
        if (none && count > 1)
                return ldirectord_wrong(
                        r, "emailalertstatus: the value 'none' cannot be combined with other values");
        return ldirectord_keep(field, count ? value : "none", count ? strlen(value) : 4);
}

struct ldirectord_place ldirectord_place_of(const struct reading *r, char *why)
{
        return (struct ldirectord_place){.lookup = r->lookup,
                                         .family = r->service ? r->service->family : AF_INET,
                                         .protocol = r->service ? r->service->protocol : IPPROTO_TCP,
                                         .why = why};
}

int ldirectord_right_family(struct reading *r, const struct word *w)
{
        bool six = w->name[strlen(w->name) - 1] == '6',
             section6 = r->service && r->service->family == AF_INET6;

        if (!r->service || six == section6)
                return 0;
        return ldirectord_wrong(r, "%s= cannot be used in a virtual%s section; write %.*s%s= instead",
                                w->name, section6 ? "6" : "", (int)(strlen(w->name) - six), w->name,
                                section6 ? "6" : "");
}

int ldirectord_end_fallback(struct reading *r)
{
        char why[WHY_SIZE] = "";
        struct ldirectord_place at = ldirectord_place_of(r, why);
        struct ldirectord_common *c = &r->service->common;

        if (!r->fallback)
                return 0;
        r->line = r->fallback_line;
        int error = ldirectord_fallback(&at, r->fallback, &c->fallback);
        free(r->fallback);
        r->fallback = NULL;
        c->has_fallback = true;
        return error ? ldirectord_wrong(r, "%s", why) : 0;
}

static int take_fallback(struct reading *r, const struct word *w, const char *value)
{
        bool six = w->name[strlen(w->name) - 1] == '6';
        char why[WHY_SIZE] = "";
        struct ldirectord_place at = ldirectord_place_of(r, why);
        struct config_real *to = six ? &r->file->fallback6 : &r->file->common.fallback;
        int error = ldirectord_right_family(r, w);

        if (error)
                return error;
        if (r->service) {
                r->fallback_line = r->line;
                return ldirectord_keep(&r->fallback, value, strlen(value));
        }
        at.family = six ? AF_INET6 : AF_INET;
        at.protocol = 0;
        if (ldirectord_fallback(&at, value, to) < 0)
                return ldirectord_wrong(r, "%s", why);
        *(six ? &r->file->has_fallback6 : &r->file->common.has_fallback) = true;
        return 0;
}

/* Parses `execute`, which names the configuration of another ldirectord instance that runs together with this
 * one. */
static int take_execute(struct reading *r, const char *value)
{
        struct ldirectord_file *f = r->file;

        if (!value[0])
                return ldirectord_wrong(r, "execute: no value set; add a command after '='");
        for (size_t i = 0; i < f->execute_count; i++)
                if (strcmp(f->execute[i], value) == 0)
                        return 0;
        if (f->execute_count == LDIRECTORD_EXECUTE_MAX)
                return ldirectord_wrong(r, "too many 'execute' lines; the maximum is %d",
                                        LDIRECTORD_EXECUTE_MAX);
        char **grown = reallocarray(f->execute, f->execute_count + 1, sizeof(*grown));
        char *name = strdup(value);
        if (grown)
                f->execute = grown;
        if (!grown || !name) {
                free(name);
                return -ENOMEM;
        }
        grown[f->execute_count++] = name;
        return 0;
}

static int take_own(struct reading *r, const struct word *w, void *field, const char *value)
{
        if (strcmp(w->name, "emailalertstatus") == 0)
                return take_status(r, field, value);
        if (strcmp(w->name, "smtp") == 0)
                return take_smtp(r, field, value);
        if (strncmp(w->name, "fallback", 8) == 0)
                return take_fallback(r, w, value);
        if (strcmp(w->name, "execute") == 0)
                return take_execute(r, value);
        return ldirectord_take_in_section(r, w, value);
}

int ldirectord_take(struct reading *r, const struct word *w, const char *value)
{
        void *field = r->service ? (char *)r->service + w->in_service : (char *)r->file + w->in_file;
        struct ldirectord_common *c = r->service ? &r->service->common : &r->file->common;

        if ((size_t)(w - ldirectord_words) < 32)
                c->given |= 1U << (w - ldirectord_words);
        if (strcmp(w->name, "checkcount") == 0)
                ldirectord_warn(r, "checkcount option is deprecated: please see 'failurecount'");
        switch (w->form) {
        case FORM_NUMBER:
        case FORM_POSITIVE: return take_number(r, w, field, value);
        case FORM_YES: return take_yes(r, w, field, value);
        case FORM_QUOTED:
        case FORM_QUOTED_OR_EMPTY:
        case FORM_MAYBE_QUOTED:
        case FORM_TEXT:
        case FORM_TEXT_OR_EMPTY: return take_text(r, w, field, value);
        case FORM_OWN: return take_own(r, w, field, value);
        case FORM_WRONG:
                return ldirectord_wrong(
                        r,
                        "the setting '%s' is deprecated and no longer accepted; use 'checktimeout' and 'negotiatetimeout'",
                        w->name);
        }
        return 0;
}
