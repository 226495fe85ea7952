/* The limits on the size of a configuration. */
#pragma once

#define NODES_MAX                    16
#define LINKS_MAX                    8 /* Heartbeat links of all types together. */
#define GROUPS_MAX                   64
#define TARGET_ADDRESSES_MAX         8
#define ROUTES_MAX                   16
#define RULES_MAX                    8
#define RESOURCES_MAX                32   /* Per group. */
#define VIRTUAL_IPS_MAX              1024 /* Virtual IPs per node, limited by the shared memory state. */
#define CHECKS_MAX                   8    /* Per group, node, pool or service. */
#define CONFIG_FILES_MAX             64   /* The main file and its includes. */
#define WATCHES_MAX                  64
#define HOSTS_MAX                    256  /* Per watch. */
#define SERVICES_MAX                 16   /* Per watch. */
#define WATCH_SERVICE_HOST_PAIRS_MAX 4096 /* Pairs of a service and a host, in all watches. */
#define ALERTS_MAX                   16
