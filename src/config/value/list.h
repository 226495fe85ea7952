/* A helper for parsing settings whose values are stored in an array of fixed capacity. */
#pragma once

#include "config/schema/schema.h"

typedef bool list_equal_fn(const void *a, const void *b);

/* Appends `item` to the array of the setting `setting`. Returns 0, or -EINVAL with the reason in `why` if the array
 * is full or already has an equal item. */
int config_array_add_unique(const struct config_setting *setting, const struct setting_target *to,
                            const void *item, size_t item_size, list_equal_fn *equal, char *why, size_t size);
