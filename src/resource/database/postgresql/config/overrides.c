/* Decides which of the user's PostgreSQL settings haven must override, and which settings it cannot work
 * with. */
#include "resource/database/postgresql/config/settings.h"

#include "base/text.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define MIB (1024ULL * 1024)

/* When and where an override is applied. */
enum place {
        /* Only if the user's value differs, and normally in haven's main file. Used mainly for parameters
         * that need a restart. */
        IF_DIFFERENT,
        /* Always, and on the command line, so that a later reload of the user's files cannot change the
         * parameter. */
        ALWAYS,
        ONE_START, /* On the command line only, for the current start. */
};

static const struct {
        const char *name;
        uint32_t fallback;
} limits[PG_LIMITS] = {{"max_connections", 100},
                       {"max_worker_processes", 8},
                       {"max_wal_senders", 10},
                       {"max_prepared_transactions", 0},
                       {"max_locks_per_transaction", 64}};

static const char *const recovery_targets[] = {"recovery_target", "recovery_target_lsn",
                                               "recovery_target_name", "recovery_target_time",
                                               "recovery_target_xid"};

static struct pg_overrides result;

static const struct pg_conf *conf_of(const struct data *d)
{
        return &pg_of(d)->files.conf;
}

static void override(const struct data *d, const char *name, const char *fallback, const char *value,
                     enum place place, const char *why)
{
        const struct pg_entry *user = pg_conf_find(conf_of(d), name);
        const char *was = user == NULL ? fallback : user->value;
        bool same = strcmp(value, "on") == 0 ? pg_conf_is_on(was) : strcmp(value, was) == 0;

        if ((same && place != ALWAYS) || result.count == PG_OVERRIDES_MAX)
                return;
        struct pg_override *o = &result.item[result.count++];
        *o = (struct pg_override){.name = name,
                                  .why = why,
                                  .user = user,
                                  .in_file = place == IF_DIFFERENT,
                                  .on_command_line = place != IF_DIFFERENT || (user != NULL && user->altered),
                                  .changes = !same};
        text_copy(o->value, sizeof(o->value), value);
        text_copy(o->was, sizeof(o->was), was);
}

static void override_number(const struct data *d, const char *name, uint32_t fallback, uint32_t value,
                            enum place place, const char *why)
{
        char was[16], text[16];

        text_format(was, sizeof(was), "%u", fallback);
        text_format(text, sizeof(text), "%u", value);
        if (value != pg_conf_number(conf_of(d), name, fallback))
                override(d, name, was, text, place, why);
}

static bool list_covers(const char *list, const struct ip *ip)
{
        char item[256], text[IP_TEXT];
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

static void list_add(char *list, size_t size, const struct ip *ip)
{
        size_t n = strlen(list);
        char text[IP_TEXT];

        if (!list_covers(list, ip))
                text_format(list + n, size - n, "%s%s", n == 0 ? "" : ", ", ip_format(ip, text));
}

static void override_addresses(const struct data *d)
{
        const struct data_settings *s = &d->settings;
        char list[sizeof(result.item[0].value)], path[PG_PATH], item[PG_PATH];
        const char *sockets = pg_conf_value(conf_of(d), "unix_socket_directories", "/");
        struct ip own;

        text_copy(list, sizeof(list), pg_conf_value(conf_of(d), "listen_addresses", "localhost"));
        if (ip_parse(data_node_address(&s->node[s->self]), &own) == 0)
                list_add(list, sizeof(list), &own);
        for (size_t i = 0; i < s->virtual_ips.count; i++)
                list_add(list, sizeof(list), &s->virtual_ips.ip[i]);
        override(d, "listen_addresses", "localhost", list, IF_DIFFERENT,
                 "replicas connect to the node's address, and clients to the virtual IP");
        if (s->port != 0)
                override_number(d, "port", 5432, s->port, IF_DIFFERENT, "haven.conf sets the port");
        if (!pg_conf_next_item(&sockets, item, sizeof(item)))
                override(d, "unix_socket_directories", "", s->data, IF_DIFFERENT,
                         "haven connects through a Unix socket");
        override(d, "hba_file", "", pg_path(d, PG_HBA_FILE, path), IF_DIFFERENT, NULL);
}

static uint32_t count_nodes(const struct data *d)
{
        uint32_t n = 0;

        for (uint8_t i = 0; i < DATA_NODES_MAX; i++)
                n += d->settings.node[i].name[0] != '\0';
        return n;
}

const char *pg_limit_name(int limit)
{
        return limits[limit].name;
}

/* max_wal_senders has a minimum, because a copy of the data takes two WAL senders and haven's own queries
 * take one. */
uint32_t pg_limit_wanted(const struct data *d, int limit)
{
        uint32_t value = pg_conf_number(conf_of(d), limits[limit].name, limits[limit].fallback);
        uint32_t least = strcmp(limits[limit].name, "max_wal_senders") == 0 ? count_nodes(d) + 2 : 0;

        return value > least ? value : least;
}

uint32_t pg_limit_recorded(const struct pg_control *control, int limit)
{
        const uint32_t values[PG_LIMITS] = {control->connections, control->workers, control->senders,
                                            control->prepared, control->locks};

        return values[limit];
}

static void override_limits(const struct data *d, const struct pg_control *control)
{
        for (int i = 0; i < PG_LIMITS; i++) {
                uint32_t wanted = pg_limit_wanted(d, i);

                override_number(d, limits[i].name, limits[i].fallback, wanted, IF_DIFFERENT,
                                "the replicas need WAL senders");
                if (control != NULL && pg_limit_recorded(control, i) > wanted)
                        override_number(d, limits[i].name, limits[i].fallback, pg_limit_recorded(control, i),
                                        ONE_START, NULL);
        }
        if (pg_conf_number(conf_of(d), "max_replication_slots", 10) < count_nodes(d))
                override_number(d, "max_replication_slots", 10, count_nodes(d), IF_DIFFERENT,
                                "each replica needs a replication slot");
}

static unsigned long long clamp(unsigned long long value, unsigned long long least, unsigned long long most)
{
        return value < least ? least : value > most ? most : value;
}

/* Sizes WAL retention (wal_keep_size and max_slot_wal_keep_size) according to the size of the disk. These
 * values are left alone as the administrator's decision: a wal_keep_size that is larger than haven's or was
 * set with ALTER SYSTEM, and any explicit max_slot_wal_keep_size. */
static void override_retention(const struct data *d)
{
        const struct pg_entry *keep = pg_conf_find(conf_of(d), "wal_keep_size");
        unsigned long long whole = 0;
        struct statvfs disk;
        char text[32];

        if (statvfs(d->settings.data, &disk) == 0)
                whole = (unsigned long long)disk.f_blocks * disk.f_frsize / MIB;
        text_format(text, sizeof(text), "%lluMB", clamp(whole / 50, 128, 1024));
        if (keep == NULL || (!keep->altered && pg_conf_megabytes(keep->value) < pg_conf_megabytes(text)))
                override(d, "wal_keep_size", "0", text, IF_DIFFERENT,
                         "a former primary needs its recent WAL to rejoin without a full copy");
        text_format(text, sizeof(text), "%lluMB", clamp(whole / 10, 256, 65536));
        if (pg_conf_find(conf_of(d), "max_slot_wal_keep_size") == NULL)
                override(
                        d, "max_slot_wal_keep_size", "-1", text, IF_DIFFERENT,
                        "WAL kept for a failed node must not fill the disk. The limit also applies to your own replication slots; to change it, set the parameter in postgresql.conf");
}

static void override_recovery(const struct data *d)
{
        static const char timing[] =
                "a replica must report its position every second, and reconnect quickly after a failover";

        override(d, "hot_standby", "on", "on", IF_DIFFERENT,
                 "haven must run queries on a replica to monitor it");
        override(d, "wal_log_hints", "off", "on", IF_DIFFERENT, "pg_rewind requires it");
        override(d, "full_page_writes", "on", "on", ALWAYS, "pg_rewind requires it");
        if (strcasecmp(pg_conf_value(conf_of(d), "wal_level", ""), "minimal") == 0)
                override(d, "wal_level", "", "replica", IF_DIFFERENT, "replication requires it");
        override(d, "wal_receiver_timeout", "1min", "5s", ALWAYS, timing);
        override(d, "wal_receiver_status_interval", "10s", "1s", ALWAYS, timing);
        override(d, "wal_retrieve_retry_interval", "5s", "1s", ALWAYS, timing);
        override(d, "recovery_target_timeline", "latest", "latest", IF_DIFFERENT,
                 "a replica must follow each new primary");
        for (size_t i = 0; i < COUNT(recovery_targets); i++)
                override(d, recovery_targets[i], "", "", IF_DIFFERENT,
                         "a recovery target would end replication and prevent a promotion");
        override(d, "promote_trigger_file", "", "", IF_DIFFERENT, "only haven may promote the server");
        /* Turn restore_command off for a former primary. haven must see that the server has reached the end
         * of its own WAL before it can compare the histories, and a slow restore_command would hide that. */
        if (pg_has_mark(d, PG_MARK_PROMOTED))
                override(
                        d, "restore_command", "", "", ONE_START,
                        "a former primary must replay only its own WAL before it rejoins (this applies to the first start "
                        "after the server was the primary)");
}

const struct pg_overrides *pg_overrides_make(const struct data *d, const struct pg_control *control)
{
        result.count = 0;
        override_addresses(d);
        override_recovery(d);
        override_retention(d);
        override_limits(d, control);
        return &result;
}

const struct pg_override *pg_override_find(const struct pg_overrides *all, const char *name)
{
        for (size_t i = 0; i < all->count; i++)
                if (strcmp(all->item[i].name, name) == 0)
                        return &all->item[i];
        return NULL;
}

bool pg_is_same_file(const char *a, const char *b)
{
        char x[PATH_MAX], y[PATH_MAX];

        return realpath(a, x) != NULL && realpath(b, y) != NULL && strcmp(x, y) == 0;
}

bool pg_prevents_start(const struct data *d, char to[static DATA_TEXT])
{
        const struct pg_entry *e = pg_conf_find(conf_of(d), "data_directory");
        char path[PG_PATH];

        if (e != NULL && !e->altered && !pg_is_same_file(e->value, d->settings.data)) {
                text_format(
                        to, DATA_TEXT,
                        "data_directory is %s in %s line %u, but the setting 'data' in haven.conf is %s; set both to the same directory",
                        e->value, e->file, e->line, d->settings.data);
                return true;
        }
        /* Refuse an unfinished point-in-time recovery. haven would start the server as a standby, which would
         * replay past the recovery target. */
        for (size_t i = 0; i < COUNT(recovery_targets); i++)
                if (pg_conf_value(conf_of(d), recovery_targets[i], "")[0] != '\0' &&
                    access(pg_path(d, "recovery.signal", path), F_OK) == 0) {
                        text_format(
                                to, DATA_TEXT,
                                "a point-in-time recovery is unfinished (%s is set, and %s exists); start "
                                "PostgreSQL without haven and let it complete the recovery",
                                recovery_targets[i], path);
                        return true;
                }
        return false;
}

bool pg_prevents_tls(const struct data *d, char to[static DATA_TEXT])
{
        if (d->settings.tls != DATA_TLS_PREFER && !pg_conf_is_on(pg_conf_value(conf_of(d), "ssl", "off")))
                text_format(
                        to, DATA_TEXT,
                        "the setting 'replication-tls' requires TLS, but ssl is off in %s, so no replica could connect to this server; set ssl = on and configure a certificate",
                        pg_of(d)->place.config);
        else if (d->settings.tls == DATA_TLS_VERIFY && access(d->settings.ca, R_OK) == -1)
                text_format(
                        to, DATA_TEXT,
                        "user %s cannot read the replication-ca file %s; make sure that the file exists and is readable by that user",
                        d->settings.user, d->settings.ca);
        else
                return false;
        return true;
}
