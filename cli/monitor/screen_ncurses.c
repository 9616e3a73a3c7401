/* SPDX-License-Identifier: MIT */
/* Sets up the terminal, runs the loop of keys and results, and restores the terminal. ncurses handles Ctrl-Z. */
#include "monitor/screen.h"

#include <curses.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/exit.h"
#include "common/log.h"
#include "monitor/draw.h"

#include <term.h> /* last, because it defines common words such as `columns` as macros */

#define TICK_MS 100  /* how often the loop looks for results */
#define ESCAPE_MS 50 /* how long Esc waits for the rest of a key sequence */
#define CONTROL_L 0x0c

static volatile sig_atomic_t ended_by;

static void on_signal(int number)
{
    ended_by = number;
}

static void handle_termination(void (*handler)(int))
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};

    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
        sigaction(numbers[i], &(struct sigaction){.sa_handler = handler}, NULL);
}

static bool can_move_cursor(void)
{
    int reason;

    if (setupterm(NULL, STDOUT_FILENO, &reason) != OK)
        return false;
    bool can = cursor_address != NULL;
    del_curterm(cur_term);
    return can;
}

static bool begin_terminal(void)
{
    if (!can_move_cursor() || newterm(NULL, stdout, stdin) == NULL)
        return false;
    cbreak();
    noecho();
    keypad(stdscr, TRUE);
    set_escdelay(ESCAPE_MS);
    timeout(TICK_MS);
    return true;
}

/* A terminal that has hung up fails isatty(). Not every process gets a SIGHUP then. */
static void interact(struct session *session)
{
    draw(session);
    while (!session->quit && ended_by == 0 && isatty(STDIN_FILENO)) {
        int key = getch();
        if (key == KEY_RESIZE || key == CONTROL_L)
            clearok(curscr, TRUE);
        else if (key != ERR)
            session_key(session, key); /* before the update, so that it applies to the rows that the user saw */
        if (session_update(session) || key != ERR)
            draw(session);
    }
}

static int show(struct session *session)
{
    handle_termination(on_signal);
    if (!begin_terminal()) {
        log_message("cannot draw on this terminal; set $TERM (for example to xterm), or use --once");
        return CODE_USAGE;
    }
    interact(session);
    endwin();
    handle_termination(SIG_DFL);
    return ended_by != 0 ? CODE_SIGNAL + ended_by : CODE_OK;
}

static int run_session(hf_client *client, const struct monitor_options *options)
{
    struct session session = {.store = hf_client_url(client)};
    int            error = poller_start(&session.poller, client, options);

    if (error != 0) {
        log_message("cannot start a thread: %s", strerror(error));
        return CODE_SYSTEM;
    }
    view_init(&session.view, options);
    int  code = show(&session);
    bool stopped = poller_stop(&session.poller), unreported = session.breaking;
    session_update(&session);
    if (unreported)
        log_message("%s", session.message);
    /* A list cannot be cancelled, and the exit handlers of libraries must not run beside it. */
    if (!stopped)
        _exit(code);
    free(session.question);
    view_finish(&session.view);
    return code;
}

int screen_run(struct monitor_options *options)
{
    hf_client *client;

    /* With these set, ncurses would ignore a resize. The environment may change only before the first thread starts. */
    unsetenv("LINES");
    unsetenv("COLUMNS");
    int code = monitor_open(&client, options);
    if (code < 0)
        code = run_session(client, options);
    hf_close(client, 0);
    return code;
}
