/* The option file of the temporary server with which `haven check` tries haven's statements (trial.h). */
#pragma once

#include "resource/database/engine.h"

bool maria_write_trial_options(struct data_context *d, FILE *to, const char *directory);
