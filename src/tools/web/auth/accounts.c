/* Parses the users file of haven-web, and verifies passwords in child processes. */
#include "tools/web/auth/accounts.h"

#include "base/child/process.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/parse.h"
#include "base/text.h"
#include "tools/web/auth/accounts_format.h"

#include <crypt.h>
#include <errno.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define ACCOUNTS_MAX 256
/* maximum concurrent password verifications; each needs some memory and a whole CPU */
#define PASSWORD_CHECKS_MAX 4
/* Seconds to delay the answer to a wrong password. During the delay, the attempt occupies one of the
 * PASSWORD_CHECKS_MAX verification slots, which limits the rate of password guessing. */
#define FAILED_LOGIN_DELAY_S 1

struct web_account {
        char name[WEB_ACCOUNT_NAME_SIZE];
        char hash[200];
        bool read_only;
};

static struct web_account accounts[ACCOUNTS_MAX];
static int account_count;
static int running_checks;

static struct web_account *find_account(const char *name)
{
        for (int i = 0; i < account_count; i++)
                if (strcmp(accounts[i].name, name) == 0)
                        return &accounts[i];
        return nullptr;
}

static void parse_account_line(char *line)
{
        char *hash = strchr(line, ':');

        line[strcspn(line, "\r")] = '\0';
        if (!hash || line[0] == '#' || hash == line || hash - line >= WEB_ACCOUNT_NAME_SIZE)
                return;
        *hash++ = '\0';
        char *role = strchr(hash, ':');
        if (role)
                *role++ = '\0';
        if (!text_is_sanitized(line) || strlen(hash) >= sizeof(accounts[0].hash))
                return;
        struct web_account *account = find_account(line);
        if (!account && account_count < ACCOUNTS_MAX)
                account = &accounts[account_count++];
        if (!account)
                return;
        text_copy(account->name, sizeof(account->name), line);
        text_copy(account->hash, sizeof(account->hash), hash);
        account->read_only = role != nullptr;
        if (role && strcmp(role, ACCOUNT_READ_ONLY) != 0)
                log_warning(
                        "web: user %s has an unknown role in the password file and is read-only; end the line with the hash or with ':" ACCOUNT_READ_ONLY
                        "'",
                        account->name);
}

int web_accounts_load(const char *text)
{
        char *copy = strdup(text + encoding_bom_size(text)), *rest = copy;

        if (!copy)
                return account_count;
        account_count = 0;
        memset(accounts, 0, sizeof(accounts));
        for (char *line; (line = strsep(&rest, "\n"));)
                parse_account_line(line);
        free(copy);
        return account_count;
}

unsigned long long web_account_fingerprint(const char *name)
{
        const struct web_account *account = find_account(name);

        if (!account)
                return 0;
        uint64_t mark = hash_bytes(HASH_INITIAL, account->hash, strlen(account->hash));
        return mark ? mark : 1;
}

bool web_account_is_read_only(const char *name)
{
        const struct web_account *account = find_account(name);

        return !account || account->read_only;
}

const char *web_account_find_by_token(const char *token)
{
        char hash[ACCOUNT_TOKEN_HASH_SIZE];

        account_hash_token(token, hash);
        for (int i = 0; i < account_count; i++)
                if (sodium_memcmp(accounts[i].hash, hash, sizeof(hash)) == 0)
                        return accounts[i].name;
        return nullptr;
}

static bool password_matches(const char *hash, const char *password)
{
        if (text_starts_with(hash, "$argon2"))
                return crypto_pwhash_str_verify(hash, password, strlen(password)) == 0;
        const char *again = crypt(password, hash);
        return again && again[0] != '*' && strlen(again) == strlen(hash) &&
               sodium_memcmp(again, hash, strlen(hash)) == 0;
}

/* Returns the password hash of an account. If there is no such account or it has only an API token, returns a
 * hash that matches no password. In that case a dummy hash is computed first, so that the response time does
 * not reveal which accounts exist. */
static const char *get_password_hash(const char *name, char made[static crypto_pwhash_STRBYTES])
{
        const struct web_account *account = find_account(name);

        if (account && !text_starts_with(account->hash, ACCOUNT_TOKEN_SCHEME))
                return account->hash;
        return crypto_pwhash_str(made, "", 0, 2, 19 << 20) == 0 ? "*" : "";
}

struct login_attempt {
        const char *name, *password, *client;
};

static int verify_password_in_child(int fd, const void *user)
{
        const struct login_attempt *login = user;
        char made[crypto_pwhash_STRBYTES];

        dup2(fd, STDIN_FILENO);
        /* Close inherited sockets, so that a connection really ends when the server closes it. */
        close_range(STDERR_FILENO + 1, ~0U, 0);
        bool right = password_matches(get_password_hash(login->name, made), login->password);
        const char *answer = right ? "{\"ok\":true}\n" : "{\"ok\":false}\n";

        if (!right && find_account(login->name))
                log_warning("web: failed login from %s: wrong password for user %s", login->client,
                            login->name);
        else if (!right) /* Do not log the name, which might be a password typed into the wrong field. */
                log_warning("web: failed login from %s: unknown user", login->client);
        if (!right)
                sleep(FAILED_LOGIN_DELAY_S);
        send(STDIN_FILENO, answer, strlen(answer), MSG_NOSIGNAL);
        return 0;
}

int web_start_password_check(const char *name, const char *password, const char *client)
{
        while (running_checks > 0 && waitpid(-1, nullptr, WNOHANG) > 0)
                running_checks--;
        if (running_checks == PASSWORD_CHECKS_MAX)
                return -EAGAIN;
        int fd = child_fork_with_socket(verify_password_in_child,
                                        &(struct login_attempt){name, password, client},
                                        SOCK_STREAM | SOCK_NONBLOCK, nullptr);
        if (fd >= 0)
                running_checks++;
        return fd;
}
