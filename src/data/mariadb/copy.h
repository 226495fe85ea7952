/* copy.h - how haven-data-copy ends, beside success and failure. */
#pragma once

/* The owner's MariaDB is of a newer release, whose data the programs here cannot read. The last line says so. */
#define COPY_TOO_NEW 3
