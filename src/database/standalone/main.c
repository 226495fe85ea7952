/* haven-standalone makes this node's databases work without haven, and returns their units to their packages. The
 * package runs it before its removal, when havend has stopped. It can be repeated.
 *
 * A database becomes writable only if haven-data has recorded that no other copy can become the primary's. Any other stays
 * read-only. haven's markers stay with the data, so that a later havend recognizes it, and notices that it was used.
 *
 * `haven-standalone --sole-copy GROUP.NAME DATA` converts one database for `haven teardown`, which knows that the cluster has ended
 * with this copy, and removes the markers afterward. */
#include "base/child/account.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/directory.h"
#include "base/parse.h"
#include "base/text.h"
#include "database/standalone/data_directory.h"
#include "database/unit/drop_in.h"
#include "database/unit/option_file.h"
#include "state/daemon_status.h"
#include "state/paths.h"

#include <err.h>
#include <errno.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define STATE_DIRECTORY  PATH_STATE_DEFAULT "-data"
#define STATE_FILE(name) PATH_FORMAT(STATE_DIRECTORY "/%s/" PATH_REPLICA_STATE, name)
#define IF_LAST_PRIMARY                                                                                      \
        "stays read-only, because another node might have newer data. If this node was the last primary, and no other node accepts writes, run:\n"

struct database {
        struct drop_in server; /* `unit` is "" if there is no drop-in. */
        unsigned findings;
        char data[DATA_PATH_SIZE];
};

static const char *sole_name; /* With --sole-copy, the only database to convert; otherwise NULL. */
static char *sole_data;
static char converted[4096]; /* The names of the databases that had a drop-in. */

/* Implements `haven-standalone STEP NAME USER [SOLE-COPY]`. The last line of the output is the data directory. */
static int run_step(const char *step, const char *name, const char *user, const char *sole_copy)
{
        static struct data_settings settings;
        struct named_account account;
        char error[ACCOUNT_ERROR_SIZE];

        if (!account_find(user, &account, error))
                errx(EXIT_FAILURE, "%s", error);
        int r = account_switch_to(&account);
        if (r != 0)
                errx(EXIT_FAILURE, "cannot switch to user %s: %s", user, strerror(-r));
        umask(077);
        unsigned findings = standalone_examine(STATE_FILE(name), sole_copy, &settings);
        if (strcmp(step, "examine") != 0)
                findings =
                        standalone_convert_postgresql(&settings, findings, strcmp(step, "convert-unit") == 0);
        fputs(settings.data, stdout);
        return (int)findings;
}

/* Data that cannot be examined counts as a replica's. */
static void run_as_user(struct database *db, char *step)
{
        char output[4096] = "", *at = output, *line;
        struct child_run run = {.argv = (char *[]){"/proc/self/exe", step, db->server.name, db->server.user,
                                                   sole_data, nullptr},
                                .limit = span_s(60),
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};
        int status = child_run(&run) == 0 && run.status != -1 && WIFEXITED(run.status)
                             ? WEXITSTATUS(run.status)
                             : 0;

        while ((line = strsep(&at, "\n")) != nullptr && at != nullptr)
                printf("%s\n", text_sanitize(line));
        text_copy(db->data, sizeof(db->data), line);
        text_sanitize(db->data);
        db->findings =
                status & STANDALONE_EXAMINED && run.exec_error == 0 ? (unsigned)status : STANDALONE_MANAGED;
}

static void report_writable(const struct database *db)
{
        if (sole_name != nullptr)
                return;
        printf("%s: this node was the last primary, and its database accepts writes. ", db->server.name);
        if (db->server.unit[0] != '\0')
                printf("To start it, run:\n    systemctl enable --now %s\n", db->server.unit);
        else
                printf("Start a server for %s.\n", db->data);
}

static void convert_postgresql(struct database *db)
{
        bool has_unit = db->server.unit[0] != '\0';

        run_as_user(db, has_unit ? "convert-unit" : "convert");
        if (db->findings & STANDALONE_WRITABLE) {
                report_writable(db);
                return;
        }
        if (!(db->findings & STANDALONE_STANDBY) && db->data[0] != '\0')
                return;
        printf("%s: the database " IF_LAST_PRIMARY "    rm %s/standby.signal\n", db->server.name,
               db->data[0] != '\0' ? db->data : "DATA_DIRECTORY");
        if (has_unit)
                printf("    systemctl restart %s\n", db->server.unit);
        if (db->data[0] == '\0')
                printf("Then drop the replication slots whose names begin with haven_.\n");
}

/* read-only does not bind privileged accounts, so MariaDB's transactions are also read-only by default. */
static bool convert_mysql_family(const struct database *db)
{
        bool is_mariadb = text_starts_with(db->server.unit, "mariadb"),
             writable = db->findings & STANDALONE_WRITABLE;
        char options[1024], path[PATH_MAX];

        if (!(db->findings & STANDALONE_MANAGED))
                return true;
        text_format(options, sizeof(options), "%s%s%s%s",
                    is_mariadb && sole_name == nullptr ? "ignore-db-dirs=.haven\n" : "",
                    db->findings & STANDALONE_CRASHED ? "log-bin=haven-bin\n" : "",
                    db->findings & STANDALONE_BLOCKED
                            ? "read-only=0\nloose-super-read-only=0\nloose-rpl-semi-sync-master-enabled=0\n"
                              "loose-rpl-semi-sync-source-enabled=0\n"
                            : "",
                    writable     ? ""
                    : is_mariadb ? "skip-slave-start\nread-only=1\ntransaction-read-only=1\n"
                                 : "skip-replica-start\nread-only=1\nsuper-read-only=1\n");
        int r = option_file_set_block(options, path);
        if (r != 0) {
                text_format(unit_output, sizeof(unit_output), "cannot write %s: %s", path, strerror(-r));
                return false;
        }
        if (options[0] != '\0')
                printf("%s: added options to %s\n", db->server.name, path);
        if (writable)
                report_writable(db);
        else
                printf("%s: the database " IF_LAST_PRIMARY "    sed -i '/^" OPTION_BLOCK_BEGIN
                       "/,/^" OPTION_BLOCK_END "/{/read-only/d}' %s\n    systemctl restart %s\n",
                       db->server.name, path, db->server.unit);
        return true;
}

static void require_stopped_havend(void)
{
        if (havend_is_running(PATH_RUN_DEFAULT "/" PATH_SOCKET))
                errx(EXIT_FAILURE,
                     "havend is running and manages a database; run 'systemctl stop havend', then try again");
}

/* A server that has outlived havend is stopped while the drop-in still keeps that safe. The drop-in goes last, because
 * it is the only thing that keeps an unconverted replica from accepting writes. */
static bool convert_with_unit(const struct drop_in *server)
{
        struct database db = {.server = *server};
        size_t n = strlen(converted);

        if (sole_name != nullptr && strcmp(server->name, sole_name) != 0)
                return true;
        require_stopped_havend();
        text_format(converted + n, sizeof(converted) - n, " %s", server->name);
        run_as_user(&db, "examine");
        bool done = !(db.findings & STANDALONE_MANAGED) ||
                    unit_run_systemctl(SYSTEMD_WORDS("stop", db.server.unit), SPAN_FOREVER) ||
                    !SYSTEMCTL("is-active", db.server.unit);
        if (done && unit_is_postgresql(server->unit)) {
                convert_postgresql(&db);
        } else if (done) {
                run_as_user(&db, "examine");
                done = convert_mysql_family(&db);
        }
        if (done && drop_in_remove(server))
                return true;
        warnx("cannot return %s to its package: %s", server->unit, unit_output);
        return false;
}

/* haven has started this server directly, or the user has already taken its unit back. */
static void convert_without_unit(const char *name)
{
        struct database db = {0};
        struct stat st;
        const struct passwd *user = lstat(STATE_FILE(name), &st) == 0 ? getpwuid(st.st_uid) : nullptr;

        if (user == nullptr || user->pw_uid == 0 || text_has_word(converted, name) ||
            (sole_name != nullptr && strcmp(name, sole_name) != 0))
                return;
        require_stopped_havend();
        text_copy(db.server.name, sizeof(db.server.name), name);
        text_copy(db.server.user, sizeof(db.server.user), user->pw_name);
        run_as_user(&db, "examine");
        if (!(db.findings & STANDALONE_MYSQL_FAMILY))
                convert_postgresql(&db);
        else if (db.findings & STANDALONE_WRITABLE)
                report_writable(&db);
        else
                printf("%s: another node might have newer data. Unless this node was the last primary, start a server for %s only with --read-only.\n",
                       name, db.data);
}

int main(int argc, char **argv)
{
        program_invocation_short_name = "haven-standalone";
        if ((argc == 4 || argc == 5) && TEXT_IS_ONE_OF(argv[1], "examine", "convert", "convert-unit"))
                return run_step(argv[1], argv[2], argv[3], argv[4]);
        if (argc == 4 && strcmp(argv[1], "--sole-copy") == 0) {
                sole_name = argv[2];
                sole_data = argv[3];
        }
        if ((argc != 1 && sole_name == nullptr) || getuid() != 0)
                errx(2, "this program takes no arguments, and must run as root");
        umask(022);
        setvbuf(stdout, nullptr, _IOLBF, 0);
        if (!drop_in_for_each(convert_with_unit))
                return EXIT_FAILURE;
        auto_closedir DIR *dir = opendir(STATE_DIRECTORY);
        for (const struct dirent *entry; (entry = directory_next(dir));)
                convert_without_unit(entry->d_name);
        return EXIT_SUCCESS;
}
