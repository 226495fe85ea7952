/* Generates and parses the DRBD resource file, in the syntax that the kernel's DRBD version requires. */
#include "database/drbd/drbd.h"

#include "base/parse.h"
#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

struct output_buffer {
        char *text;
        size_t used;
        bool overflowed;
};

static void __attribute__((format(printf, 2, 3))) append_format(struct output_buffer *s, const char *format,
                                                                ...)
{
        va_list args;

        va_start(args, format);
        int n = vsnprintf(s->text + s->used, DRBD_RESOURCE_FILE_MAX - s->used, format, args);
        va_end(args);
        if (n < 0 || (size_t)n >= DRBD_RESOURCE_FILE_MAX - s->used)
                s->overflowed = true;
        else
                s->used += (size_t)n;
}

/* Returns true if `text` has no characters that are special to DRBD's parser or to the shell that runs the
 * handlers. */
static bool is_shell_safe(const char *text)
{
        return text[0] != '\0' &&
               text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-")] ==
                       '\0';
}

static bool is_quotable(const char *text)
{
        return text[0] != '\0' && text_is_sanitized(text) && text[strcspn(text, "\"\\")] == '\0';
}

/* Adds the options. DRBD 8 and 9 accept mostly the same options, but expect `fencing` in different
 * sections. */
static void append_options(struct output_buffer *f, const struct drbd_resource_file *d)
{
        bool nine = d->version >= 9;

        append_format(f, "    net {\n"
                         "        protocol C;\n"
                         "        ping-int 2;\n"
                         "        connect-int 2;\n"
                         "        timeout 20;\n"
                         "        cram-hmac-alg sha1;\n");
        /* A small machine that is writing heavily misses the default of 0.5 s. */
        if (d->is_volume)
                append_format(f, "        ping-timeout 20;\n");
        if (d->compares)
                append_format(f, "        verify-alg crc32c;\n");
        append_format(f, "        shared-secret \"%s\";\n", d->secret);
        append_format(f, "        after-sb-0pri disconnect;\n"
                         "        after-sb-1pri disconnect;\n"
                         "        after-sb-2pri disconnect;\n");
        append_format(
                f,
                "%s    }\n    disk {\n%s        resync-rate 100M;\n        c-plan-ahead 0;\n        c-min-rate 10M;\n    }\n",
                nine ? "        fencing resource-and-stonith;\n" : "",
                nine ? "" : "        fencing resource-and-stonith;\n");
        if (nine)
                append_format(f, "    options {\n        auto-promote no;\n        quorum off;\n    }\n");
}

static void append_handlers(struct output_buffer *f, const struct drbd_resource_file *d)
{
        static const char *const calls[] = {"fence-peer", "split-brain", "initial-split-brain"};

        append_format(f, "    handlers {\n");
        for (size_t i = 0; i < ARRAY_SIZE(calls); i++)
                append_format(f, "        %s \"%s %s %s\";\n", calls[i], d->program, calls[i], d->socket);
        append_format(f, "    }\n");
}

static void append_node(struct output_buffer *f, const struct data_settings *s,
                        const struct drbd_resource_file *d, uint8_t node, const char *name)
{
        const char *address = data_node_address(&s->node[node]);
        bool six = strchr(address, ':') != nullptr;

        append_format(f, "    on \"%s\" {\n", name);
        if (d->version >= 9)
                append_format(f, "        node-id %u;\n", node % 32);
        append_format(f, "        address %s%s%s:%u;\n    }\n", six ? "ipv6 [" : "", address, six ? "]" : "",
                      s->port);
}

size_t drbd_resource_file_format(const struct data_settings *s, const struct drbd_resource_file *d,
                                 char text[static DRBD_RESOURCE_FILE_MAX])
{
        struct output_buffer f = {.text = text};

        if (!is_quotable(s->disk) || !is_shell_safe(d->device) || !is_shell_safe(d->program) ||
            !is_shell_safe(d->socket) || !is_shell_safe(d->host) || !is_shell_safe(d->secret))
                return 0;
        /* Names are quoted, because they can be keywords such as `net`. */
        append_format(&f, DRBD_RESOURCE_FILE_HEADER ", which is where to change it.\nresource \"%s\" {\n",
                      s->resource);
        append_format(&f, "    device %s;\n    disk \"%s\";\n", d->device, s->disk);
        if (d->is_volume)
                append_format(&f, "    meta-disk \"%s.meta\";\n", s->disk);
        else
                append_format(&f, "    meta-disk internal;\n");
        append_options(&f, d);
        append_handlers(&f, d);
        append_node(&f, s, d, s->self, d->host);
        if (d->peer != DATA_NO_NODE)
                append_node(&f, s, d, d->peer,
                            strcmp(s->node[d->peer].name, d->host) == 0 ? "the-other"
                                                                        : s->node[d->peer].name);
        append_format(&f, "}\n");
        return f.overflowed ? 0 : f.used;
}

bool drbd_resource_file_parse(const char *text, char device[static DATA_PATH_SIZE],
                              char disk[static DATA_PATH_SIZE])
{
        const char *at = strstr(text, "\n    device ");

        return text_starts_with(text, DRBD_RESOURCE_FILE_HEADER) && at &&
               sscanf(at, " device %511[^;]; disk \"%511[^\"]\"", device, disk) == 2 && device[0] == '/';
}

/* The text can be cut off within the secret. A shorter part than this reveals too little to matter. */
#define SECRET_PART_MIN 8

void drbd_hide_secret(char *text, const char *secret)
{
        for (char *at = text; *at != '\0'; at++) {
                size_t n = 0;

                while (at[n] != '\0' && memmem(secret, strlen(secret), at, n + 1) != nullptr)
                        n++;
                if (n >= SECRET_PART_MIN)
                        memset(at, '*', n);
        }
}
