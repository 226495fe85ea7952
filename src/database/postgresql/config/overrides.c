/* Decides which of the user's PostgreSQL settings haven must override, and which settings it cannot work
 * with. */
#include "database/postgresql/config/settings.h"

#include "base/text.h"
#include "database/tls/certificate.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define MIB (1024ULL * 1024)

/* When and where an override is applied. */
enum override_mode {
        /* Override the parameter only if the user's value differs, normally in the generated
         * haven_postgresql.conf. Used mainly for parameters that need a restart. */
        OVERRIDE_IF_DIFFERENT,
        /* Always override the parameter, on the command line, so that a later reload of the user's files
         * cannot change the parameter. */
        OVERRIDE_ALWAYS,
        OVERRIDE_THIS_START, /* On the command line only, for the current start. */
};

static const struct {
        const char *name;
        uint32_t fallback;
} limit_parameters[PG_LIMIT_COUNT] = {{"max_connections", 100},
                                      {"max_worker_processes", 8},
                                      {"max_wal_senders", 10},
                                      {"max_prepared_transactions", 0},
                                      {"max_locks_per_transaction", 64}};

static const char *const recovery_targets[] = {"recovery_target", "recovery_target_lsn",
                                               "recovery_target_name", "recovery_target_time",
                                               "recovery_target_xid"};

static struct pg_overrides overrides;

static const struct pg_conf *get_user_conf(const struct data_context *d)
{
        return &pg_get_engine(d)->files.conf;
}

static void add_override(const struct data_context *d, const char *name, const char *fallback,
                         const char *value, enum override_mode place, const char *why)
{
        const struct pg_conf_entry *user = pg_conf_find(get_user_conf(d), name);
        const char *was = user == nullptr ? fallback : user->value;
        bool same = strcmp(value, "on") == 0 ? pg_conf_is_on(was) : strcmp(value, was) == 0;

        if ((same && place != OVERRIDE_ALWAYS) || overrides.count == PG_OVERRIDES_MAX)
                return;
        struct pg_override *o = &overrides.item[overrides.count++];
        *o = (struct pg_override){.name = name,
                                  .reason = why,
                                  .user_entry = user,
                                  .in_file = place == OVERRIDE_IF_DIFFERENT,
                                  .on_command_line = place != OVERRIDE_IF_DIFFERENT ||
                                                     (user != nullptr && user->in_auto_conf),
                                  .differs = !same};
        text_copy(o->value, sizeof(o->value), value);
        text_copy(o->original, sizeof(o->original), was);
}

static void add_numeric_override(const struct data_context *d, const char *name, uint32_t fallback,
                                 uint32_t value, enum override_mode place, const char *why)
{
        char was[16], text[16];

        text_format(was, sizeof(was), "%u", fallback);
        text_format(text, sizeof(text), "%u", value);
        if (value != pg_conf_number(get_user_conf(d), name, fallback))
                add_override(d, name, was, text, place, why);
}

static bool list_covers_address(const char *list, const struct ip *ip)
{
        char item[256], text[IP_TEXT_SIZE];
        struct ip listed;

        while (pg_conf_next_item(&list, item, sizeof(item))) {
                if (strcmp(item, "*") == 0 ||
                    (strcmp(item, "localhost") == 0 && strcmp(ip_format(ip, text), "127.0.0.1") == 0))
                        return true;
                if (ip_parse(item, &listed) == 0 &&
                    (ip_equal(&listed, ip) || ip_equal(&listed, &(struct ip){.family = ip->family})))
                        return true;
        }
        return false;
}

static void add_address_if_missing(char *list, size_t size, const struct ip *ip)
{
        size_t n = strlen(list);
        char text[IP_TEXT_SIZE];

        if (!list_covers_address(list, ip))
                text_format(list + n, size - n, "%s%s", n == 0 ? "" : ", ", ip_format(ip, text));
}

static void override_connection_settings(const struct data_context *d)
{
        const struct data_settings *s = &d->settings;
        char list[sizeof(overrides.item[0].value)], item[PG_PATH_SIZE];
        const char *sockets = pg_conf_value(get_user_conf(d), "unix_socket_directories", "/");
        struct ip own;

        text_copy(list, sizeof(list), pg_conf_value(get_user_conf(d), "listen_addresses", "localhost"));
        if (ip_parse(data_node_address(&s->node[s->self]), &own) == 0)
                add_address_if_missing(list, sizeof(list), &own);
        for (size_t i = 0; i < s->virtual_ips.count; i++)
                add_address_if_missing(list, sizeof(list), &s->virtual_ips.ip[i]);
        add_override(d, "listen_addresses", "localhost", list, OVERRIDE_IF_DIFFERENT,
                     "replicas connect to the node's address, and clients to the virtual IP");
        if (s->port != 0)
                add_numeric_override(d, "port", 5432, s->port, OVERRIDE_IF_DIFFERENT,
                                     "haven.conf sets the port");
        if (!pg_conf_next_item(&sockets, item, sizeof(item)))
                add_override(d, "unix_socket_directories", "", s->data, OVERRIDE_IF_DIFFERENT,
                             "haven connects through a Unix socket");
        add_override(d, "hba_file", "", PG_DATA_PATH(d, PG_HBA_FILE), OVERRIDE_IF_DIFFERENT, nullptr);
}

static void override_tls_settings(const struct data_context *d)
{
        static const char why[] = "this node cannot encrypt replication with IPsec";
        const char *certificate = pg_conf_is_on(pg_conf_value(get_user_conf(d), "ssl", "off"))
                                          ? nullptr
                                          : data_provide_certificate(d);

        if (certificate == nullptr)
                return;
        add_override(d, "ssl", "off", "on", OVERRIDE_IF_DIFFERENT, why);
        add_override(d, "ssl_cert_file", "server.crt", certificate, OVERRIDE_IF_DIFFERENT, why);
        add_override(d, "ssl_key_file", "server.key", certificate, OVERRIDE_IF_DIFFERENT, why);
        add_override(d, "ssl_ca_file", "", "", OVERRIDE_IF_DIFFERENT, why);
        add_override(d, "ssl_crl_file", "", "", OVERRIDE_IF_DIFFERENT, why);
}

static uint32_t count_nodes(const struct data_context *d)
{
        uint32_t n = 0;

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                n += d->settings.node[i].name[0] != '\0';
        return n;
}

const char *pg_limit_name(int limit)
{
        return limit_parameters[limit].name;
}

/* haven raises max_wal_senders to at least the number of nodes plus 2. Besides the replicas' own WAL senders,
 * pg_basebackup needs two and haven's queries need one. */
uint32_t pg_limit_configured_value(const struct data_context *d, int limit)
{
        uint32_t value = pg_conf_number(get_user_conf(d), limit_parameters[limit].name,
                                        limit_parameters[limit].fallback);
        uint32_t minimum =
                strcmp(limit_parameters[limit].name, "max_wal_senders") == 0 ? count_nodes(d) + 2 : 0;

        return value > minimum ? value : minimum;
}

uint32_t pg_limit_in_control_file(const struct pg_control_data *control, int limit)
{
        const uint32_t values[PG_LIMIT_COUNT] = {control->max_connections, control->max_workers,
                                                 control->max_wal_senders, control->max_prepared_xacts,
                                                 control->max_locks};

        return values[limit];
}

static void override_max_settings(const struct data_context *d, const struct pg_control_data *control)
{
        for (int i = 0; i < PG_LIMIT_COUNT; i++) {
                uint32_t wanted = pg_limit_configured_value(d, i);

                add_numeric_override(d, limit_parameters[i].name, limit_parameters[i].fallback, wanted,
                                     OVERRIDE_IF_DIFFERENT, "the replicas need WAL senders");
                if (control != nullptr && pg_limit_in_control_file(control, i) > wanted)
                        add_numeric_override(d, limit_parameters[i].name, limit_parameters[i].fallback,
                                             pg_limit_in_control_file(control, i), OVERRIDE_THIS_START,
                                             nullptr);
        }
        if (pg_conf_number(get_user_conf(d), "max_replication_slots", 10) < count_nodes(d))
                add_numeric_override(d, "max_replication_slots", 10, count_nodes(d), OVERRIDE_IF_DIFFERENT,
                                     "each replica needs a replication slot");
}

static unsigned long long clamp(unsigned long long value, unsigned long long minimum,
                                unsigned long long maximum)
{
        return value < minimum ? minimum : value > maximum ? maximum : value;
}

/* Sizes WAL retention (wal_keep_size and max_slot_wal_keep_size) according to the size of the disk. haven
 * respects the administrator's choice, and keeps a wal_keep_size that is larger than haven's or was set with
 * ALTER SYSTEM, and any explicit max_slot_wal_keep_size. */
static void override_wal_retention(const struct data_context *d)
{
        const struct pg_conf_entry *keep = pg_conf_find(get_user_conf(d), "wal_keep_size");
        unsigned long long whole = 0;
        struct statvfs disk;
        char text[32];

        if (statvfs(d->settings.data, &disk) == 0)
                whole = (unsigned long long)disk.f_blocks * disk.f_frsize / MIB;
        text_format(text, sizeof(text), "%lluMB", clamp(whole / 50, 128, 1024));
        if (keep == nullptr ||
            (!keep->in_auto_conf && pg_conf_parse_megabytes(keep->value) < pg_conf_parse_megabytes(text)))
                add_override(d, "wal_keep_size", "0", text, OVERRIDE_IF_DIFFERENT,
                             "a former primary needs its recent WAL to rejoin without a full copy");
        text_format(text, sizeof(text), "%lluMB", clamp(whole / 10, 256, 65536));
        if (pg_conf_find(get_user_conf(d), "max_slot_wal_keep_size") == nullptr)
                add_override(
                        d, "max_slot_wal_keep_size", "-1", text, OVERRIDE_IF_DIFFERENT,
                        "WAL kept for a failed node must not fill the disk. The limit also applies to your own replication slots; to change it, set the parameter in postgresql.conf");
}

static void override_recovery_settings(const struct data_context *d)
{
        static const char timing[] =
                "a replica must report its position every second, and reconnect quickly after a failover";

        add_override(d, "hot_standby", "on", "on", OVERRIDE_IF_DIFFERENT,
                     "haven must run queries on a replica to monitor it");
        add_override(d, "wal_log_hints", "off", "on", OVERRIDE_IF_DIFFERENT, "pg_rewind requires it");
        add_override(d, "full_page_writes", "on", "on", OVERRIDE_ALWAYS, "pg_rewind requires it");
        if (strcasecmp(pg_conf_value(get_user_conf(d), "wal_level", ""), "minimal") == 0)
                add_override(d, "wal_level", "", "replica", OVERRIDE_IF_DIFFERENT, "replication requires it");
        add_override(d, "wal_receiver_timeout", "1min", "5s", OVERRIDE_ALWAYS, timing);
        add_override(d, "wal_receiver_status_interval", "10s", "1s", OVERRIDE_ALWAYS, timing);
        add_override(d, "wal_retrieve_retry_interval", "5s", "1s", OVERRIDE_ALWAYS, timing);
        add_override(d, "recovery_target_timeline", "latest", "latest", OVERRIDE_IF_DIFFERENT,
                     "a replica must follow each new primary");
        for (size_t i = 0; i < ARRAY_SIZE(recovery_targets); i++)
                add_override(d, recovery_targets[i], "", "", OVERRIDE_IF_DIFFERENT,
                             "a recovery target would end replication and prevent a promotion");
        add_override(d, "promote_trigger_file", "", "", OVERRIDE_IF_DIFFERENT,
                     "only haven may promote the server");
        /* Turn restore_command off for a former primary. haven must see that the server has reached the end
         * of its own WAL before it can compare that WAL with the new primary's, and a slow restore_command
         * would hide that. */
        if (pg_has_marker(d, PG_MARKER_PROMOTED))
                add_override(
                        d, "restore_command", "", "", OVERRIDE_THIS_START,
                        "a former primary must replay only its own WAL before it rejoins (this applies to the first start "
                        "after the server was the primary)");
}

const struct pg_overrides *pg_overrides_compute(const struct data_context *d,
                                                const struct pg_control_data *control)
{
        overrides.count = 0;
        override_connection_settings(d);
        override_tls_settings(d);
        override_recovery_settings(d);
        override_wal_retention(d);
        override_max_settings(d, control);
        return &overrides;
}

const struct pg_override *pg_override_find(const struct pg_overrides *all, const char *name)
{
        for (size_t i = 0; i < all->count; i++)
                if (strcmp(all->item[i].name, name) == 0)
                        return &all->item[i];
        return nullptr;
}

bool pg_is_same_file(const char *a, const char *b)
{
        char x[PATH_MAX], y[PATH_MAX];

        return realpath(a, x) != nullptr && realpath(b, y) != nullptr && strcmp(x, y) == 0;
}

bool pg_config_prevents_start(const struct data_context *d, char to[static DATA_TEXT_SIZE])
{
        const struct pg_conf_entry *e = pg_conf_find(get_user_conf(d), "data_directory");
        char path[PG_PATH_SIZE];

        if (e != nullptr && !e->in_auto_conf && !pg_is_same_file(e->value, d->settings.data)) {
                text_format(
                        to, DATA_TEXT_SIZE,
                        "data_directory is %s in %s line %u, but the setting 'data' in haven.conf is %s; set both to the same directory",
                        e->value, e->file, e->line, d->settings.data);
                return true;
        }
        /* Refuse an unfinished point-in-time recovery. haven would start the server as a standby, which would
         * replay past the recovery target. */
        for (size_t i = 0; i < ARRAY_SIZE(recovery_targets); i++)
                if (pg_conf_value(get_user_conf(d), recovery_targets[i], "")[0] != '\0' &&
                    access(pg_data_path(d, "recovery.signal", path), F_OK) == 0) {
                        text_format(
                                to, DATA_TEXT_SIZE,
                                "a point-in-time recovery is unfinished (%s is set, and %s exists); start "
                                "PostgreSQL without haven and let it complete the recovery",
                                recovery_targets[i], path);
                        return true;
                }
        return false;
}

bool pg_config_prevents_tls(const struct data_context *d, char to[static DATA_TEXT_SIZE])
{
        if (d->settings.tls != DATA_TLS_PREFER &&
            !pg_conf_is_on(pg_conf_value(get_user_conf(d), "ssl", "off")))
                text_format(
                        to, DATA_TEXT_SIZE,
                        "the setting 'replication-tls' requires TLS, but ssl is off in %s, so no replica could connect to this server; set ssl = on and configure a certificate",
                        pg_get_engine(d)->install.config);
        else if (d->settings.tls == DATA_TLS_VERIFY && access(d->settings.ca, R_OK) == -1)
                text_format(
                        to, DATA_TEXT_SIZE,
                        "user %s cannot read the replication-ca file %s; make sure that the file exists and is readable by that user",
                        d->settings.user, d->settings.ca);
        else
                return false;
        return true;
}
