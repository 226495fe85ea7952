/* order_effect.h - whether an operator's command changes anything. */
#pragma once

#include "cluster/cluster.h"

/* True if the replicated state already is what the command requests. A command that sets a time limit always has an effect. */
bool order_is_in_effect(const struct document *d, const struct order *o);
