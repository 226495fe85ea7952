/* Reads and writes the files in which a director records its virtual services and drained servers. See
 * saved_state.h. */
#include "director/saved_state.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_SIZE_MAX (1 << 23)
/* Each drain and undrain appends a line to the file of drained servers. The file is compacted when its line
 * count reaches twice the number of drained servers plus this margin. */
#define COMPACTION_MARGIN_LINES 256

int director_drains_set(struct drain_list *d, const struct ip *ip, uint16_t port, bool drain)
{
        bool whole_address = false;
        size_t kept = 0;

        for (size_t i = 0; i < d->count; i++) {
                bool same = ip_equal(&d->server[i].ip, ip);
                if (same && (!port || d->server[i].port == port))
                        continue;
                whole_address |= same && !d->server[i].port;
                d->server[kept++] = d->server[i];
        }
        d->count = kept;
        if (!drain && !whole_address)
                return 0;
        if (d->count == DRAINS_MAX)
                return -ENOSPC;
        if (!ARRAY_RESERVE(d->server, d->capacity, d->count + 1))
                return -ENOMEM;
        d->server[d->count++] = (struct drain_entry){.ip = *ip, .port = port, .exception = !drain};
        return 0;
}

int lb_service_key_parse(const char *text, struct lb_service_key *ret_key)
{
        static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP};
        const char *blank = strchr(text, ' ');
        struct lb_service_key key = {0};
        uint32_t mark;

        if (!blank)
                return -EINVAL;
        size_t n = (size_t)(blank - text);
        if (text_starts_with(text, "mark ") || text_starts_with(text, "mark6 ")) {
                if (!number_parse_u32(blank + 1, &mark) || mark == 0)
                        return -EINVAL;
                *ret_key = (struct lb_service_key){.family = n == 5 ? AF_INET6 : AF_INET, .mark = mark};
                return 0;
        }
        for (size_t i = 0; i < ARRAY_SIZE(protocols); i++) {
                const char *name = lb_protocol_name(protocols[i]);
                if (strlen(name) == n && !strncmp(text, name, n))
                        key.protocol = protocols[i];
        }
        if (!key.protocol || ip_parse_endpoint(blank + 1, &key.ip, &key.port) < 0)
                return -EINVAL;
        key.family = key.ip.family;
        *ret_key = key;
        return 0;
}

static void close_drain_file(struct drain_list *d)
{
        if (d->file)
                fclose(d->file);
        d->file = nullptr;
}

void director_drains_free(struct drain_list *d)
{
        close_drain_file(d);
        free(d->server);
        *d = (struct drain_list){0};
}

static int rewrite_drain_file(const char *path, struct drain_list *d)
{
        auto_free char *text = nullptr;
        char endpoint[SERVER_TEXT_SIZE];
        size_t n = 0;
        FILE *to = open_memstream(&text, &n);

        if (!to)
                return -ENOMEM;
        for (size_t i = 0; i < d->count; i++)
                fprintf(to, "%s%s\n", d->server[i].exception ? "-" : "",
                        lb_endpoint_format(&d->server[i].ip, d->server[i].port, endpoint));
        close_drain_file(d);
        int error = fclose(to) == 0 ? file_replace(path, text, n, 0600) : -ENOMEM;
        d->lines = error ? SIZE_MAX : d->count;
        return error;
}

/* Opens the file for appending. Returns NULL on failure. */
static FILE *open_for_append(const char *path)
{
        int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
        FILE *file = fd == -1 ? nullptr : fdopen(fd, "a");

        if (fd != -1 && !file)
                close(fd);
        return file;
}

/* Appends "10.0.0.11:80" for a drained server, or "-10.0.0.11:80" for an undrained server. */
static int append_drain(const char *path, struct drain_list *d, const struct drain_entry *server, bool drain)
{
        char endpoint[SERVER_TEXT_SIZE];

        if (!d->file)
                d->file = open_for_append(path);
        if (!d->file)
                return -errno;
        fprintf(d->file, "%s%s\n", drain ? "" : "-", lb_endpoint_format(&server->ip, server->port, endpoint));
        return fflush(d->file) == 0 ? 0 : -errno;
}

/* Appending is preferred, so that draining many servers in a row does not rewrite the whole file for each of
 * them. */
int director_save_drain(const char *path, struct drain_list *d, const struct drain_entry *server, bool drain)
{
        bool compact = d->lines >= 2 * d->count + COMPACTION_MARGIN_LINES;

        if (compact || append_drain(path, d, server, drain) < 0)
                return rewrite_drain_file(path, d);
        d->lines++;
        return 0;
}

int director_save_services(const char *path, const struct lb_table *t)
{
        auto_free char *text = nullptr;
        char key[SERVICE_KEY_TEXT_SIZE];
        size_t n = 0;
        FILE *to = open_memstream(&text, &n);

        if (!to)
                return -ENOMEM;
        for (size_t i = 0; i < t->count; i++)
                fprintf(to, "%s\n", lb_service_key_format(&t->service[i].key, key));
        return fclose(to) == 0 ? file_replace(path, text, n, 0600) : -ENOMEM;
}

static void for_each_line(const char *path, void (*take)(void *to, const char *line), void *to)
{
        auto_free char *text = nullptr;
        char *save = nullptr;

        if (file_read_all(path, FILE_SIZE_MAX, &text) <= 0)
                return;
        for (char *line = strtok_r(text, "\n", &save); line; line = strtok_r(nullptr, "\n", &save))
                take(to, line);
}

static void parse_drain_line(void *to, const char *line)
{
        struct drain_list *d = to;
        bool drain = line[0] != '-';
        struct ip ip;
        uint16_t port;

        d->lines++;
        if (ip_parse_endpoint(line + !drain, &ip, &port) == 0)
                director_drains_set(d, &ip, port, drain);
}

static void parse_service_line(void *to, const char *line)
{
        struct virtual_service s = {0};

        if (lb_service_key_parse(line, &s.key) == 0)
                lb_table_add_service(to, &s);
}

void director_load_drains(const char *path, struct drain_list *ret_drains)
{
        *ret_drains = (struct drain_list){0};
        for_each_line(path, parse_drain_line, ret_drains);
}

void director_load_services(const char *path, struct lb_table *ret_table)
{
        *ret_table = (struct lb_table){0};
        for_each_line(path, parse_service_line, ret_table);
        /* director_save_services() writes no duplicates, so distrust a file that has any. */
        if (!lb_table_sort(ret_table, nullptr))
                lb_table_free(ret_table);
}
