/* Asks Redis, Valkey, PostgreSQL, MySQL or MariaDB about its replication. Each server is reached with the
 * client program and the account that its OCF agent uses, so no further setup is needed. The answer is parsed
 * without root privileges. */
#include "resource/agent/replication.h"

#include "base/child/account.h"
#include "base/child/run.h"
#include "base/child/sandbox.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/net/socket.h"
#include "base/path.h"
#include "base/text.h"
#include "resource/agent/agent.h"
#include "resource/agent/helper.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define CLIENT_TIMEOUT span_s(15)
#define VALUE_SIZE     256

extern char **environ;

static char output[1 << 16];

static char *get_parameter(const char *name, const char *fallback)
{
        char variable[64];

        text_format(variable, sizeof(variable), "OCF_RESKEY_%s", name);
        const char *value = agent_get_parameter(variable);
        return (char *)(value[0] ? value : fallback);
}

/* The defaults of an agent differ between distributions. */
static const char *first_existing(const char *a, const char *b)
{
        return access(a, F_OK) == 0 ? a : b;
}

/* Runs the client, with its output in `output`, and drops any remaining privileges. Returns true if the
 * client has exited with status 0. */
static bool run_client(char *const *argv, int input)
{
        struct child_run run = {.argv = argv,
                                .search_path = true,
                                .env = environ,
                                .input = input,
                                .limit = CLIENT_TIMEOUT,
                                .errors = true,
                                .output = output,
                                .size = sizeof(output)};
        int error = child_run(&run);

        if (error || run.exec_error)
                agent_fail(AGENT_FAILED, "cannot run %s: %s", argv[0],
                           strerror(error ? -error : run.exec_error));
        if (run.status == -1)
                agent_fail(AGENT_FAILED, "the server did not answer %s within 15 s", argv[0]);
        error = sandbox_enter();
        if (error)
                agent_fail(AGENT_FAILED, "cannot drop privileges: %s", strerror(-error));
        return run.status == 0;
}

[[noreturn]] static void fail_with_output(void)
{
        agent_fail(AGENT_FAILED, "cannot query the server: %.200s", output);
}

/* Copies the value of the first line "NAME: VALUE" of the output, or "" if there is none. Returns `value`. */
static char *get_field(const char *name, char value[static VALUE_SIZE])
{
        size_t n = strlen(name);

        value[0] = '\0';
        for (const char *line = output; *line; line += strcspn(line, "\n")) {
                line += strspn(line, " \n");
                if (strncmp(line, name, n) != 0 || line[n] != ':')
                        continue;
                line += n + 1 + strspn(line + n + 1, " ");
                text_format(value, VALUE_SIZE, "%.*s", (int)strcspn(line, "\r\n"), line);
                break;
        }
        return value;
}

static bool field_equals(const char *name, const char *expected)
{
        char value[VALUE_SIZE];

        return strcmp(get_field(name, value), expected) == 0;
}

static unsigned long long get_number(const char *name)
{
        char value[VALUE_SIZE];

        return strtoull(get_field(name, value), nullptr, 10);
}

/* `error` is "" if the server replicates. */
static void print_answer(bool empty, const char *history, unsigned long long offset, const char *error)
{
        printf("%d %d %.47s %llu %s\n", !error[0], empty, history[0] ? history : "none", offset, error);
}

/* --- Redis and Valkey --- */

static void set_redis_password(const char *config)
{
        auto_fclose FILE *file = file_open_stream(config);
        char line[1024], password[1024];

        while (file && fgets(line, sizeof(line), file))
                if (sscanf(line, " requirepass \"%1023[^\"]", password) == 1 ||
                    sscanf(line, " requirepass '%1023[^']", password) == 1 ||
                    sscanf(line, " requirepass %1023s", password) == 1)
                        setenv("REDISCLI_AUTH", password, 1);
}

static void ask_redis(void)
{
        const char *client =
                get_parameter("client_bin", first_existing("/usr/bin/redis-cli", "/usr/bin/valkey-cli"));
        char socket[PATH_MAX], value[VALUE_SIZE], error[2 * VALUE_SIZE] = "";

        set_redis_password(get_parameter(
                "config", first_existing("/etc/redis.conf", first_existing("/etc/redis/redis.conf",
                                                                           "/etc/valkey/valkey.conf"))));
        text_format(socket, sizeof(socket), "%s/%s",
                    get_parameter("rundir", first_existing("/var/run/redis", "/var/run/valkey")),
                    get_parameter("socket_name", "redis.sock"));
        if (access(socket, F_OK) == -1 && !get_parameter("socket_name", nullptr) && strstr(client, "valkey"))
                text_format(socket, sizeof(socket), "%s/valkey.sock",
                            get_parameter("rundir", "/var/run/valkey"));
        auto_close int connection = socket_connect_unix(socket, SOCK_STREAM, span_s(1));
        if (connection == -ENOENT || connection == -ECONNREFUSED)
                agent_fail(AGENT_NOT_RUNNING, "no server listens at %s", socket);
        if (!run_client((char *[]){(char *)client, "-s", socket, "info", nullptr}, 0) ||
            field_equals("role", ""))
                fail_with_output();
        if (field_equals("role", "master"))
                text_copy(error, sizeof(error), "the server is not a replica");
        else if (field_equals("master_sync_in_progress", "1"))
                text_copy(error, sizeof(error), "the full copy of the primary's data has not finished");
        else if (!field_equals("master_link_status", "up"))
                text_format(error, sizeof(error), "the link to %s is down", get_field("master_host", value));
        bool never_linked = field_equals("master_link_down_since_seconds", "-1");
        print_answer(never_linked && !strstr(output, ":keys=") && field_equals("loading", "0"),
                     get_field("master_replid", value), get_number("master_repl_offset"), error);
        /* Only a recent link proves a copy. Instead of -1, an old server may count from 1970. */
        if (field_equals("role", "slave") && !never_linked &&
            get_number("master_link_down_since_seconds") < 86400)
                puts(AGENT_HAS_COPY);
        else if (field_equals("loading", "1"))
                puts(AGENT_LOADING);
}

/* --- PostgreSQL --- */

static void find_pg_controldata(char program[static PATH_MAX])
{
        char pg_ctl[PATH_MAX];

        if (!realpath(get_parameter("pgctl", "/usr/bin/pg_ctl"), pg_ctl))
                text_copy(pg_ctl, sizeof(pg_ctl), "/usr/bin/pg_ctl");
        text_format(program, PATH_MAX, "%s/pg_controldata", get_parameter("bindir", dirname(pg_ctl)));
        if (access(program, X_OK) == -1)
                agent_fail(AGENT_FAILED, "cannot run %s, which a switchover needs: %m", program);
}

/* The demotion has shut the server down, so its last WAL record is the shutdown checkpoint. */
static void read_postgresql_control_file(char *program, char *data)
{
        char value[VALUE_SIZE];
        unsigned high, low;

        if (!run_client((char *[]){program, data, nullptr}, 0) ||
            sscanf(get_field("Latest checkpoint location", value), "%X/%X", &high, &low) != 2)
                fail_with_output();
        if (field_equals("Database cluster state", "in production"))
                agent_fail(AGENT_FAILED, "the server was not shut down cleanly");
        print_answer(false, get_field("Database system identifier", value),
                     ((unsigned long long)high << 32 | low) + 1, "the server is not a replica");
}

/* Sets PGHOST to the directory of the server's socket, which is the fifth line of postmaster.pid. */
static void find_postgresql_socket(const char *data)
{
        char text[2 * PATH_MAX] = "", *rest = text, *line = nullptr;

        (void)file_read(PATH_FORMAT("%s/postmaster.pid", data), text, sizeof(text) - 1);
        for (int i = 0; i < 5; i++)
                line = strsep(&rest, "\n");
        setenv("PGHOST", get_parameter("pghost", line && line[0] ? line : "localhost"), 1);
}

static void ask_postgresql(bool final)
{
        static char query[] =
                "SELECT 'history: ' || system_identifier FROM pg_control_system() "
                "UNION ALL SELECT 'offset: ' || (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() "
                "ELSE pg_current_wal_flush_lsn() END - '0/0') "
                "UNION ALL SELECT 'receiver: ' || status FROM pg_stat_wal_receiver";
        char *user = get_parameter("pgdba", get_parameter("system_user", "postgres"));
        char *data = get_parameter("datadir", get_parameter("pgdata", "/var/lib/pgsql/data"));
        char psql[PATH_MAX], program[PATH_MAX], value[VALUE_SIZE], why[ACCOUNT_ERROR_SIZE];
        struct named_account account;

        if (!account_find(user, &account, why))
                agent_fail(AGENT_FAILED, "%s", why);
        int error = account_switch_to(&account);
        if (error)
                agent_fail(AGENT_FAILED, "cannot switch to user %s: %s", user, strerror(-error));
        setenv("HOME", account.home, 1);
        if (get_parameter("pglibs", nullptr))
                setenv("LD_LIBRARY_PATH", get_parameter("pglibs", nullptr), 1);
        if (get_parameter("monitor_password", nullptr))
                setenv("PGPASSWORD", get_parameter("monitor_password", nullptr), 1);
        find_pg_controldata(program); /* Its absence must be known before a demotion. */
        if (final) {
                read_postgresql_control_file(program, data);
                return;
        }
        find_postgresql_socket(data);
        text_format(psql, sizeof(psql), "%s/psql", get_parameter("bindir", "/usr/bin"));
        if (!run_client((char *[]){get_parameter("psql", psql), "-XAtw", "-p",
                                   get_parameter("pgport", "5432"), "-d", get_parameter("pgdb", "template1"),
                                   "-c", query, nullptr},
                        0) ||
            field_equals("offset", ""))
                fail_with_output();
        print_answer(false, get_field("history", value), get_number("offset"),
                     field_equals("receiver", "streaming") ? "" : "the server is not streaming WAL");
}

/* --- MySQL and MariaDB --- */

/* Returns whichever of the two names of a column the server uses. */
static const char *column(const char *name, const char *new_name)
{
        return field_equals(name, "") ? new_name : name;
}

/* Combines the number of a binary log file such as "bin.000012" with a position in that file. */
static unsigned long long get_binlog_offset(const char *file_column, const char *position_column)
{
        char file[VALUE_SIZE];
        const char *suffix = strrchr(get_field(file_column, file), '.');

        return (suffix ? strtoull(suffix + 1, nullptr, 10) << 36 : 0) + get_number(position_column);
}

static void ask_mysql(bool primary)
{
        /* Each server rejects some of these statements, and the client continues with the next. */
        static const char statements[] = "SELECT @@server_id AS Own_Id;\n"
                                         "SHOW MASTER STATUS;\nSHOW BINARY LOG STATUS;\n"
                                         "SHOW SLAVE STATUS;\nSHOW REPLICA STATUS;\n";
        const char *socket = first_existing("/var/run/mysqld/mysqld.sock", "/var/lib/mysql/mysql.sock");
        char value[VALUE_SIZE], error[3 * VALUE_SIZE] = "";
        int input[2];

        if (pipe(input) == -1 || write(input[1], statements, strlen(statements)) == -1 ||
            close(input[1]) == -1)
                agent_fail(AGENT_FAILED, "cannot create a pipe: %m");
        setenv("MYSQL_PWD", get_parameter("replication_passwd", ""), 1);
        /* A password in an option file would take precedence over the variable. */
        (void)run_client((char *[]){get_parameter("client_binary", "mysql"), "--no-defaults", "--force",
                                    "--vertical", "-S", get_parameter("socket", socket), "-u",
                                    get_parameter("replication_user", "root"), nullptr},
                         input[0]);
        if (field_equals("Own_Id", ""))
                fail_with_output();
        const char *receives = column("Slave_IO_Running", "Replica_IO_Running");
        if (primary || field_equals(receives, "")) {
                if (field_equals("File", ""))
                        agent_fail(AGENT_FAILED, "the server is not a replica, and shows no binary log");
                print_answer(false, get_field("Own_Id", value), get_binlog_offset("File", "Position"),
                             "replication is not configured");
                return;
        }
        if (!field_equals(receives, "Yes"))
                text_format(error, sizeof(error), "the I/O thread is not receiving. %s",
                            get_field("Last_IO_Error", value));
        else if (!field_equals(column("Slave_SQL_Running", "Replica_SQL_Running"), "Yes"))
                /* The text of the error is left out, because it can quote data. */
                text_format(error, sizeof(error), "the SQL thread has stopped (error %llu)",
                            get_number("Last_SQL_Errno"));
        print_answer(false, get_field(column("Master_Server_Id", "Source_Server_Id"), value),
                     get_binlog_offset(column("Relay_Master_Log_File", "Relay_Source_Log_File"),
                                       column("Exec_Master_Log_Pos", "Exec_Source_Log_Pos")),
                     error);
}

void agent_print_replication(const char *agent, enum replication_query query)
{
        switch (agent_server_type(agent)) {
        case AGENT_SERVER_REDIS: ask_redis(); break;
        case AGENT_SERVER_POSTGRESQL: ask_postgresql(query == QUERY_DEMOTED); break;
        case AGENT_SERVER_MYSQL: ask_mysql(query != QUERY_REPLICA); break;
        case AGENT_SERVER_NONE:
                agent_fail(AGENT_NOT_IMPLEMENTED, "cannot query the server of agent %s", agent);
        }
}
