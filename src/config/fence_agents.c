/* Classifies the agents of the fence-agents package and the STONITH plugins of cluster-glue by name. */
#include "config/fence_agents.h"

#include "base/parse.h"
#include "base/text.h"

#include <string.h>

const char *fence_agent_name(const char *program)
{
        const char *slash = strrchr(program, '/');

        return slash ? slash + 1 : program;
}

bool fence_agent_is_fabric(const char *program)
{
        return text_list_contains("fence_aws_vpc_net,fence_brocade,fence_cisco_mds,fence_ifmib,fence_mcdata,"
                                  "fence_mpath,fence_sanbox2,fence_scsi,fence_vixel",
                                  fence_agent_name(program));
}

bool fence_agent_is_bmc(const char *program)
{
        return text_list_contains(
                "fence_alom,fence_amt,fence_amt_ws,fence_drac,fence_idrac,fence_ilo,fence_ilo2,"
                "fence_ilo3,fence_ilo3_ssh,fence_ilo4,fence_ilo4_ssh,fence_ilo5,fence_ilo5_ssh,"
                "fence_ilo_mp,fence_ilo_ssh,fence_imm,fence_ipmilan,fence_ipmilanplus,"
                "fence_redfish,fence_rsa,fence_rsb",
                fence_agent_name(program));
}

const char *fence_agent_plugin(const char *program)
{
        return text_starts_with(program, "stonith:") ? program + strlen("stonith:") : nullptr;
}

bool fence_plugin_name_is_valid(const char *plugin)
{
        char first[64];
        const char *slash = strchr(plugin, '/');

        if (!slash)
                return text_is_valid_name(plugin);
        text_format(first, sizeof(first), "%.*s", (int)(slash - plugin), plugin);
        return text_is_valid_name(first) && text_is_valid_name(slash + 1);
}

bool fence_agent_is_bmc_plugin(const char *program)
{
        return text_list_contains("stonith:ipmilan,stonith:external/ipmi,stonith:external/drac5,"
                                  "stonith:external/ibmrsa,stonith:external/ibmrsa-telnet",
                                  program);
}

bool fence_agent_is_test_only(const char *program)
{
        return text_list_contains("stonith:null,stonith:ssh,stonith:external/ssh", program);
}
