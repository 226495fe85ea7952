/* `haven files`: lists the quarantined files of this node's mirrored directories, that is, files whose
 * changes never reached the active node. With --force or --accept-loss, the command instead stores that
 * instruction in an extended attribute of the mirrored directory, where haven-mirror reads it. The command
 * therefore does not require a running havend. */
#include "tools/cli/offline.h"

#include "api/print.h"
#include "base/child/run.h"
#include "base/cleanup.h"
#include "base/parse.h"
#include "base/path.h"
#include "base/text.h"
#include "config/parser/syntax_tree.h"
#include "config/schema/schema.h"
#include "mirror/fs/private_mount.h"
#include "mirror/ipc.h"
#include "mirror/net/keys.h"
#include "mirror/request/format.h"
#include "net/heartbeat/key.h"
#include "resource/types/volume/settings.h"
#include "tools/cli/json_result.h"

#include <errno.h>
#include <fts.h>
#include <inttypes.h>
#include <limits.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- DRBD snapshots --- */

/* Before a resynchronization overwrites changes that only this node has, haven saves them in an LVM snapshot
 * (src/database/drbd/snapshot.c). */

#define LVM_TIMEOUT          span_s(20)
#define LVM_OUTPUT_SIZE      (256 * 1024)
#define LVM_NAME_SIZE        128
#define SNAPSHOT_NAME_MARKER ".haven-"

struct lvm_snapshot {
        char volume_group[LVM_NAME_SIZE], name[LVM_NAME_SIZE], origin[LVM_NAME_SIZE], used_percent[32];
        uint64_t size;
};

/* Parses a line of `lvs` output, such as "  vg0/files.haven-7.129-20261224-023100/files/33554432/12.50".
 * Returns false unless the line describes one of haven's snapshots. */
static bool parse_snapshot_line(const char *line, struct lvm_snapshot *ret)
{
        struct lvm_snapshot s = {0};

        if (sscanf(line, " %127[^/ \n]/%127[^/ \n]/%127[^/ \n]/%" SCNu64 "/%31[^/ \n]", s.volume_group,
                   s.name, s.origin, &s.size, s.used_percent) < 4 ||
            strstr(s.name, SNAPSHOT_NAME_MARKER) == nullptr)
                return false;
        *ret = s;
        return true;
}

#define BACKING_DISK(r)                                                                                      \
        ((r)->kind == RESOURCE_VOLUME ? PATH_FORMAT(VOLUME_RUN_DIR "/%s/disk", (r)->name) : (r)->drbd.disk)

/* Returns true if the snapshot's origin is the backing device of the DRBD resource. Device numbers are
 * compared, because a device can have many names. */
static bool is_snapshot_of_resource(const struct config_resource *r, const struct lvm_snapshot *s)
{
        char path[2 * LVM_NAME_SIZE + 16];
        struct stat a, b;

        text_format(path, sizeof(path), "/dev/%s/%s", s->volume_group, s->origin);
        return stat(path, &a) == 0 && stat(BACKING_DISK(r), &b) == 0 && a.st_rdev == b.st_rdev;
}

static void print_snapshot(const struct lvm_snapshot *s, json_t *to)
{
        char path[2 * LVM_NAME_SIZE + 16];

        text_format(path, sizeof(path), "/dev/%s/%s", s->volume_group, s->name);
        if (to)
                json_array_append_new(to,
                                      json_pack("{s:s, s:I, s:f}", "path", path, "size", (json_int_t)s->size,
                                                "used_percent", strtod(s->used_percent, nullptr)));
        else
                printf("  %12" PRIu64 "  %s, %s %% used\n", s->size, path,
                       s->used_percent[0] ? s->used_percent : "0");
}

static size_t list_snapshots(const struct config_resource *r, const char *message, json_t *to,
                             struct lvm_snapshot *ret_last)
{
        struct lvm_snapshot s;
        size_t count = 0;

        for (const char *at = message; *at; at += strcspn(at, "\n"), at += *at == '\n') {
                if (!parse_snapshot_line(at, &s) || !is_snapshot_of_resource(r, &s))
                        continue;
                print_snapshot(&s, to);
                *ret_last = s;
                count++;
        }
        return count;
}

static void print_snapshot_advice(const struct config_group *g, const struct lvm_snapshot *s)
{
        const struct config_resource *mounted = config_first_filesystem(g);
        const char *type = mounted && mounted->filesystem.fstype[0] ? mounted->filesystem.fstype : "ext4";

        printf("  A snapshot holds changes that only this node had before DRBD resynchronized the node.\n"
               "  To inspect a snapshot and then remove it:\n"
               "    mount -t %s -o ro%s /dev/%s/%s /mnt\n"
               "    lvremove %s/%s\n"
               "  A snapshot that is 100 %% used has overflowed, and its contents are lost.\n",
               type, strcmp(type, "xfs") == 0 ? ",nouuid" : "", s->volume_group, s->name, s->volume_group,
               s->name);
}

/* Runs `lvs`, and stores its output in `message`. Returns NULL on success, or the reason for the failure. */
static const char *query_logical_volumes(char message[static LVM_OUTPUT_SIZE])
{
        char *lvm = access("/sbin/lvm", X_OK) == 0 ? "/sbin/lvm" : "/usr/sbin/lvm";
        struct child_run run = {.argv = (char *[]){lvm, "lvs", "--config",
                                                   "devices { filter=[\"r|/dev/drbd.*|\"] }", "--noheadings",
                                                   "--nosuffix", "--units", "b", "--separator", "/", "-o",
                                                   "vg_name,lv_name,origin,lv_size,data_percent", nullptr},
                                .limit = LVM_TIMEOUT,
                                .output = message,
                                .size = LVM_OUTPUT_SIZE};

        if (geteuid() != 0)
                return "permission denied; run as root";
        if (access(lvm, X_OK) == -1)
                return nullptr; /* Without LVM, there are no snapshots. */
        return child_run(&run) == 0 && run.status == 0
                       ? nullptr
                       : "the LVM command 'lvs' failed; run it to see the error";
}

/* Lists the LVM snapshots that haven has kept for a volume or a drbd resource. Appends the list to the JSON array `all`,
 * or prints text if `all` is NULL. */
static enum cli_status cli_show_drbd_snapshots(const struct config_group *g, const struct config_resource *r,
                                               json_t *all)
{
        json_t *snapshots = all ? json_array() : nullptr;
        struct lvm_snapshot last = {0};
        auto_free char *message = config_xcalloc(1, LVM_OUTPUT_SIZE);

        if (!all)
                printf("%s %s\n", config_resource_type_name(r->kind), r->name);
        const char *unknown = query_logical_volumes(message);
        size_t count = list_snapshots(r, message, snapshots, &last);
        if (unknown && count == 0) {
                json_decref(snapshots);
                return cli_fail("cannot list the snapshots of %s: %s", BACKING_DISK(r), unknown);
        }
        if (all)
                json_array_append_new(all, json_pack("{s:s, s:o}", config_resource_type_name(r->kind),
                                                     r->name, "snapshots", snapshots));
        else if (count > 0)
                print_snapshot_advice(g, &last);
        else
                puts("  no snapshots on this node; haven-volume(8) shows how to read a copy that is not synchronous");
        return CLI_OK;
}

/* --- Receivers --- */

static bool has_receiver(const struct config_resource *r, const char *name)
{
        return text_is_listed(name, config_as_mirror(r)->receivers);
}

/* Prints those settings of the mirror that also apply on a receiver, a server outside the cluster that gets a
 * copy of the files. Settings that have their default value are omitted. */
static void print_receiver_settings(const struct config_resource *r)
{
        struct setting_target from = {.object = (void *)r};
        const struct config_setting *setting;

        for (size_t i = 0; (setting = schema_next_setting("mirror", nullptr, &i));) {
                const char *name = config_receiver_setting_name(setting);
                auto_free char *text = name ? config_format_setting(setting, &from) : nullptr;
                if (text && text[0] && strcmp(text, "{}") != 0)
                        printf("    %s = %s\n", name, text);
        }
}

static void print_mirror_section(const struct config *c, const struct config_group *g,
                                 const struct config_resource *r, const char *receiver,
                                 const uint8_t secret[static MIRROR_KEY_SIZE])
{
        char name[MIRROR_NAME_SIZE], key[2 * MIRROR_KEY_SIZE + 1], address[IP_TEXT_SIZE];
        uint8_t own[MIRROR_KEY_SIZE];
        const char *separator = "";

        mirror_format_name(c->cluster, g->name, r->name, name);
        mirror_derive_receiver_key(secret, name, receiver, own);
        sodium_bin2hex(key, sizeof(key), own, sizeof(own));
        fputs("mirror ", stdout);
        config_print_quoted(r->name, stdout);
        fputs(" {\n    name = ", stdout);
        config_print_quoted(name, stdout);
        fputs("\n    owners = {", stdout);
        for (size_t i = 0; i < g->node_count; i++) {
                const struct ip *ip = config_node_ip(&c->node[g->node[i]]);
                if (!ip)
                        continue;
                printf("%s%s", separator, ip_format(ip, address));
                separator = ", ";
        }
        printf("}\n    port = %d\n    key = %s\n", config_as_mirror(r)->port, key);
        print_receiver_settings(r);
        puts("}");
        sodium_memzero(key, sizeof(key));
        sodium_memzero(own, sizeof(own));
}

/* Prints the configuration file for a server that receives mirrored files without being a node. */
static enum cli_status cli_print_receiver_config(const struct config *c, const char *receiver)
{
        char why[KEY_ERROR_SIZE], data[KEY_REPLICATION_PASSWORD_SIZE];
        uint8_t secret[MIRROR_KEY_SIZE];
        struct keyring keys;
        size_t count = 0;

        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        count += has_receiver(&c->group[g].resource[i], receiver);
        if (count == 0)
                return cli_fail(
                        "%s has no mirror with receivers = {%s}; add that setting to a mirror section and run 'haven "
                        "reload'",
                        c->path, receiver);
        if (key_load(c->key_path, &keys, why) < 0)
                return cli_fail("%s", why);
        key_derive_replication_password(&keys, data);
        mirror_derive_node_key(data, secret);
        printf("# Install as /etc/haven/mirror.conf on %s with mode 0600. The keys in this file give "
               "read access to the mirrored files.\n"
               "receiver = %s\n",
               receiver, receiver);
        for (size_t g = 0; g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++)
                        if (has_receiver(&c->group[g].resource[i], receiver))
                                print_mirror_section(c, &c->group[g], &c->group[g].resource[i], receiver,
                                                     secret);
        key_wipe(&keys);
        sodium_memzero(data, sizeof(data));
        sodium_memzero(secret, sizeof(secret));
        return CLI_OK;
}

/* --- Quarantined files --- */

#define QUARANTINE_PATH_COUNT 2

/* Builds the two possible paths of the quarantine directory for the mirrored directory `path`. The quarantine
 * holds files whose changes never reached the active node. It is inside the mirrored directory if that is a
 * mount point, and otherwise next to it (src/mirror/fs/tree.h). Both paths can exist, for example if
 * the directory's disk was not mounted for some time. */
static void build_quarantine_paths(const char *path, char quarantine[static QUARANTINE_PATH_COUNT][PATH_MAX])
{
        const char *name = strrchr(path, '/') + 1;

        text_format(quarantine[0], PATH_MAX, "%s/.haven/aside", path);
        text_format(quarantine[1], PATH_MAX, "%.*s.haven/%s/aside", (int)(name - path), path, name);
}

static int compare_by_name(const FTSENT **a, const FTSENT **b)
{
        return strcmp((*a)->fts_name, (*b)->fts_name);
}

struct file_totals {
        unsigned long long files, bytes;
};

static void list_quarantined_files(const char *quarantine, json_t *to, struct file_totals *found)
{
        char *paths[] = {(char *)quarantine, nullptr};
        FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, compare_by_name);

        for (FTSENT *e; walk && (e = fts_read(walk));) {
                if (e->fts_info == FTS_D || e->fts_info == FTS_DP || e->fts_level < 1)
                        continue;
                long long size = e->fts_statp ? (long long)e->fts_statp->st_size : 0;
                found->files++;
                found->bytes += (unsigned long long)size;
                if (to) {
                        json_array_append_new(
                                to, request_set_file_name(json_pack("{s:I}", "size", (json_int_t)size),
                                                          "path", e->fts_path));
                        continue;
                }
                print_line(stdout, 0, "  %12lld  %s", size, e->fts_path);
        }
        if (walk)
                fts_close(walk);
}

static enum cli_status show_mirror_quarantine(const struct config_resource *r, json_t *all)
{
        char quarantine[QUARANTINE_PATH_COUNT][PATH_MAX];
        json_t *files = all ? json_array() : nullptr;
        struct file_totals found = {0};
        const char *first = "";

        if (!all)
                printf("%s\n", r->name);
        build_quarantine_paths(r->name, quarantine);
        for (int i = 0; i < QUARANTINE_PATH_COUNT; i++) {
                if (access(quarantine[i], R_OK | X_OK) == 0) {
                        list_quarantined_files(quarantine[i], files, &found);
                        first = first[0] ? first : quarantine[i];
                } else if (errno == EACCES) {
                        json_decref(files);
                        return cli_fail("cannot read %s: permission denied; run as root", quarantine[i]);
                }
        }
        if (all)
                json_array_append_new(
                        all, json_pack("{s:s, s:s, s:o}", "mirror", r->name, "aside", first, "files", files));
        else if (found.files)
                printf("  %llu quarantined files, %llu bytes. These files contain changes that never reached the active node.\n"
                       "  Run 'haven mirror restore --quarantined %s' or 'haven mirror discard %s'.\n",
                       found.files, found.bytes, r->name, r->name);
        else
                puts("  no quarantined files on this node");
        return CLI_OK;
}

static enum cli_status store_mirror_command(const char *path, const char *word)
{
        int error = mirror_set_command_xattr(path, word);

        return error ? cli_fail("cannot apply --force or --accept-loss to mirror %s: %s%s", path,
                                strerror(-error), error == -EPERM ? "; run as root" : "")
                     : CLI_OK;
}

static bool has_force_or_accept_loss(const struct arguments *a)
{
        return a->given[OPTION_FORCE] || a->given[OPTION_ACCEPT_LOSS];
}

static bool is_resource_selected(const struct arguments *a, const struct config_resource *r)
{
        size_t n = a->count ? strlen(a->positional[0]) : 0;

        while (n > 1 && a->positional[0][n - 1] == '/')
                n--;
        return (r->kind == RESOURCE_MIRROR ||
                (resource_kind_uses_drbd(r->kind) && !has_force_or_accept_loss(a))) &&
               (a->count == 0 || (strlen(r->name) == n && strncmp(r->name, a->positional[0], n) == 0));
}

enum cli_status command_files(const struct command *command, const struct arguments *a)
{
        bool orders = has_force_or_accept_loss(a);
        enum cli_status status = CLI_OK;
        size_t count = 0;

        if (orders && a->count == 0)
                return command_usage_error(
                        command,
                        "--force and --accept-loss require a DIRECTORY: specify the path of the mirrored directory");
        if (a->given[OPTION_JSON] && (orders || a->given[OPTION_RECEIVER]) && !cli_result_begin())
                return CLI_FAILED;
        auto_config struct config *c = cli_load_config_file(nullptr);
        if (c && a->given[OPTION_RECEIVER])
                return cli_print_receiver_config(c, a->value[OPTION_RECEIVER]);
        json_t *all = a->given[OPTION_JSON] && !orders ? json_array() : nullptr;
        for (size_t g = 0; c && g < c->group_count; g++)
                for (size_t i = 0; i < c->group[g].resource_count; i++) {
                        const struct config_resource *r = &c->group[g].resource[i];
                        if (!is_resource_selected(a, r))
                                continue;
                        count++;
                        if (orders)
                                status = cli_result_mark_changed_if_ok(store_mirror_command(
                                        r->name, a->given[OPTION_FORCE] ? "new" : "take"));
                        else if ((r->kind != RESOURCE_MIRROR ? cli_show_drbd_snapshots(&c->group[g], r, all)
                                                             : show_mirror_quarantine(r, all)) != CLI_OK)
                                status = CLI_FAILED;
                }
        if (all)
                cli_print_json(all, JSON_INDENT(2));
        json_decref(all);
        if (c && count == 0)
                status =
                        a->count
                                ? cli_fail(
                                          "%s has no mirror%s section named %s; 'haven files' without an argument lists the names",
                                          c->path, orders ? "" : ", volume or drbd", a->positional[0])
                                : cli_fail(
                                          "%s has no mirror; to add one, write 'mirror /srv/www { }' in a group",
                                          c->path);
        return c ? status : CLI_FAILED;
}
