/* Keeps the voting keys (net/heartbeat/voting_key.h) of a served cluster.
 *
 * The witness cannot write its key file, so it saves the keys that a leader offers in its state directory. The name of the
 * saved file identifies the key file. If the administrator installs another key file, that one therefore applies. */
#include "quorum/witness/witness_internal.h"

#include "base/log.h"
#include "base/text.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

int witness_keys_read_key_file(struct served_cluster *s, const char *path)
{
        struct witness_keys *k = &s->keys;
        char reason[KEY_ERROR_SIZE];
        struct keyring keys;
        enum key_purpose purpose;
        uint32_t origin = 0;
        int error = key_load_any(path, &keys, &purpose, reason);

        if (error) {
                fprintf(stderr, "cluster %s: %s\n", s->name, reason);
                return error;
        }
        if (purpose == KEY_FOR_CLUSTER)
                voting_key_derive(s->name, &keys, &keys);
        for (size_t i = 0; i < keys.count; i++) {
                origin ^= keys.key[i].number;
                if (purpose == KEY_FOR_CLUSTER)
                        k->cluster_key_id[k->cluster_key_count++] = keys.key[i].number;
        }
        text_format(k->file_name, sizeof(k->file_name), "%s.key-%08x", s->name, origin);
        voting_key_init_cipher(&s->cipher, s->name, &keys);
        voting_key_init_recipient(&k->recipient);
        key_wipe(&keys);
        return 0;
}

void witness_keys_load(struct served_cluster *s)
{
        char reason[KEY_ERROR_SIZE];
        struct keyring keys;
        enum key_purpose purpose;
        int error = key_load_any(s->keys.file_name, &keys, &purpose, reason);

        if (!error)
                voting_key_init_cipher(&s->cipher, s->name, &keys);
        else if (error != -ENOENT)
                log_warning("%s: ignoring the saved keys in the state directory: %s", s->name, reason);
        key_wipe(&keys);
}

size_t witness_keys_report(const struct served_cluster *s, uint8_t bytes[static VOTING_KEY_REPORT_SIZE_MAX])
{
        struct voting_key_report report = {.count = s->cipher.count};

        memcpy(report.public_key, s->keys.recipient.public_key, sizeof(report.public_key));
        for (size_t i = 0; i < s->cipher.count; i++)
                report.id[i] = s->cipher.key[i].id;
        for (size_t i = 0; i < s->keys.cluster_key_count; i++)
                report.has_cluster_key |= cipher_has_key(&s->cipher, s->keys.cluster_key_id[i]);
        return voting_key_encode_report(&report, bytes);
}

static void save_offered_keys(uv_work_t *work)
{
        struct witness_keys *k = &((struct served_cluster *)work->data)->keys;

        k->result = key_save_as(k->file_name, &k->offered, KEY_FOR_VOTING);
}

static void on_keys_saved(uv_work_t *work, int status)
{
        struct served_cluster *s = work->data;
        struct witness_keys *k = &s->keys;

        if (k->result == 0) {
                voting_key_init_cipher(&s->cipher, s->name, &k->offered);
                log_info("%s: saved the voting keys of the cluster's key rotation", s->name);
        } else if (k->result != k->logged_error) {
                log_error("%s: cannot save the new voting keys as %s: %s", s->name, k->file_name,
                          strerror(-k->result));
        }
        k->logged_error = k->result;
        k->is_saving = false;
        key_wipe(&k->offered);
}

/* The keys apply only once they are on disk, because the nodes delete the old key when the report has the new one. */
void witness_keys_accept_offer(struct witness_process *p, struct served_cluster *s, const uint8_t *offer,
                               size_t n)
{
        struct witness_keys *k = &s->keys;

        if (k->is_saving || !voting_key_decode_offer(&k->recipient, offer, n, &k->offered))
                return;
        k->work.data = s;
        k->is_saving = uv_queue_work(p->loop, &k->work, save_offered_keys, on_keys_saved) == 0;
}
