/* Queries that apply to a resource of any type. See resource_type.h. */
#include "config/resource_type.h"

#include "config/parser/argv.h"
#include "resource/types/volume/settings.h"

#include <string.h>

const char *config_resource_type_name(enum resource_type_id kind)
{
        return resource_types[kind]->name;
}

bool config_type_is_replicated(enum resource_type_id kind)
{
        return resource_types[kind]->is_replicated;
}

enum resource_type_id config_parse_resource_type(const char *word)
{
        for (size_t k = 0; k < resource_type_count; k++)
                if (strcmp(resource_types[k]->name, word) == 0)
                        return (enum resource_type_id)k;
        return RESOURCE_NONE;
}

char ***config_resource_string_list(struct config_resource *r, size_t i)
{
        size_t offset = i < RESOURCE_STRING_LISTS_MAX ? resource_type_of(r)->list_offsets[i] : 0;

        return offset ? (char ***)((char *)r + offset) : nullptr;
}

void config_resource_free(struct config_resource *r)
{
        char ***list;

        for (size_t i = 0; (list = config_resource_string_list(r, i)); i++)
                argv_free(*list);
        if (resource_type_of(r)->free_settings)
                resource_type_of(r)->free_settings(r);
}

const struct ip *config_resource_ip(const struct config_resource *r)
{
        static const struct ip none;
        size_t offset = resource_type_of(r)->ip_offset;

        return offset ? (const struct ip *)((const char *)r + offset) : &none;
}

const char *config_resource_interface(const struct config_resource *r)
{
        size_t offset = resource_type_of(r)->interface_offset;

        return offset ? (const char *)r + offset : "";
}

const struct config_bgp *config_resource_bgp(const struct config_resource *r)
{
        return r->kind == RESOURCE_ANYCAST ? &r->anycast.bgp : &config_as_address(r)->bgp;
}

const char *config_replicated_path(const struct config_resource *r)
{
        return r->kind == RESOURCE_DRBD ? r->drbd.device : config_as_database(r)->data;
}

int config_replication_port(const struct config_resource *r)
{
        if (r->kind == RESOURCE_VOLUME)
                return config_as_volume(r)->port;
        return r->kind == RESOURCE_DRBD ? r->drbd.port : config_as_database(r)->port;
}

const struct ip *config_replication_ip(const struct config_resource *r, const struct config_node *n)
{
        int link = r->kind == RESOURCE_VOLUME ? config_as_volume(r)->link : config_as_drbd(r)->link;

        return link > 1 && (size_t)link <= n->address_count ? &n->address[link - 1] : config_node_ip(n);
}

bool config_mount_point(const struct config_resource *r, char point[static RESOURCE_PATH_SIZE])
{
        point[0] = '\0';
        if (resource_type_of(r)->mount_point)
                resource_type_of(r)->mount_point(r, point);
        return point[0] != '\0';
}
