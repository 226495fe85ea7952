/* Exit statuses of haven-data-copy other than EXIT_SUCCESS and EXIT_FAILURE. */
#pragma once

/* The primary runs a newer MariaDB release, whose data the local programs cannot read. The last line of the
 * output has the details. */
#define TRANSFER_EXIT_VERSION_TOO_NEW 3
/* The copy would fit if the old data were deleted, but that is not permitted. */
#define TRANSFER_EXIT_OLD_DATA_IN_THE_WAY 4
