/* Starts haven-nft for a director, collects its output and enforces a timeout. See job.h. */
#include "director/nft/job.h"

#include "base/child/child.h"
#include "base/cleanup.h"
#include "base/handle.h"
#include "base/system/memory_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* The timeout for one run of haven-nft. For comparison, loading a thousand virtual services takes less than
 * ten seconds if they select real servers by a hash, and less than two seconds otherwise. */
#define JOB_TIMEOUT_MS 60000
#define OUTPUT_MAX     (8 << 20)

struct nft_job {
        struct child *child;
        struct loop_timer *timer;
        int output_fd;
        nft_job_done_fn *on_end;
        void *user;
};

static void destroy_job(struct nft_job *job)
{
        loop_timer_free(job->timer);
        cleanup_close(&job->output_fd);
        free(job);
}

/* Returns the program's whole output as an allocated string. Returns NULL if the output is too large or
 * cannot be read. */
static char *read_output(int fd)
{
        struct stat status;
        char *text = nullptr;

        if (fstat(fd, &status) == -1 || status.st_size > OUTPUT_MAX)
                return nullptr;
        text = calloc(1, (size_t)status.st_size + 1);
        if (text && pread(fd, text, (size_t)status.st_size, 0) != status.st_size) {
                free(text);
                return nullptr;
        }
        return text;
}

static void on_helper_exit(void *user, int status)
{
        struct nft_job *job = user;
        nft_job_done_fn *on_end = job->on_end;
        void *to = job->user;
        char *text = read_output(job->output_fd), how[CHILD_STATUS_TEXT_SIZE],
             whole[CHILD_STATUS_TEXT_SIZE + 16];

        snprintf(whole, sizeof(whole), "haven-nft: %s", child_status_format(status, how));
        destroy_job(job);
        if (status == 0 && text)
                on_end(to, 0, text);
        else if (text && text[0]) {
                text[strcspn(text, "\n")] = '\0';
                on_end(to, -EREMOTEIO, text);
        } else
                on_end(to, -EREMOTEIO, whole);
        free(text);
}

static void on_timeout(void *user)
{
        struct nft_job *job = user;
        nft_job_done_fn *on_end = job->on_end;
        void *to = job->user;

        child_abandon_and_kill(job->child, 0);
        destroy_job(job);
        on_end(to, -ETIMEDOUT,
               "the helper process that updates nftables (haven-nft) did not finish within 60 s and was killed; check whether the machine is overloaded");
}

static int spawn_helper(struct nft_job *job, uv_loop_t *loop, const char *program, const char *table,
                        const char *word, int input)
{
        char *argv[] = {(char *)program, (char *)table, (char *)word, nullptr};
        char *environment[] = {"LC_ALL=C", nullptr};
        struct child_setup setup = {.loop = loop,
                                    .argv = argv,
                                    .environment = environment,
                                    .stdin_fd = input,
                                    .output_fd = job->output_fd,
                                    .extra_fd = -1,
                                    .on_exit = on_helper_exit,
                                    .user = job};

        return child_start(&setup, &job->child);
}

int nft_job_start(uv_loop_t *loop, const char *program, const char *table, enum nft_job_type what,
                  const char *input, size_t n, nft_job_done_fn *on_end, void *user, struct nft_job **ret_job)
{
        static const char *const words[] = {[NFT_JOB_APPLY] = "apply",
                                            [NFT_JOB_READ_DIGEST] = "look",
                                            [NFT_JOB_READ_COUNTERS] = "counts"};
        struct nft_job *job = calloc(1, sizeof(*job));

        if (!job)
                return -ENOMEM;
        *job = (struct nft_job){
                .output_fd = memory_file_create("haven-nft", nullptr, 0), .on_end = on_end, .user = user};
        job->timer = loop_timer_new(loop, on_timeout, job);
        auto_close int in = memory_file_create("haven-nft", input, n);
        int error = job->output_fd < 0 || in < 0 || !job->timer
                            ? -ENOMEM
                            : spawn_helper(job, loop, program, table, words[what], in);
        if (error) {
                destroy_job(job);
                return error;
        }
        loop_timer_start(job->timer, span_ms(JOB_TIMEOUT_MS), SPAN_ZERO);
        *ret_job = job;
        return 0;
}

void nft_job_free(struct nft_job *job)
{
        if (!job)
                return;
        child_detach(job->child);
        destroy_job(job);
}
