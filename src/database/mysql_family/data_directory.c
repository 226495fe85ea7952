/* Classifies the contents of the MariaDB data directory, records which group they belong to, and creates a
 * new database.
 *
 * The file DATA/.haven/group names the group. It is written when the server is first promoted in that group,
 * and whenever a new copy is installed. */
#include "database/mysql_family/directory.h"
#include "database/mysql_family/family.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "database/error_text.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

static bool is_directory(const char *directory, const char *name)
{
        struct stat st;

        /* An entry that cannot be examined may be a database. */
        return stat(PATH_FORMAT("%s/%s", directory, name), &st) == 0 ? S_ISDIR(st.st_mode) : errno != ENOENT;
}

static bool has_tables(const char *directory, const char *name)
{
        auto_closedir DIR *dir = opendir(PATH_FORMAT("%s/%s", directory, name));

        for (const struct dirent *e; (e = directory_next(dir));)
                if (e->d_name[0] != '.' && strcmp(e->d_name, "db.opt") != 0)
                        return true;
        return dir == nullptr; /* Assume that an unreadable directory has tables. */
}

bool maria_is_database_entry(const char *name)
{
        return !TEXT_IS_ONE_OF(name, ".", "..", MARIA_PRIVATE_DIR, "lost+found") &&
               (maria_flavor.is_node_file == nullptr || !maria_flavor.is_node_file(name));
}

enum maria_datadir_state maria_classify_datadir(const struct data_settings *s,
                                                char why[static DATA_TEXT_SIZE])
{
        bool any = false, system = false, databases = false;
        char foreign_file[256] = "";
        /* The directory need not exist if the database user is allowed to create it. */
        if (mkdir(s->data, 0700) == -1 && errno != EEXIST) {
                text_format(why, DATA_TEXT_SIZE,
                            "cannot create the data directory %s: %s; create it and make user %s its owner",
                            s->data, strerror(errno), s->user);
                return MARIA_DATADIR_UNREADABLE;
        }
        auto_closedir DIR *dir = opendir(s->data);
        if (dir == nullptr) {
                text_format(why, DATA_TEXT_SIZE, "cannot read the data directory %s: %s%s%s", s->data,
                            strerror(errno), errno == EACCES ? "; it must be owned by user " : "",
                            errno == EACCES ? s->user : "");
                return MARIA_DATADIR_UNREADABLE;
        }
        for (const struct dirent *e; (e = directory_next(dir));) {
                if (!maria_is_database_entry(e->d_name))
                        continue;
                any = true;
                if (strcmp(e->d_name, "mysql") == 0)
                        system = true;
                else if (foreign_file[0] == '\0')
                        text_copy(foreign_file, sizeof(foreign_file), e->d_name);
                if (e->d_name[0] != '#' && !TEXT_IS_ONE_OF(e->d_name, "mysql", "performance_schema", "sys") &&
                    is_directory(s->data, e->d_name))
                        databases =
                                databases || strcmp(e->d_name, "test") != 0 || has_tables(s->data, "test");
        }
        if (!any)
                return MARIA_DATADIR_EMPTY;
        if (system)
                return databases ? MARIA_DATADIR_HAS_DATA : MARIA_DATADIR_NO_USER_DATA;
        text_format(
                why, DATA_TEXT_SIZE,
                "%s is not a %s data directory and is not empty (it contains %s); empty it or correct the setting 'data'",
                s->data, maria_flavor.name, text_sanitize(foreign_file));
        return MARIA_DATADIR_NOT_DATABASE;
}

static void format_group_identity(const struct data_settings *s, char text[static 128])
{
        text_format(text, 128, "%s %s %s\n", s->cluster, s->group, s->resource);
}

bool maria_data_belongs_to_group(const struct data_settings *s)
{
        char mine[128], there[128] = "";

        format_group_identity(s, mine);
        return data_file_read(MARIA_PRIVATE_PATH(s, "group"), there, sizeof(there) - 1) > 0 &&
               strcmp(mine, there) == 0;
}

int maria_write_group_marker(const struct data_settings *s)
{
        char mine[128];

        if (maria_data_belongs_to_group(s))
                return 0;
        format_group_identity(s, mine);
        int r = directory_create(PATH_FORMAT("%s/" MARIA_PRIVATE_DIR, s->data), 0700);
        return r != 0 ? r : file_replace(MARIA_PRIVATE_PATH(s, "group"), mine, strlen(mine), 0600);
}

/* Each server needs its own temporary directory, because a starting server deletes all temporary tables
 * there, including those of another running server. The directory is next to the state file instead of on the
 * data disk, so that haven's queries still work when the data disk is full. */
char *maria_create_tmpdir(const struct data_settings *s, char text[static MARIA_TMPDIR_SIZE])
{
        static const char name[] = "TMPDIR=";
        const char *slash = strrchr(s->memory, '/');

        /* MariaDB treats a colon as a separator between directories. */
        if (!maria_flavor.needs_own_tmpdir || slash == nullptr || strchr(s->memory, ':') != nullptr)
                return nullptr;
        text_format(text, MARIA_TMPDIR_SIZE, "%s%.*s/tmp", name, (int)(slash - s->memory), s->memory);
        return mkdir(text + strlen(name), 0700) == 0 || errno == EEXIST ? text : nullptr;
}

/* Creates or empties MARIA_PRIVATE_DIR/new. The database is built there, so that an interrupted attempt is
 * not mistaken for a database. */
static int prepare_staging_directory(const struct data_settings *s, char path[static DATA_PATH_SIZE + 32])
{
        text_format(path, DATA_PATH_SIZE + 32, "%s/" MARIA_PRIVATE_DIR, s->data);
        if (mkdir(path, 0700) == -1 && errno != EEXIST)
                return -errno;
        text_format(path, DATA_PATH_SIZE + 32, "%s/" MARIA_PRIVATE_DIR "/new", s->data);
        int r = maria_dir_clear(path);
        return r != 0 ? r : directory_create(path, 0700);
}

/* Without --force, mariadb-install-db looks up the host name in DNS, and blocks if the
 * name server is unreachable. */
bool maria_start_creation(struct data_context *d, const char *directory)
{
        static const char *const names[] = {"mariadb-install-db", "mysql_install_db", nullptr};
        const struct maria_engine *m = maria_get_engine(d);
        char program[DATA_PATH_SIZE], why[DATA_TEXT_SIZE], file[DATA_PATH_SIZE + 32],
                data[DATA_PATH_SIZE + 64], user[64];
        char *argv[] = {program, file, data, "--skip-test-db", user, "--force", nullptr};
        char tmpdir[MARIA_TMPDIR_SIZE];

        if (!maria_find_program(&d->settings, names, program, why))
                return data_fail(d, "%s", why);
        /* A trial stands for data that already exists, so the options need not permit its creation. */
        if (m->config.file[0] != '\0' && !d->is_trial)
                text_format(file, sizeof(file), "--defaults-file=%s", m->config.file);
        else
                text_copy(file, sizeof(file), "--no-defaults");
        text_format(data, sizeof(data), "--datadir=%s", directory);
        text_format(user, sizeof(user), "--auth-root-socket-user=%s", d->settings.user);
        char *environment[] = {maria_create_tmpdir(&d->settings, tmpdir), nullptr};
        return data_job_start_step(d, "create", argv, environment) != DATA_STEP_FAILED;
}

static enum data_step_result start_creation(struct data_context *d)
{
        char new[DATA_PATH_SIZE + 32];
        int r = prepare_staging_directory(&d->settings, new);

        if (r != 0)
                return data_fail_step(d, "cannot prepare the directory %s: %s", new, data_error_text(-r));
        if (!maria_flavor.start_creation(d, new))
                return DATA_STEP_FAILED;
        data_set_status(d, "creating an empty database");
        return DATA_STEP_PENDING;
}

enum data_step_result maria_create_database(struct data_context *d)
{
        if (data_job_is_running(d))
                return DATA_STEP_PENDING;
        if (!data_job_has_exited(d, "create")) {
                data_job_clear(d);
                return start_creation(d);
        }
        bool made = d->job.status == 0;
        if (!made)
                data_set_status(d, "cannot create a database in %s: %s", d->settings.data,
                                d->job.output_tail);
        data_job_clear(d);
        if (!made || maria_install_new_data(d, "before") != 0)
                return DATA_STEP_FAILED;
        data_log_event(d, "created an empty database in %s", d->settings.data);
        return DATA_STEP_PENDING;
}
