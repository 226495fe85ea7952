/* Builds the array of resource type descriptors from resource_list.def. This file contains nothing else, so
 * that a unit test can replace the array. */
#include "config/resource_type.h"

#define RESOURCE_TYPE(constant, descriptor, driver) extern const struct resource_type descriptor;
#include RESOURCE_LIST
#undef RESOURCE_TYPE

const struct resource_type *const resource_types[] = {
#define RESOURCE_TYPE(constant, descriptor, driver) &(descriptor),
#include RESOURCE_LIST
#undef RESOURCE_TYPE
};

const size_t resource_type_count = RESOURCE_TYPE_COUNT;
