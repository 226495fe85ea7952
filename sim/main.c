/* The main program of haven-sim, the deterministic simulator for src/cluster. It runs either named scenarios
 * (scenarios/runner.h) or random fault schedules (schedule/schedule.h), and checks the cluster's
 * invariants. */
#include "base/child/process.h"
#include "base/io.h"
#include "scenarios/runner.h"
#include "schedule/schedule.h"
#include "stats.h"
#include "world/arbiter_model.h"

#include <errno.h>
#include <getopt.h>
#include <malloc.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define JOBS_MAX 64

/* Default upper limit for --nodes. The simulation time grows with the number of node pairs. */
#define DEFAULT_MAX_NODES 9

struct options {
        struct schedule_options schedule;
        uint64_t first_seed, last_seed;
        int jobs;
        bool stop; /* stop at the first violation of an invariant */
        bool trace;
        bool scenarios;
        const char *scenario; /* NULL: all scenarios */
        unsigned seed_step;   /* run a scenario with every Nth seed */
};

static const char help_text[] =
        "haven-sim [--seeds A:B | --forever] [--nodes N[:M]] [--arbiter KIND] [--data] [--jobs N] [--trace]\n"
        "haven-sim --scenario NAME|all [--every N] [--trace] | --list\n"
        "Runs the cluster state machine in virtual time, injects random faults, and checks the\n"
        "invariants after every step.\n"
        "  --seeds A:B      run seeds A to B, inclusive (default: 1:200)\n"
        "  --forever        run until interrupted, from seed A (default: derived from the clock)\n"
        "  --nodes N[:M]    simulate N to M nodes, favoring small clusters (2 to 64; default: 2:9)\n"
        "  --arbiter KIND   use an arbiter (quorum tiebreaker) from --list (default: none);\n"
        "                   'absent' disables the tiebreaking vote, and 'all' uses each in turn\n"
        "  --data           give groups exclusive data; some clusters get fence devices or watchdogs\n"
        "  --copies         replicate group0's data whenever possible, not only for some seeds\n"
        "  --replicas       like --copies, but the last node is asynchronous or never promoted,\n"
        "                   and strict mode may be enabled\n"
        "  --recovery       make groups fail on all nodes at once, and never clear their failures\n"
        "  --availability   like --recovery, but inject only failures of the groups (much faster)\n"
        "  --dependents     make a group restart with another, or run on a limited number of nodes\n"
        "  --migration      like --data, but group0 is a virtual machine that uses live migration\n"
        "  --maintenance    also put individual groups and nodes in maintenance\n"
        "  --freeze         use slow-starting groups that can be frozen, and frequent short faults\n"
        "  --bound          like --freeze, but check only the outage from one fault (much faster)\n"
        "  --detach         also detach nodes, and restart havend on them\n"
        "  --quiet          simulate one hour per seed without faults, to measure simulation speed\n"
        "  --jitter         inject only recorded scheduling delays, and count the group moves\n"
        "  --fixed          with --jitter: use a 100 ms heartbeat and a 500 ms failure timeout\n"
        "                   instead of automatic tuning\n"
        "  --jobs N         run N processes in parallel (default: 1)\n"
        "  --stop           stop at the first violation of an invariant\n"
        "  --trace          print the event trace of each schedule\n"
        "  --scenario NAME  run the named scenario, or 'all' scenarios, instead of random schedules\n"
        "  --every N        run only every Nth seed of a scenario (default: 1)\n"
        "  --list           list the scenarios and the arbiters\n"
        "Exit status: 0 if no invariant was violated, 1 after a violation (the seed and the end of\n"
        "its trace are printed), 2 for a usage error.\n";

static volatile sig_atomic_t stop_requested;

static void on_signal(int number)
{
        (void)number;
        stop_requested = 1;
}

/* --- The seeds of one process --- */

static void print_failure(const struct options *o, uint64_t seed, const struct schedule_result *r)
{
        printf("seed %llu (%u nodes, arbiter %s): %s\n", (unsigned long long)seed, r->nodes, r->arbiter,
               r->text);
        if (o->trace)
                return;
        char *description = nullptr;
        size_t size = 0;
        FILE *memory = open_memstream(&description, &size);
        if (!memory)
                return;
        schedule_run(&o->schedule, seed, memory);
        fclose(memory);
        sim_print_trace_tail(description, stdout);
        free(description);
}

static void run_schedules_of_job(const struct options *o, int job, struct sim_stats *stats)
{
        for (uint64_t seed = o->first_seed + (uint64_t)job;
             seed <= o->last_seed && !stop_requested && !(o->stop && stats->failed);
             seed += (uint64_t)o->jobs) {
                struct schedule_result r = schedule_run(&o->schedule, seed, o->trace ? stdout : nullptr);
                sim_stats_add(stats, &r);
                if (r.failed && stats->failed <= 3) {
                        print_failure(o, seed, &r);
                } else if (r.failed) {
                        printf("seed %llu (%u nodes, arbiter %s): %s\n", (unsigned long long)seed, r.nodes,
                               r.arbiter, r.text);
                }
                if (r.failed)
                        fflush(stdout);
        }
}

/* --- Parallel jobs --- */

struct job {
        const struct options *options;
        int index;
};

static int run_job(int fd, const void *user)
{
        const struct job *job = user;
        static struct sim_stats stats;

        run_schedules_of_job(job->options, job->index, &stats);
        fflush(stdout);
        return io_send_all(fd, &stats, sizeof(stats)) == 0 ? 0 : 2;
}

/* Runs the seeds in child processes, and adds their results to `all`. Returns false if a job fails to start
 * or to deliver its result. */
static bool run_jobs(const struct options *o, struct sim_stats *all)
{
        int fd[JOBS_MAX] = {0}, status;
        struct sim_stats *stats = calloc(1, sizeof(*stats));
        bool ok = stats != nullptr;

        fflush(stdout);
        for (int job = 0; job < o->jobs && ok; job++) {
                fd[job] = child_fork_with_socket(run_job, &(struct job){o, job}, SOCK_STREAM, nullptr);
                ok = fd[job] >= 0;
        }
        for (int job = 0; job < o->jobs && ok; job++) {
                ok = io_recv_all(fd[job], stats, sizeof(*stats)) == 0;
                if (ok)
                        sim_stats_merge(all, stats);
        }
        for (pid_t job; (job = wait(&status)) > 0 || errno == EINTR;)
                ok &= job == -1 || (WIFEXITED(status) && WEXITSTATUS(status) == 0);
        free(stats);
        return ok;
}

static int run_schedules(const struct options *o)
{
        struct sim_stats *stats = calloc(1, sizeof(*stats));
        struct timespec from, to;
        bool ok = true;

        if (!stats)
                return 2;
        clock_gettime(CLOCK_MONOTONIC, &from);
        if (o->jobs == 1)
                run_schedules_of_job(o, 0, stats);
        else
                ok = run_jobs(o, stats);
        clock_gettime(CLOCK_MONOTONIC, &to);
        sim_stats_print(stats, o->first_seed,
                        (double)(to.tv_sec - from.tv_sec) + (double)(to.tv_nsec - from.tv_nsec) / 1e9,
                        stdout);
        if (o->schedule.jitter)
                sim_stats_print_jitter(stats, stdout);
        if (!ok)
                fprintf(stderr, "haven-sim: a job ended before its time\n");
        bool failed = stats->failed > 0 || !ok;
        free(stats);
        return failed;
}

/* --- Command line --- */

static bool parse_seeds(const char *text, struct options *o)
{
        unsigned long long first, last;

        if (sscanf(text, "%llu:%llu", &first, &last) != 2 || last < first)
                return false;
        o->first_seed = first;
        o->last_seed = last;
        return true;
}

static bool parse_nodes(const char *text, struct schedule_options *s)
{
        int n = sscanf(text, "%d:%d", &s->nodes_min, &s->nodes_max);

        if (n == 1)
                s->nodes_max = s->nodes_min;
        return n >= 1 && s->nodes_min >= 2 && s->nodes_max >= s->nodes_min && s->nodes_max <= WORLD_NODES_MAX;
}

static bool parse_arbiter(const char *text, struct schedule_options *s)
{
        s->every_arbiter = strcmp(text, "all") == 0;
        s->arbiter = arbiter_model_find(text);
        return s->every_arbiter || s->arbiter || strcmp(text, "absent") == 0;
}

static int parse_options(int argc, char **argv, struct options *o)
{
        static const struct option longs[] = {
                {"seeds", required_argument, nullptr, 's'}, {"forever", no_argument, nullptr, 'f'},
                {"nodes", required_argument, nullptr, 'n'}, {"arbiter", required_argument, nullptr, 'a'},
                {"data", no_argument, nullptr, 'd'},        {"copies", no_argument, nullptr, 'C'},
                {"replicas", no_argument, nullptr, 'P'},    {"dependents", no_argument, nullptr, 'D'},
                {"recovery", no_argument, nullptr, 'Y'},    {"availability", no_argument, nullptr, 'V'},
                {"migration", no_argument, nullptr, 'G'},   {"maintenance", no_argument, nullptr, 'M'},
                {"detach", no_argument, nullptr, 'T'},      {"freeze", no_argument, nullptr, 'Z'},
                {"bound", no_argument, nullptr, 'B'},       {"quiet", no_argument, nullptr, 'q'},
                {"jobs", required_argument, nullptr, 'j'},  {"stop", no_argument, nullptr, 'S'},
                {"trace", no_argument, nullptr, 't'},       {"scenario", required_argument, nullptr, 'c'},
                {"list", no_argument, nullptr, 'l'},        {"every", required_argument, nullptr, 'e'},
                {"jitter", no_argument, nullptr, 'J'},      {"fixed", no_argument, nullptr, 'F'},
                {"help", no_argument, nullptr, 'h'},        {nullptr, 0, nullptr, 0},
        };
        bool good = true, forever = false, seeds = false;
        int opt;

        while (good && (opt = getopt_long(argc, argv, "h", longs, nullptr)) != -1) {
                switch (opt) {
                case 's': good = seeds = parse_seeds(optarg, o); break;
                case 'f': forever = true; break;
                case 'n': good = parse_nodes(optarg, &o->schedule); break;
                case 'a': good = parse_arbiter(optarg, &o->schedule); break;
                case 'd': o->schedule.data = true; break;
                case 'C': o->schedule.copies = true; break;
                case 'G': o->schedule.migration = o->schedule.data = true; break;
                case 'T': o->schedule.detach = true; break;
                case 'B': o->schedule.freeze = o->schedule.trial_only = true; break;
                case 'V': o->schedule.recovery = o->schedule.trial_only = true; break;
                case 'Z': o->schedule.freeze = true; break;
                case 'M': o->schedule.maintenance = true; break;
                case 'Y': o->schedule.recovery = true; break;
                case 'D': o->schedule.dependents = true; break;
                case 'P': o->schedule.copies = o->schedule.replicas = true; break;
                case 'q': o->schedule.quiet = true; break;
                case 'J': o->schedule.jitter = true; break;
                case 'F': o->schedule.fixed = true; break;
                case 'j':
                        o->jobs = atoi(optarg);
                        good = o->jobs >= 1 && o->jobs <= JOBS_MAX;
                        break;
                case 'c':
                        o->scenarios = true;
                        o->scenario = strcmp(optarg, "all") == 0 ? nullptr : optarg;
                        break;
                case 'e':
                        o->seed_step = (unsigned)atoi(optarg);
                        good = o->seed_step >= 1;
                        break;
                case 'l':
                        scenarios_list(stdout);
                        arbiter_model_print_all(stdout);
                        exit(0);
                case 'S': o->stop = true; break;
                case 't': o->trace = true; break;
                case 'h': fputs(help_text, stdout); exit(0);
                default: good = false; break;
                }
        }
        if (forever && !seeds)
                o->first_seed = (uint64_t)time(nullptr) << 24;
        if (forever)
                o->last_seed = UINT64_MAX / 2;
        return good && optind == argc ? 0 : 2;
}

int main(int argc, char **argv)
{
        struct options o = {
                .schedule = {.nodes_min = 2, .nodes_max = DEFAULT_MAX_NODES, .arbiter = &arbiter_none},
                .first_seed = 1,
                .last_seed = 200,
                .jobs = 1,
                .seed_step = 1};
        struct sigaction action = {.sa_handler = on_signal};

        /* Keep freed memory in the process, so that the simulation of the next seed reuses it without system
         * calls. */
        mallopt(M_MMAP_THRESHOLD, 32 << 20);
        mallopt(M_TRIM_THRESHOLD, 1 << 30);
        mallopt(M_TOP_PAD, 16 << 20);
        if (parse_options(argc, argv, &o) != 0) {
                fputs(help_text, stderr);
                return 2;
        }
        if (o.scenarios) {
                int failed = scenarios_run(o.scenario, o.seed_step, o.trace, o.stop);
                if (failed == -1)
                        fprintf(stderr, "haven-sim: no scenario '%s': see --list\n", o.scenario);
                return failed == 0 ? 0 : failed > 0 ? 1 : 2;
        }
        sigaction(SIGINT, &action, nullptr);
        sigaction(SIGTERM, &action, nullptr);
        return run_schedules(&o);
}
