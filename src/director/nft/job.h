/* Runs one call of haven-nft (main.c) as a child process, without blocking the event loop. */
#pragma once

#include <stddef.h>
#include <uv.h>

struct nft_job;

enum nft_job_type { NFT_JOB_APPLY, NFT_JOB_READ_DIGEST, NFT_JOB_READ_COUNTERS };

/* Reports the end of a job, which has already been freed. Either `error` is 0 and `text` is the program's
 * output, or `error` is a negative errno and `text` is a message for operators. `text` is valid only during
 * the call. */
typedef void nft_job_done_fn(void *user, int error, const char *text);

/* Starts a job. `program` is the absolute path of haven-nft, and `input` (`n` bytes) is its standard input
 * for NFT_JOB_APPLY. Returns 0, or a negative errno, in which case `on_end` is not called. */
[[nodiscard]] int nft_job_start(uv_loop_t *loop, const char *program, const char *table,
                                enum nft_job_type what, const char *input, size_t n, nft_job_done_fn *on_end,
                                void *user, struct nft_job **ret_job);
/* Abandons a job without calling its callback. The process is allowed to finish. Accepts NULL. */
void nft_job_free(struct nft_job *job);
