// the `web` command: serves the web page to one user for one session, and talks to the agent like any other
// command.
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/cli/client/client.h"
#include "node/cli/client/directory_location.h"
#include "node/cli/commands.h"
#include "node/cli/commands/history/web_signing.h"
#include "node/cli/output/print.h"
#include "node/cli/output/result.h"
#include "node/io/http/router.h"

enum { IDLE_CHECK_MS = 60 * 1000, IDLE_MAX_MS = 60 * 60 * 1000 };

struct server {
    struct router site;
    struct web_signing signing;
    uv_loop_t loop;
    uv_timer_t idle_timer;
    uv_signal_t signals[3];
    char start[64]; // path of a temporary HTML file that redirects the browser to this server, or ""
};

static void serve_signing(struct router *site, struct http_client *client, const struct http_request *request)
{
    web_signing_serve(&CONTAINER_OF(site, struct server, site)->signing, client, request);
}

static void stop_server(struct server *server)
{
    web_signing_close(&server->signing);
    router_close(&server->site);
    uv_close((uv_handle_t *)&server->idle_timer, NULL);
    for (size_t i = 0; i < COUNT_OF(server->signals); i++)
        uv_close((uv_handle_t *)&server->signals[i], NULL);
}

static void on_signal(uv_signal_t *signal, int number)
{
    (void)number;
    stop_server(signal->data);
}

static void check_idle(uv_timer_t *timer)
{
    struct server *server = timer->data;
    if (uv_now(&server->loop) < server->site.used_ms + IDLE_MAX_MS)
        return;
    print_notice("the link has expired because the page was idle for an hour");
    stop_server(server);
}

// Opens the link in a browser through a temporary HTML file that redirects to it. The link is not passed
// directly because it contains the access token, and command lines are visible to all local users.
static void open_browser(struct server *server, const char *link)
{
    snprintf(server->start, sizeof server->start, "/tmp/katydid-web-XXXXXX.html");
    int file = mkostemps(server->start, (int)strlen(".html"), O_CLOEXEC);
    if (file < 0) {
        server->start[0] = 0;
        return;
    }
    dprintf(file, "<!doctype html><meta http-equiv=refresh content=\"0;url=%s\"><a href=\"%s\">katydid</a>\n",
            link, link);
    close(file);
    (void)!system(print_format("xdg-open %s </dev/null >/dev/null 2>&1 &", server->start).text);
}

static void print_link(const struct command_line *line, struct server *server)
{
    char address[ADDRESS_TEXT_SIZE];
    address_print(&server->site.http.address, address);
    AUTO_FREE char *link = print_new("http://%s/#token=%s", address, server->site.auth.token);
    unsigned port = server->site.http.address.port;
    RESULT_SHOW(
        json_pack("{s:s, s:s, s:s}", "link", link, "address", address, "token", server->site.auth.token),
        print_line("%s", link));
    fflush(stdout);
    print_notice("anyone with this link can make changes with your key until you press Ctrl-C");
    if (getenv("SSH_CONNECTION"))
        print_notice("to reach it from your own machine: ssh -N -L %u:127.0.0.1:%u THIS-MACHINE", port, port);
    else if (!command_line_has(line, "no-browser") && (getenv("DISPLAY") || getenv("WAYLAND_DISPLAY")))
        open_browser(server, link);
}

static void watch_shutdown(struct server *server)
{
    static const int NUMBERS[] = {SIGINT, SIGTERM, SIGHUP};
    signal(SIGPIPE, SIG_IGN);
    uv_timer_init(&server->loop, &server->idle_timer);
    server->idle_timer.data = server;
    uv_timer_start(&server->idle_timer, check_idle, IDLE_CHECK_MS, IDLE_CHECK_MS);
    for (size_t i = 0; i < COUNT_OF(NUMBERS); i++) {
        uv_signal_init(&server->loop, &server->signals[i]);
        server->signals[i].data = server;
        uv_signal_start(&server->signals[i], on_signal, NUMBERS[i]);
    }
}

static int serve(const struct command_line *line, char *directory, const struct address *address)
{
    struct server server = {.site.gateway = {.connect = client_connect_raw, .context = directory},
                            .site.serve_signing = serve_signing,
                            .signing = {.loop = &server.loop, .line = line, .directory = directory}};
    auth_make_token(server.site.auth.token);
    int result = uv_loop_init(&server.loop);
    if (result)
        return print_failure("cannot start the web server: %s", uv_strerror(result));
    watch_shutdown(&server);
    result = router_open(&server.site, &server.loop, address);
    if (result)
        stop_server(&server);
    else
        print_link(line, &server);
    uv_run(&server.loop, UV_RUN_DEFAULT);
    uv_loop_close(&server.loop);
    if (server.start[0])
        unlink(server.start);
    return result
               ? print_failure("port %u: %s; choose another with --port", address->port, uv_strerror(result))
               : COMMAND_DONE;
}

static int print_token(const struct command_line *line)
{
    char token[AUTH_TOKEN_SIZE];
    RETURN_IF_ERROR(location_require_local(line, "web --token"));
    AUTO_FREE char *directory = location_dir(line), *path = print_new("%s/net", directory);
    int net = open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int error = net < 0 ? -errno : auth_load_token(net, token), status = COMMAND_DONE;
    if (error == -ENOENT)
        status = print_failure("this node has never served HTTP; start it with `katydid agent --http %d`",
                               AUTH_PORT_DEFAULT);
    else if (error)
        status = print_failure("%s/" AUTH_TOKEN_FILE ": %s", path,
                               error == -EBADMSG ? "the file is damaged; `katydid restart` creates a new one"
                                                 : strerror(-error));
    else
        RESULT_SHOW(json_pack("{s:s}", "token", token), print_line("%s", token));
    if (net >= 0)
        close(net);
    return status;
}

int commands_web(const struct command_line *line)
{
    CLEANUP(client_close) struct client client = {0};
    struct address address;
    const char *port = command_line_find(line, "port");
    if (command_line_has(line, "token"))
        return print_token(line);
    if (!auth_parse_address(print_format(":%s", port ? port : "0").text, &address))
        return print_usage("--port %.20s: expected a number up to 65535", port);
    RETURN_IF_ERROR(client_open(line, &client));
    return serve(line, client.directory, &address);
}
