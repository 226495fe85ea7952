/* A further flag for world_configure_node(). The random schedules do not use it. */
#pragma once

#define VARIANT_GROUP_RENAMED 128 /* group0 has another name, but the same resources */
