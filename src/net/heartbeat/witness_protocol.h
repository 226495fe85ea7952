/* Encodes and decodes the bodies of the packets between a node and a witness: requests and their answers.
 *
 * These packets are encrypted and authenticated like heartbeats (cipher.h). Their
 * packet key, the voting key (voting_key.h), is derived with a different name than the cluster's (witness_key_derivation_name()), so that a
 * heartbeat cannot be mistaken for one of these packets, or the reverse. docs/internals/protocol-arbiters.md
 * gives the exact format. These functions keep no state. */
#pragma once

#include "cluster/arbiter/witness_vote.h"
#include "config/config.h"
#include "net/heartbeat/packet.h"

#define WITNESS_KEY_DERIVATION_NAME_SIZE (NAME_SIZE + 8)

/* Builds the name from which the key for witness packets is derived, and returns `name`. The name is
 * "CLUSTER/witness", which cannot be the name of any cluster. */
const char *witness_key_derivation_name(const char *cluster,
                                        char name[static WITNESS_KEY_DERIVATION_NAME_SIZE]);

/* These functions encode a request to the witness or its reply. They return the number of bytes written, or
 * -EMSGSIZE. */
int witness_request_encode(const struct witness_request *request, uint8_t *body, size_t size);
int witness_reply_encode(const struct witness_reply *reply, uint8_t *body, size_t size);

/* These functions decode a request to the witness or its reply. The output is valid only if the result is
 * PACKET_ACCEPTED. Its pointers refer to `body`. */
enum packet_result witness_request_decode(const uint8_t *body, size_t n, struct witness_request *ret_request);
enum packet_result witness_reply_decode(const uint8_t *body, size_t n, struct witness_reply *ret_answer);
