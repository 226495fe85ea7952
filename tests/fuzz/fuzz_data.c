/* What haven-data and the core say to each other: any bytes. What is read is within its ranges, and says the
 * same when it is written and read again. */
#include "resource/database/protocol.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static const struct data_settings settings = {
        .node = {{.name = "alpha", .address = "10.0.0.1"}, {.name = "beta", .address = "10.0.0.2"}}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        static struct data_read first, again;
        static char text[DATA_TALK_MAX], more[DATA_TALK_MAX];
        size_t written = 0;

        memset(&first, 0, sizeof(first));
        memset(&again, 0, sizeof(again));
        switch (data_read(&settings, (const char *)data, n, &first)) {
        case DATA_MESSAGE_SETTINGS:
                assert(first.settings.self < DATA_NODES_MAX && first.settings.data[0] == '/');
                written = data_settings_write(&first.settings, text, sizeof(text));
                assert(written == 0 || data_read(NULL, text, written, &again) == DATA_MESSAGE_SETTINGS);
                break;
        case DATA_MESSAGE_WANT:
                assert(first.want.goal < DATA_GOALS &&
                       (first.want.wait | first.want.set | first.want.may_join) < 4);
                written = data_want_write(&settings, &first.want, text, sizeof(text));
                assert(written > 0 && data_read(&settings, text, written, &again) == DATA_MESSAGE_WANT);
                assert(data_want_write(&settings, &again.want, more, sizeof(more)) == written &&
                       memcmp(text, more, written) == 0);
                break;
        case DATA_MESSAGE_IS:
                assert((first.is.complete & ~first.is.waits) == 0 &&
                       memchr(first.is.text, '\0', DATA_TEXT) != NULL);
                written = data_is_write(&settings, &first.is, text, sizeof(text));
                assert(written > 0 && data_read(&settings, text, written, &again) == DATA_MESSAGE_IS);
                break;
        case DATA_MESSAGE_BAD: assert(first.why[0] != '\0'); break;
        default: break;
        }
        return 0;
}
