/* Builds the array of drivers from config/resource_list.def. This file contains nothing else, so that a unit
 * test can replace the array. */
#include "resource/engine/resource_ops.h"

const struct resource_ops *const resource_drivers[] = {
#define RESOURCE_TYPE(constant, descriptor, driver) &(driver),
#include RESOURCE_LIST
#undef RESOURCE_TYPE
};
