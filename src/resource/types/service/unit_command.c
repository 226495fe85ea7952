/* Extracts a unit's command from its D-Bus properties; see org.freedesktop.systemd1(5). */
#include "resource/types/service/unit_command.h"

#include "base/parse.h"
#include "base/system/libsystemd.h"
#include "base/text.h"

#include <string.h>

struct property_parser {
        const struct libsystemd *lib;
        sd_bus_message *m;
        struct unit_command *command;
        bool has_own_root, has_own_paths, has_dynamic_user;
        bool has_can_freeze, can_freeze;
};

/* The read_*() functions below parse the properties in the table `properties`. When one is called, the
 * message is positioned inside the property's value. The function need not read the whole value, because the
 * caller skips the rest. */

static int read_exec_start(struct property_parser *p)
{
        const char *program = "";
        int may_fail = 0, r = p->lib->sd_bus_message_enter_container(p->m, 'r', "sasbttttuii");

        if (r <= 0)
                return r;
        r = p->lib->sd_bus_message_read(p->m, "s", &program);
        if (r >= 0)
                r = p->lib->sd_bus_message_skip(p->m, "as");
        if (r >= 0)
                r = p->lib->sd_bus_message_read(p->m, "b", &may_fail);
        if (r >= 0)
                r = p->lib->sd_bus_message_skip(p->m, "ttttuii");
        if (r < 0)
                return r;
        if (!may_fail)
                text_copy(p->command->program, sizeof(p->command->program), program);
        return p->lib->sd_bus_message_exit_container(p->m);
}

static int read_exec_start_pre(struct property_parser *p)
{
        p->command->has_preparation |= p->lib->sd_bus_message_at_end(p->m, false) == 0;
        return 0;
}

/* Sets `has_preparation` if the unit depends on a mount or a service. The mounts of / and /tmp are ignored,
 * because systemd adds them to many units automatically. */
static int read_dependencies(struct property_parser *p)
{
        const char *unit;
        int r;

        while ((r = p->lib->sd_bus_message_read(p->m, "s", &unit)) > 0) {
                const char *type = strrchr(unit, '.');
                if (type && strcmp(unit, "-.mount") != 0 && strcmp(unit, "tmp.mount") != 0)
                        p->command->has_preparation |=
                                TEXT_IS_ONE_OF(type, ".mount", ".automount", ".service");
        }
        return r;
}

static int read_private_paths(struct property_parser *p)
{
        p->has_own_paths |= p->lib->sd_bus_message_at_end(p->m, false) == 0;
        return 0;
}

static int read_root_directory(struct property_parser *p)
{
        const char *root = "";
        int r = p->lib->sd_bus_message_read(p->m, "s", &root);

        p->has_own_root |= root[0] != '\0';
        return r;
}

/* Reads the unit's User= setting. A numeric ID is ignored, because the readiness check looks users up by
 * name. */
static int read_user(struct property_parser *p)
{
        const char *user = "";
        int r = p->lib->sd_bus_message_read(p->m, "s", &user);

        if (user[strspn(user, "0123456789")])
                text_copy(p->command->user, sizeof(p->command->user), user);
        return r;
}

static int read_dynamic_user(struct property_parser *p)
{
        int dynamic = 0, r = p->lib->sd_bus_message_read(p->m, "b", &dynamic);

        p->has_dynamic_user = dynamic;
        return r;
}

static int read_can_freeze(struct property_parser *p)
{
        int can = 0, r = p->lib->sd_bus_message_read(p->m, "b", &can);

        p->has_can_freeze = true;
        p->can_freeze = can;
        return r;
}

static int read_service_type(struct property_parser *p)
{
        const char *type = "";
        int r = p->lib->sd_bus_message_read(p->m, "s", &type);

        p->command->is_oneshot = strcmp(type, "oneshot") == 0;
        p->command->is_forking = strcmp(type, "forking") == 0;
        return r;
}

static int read_watchdog(struct property_parser *p)
{
        uint64_t timeout = 0;
        int r = p->lib->sd_bus_message_read(p->m, "t", &timeout);

        p->command->has_watchdog = timeout != 0 && timeout != UINT64_MAX;
        return r;
}

static int read_source_path(struct property_parser *p)
{
        const char *path = "";
        int r = p->lib->sd_bus_message_read(p->m, "s", &path);

        if (strstr(path, "/init.d/"))
                text_copy(p->command->init_script, sizeof(p->command->init_script), path);
        return r;
}

static const char *find_freeze_blocker(const struct property_parser *p)
{
        if (!p->has_can_freeze)
                return "freezing a unit requires systemd 246 or later";
        if (!p->can_freeze)
                return "systemd cannot freeze a unit of this type";
        return p->command->is_oneshot ? "the unit has Type=oneshot, and thus no running process" : nullptr;
}

static const struct property {
        const char *name, *type;
        int (*read)(struct property_parser *p);
} properties[] = {
        {"ExecStart", "a(sasbttttuii)", read_exec_start},
        {"ExecStartPre", "a(sasbttttuii)", read_exec_start_pre},
        {"Requires", "as", read_dependencies},
        {"Wants", "as", read_dependencies},
        {"BindsTo", "as", read_dependencies},
        {"CanFreeze", "b", read_can_freeze},
        {"Type", "s", read_service_type},
        {"WatchdogUSec", "t", read_watchdog},
        {"SourcePath", "s", read_source_path},
        {"User", "s", read_user},
        {"DynamicUser", "b", read_dynamic_user},
        {"RootDirectory", "s", read_root_directory},
        {"RootImage", "s", read_root_directory},
        {"BindPaths", "a(ssbt)", read_private_paths},
        {"BindReadOnlyPaths", "a(ssbt)", read_private_paths},
        {"MountImages", "a(ssba(ss))", read_private_paths},
        {"ExtensionImages", "a(sba(ss))", read_private_paths},
        {"ExtensionDirectories", "as", read_private_paths},
        {"ExecSearchPath", "as", read_private_paths},
};

/* Skips the rest of the current D-Bus container (array, variant or dictionary entry), and leaves it. */
static int exit_container(const struct property_parser *p)
{
        int r = 0;

        while (r >= 0 && (r = p->lib->sd_bus_message_at_end(p->m, false)) == 0)
                r = p->lib->sd_bus_message_skip(p->m, nullptr);
        return r < 0 ? r : p->lib->sd_bus_message_exit_container(p->m);
}

static int read_property_value(struct property_parser *p, const struct property *property)
{
        bool is_array = property->type[0] == 'a';
        int r = p->lib->sd_bus_message_enter_container(p->m, 'v', property->type);

        if (r >= 0 && is_array)
                r = p->lib->sd_bus_message_enter_container(p->m, 'a', property->type + 1);
        if (r >= 0)
                r = property->read(p);
        if (r >= 0 && is_array)
                r = exit_container(p);
        return r < 0 ? r : exit_container(p);
}

static int read_property(struct property_parser *p)
{
        const char *name = "";
        int r = p->lib->sd_bus_message_read(p->m, "s", &name);

        for (size_t i = 0; r >= 0 && i < ARRAY_SIZE(properties); i++)
                if (strcmp(name, properties[i].name) == 0)
                        r = read_property_value(p, &properties[i]);
        return r < 0 ? r : exit_container(p);
}

int unit_command_read(const struct libsystemd *lib, sd_bus_message *m, struct unit_command *ret_command)
{
        struct property_parser p = {.lib = lib, .m = m, .command = ret_command};
        int r = lib->sd_bus_message_enter_container(m, 'a', "{sv}");

        *ret_command = (struct unit_command){0};
        while (r >= 0 && (r = lib->sd_bus_message_enter_container(m, 'e', "sv")) > 0)
                r = read_property(&p);
        if (p.has_own_root || p.has_own_paths)
                ret_command->program[0] = '\0';
        if (p.has_own_root || p.has_dynamic_user)
                ret_command->user[0] = '\0';
        ret_command->freeze_blocker = find_freeze_blocker(&p);
        return r;
}
