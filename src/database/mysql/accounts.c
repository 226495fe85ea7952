/* Creates and repairs haven's MySQL accounts. mysql_family/family.h explains the two accounts of each node, which can log
 * in only from that node. The clone plugin cannot choose its source address, so its account exists for each address
 * from which a node can connect.
 *
 * MySQL salts its password hashes. To recognize a changed password or cluster key, an account gets a comment with a
 * digest of both, as the last step of its creation. */
#include "database/mysql/mysqld.h"

#include "base/parse.h"
#include "base/text.h"

#include <sodium.h>
#include <string.h>

#define CHECK_INTERVAL_MS   3000
#define UNBLOCK_INTERVAL_MS 20000
#define ACCOUNTS_MAX        (3 * DATA_NODES_MAX + DATA_ADDRESSES_MAX)
#define KEY_TAG_SIZE        33
#define SEAL_SQL            "sha2(concat(hex(authentication_string), '%s'), 256)"

enum { COLUMN_USER, COLUMN_HOST, COLUMN_UNLOCKED, COLUMN_INTACT };

struct account {
        char user[MARIA_USER_SIZE], host[IP_TEXT_SIZE];
        const char *privileges;
};

struct account_list {
        size_t count;
        struct account account[ACCOUNTS_MAX];
};

static void add_account(struct account_list *list, const char *user, const char *host, const char *privileges)
{
        struct account *a = &list->account[list->count++];

        text_copy(a->user, sizeof(a->user), user);
        text_copy(a->host, sizeof(a->host), host);
        a->privileges = privileges;
}

static const struct account_list *list_needed_accounts(const struct data_settings *s)
{
        static struct account_list list;
        char user[MARIA_USER_SIZE], host[IP_TEXT_SIZE];

        list.count = 0;
        for (uint8_t i = 0; i < DATA_NODES_MAX; i++) {
                const char *address = s->node[i].address;

                if (s->node[i].name[0] == '\0' || address[0] == '\0')
                        continue;
                add_account(&list, maria_account_name(s, MARIA_SYNC_USER_PREFIX, i, user), address,
                            "replication slave");
                add_account(&list, maria_account_name(s, MARIA_ASYNC_USER_PREFIX, i, user), address,
                            "replication slave, replication client, event");
                add_account(&list, MYSQLD_CLONE_USER, address, "backup_admin");
        }
        for (size_t i = 0; i < s->sources.count; i++)
                add_account(&list, MYSQLD_CLONE_USER, ip_format(&s->sources.ip[i], host), "backup_admin");
        return &list;
}

/* Identifies the password without revealing it. */
static const char *compute_key_tag(const struct maria_engine *m, char tag[static KEY_TAG_SIZE])
{
        uint8_t hash[(KEY_TAG_SIZE - 1) / 2];

        crypto_generichash(hash, sizeof(hash), (const uint8_t *)m->password, strlen(m->password), nullptr, 0);
        return sodium_bin2hex(tag, KEY_TAG_SIZE, hash, sizeof(hash));
}

static MYSQL_RES *read_accounts(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);
        char tag[KEY_TAG_SIZE];

        return maria_query(
                m,
                "select user, host, account_locked = 'N', ifnull(user_attributes ->> '$.metadata.comment' = " SEAL_SQL
                " and password_expired = 'N' and case when user = '" MYSQLD_CLONE_USER
                "' then account_locked = 'N' and exists"
                " (select 1 from mysql.global_grants g where g.user = u.user and g.host = u.host and priv = 'BACKUP_ADMIN')"
                " when user like '" MARIA_SYNC_USER_PREFIX "%%' then repl_slave_priv = 'Y'"
                " else account_locked = 'N' and repl_slave_priv = 'Y' and repl_client_priv = 'Y' and event_priv = 'Y' end, 0)"
                " from mysql.user u where user like '" MARIA_SYNC_USER_PREFIX
                "%%' or user like '" MARIA_ASYNC_USER_PREFIX "%%'"
                " or user = '" MYSQLD_CLONE_USER "' or (user = '%s' and host = 'localhost')",
                compute_key_tag(m, tag), d->settings.user);
}

static MYSQL_ROW find_row(MYSQL_RES *existing, const char *user, const char *host)
{
        MYSQL_ROW row;

        mysql_data_seek(existing, 0);
        while ((row = mysql_fetch_row(existing)) != nullptr &&
               (strcmp(row[COLUMN_USER], user) != 0 || strcmp(row[COLUMN_HOST], host) != 0))
                ;
        return row;
}

/* Runs a statement that ends with the account of `row` and with `rest`. */
static bool execute_for_row(struct maria_engine *m, const char *verb, MYSQL_ROW row, const char *rest)
{
        char user[3 * MARIA_HOST_SIZE], host[3 * MARIA_HOST_SIZE];

        return maria_quote(row[COLUMN_USER], '\'', user, sizeof(user)) &&
               maria_quote(row[COLUMN_HOST], '\'', host, sizeof(host)) &&
               maria_execute(m, "%s %s@%s %s", verb, user, host, rest);
}

/* super_read_only also stops haven's own account changes. mysqld_prepare_server() turns it on again, and a client's
 * write in between causes a full copy, like any other write to a replica. */
static bool allow_account_changes(struct mysqld_engine *y)
{
        if (y->super_read_only && !maria_execute(&y->base, "set global super_read_only = 0"))
                return false;
        y->super_read_only = false;
        return true;
}

/* `old` is the account as it exists, or NULL. An account that may acknowledge commits keeps its lock state. The
 * account is unlocked last, because a session keeps the global privileges with which it has logged in. */
static bool create_account(struct maria_engine *m, const struct account *a, MYSQL_ROW old)
{
        bool locked = text_starts_with(a->user, MARIA_SYNC_USER_PREFIX) &&
                      (old == nullptr || old[COLUMN_UNLOCKED][0] != '1');
        char tag[KEY_TAG_SIZE], seal[80];

        return (old == nullptr || execute_for_row(m, "drop user if exists", old, "")) &&
               maria_execute(
                       m,
                       "create user '%s'@'%s' identified with caching_sha2_password by '%s' require ssl password expire never account lock",
                       a->user, a->host, m->password) &&
               maria_execute(m, "grant %s on *.* to '%s'@'%s'", a->privileges, a->user, a->host) &&
               maria_query_string(m, seal, sizeof(seal),
                                  "select " SEAL_SQL " from mysql.user where user = '%s' and host = '%s'",
                                  compute_key_tag(m, tag), a->user, a->host) &&
               maria_execute(m, "alter user '%s'@'%s' account %s comment '%s'", a->user, a->host,
                             locked ? "lock" : "unlock", seal);
}

/* The open session keeps its privileges, but the next connection would require a restart of the server. */
static bool create_own_account(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        return maria_execute(m, "create user '%s'@'localhost' identified with auth_socket",
                             d->settings.user) &&
               maria_execute(m, "grant all privileges on *.* to '%s'@'localhost' with grant option",
                             d->settings.user);
}

static MYSQL_ROW find_unneeded_row(const struct data_settings *s, const struct account_list *needed,
                                   MYSQL_RES *existing)
{
        mysql_data_seek(existing, 0);
        for (MYSQL_ROW row; (row = mysql_fetch_row(existing)) != nullptr;) {
                bool is_needed = strcmp(row[COLUMN_USER], s->user) == 0;

                for (size_t i = 0; !is_needed && i < needed->count; i++)
                        is_needed = strcmp(row[COLUMN_USER], needed->account[i].user) == 0 &&
                                    strcmp(row[COLUMN_HOST], needed->account[i].host) == 0;
                if (!is_needed)
                        return row;
        }
        return nullptr;
}

static enum data_step_result result_of_change(bool succeeded)
{
        return succeeded ? DATA_STEP_PENDING : DATA_STEP_FAILED;
}

/* Changes only one account, because each statement waits for the disk, and the main loop must keep running. */
static enum data_step_result correct_one_account(struct data_context *d, MYSQL_RES *existing)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        const struct account_list *needed = list_needed_accounts(&d->settings);
        MYSQL_ROW row;

        if (find_row(existing, d->settings.user, "localhost") == nullptr)
                return result_of_change(allow_account_changes(y) && create_own_account(d));
        for (const struct account *a = needed->account; a < needed->account + needed->count; a++)
                if ((row = find_row(existing, a->user, a->host)) == nullptr || row[COLUMN_INTACT][0] != '1')
                        return result_of_change(allow_account_changes(y) && create_account(&y->base, a, row));
        if ((row = find_unneeded_row(&d->settings, needed, existing)) != nullptr)
                return result_of_change(allow_account_changes(y) &&
                                        execute_for_row(&y->base, "drop user if exists", row, ""));
        return DATA_STEP_DONE;
}

enum data_step_result mysqld_accounts_reconcile(struct data_context *d)
{
        struct mysqld_engine *y = mysqld_get_engine(d);
        bool was_protected = mysqld_get_engine(d)->super_read_only;
        auto_free_result MYSQL_RES *existing = read_accounts(d);
        enum data_step_result step =
                existing == nullptr ? DATA_STEP_FAILED : correct_one_account(d, existing);

        if (was_protected && !y->super_read_only && y->base.sql != nullptr)
                y->super_read_only = maria_execute(&y->base, "set global super_read_only = 1");
        return step;
}

/* With max_connect_errors, interrupted handshakes lock a host out permanently. The server cannot unblock a single
 * host, so all are unblocked while a node that should be polling this server has no session. */
static void unblock_hosts_if_needed(struct data_context *d)
{
        struct maria_engine *m = maria_get_engine(d);

        if (m->config.skip_name_resolve || data_now_ms() < m->accounts.unblock_next)
                return;
        m->accounts.unblock_next = data_now_ms() + UNBLOCK_INTERVAL_MS;
        if (maria_is_any_node_not_polling(d))
                maria_execute(m, "set global host_cache_size = @@global.host_cache_size");
}

void mysqld_accounts_repair(struct data_context *d)
{
        static bool changed;
        struct maria_engine *m = maria_get_engine(d);

        if (m->lock_conn != nullptr || data_now_ms() < m->accounts.next_check)
                return;
        enum data_step_result step = mysqld_accounts_reconcile(d);
        if (step == DATA_STEP_FAILED && m->sql != nullptr && m->sql_code != m->accounts.error)
                data_log_event(
                        d,
                        "cannot repair haven's database accounts: %s; replicas might be unable to connect until this error is fixed",
                        m->sql_error);
        if (step == DATA_STEP_DONE && changed)
                data_log_event(
                        d,
                        "created haven's database accounts again, because some had been dropped or changed; do not drop or alter the accounts whose names begin with 'haven:'");
        if (step == DATA_STEP_DONE)
                unblock_hosts_if_needed(d);
        changed = step == DATA_STEP_PENDING;
        m->accounts.error = step == DATA_STEP_FAILED ? m->sql_code : 0;
        m->accounts.next_check = changed ? 0 : data_now_ms() + CHECK_INTERVAL_MS;
}

/* The other accounts are locked first, so that two are never unlocked together. */
bool mysqld_unlock_only_account(struct data_context *d, uint8_t node)
{
        struct maria_engine *m = maria_get_engine(d);
        auto_free_result MYSQL_RES *existing = read_accounts(d);
        MYSQL_ROW chosen = nullptr;
        bool good = existing != nullptr;

        for (MYSQL_ROW row; good && (row = mysql_fetch_row(existing)) != nullptr;) {
                if (!text_starts_with(row[COLUMN_USER], MARIA_SYNC_USER_PREFIX))
                        continue;
                if (node != DATA_NO_NODE &&
                    maria_node_of_account(&d->settings, row[COLUMN_USER], MARIA_SYNC_USER_PREFIX) == node &&
                    strcmp(row[COLUMN_HOST], d->settings.node[node].address) == 0)
                        chosen = row;
                else if (row[COLUMN_UNLOCKED][0] == '1')
                        good = execute_for_row(m, "alter user", row, "account lock");
        }
        if (good && chosen != nullptr && chosen[COLUMN_UNLOCKED][0] != '1')
                good = execute_for_row(m, "alter user", chosen, "account unlock");
        return good;
}
