/* SPDX-License-Identifier: MIT */
/* See channel.h. */
#include "stores/etcd/net/channel.h"

#include <errno.h>
#include <poll.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/etcd/net/errors.h"

#define FIRST_TRY_MAX_MS 2000 /* a request that a dying leader has swallowed is never answered */
#define SLOW_TRY_FACTOR 3     /* a try may last this many times as long as the slowest recent call */
#define SLOWEST_DECAY 16      /* each reply takes this fraction off that call's time */
#define CROWD 8               /* calls at once */
#define STAGGER_DOUBLINGS 3
#define PAUSE_STEP_MS 20
#define PAUSE_MAX_MS 200
#define LOGINS_MAX 8         /* per call; each change to users or roles may invalidate a token */
#define FIRST_LOGIN_MS 30000 /* later logins get less, because grants may depend on a move to another host */
#define FRESH_TOKEN_MS 10000 /* a silence this soon after a login is taken for load */

enum { RANGE_KEY = 1 };
enum { AUTH_NAME = 1, AUTH_PASSWORD = 2, AUTH_TOKEN = 2 };

/* The progress of one call. */
typedef struct tries {
    hf__etcd_channel *channel;
    hf__etcd_call    *call;
    int64_t           try_ms;
    bool              refused; /* the last connect failed on all hosts before its time was over */
    int               logins;
} tries;

int hf__etcd_channel_init(hf__etcd_channel *channel, const hf__etcd_config *config, int64_t timeout_ms, hf_error *err)
{
    *channel = (hf__etcd_channel){.config = config,
                                  .try_ms = MIN(timeout_ms / 3 + 1, FIRST_TRY_MAX_MS),
                                  .timeout_ms = timeout_ms,
                                  .login_ms = FIRST_LOGIN_MS,
                                  .needs_login = config->login.user != NULL};
    pthread_mutex_init(&channel->mutex, NULL);
    hf__fair_mutex_init(&channel->setup);
    if (!hf__wakeup_open(&channel->stopped))
        return hf__fail_sys(err, HF_EEXHAUSTED, errno, "no descriptor left for waiting");
    return HF_OK;
}

void hf__etcd_channel_finish(hf__etcd_channel *channel)
{
    if (channel->login_by_us != 0)
        hf__grpc_end(&channel->login);
    hf__grpc_unref(channel->grpc);
    hf__buffer_finish(&channel->token);
    hf__fair_mutex_finish(&channel->setup);
    pthread_mutex_destroy(&channel->mutex);
    hf__wakeup_close(&channel->stopped);
}

void hf__etcd_channel_stop(hf__etcd_channel *channel)
{
    hf__wakeup_set(&channel->stopped);
}

bool hf__etcd_channel_has_login(const hf__etcd_channel *channel)
{
    return channel->login_by_us != 0 || channel->login_us != 0;
}

bool hf__etcd_channel_pause(hf__etcd_channel *channel, int64_t ms)
{
    return poll(&(struct pollfd){.fd = channel->stopped.fd, .events = POLLIN}, 1, (int)ms) <= 0;
}

bool hf__etcd_channel_start(hf__etcd_channel *channel, hf__grpc_stream *stream, const char *method, bool unary)
{
    bool ready;

    pthread_mutex_lock(&channel->mutex);
    ready = channel->grpc != NULL && !channel->needs_login;
    if (ready)
        hf__grpc_start(stream, channel->grpc, method, channel->token.len > 0 ? channel->token.bytes : NULL, unary);
    pthread_mutex_unlock(&channel->mutex);
    return ready;
}

static void disconnect(hf__etcd_channel *channel, hf__grpc *grpc)
{
    pthread_mutex_lock(&channel->mutex);
    if (channel->grpc == grpc) {
        channel->grpc = NULL;
        hf__grpc_abort(grpc);
        hf__grpc_unref(grpc);
    }
    pthread_mutex_unlock(&channel->mutex);
}

/* Discards the token, unless another thread has logged in since used_us. */
static void expire_token(hf__etcd_channel *channel, int64_t used_us)
{
    pthread_mutex_lock(&channel->mutex);
    channel->needs_login |= channel->config->login.user != NULL && channel->login_us <= used_us;
    pthread_mutex_unlock(&channel->mutex);
}

int64_t hf__etcd_channel_round_trips_ms(hf__etcd_channel *channel, int64_t count)
{
    return count * atomic_load(&channel->latest_us) / HF_US_PER_MS;
}

/* A distant member always takes about as long as it did last time. */
static int64_t expected_ms(hf__etcd_channel *channel)
{
    return hf__etcd_channel_round_trips_ms(channel, 3) / 2;
}

static int64_t try_deadline(const tries *t, int64_t now_us)
{
    return MIN(hf__after_ms(now_us, MAX(t->try_ms, expected_ms(t->channel))), t->call->deadline_us);
}

/* A renewal may have much time. Its tries stay short enough to leave a dead connection well before the end. */
static void lengthen_tries(tries *t)
{
    int64_t third_ms = hf__ms_until(t->call->deadline_us, hf__now_us()) / 3;

    t->try_ms = MIN(2 * t->try_ms, MAX(t->channel->timeout_ms, MIN(2 * t->channel->timeout_ms, third_ms)));
}

static void extend_deadline(hf__etcd_call *call)
{
    if (call->extensions == 0)
        return;
    call->extensions--;
    call->deadline_us = MAX(call->deadline_us, hf__after_ms(hf__now_us(), call->patience_ms));
}

/* A member that answers other calls is only busy. A try that its caller cut short proves nothing. */
static bool is_silent(hf__etcd_channel *channel, int64_t sent_us)
{
    return atomic_load(&channel->replied_us) < sent_us &&
           hf__now_us() >= hf__after_ms(sent_us, MAX(channel->try_ms, expected_ms(channel)));
}

static void note_reply(hf__etcd_channel *channel, int64_t sent_us)
{
    int64_t now_us = hf__now_us(), slowest_us = atomic_load(&channel->slowest_us);

    atomic_store(&channel->replied_us, now_us);
    atomic_store(&channel->replied_sent_us, sent_us);
    atomic_store(&channel->fruitless, 0);
    atomic_store(&channel->latest_us, now_us - sent_us);
    atomic_store(&channel->slowest_us, MAX(now_us - sent_us, slowest_us - slowest_us / SLOWEST_DECAY));
}

/* A crowd waits longer, because its second copies would delay the renewals as well. But it leaves time for another
 * host, if there is one. */
static int64_t longest_usual_ms(const tries *t, int64_t sent_us)
{
    hf__etcd_channel *channel = t->channel;
    int64_t           half_ms = hf__ms_until(t->call->deadline_us, sent_us) / 2;

    if (atomic_load(&channel->calls) < CROWD)
        return channel->timeout_ms / 3;
    if (channel->config->host_count == 1)
        return channel->timeout_ms;
    return MAX(channel->timeout_ms / 3, MIN(channel->timeout_ms, half_ms));
}

/* A busy member answers reads in any order, and recent calls have taken about as long. */
static bool is_usual_wait(const tries *t, int64_t sent_us)
{
    int64_t usual_ms = SLOW_TRY_FACTOR * atomic_load(&t->channel->slowest_us) / HF_US_PER_MS;

    return hf__now_us() < hf__after_ms(sent_us, MIN(usual_ms, longest_usual_ms(t, sent_us)));
}

/* The member is still answering calls of about the same age. */
static bool is_in_backlog(hf__etcd_channel *channel, int64_t sent_us)
{
    int64_t margin_ms = channel->try_ms / 4;

    return hf__now_us() < hf__after_ms(atomic_load(&channel->replied_us), margin_ms) &&
           atomic_load(&channel->replied_sent_us) < hf__after_ms(sent_us, margin_ms);
}

/* Ends a unary call whose receive has returned `code`. */
static int conclude(tries *t, hf__grpc_stream *stream, int code, int64_t sent_us)
{
    hf__etcd_call *call = t->call;
    hf__grpc      *grpc = hf__grpc_ref(stream->grpc);
    int            status = HF_OK;

    hf__grpc_end(stream);
    call->reply = (hf__bytes){call->reply_buffer.bytes, code == HF__GRPC_OK ? call->reply_buffer.len : 0};
    if (code == HF__GRPC_OK)
        note_reply(t->channel, sent_us);
    else
        status = hf__etcd_error(call->err, hf__grpc_address(grpc), code, stream->reason);
    if (code == HF__GRPC_TIMEOUT)
        lengthen_tries(t);
    else if (status != HF_EUNREACHABLE)
        extend_deadline(call);
    if (code == HF__GRPC_TIMEOUT ? is_silent(t->channel, sent_us) : status == HF_EUNREACHABLE)
        disconnect(t->channel, grpc);
    hf__grpc_unref(grpc);
    return status;
}

/* Completes a unary call on a stream that has been started. The try goes on while the member seems only busy, because
 * a second copy would add to its backlog. */
static int round_trip(tries *t, hf__grpc_stream *stream, const hf__buffer *request)
{
    int64_t sent_us = hf__now_us(), until_us = try_deadline(t, sent_us);
    int     code;

    hf__grpc_send(stream, request);
    while ((code = hf__grpc_receive(stream, &t->call->reply_buffer, until_us)) == HF__GRPC_TIMEOUT &&
           until_us < t->call->deadline_us && (is_in_backlog(t->channel, sent_us) || is_usual_wait(t, sent_us)))
        until_us = MIN(hf__after_ms(hf__now_us(), t->channel->try_ms / 4), t->call->deadline_us);
    return conclude(t, stream, code, sent_us);
}

/* A single host gets short tries, because it may be a proxy in front of several members. The stagger grows while no
 * call succeeds, or else a near member without a leader would win each time against a distant one that works. */
static hf__dial_plan plan_connect(const tries *t)
{
    hf__etcd_channel      *channel = t->channel;
    const hf__etcd_config *config = channel->config;
    int64_t reply_ms = MAX(MAX(t->try_ms, expected_ms(channel)), config->host_count > 1 ? channel->timeout_ms : 0);

    return (hf__dial_plan){.tls = &config->tls,
                           .hosts = config->hosts,
                           .count = config->host_count,
                           .turn = channel->turn,
                           .timeout_us = hf__after_ms(0, channel->timeout_ms),
                           .doublings = MIN(atomic_load(&channel->fruitless), STAGGER_DOUBLINGS),
                           .connect_ms = reply_ms,
                           .reply_ms = reply_ms,
                           .deadline_us = t->call->deadline_us,
                           .is_deadline_fixed = t->call->extensions == 0};
}

static int connect_next(tries *t, hf__grpc **grpc)
{
    hf__etcd_channel *channel = t->channel;
    hf__dial_plan     plan = plan_connect(t);
    int64_t           until_us = MIN(hf__after_ms(hf__now_us(), plan.reply_ms), plan.deadline_us);
    int               status = hf__grpc_open(grpc, &plan, channel->stopped.fd, t->call->err);

    channel->turn = plan.turn + 1;
    t->refused = status != HF_OK && hf__now_us() < until_us;
    if (status != HF_OK) {
        lengthen_tries(t);
        return status;
    }
    atomic_store(&channel->latest_us, hf__grpc_greeting_us(*grpc));
    atomic_fetch_add(&channel->fruitless, 1);
    extend_deadline(t->call);
    pthread_mutex_lock(&channel->mutex);
    channel->grpc = hf__grpc_ref(*grpc);
    pthread_mutex_unlock(&channel->mutex);
    return HF_OK;
}

static void write_credentials(hf__buffer *request, const hf__etcd_config *config)
{
    char *password = hf__login_password(&config->login);

    request->failed = password == NULL;
    hf__pb_add_bytes(request, AUTH_NAME, hf__bytes_of(config->login.user));
    hf__pb_add_bytes(request, AUTH_PASSWORD, hf__bytes_of(password != NULL ? password : ""));
    hf__password_wipe(password);
}

/* A member refuses a read without a token only after it has heard from its leader. */
static bool member_works(tries *t, hf__grpc *grpc)
{
    hf__buffer      request = {0};
    hf__grpc_stream stream;
    int             status;

    hf__pb_add_bytes(&request, RANGE_KEY, hf__bytes_of(HF__ETCD_RESERVED));
    hf__grpc_start(&stream, grpc, HF__ETCD_METHOD("KV/Range"), NULL, true);
    status = round_trip(t, &stream, &request);
    hf__buffer_finish(&request);
    return status != HF_EUNREACHABLE;
}

/* The wait for a login is long, so a client with a choice of hosts tests the member first. */
static int send_login(tries *t, hf__grpc *grpc)
{
    hf__etcd_channel *channel = t->channel;
    hf__buffer        request = {0};

    if (channel->config->host_count > 1 && !member_works(t, grpc))
        return HF_EUNREACHABLE;
    write_credentials(&request, channel->config);
    hf__grpc_start(&channel->login, grpc, HF__ETCD_METHOD("Auth/Authenticate"), NULL, true);
    hf__grpc_send(&channel->login, &request);
    hf__buffer_finish(&request);
    channel->login_by_us = hf__after_ms(hf__now_us(), channel->login_ms + hf__random_below(channel->login_ms));
    return HF_OK;
}

static int await_login(tries *t)
{
    hf__etcd_channel *channel = t->channel;
    int64_t           now_us = hf__now_us();
    int64_t           until_us = MAX(MIN(channel->login_by_us, t->call->deadline_us), try_deadline(t, now_us));
    int               code = hf__grpc_receive(&channel->login, &t->call->reply_buffer, until_us);

    if (code == HF__GRPC_TIMEOUT && until_us < channel->login_by_us)
        return hf__fail(t->call->err, HF_EUNREACHABLE, "etcd at %s has not answered the login yet; allow a longer wait",
                        hf__grpc_address(channel->login.grpc));
    if (code == HF__GRPC_TIMEOUT) {
        channel->login_ms *= 2;
        disconnect(channel, channel->login.grpc);
    } else if (code == HF__GRPC_OK) {
        channel->login_ms = 2 * channel->try_ms;
    }
    channel->login_by_us = 0;
    return conclude(t, &channel->login, code, now_us);
}

/* A server without authentication gives no token. The client then works without one, until a call is refused. */
static int log_in(tries *t, hf__grpc *grpc)
{
    hf__etcd_channel *channel = t->channel;
    hf__bytes         token;
    int               status = channel->login_by_us == 0 ? send_login(t, grpc) : HF_OK;

    if (status == HF_OK)
        status = await_login(t);
    if (status != HF_OK && !hf__etcd_refused_with(t->call->err, HF__GRPC_UNIMPLEMENTED))
        return status;
    token = hf__pb_bytes(t->call->reply, AUTH_TOKEN);
    pthread_mutex_lock(&channel->mutex);
    hf__buffer_finish(&channel->token);
    channel->needs_login = !hf__buffer_add(&channel->token, token.at, token.len);
    channel->login_us = hf__now_us();
    pthread_mutex_unlock(&channel->mutex);
    return HF_OK;
}

static int timed_out(const tries *t)
{
    const hf__etcd_config *config = t->channel->config;

    return hf__fail(t->call->err, HF_EUNREACHABLE, "etcd at %s:%s%s did not reply in time", config->hosts[0].name,
                    config->hosts[0].port, config->host_count > 1 ? " and its peers" : "");
}

/* Connects and logs in, unless another thread has done so meanwhile. */
static int set_up(tries *t)
{
    hf__etcd_channel *channel = t->channel;
    hf__grpc         *grpc;
    bool              needs_login;
    int               status;

    if (hf__now_us() >= t->call->deadline_us || !hf__fair_mutex_lock(&channel->setup, t->call->deadline_us))
        return timed_out(t);
    pthread_mutex_lock(&channel->mutex);
    grpc = channel->grpc != NULL ? hf__grpc_ref(channel->grpc) : NULL;
    needs_login = channel->needs_login;
    pthread_mutex_unlock(&channel->mutex);
    status = grpc != NULL ? HF_OK : connect_next(t, &grpc);
    if (status == HF_OK && needs_login)
        status = log_in(t, grpc);
    hf__fair_mutex_unlock(&channel->setup);
    hf__grpc_unref(grpc);
    return status;
}

static int try_once(tries *t, const char *method)
{
    hf__grpc_stream stream;
    int64_t         started_us;
    int             status;

    if (hf__now_us() >= t->call->deadline_us)
        return timed_out(t);
    while (!hf__etcd_channel_start(t->channel, &stream, method, true))
        if ((status = set_up(t)) != HF_OK)
            return status;
    started_us = hf__now_us();
    status = round_trip(t, &stream, &t->call->request);
    t->call->in_doubt |= status == HF_EUNREACHABLE;
    if (status != HF_OK && hf__etcd_refused_with(t->call->err, HF__GRPC_UNAUTHENTICATED))
        expire_token(t->channel, started_us);
    return status;
}

static bool may_retry(tries *t, int status)
{
    if (t->refused)
        return false;
    if (hf__etcd_refused_with(t->call->err, HF__GRPC_UNAUTHENTICATED))
        return t->channel->config->login.user != NULL && ++t->logins < LOGINS_MAX;
    return status == HF_EUNREACHABLE;
}

static int try_until_deadline(tries *t, const char *method)
{
    for (int64_t pause_ms = 0;; pause_ms = MIN(pause_ms + PAUSE_STEP_MS, PAUSE_MAX_MS)) {
        int status = try_once(t, method);
        if (status == HF_OK || !may_retry(t, status))
            return status;
        /* A refusal that another try could have overcome, such as an expired token, must not end a wait. */
        if (hf__after_ms(hf__now_us(), pause_ms) >= t->call->deadline_us ||
            !hf__etcd_channel_pause(t->channel, pause_ms - hf__random_below(pause_ms / 2 + 1)))
            return t->call->err->status = HF_EUNREACHABLE;
    }
}

int hf__etcd_channel_call(hf__etcd_channel *channel, const char *method, hf__etcd_call *call)
{
    tries   t = {.channel = channel, .call = call, .try_ms = channel->try_ms};
    int64_t begun_us = hf__now_us();
    int     status;

    atomic_fetch_add(&channel->calls, 1);
    status = call->request.failed ? hf__fail(call->err, HF_EEXHAUSTED, "out of memory for a request")
                                  : try_until_deadline(&t, method);
    atomic_fetch_sub(&channel->calls, 1);
    /* A restored cluster does not refuse a token from its lost future, but waits for that future. */
    if (status == HF_EUNREACHABLE && is_silent(channel, begun_us))
        expire_token(channel, MIN(begun_us, hf__now_us() - FRESH_TOKEN_MS * HF_US_PER_MS));
    if (status != HF_OK)
        call->reply = hf__bytes_of("");
    call->request.len = 0;
    call->request.failed = false;
    return status;
}

void hf__etcd_call_finish(hf__etcd_call *call)
{
    hf__buffer_finish(&call->request);
    hf__buffer_finish(&call->reply_buffer);
}
