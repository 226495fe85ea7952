/* A rule of mirrors that `haven setup` also applies. */
#pragma once

/* Returns true for a directory that the operating system itself depends on. */
bool config_is_system_directory(const char *path);
