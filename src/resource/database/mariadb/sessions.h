/* The hang probe for a MariaDB server, and the handling of client sessions that delay a promotion. */
#pragma once

#include "resource/database/engine.h"

/* Implement probe() and unblock() of struct data_engine. */
bool maria_probe(struct data *d);
unsigned maria_unblock(struct data *d);
/* Fills in d->seen from the results of the current look. */
void maria_report_seen(struct data *d);
