/* A further flag for world_configure(). The random schedules do not use it. */
#pragma once

#define FILE_RENAMED 128 /* group0 has another name, but the same resources */
