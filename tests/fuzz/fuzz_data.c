/* What haven-data and the core say to each other: any bytes. What is read is within its ranges, and says the
 * same when it is written and read again. */
#include "database/protocol.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static const struct data_settings settings = {
        .node = {{.name = "alpha", .address = "10.0.0.1"}, {.name = "beta", .address = "10.0.0.2"}}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        static struct data_decoded_message first, again;
        static char text[DATA_MESSAGE_SIZE_MAX], more[DATA_MESSAGE_SIZE_MAX];
        size_t written = 0;

        memset(&first, 0, sizeof(first));
        memset(&again, 0, sizeof(again));
        switch (data_message_decode(&settings, (const char *)data, n, &first)) {
        case DATA_MESSAGE_SETTINGS:
                assert(first.settings.self < DATA_NODES_MAX && first.settings.data[0] == '/');
                written = data_settings_encode(&first.settings, text, sizeof(text));
                assert(written == 0 ||
                       data_message_decode(nullptr, text, written, &again) == DATA_MESSAGE_SETTINGS);
                break;
        case DATA_MESSAGE_DESIRED_STATE:
                assert(first.desired.goal < DATA_GOAL_COUNT &&
                       (first.desired.wait | first.desired.set | first.desired.may_join) < 4);
                written = data_desired_state_encode(&settings, &first.desired, text, sizeof(text));
                assert(written > 0 &&
                       data_message_decode(&settings, text, written, &again) == DATA_MESSAGE_DESIRED_STATE);
                assert(data_desired_state_encode(&settings, &again.desired, more, sizeof(more)) == written &&
                       memcmp(text, more, written) == 0);
                break;
        case DATA_MESSAGE_OBSERVED_STATE:
                assert((first.observed.complete & ~first.observed.waits) == 0 &&
                       memchr(first.observed.text, '\0', DATA_TEXT_SIZE) != nullptr);
                written = data_observed_state_encode(&settings, &first.observed, text, sizeof(text));
                assert(written > 0 &&
                       data_message_decode(&settings, text, written, &again) == DATA_MESSAGE_OBSERVED_STATE);
                break;
        case DATA_MESSAGE_INVALID: assert(first.error[0] != '\0'); break;
        default: break;
        }
        return 0;
}
