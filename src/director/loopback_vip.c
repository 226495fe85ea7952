/* Adds a virtual IP to the loopback interface, and manages the ARP sysctls that keep the machine from
 * answering ARP requests for it. See loopback_vip.h. */
#include "director/loopback_vip.h"

#include "base/file.h"
#include "base/path.h"
#include "base/text.h"
#include "net/address/netlink/interfaces.h"
#include "net/address/netlink/netlink.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STATE_FILE_MAX         16384
#define VIP_RESOURCES_MAX      64
#define SAVED_SYSCTLS_MAX      64
#define VIP_RESOURCE_NAME_SIZE 192

/* The minimum sysctl values with which the machine neither answers ARP requests for the virtual IP nor uses
 * that address in its own ARP requests. */
static const struct {
        const char *name;
        long minimum;
} arp_sysctls[] = {
        {"arp_ignore", 1},
        {"arp_announce", 2},
};

struct vip_resource {
        char name[VIP_RESOURCE_NAME_SIZE];
        char scope[IFNAMSIZ]; /* "all", an interface, or "-" if no sysctls are needed */
};

struct saved_sysctl {
        char scope[IFNAMSIZ];
        char name[16];
        long value;
};

struct saved_state {
        size_t user_count, original_count;
        struct vip_resource user[VIP_RESOURCES_MAX];
        struct saved_sysctl original[SAVED_SYSCTLS_MAX];
};

/* The state file. A line "user NAME SCOPE" records a resource that needs the sysctls of SCOPE (an interface
 * or "all"). A line "found SCOPE SETTING VALUE" records the original value of a sysctl. */

static void parse_state_line(struct saved_state *saved, const char *line)
{
        struct vip_resource user = {0};
        struct saved_sysctl found = {0};

        if (saved->user_count < VIP_RESOURCES_MAX &&
            sscanf(line, "user %191s %15s", user.name, user.scope) == 2)
                saved->user[saved->user_count++] = user;
        else if (saved->original_count < SAVED_SYSCTLS_MAX &&
                 sscanf(line, "found %15s %15s %ld", found.scope, found.name, &found.value) == 3)
                saved->original[saved->original_count++] = found;
}

static int read_state_file(const char *path, struct saved_state *ret_state)
{
        char text[STATE_FILE_MAX + 1], *save = nullptr;
        ssize_t n = file_read_text(path, text, sizeof(text));

        *ret_state = (struct saved_state){0};
        if (n < 0)
                return n == -ENOENT ? 0 : (int)n;
        for (char *line = strtok_r(text, "\n", &save); line; line = strtok_r(nullptr, "\n", &save))
                parse_state_line(ret_state, line);
        return 0;
}

static int write_state_file(const char *path, const struct saved_state *saved)
{
        char text[STATE_FILE_MAX];

        if (saved->user_count == 0 && saved->original_count == 0)
                return unlink(path) == -1 && errno != ENOENT ? -errno : 0;
        FILE *to = fmemopen(text, sizeof(text), "w");
        if (!to)
                return -errno;
        for (size_t i = 0; i < saved->user_count; i++)
                fprintf(to, "user %s %s\n", saved->user[i].name, saved->user[i].scope);
        for (size_t i = 0; i < saved->original_count; i++)
                fprintf(to, "found %s %s %ld\n", saved->original[i].scope, saved->original[i].name,
                        saved->original[i].value);
        long n = ftell(to);
        if (fclose(to) == EOF || n <= 0 || (size_t)n >= sizeof(text))
                return -EFBIG;
        return file_replace(path, text, (size_t)n, 0600);
}

static struct vip_resource *find_vip_resource(struct saved_state *saved, const char *name)
{
        for (size_t i = 0; i < saved->user_count; i++)
                if (strcmp(saved->user[i].name, name) == 0)
                        return &saved->user[i];
        return nullptr;
}

static bool are_interface_sysctls_needed(const struct saved_state *saved, const char *scope)
{
        for (size_t i = 0; i < saved->user_count; i++)
                if (strcmp(saved->user[i].scope, scope) == 0)
                        return true;
        return false;
}

/* --- ARP sysctls --- */

static const char *get_sysctl_interface(const struct loopback_vip *l)
{
        if (l->ip.family != AF_INET)
                return "-";
        return l->device[0] ? l->device : "all";
}

static int read_sysctl(const char *scope, const char *name, long *ret_value)
{
        char text[32];
        int error =
                file_read_line(PATH_FORMAT("/proc/sys/net/ipv4/conf/%s/%s", scope, name), text, sizeof(text));

        *ret_value = strtol(text, nullptr, 10);
        return error;
}

static int write_sysctl(const char *scope, const char *name, long value)
{
        char text[32];

        snprintf(text, sizeof(text), "%ld\n", value);
        return file_write_value(PATH_FORMAT("/proc/sys/net/ipv4/conf/%s/%s", scope, name), text);
}

static bool is_sysctl_saved(const struct saved_state *saved, const char *scope, const char *name)
{
        for (size_t i = 0; i < saved->original_count; i++)
                if (strcmp(saved->original[i].scope, scope) == 0 &&
                    strcmp(saved->original[i].name, name) == 0)
                        return true;
        return false;
}

/* Records in the state file that the resource l->user needs the ARP sysctls, and what their original values
 * are. This must happen before the sysctls are changed, so that the original values can be restored after a
 * crash. */
static int save_original_sysctls(struct saved_state *saved, const struct loopback_vip *l, char *why)
{
        const char *scope = get_sysctl_interface(l);
        bool fresh = !find_vip_resource(saved, l->user);

        if (fresh && saved->user_count == VIP_RESOURCES_MAX)
                return -ENOSPC;
        if (fresh) {
                struct vip_resource *u = &saved->user[saved->user_count++];
                text_copy(u->name, sizeof(u->name), l->user);
                text_copy(u->scope, sizeof(u->scope), scope);
        }
        for (size_t i = 0; l->ip.family == AF_INET && i < ARRAY_SIZE(arp_sysctls); i++) {
                struct saved_sysctl f = {0};
                if (is_sysctl_saved(saved, scope, arp_sysctls[i].name))
                        continue;
                int error = read_sysctl(scope, arp_sysctls[i].name, &f.value);
                if (!error && saved->original_count == SAVED_SYSCTLS_MAX)
                        error = -ENOSPC;
                if (error) {
                        snprintf(
                                why, LOOPBACK_MESSAGE_SIZE,
                                "cannot read net.ipv4.conf.%s.%s: %s; haven needs this sysctl to hide the virtual IP from ARP; check that the interface exists",
                                scope, arp_sysctls[i].name, strerror(-error));
                        return error;
                }
                text_copy(f.scope, sizeof(f.scope), scope);
                text_copy(f.name, sizeof(f.name), arp_sysctls[i].name);
                saved->original[saved->original_count++] = f;
                fresh = true;
        }
        return fresh ? write_state_file(l->state_path, saved) : 0;
}

/* Raises the ARP sysctls to their minimum values. Returns 1 if anything was changed, 0 if not, or a negative
 * errno. */
static int suppress_arp(const struct loopback_vip *l, char *why)
{
        const char *scope = get_sysctl_interface(l);
        int changed = 0;

        for (size_t i = 0; l->ip.family == AF_INET && i < ARRAY_SIZE(arp_sysctls); i++) {
                long value = 0;
                int error = read_sysctl(scope, arp_sysctls[i].name, &value);
                if (!error && value < arp_sysctls[i].minimum) {
                        error = write_sysctl(scope, arp_sysctls[i].name, arp_sysctls[i].minimum);
                        changed = 1;
                }
                if (error) {
                        snprintf(
                                why, LOOPBACK_MESSAGE_SIZE,
                                "cannot set net.ipv4.conf.%s.%s to %ld: %s; this sysctl hides the virtual IP from ARP; set it manually, or make /proc/sys writable",
                                scope, arp_sysctls[i].name, arp_sysctls[i].minimum, strerror(-error));
                        return error;
                }
        }
        return changed;
}

/* Restores the original values of the ARP sysctls that no resource needs anymore. If an interface has
 * disappeared, there is nothing to restore for it. */
static int restore_sysctls(struct saved_state *saved, char *why)
{
        int error = 0;
        size_t left = 0;

        for (size_t i = 0; i < saved->original_count; i++) {
                const struct saved_sysctl *f = &saved->original[i];
                int failed = are_interface_sysctls_needed(saved, f->scope)
                                     ? -EBUSY
                                     : write_sysctl(f->scope, f->name, f->value);
                if (failed == 0 || failed == -ENOENT)
                        continue;
                saved->original[left++] = *f;
                if (failed == -EBUSY)
                        continue;
                error = failed;
                snprintf(
                        why, LOOPBACK_MESSAGE_SIZE,
                        "cannot reset net.ipv4.conf.%s.%s to %ld: %s; restore this previous value manually with sysctl",
                        f->scope, f->name, f->value, strerror(-failed));
        }
        saved->original_count = left;
        return error;
}

/* --- the address --- */

static uint8_t host_prefix_length(const struct ip *ip)
{
        return ip->family == AF_INET6 ? 128 : 32;
}

static int check_address_exists(struct netlink *n, const struct ip *ip, bool *ret_there)
{
        struct interfaces all = {0};
        int error = netlink_dump(n, RTM_GETADDR, interfaces_on_message, &all);

        *ret_there = interfaces_has_address(&all, if_nametoindex("lo"), ip);
        interfaces_free(&all);
        return error;
}

static int add_address(struct netlink *n, const struct ip *ip)
{
        const struct netlink_address wanted = {.ip = *ip,
                                               .prefix = host_prefix_length(ip),
                                               .ifindex = if_nametoindex("lo"),
                                               .valid_s = NETLINK_INFINITE_LIFETIME,
                                               .passive = true};

        return netlink_address_set(n, &wanted);
}

/* Adds the address to the loopback interface. Returns 1 if it was added, 0 if it was already there, or a
 * negative errno. */
static int ensure_address(const struct ip *ip)
{
        struct netlink n;
        bool there = false;
        int error = netlink_open(&n);

        if (error)
                return error;
        error = check_address_exists(&n, ip, &there);
        if (!error && !there) {
                error = add_address(&n, ip);
                error = error ? error : 1;
        }
        netlink_close(&n);
        return error;
}

static int remove_address(const struct ip *ip)
{
        struct netlink n;
        int error = netlink_open(&n);

        if (error)
                return error;
        error = netlink_address_remove(&n, ip, host_prefix_length(ip), if_nametoindex("lo"));
        netlink_close(&n);
        return error == -EADDRNOTAVAIL ? 0 : error;
}

/* --- public functions --- */

int loopback_vip_add(const struct loopback_vip *l, char why[static LOOPBACK_MESSAGE_SIZE])
{
        struct saved_state saved;
        int error = read_state_file(l->state_path, &saved), silenced = 0;

        why[0] = '\0';
        if (!error)
                error = save_original_sysctls(&saved, l, why);
        if (error) {
                if (!why[0])
                        snprintf(why, LOOPBACK_MESSAGE_SIZE, "%s: %s", l->state_path, strerror(-error));
                return error;
        }
        silenced = suppress_arp(l, why);
        if (silenced < 0)
                return silenced;
        int added = ensure_address(&l->ip);
        if (added < 0) {
                snprintf(why, LOOPBACK_MESSAGE_SIZE,
                         "cannot add the virtual IP to the loopback interface lo: %s", strerror(-added));
                return added;
        }
        if (added)
                snprintf(why, LOOPBACK_MESSAGE_SIZE,
                         "the virtual IP was missing from the loopback interface lo");
        else if (silenced)
                snprintf(
                        why, LOOPBACK_MESSAGE_SIZE,
                        "the sysctl arp_ignore or arp_announce, which hides the virtual IP from ARP, was lowered by "
                        "another program or an operator");
        return added || silenced;
}

int loopback_vip_remove(const struct loopback_vip *l, char why[static LOOPBACK_MESSAGE_SIZE])
{
        struct saved_state saved;
        int error = read_state_file(l->state_path, &saved);
        struct vip_resource *u = error ? nullptr : find_vip_resource(&saved, l->user);

        why[0] = '\0';
        if (!error && !u)
                /* This resource never added the address. If the address is on lo, something else put it
                 * there, so leave it. */
                return 0;
        if (!error)
                error = remove_address(&l->ip);
        if (error) {
                snprintf(
                        why, LOOPBACK_MESSAGE_SIZE,
                        "cannot remove the virtual IP from the loopback interface lo: %s; remove it with 'ip address del'",
                        strerror(-error));
                return error;
        }
        *u = saved.user[--saved.user_count];
        int failed = restore_sysctls(&saved, why);
        error = write_state_file(l->state_path, &saved);
        if (error && !failed)
                snprintf(why, LOOPBACK_MESSAGE_SIZE, "%s: %s", l->state_path, strerror(-error));
        return failed ? failed : error;
}

bool loopback_vip_exists(const struct loopback_vip *l)
{
        struct saved_state saved;
        struct netlink n;
        bool there = false;

        if (read_state_file(l->state_path, &saved) < 0 || !find_vip_resource(&saved, l->user) ||
            netlink_open(&n) < 0)
                return false;
        if (check_address_exists(&n, &l->ip, &there) < 0)
                there = false;
        netlink_close(&n);
        return there;
}
