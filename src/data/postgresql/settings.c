/* settings.c - what haven adds to a PostgreSQL server's settings, and to nobody's files but the server's
 * own: postgresql.auto.conf, which is read last. */
#include "data/postgresql/pg.h"

#include "base/file.h"
#include "base/log.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define FILE_MAX    (1024 * 1024)
#define MIB         (1024ULL * 1024)
#define PROGRAM_MS  5000
#define SOCKETS_MAX 10 /* max_wal_senders and max_replication_slots unless somebody changed them */

/* All that are ever ours: what stood there before is replaced. */
static const char *const ours[] = {
        "synchronous_standby_names",
        "primary_conninfo",
        "primary_slot_name",
        "hba_file",
        "listen_addresses",
        "port",
        "hot_standby",
        "wal_log_hints",
        "wal_level",
        "wal_keep_size",
        "max_slot_wal_keep_size",
        "wal_sender_timeout",
        "wal_receiver_timeout",
        "full_page_writes",
        "wal_receiver_status_interval",
        "wal_retrieve_retry_interval",
        "wal_init_zero",
        "restart_after_crash",
        "recovery_target_timeline",
        "max_connections",
        "max_worker_processes",
        "max_wal_senders",
        "max_prepared_transactions",
        "max_locks_per_transaction",
};

/* What the user's files say; asked for again only when they have changed. */
static struct {
        struct timespec changed, folder_changed;
        char config[DATA_PATH + 32], hba[DATA_PATH];
        uint64_t wal_keep, slot_keep; /* MB */
        bool slot_endless;
} user;

/* Whole, with an end; the caller frees it. NULL and errno. */
static char *read_whole(const char *path)
{
        char *text = malloc(FILE_MAX + 1);
        ssize_t n = text == NULL ? -ENOMEM : file_read(path, text, FILE_MAX);

        if (n < 0) {
                free(text);
                errno = (int)-n;
                return NULL;
        }
        text[n] = '\0';
        return text;
}

static bool is_ours(const char *line)
{
        line += strspn(line, " \t");
        size_t n = strcspn(line, " \t=\n");

        for (size_t i = 0; i < COUNT(ours); i++)
                if (n == strlen(ours[i]) && strncasecmp(line, ours[i], n) == 0)
                        return true;
        return false;
}

/* In a file of settings, a backslash and a quote are quoted. */
static void setting(FILE *to, const char *name, const char *value)
{
        fprintf(to, "%s = '", name);
        for (; *value != '\0'; value++) {
                if (*value == '\'' || *value == '\\')
                        fputc(*value, to);
                fputc(*value, to);
        }
        fputs("'\n", to);
}

static void setting_number(FILE *to, const char *name, uint64_t value, const char *unit)
{
        fprintf(to, "%s = '%llu%s'\n", name, (unsigned long long)value, unit);
}

bool pg_setting_read(struct data *d, const char *name, char *to, size_t size)
{
        char program[DATA_PATH + 32], config[DATA_PATH + 64];
        char *argv[] = {program, (char[]){"-D"}, d->settings.data, (char[]){"-c"},
                        config,  (char[]){"-C"}, (char *)name,     NULL};

        text_format(program, sizeof(program), "%s/postgres", pg_of(d)->place.programs);
        text_format(config, sizeof(config), "config_file=%s", pg_of(d)->place.config);
        if (!pg_capture(argv, to, size, PROGRAM_MS))
                return false;
        to[strcspn(to, "\n")] = '\0';
        return true;
}

/* Memory sizes come in MB from these. */
static bool read_user(struct data *d)
{
        const char *config = pg_of(d)->place.config;
        char folder[DATA_PATH + 64], text[64];
        struct stat file, beside = {0};

        if (stat(config, &file) == -1) {
                data_text(d, "cannot read the server's configuration file %s: %s%s", config, strerror(errno),
                          errno == ENOENT ? "; copy it from another node, or set 'config' to its path" : "");
                return false;
        }
        text_format(folder, sizeof(folder), "%s", config);
        text_format(strrchr(folder, '/'), 16, "/conf.d");
        (void)stat(folder, &beside);
        if (strcmp(user.config, config) == 0 &&
            memcmp(&user.changed, &file.st_mtim, sizeof(file.st_mtim)) == 0 &&
            memcmp(&user.folder_changed, &beside.st_mtim, sizeof(beside.st_mtim)) == 0)
                return true;
        user.config[0] = '\0';
        if (!pg_setting_read(d, "hba_file", user.hba, sizeof(user.hba))) {
                data_text(
                        d,
                        "PostgreSQL rejects the configuration in %s; to see the error, run: %s/postgres -D %s "
                        "-c config_file=%s -C hba_file",
                        config, pg_of(d)->place.programs, d->settings.data, config);
                return false;
        }
        pg_of(d)->port = pg_setting_read(d, "port", text, sizeof(text)) ? (uint16_t)atoi(text) : 0;
        user.wal_keep =
                pg_setting_read(d, "wal_keep_size", text, sizeof(text)) ? strtoull(text, NULL, 10) : 0;
        user.slot_endless =
                !pg_setting_read(d, "max_slot_wal_keep_size", text, sizeof(text)) || text[0] == '-';
        user.slot_keep = user.slot_endless ? 0 : strtoull(text, NULL, 10);
        text_copy(user.config, sizeof(user.config), config);
        user.changed = file.st_mtim;
        user.folder_changed = beside.st_mtim;
        return true;
}

/* Enough for a rewind after a takeover, and for a node that is away for a while; never a full disk. */
static void write_keeping(const struct data *d, FILE *to)
{
        struct statvfs disk;
        uint64_t whole = 0, keep, slots;

        if (statvfs(d->settings.data, &disk) == 0)
                whole = (uint64_t)disk.f_blocks * disk.f_frsize / MIB;
        keep = whole / 50 < 128 ? 128 : whole / 50 > 1024 ? 1024 : whole / 50;
        slots = whole / 10 < 256 ? 256 : whole / 10 > 65536 ? 65536 : whole / 10;
        setting_number(to, "wal_keep_size", user.wal_keep > keep ? user.wal_keep : keep, "MB");
        setting_number(to, "max_slot_wal_keep_size", user.slot_endless ? slots : user.slot_keep, "MB");
}

/* A follower must have room for as many as the server whose log it reads; else it does not start. */
static void write_room(struct data *d, FILE *to)
{
        const struct pg_control *c = &pg_of(d)->control;
        const struct {
                const char *name;
                uint32_t needed, usual;
        } all[] = {{"max_connections", c->connections, 100},
                   {"max_worker_processes", c->workers, 8},
                   {"max_wal_senders", c->senders, SOCKETS_MAX},
                   {"max_prepared_transactions", c->prepared, 0},
                   {"max_locks_per_transaction", c->locks, 64}};
        char own[32];

        for (size_t i = 0; i < COUNT(all); i++)
                if (all[i].needed > all[i].usual && pg_setting_read(d, all[i].name, own, sizeof(own)) &&
                    strtoul(own, NULL, 10) < all[i].needed)
                        setting_number(to, all[i].name, all[i].needed, "");
}

static void write_ours(struct data *d, FILE *to)
{
        char path[PG_PATH], conninfo[2048] = "", slot[64] = "";

        /* After a rewind it needs the owner's log before it lets anybody in. */
        if (pg_may_replicate(d)) {
                pg_owner_conninfo(d, conninfo, sizeof(conninfo));
                pg_slot_name(d, d->settings.self, slot, sizeof(slot));
        }
        setting(to, "synchronous_standby_names", PG_NOBODY);
        setting(to, "primary_conninfo", conninfo);
        setting(to, "primary_slot_name", slot);
        pg_path(d, PG_HBA_FILE, path);
        setting(to, "hba_file", path);
        setting(to, "listen_addresses", "*"); /* the group's address comes and goes */
        if (d->settings.port != 0)
                setting_number(to, "port", d->settings.port, "");
        setting(to, "hot_standby", "on");
        setting(to, "wal_log_hints", "on");
        setting(to, "full_page_writes", "on");
        if (pg_of(d)->control.wal_minimal)
                setting(to, "wal_level", "replica");
        setting(to, "recovery_target_timeline", "latest");
        setting(to, "restart_after_crash", "on");
        setting(to, "wal_sender_timeout", "5s");
        setting(to, "wal_receiver_timeout", "5s");
        setting(to, "wal_receiver_status_interval", "1s");
        setting(to, "wal_retrieve_retry_interval", "1s"); /* a new owner is found so soon */
        setting(to, "wal_init_zero",
                "off"); /* the first piece of a new history: commits wait for it (look()) */
        write_keeping(d, to);
        write_room(d, to);
}

/* All lines but ours, then ours if wanted. */
static bool rewrite(struct data *d, bool with_ours)
{
        char path[PG_PATH], *old, *text = NULL, *at, *line;
        size_t n = 0;
        int r = -ENOMEM;

        pg_path(d, "postgresql.auto.conf", path);
        old = read_whole(path);
        if (old == NULL && errno != ENOENT) { /* it holds the user's ALTER SYSTEM settings */
                data_text(d, "cannot read %s: %s", path, strerror(errno));
                return false;
        }
        FILE *to = open_memstream(&text, &n);
        for (at = old; to != NULL && (line = strsep(&at, "\n")) != NULL;)
                if (!is_ours(line) && (line[0] != '\0' || at != NULL))
                        fprintf(to, "%s\n", line);
        if (to != NULL && with_ours)
                write_ours(d, to);
        else if (to != NULL)
                setting(to, "synchronous_standby_names", PG_NOBODY);
        if (to != NULL && fclose(to) == 0)
                r = file_replace(path, text, n, 0600);
        free(text);
        free(old);
        if (r != 0)
                data_text(d, "cannot write %s: %s", path, strerror(-r));
        return r == 0;
}

bool pg_signal_write(const struct data *d)
{
        char path[PG_PATH];
        int r = pg_touch(pg_path(d, "standby.signal", path));

        if (r == 0)
                pg_unmark(d, PG_MARK_PROMOTING);
        errno = -r;
        return r == 0;
}

/* HOST:PORT:DATABASE:USER:PASSWORD; a colon or backslash in a field is quoted. */
bool pg_passfile_write(struct data *d)
{
        char text[2 * DATA_SECRET + 64], had[sizeof(text)];
        size_t n = text_format(text, sizeof(text), "*:*:*:%s:", PG_ROLE);
        const char *path = pg_of(d)->place.passfile;

        for (const char *c = d->settings.secret; *c != '\0'; c++) {
                if (*c == ':' || *c == '\\')
                        text[n++] = '\\';
                text[n++] = *c;
        }
        text[n++] = '\n';
        if (file_read(path, had, sizeof(had)) == (ssize_t)n && memcmp(had, text, n) == 0)
                return true;
        int r = file_replace(path, text, n, 0600);
        if (r != 0)
                data_text(d, "cannot write %s: %s", path, strerror(-r));
        return r == 0;
}

/* Where a token ends: blank or comma, outside of quotes. */
static size_t token_length(const char *at)
{
        size_t n = 0;

        for (bool quoted = false; at[n] != '\0' && (quoted || strchr(" \t,\r#", at[n]) == NULL); n++)
                quoted ^= at[n] == '"';
        return n;
}

static bool is_include(const char *token, size_t n)
{
        return (n == 7 && strncmp(token, "include", n) == 0) ||
               (n == 11 && strncmp(token, "include_dir", n) == 0) ||
               (n == 17 && strncmp(token, "include_if_exists", n) == 0);
}

void pg_hba_line(const char *line, const char *directory, char *to, size_t size)
{
        bool first = true, file_next = false;
        size_t n = 0;

        to[0] = '\0';
        while (*line != '\0' && *line != '#') {
                size_t blanks = strspn(line, " \t,\r"), length = token_length(line + blanks);
                const char *token = line + blanks;
                bool file = file_next || (length > 1 && token[0] == '@');
                size_t mark = !file_next && file ? 1 : 0, quote = token[mark] == '"' ? 1 : 0;

                n += text_format(to + n, size - n, "%.*s", (int)blanks, line);
                if (file && token[mark + quote] != '/')
                        n += text_format(to + n, size - n, "%.*s%s/%.*s", (int)(mark + quote), token,
                                         directory, (int)(length - mark - quote), token + mark + quote);
                else
                        n += text_format(to + n, size - n, "%.*s", (int)length, token);
                file_next = first && is_include(token, length);
                first = false;
                line = token + length;
        }
}

/* Not read again while nobody has touched it. */
static bool has_changed(const char *path)
{
        static struct timespec last;
        struct stat st;

        if (stat(path, &st) == -1 || memcmp(&st.st_mtim, &last, sizeof(last)) == 0)
                return false;
        last = st.st_mtim;
        return true;
}

static void write_hba(const struct data *d, FILE *to, char *theirs)
{
        char directory[DATA_PATH], line[8192], *one;

        text_copy(directory, sizeof(directory), user.hba);
        *strrchr(directory, '/') = '\0';
        fprintf(to,
                "# Generated by haven from %s. Edit that file instead.\n"
                "local all \"%s\" peer\n"
                "host replication,postgres,template1 \"%s\" all scram-sha-256\n"
                "host all \"%s\" all reject\n",
                user.hba, d->settings.user, PG_ROLE, PG_ROLE);
        while ((one = strsep(&theirs, "\n")) != NULL) {
                pg_hba_line(one, directory, line, sizeof(line));
                fprintf(to, "%s\n", line);
        }
}

static bool write_hba_file(const struct data *d)
{
        char path[PG_PATH], *theirs, *had, *text = NULL;
        size_t n = 0;
        bool changed = false;

        theirs = user.hba[0] == '/' ? read_whole(user.hba) : NULL;
        if (theirs == NULL)
                return false;
        pg_path(d, PG_HBA_FILE, path);
        had = read_whole(path);
        FILE *to = open_memstream(&text, &n);
        if (to != NULL) {
                write_hba(d, to, theirs);
                if (fclose(to) == 0 && (had == NULL || strcmp(had, text) != 0))
                        changed = file_replace(path, text, n, 0600) == 0;
        }
        free(text);
        free(had);
        free(theirs);
        return changed;
}

bool pg_hba_follow(struct data *d)
{
        return user.hba[0] == '/' && has_changed(user.hba) && write_hba_file(d);
}

/* Not cached: ALTER SYSTEM and included files can change it. */
static void read_archive_mode(struct data *d)
{
        char text[16];
        bool known = pg_setting_read(d, "archive_mode", text, sizeof(text));

        pg_of(d)->archive.mode = known && strcmp(text, "off") == 0      ? PG_ARCHIVE_OFF
                                 : known && strcmp(text, "always") == 0 ? PG_ARCHIVE_ALWAYS
                                                                        : PG_ARCHIVE_ON;
}

bool pg_settings_write(struct data *d)
{
        char path[PG_PATH];

        if (!pg_signal_write(d)) {
                data_text(d, "cannot write %s/standby.signal: %s", d->settings.data, strerror(errno));
                return false;
        }
        /* Without ours first: what the user wants is asked of the server's program. */
        if (!rewrite(d, false) || !read_user(d) || !rewrite(d, true) || !pg_passfile_write(d))
                return false;
        read_archive_mode(d);
        write_hba_file(d);
        pg_path(d, PG_HBA_FILE, path);
        if (access(path, R_OK) == -1) {
                data_text(d, "cannot generate %s from %s: %s", path, user.hba, strerror(errno));
                return false;
        }
        return true;
}
