/* Parses the state of a DRBD device from the output of DRBD's programs and from /proc/drbd. */
#include "resource/database/drbd/drbd.h"

#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LINE  1024
#define VALUE 64

/* Returns the value that follows " KEY:" in a line such as "exists connection name:shop peer-node-id:0
 * conn-name:beta connection:Connected role:Secondary", or "" if the key is missing. */
static const char *value(const char *line, const char *key, char to[static VALUE])
{
        size_t n = strlen(key);

        to[0] = '\0';
        for (const char *at = strchr(line, ' '); at; at = strchr(at + 1, ' '))
                if (strncmp(at + 1, key, n) == 0 && at[1 + n] == ':') {
                        text_format(to, VALUE, "%.*s", (int)strcspn(at + n + 2, " "), at + n + 2);
                        break;
                }
        return to;
}

static bool is(const char *line, const char *key, const char *wanted)
{
        char text[VALUE];

        return strcmp(value(line, key, text), wanted) == 0;
}

static enum drbd_disk disk_named(const char *name)
{
        static const struct {
                const char *name;
                enum drbd_disk disk;
        } disks[] = {{"Diskless", DRBD_NO_DISK},   {"Failed", DRBD_NO_DISK},
                     {"Detaching", DRBD_NO_DISK},  {"Attaching", DRBD_COMING},
                     {"Negotiating", DRBD_COMING}, {"Inconsistent", DRBD_INCONSISTENT},
                     {"Outdated", DRBD_OUTDATED},  {"Consistent", DRBD_CONSISTENT},
                     {"UpToDate", DRBD_UP_TO_DATE}};

        for (size_t i = 0; i < COUNT(disks); i++)
                if (strcmp(name, disks[i].name) == 0)
                        return disks[i].disk;
        return DRBD_UNSEEN;
}

static bool is_detaching(const char *name)
{
        return disk_named(name) == DRBD_NO_DISK && strcmp(name, "Diskless") != 0;
}

static enum drbd_disk disk_of(const char *line, const char *key)
{
        char text[VALUE];

        return disk_named(value(line, key, text));
}

static void read_line(const char *line, struct drbd_state *s)
{
        char text[VALUE];

        if (strncmp(line, "exists resource ", 16) == 0) {
                s->known = true;
                s->primary = is(line, "role", "Primary");
                s->frozen = strstr(value(line, "suspended", text), "fencing") != NULL;
        } else if (strncmp(line, "exists device ", 14) == 0) {
                s->disk = disk_of(line, "disk");
                s->detaching = is_detaching(value(line, "disk", text));
                s->busy = strtoul(value(line, "lower-pending", text), NULL, 10) != 0;
        } else if (strncmp(line, "exists connection ", 18) == 0) {
                value(line, "connection", text);
                s->link = strcmp(text, "Connected") == 0    ? DRBD_LINKED
                          : strcmp(text, "StandAlone") == 0 ? DRBD_ALONE
                                                            : DRBD_SEEKING;
                s->peer_primary = is(line, "role", "Primary");
        } else if (strncmp(line, "exists peer-device ", 19) == 0) {
                s->peer_disk = disk_of(line, "peer-disk");
                s->missing = strtoull(value(line, "out-of-sync", text), NULL, 10) * 1024;
        }
}

void drbd_state_read(const char *text, struct drbd_state *ret_state)
{
        char line[LINE];

        *ret_state = (struct drbd_state){.peer_disk = DRBD_UNSEEN};
        for (const char *at = text; *at; at += strcspn(at, "\n"), at += *at == '\n') {
                text_format(line, sizeof(line), "%.*s", (int)strcspn(at, "\n"), at);
                read_line(line, ret_state);
        }
}

/* Classifies a connection state of DRBD 8.4. Every state after the handshake, including resynchronization,
 * counts as connected. */
static enum drbd_link link_named(const char *name)
{
        static const char *const seeking[] = {"Disconnecting", "Unconnected",    "Timeout",
                                              "BrokenPipe",    "NetworkFailure", "ProtocolError",
                                              "TearDown",      "WFConnection",   "WFReportParams"};

        for (size_t i = 0; i < COUNT(seeking); i++)
                if (strcmp(name, seeking[i]) == 0)
                        return DRBD_SEEKING;
        return strcmp(name, "StandAlone") == 0 ? DRBD_ALONE : DRBD_LINKED;
}

/* A device's line looks like " 0: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----", and the
 * next line has the counters. The protocol letter is missing if no connection is configured. */
void drbd_state_read_kernel(const char *text, unsigned minor, struct drbd_state *ret_state)
{
        char line[LINE], link[VALUE], role[VALUE], peer[VALUE], disk[VALUE], peer_disk[VALUE];
        unsigned number;

        *ret_state = (struct drbd_state){.peer_disk = DRBD_UNSEEN};
        for (const char *at = text; at; at = strchr(at, '\n') ? strchr(at, '\n') + 1 : NULL) {
                text_format(line, sizeof(line), "%.*s", (int)strcspn(at, "\n"), at);
                const char *flags = strrchr(line, ' ');
                if (sscanf(line, " %7u: cs:%63s ro:%63[^/]/%63s ds:%63[^/]/%63s", &number, link, role, peer,
                           disk, peer_disk) != 6 ||
                    number != minor || !flags)
                        continue;
                *ret_state = (struct drbd_state){.known = true,
                                                 .primary = strcmp(role, "Primary") == 0,
                                                 .peer_primary = strcmp(peer, "Primary") == 0,
                                                 .frozen = flags[1] == 's',
                                                 .disk = disk_named(disk),
                                                 .detaching = is_detaching(disk),
                                                 .peer_disk = disk_named(peer_disk),
                                                 .link = link_named(link)};
                at += strlen(line);
                const char *missing = strstr(at, " oos:"), *pending = strstr(at, " lo:");
                ret_state->missing = missing ? strtoull(missing + strlen(" oos:"), NULL, 10) * 1024 : 0;
                ret_state->busy = pending && strtoul(pending + strlen(" lo:"), NULL, 10) != 0;
                return;
        }
}

bool drbd_generations_read(const char *text, uint64_t ret_generation[static DRBD_GENERATIONS])
{
        char *end;

        for (size_t i = 0; i < DRBD_GENERATIONS; i++) {
                if (strspn(text, "0123456789ABCDEFabcdef") != 16 || text[16] != ':')
                        return false;
                ret_generation[i] =
                        /* Ignore the lowest bit, which only shows that the device was primary. */
                        strtoull(text, &end, 16) & ~UINT64_C(1);
                text = end + 1;
        }
        return true;
}
