/* Parses the state of a DRBD device from the output of DRBD's programs and from /proc/drbd. */
#include "database/drbd/drbd.h"

#include "base/parse.h"
#include "base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LINE_SIZE  1024
#define VALUE_SIZE 64

/* Returns the value that follows " KEY:" in a line such as "exists connection name:shop peer-node-id:0
 * conn-name:beta connection:Connected role:Secondary", or "" if the key is missing. */
static const char *get_field_value(const char *line, const char *key, char to[static VALUE_SIZE])
{
        size_t n = strlen(key);

        to[0] = '\0';
        for (const char *at = strchr(line, ' '); at; at = strchr(at + 1, ' '))
                if (strncmp(at + 1, key, n) == 0 && at[1 + n] == ':') {
                        text_format(to, VALUE_SIZE, "%.*s", (int)strcspn(at + n + 2, " "), at + n + 2);
                        break;
                }
        return to;
}

static bool field_equals(const char *line, const char *key, const char *wanted)
{
        char text[VALUE_SIZE];

        return strcmp(get_field_value(line, key, text), wanted) == 0;
}

static enum drbd_disk_state parse_disk_state(const char *name)
{
        static const struct {
                const char *name;
                enum drbd_disk_state disk;
        } disks[] = {{"Diskless", DRBD_DISK_DETACHED},     {"Failed", DRBD_DISK_DETACHED},
                     {"Detaching", DRBD_DISK_DETACHED},    {"Attaching", DRBD_DISK_ATTACHING},
                     {"Negotiating", DRBD_DISK_ATTACHING}, {"Inconsistent", DRBD_DISK_INCONSISTENT},
                     {"Outdated", DRBD_DISK_OUTDATED},     {"Consistent", DRBD_DISK_CONSISTENT},
                     {"UpToDate", DRBD_DISK_UP_TO_DATE}};

        for (size_t i = 0; i < ARRAY_SIZE(disks); i++)
                if (strcmp(name, disks[i].name) == 0)
                        return disks[i].disk;
        return DRBD_DISK_UNKNOWN;
}

static bool is_detaching(const char *name)
{
        return parse_disk_state(name) == DRBD_DISK_DETACHED && strcmp(name, "Diskless") != 0;
}

static void parse_event_line(const char *line, struct drbd_state *s)
{
        char text[VALUE_SIZE];

        if (strncmp(line, "exists resource ", 16) == 0) {
                s->exists = true;
                s->primary = field_equals(line, "role", "Primary");
                s->io_suspended = strstr(get_field_value(line, "suspended", text), "fencing") != nullptr;
        } else if (strncmp(line, "exists device ", 14) == 0) {
                s->disk = parse_disk_state(get_field_value(line, "disk", text));
                s->detaching = is_detaching(get_field_value(line, "disk", text));
                s->io_pending = strtoul(get_field_value(line, "lower-pending", text), nullptr, 10) != 0;
                s->written_bytes = strtoull(get_field_value(line, "written", text), nullptr, 10) * 1024;
        } else if (strncmp(line, "exists connection ", 18) == 0) {
                get_field_value(line, "connection", text);
                s->connection = strcmp(text, "Connected") == 0    ? DRBD_CONNECTED
                                : strcmp(text, "StandAlone") == 0 ? DRBD_STANDALONE
                                                                  : DRBD_CONNECTING;
                s->peer_primary = field_equals(line, "role", "Primary");
        } else if (strncmp(line, "exists peer-device ", 19) == 0) {
                s->peer_disk = parse_disk_state(get_field_value(line, "peer-disk", text));
                s->verifying = text_starts_with(get_field_value(line, "replication", text), "Verify");
                s->out_of_sync_bytes =
                        strtoull(get_field_value(line, "out-of-sync", text), nullptr, 10) * 1024;
        }
}

void drbd_state_parse_events(const char *text, struct drbd_state *ret_state)
{
        char line[LINE_SIZE];

        *ret_state = (struct drbd_state){.peer_disk = DRBD_DISK_UNKNOWN};
        for (const char *at = text; *at; at += strcspn(at, "\n"), at += *at == '\n') {
                text_format(line, sizeof(line), "%.*s", (int)strcspn(at, "\n"), at);
                parse_event_line(line, ret_state);
        }
}

/* Classifies a connection state of DRBD 8.4. Every state after the handshake, including resynchronization,
 * counts as connected. */
static enum drbd_connection_state parse_connection_state(const char *name)
{
        if (TEXT_IS_ONE_OF(name, "Disconnecting", "Unconnected", "Timeout", "BrokenPipe", "NetworkFailure",
                           "ProtocolError", "TearDown", "WFConnection", "WFReportParams"))
                return DRBD_CONNECTING;
        return strcmp(name, "StandAlone") == 0 ? DRBD_STANDALONE : DRBD_CONNECTED;
}

/* A device's line looks like " 0: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----", and the
 * next line has the counters. The protocol letter is missing if no connection is configured. */
void drbd_state_parse_proc(const char *text, unsigned minor, struct drbd_state *ret_state)
{
        char line[LINE_SIZE], link[VALUE_SIZE], role[VALUE_SIZE], peer[VALUE_SIZE], disk[VALUE_SIZE],
                peer_disk[VALUE_SIZE];
        unsigned number;

        *ret_state = (struct drbd_state){.peer_disk = DRBD_DISK_UNKNOWN};
        for (const char *at = text; at; at = strchr(at, '\n') ? strchr(at, '\n') + 1 : nullptr) {
                text_format(line, sizeof(line), "%.*s", (int)strcspn(at, "\n"), at);
                const char *flags = strrchr(line, ' ');
                if (sscanf(line, " %7u: cs:%63s ro:%63[^/]/%63s ds:%63[^/]/%63s", &number, link, role, peer,
                           disk, peer_disk) != 6 ||
                    number != minor || !flags)
                        continue;
                *ret_state = (struct drbd_state){.exists = true,
                                                 .primary = strcmp(role, "Primary") == 0,
                                                 .peer_primary = strcmp(peer, "Primary") == 0,
                                                 .io_suspended = flags[1] == 's',
                                                 .asynchronous = strstr(line, " A ") || strstr(line, " B "),
                                                 .disk = parse_disk_state(disk),
                                                 .detaching = is_detaching(disk),
                                                 .verifying = text_starts_with(link, "Verify"),
                                                 .peer_disk = parse_disk_state(peer_disk),
                                                 .connection = parse_connection_state(link)};
                at += strlen(line);
                const char *missing = strstr(at, " oos:"), *pending = strstr(at, " lo:"),
                           *written = strstr(at, " dw:");
                ret_state->written_bytes =
                        written ? strtoull(written + strlen(" dw:"), nullptr, 10) * 1024 : 0;
                ret_state->out_of_sync_bytes =
                        missing ? strtoull(missing + strlen(" oos:"), nullptr, 10) * 1024 : 0;
                ret_state->io_pending = pending && strtoul(pending + strlen(" lo:"), nullptr, 10) != 0;
                return;
        }
}

bool drbd_options_are_safe(const char *text)
{
        char protocol[VALUE_SIZE] = "C", fencing[VALUE_SIZE] = "";

        for (const char *at = text; *at; at += strcspn(at, "\n"), at += *at == '\n')
                if (sscanf(at, " protocol %63[^;]", protocol) != 1)
                        (void)sscanf(at, " fencing %63[^;]", fencing);
        return strcmp(protocol, "C") == 0 && strcmp(fencing, "resource-and-stonith") == 0;
}

bool drbd_generations_parse(const char *text, uint64_t ret_generation[static DRBD_GENERATION_COUNT])
{
        char *end;

        for (size_t i = 0; i < DRBD_GENERATION_COUNT; i++) {
                if (strspn(text, "0123456789ABCDEFabcdef") != 16 || text[16] != ':')
                        return false;
                /* Ignore the lowest bit, which only shows that the device was primary. */
                ret_generation[i] = strtoull(text, &end, 16) & ~UINT64_C(1);
                text = end + 1;
        }
        return true;
}
