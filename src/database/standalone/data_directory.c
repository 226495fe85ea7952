/* Decides whether a database may accept writes without haven, and converts PostgreSQL's data (data_directory.h). */
#include "database/standalone/data_directory.h"

#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/postgresql/config/parser.h"

#include <err.h>
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define DATA_PATH(s, name) PATH_FORMAT("%s/%s", (s)->data, name)
/* A slot's state file has a header of 16 bytes, the slot's name, and the OID of its database. */
#define SLOT_DATABASE_OFFSET (16 + 64)

static bool exists(const struct data_settings *s, const char *name)
{
        return s->data[0] != '\0' && access(DATA_PATH(s, name), F_OK) == 0;
}

/* The option files may date from a time when the server was a replica, or had one. */
static bool options_block_commits(void)
{
        static char output[65536];
        char *argv[] = {"/usr/bin/env", "my_print_defaults", "mysqld", "server",
                        "mariadb",      "mariadbd",          nullptr};

        (void)child_run_tool(argv, span_s(10), output, sizeof(output));
        for (char *at = output; (at = strchr(at, '_')) != nullptr;)
                *at = '-';
        return strstr(output, "read-only") != nullptr || strstr(output, "semi-sync") != nullptr;
}

unsigned standalone_examine(const char *state_file, const char *sole_copy, struct data_settings *ret_settings)
{
        const struct data_settings *s = ret_settings;
        struct data_persistent_state state = {0};
        unsigned findings = STANDALONE_EXAMINED;

        if (data_state_identify(state_file, ret_settings) != 0 || data_state_load(s, &state) != 0) {
                findings |= STANDALONE_MANAGED;
                if (sole_copy == nullptr)
                        return findings;
        }
        if (sole_copy != nullptr)
                text_copy(ret_settings->data, sizeof(ret_settings->data), sole_copy);
        if (exists(s, "standby.signal"))
                findings |= STANDALONE_STANDBY;
        if (exists(s, ".haven/group"))
                findings |= STANDALONE_MYSQL_FAMILY;
        if (data_state_node_ever_had_data(&state) || findings & STANDALONE_MYSQL_FAMILY ||
            exists(s, DATA_MARKER_FILE))
                findings |= STANDALONE_MANAGED;
        if (sole_copy != nullptr ||
            (state.sole_copy && data_marker_validate(s, &state) == DATA_REPLICA_VERIFIED))
                findings |= STANDALONE_WRITABLE;
        if (exists(s, "ibtmp1") && exists(s, "haven-bin.index")) /* A clean shutdown deletes ibtmp1. */
                findings |= STANDALONE_CRASHED;
        if (findings & STANDALONE_WRITABLE && findings & STANDALONE_MYSQL_FAMILY && options_block_commits())
                findings |= STANDALONE_BLOCKED;
        return findings;
}

static bool is_postgresql_running(const struct data_settings *s)
{
        pid_t pid = (pid_t)file_read_number(DATA_PATH(s, "postmaster.pid"), 0);

        return pid > 0 && kill(pid, 0) == 0;
}

static bool was_last_started_by_haven(const struct data_settings *s)
{
        auto_free char *options = pg_conf_load_text(DATA_PATH(s, "postmaster.opts"));

        return options != nullptr && strstr(options, "/haven_postgresql.conf") != nullptr;
}

/* PostgreSQL deletes the remains of a slot whose name ends with ".tmp". */
static bool drop_slots(const struct data_settings *s)
{
        const char *slots = DATA_PATH(s, "pg_replslot");
        auto_closedir DIR *dir = opendir(slots);

        for (const struct dirent *entry; (entry = directory_next(dir));) {
                const char *slot = PATH_FORMAT("%s/%s", slots, entry->d_name),
                           *old = PATH_FORMAT("%s.tmp", slot);
                uint32_t database;

                if (!text_starts_with(entry->d_name, "haven_") ||
                    file_read_at(PATH_FORMAT("%s/state", slot), &database, sizeof(database),
                                 SLOT_DATABASE_OFFSET) != 0 ||
                    database != 0)
                        continue;
                if (rename(slot, old) == -1 || file_sync(slots) != 0)
                        return false;
                directory_remove_tree(old);
        }
        return dir != nullptr;
}

static bool alter_system(const struct data_settings *s, const char *name, const char *value)
{
        const char *path = DATA_PATH(s, PG_AUTO_CONF_FILE);
        FILE *to = fopen(path, "ae");

        if (to == nullptr)
                return false;
        fputc('\n', to);
        pg_conf_print_setting(to, name, value);
        warnx("set %s = '%s' in %s", name, value, path);
        return fclose(to) == 0 && file_sync(path) == 0;
}

/* Removes haven's settings, and keeps overriding those of the user that would block the primary or promote a replica. */
static bool convert_settings(const struct data_settings *s, bool writable)
{
        struct pg_conf conf = {0};
        char copy[PATH_MAX];

        pg_conf_read(&conf, data_state_path(s, "last-valid.conf", copy, sizeof(copy)), s->data);
        int r = pg_conf_remove_obsolete(&conf, s->data);
        bool waits = conf.incomplete || pg_conf_value(&conf, "synchronous_standby_names", "")[0] != '\0';
        bool promotes = strcmp(pg_conf_value(&conf, "recovery_target_action", ""), "promote") == 0;
        pg_conf_free(&conf);
        errno = -r;
        if (r < 0)
                return false;
        if (writable)
                return !waits || alter_system(s, "synchronous_standby_names", "");
        return !promotes || alter_system(s, "recovery_target_action", "pause");
}

/* Only haven-data can put back what it has set aside for a start as a standby. */
static void report_leftovers(const struct data_settings *s)
{
        const char *spool = DATA_PATH(s, "pg_wal/pgsql_tmp.haven-unarchived");
        auto_closedir DIR *dir = opendir(spool);

        if (directory_next(dir) != nullptr)
                warnx("%s has WAL that is not archived yet; copy it to the archive", spool);
        if (exists(s, "haven.unlogged"))
                warnx("the server in %s last ran as a standby, so its UNLOGGED tables are empty", s->data);
}

static bool set_standby(const struct data_settings *s, bool standby)
{
        const char *path = DATA_PATH(s, "standby.signal");

        if (standby ? file_write_text(path, "", 0600) != 0 : unlink(path) == -1 && errno != ENOENT)
                return false;
        return file_sync(s->data) == 0;
}

unsigned standalone_convert_postgresql(const struct data_settings *s, unsigned findings, bool has_drop_in)
{
        bool writable = findings & STANDALONE_WRITABLE;
        /* standby.signal is missing for a moment during a promotion. Otherwise the user has deleted it. */
        bool standby = findings & STANDALONE_STANDBY || has_drop_in || exists(s, "haven.promoting");
        bool converts = findings & STANDALONE_MANAGED && exists(s, "PG_VERSION") && standby &&
                        (has_drop_in || was_last_started_by_haven(s));

        if (converts && is_postgresql_running(s)) {
                warnx("the server in %s is running, so its files are unchanged", s->data);
                converts = false;
        } else if (converts && !((writable || set_standby(s, true)) && convert_settings(s, writable) &&
                                 drop_slots(s) && (!writable || set_standby(s, false)))) {
                warn("cannot prepare %s for a start without haven", s->data);
                converts = false;
        }
        if (converts)
                report_leftovers(s);
        findings &= ~(unsigned)(STANDALONE_STANDBY | (converts ? 0 : STANDALONE_WRITABLE));
        return findings | (exists(s, "standby.signal") ? STANDALONE_STANDBY : 0);
}
