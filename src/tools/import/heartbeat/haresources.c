/* Imports Heartbeat's haresources. Each line becomes a group with its addresses, services, scripts and file
 * systems. Called from heartbeat.c. */
#include "tools/import/heartbeat/heartbeat_internal.h"

#include "base/parse.h"
#include "base/text.h"
#include "config/resource/ocf.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Heartbeat's resource scripts that only call an OCF agent. `parameter` lists the agent's parameters in the
 * order of the script's arguments. */
static const struct ocf_wrapper_script {
        const char *name;
        const char *parameter[4];
        bool holds_data; /* the resource holds data, and must never run on two nodes at once */
} ocf_wrappers[] = {
        {"Filesystem", {"device", "directory", "fstype", "options"}, true},
        {"LVM", {"volgrpname"}, true},
        {"Raid1", {"raidconf", "raiddev"}, true},
        {"MailTo", {"email", "subject"}, false},
        {"Delay", {"startdelay", "stopdelay"}, false},
        {"IPsrcaddr", {"ipaddress"}, false},
        {"apache", {"configfile"}, false},
        {"db2", {"instance"}, true},
        {"Xinetd", {"service"}, false},
        {"portblock", {"protocol", "portno", "action"}, false},
        {"ServeRAID", {"serveraid", "mergegroup"}, true},
};

struct haresources_line {
        struct heartbeat_importer *importer;
        struct directive *directive;
        struct import_item *group;
        bool holds_data;
        bool has_shared_disk; /* the group contains a file system on a shared disk */
};

/* Returns whether a word of haresources is a bare IP address. */
static bool is_address(const char *word)
{
        int dots = 0;

        for (const char *c = word; *c; c++)
                dots += *c == '.' && isdigit((unsigned char)c[1]);
        return isdigit((unsigned char)word[0]) && dots >= 3;
}

/* Imports an address of the form IP[/BITS[/IF[:LABEL]][/BROADCAST]]. */
static void convert_address(struct haresources_line *l, const char *text)
{
        struct import *im = l->importer->im;
        size_t length =
                strlen(text) -
                (strlen(text) > 2 && strchr(text, '.') && strcmp(text + strlen(text) - 2, "::") == 0 ? 2 : 0);
        char *copy = arena_strndup(&im->arena, text, length), *address = strsep(&copy, "/"),
             *bits = strsep(&copy, "/"), *device = strsep(&copy, "/");
        const struct machine_address *network = nullptr;
        struct ip ip;

        if (ip_parse(address, &ip) == 0 && (!bits || !*bits))
                network = import_find_local_network(im, &ip);
        const char *prefix = bits && *bits ? import_netmask_to_prefix(im, bits)
                             : network     ? arena_format(&im->arena, "%d", network->prefix_length)
                                           : "PREFIX";
        struct import_item *a = import_add_section(im, l->group, "address",
                                                   arena_format(&im->arena, "%s/%s", address, prefix));
        if (device && *device && !isdigit((unsigned char)*device)) {
                const char *label = import_interface_label(device);
                import_set_value(im, a, "device", "%s",
                                 arena_strndup(&im->arena, device, strcspn(device, ":")));
                if (*label && ip_parse(address, &ip) == 0 && ip.family == AF_INET)
                        import_set_value(im, a, "label", "%s", label);
        }
        const char *broadcast = device && isdigit((unsigned char)*device) ? device : copy;
        if (broadcast && *broadcast)
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, l->directive->location, a,
                        "broadcast address %.60s of %.60s is not imported, because haven derives the "
                        "broadcast address from the prefix length",
                        broadcast, address);
        if (network)
                import_add_remark(
                        im, REMARK_CHANGED, l->directive->location, a,
                        "address %s has no prefix length, so the importer used the prefix length of this "
                        "machine's network on interface %s: /%d",
                        address, network->device, network->prefix_length);
        else if (strcmp(prefix, "PREFIX") == 0)
                import_add_remark(im, REMARK_NEEDS_EDIT, l->directive->location, a,
                                  "replace PREFIX with the prefix length of the network of %.60s, such as 24",
                                  address);
}

/* Imports an ldirectord resource as a director. haven requires an absolute path, so the file name is resolved
 * as ldirectord resolves it. */
static void convert_ldirectord(struct haresources_line *l, const char *name)
{
        struct import *im = l->importer->im;
        const char *in_ha = arena_format(&im->arena, "%s/%s", l->importer->directory, name),
                   *in_conf = arena_format(&im->arena, "%s/conf/%s", l->importer->directory, name);
        bool is_conf = access(in_ha, F_OK) != 0 && access(in_conf, F_OK) == 0;
        const char *path = name[0] == '/'
                                   ? name
                                   : arena_format(&im->arena, "/etc/ha.d/%s%s", is_conf ? "conf/" : "", name);
        struct import_item *d = import_add_section(im, l->group, "director",
                                                   import_unique_name(im, "director", "ldirectord"));

        import_append_value(im, d, "ldirectord", path);
        import_ldirectord_alerts(im, name[0] == '/' ? name : is_conf ? in_conf : in_ha, l->group->title);
        import_add_remark(
                im, REMARK_CHANGED, l->directive->location, d,
                "ldirectord became a 'director' section that reads the existing "
                "ldirectord configuration file; to convert that file to haven's syntax, run 'haven import "
                "ldirectord'");
}

static void convert_script(struct haresources_line *l, const char *name, char *const *part, int parts)
{
        struct import *im = l->importer->im;
        struct arena_string command = {.arena = &im->arena};

        import_append_argument(im, &command, arena_format(&im->arena, "/etc/ha.d/resource.d/%s", name));
        for (int i = 1; i < parts; i++)
                import_append_argument(im, &command, part[i]);
        struct import_item *s =
                import_add_section(im, l->group, "script", import_unique_name(im, "script", name));
        import_set_value(im, s, "command", "%s", command.text);
        import_set_value(im, s, "style", "heartbeat");
        l->holds_data |= text_starts_with(name, "drbd");
        import_add_remark(
                im, REMARK_CHANGED, l->directive->location, s,
                "%.100s: haven runs Heartbeat's resource script unchanged, so keep /etc/ha.d/resource.d when "
                "you uninstall Heartbeat",
                name);
}

static void convert_ocf_wrapper(struct haresources_line *l, const struct ocf_wrapper_script *w,
                                char *const *part, int parts)
{
        struct import *im = l->importer->im;
        struct import_item *o =
                import_add_section(im, l->group, "ocf", import_unique_name(im, "script", w->name));

        import_set_value(im, o, "agent", "heartbeat:%s", w->name);
        for (int i = 1; i < parts; i++)
                if (i <= 4 && w->parameter[i - 1])
                        import_set_value(im, o, w->parameter[i - 1], "%s", part[i]);
                else
                        import_add_remark(
                                im, REMARK_NOT_IMPORTED, l->directive->location, o,
                                "%s: argument %.100s is not imported, because Heartbeat's resource script "
                                "does not use it",
                                w->name, part[i]);
        l->holds_data |= w->holds_data;
        import_add_remark(
                im, REMARK_CHANGED, l->directive->location, o,
                "%s became an 'ocf' resource, which runs the OCF agent that Heartbeat's resource script "
                "calls; install the package resource-agents, which provides the agent",
                w->name);
}

/* Returns the name under which udev lists a disk label in /dev/disk/by-label, with special characters
 * escaped. Such labels are common, because old disks often have their mount point, such as "/data", as their
 * label. */
static char *escape_udev_label(struct import *im, const char *text)
{
        char *name = arena_alloc(&im->arena, 4 * strlen(text) + 1), *to = name;

        for (; *text; text++)
                if (isalnum((unsigned char)*text) || (unsigned char)*text >= 0x80 ||
                    strchr("#+-.:=@_", *text))
                        *to++ = *text;
                else
                        to += snprintf(to, 5, "\\x%02x", *text);
        *to = '\0';
        return name;
}

/* Returns the device path of a disk that is specified in any of the forms that mount(8) accepts. Returns NULL
 * if the text names no disk, as with a network file system. */
static const char *resolve_disk_path(struct import *im, const char *text)
{
        static const struct {
                const char *begin, *kind;
        } tags[] = {{"LABEL=", "label"},       {"UUID=", "uuid"}, {"PARTLABEL=", "partlabel"},
                    {"PARTUUID=", "partuuid"}, {"-L", "label"},   {"-U", "uuid"}};

        for (size_t i = 0; i < ARRAY_SIZE(tags); i++) {
                size_t n = strlen(tags[i].begin);
                if (strncmp(text, tags[i].begin, n) == 0 && text[n])
                        return arena_format(&im->arena, "/dev/disk/by-%s/%s", tags[i].kind,
                                            escape_udev_label(im, text + n));
        }
        return text[0] == '/' && text[1] != '/' ? text : nullptr; /* //SERVER/SHARE is a CIFS share. */
}

/* Returns whether the Filesystem resource mounts a writable disk. Network file systems, bind mounts, loop
 * mounts, read-only mounts and DRBD devices do not count; they are imported as `ocf` resources instead of
 * `filesystem` resources. */
static bool is_writable_disk(const char *device, char *const *part, int parts)
{
        static const char *const others[] = {"ro", "loop", "bind", "rbind"};
        struct config_resource r = {.kind = RESOURCE_OCF, .ocf.agent = "heartbeat:Filesystem"};
        char type[64], *environment[] = {type, nullptr};

        text_format(type, sizeof(type), "fstype=%s", parts > 3 && *part[3] ? part[3] : "ext4");
        r.ocf.parameters = environment;
        for (size_t i = 0; parts > 4 && i < ARRAY_SIZE(others); i++)
                if (text_list_contains(part[4], others[i]))
                        return false;
        return !text_starts_with(device, "/dev/drbd") && config_ocf_has_exclusive_data(&r);
}

/* Imports Filesystem::DEVICE::DIRECTORY[::TYPE[::OPTIONS]] as a `filesystem` if it is on a shared disk.
 * Returns false otherwise, and also for DRBD, which has its own protection against concurrent mounts. */
static bool convert_filesystem(struct haresources_line *l, char *const *part, int parts)
{
        struct import *im = l->importer->im;
        struct arena_string options = {.arena = &im->arena};
        const char *device = parts < 3 ? nullptr : resolve_disk_path(im, part[1]);
        char *save = nullptr;

        if (!device || !is_writable_disk(device, part, parts))
                return false;
        struct import_item *f = import_add_section(im, l->group, "filesystem", part[2]);
        import_set_value(im, f, "device", "%s", device);
        if (parts > 3 && *part[3])
                import_set_value(im, f, "type", "%s", part[3]);
        for (char *w = parts > 4 ? strtok_r(part[4], ",", &save) : nullptr; w;
             w = strtok_r(nullptr, ",", &save))
                if (!TEXT_IS_ONE_OF(w, "nofail", "noauto", "auto", "defaults", "rw"))
                        arena_string_append(&options, "%s%s", options.text ? "," : "", w);
        if (options.text)
                import_set_value(im, f, "options", "%s", options.text);
        for (int i = 5; i < parts; i++)
                import_add_remark(
                        im, REMARK_NOT_IMPORTED, l->directive->location, f,
                        "argument %.100s of Filesystem is not imported, because Heartbeat's resource script "
                        "does not use it",
                        part[i]);
        l->has_shared_disk = true;
        return true;
}

static void convert_resource(struct haresources_line *l, const char *word)
{
        struct import *im = l->importer->im;
        char *copy = arena_strdup(&im->arena, word),
             **part = arena_alloc(&im->arena, (strlen(word) / 2 + 1) * sizeof(*part));
        int parts = 1;

        part[0] = copy;
        if (is_address(word)) {
                convert_address(l, word);
                return;
        }
        /* Do not split the argument at "::" as below, because an IPv6 address can contain "::". */
        if (text_starts_with(word, "IPv6addr::")) {
                convert_address(l, word + 10);
                return;
        }
        for (char *c = copy; (c = strstr(c, "::")); c += 2) {
                *c = '\0';
                part[parts++] = c + 2;
        }
        if (parts > 1 && !*part[parts - 1])
                parts--;
        if (strcmp(copy, "ldirectord") == 0) {
                /* convert_haresources_line() has already imported ldirectord, so that the load balancer
                 * precedes the group's addresses. */
                return;
        }
        if (TEXT_IS_ONE_OF(copy, "IPaddr", "IPaddr2")) {
                convert_address(l, parts > 1 ? word + strlen(copy) + 2 : "");
                return;
        }
        if (strcmp(copy, "Filesystem") == 0 && convert_filesystem(l, part, parts))
                return;
        for (size_t i = 0; i < ARRAY_SIZE(ocf_wrappers) && parts > 1; i++)
                if (strcmp(copy, ocf_wrappers[i].name) == 0) {
                        convert_ocf_wrapper(l, &ocf_wrappers[i], part, parts);
                        return;
                }
        if (parts > 1 || text_starts_with(copy, "drbd") ||
            access(arena_format(&im->arena, "%s/resource.d/%s", l->importer->directory, copy), X_OK) == 0) {
                convert_script(l, copy, part, parts);
                return;
        }
        const char *unit = strcmp(copy, "apache") == 0 ? "apache2" : copy;
        import_add_section(im, l->group, "service", unit);
        if (unit != copy)
                import_add_remark(
                        im, REMARK_CHANGED, l->directive->location, nullptr,
                        "apache became the service apache2, which is the unit name on Debian; on other "
                        "distributions, change the name to httpd");
}

/* Returns a name for the group: that of its first service, or else its address. */
static const char *choose_group_name(const struct directive *d)
{
        for (size_t w = 1; w < d->count; w++)
                if (!is_address(d->word[w]) && !text_starts_with(d->word[w], "IP") &&
                    !strstr(d->word[w], "::"))
                        return d->word[w];
        return d->count > 1 && strchr(d->word[1], ':') ? strrchr(d->word[1], ':') + 1 : directive_word(d, 1);
}

static void add_group_nodes(struct haresources_line *l, const char *first)
{
        struct heartbeat_importer *h = l->importer;
        bool found = false;

        for (int n = 0; n < h->node_count; n++)
                if (strcasecmp(h->node[n], first) == 0) {
                        import_append_value(h->im, l->group, "nodes", h->node[n]);
                        found = true;
                }
        for (int n = 0; n < h->node_count; n++)
                if (strcasecmp(h->node[n], first) != 0)
                        import_append_value(h->im, l->group, "nodes", h->node[n]);
        if (!found)
                import_add_remark(
                        h->im, REMARK_CHANGED, l->directive->location, l->group,
                        "%.60s is not a node in ha.cf, so the imported group prefers the first node listed in ha.cf; "
                        "to prefer another node, list it first in the group's 'nodes' setting",
                        first);
}

static void convert_haresources_line(struct heartbeat_importer *h, struct directive *d)
{
        const char *name = choose_group_name(d);
        struct haresources_line l = {.importer = h, .directive = d};

        name = arena_strndup(&h->im->arena, name, strcspn(name, "/"));
        l.group = import_add_section(
                h->im, nullptr, "group",
                import_unique_name(h->im, "group",
                                   is_address(name) ? arena_format(&h->im->arena, "ip-%s", name) : name));
        l.group->comment = d->comment;
        add_group_nodes(&l, directive_word(d, 0));
        if (strcmp(h->failback, "auto") != 0)
                import_set_value(h->im, l.group, "failback", "%s", h->failback);
        struct import_item *after = l.group->last;
        for (size_t w = 1; w < d->count; w++)
                if (strcmp(d->word[w], "ldirectord") == 0 || text_starts_with(d->word[w], "ldirectord::"))
                        convert_ldirectord(&l, strlen(d->word[w]) > 12 ? d->word[w] + 12 : "ldirectord.cf");
        for (size_t w = 1; w < d->count; w++)
                convert_resource(&l, d->word[w]);
        /* A group with a `filesystem` resource needs neither of the settings that the next branch adds. It
         * has `exclusive = data` by default, and it may not have `accept-split`, which tolerates split
         * brain. */
        if (l.has_shared_disk)
                import_add_remark(
                        h->im, REMARK_NEEDS_EDIT, d->location, l.group,
                        "group %s mounts a shared disk, which two nodes must never mount at once, even during "
                        "a network partition; run 'haven check', and add a witness or fence devices if it "
                        "asks for them",
                        l.group->title);
        else if (l.holds_data) {
                struct import_item settings = {.is_section = true};
                import_set_value(h->im, &settings, "exclusive", "data");
                if (!h->had_split_brain_protection)
                        import_set_value(h->im, &settings, "accept-split", "yes");
                import_insert_items(l.group, after, &settings);
                if (!h->had_split_brain_protection)
                        import_add_remark(
                                h->im, REMARK_CHANGED, d->location, l.group,
                                "group %s has 'accept-split = yes': as with Heartbeat, a network partition can cause both nodes to "
                                "write the group's data (split brain); add fence devices or a witness to prevent that",
                                l.group->title);
        }
}

/* Converts each line of haresources to a group. As in Heartbeat, comments are removed from each line before
 * lines that end in a backslash are joined. */
void hb_convert_haresources(struct heartbeat_importer *h, const char *path)
{
        struct directive *root = directive_new(h->im, nullptr, (struct input_location){path, 0}, 0, nullptr);
        char *text = access(path, F_OK) == 0 ? import_read_file(h->im, path) : nullptr, *save = text;
        struct arena_string joined = {.arena = &h->im->arena}, comment = joined;
        struct input_location at = {path, 0}, begun = at;

        for (char *line; text && (line = strsep(&save, "\n"));) {
                at.line++;
                if (!joined.length && hb_parse_comment(&comment, line))
                        continue;
                char *behind = strchr(line, '#');
                if (behind) {
                        *behind++ = '\0';
                        directive_collect_comment(&comment, behind);
                }
                size_t n = strlen(line);
                bool goes_on = n && line[n - 1] == '\\';
                if (!joined.length)
                        begun = at;
                arena_string_append(&joined, "%.*s ", (int)(n - goes_on), line);
                if (goes_on && save)
                        continue;
                struct directive *d = hb_parse_line(
                        h->im, root, arena_strndup(&h->im->arena, joined.text, joined.length), begun);
                joined.length = 0;
                if (!d)
                        continue;
                d->comment = directive_take_comments(&comment);
                convert_haresources_line(h, d);
        }
        if (!root->first && !h->im->failed)
                import_add_remark(h->im, REMARK_NEEDS_EDIT, at,
                                  import_add_section(h->im, nullptr, "group", "NAME"),
                                  "add a group to the new configuration: no resources were imported, because "
                                  "haresources is missing or empty");
}
