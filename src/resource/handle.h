/* Forwards to the libuv handle wrappers in the base library. */
#pragma once

#include "base/handle.h"
