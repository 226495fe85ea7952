/* Generates and parses the DRBD resource file, in the syntax that the kernel's DRBD version requires. */
#include "resource/database/drbd/drbd.h"

#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct sheet {
        char *text;
        size_t used;
        bool full;
};

static void __attribute__((format(printf, 2, 3))) add(struct sheet *s, const char *format, ...)
{
        va_list args;

        va_start(args, format);
        int n = vsnprintf(s->text + s->used, DRBD_FILE_MAX - s->used, format, args);
        va_end(args);
        if (n < 0 || (size_t)n >= DRBD_FILE_MAX - s->used)
                s->full = true;
        else
                s->used += (size_t)n;
}

/* Returns true if `text` has no characters that are special to DRBD's parser or to the shell that runs the
 * handlers. */
static bool is_plain(const char *text)
{
        return text[0] != '\0' &&
               text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-")] ==
                       '\0';
}

static bool is_quotable(const char *text)
{
        return text[0] != '\0' && text_is_clean(text) && text[strcspn(text, "\"\\")] == '\0';
}

/* Adds the options. DRBD 8 and 9 accept mostly the same options, but expect `fencing` in different
 * sections. */
static void add_options(struct sheet *f, const struct drbd_file *d)
{
        bool nine = d->version >= 9;

        add(f, "    net {\n"
               "        protocol C;\n"
               "        ping-int 2;\n"
               "        connect-int 2;\n"
               "        timeout 20;\n"
               "        cram-hmac-alg sha1;\n");
        add(f, "        shared-secret \"%s\";\n", d->secret);
        add(f, "        after-sb-0pri disconnect;\n"
               "        after-sb-1pri disconnect;\n"
               "        after-sb-2pri disconnect;\n");
        add(f,
            "%s    }\n    disk {\n%s        resync-rate 100M;\n        c-plan-ahead 0;\n        c-min-rate 10M;\n    }\n",
            nine ? "        fencing resource-and-stonith;\n" : "",
            nine ? "" : "        fencing resource-and-stonith;\n");
        if (nine)
                add(f, "    options {\n        auto-promote no;\n        quorum off;\n    }\n");
}

static void add_handlers(struct sheet *f, const struct drbd_file *d)
{
        static const char *const calls[] = {"fence-peer", "split-brain", "initial-split-brain"};

        add(f, "    handlers {\n");
        for (size_t i = 0; i < COUNT(calls); i++)
                add(f, "        %s \"%s %s %s\";\n", calls[i], d->program, calls[i], d->socket);
        add(f, "    }\n");
}

static void add_node(struct sheet *f, const struct data_settings *s, const struct drbd_file *d, uint8_t node,
                     const char *name)
{
        const char *address = data_node_address(&s->node[node]);
        bool six = strchr(address, ':') != NULL;

        add(f, "    on %s {\n", name);
        if (d->version >= 9)
                add(f, "        node-id %u;\n", node % 32);
        add(f, "        address %s%s%s:%u;\n    }\n", six ? "ipv6 [" : "", address, six ? "]" : "", s->port);
}

size_t drbd_file_write(const struct data_settings *s, const struct drbd_file *d,
                       char text[static DRBD_FILE_MAX])
{
        struct sheet f = {.text = text};

        if (!is_quotable(s->disk) || !is_plain(d->device) || !is_plain(d->program) || !is_plain(d->socket) ||
            !is_plain(d->host) || !is_plain(d->secret))
                return 0;
        add(&f, DRBD_FILE_HEAD ", which is where to change it.\nresource %s {\n", s->resource);
        add(&f, "    device %s;\n    disk \"%s\";\n    meta-disk internal;\n", d->device, s->disk);
        add_options(&f, d);
        add_handlers(&f, d);
        add_node(&f, s, d, s->self, d->host);
        if (d->peer != DATA_NOBODY)
                add_node(&f, s, d, d->peer,
                         strcmp(s->node[d->peer].name, d->host) == 0 ? "the-other" : s->node[d->peer].name);
        add(&f, "}\n");
        return f.full ? 0 : f.used;
}

bool drbd_file_read(const char *text, char device[static DATA_PATH], char disk[static DATA_PATH])
{
        const char *at = strstr(text, "\n    device ");

        return strncmp(text, DRBD_FILE_HEAD, strlen(DRBD_FILE_HEAD)) == 0 && at &&
               sscanf(at, " device %511[^;]; disk \"%511[^\"]\"", device, disk) == 2 && device[0] == '/';
}
