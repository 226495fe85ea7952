/* Reads ldirectord files from disk, detects changes to them, and adds their services to a plan. These
 * functions can block, so haven-core calls them in a worker thread during a reload. */
#include "director/plan.h"

#include "base/array.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/io.h"
#include "base/log.h"
#include "director/ldirectord/parser.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

/* --- file contents --- */

/* Opens a regular file, without blocking if the path is a pipe or a device. Returns a descriptor or a
 * negative errno. */
static int open_regular_file(const char *path, struct stat *ret_stat, struct ldirectord_error *ret_error)
{
        auto_close int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        int error = fd == -1 || fstat(fd, ret_stat) == -1 ? -errno : 0;
        char *text = ret_error->text;

        if (error)
                snprintf(text, sizeof(ret_error->text), "%s", strerror(-error));
        else if (!S_ISREG(ret_stat->st_mode))
                snprintf(text, sizeof(ret_error->text), "it is not a regular file");
        else if (ret_stat->st_size > PLAN_FILE_SIZE_MAX)
                snprintf(text, sizeof(ret_error->text), "it is larger than %d MiB", PLAN_FILE_SIZE_MAX >> 20);
        else
                return take_fd(&fd);
        return error ? error : -EINVAL;
}

/* Returns the FNV-1a hash of the bytes, but never 0. */
static uint32_t hash_contents(const char *bytes, size_t n)
{
        uint32_t digest = 2166136261U;

        for (size_t i = 0; i < n; i++)
                digest = (digest ^ (uint8_t)bytes[i]) * 16777619U;
        return digest ? digest : 1;
}

int plan_read_file(const char *path, char **ret_text, uint32_t *ret_digest,
                   struct ldirectord_error *ret_error)
{
        struct stat st = {0};

        *ret_text = nullptr;
        *ret_digest = 0;
        *ret_error = (struct ldirectord_error){0};
        auto_close int fd = open_regular_file(path, &st, ret_error);
        if (fd < 0)
                return fd;
        /* A file that grows after fstat() is detected as changed later. */
        char *text = malloc((size_t)st.st_size + 1);
        ssize_t n = text ? io_read_up_to(fd, text, (size_t)st.st_size) : -ENOMEM;
        if (!text || n < 0) {
                snprintf(ret_error->text, sizeof(ret_error->text), "%s", strerror((int)-n));
                free(text);
                return (int)n;
        }
        text[n] = '\0';
        *ret_digest = hash_contents(text, (size_t)n);
        int error = ldirectord_validate_text(text, (size_t)n, ret_error);
        if (error)
                free(text);
        else
                *ret_text = text;
        return error;
}

/* Returns true if the file's ctime is old enough to detect the next write. A second write within the same
 * tick of the file system's clock would not change the ctime. For a recently written file, the caller must
 * therefore read the contents again instead of relying on stat(). */
static bool is_ctime_reliable(const struct stat *st)
{
        struct timespec now;

        clock_gettime(CLOCK_REALTIME, &now);
        return now.tv_sec - st->st_ctim.tv_sec > 1 || now.tv_sec < st->st_ctim.tv_sec;
}

static bool is_file_unchanged(const struct plan_file_state *s, const struct stat *st)
{
        return s->known && s->device == st->st_dev && s->inode == st->st_ino && s->size == st->st_size &&
               s->changed.tv_sec == st->st_ctim.tv_sec && s->changed.tv_nsec == st->st_ctim.tv_nsec;
}

bool plan_file_has_changed(struct plan_file *f)
{
        struct ldirectord_error parse_error;
        uint32_t now = f->last_seen_digest;
        struct stat st = {0};
        char *text = nullptr;

        int error = stat(f->path, &st);
        if (error || !is_file_unchanged(&f->state, &st)) {
                (void)plan_read_file(f->path, &text, &now, &parse_error);
                free(text);
        }
        f->state = (struct plan_file_state){.known = !error && is_ctime_reliable(&st),
                                            .device = st.st_dev,
                                            .inode = st.st_ino,
                                            .size = st.st_size,
                                            .changed = st.st_ctim};
        f->changed = now != f->digest && now == f->last_seen_digest;
        f->last_seen_digest = now;
        return f->changed;
}

int plan_copy_files(struct director_plan *ret_plan, const struct plan_file *file, size_t count)
{
        *ret_plan = (struct director_plan){.file = calloc(count + 1, sizeof(*file))};
        for (size_t i = 0; ret_plan->file && i < count; i++) {
                struct plan_file *to = &ret_plan->file[ret_plan->file_count++];
                *to = file[i];
                to->text = nullptr;
                to->path = strdup(file[i].path);
                if (!to->path)
                        return -ENOMEM;
        }
        return ret_plan->file ? 0 : -ENOMEM;
}

/* --- name resolution --- */

/* Resolves a host name using only /etc/hosts. A DNS query could block haven-core for longer than its cluster
 * lease lasts. */
static int resolve_from_hosts_file(void *user, const char *name, sa_family_t family, struct ip *ret_ip)
{
        char line[1024], *rest;
        auto_fclose FILE *hosts = file_open_stream("/etc/hosts");
        bool found = false;

        while (hosts && !found && fgets(line, sizeof(line), hosts)) {
                line[strcspn(line, "#")] = '\0';
                const char *address = strtok_r(line, " \t\n", &rest), *word = address;
                if (!address || ip_parse(address, ret_ip) < 0 || ret_ip->family != family)
                        continue;
                while (!found && (word = strtok_r(nullptr, " \t\n", &rest)))
                        found = strcasecmp(word, name) == 0;
        }
        return found ? 0 : -ENOENT;
}

/* Resolves a port name. This must be thread-safe, because a reload reads the files in a worker thread. */
static int resolve_port(void *user, const char *name, uint8_t protocol, uint16_t *ret_port)
{
        const char *by = protocol == IPPROTO_UDP ? "udp" : protocol == IPPROTO_TCP ? "tcp" : nullptr;
        struct servent buffer, *found = nullptr;
        char text[2048];

        if (getservbyname_r(name, by, &buffer, text, sizeof(text), &found) != 0 || !found)
                return -ENOENT;
        *ret_port = ntohs((uint16_t)found->s_port);
        return 0;
}

/* Logs a parser warning. plan_parser_callbacks() sets no `check_writable` callback, because havend has its
 * own log and never writes the log files that ldirectord.cf names. */
static void on_parser_warning(void *user, int line, const char *text)
{
        log_warning("director: %s:%d: %s", (const char *)user, line, text);
}

struct ldirectord_callbacks plan_parser_callbacks(const char *path)
{
        return (struct ldirectord_callbacks){.resolve_host = resolve_from_hosts_file,
                                             .resolve_port = resolve_port,
                                             .warn = on_parser_warning,
                                             .user = (void *)path};
}

/* --- plans --- */

/* Appends an entry for the file to the plan. Returns NULL if out of memory. */
static struct plan_file *add_file(struct director_plan *to, const char *path)
{
        char *copy = strdup(path);
        struct plan_file *file = copy ? ARRAY_APPEND(to->file, to->file_count) : nullptr;

        if (file)
                file->path = copy;
        else
                free(copy);
        return file;
}

static int parse_into_plan(const char *text, const struct ldirectord_callbacks *lookup,
                           struct plan_file *to_file, size_t number, struct director_plan *to,
                           struct ldirectord_error *ret_error)
{
        struct ldirectord_file file = {0};
        struct director_plan plan = {0};
        int error = ldirectord_parse(text, lookup, &file, ret_error);

        if (!error)
                error = ldirectord_build_plan(&file, lookup, &plan, ret_error);
        to_file->parsed = !error;
        to_file->autoreload = file.autoreload;
        for (size_t i = 0; i < plan.service_count; i++)
                plan.service[i].file = number;
        if (!error)
                error = plan_append(to, &plan);
        plan_free(&plan);
        ldirectord_free(&file);
        return error;
}

/* Reads one file and adds its services to the plan. Returns 0, or a negative errno with `ret_error` set. */
static int load_file(struct director_plan *to, const char *path, struct ldirectord_error *ret_error)
{
        const struct ldirectord_callbacks lookup = plan_parser_callbacks(path);
        struct plan_file *file = add_file(to, path);
        char *text;

        *ret_error = (struct ldirectord_error){0};
        if (!file)
                return -ENOMEM;
        int error = plan_read_file(path, &text, &file->digest, ret_error);
        if (!error)
                error = parse_into_plan(text, &lookup, file, to->file_count - 1, to, ret_error);
        if (!error && strlen(text) <= PLAN_KEPT_FILE_TEXT_MAX)
                file->text = text;
        else
                free(text);
        return error;
}

/* Appends the error to `why` as a new line, if the line fits. */
static void append_error(const char *path, const struct ldirectord_error *m, int error,
                         char why[static PLAN_ERROR_SIZE])
{
        const char *text = m->text[0] ? m->text : strerror(-error);
        size_t n = strlen(why);
        int more = m->line ? snprintf(why + n, PLAN_ERROR_SIZE - n, "%s%s:%d: %s", n ? "\n" : "", path,
                                      m->line, text)
                           : snprintf(why + n, PLAN_ERROR_SIZE - n, "%s%s: %s", n ? "\n" : "", path, text);

        if (n && (size_t)more >= PLAN_ERROR_SIZE - n)
                why[n] = '\0';
}

int plan_load_ldirectord_files(struct director_plan *to, char *const *paths, char why[static PLAN_ERROR_SIZE])
{
        struct ldirectord_error parse_error;
        int worst = 0;

        why[0] = '\0';
        for (; paths && *paths; paths++) {
                int error = load_file(to, *paths, &parse_error);
                if (error)
                        append_error(*paths, &parse_error, error, why);
                /* Return -ENOENT only if no other error occurs. Callers treat a missing file as less serious,
                 * because the file might exist on another node. */
                if (!worst || worst == -ENOENT)
                        worst = error ? error : worst;
        }
        return worst;
}

int plan_init_with_pending_files(const struct config_director *d, struct director_plan *ret_plan,
                                 char why[static PLAN_ERROR_SIZE])
{
        *ret_plan = (struct director_plan){0};
        snprintf(why, PLAN_ERROR_SIZE, "the ldirectord files are still being read");
        for (char **path = d->ldirectord; path && *path; path++)
                if (!add_file(ret_plan, *path))
                        return -ENOMEM;
        return PLAN_ERROR_FILES_PENDING;
}
