#include "message_sample.h"

#include "../../cluster/sample.h"
#include "base/text.h"

#include <string.h>

static uint64_t below(uint64_t *seed, uint64_t n)
{
        return sample_number(seed) % n;
}

static bool coin(uint64_t *seed)
{
        return below(seed, 2) == 1;
}

static uint32_t number(uint64_t *seed)
{
        return (uint32_t)sample_number(seed);
}

void sample_message(struct message *ret_message)
{
        struct message m = {.from = 0,
                            .to = 1,
                            .incarnation = {11, 2},
                            .seq = 1000,
                            .wants_ack = true,
                            .members = 0x01020304,
                            .config = 0x1112131415161718,
                            .feature_level = 1,
                            .working_links = 3,
                            .is_leader = true,
                            .term = 3,
                            .leader = 0,
                            .newest = {3, 0, 7},
                            .committed = {3, 0, 7},
                            .echo = {{12, 1}, 998},
                            .command.node = NODE_NONE,
                            .grant = {true, 997, span_ms(440), {3, 0, 7}},
                            .group_count = 2};

        m.group[0] = (struct group_report){
                .group = text_hash("web"), .state = OWNERSHIP_STARTED, .epoch = {3, 2}, .sealed = {2, 1}};
        m.group[1] = (struct group_report){
                .group = text_hash("db"), .state = OWNERSHIP_NONE, .epoch = {1, 4}, .sealed = {1, 4}};
        *ret_message = m;
}

static struct version random_version(uint64_t *seed)
{
        return (struct version){number(seed), (uint8_t)below(seed, DOCUMENT_NODES_MAX), number(seed)};
}

static span random_span(uint64_t *seed)
{
        return span_us((int64_t)below(seed, (uint64_t)SPAN_FOREVER.us + 1));
}

static uint8_t random_node_or_none(uint64_t *seed)
{
        return coin(seed) ? (uint8_t)below(seed, DOCUMENT_NODES_MAX) : NODE_NONE;
}

static void random_holds(uint64_t *seed, struct message *m)
{
        m->group_count = (uint8_t)below(seed, DOCUMENT_GROUPS_MAX + 1);
        for (uint32_t i = 0; i < m->group_count; i++) {
                struct group_report *h = &m->group[i];
                *h = (struct group_report){.group = i * 7919,
                                           .state = (enum ownership_state)below(seed, OWNERSHIP_FAILED + 1),
                                           .epoch = {number(seed), number(seed)},
                                           .degraded = coin(seed),
                                           .refused = coin(seed),
                                           .start_failed = coin(seed)};
                h->sealed = coin(seed) ? h->epoch : (struct epoch){number(seed), number(seed)};
                h->freeze = (enum freeze_phase)below(seed, FREEZE_PHASE_COUNT);
                h->migration = (enum migration_phase)below(seed, MIGRATION_PHASE_COUNT);
                if (h->migration != MIGRATION_NONE)
                        h->migration_epoch = (struct epoch){number(seed), number(seed)};
        }
}

static void random_copies(uint64_t *seed, struct message *m)
{
        m->replica_count = (uint8_t)(coin(seed) ? below(seed, DOCUMENT_GROUPS_MAX + 1) : 0);
        for (uint32_t i = 0; i < m->replica_count; i++) {
                struct replica_report *k = &m->replica[i];
                *k = (struct replica_report){
                        .group = number(seed),
                        .state = (enum replica_data_state)below(seed, REPLICA_DATA_STATE_COUNT),
                        .position = sample_number(seed),
                        .primary_exited = coin(seed)};
                if (coin(seed)) {
                        k->requested = 1 + sample_number(seed) / 2;
                        k->serial = number(seed);
                        k->epoch = (struct epoch){number(seed), number(seed)};
                }
        }
}

static void random_sections(uint64_t *seed, struct message *m)
{
        if (coin(seed))
                m->echo = (struct message_echo){{sample_number(seed), number(seed)}, number(seed)};
        if (coin(seed))
                m->ack = (struct heartbeat_ack){true, number(seed), number(seed)};
        if (coin(seed))
                m->grant = (struct lease_grant){true, number(seed), random_span(seed), random_version(seed)};
        if (coin(seed))
                m->ballot = (struct ballot){BALLOT_PREVOTE + (enum ballot_type)below(seed, 2), number(seed),
                                            coin(seed), coin(seed), random_span(seed)};
        if (coin(seed))
                m->command = (struct cluster_command){
                        COMMAND_MOVE + (enum cluster_command_type)below(seed, COMMAND_NODE_MAINTENANCE_OFF),
                        number(seed),
                        number(seed),
                        random_node_or_none(seed),
                        random_span(seed),
                        0};
        if (command_is_scoped_maintenance(m->command.type))
                m->command.resource = number(seed);
        if (coin(seed))
                m->result = (struct cluster_command_result){1 + number(seed) / 2, (int8_t)number(seed)};
        if (coin(seed)) {
                m->disk_error = (uint8_t)number(seed);
                m->not_ready = sample_number(seed);
        }
        if (coin(seed))
                memcpy(m->lock, "@nightly", sizeof("@nightly"));
        m->has_document = coin(seed);
        if (m->has_document)
                sample_random_document(seed, &m->document);
}

void sample_random_message(uint64_t *seed, struct message *ret_message)
{
        struct message *m = ret_message;

        *m = (struct message){.from = (uint8_t)below(seed, DOCUMENT_NODES_MAX),
                              .to = (uint8_t)below(seed, DOCUMENT_NODES_MAX),
                              .incarnation = {sample_number(seed), number(seed)},
                              .seq = number(seed),
                              .wants_ack = coin(seed),
                              .wants_grant = coin(seed),
                              .readmits = coin(seed),
                              .members = number(seed),
                              .config = sample_number(seed),
                              .feature_level = (uint8_t)number(seed),
                              .working_links = (uint8_t)number(seed),
                              .invalid_voter = coin(seed),
                              .leaving = coin(seed),
                              .resigned = coin(seed),
                              .is_leader = coin(seed),
                              .left = coin(seed),
                              .term = number(seed),
                              .leader = random_node_or_none(seed),
                              .newest = random_version(seed)};
        m->committed = coin(seed) ? m->newest : random_version(seed);
        m->command.node = NODE_NONE;
        m->watchdog = coin(seed) ? random_span(seed) : SPAN_ZERO;
        random_sections(seed, m);
        random_holds(seed, m);
        random_copies(seed, m);
}

void sample_largest_message(struct message *ret_message)
{
        struct message *m = ret_message;

        *m = (struct message){.committed = {1, 1, 1},
                              .echo = {{1, 1}, 1},
                              .ack = {.present = true},
                              .grant = {.present = true},
                              .ballot = {.type = BALLOT_VOTE},
                              .command = {.type = COMMAND_GROUP_MAINTENANCE_ON},
                              .result = {.id = 1},
                              .watchdog = {1},
                              .group_count = DOCUMENT_GROUPS_MAX,
                              .replica_count = DOCUMENT_GROUPS_MAX,
                              .has_document = true};
        /* A group that migrates cannot be frozen, and a migration takes more bytes. */
        for (uint32_t i = 0; i < DOCUMENT_GROUPS_MAX; i++) {
                m->group[i] = (struct group_report){
                        .group = i, .sealed = {1, 1}, .migration = MIGRATION_SENT, .partial = 1};
                m->replica[i] = (struct replica_report){.group = i, .requested = 1, .candidates = 6};
        }
        memcpy(m->lock, "@a-lock.with_the-longest.name-x", sizeof(m->lock));
        sample_largest_document(&m->document);
}

static bool holds_equal(const struct group_report *a, const struct group_report *b)
{
        return a->group == b->group && a->state == b->state && epoch_equal(a->epoch, b->epoch) &&
               epoch_equal(a->sealed, b->sealed) && a->degraded == b->degraded && a->partial == b->partial &&
               a->out_of_service == b->out_of_service && a->refused == b->refused &&
               a->start_failed == b->start_failed && a->freeze == b->freeze && a->migration == b->migration &&
               epoch_equal(a->migration_epoch, b->migration_epoch);
}

static bool copies_equal(const struct replica_report *a, const struct replica_report *b)
{
        return a->group == b->group && a->state == b->state && a->position == b->position &&
               a->primary_exited == b->primary_exited && a->requested == b->requested &&
               a->serial == b->serial && epoch_equal(a->epoch, b->epoch) && a->candidates == b->candidates;
}

static bool fixed_equal(const struct message *a, const struct message *b)
{
        return a->from == b->from && a->to == b->to && a->incarnation.boot == b->incarnation.boot &&
               a->incarnation.core == b->incarnation.core && a->seq == b->seq && a->members == b->members &&
               a->wants_ack == b->wants_ack && a->wants_grant == b->wants_grant &&
               a->readmits == b->readmits && a->invalid_voter == b->invalid_voter &&
               a->leaving == b->leaving && a->resigned == b->resigned && a->is_leader == b->is_leader &&
               a->left == b->left && a->config == b->config && a->working_links == b->working_links &&
               a->feature_level == b->feature_level && a->term == b->term && a->leader == b->leader &&
               version_equal(a->newest, b->newest) && version_equal(a->committed, b->committed);
}

static bool sections_equal(const struct message *a, const struct message *b)
{
        return a->disk_error == b->disk_error && a->not_ready == b->not_ready &&
               strcmp(a->lock, b->lock) == 0 && a->echo.incarnation.boot == b->echo.incarnation.boot &&
               a->echo.incarnation.core == b->echo.incarnation.core && a->echo.seq == b->echo.seq &&
               a->ack.present == b->ack.present && a->ack.term == b->ack.term && a->ack.seq == b->ack.seq &&
               a->grant.present == b->grant.present && a->grant.seq == b->grant.seq &&
               a->grant.length.us == b->grant.length.us &&
               version_equal(a->grant.version, b->grant.version) && a->ballot.type == b->ballot.type &&
               a->ballot.term == b->ballot.term && a->ballot.reply == b->ballot.reply &&
               a->ballot.granted == b->ballot.granted && a->ballot.age.us == b->ballot.age.us &&
               a->command.type == b->command.type && a->command.id == b->command.id &&
               a->command.group == b->command.group && a->command.resource == b->command.resource &&
               a->command.node == b->command.node && a->command.duration.us == b->command.duration.us &&
               a->result.id == b->result.id && a->result.error == b->result.error &&
               a->watchdog.us == b->watchdog.us;
}

bool sample_messages_equal(const struct message *a, const struct message *b)
{
        if (!fixed_equal(a, b) || !sections_equal(a, b) || a->group_count != b->group_count ||
            a->replica_count != b->replica_count || a->has_document != b->has_document)
                return false;
        for (size_t i = 0; i < a->group_count; i++)
                if (!holds_equal(&a->group[i], &b->group[i]))
                        return false;
        for (size_t i = 0; i < a->replica_count; i++)
                if (!copies_equal(&a->replica[i], &b->replica[i]))
                        return false;
        return !a->has_document || sample_documents_equal(&a->document, &b->document);
}
