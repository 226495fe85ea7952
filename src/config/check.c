/* Defaults, copying, serialization and description of health check definitions. Linked into haven-checker as
 * well as the programs that read the configuration. */
#include "config/check.h"

#include "base/bytes.h"
#include "base/text.h"
#include "config/value/url.h"
#include "config/schema/schema.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WHY 256

static const char *const kinds[CHECK_KINDS] = {
        [CHECK_TCP] = "tcp",
        [CHECK_HTTP] = "http",
        [CHECK_ICMP] = "icmp",
        [CHECK_TLS] = "tls",
        [CHECK_DNS] = "dns",
        [CHECK_COMMAND] = "command",
        [CHECK_FILE] = "file",
        [CHECK_HEARTBEAT] = "heartbeat",
        [CHECK_DISK] = "disk",
        [CHECK_LOAD] = "load",
        [CHECK_PROCESS] = "process",
        [CHECK_FTP] = "ftp",
        [CHECK_SMTP] = "smtp",
        [CHECK_IMAP] = "imap",
        [CHECK_POP3] = "pop3",
        [CHECK_LDAP] = "ldap",
        [CHECK_REDIS] = "redis",
        [CHECK_POSTGRESQL] = "postgresql",
        [CHECK_MYSQL] = "mysql",
        [CHECK_TRAP] = "trap",
        [CHECK_SIP] = "sip",
        [CHECK_RADIUS] = "radius",
        [CHECK_INTERFACE] = "interface",
        [CHECK_MIRROR] = "mirror",
};

const char *check_kind_name(enum check_kind kind)
{
        return kinds[kind];
}

int check_kind_parse(const char *name, enum check_kind *ret_kind)
{
        for (int k = 0; k < CHECK_KINDS; k++)
                if (strcmp(kinds[k], name) == 0) {
                        *ret_kind = (enum check_kind)k;
                        return 0;
                }
        return -EINVAL;
}

bool check_kind_is_built(enum check_kind kind)
{
        switch (kind) {
#ifndef HAVE_POSTGRESQL
        case CHECK_POSTGRESQL: return false;
#endif
#ifndef HAVE_MYSQL
        case CHECK_MYSQL: return false;
#endif
        default: return true;
        }
}

/* Returns the NULL-terminated settings of a check type, including the common ones, in table order. The result
 * is cached, because thousands of checks may be built and sent at once. */
static const struct word *const *words_of_kind(enum check_kind kind)
{
        static const struct word *found[CHECK_KINDS][WORDS_MAX + 1];
        const struct word **to = found[kind];
        size_t n = 0;

        if (to[0])
                return to;
        for (size_t i = 0; i < check_words_count; i++)
                if (word_is_of(&check_words[i], "check", kinds[kind])) {
                        assert(n < WORDS_MAX);
                        to[n++] = &check_words[i];
                }
        return to;
}

static bool is_common(const struct word *w)
{
        return strcmp(w->section, "check") == 0;
}

void check_init(struct config_check *c, enum check_kind kind)
{
        struct target to = {.object = c};
        char why[WHY];

        *c = (struct config_check){.kind = kind};
        for (const struct word *const *each = words_of_kind(kind), *w; (w = *each); each++) {
                if (!w->fallback || !w->fallback[0] || w->fallback[0] == '<')
                        continue;
                int error = w->type->set(w, &to, w->fallback, why, sizeof(why));
                assert(!error); /* A failure means that a default in the table is invalid. */
        }
        c->quick = c->interval;
}

void check_done(struct config_check *c)
{
        struct target of = {.object = c};

        for (const struct word *const *each = words_of_kind(c->kind), *w; (w = *each); each++)
                if (w->type->drop)
                        w->type->drop(w, &of);
}

int check_copy(const struct config_check *from, struct config_check *ret_copy)
{
        uint8_t bytes[CHECK_BYTES_MAX];
        size_t rhythm;
        int n = check_encode(from, bytes, &rhythm);

        if (n < 0)
                return n;
        int error = check_decode(bytes, (size_t)n, ret_copy);
        assert(!error);
        memcpy(ret_copy->name, from->name, sizeof(from->name));
        ret_copy->place = from->place;
        return 0;
}

/* Serialization. An encoded check has three elements: a block with the settings that all types share, the
 * name of the type, and a block with the type's own settings. Each block is preceded by its length. Within a
 * block, each setting consists of its name, the number of values, and each value as text preceded by its
 * length. */

static void put_word(struct writer *to, const struct word *w, const struct target *from, bool *ret_missing)
{
        struct texts texts = {0};

        w->type->put(w, from, &texts);
        if (texts.count == 0) {
                *ret_missing |= w->required;
        } else {
                put_text(to, w->name);
                put_u8(to, (uint8_t)texts.count);
        }
        for (size_t i = 0; i < texts.count; i++) {
                uint8_t *part = part_begin(to);
                put_bytes(to, texts.text[i], strlen(texts.text[i]));
                part_end(to, part);
        }
        texts_free(&texts);
}

static bool put_words(struct writer *to, const struct config_check *c, bool common)
{
        struct target from = {.object = (void *)c};
        bool missing = false;
        uint8_t *part = part_begin(to);

        for (const struct word *const *each = words_of_kind(c->kind), *w; (w = *each); each++)
                if (is_common(w) == common && strcmp(w->name, "name") != 0)
                        put_word(to, w, &from, &missing);
        part_end(to, part);
        return !missing;
}

int check_encode(const struct config_check *c, uint8_t bytes[static CHECK_BYTES_MAX], size_t *ret_rhythm)
{
        struct writer to;
        bool whole;

        writer_init(&to, bytes, CHECK_BYTES_MAX);
        whole = put_words(&to, c, true);
        *ret_rhythm = (size_t)(to.at - bytes);
        put_text(&to, kinds[c->kind]);
        whole = put_words(&to, c, false) && whole;
        if (!whole)
                return -EINVAL;
        return to.failed ? -E2BIG : (int)(to.at - bytes);
}

static const struct word *find_word(enum check_kind kind, const char *name)
{
        for (const struct word *const *each = words_of_kind(kind), *w; (w = *each); each++)
                if (strcmp(w->name, name) == 0)
                        return w;
        return NULL;
}

static void get_value(struct reader *from, const struct word *w, struct config_check *c)
{
        struct target to = {.object = c};
        struct reader part;
        char text[1024], why[WHY];

        get_part(from, &part);
        size_t n = reader_left(&part);
        const uint8_t *value = get_bytes(&part, n);
        if (from->failed || !value || n >= sizeof(text) || memchr(value, '\0', n)) {
                from->failed = true;
                return;
        }
        memcpy(text, value, n);
        text[n] = '\0';
        if (w->type->set(w, &to, text, why, sizeof(why)) != 0)
                from->failed = true;
}

/* Decodes one block of settings into `c`: the shared settings if `common` is true, otherwise those of the
 * check's type. Sets `from->failed` if a setting is invalid, appears twice, or does not belong in this
 * block. */
static void get_words(struct reader *from, struct config_check *c, bool common)
{
        const struct word *seen[WORDS_MAX];
        size_t count = 0;

        while (!from->failed && reader_left(from) > 0) {
                char name[NAME_SIZE];
                get_text(from, name, sizeof(name));
                const struct word *w = from->failed ? NULL : find_word(c->kind, name);
                unsigned values = get_u8(from);
                bool twice = false;
                for (size_t i = 0; i < count; i++)
                        twice |= seen[i] == w;
                if (!w || twice || is_common(w) != common || values == 0 || (values > 1 && !w->list)) {
                        from->failed = true;
                        return;
                }
                seen[count++] = w;
                for (unsigned i = 0; i < values && !from->failed; i++)
                        get_value(from, w, c);
        }
}

/* Returns true if a decoded check has all essential settings. Decoding validates only the values that are
 * present, so a missing setting would otherwise go unnoticed. */
static bool is_whole(const struct config_check *c)
{
        uint8_t bytes[CHECK_BYTES_MAX];
        size_t rhythm;

        return c->interval.us > 0 && c->quick.us > 0 && c->timeout.us > 0 && c->rise > 0 && c->fall > 0 &&
               check_encode(c, bytes, &rhythm) > 0;
}

int check_decode(const uint8_t *bytes, size_t size, struct config_check *ret_check)
{
        struct config_check c = {0};
        struct reader from, common, own;
        char kind[NAME_SIZE];

        reader_init(&from, bytes, size);
        get_part(&from, &common);
        get_text(&from, kind, sizeof(kind));
        if (from.failed || check_kind_parse(kind, &c.kind) != 0)
                return -EBADMSG;
        get_part(&from, &own);
        get_words(&common, &c, true);
        get_words(&own, &c, false);
        if (from.failed || common.failed || own.failed || reader_left(&from) != 0 || !is_whole(&c)) {
                check_done(&c);
                return -EBADMSG;
        }
        *ret_check = c;
        return 0;
}

/* Descriptions for operators. */

/* Describes a command check by its program and hosts. The arguments are omitted, because they may contain a
 * password. */
static void command_target(const struct check_command *k, char text[static CHECK_TARGET])
{
        const char *program = k->argv ? k->argv[0] : "", *slash = strrchr(program, '/');
        size_t n = (size_t)snprintf(text, CHECK_TARGET, "command %.100s", slash ? slash + 1 : program);

        for (char **h = k->hosts; h && *h && n < CHECK_TARGET; h++)
                n += (size_t)snprintf(text + n, CHECK_TARGET - n, " %s", *h);
}

static void url_target(const char *url, char text[static CHECK_TARGET])
{
        FILE *to = fmemopen(text, CHECK_TARGET, "w");

        if (!to)
                abort();
        url_print_masked(url, strlen(url), false, to);
        fclose(to);
        text[CHECK_TARGET - 1] = '\0';
}

/* Writes the description for those check types whose target is not an address and port, for example a URL or
 * a file. Returns false, without writing anything, for all other types. */
static bool own_target(const struct config_check *c, char text[static CHECK_TARGET])
{
        switch (c->kind) {
        case CHECK_HTTP: url_target(c->http.url ? c->http.url : "http", text); return true;
        case CHECK_COMMAND: command_target(&c->command, text); return true;
        case CHECK_FILE:
                snprintf(text, CHECK_TARGET, "file %s", c->file.path ? c->file.path : "");
                return true;
        case CHECK_HEARTBEAT:
                snprintf(text, CHECK_TARGET, "heartbeat %s", c->heartbeat.path ? c->heartbeat.path : "");
                return true;
        case CHECK_DISK:
                snprintf(text, CHECK_TARGET, "disk %s", c->disk.path ? c->disk.path : "");
                return true;
        case CHECK_LOAD: snprintf(text, CHECK_TARGET, "load"); return true;
        case CHECK_TRAP:
                snprintf(text, CHECK_TARGET, "trap %s:%s", c->trap.group ? c->trap.group : "",
                         c->trap.service ? c->trap.service : "");
                return true;
        case CHECK_PROCESS:
                snprintf(text, CHECK_TARGET, "process %s", c->process.program ? c->process.program : "");
                return true;
        case CHECK_INTERFACE:
                snprintf(text, CHECK_TARGET, "interface %s", c->interface.device ? c->interface.device : "");
                return true;
        default: return false;
        }
}

const char *check_target(const struct config_check *c, char text[static CHECK_TARGET])
{
        char ip[IP_TEXT] = "", port[8] = "";
        const char *host = ip;

        if (own_target(c, text))
                return text;
        if (c->ip.family != 0)
                ip_format(&c->ip, ip);
        else if (c->host)
                host = c->host;
        if (c->port != 0)
                snprintf(port, sizeof(port), ":%u", c->port);
        snprintf(text, CHECK_TARGET, port[0] && c->ip.family == AF_INET6 ? "%s [%s]%s" : "%s %s%s",
                 kinds[c->kind], host, port);
        if (c->kind == CHECK_DNS && c->dns.name) {
                size_t n = strlen(text);
                snprintf(text + n, CHECK_TARGET - n, " %s", c->dns.name);
        }
        return text;
}
