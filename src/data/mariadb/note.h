/* note.h - how far this node's data was when it was last looked at (memory.h, `note`): so a backup
 * that was restored is told from the data that was there, though both bear the same mark. */
#pragma once

#include "data/mariadb/mariadb.h"

#define MARIA_BOOT 9

/* The first part of the kernel's boot ID. */
void maria_boot_id(char boot[static MARIA_BOOT]);
/* Whether the data ends before what is noted. */
bool maria_note_is_older(struct data *d, const struct gtid_set *position);
/* Each look; writes it now and then, and when the role changes. */
void maria_note_keep(struct data *d);
/* Written down before it takes writes. 0 or a negative errno. */
int maria_note_leads(struct data *d);
/* Recorded before the server acknowledges anything as a replica. 0 or a negative errno. */
int maria_note_follows(struct data *d);
/* Whether it led when it was last looked at. */
bool maria_note_led(const struct data *d);
/* Other data comes: nothing is known of it. 0 or a negative errno. */
int maria_note_forget(struct data *d);
/* At the begin. What a follower has received and not executed is written to the disk late: after the
 * machine's crash its data counts for no set until it is complete again. */
void maria_note_judge_crash(struct data *d);
