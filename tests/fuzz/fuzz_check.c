/* What the checker and the core read of each other, and a name server's answer: any bytes. Nothing may read
 * out of bounds; a definition that is accepted is written again as one that is, and no report carries what is
 * not printable. */
#include "config/check.h"
#include "monitor/check/protocol.h"
#include "monitor/check/types/dns_answer.h"

#include <assert.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void try_definition(const uint8_t *data, size_t n)
{
        uint8_t once[CHECK_ENCODED_MAX], twice[CHECK_ENCODED_MAX];
        struct config_check c, d;
        char target[CHECK_TARGET_SIZE];
        size_t rhythm;

        if (config_check_decode(data, n, &c) != 0)
                return;
        int size = config_check_encode(&c, once, &rhythm);
        assert(size > 0 && rhythm < (size_t)size);
        assert(strlen(config_check_format_target(&c, target)) < CHECK_TARGET_SIZE);
        config_check_destroy(&c);
        int error = config_check_decode(once, (size_t)size, &d);
        assert(error == 0);
        int again = config_check_encode(&d, twice, &rhythm);
        assert(again == size && memcmp(once, twice, (size_t)size) == 0);
        config_check_destroy(&d);
}

static void try_packet(const uint8_t *data, size_t n)
{
        static struct checker_packet p, again;
        uint8_t once[CHECKER_PACKET_MAX], twice[CHECKER_PACKET_MAX];

        if (checker_packet_decode(data, n, &p) != 0)
                return;
        assert(probe_message_is_valid(p.message, strlen(p.message)));
        /* what is not clean is cleaned: once is enough */
        size_t size = checker_packet_encode(&p, once);
        int error = checker_packet_decode(once, size, &again);
        assert(error == 0);
        assert(checker_packet_encode(&again, twice) == size && memcmp(once, twice, size) == 0);
}

static void try_answer(const uint8_t *data, size_t n)
{
        static struct dns_answer answer;

        for (int type = DNS_A; type <= DNS_TXT; type++) {
                if (dns_answer_parse(data, n, (enum dns_type)type, &answer) != 0)
                        continue;
                for (size_t i = 0; i < answer.count; i++)
                        assert(strnlen(answer.text[i], DNS_RECORD_TEXT_SIZE) < DNS_RECORD_TEXT_SIZE);
        }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
        try_definition(data, n);
        try_packet(data, n);
        try_answer(data, n);
        return 0;
}
