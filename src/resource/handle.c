/* The libuv handle wrappers are now in base/handle.c. */
#include "base/handle.h"
