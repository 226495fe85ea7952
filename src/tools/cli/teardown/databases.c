/* Returns the databases to their packages for `haven teardown`, and removes what haven has added to them (teardown.h). */
#include "tools/cli/teardown/teardown.h"

#include "base/cleanup.h"
#include "base/directory.h"
#include "base/file.h"
#include "base/json.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "database/persistent_state.h"
#include "state/paths.h"
#include "tools/cli/tools.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define POSTMASTER_PORT_LINE 4

bool teardown_release_database(const char *name, const json_t *database)
{
        char helper[PATH_SIZE];

        if (path_find_program("haven-standalone", helper) == 0)
                return tool_run_visibly(
                        TOOL_ARGV(helper, "--sole-copy", name, json_get_string(database, "data")), nullptr);
        cli_fail("cannot find haven-standalone; check that haven is installed completely");
        return false;
}

/* --- The node that keeps the data --- */

/* Removes the regular files whose names match. A directory could be a database of that name. */
static void remove_files(const char *data, const char *pattern)
{
        auto_closedir DIR *directory = opendir(data);
        struct stat st;

        for (const struct dirent *entry; (entry = directory_next(directory));)
                if (fnmatch(pattern, entry->d_name, FNM_EXTMATCH) == 0 &&
                    fstatat(dirfd(directory), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                    !S_ISDIR(st.st_mode))
                        (void)unlinkat(dirfd(directory), entry->d_name, 0);
}

/* postmaster.pid has the port, and in the next line the directory of the socket. */
static bool clean_postgresql(const char *data, const char *user)
{
        char text[4096], *rest = text, *port = nullptr;

        (void)file_read_head(PATH_FORMAT("%s/postmaster.pid", data), text, sizeof(text));
        for (int line = 0; line < POSTMASTER_PORT_LINE; line++)
                port = strsep(&rest, "\n");
        const char *host = strsep(&rest, "\n");
        remove_files(data, "@(haven.*|haven_*.conf)");
        return tool_run_with_input(
                TOOL_ARGV("runuser", "-u", user, "--", "psql", "--no-psqlrc", "--no-password",
                          "--set=ON_ERROR_STOP=1", "--host", host ? host : "", "--port", port ? port : "",
                          "postgres"),
                "select 'drop owned by haven_replica', 'drop role haven_replica' from pg_roles where rolname = 'haven_replica' \\gexec\n");
}

/* The directory can have data that haven has preserved for the operator. */
static bool remove_private_directory(const char *data)
{
        const char *path = PATH_FORMAT("%s/.haven", data), *outside = PATH_FORMAT("%s.haven", data);
        glob_t found;

        if (glob(PATH_FORMAT("%s/{before,kept-}*/*", path), GLOB_BRACE, nullptr, &found) != 0) {
                directory_remove_tree(path);
                return true;
        }
        globfree(&found);
        printf("the earlier data that haven has preserved is in %s\n", outside);
        return TOOL_RUN("mv", "--backup=numbered", "--no-target-directory", "--", path, outside);
}

/* The server builds this statement itself, because the client would obey its own commands in a name. */
#define DROP_REPLICATION_ACCOUNTS                                                                                \
        "set sql_mode = '', group_concat_max_len = 1000000;\n"                                                   \
        "select coalesce(concat('drop user ', group_concat(quote(user), '@', quote(host))), 'do 0') into @drop " \
        "from mysql.user where user like 'haven:%';\n"                                                           \
        "prepare dropping from @drop; execute dropping;\n"
/* The server must not be able to request a file from a client that runs as root. */
#define CLIENT_OPTIONS "--local-infile=0", "--binary-mode", "--skip-column-names"

/* The server's user has an account without a password, which root might lack. MariaDB has that account without haven too.
 * In MySQL, it needs the plugin auth_socket, which only some packages install. */
static bool clean_mysql_family(const char *data, const char *user, const char *engine)
{
        const char *const *client =
                TOOL_TEST("runuser", "-u", user, "--", engine, "--user", user, "--execute=do 1")
                        ? TOOL_ARGV("runuser", "-u", user, "--", engine, "--user", user, CLIENT_OPTIONS)
                        : TOOL_ARGV(engine, "--host=localhost", "--protocol=socket", CLIENT_OPTIONS);
        auto_free char *log = tool_read_with_input(client, "select @@log_bin_basename");
        auto_free char *script = config_xasprintf(
                "set sql_log_bin = 0; drop table if exists mysql.haven_recovery;\n%s%s",
                DROP_REPLICATION_ACCOUNTS,
                strcmp(engine, "mysql") == 0 ? PATH_FORMAT("drop user '%s'@localhost;", user) : "");

        if (!tool_run_with_input(client, script))
                return false;
        /* After a crash, the server has needed haven's binary log, and still uses it. */
        remove_files(data, strstr(log, "/haven-bin") ? "haven?(-relay).*" : "haven?(-relay|-bin).*");
        return remove_private_directory(data);
}

static bool has_marker(const char *data)
{
        return access(PATH_FORMAT("%s/" DATA_MARKER_FILE, data), F_OK) == 0 ||
               access(PATH_FORMAT("%s/.haven", data), F_OK) == 0;
}

/* The services work without this step, so a failure does not keep the teardown from ending. */
void teardown_clean_database(const json_t *database)
{
        const char *data = json_get_string(database, "data"), *user = json_get_string(database, "user"),
                   *engine = json_get_string(database, "engine");

        if (strcmp(engine, "postgresql") == 0 ? !clean_postgresql(data, user)
                                              : has_marker(data) && !clean_mysql_family(data, user, engine))
                printf("the database in %s still has haven's accounts; when it runs, drop those whose names begin with haven\n",
                       data);
}

/* --- A leaving node --- */

/* If the directory is a mount point, it stays, and so does haven's drop-in, which keeps the unit from starting. */
bool teardown_retire_database(const char *name, const json_t *database)
{
        char data[PATH_MAX];
        struct stat st, parent;

        if (!realpath(json_get_string(database, "data"), data) || stat(data, &st) == -1 || st.st_uid == 0 ||
            stat(PATH_FORMAT("%s/..", data), &parent) == -1 || parent.st_dev != st.st_dev ||
            !has_marker(data))
                return true;
        if (!teardown_set_aside(data))
                return false;
        if (mkdir(data, st.st_mode & 07777) == -1 || lchown(data, st.st_uid, st.st_gid) == -1) {
                cli_fail("cannot create %s: %s", data, strerror(errno));
                return false;
        }
        return teardown_release_database(name, database);
}
