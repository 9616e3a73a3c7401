/* SPDX-License-Identifier: MIT */
/*
 * Finds the passwords in a text that no parser would accept: a mistyped URL, or a message that quotes a part of one.
 * In a message, only what looks like a URL or a password's option counts: "user:joe@example.com" is a lock's name.
 */
#include <ctype.h>
#include <holdfast.h>
#include <string.h>
#include <strings.h>

#define BLANKS " \t\r\n"
#define DIGITS "0123456789"
#define NAME "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ" DIGITS "_-.+%"
#define MASK "***"
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* A URL, or one word of a message. A password with a blank in it reaches beyond `end`. */
typedef struct span {
    char *begin, *end;
    char *limit; /* the last byte of the buffer */
} span;

/* ---- Text -------------------------------------------------------------------------------------------------------- */

static bool is_in(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

/* Returns the first of these characters, or `end`. */
static char *find(char *from, char *end, const char *set)
{
    while (from < end && !is_in(*from, set))
        from++;
    return from < end ? from : end;
}

static size_t prefix_length(const char *text, const char *const *words)
{
    for (; *words != NULL; words++)
        if (strncasecmp(text, *words, strlen(*words)) == 0)
            return strlen(*words);
    return 0;
}

static bool ends_with(const char *begin, const char *end, const char *const *words)
{
    for (; *words != NULL; words++)
        if ((size_t)(end - begin) >= strlen(*words) && strncasecmp(end - strlen(*words), *words, strlen(*words)) == 0)
            return true;
    return false;
}

/* Returns the end of the mask. The placeholders in the examples of Holdfast's own messages stay. */
static char *hide(span *s, char *from, char *to)
{
    if (from + prefix_length(from, WORDS("password", "port", "...")) == to)
        return to;
    char  *rest = from + strnlen(MASK, (size_t)(s->limit - from));
    size_t kept = strnlen(to, (size_t)(s->limit - rest));
    size_t in_span = to < s->end ? (size_t)(s->end - to) : strcspn(to, BLANKS);

    memmove(rest, to, kept);
    rest[kept] = '\0';
    memset(from, '*', (size_t)(rest - from));
    s->end = rest + (in_span < kept ? in_span : kept);
    return rest;
}

/* ---- password=SECRET --------------------------------------------------------------------------------------------- */

static char *closing_quote(char *opening)
{
    char *at = opening + 1;

    while (*at != '\0' && *at != *opening)
        at += at[0] == '\\' && at[1] != '\0' ? 2 : 1;
    return at;
}

/* The separator before the option's name tells the syntax. An '&' that no option follows is a part of the password. */
static char *end_of_value(const span *s, char *value, char separator)
{
    char *at = value;

    if (separator == ',')
        return find(value, s->end, ",");
    if (is_in(separator, BLANKS)) {
        while (*at != '\0' && at != s->end && !is_in(*at, BLANKS))
            at += at[0] == '\\' && at[1] != '\0' ? 2 : 1;
        return at;
    }
    while ((at = find(at, s->end, "&")) + 1 < s->end && at[1 + strspn(at + 1, NAME)] != '=')
        at++;
    return at;
}

static char *hide_value(span *s, char *equals, char separator)
{
    char *value = equals + 1;

    if (is_in(equals[-1], BLANKS))
        value += strspn(value, BLANKS);
    else if (value >= s->end)
        return value;
    if (is_in(separator, BLANKS ";") && is_in(*value, "'\""))
        return hide(s, value + 1, closing_quote(value));
    return hide(s, value, value > s->end ? value + strcspn(value, BLANKS) : end_of_value(s, value, separator));
}

static void hide_options(span *s, const char *const *suffixes)
{
    for (char *name = s->begin, *end; name < s->end; name = end + 1) {
        char separator = ' ';

        if (name > s->begin && !is_in(name[-1], "'\""))
            separator = name[-1];
        end = name + strspn(name, NAME);
        char *equals = end + strspn(end, BLANKS);
        if (ends_with(name, end, suffixes) && (*equals == '=' || (*end == ':' && is_in(separator, "?&;,"))))
            end = hide_value(s, equals, separator);
    }
}

/* ---- user:SECRET@host -------------------------------------------------------------------------------------------- */

/* Returns the '@' of "user:password@tcp(host)/db" or "user:password@/db", as Go's MySQL driver has them, or NULL. */
static char *find_go_login(char *from, char *end)
{
    char *found = NULL;

    for (char *at = from; (at = find(at, end, "@")) < end; at++)
        if (prefix_length(at + 1, WORDS("tcp(", "tcp4(", "tcp6(", "unix(", "(", "/")) > 0)
            found = at;
    return found;
}

/* Returns an '@' in the path that a server follows, or NULL. The "path" is then the rest of a password. */
static char *find_late_login(char *path, char *end)
{
    char *found = NULL;

    end = find(find(path, end, "?"), end, "=");
    for (char *at = path; (at = find(at, end, "@")) < end; at++)
        if (is_in(at[1 + strspn(at + 1, NAME)], ":/"))
            found = at;
    return found;
}

/* `at` is the login's first '@', which may be a part of the password. */
static char *end_of_login(char *at, char *end)
{
    char *path = find(at, end, "/?"), *late = path > at + 1 ? find_late_login(path, end) : NULL;

    for (char *next = at; next < path; next = find(next + 1, path, "@"))
        at = next;
    return late != NULL ? late : at;
}

/* Whether the first ':' of an authority without an '@' begins a port, or is in an IPv6 address or a socket's path. */
static bool is_in_address(const char *host, const char *colon)
{
    size_t digits = strspn(colon + 1, DIGITS), hex = strspn(colon + 1, DIGITS "abcdefABCDEF");

    if (*host == '%' || memchr(host, '[', (size_t)(colon - host)) != NULL || (hex <= 4 && colon[1 + hex] == ':'))
        return true;
    return colon[1] == ',' || (digits > 0 && digits <= 5 && !isalpha((unsigned char)colon[1 + digits]));
}

/* A password may hold any character, and a message may have cut the URL off before its '@'. */
static void hide_login(span *s, char *user)
{
    char *path = find(user, s->end, "/?"), *colon = find(user, path, ":"), *first = find(user, path, "@");
    char *at = find(colon, s->end, "@"), *semicolon = find(user, first, ";");

    if (find(user, colon, "&") < colon) /* a nested URL has ended */
        return;
    if (at < path) {
        hide(s, colon + 1, end_of_login(at, s->end));
    } else if (first < path && semicolon < first) { /* the same key, without Shift */
        hide(s, semicolon + 1, end_of_login(first, s->end));
    } else if (colon < path && is_in_address(user, colon)) {
        if ((at = find_late_login(path, s->end)) != NULL)
            hide(s, colon + 1, at);
    } else if (colon < path) {
        at = strchr(colon, '@');
        hide(s, colon + 1, at != NULL ? end_of_login(at, at + strcspn(at, BLANKS)) : path);
    }
}

/* To redis-cli, a login without a ':' is a password. To Holdfast it is a user, whose password comes from elsewhere. A
 * message may have cut the URL off before its '@'. */
static void hide_lone_login(span *s, char *login)
{
    char *path = find(login, s->end, "/?"), *at = find(login, path, "@"), *option = strstr(path, "password");
    bool  is_socket = login[-3] == '/'; /* as in redis+unix:///run/redis@main */

    if (is_socket || (option != NULL && option < s->end))
        return;
    at = at < path ? end_of_login(at, s->end) : find(login, find(login, s->end, "?"), "@");
    if (*at != '@' && ends_with(login, s->end, WORDS("...")))
        at = find(login, s->end - strlen("..."), "?");
    else if (*at != '@')
        return;
    if (at > login && find(login, at, ":;") == at)
        hide(s, login, at);
}

/* ---- URLs -------------------------------------------------------------------------------------------------------- */

/* Returns what follows a scheme and its "://", which may be mistyped, or NULL. */
static char *skip_scheme(char *scheme)
{
    char  *end = scheme + strspn(scheme, NAME);
    size_t len = strspn(end, ":;"), slashes = strspn(end + len, "/\\");

    return slashes > 0 && len + slashes > 1 ? end + len + slashes : NULL;
}

static bool names_server(const char *text)
{
    return prefix_length(text, WORDS("redis", "valkey", "redlock", "postgres", "mysql", "mariadb", "etcd", "zookeeper",
                                     "kubernetes")) > 0;
}

/* Returns whether there was a store's URL, or another with a login. A URL may have further ones in its options. */
static bool hide_logins(span *s, bool is_url)
{
    bool has_url = false;

    for (char *scheme = s->begin; scheme < s->end; scheme += strspn(scheme, NAME) + 1) {
        char *user = is_in(*scheme, NAME) ? skip_scheme(scheme) : NULL;

        if (user != NULL && (names_server(scheme) || find(user, s->end, "@") < s->end)) {
            hide_login(s, user);
            if (!is_url && prefix_length(scheme, WORDS("redis", "valkey", "redlock")) > 0)
                hide_lone_login(s, user);
            has_url = true;
        }
    }
    return has_url;
}

/* Hides the password of a login that no scheme precedes, or one that has lost its slashes. */
static void hide_bare_login(span *s, bool is_url)
{
    char *colon = find(s->begin, s->end, ":"), *at = find_go_login(colon, s->end);
    char *options = find(find(s->begin, s->end, "?," BLANKS), s->end, "=");

    if (at == NULL && is_url && find(colon, options, "@") < options)
        at = end_of_login(find(colon, options, "@"), s->end);
    if (at != NULL && (at < options || at[1] != '/'))
        hide(s, colon + 1, at);
}

static bool may_have_bare_login(const span *s)
{
    const char *slashes = strstr(s->begin, "://");

    return (slashes == NULL || slashes > s->end) &&
           prefix_length(s->begin, WORDS("sqlite", "jdbc:sqlite", "file:", "memory:")) == 0;
}

static void hide_passwords(span *s, bool is_url)
{
    hide_options(s, WORDS("password", "passwd", "pwd")); /* first, since an '@' in their values ends no login */
    bool has_scheme = hide_logins(s, is_url);

    if (may_have_bare_login(s))
        hide_bare_login(s, is_url && !has_scheme);
    if (has_scheme || is_url)
        hide_options(s, WORDS("pass", "secret", "token"));
}

static char *trim_end(const char *begin, char *end, const char *set)
{
    while (end > begin && is_in(end[-1], set))
        end--;
    return end;
}

char *hf_redact_url(char *url, size_t size)
{
    if (url != NULL && size > 0) {
        char *begin = url + strspn(url, BLANKS "'\"");
        char *end = trim_end(begin, begin + strlen(begin), begin > url ? BLANKS "'\"" : BLANKS);

        hide_passwords(&(span){begin, end, url + size - 1}, true);
    }
    return url;
}

char *hf_redact(char *message, size_t size)
{
    if (message == NULL || size == 0 || strpbrk(message, "/@=") == NULL)
        return message;
    for (char *at = message; *(at += strspn(at, BLANKS)) != '\0';) {
        span word = {at, trim_end(at, at + strcspn(at, BLANKS), "'\":;,)"), message + size - 1};

        hide_passwords(&word, false);
        at = word.end + strcspn(word.end, BLANKS);
    }
    return message;
}
