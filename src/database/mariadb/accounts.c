/* Creates and repairs haven's MariaDB accounts. The accounts of a node can log in only from that node. SQL
 * statements contain the hash of the password, never the password itself. */
#include "database/mariadb/accounts.h"
#include "database/mysql_family/family.h"

#include "base/parse.h"
#include "base/text.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#define CHECK_INTERVAL_MS 3000
/* If the server refuses a node that connects from an unexpected host name, haven waits this long before it
 * lets the node's accounts log in from that name. The wait rules out an outdated password as the cause,
 * because such a refusal ends sooner. */
#define HOST_NAME_ADMIT_DELAY_MS 5000
#define UNBLOCK_INTERVAL_MS      20000
#define PASSWORD_HASH_SIZE       42
#define HOSTS_PER_ACCOUNT_MAX    2

/* Bits of "access" in mysql.global_priv. */
#define PRIV_REPLICATION_SLAVE (UINT64_C(1) << 19)
#define PRIV_SLAVE_MONITOR     (UINT64_C(1) << 38)

enum {
        COLUMN_USER,
        COLUMN_HOST,
        COLUMN_HASH,
        COLUMN_UNLOCKED,
        COLUMN_ACCESS,
        COLUMN_TLS,
        COLUMN_TABLE_GRANT_COUNT
};

struct account {
        char user[64];
        bool is_semisync;
        size_t host_count;
        char host[HOSTS_PER_ACCOUNT_MAX][MARIA_HOST_SIZE];
};

struct account_repair_context {
        struct data_context *d;
        MYSQL_RES *existing;
        char hash[PASSWORD_HASH_SIZE];
        bool changed;
};

/* Computes the hash for mysql_native_password, which is SHA-1 (FIPS 180-4) applied twice. */
static void hash_password(const char *password, char hash[static PASSWORD_HASH_SIZE])
{
        uint8_t once[SHA_DIGEST_LENGTH], twice[SHA_DIGEST_LENGTH];

        if (!SHA1((const uint8_t *)password, strlen(password), once) || !SHA1(once, sizeof(once), twice))
                abort();
        hash[0] = '*';
        for (size_t i = 0; i < SHA_DIGEST_LENGTH; i++)
                text_format(hash + 1 + 2 * i, 3, "%02X", twice[i]);
}

static void build_expected_account(const struct data_context *d, uint8_t node, bool confirms,
                                   struct account *a)
{
        const struct maria_engine *m = d->engine_state;
        const char *address = d->settings.node[node].address, *source = m->accounts.source[node].host;

        text_format(a->user, sizeof(a->user), "%s%s",
                    confirms ? MARIA_SYNC_USER_PREFIX : MARIA_ASYNC_USER_PREFIX, d->settings.node[node].name);
        a->is_semisync = confirms;
        a->host_count = 0;
        if (d->settings.node[node].name[0] == '\0' || address[0] == '\0')
                return;
        text_copy(a->host[a->host_count++], MARIA_HOST_SIZE, address);
        if (source[0] != '\0')
                text_copy(a->host[a->host_count++], MARIA_HOST_SIZE, source);
}

static MYSQL_RES *read_accounts(struct data_context *d)
{
        return maria_query(
                maria_get_engine(d),
                "select user, host, ifnull(json_value(priv, '$.authentication_string'), ''),"
                " ifnull(json_value(priv, '$.account_locked'), '0') in ('0', 'false'),"
                " ifnull(json_value(priv, '$.access'), 0), ifnull(json_value(priv, '$.ssl_type'), 0) > 0,"
                " (select count(*) from mysql.tables_priv t where t.host = p.host and t.db = 'mysql' and t.user = p.user)"
                " from mysql.global_priv p where user like '" MARIA_SYNC_USER_PREFIX
                "%%' or user like '" MARIA_ASYNC_USER_PREFIX "%%' or (user = '%s' and host = 'localhost')",
                d->settings.user);
}

/* Returns the row of `user`@`host`, or NULL. If `host` is NULL, returns any unlocked account of the user. */
static MYSQL_ROW find_account_row(MYSQL_RES *existing, const char *user, const char *host)
{
        MYSQL_ROW row;

        mysql_data_seek(existing, 0);
        while ((row = mysql_fetch_row(existing)) != nullptr)
                if (strcmp(row[COLUMN_USER], user) == 0 &&
                    (host == nullptr ? row[COLUMN_UNLOCKED][0] == '1' : strcmp(row[COLUMN_HOST], host) == 0))
                        break;
        return row;
}

static bool is_account_intact(const struct account_repair_context *p, const struct account *a, MYSQL_ROW row)
{
        const struct maria_engine *m = p->d->engine_state;
        uint64_t needed = PRIV_REPLICATION_SLAVE | (a->is_semisync ? 0 : PRIV_SLAVE_MONITOR);

        return row != nullptr && strcmp(row[COLUMN_HASH], p->hash) == 0 &&
               (strtoull(row[COLUMN_ACCESS], nullptr, 10) & needed) == needed &&
               (row[COLUMN_TLS][0] == '1') == (p->d->settings.tls != DATA_TLS_PREFER) &&
               (a->is_semisync || (row[COLUMN_UNLOCKED][0] == '1' &&
                                   atoi(row[COLUMN_TABLE_GRANT_COUNT]) >= 1 + (m->recovery_id[0] != '\0')));
}

/* Must be called before an account is changed. Returns false if no change may be made because the account
 * table is empty, as it is while a dump is being restored. A dump creates the table first and fills it
 * afterwards, and a row that is added in between can make the restore fail. */
static bool begin_account_changes(struct account_repair_context *p)
{
        struct maria_engine *m = maria_get_engine(p->d);
        char count[32];

        if (p->changed)
                return true;
        if (!maria_query_string(m, count, sizeof(count), "select count(*) from mysql.global_priv") ||
            !maria_query_string(m, m->recovery_id, sizeof(m->recovery_id), "select " MARIA_RECOVERY_ID_SQL))
                return false;
        p->changed = strcmp(count, "0") != 0;
        if (!p->changed)
                text_copy(m->sql_error, sizeof(m->sql_error),
                          "MariaDB's account table mysql.global_priv is empty");
        return p->changed;
}

/* Creates an account. A server with a password validation plugin refuses hashes in CREATE USER, so the
 * fallback writes the grant table directly. The password cannot be adapted to the policy of one server,
 * because all nodes derive the same password from the cluster key. */
static bool create_user(const struct account_repair_context *p, const char *user, const char *host,
                        bool locked)
{
        struct maria_engine *m = maria_get_engine(p->d);
        bool tls = p->d->settings.tls != DATA_TLS_PREFER;

        if (maria_execute(
                    m, "create or replace user '%s'@'%s' identified by password '%s' require %s account %s",
                    user, host, p->hash, tls ? "ssl" : "none", locked ? "lock" : "unlock"))
                return true;
        return m->sql_code == ER_OPTION_PREVENTS_STATEMENT &&
               maria_execute(
                       m,
                       "replace into mysql.global_priv values ('%s', '%s', json_object('access', 0, 'plugin',"
                       " 'mysql_native_password', 'authentication_string', '%s', 'ssl_type', %d, 'account_locked', %s))",
                       host, user, p->hash, tls, locked ? "true" : "false") &&
               maria_execute(m, "flush local privileges");
}

static bool create_account(struct account_repair_context *p, const struct account *a, const char *host)
{
        struct maria_engine *m = maria_get_engine(p->d);
        bool locked = a->is_semisync && find_account_row(p->existing, a->user, nullptr) == nullptr;

        if (!begin_account_changes(p) || !create_user(p, a->user, host, locked) ||
            !maria_execute(m, "alter user '%s'@'%s' password expire never", a->user, host) ||
            !maria_execute(m, "grant replication slave%s on *.* to '%s'@'%s'",
                           a->is_semisync ? "" : ", slave monitor", a->user, host))
                return false;
        return a->is_semisync ||
               (maria_execute(m, "grant select on mysql.event to '%s'@'%s'", a->user, host) &&
                (m->recovery_id[0] == '\0' ||
                 maria_execute(m, "grant select on mysql.haven_recovery to '%s'@'%s'", a->user, host)));
}

static bool is_account_needed(const struct data_context *d, MYSQL_ROW row)
{
        bool confirms = text_starts_with(row[COLUMN_USER], MARIA_SYNC_USER_PREFIX);
        struct account a;

        if (strcmp(row[COLUMN_USER], d->settings.user) == 0)
                return true;
        uint8_t node =
                data_node_find(&d->settings, row[COLUMN_USER] + strlen(confirms ? MARIA_SYNC_USER_PREFIX
                                                                                : MARIA_ASYNC_USER_PREFIX));
        if (node == DATA_NO_NODE)
                return false;
        build_expected_account(d, node, confirms, &a);
        for (size_t i = 0; i < a.host_count; i++)
                if (strcmp(a.host[i], row[COLUMN_HOST]) == 0)
                        return true;
        return false;
}

/* Drops the accounts of nodes that have left the group, and accounts for a host from which the node is not
 * expected to connect. That includes those with the host '%', which release 0.1.0 has created. */
static bool drop_unneeded_accounts(struct account_repair_context *p)
{
        char user[3 * MARIA_HOST_SIZE], host[3 * MARIA_HOST_SIZE];

        mysql_data_seek(p->existing, 0);
        for (MYSQL_ROW row; (row = mysql_fetch_row(p->existing)) != nullptr;)
                if (!is_account_needed(p->d, row) &&
                    maria_quote(row[COLUMN_USER], '\'', user, sizeof(user)) &&
                    maria_quote(row[COLUMN_HOST], '\'', host, sizeof(host)) &&
                    !maria_execute(maria_get_engine(p->d), "drop user if exists %s@%s", user, host))
                        return false;
        return true;
}

/* Recreates haven-data's own account if it was dropped. The open session keeps its privileges, but without
 * the account the next connection would require a restart of the server. */
static bool restore_own_account(struct account_repair_context *p)
{
        struct maria_engine *m = maria_get_engine(p->d);
        const char *user = p->d->settings.user;

        return find_account_row(p->existing, user, "localhost") != nullptr ||
               (begin_account_changes(p) &&
                maria_execute(m, "create or replace user '%s'@'localhost' identified via unix_socket",
                              user) &&
                maria_execute(m, "grant all privileges on *.* to '%s'@'localhost' with grant option", user));
}

static bool announce_host_restriction(struct maria_engine *m)
{
        return maria_execute(m, "do if(is_used_lock('" MARIA_RESTRICT_HOSTS_LOCK "') is null,"
                                " get_lock('" MARIA_RESTRICT_HOSTS_LOCK "', 0), 1)");
}

static bool reconcile_accounts(struct data_context *d, bool *ret_created)
{
        struct maria_engine *m = maria_get_engine(d);
        struct account_repair_context p = {.d = d, .existing = read_accounts(d)};
        bool good = p.existing != nullptr && restore_own_account(&p);
        struct account a;

        hash_password(m->password, p.hash);
        for (unsigned n = 0; good && n < 2 * DATA_NODES_MAX; n++) {
                build_expected_account(d, (uint8_t)(n / 2), n % 2 == 0, &a);
                for (size_t i = 0; good && i < a.host_count; i++)
                        if (!is_account_intact(&p, &a, find_account_row(p.existing, a.user, a.host[i])))
                                good = create_account(&p, &a, a.host[i]);
        }
        good = good && drop_unneeded_accounts(&p) && announce_host_restriction(m);
        mysql_free_result(p.existing);
        *ret_created = p.changed;
        return good;
}

bool maria_accounts_create(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        bool created;

        m->accounts.next_check = data_now_ms() + CHECK_INTERVAL_MS;
        return maria_query_string(m, m->recovery_id, sizeof(m->recovery_id),
                                  "select " MARIA_RECOVERY_ID_SQL) &&
               reconcile_accounts(d, &created);
}

static bool repair_accounts_now(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        bool created, good = reconcile_accounts(d, &created);

        if (good && created)
                data_log_event(
                        d,
                        "created haven's database accounts again, because some had been dropped or changed; do not drop or alter the accounts whose names begin with 'haven:'");
        else if (created && m->sql_code != m->accounts.error)
                data_log_event(
                        d,
                        "cannot repair haven's database accounts: %s; replicas might be unable to connect until this error is fixed",
                        m->sql_error);
        m->accounts.error = good ? 0 : m->sql_code;
        m->accounts.next_check = data_now_ms() + CHECK_INTERVAL_MS;
        return good;
}

/* Unblocks all hosts if a node may have been blocked. With a low max_connect_errors, a few interrupted
 * handshakes lock a node out permanently. The server can neither list the blocked hosts nor unblock a single
 * one. */
static void unblock_hosts_if_needed(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char aborted[sizeof(m->accounts.aborted_connects)];

        if (m->config.skip_name_resolve || data_now_ms() < m->accounts.unblock_next ||
            !maria_is_any_node_not_polling(d) ||
            !maria_query_string(
                    m, aborted, sizeof(aborted),
                    "select variable_value from information_schema.global_status where variable_name = 'aborted_connects'") ||
            strcmp(aborted, m->accounts.aborted_connects) == 0)
                return;
        text_copy(m->accounts.aborted_connects, sizeof(m->accounts.aborted_connects), aborted);
        m->accounts.unblock_next = data_now_ms() + UNBLOCK_INTERVAL_MS;
        maria_execute(m, "flush local hosts");
}

void maria_accounts_repair(struct data_context *d)
{
        const struct maria_engine *m = maria_get_engine(d);

        if (m->lock_conn == nullptr && data_now_ms() >= m->accounts.next_check && repair_accounts_now(d))
                unblock_hosts_if_needed(d);
}

static bool set_account_lock(struct data_context *d, uint8_t node, const char *state)
{
        struct account a;

        build_expected_account(d, node, true, &a);
        for (size_t i = 0; i < a.host_count; i++)
                if (!maria_execute(maria_get_engine(d), "alter user '%s'@'%s' account %s", a.user, a.host[i],
                                   state))
                        return false;
        return true;
}

bool maria_accounts_allow_acks_only_from(struct data_context *d, uint8_t node)
{
        if (!repair_accounts_now(d))
                return false;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (i != node && !set_account_lock(d, i, "lock"))
                        return false;
        return node == DATA_NO_NODE || set_account_lock(d, node, "unlock");
}

/* Extracts the client's host from a replica's connection error. The replica adds a prefix that ends with
 * "message: ". The text after that contains 'USER'@'HOST' or 'HOST', whatever the server's language is. */
static bool parse_host_from_error(unsigned code, const char *message, char host[static MARIA_HOST_SIZE])
{
        const char *at = strstr(message, "message: "), *before = code == ER_ACCESS_DENIED_ERROR ? "'@'" : "'";

        if (at == nullptr || (at = strstr(at, before)) == nullptr)
                return false;
        at += strlen(before);
        /* The host becomes part of an account name, so do not accept the SQL wildcards % and _. */
        size_t n = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789.:-");
        return n > 0 && at[n] == '\'' && text_format(host, MARIA_HOST_SIZE, "%.*s", (int)n, at) == n;
}

/* MariaDB cannot bind its replication connection to an address, so the replica's routing table decides where
 * the connection comes from. That source address appears in the replica's error message. The message can be
 * trusted, because haven-data has read it from the server at the node's configured address. */
void maria_accounts_handle_refusal(struct data_context *d, uint8_t node, unsigned code, const char *message)
{
        struct maria_engine *m = maria_get_engine(d);
        typeof(m->accounts.source[0]) *source = &m->accounts.source[node];
        char host[MARIA_HOST_SIZE];
        struct ip ip;

        /* The server blocks a host after max_connect_errors interrupted connections, for example from TCP
         * health checks. */
        if (code == ER_HOST_IS_BLOCKED)
                maria_execute(m, "flush local hosts");
        if ((code != ER_ACCESS_DENIED_ERROR && code != ER_HOST_NOT_PRIVILEGED) ||
            !parse_host_from_error(code, message, host) ||
            strcmp(host, d->settings.node[node].address) == 0 || strcmp(host, source->host) == 0 ||
            strcmp(host, "localhost") == 0) {
                source->refused_since = 0;
                return;
        }
        if (source->refused_since == 0)
                source->refused_since = data_now_ms();
        if (ip_parse(host, &ip) != 0 && data_now_ms() < source->refused_since + HOST_NAME_ADMIT_DELAY_MS)
                return;
        text_copy(source->host, sizeof(source->host), host);
        data_log_event(
                d,
                "node %s connects for replication from an unexpected address, %s; haven now lets that node's database accounts log in from this address too",
                d->settings.node[node].name, host);
        maria_accounts_create(d); /* After a failure, maria_accounts_repair() tries again. */
}

/* The plugin ignores an account's host, so a name that a remote account shares with haven's stays in the log. */
void maria_accounts_exclude_from_audit(struct data_context *d)
{
        static const char logs_queries[] =
                "select 1 from information_schema.global_variables where variable_name = 'SERVER_AUDIT_EVENTS'"
                " and variable_value rlike '^$|(QUERY|TABLE|DML)(,|$)'";
        struct maria_engine *m = maria_get_engine(d);
        char question[1024], names[1024], quoted[2 * sizeof(names) + 2];

        text_format(question, sizeof(question),
                    "select group_concat(distinct user) from mysql.global_priv"
                    " where @@server_audit_logging and ifnull(@@server_audit_incl_users, '') = ''"
                    " and not find_in_set(user, replace(ifnull(@@server_audit_excl_users, ''), ' ', ','))"
                    " and (user like '" MARIA_ASYNC_USER_PREFIX "%%' or (user = '%s'"
                    " and user not in (select user from mysql.global_priv where host <> 'localhost')))",
                    d->settings.user);
        if (maria_query_has_row(m, "%s", logs_queries) &&
            maria_query_string(m, names, sizeof(names), "%s", question) && names[0] != '\0' &&
            maria_quote(names, '\'', quoted, sizeof(quoted)) &&
            maria_execute(
                    m,
                    "set global server_audit_excl_users = concat_ws(',', nullif(@@server_audit_excl_users, ''), %s)",
                    quoted))
                data_log_event(
                        d,
                        "added %s to server_audit_excl_users, because haven's periodic queries would fill the audit log",
                        names);
}
