/* Creates and repairs haven's MariaDB accounts. The accounts of a node can log in only from that node. SQL
 * statements contain the hash of the password, never the password itself.
 *
 * Earlier haven releases create, lock and unlock only accounts with the host '%'. If an account that is
 * restricted to one host existed as well, the server would use that account instead, and the earlier release
 * could not lock it. The accounts therefore keep the host '%' until all nodes are known to support restricted
 * accounts. */
#include "resource/database/mariadb/accounts.h"
#include "resource/database/mariadb/password_hash.h"
#include "resource/database/mariadb/mariadb.h"

#include "base/text.h"

#include <stdlib.h>
#include <string.h>

#define CHECK_MS 3000
/* How long a node must be refused under a host name before that name is admitted. A refusal can also be
 * caused by an outdated password, but then it ends sooner. */
#define NAMED_MS   5000
#define UNBLOCK_MS 20000
#define HOSTS_MAX  2

#define ACCESS_DENIED    1045
#define HOST_BLOCKED     1129
#define HOST_NOT_ALLOWED 1130
#define OPTION_PREVENTS  1290

/* Bits of "access" in mysql.global_priv. */
#define REPLICATION_SLAVE (UINT64_C(1) << 19)
#define SLAVE_MONITOR     (UINT64_C(1) << 38)

enum { COLUMN_USER, COLUMN_HOST, COLUMN_HASH, COLUMN_UNLOCKED, COLUMN_ACCESS, COLUMN_TLS, COLUMN_TABLES };

struct account {
        char user[64];
        bool confirms;
        size_t host_count;
        char host[HOSTS_MAX][MARIA_HOST];
};

struct pass {
        struct data *d;
        MYSQL_RES *existing;
        char hash[MARIA_HASH];
        bool changed;
};

static void describe_account(const struct data *d, uint8_t node, bool confirms, struct account *a)
{
        const struct maria *m = d->own;
        const char *address = d->settings.node[node].address, *source = m->accounts.source[node].host;

        text_format(a->user, sizeof(a->user), "%s%s", confirms ? MARIA_CONFIRM : MARIA_FOLLOW,
                    d->settings.node[node].name);
        a->confirms = confirms;
        a->host_count = 0;
        if (d->settings.node[node].name[0] == '\0' || address[0] == '\0')
                return;
        text_copy(a->host[a->host_count++], MARIA_HOST, m->accounts.any_host ? "%" : address);
        if (!m->accounts.any_host && source[0] != '\0')
                text_copy(a->host[a->host_count++], MARIA_HOST, source);
}

static MYSQL_RES *read_accounts(struct data *d)
{
        return maria_ask(
                maria_of(d),
                "select user, host, ifnull(json_value(priv, '$.authentication_string'), ''),"
                " ifnull(json_value(priv, '$.account_locked'), '0') in ('0', 'false'),"
                " ifnull(json_value(priv, '$.access'), 0), ifnull(json_value(priv, '$.ssl_type'), 0) > 0,"
                " (select count(*) from mysql.tables_priv t where t.host = p.host and t.db = 'mysql' and t.user = p.user)"
                " from mysql.global_priv p where user like '" MARIA_CONFIRM "%%' or user like '" MARIA_FOLLOW
                "%%' or (user = '%s' and host = 'localhost')",
                d->settings.user);
}

/* Returns the row of `user`@`host`, or NULL. If `host` is NULL, returns any unlocked account of the user. */
static MYSQL_ROW find(MYSQL_RES *existing, const char *user, const char *host)
{
        MYSQL_ROW row;

        mysql_data_seek(existing, 0);
        while ((row = mysql_fetch_row(existing)) != NULL)
                if (strcmp(row[COLUMN_USER], user) == 0 &&
                    (host == NULL ? row[COLUMN_UNLOCKED][0] == '1' : strcmp(row[COLUMN_HOST], host) == 0))
                        break;
        return row;
}

static bool is_intact(const struct pass *p, const struct account *a, MYSQL_ROW row)
{
        const struct maria *m = p->d->own;
        uint64_t needed = REPLICATION_SLAVE | (a->confirms ? 0 : SLAVE_MONITOR);

        return row != NULL && strcmp(row[COLUMN_HASH], p->hash) == 0 &&
               (strtoull(row[COLUMN_ACCESS], NULL, 10) & needed) == needed &&
               (row[COLUMN_TLS][0] == '1') == (p->d->settings.tls != DATA_TLS_PREFER) &&
               (a->confirms ||
                (row[COLUMN_UNLOCKED][0] == '1' && atoi(row[COLUMN_TABLES]) >= 1 + (m->recovery[0] != '\0')));
}

/* Must be called before an account is changed. Returns false if no change may be made because the account
 * table is empty, as it is while a dump is being restored. A dump creates the table first and fills it
 * afterwards, and a row that is added in between can make the restore fail. */
static bool begin_changes(struct pass *p)
{
        struct maria *m = maria_of(p->d);
        char count[32];

        if (p->changed)
                return true;
        if (!maria_ask_text(m, "select count(*) from mysql.global_priv", count, sizeof(count)) ||
            !maria_ask_text(m, "select " MARIA_RECOVERY_SQL, m->recovery, sizeof(m->recovery)))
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
static bool create_user(const struct pass *p, const char *user, const char *host, bool locked)
{
        struct maria *m = maria_of(p->d);
        bool tls = p->d->settings.tls != DATA_TLS_PREFER;

        if (maria_do(m, "create or replace user '%s'@'%s' identified by password '%s' require %s account %s",
                     user, host, p->hash, tls ? "ssl" : "none", locked ? "lock" : "unlock"))
                return true;
        return m->sql_code == OPTION_PREVENTS &&
               maria_do(
                       m,
                       "replace into mysql.global_priv values ('%s', '%s', json_object('access', 0, 'plugin',"
                       " 'mysql_native_password', 'authentication_string', '%s', 'ssl_type', %d, 'account_locked', %s))",
                       host, user, p->hash, tls, locked ? "true" : "false") &&
               maria_do(m, "flush local privileges");
}

static bool create_account(struct pass *p, const struct account *a, const char *host)
{
        struct maria *m = maria_of(p->d);
        bool locked = a->confirms && find(p->existing, a->user, NULL) == NULL;

        if (!begin_changes(p) || !create_user(p, a->user, host, locked) ||
            !maria_do(m, "alter user '%s'@'%s' password expire never", a->user, host) ||
            !maria_do(m, "grant replication slave%s on *.* to '%s'@'%s'",
                      a->confirms ? "" : ", slave monitor", a->user, host))
                return false;
        return a->confirms ||
               (maria_do(m, "grant select on mysql.event to '%s'@'%s'", a->user, host) &&
                (m->recovery[0] == '\0' ||
                 maria_do(m, "grant select on mysql.haven_recovery to '%s'@'%s'", a->user, host)));
}

static bool is_needed(const struct data *d, MYSQL_ROW row)
{
        bool confirms = strncmp(row[COLUMN_USER], MARIA_CONFIRM, strlen(MARIA_CONFIRM)) == 0;
        struct account a;

        if (strcmp(row[COLUMN_USER], d->settings.user) == 0)
                return true;
        uint8_t node = data_node_find(&d->settings,
                                      row[COLUMN_USER] + strlen(confirms ? MARIA_CONFIRM : MARIA_FOLLOW));
        if (node == DATA_NOBODY)
                return false;
        describe_account(d, node, confirms, &a);
        for (size_t i = 0; i < a.host_count; i++)
                if (strcmp(a.host[i], row[COLUMN_HOST]) == 0)
                        return true;
        return false;
}

/* Drops the accounts of former nodes, and the accounts whose host is not in use. The latter include the
 * accounts for any host ('%') once the accounts are restricted. */
static bool drop_unneeded(struct pass *p)
{
        char user[3 * MARIA_HOST], host[3 * MARIA_HOST];

        mysql_data_seek(p->existing, 0);
        for (MYSQL_ROW row; (row = mysql_fetch_row(p->existing)) != NULL;)
                if (!is_needed(p->d, row) && maria_quote(row[COLUMN_USER], '\'', user, sizeof(user)) &&
                    maria_quote(row[COLUMN_HOST], '\'', host, sizeof(host)) &&
                    !maria_do(maria_of(p->d), "drop user if exists %s@%s", user, host))
                        return false;
        return true;
}

/* Recreates haven-data's own account if it was dropped. The open session keeps its privileges, but without
 * the account the next connection would require a restart of the server. */
static bool restore_own_account(struct pass *p)
{
        struct maria *m = maria_of(p->d);
        const char *user = p->d->settings.user;

        return find(p->existing, user, "localhost") != NULL ||
               (begin_changes(p) &&
                maria_do(m, "create or replace user '%s'@'localhost' identified via unix_socket", user) &&
                maria_do(m, "grant all privileges on *.* to '%s'@'localhost' with grant option", user));
}

static bool holds_lock(struct maria *m, const char *prefix, const char *node)
{
        MYSQL_RES *result = maria_ask(m, "select is_used_lock('%s%s')", prefix, node);
        MYSQL_ROW row = result == NULL ? NULL : mysql_fetch_row(result);
        bool locked = row != NULL && row[0] != NULL;

        mysql_free_result(result);
        return locked;
}

static bool needs_any_host(struct data *d, MYSQL_RES *existing)
{
        struct maria *m = maria_of(d);
        bool found = false;

        mysql_data_seek(existing, 0);
        for (MYSQL_ROW row; !found && (row = mysql_fetch_row(existing)) != NULL;)
                found = strcmp(row[COLUMN_HOST], "%") == 0;
        if (!found)
                return false;
        if (!m->now.leads)
                return d->want.owner == DATA_NOBODY || !m->peer[d->want.owner].narrow;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (i != d->settings.self && d->settings.node[i].name[0] != '\0' &&
                    !holds_lock(m, MARIA_NARROW, d->settings.node[i].name))
                        return true;
        return false;
}

static bool announce_hosts(struct maria *m)
{
        return m->accounts.any_host ? maria_do(m, "do release_lock('" MARIA_NARROW "')")
                                    : maria_do(m, "do if(is_used_lock('" MARIA_NARROW "') is null,"
                                                  " get_lock('" MARIA_NARROW "', 0), 1)");
}

static bool correct_accounts(struct data *d, bool any_host, bool *ret_created)
{
        struct maria *m = maria_of(d);
        struct pass p = {.d = d, .existing = read_accounts(d)};
        bool good = p.existing != NULL && restore_own_account(&p);
        struct account a;

        if (good)
                m->accounts.any_host = any_host || needs_any_host(d, p.existing);
        maria_password_hash(m->password, p.hash);
        for (unsigned n = 0; good && n < 2 * DATA_NODES_MAX; n++) {
                describe_account(d, (uint8_t)(n / 2), n % 2 == 0, &a);
                for (size_t i = 0; good && i < a.host_count; i++)
                        if (!is_intact(&p, &a, find(p.existing, a.user, a.host[i])))
                                good = create_account(&p, &a, a.host[i]);
        }
        good = good && drop_unneeded(&p) && announce_hosts(m);
        mysql_free_result(p.existing);
        *ret_created = p.changed;
        return good;
}

bool maria_make_accounts(struct data *d)
{
        struct maria *m = maria_of(d);
        bool created;

        m->accounts.next = data_now_ms() + CHECK_MS;
        return maria_ask_text(m, "select " MARIA_RECOVERY_SQL, m->recovery, sizeof(m->recovery)) &&
               correct_accounts(d, false, &created);
}

/* A node of the current release holds its MARIA_NARROW lock, and a node of an earlier release holds only its
 * MARIA_CLONE lock. A node that holds neither has just disconnected, and must not be mistaken for a node of
 * an earlier release. */
bool maria_accounts_prepare_copy(struct data *d, uint8_t node)
{
        struct maria *m = maria_of(d);
        const char *name = d->settings.node[node].name;
        bool created;

        if (holds_lock(m, MARIA_NARROW, name))
                return true;
        if (holds_lock(m, MARIA_CLONE, name))
                return correct_accounts(d, true, &created);
        if (m->sql != NULL)
                text_format(m->sql_error, sizeof(m->sql_error), "%s has disconnected", name);
        return false;
}

static bool repair_now(struct data *d)
{
        struct maria *m = maria_of(d);
        bool was_open = m->accounts.any_host, created, good = correct_accounts(d, false, &created);

        if (good && was_open && !maria_of(d)->accounts.any_host)
                data_event(d, "restricted haven's database accounts to the addresses of the nodes");
        else if (good && created)
                data_event(
                        d,
                        "created haven's database accounts again, because some had been dropped or changed; do not drop or alter the accounts whose names begin with 'haven:'");
        else if (created && m->sql_code != m->accounts.error)
                data_event(
                        d,
                        "cannot repair haven's database accounts: %s; replicas might be unable to connect until this error is fixed",
                        m->sql_error);
        m->accounts.error = good ? 0 : m->sql_code;
        m->accounts.next = data_now_ms() + CHECK_MS;
        return good;
}

/* Returns true if a node that should be polling this server has no active session. A node polls twice per
 * second. An idle session does not count, because it can be left over from before the node lost power. */
static bool expected_node_is_missing(struct data *d)
{
        struct maria *m = maria_of(d);
        char question[256], id[24];

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                if (i == d->settings.self || d->settings.node[i].name[0] == '\0' ||
                    (!m->now.leads && i != d->want.owner))
                        continue;
                text_format(question, sizeof(question),
                            "select id from information_schema.processlist where user = '" MARIA_FOLLOW
                            "%s' and command not like 'Binlog%%' and time < 5",
                            d->settings.node[i].name);
                if (!maria_ask_text(m, question, id, sizeof(id)))
                        return true;
        }
        return false;
}

/* Unblocks all hosts if a node may have been blocked. With a low max_connect_errors, a few interrupted
 * handshakes lock a node out permanently. The server can neither list the blocked hosts nor unblock a single
 * one. */
static void unblock_nodes(struct data *d)
{
        struct maria *m = maria_of(d);
        char aborted[sizeof(m->accounts.aborted)];

        if (m->config.no_names || data_now_ms() < m->accounts.unblock_next || !expected_node_is_missing(d) ||
            !maria_ask_text(
                    m,
                    "select variable_value from information_schema.global_status where variable_name = 'aborted_connects'",
                    aborted, sizeof(aborted)) ||
            strcmp(aborted, m->accounts.aborted) == 0)
                return;
        text_copy(m->accounts.aborted, sizeof(m->accounts.aborted), aborted);
        m->accounts.unblock_next = data_now_ms() + UNBLOCK_MS;
        maria_do(m, "flush local hosts");
}

void maria_accounts_repair(struct data *d)
{
        const struct maria *m = maria_of(d);

        if (m->lock == NULL && data_now_ms() >= m->accounts.next && repair_now(d))
                unblock_nodes(d);
}

static bool set_lock(struct data *d, uint8_t node, const char *state)
{
        struct account a;

        describe_account(d, node, true, &a);
        for (size_t i = 0; i < a.host_count; i++)
                if (!maria_do(maria_of(d), "alter user '%s'@'%s' account %s", a.user, a.host[i], state))
                        return false;
        return true;
}

bool maria_accounts_admit(struct data *d, uint8_t node)
{
        if (!repair_now(d))
                return false;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                if (i != node && !set_lock(d, i, "lock"))
                        return false;
        return node == DATA_NOBODY || set_lock(d, node, "unlock");
}

/* Extracts the client's host from an error message. In every language, the message contains 'USER'@'HOST' or
 * 'HOST'. The connecting server adds its own prefix. */
static bool parse_host(unsigned code, const char *message, char host[static MARIA_HOST])
{
        const char *at = strstr(message, "message: "), *before = code == ACCESS_DENIED ? "'@'" : "'";

        if (at == NULL || (at = strstr(at, before)) == NULL)
                return false;
        at += strlen(before);
        /* The character set excludes the wildcards % and _. */
        size_t n = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789.:-");
        return n > 0 && at[n] == '\'' && text_format(host, MARIA_HOST, "%.*s", (int)n, at) == n;
}

/* MariaDB cannot bind its replication connection to an address, so the replica's routing table decides where
 * the connection comes from. That source address appears in the replica's error message. The message can be
 * trusted, because haven-data has read it from the server at the node's configured address. */
void maria_accounts_refused(struct data *d, uint8_t node, unsigned code, const char *message)
{
        struct maria *m = maria_of(d);
        typeof(m->accounts.source[0]) *source = &m->accounts.source[node];
        char host[MARIA_HOST];
        struct ip ip;

        /* The server blocks a host after max_connect_errors interrupted connections, for example from TCP
         * health checks. */
        if (code == HOST_BLOCKED)
                maria_do(m, "flush local hosts");
        if ((code != ACCESS_DENIED && code != HOST_NOT_ALLOWED) || !parse_host(code, message, host) ||
            strcmp(host, d->settings.node[node].address) == 0 || strcmp(host, source->host) == 0 ||
            strcmp(host, "localhost") == 0) {
                source->named_since = 0;
                return;
        }
        if (source->named_since == 0)
                source->named_since = data_now_ms();
        if (ip_parse(host, &ip) != 0 && data_now_ms() < source->named_since + NAMED_MS)
                return;
        text_copy(source->host, sizeof(source->host), host);
        data_event(
                d,
                "node %s connects for replication from an unexpected address, %s; haven now lets that node's database accounts log in from this address too",
                d->settings.node[node].name, host);
        maria_make_accounts(d); /* After a failure, maria_accounts_repair() tries again. */
}
