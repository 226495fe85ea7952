/* Encodes and decodes the bodies of the packets between a node and a witness: requests and their answers.
 *
 * These packets are encrypted and authenticated with the cluster key, like heartbeats (cipher.h). Their packet
 * key is derived with a different name than the cluster's (inquiry_seal_name()), so that a heartbeat cannot
 * be mistaken for one of these packets, or the reverse. docs/protocol-arbiters.md gives the exact format.
 * These functions keep no state. */
#pragma once

#include "cluster/arbiter/witness_vote.h"
#include "config/config.h"
#include "net/heartbeat/packet.h"

#define INQUIRY_SEAL_NAME (NAME_SIZE + 8)

/* Builds the name from which the key for witness packets is derived, and returns `name`. The name is
 * "CLUSTER/witness", which cannot be the name of any cluster. */
const char *inquiry_seal_name(const char *cluster, char name[static INQUIRY_SEAL_NAME]);

/* Both encoders return the number of bytes written, or -EMSGSIZE. */
int question_encode(const struct witness_question *q, uint8_t *body, size_t size);
int answer_encode(const struct witness_answer *a, uint8_t *body, size_t size);

/* The output of both decoders is valid only if they return PACKET_ACCEPTED. Its `document` points into
 * `body`. */
enum packet_refusal question_decode(const uint8_t *body, size_t n, struct witness_question *ret_question);
enum packet_refusal answer_decode(const uint8_t *body, size_t n, struct witness_answer *ret_answer);
