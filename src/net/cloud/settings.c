/* Builds the settings of haven-cloud from the configuration of a virtual IP. */
#include "net/cloud/settings.h"

#include "base/text.h"

#include <assert.h>

#define HETZNER_URL          "https://api.hetzner.cloud/v1"
#define HETZNER_METADATA_URL "http://169.254.169.254/hetzner/v1/metadata"
#define AWS_METADATA_URL     "http://169.254.169.254/latest"

static const struct {
        const char *url, *metadata_url;
} default_urls[PROVIDER_TYPE_COUNT] = {
        [PROVIDER_HETZNER_FLOATING] = {HETZNER_URL, HETZNER_METADATA_URL},
        [PROVIDER_HETZNER_ALIAS] = {HETZNER_URL, HETZNER_METADATA_URL},
        [PROVIDER_AWS_PRIVATE] = {NULL, AWS_METADATA_URL},
        [PROVIDER_AWS_ELASTIC] = {NULL, AWS_METADATA_URL},
        [PROVIDER_AWS_ROUTE] = {NULL, AWS_METADATA_URL},
};

static void copy_optional(char *to, size_t size, const char *text)
{
        text_copy(to, size, text ? text : "");
}

static void copy_url(char to[static PROVIDER_TEXT_SIZE], const char *url, const char *fallback)
{
        copy_optional(to, PROVIDER_TEXT_SIZE, url ? url : fallback);
        for (size_t n = strlen(to); n > 0 && to[n - 1] == '/'; n--)
                to[n - 1] = '\0';
}

static void copy_command(struct cloud_account_settings *a, char *const *command)
{
        for (size_t used = 0; command && *command; command++, a->command_argc++) {
                size_t size = strlen(*command) + 1;
                /* config_validate_providers() has checked the length. */
                assert(used + size <= sizeof(a->command));
                memcpy(a->command + used, *command, size);
                used += size;
        }
}

void cloud_request_from_config(const struct config_resource *config, const char *node,
                               struct cloud_request *ret_request)
{
        const struct config_provider *p = &config->address.provider;
        struct cloud_account_settings *a = &ret_request->account;
        struct cloud_vip *s = &ret_request->vip;

        memset(ret_request, 0, sizeof(*ret_request));
        ret_request->version = CLOUD_IPC_VERSION;
        copy_optional(a->credentials, sizeof(a->credentials), p->credentials);
        copy_url(a->url, p->url, default_urls[p->type].url);
        copy_url(a->metadata_url, p->metadata_url, default_urls[p->type].metadata_url);
        copy_optional(a->ca, sizeof(a->ca), p->ca);
        copy_optional(a->region, sizeof(a->region), p->region);
        copy_command(a, p->command);
        text_copy(a->node, sizeof(a->node), node);
        if (p->type == PROVIDER_SCRIPT)
                ip_format(&config->address.ip, a->script_ip);
        s->type = p->type;
        s->ip = config->address.ip;
        s->prefix = config->address.prefix;
        s->timeout = p->timeout;
        for (char *const *table = p->route_tables; table && *table; table++)
                text_copy(s->route_table[s->route_table_count++], PROVIDER_ID_SIZE, *table);
}
