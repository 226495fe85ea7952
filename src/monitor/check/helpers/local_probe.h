/* The declarations that the files of haven-look share. */
#pragma once

enum probe_exit_status {
        PROBE_EXIT_OK = 0,
        PROBE_EXIT_THRESHOLD = 1,
        PROBE_EXIT_MISSING = 2,
        PROBE_EXIT_ERROR = 3,
        PROBE_EXIT_MISMATCH = 4,
};
