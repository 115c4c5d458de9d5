// `web`: this command serves the page, to one person for one sitting, and asks the agent as any command does.
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "node/cli/agent/client.h"
#include "node/cli/agent/place.h"
#include "node/cli/commands.h"
#include "node/cli/commands/web_person.h"
#include "node/cli/output/document.h"
#include "node/cli/output/print.h"
#include "node/io/http/site.h"

enum { LOOK_MS = 60 * 1000, UNUSED_MS = 60 * 60 * 1000 };

struct sitting {
    struct site site;
    struct web_person person;
    const char *directory;
    uv_loop_t loop;
    uv_timer_t look;
    uv_signal_t signals[3];
    char start[64]; // a page that leads to the link; "": none
};

static int connect_to_agent(void *context)
{
    const struct sitting *sitting = context;
    int socket, error = client_connect(sitting->directory, "control", SOCK_STREAM | SOCK_NONBLOCK, &socket);
    return error ? error : socket;
}

static void serve_person(struct site *site, struct http_client *client, const struct http_request *request)
{
    web_person_serve(&CONTAINER_OF(site, struct sitting, site)->person, client, request);
}

static void end_sitting(struct sitting *sitting)
{
    web_person_close(&sitting->person);
    site_close(&sitting->site);
    uv_close((uv_handle_t *)&sitting->look, NULL);
    for (size_t i = 0; i < COUNT_OF(sitting->signals); i++)
        uv_close((uv_handle_t *)&sitting->signals[i], NULL);
}

static void interrupted(uv_signal_t *signal, int number)
{
    (void)number;
    end_sitting(signal->data);
}

static void look(uv_timer_t *timer)
{
    struct sitting *sitting = timer->data;
    if (uv_now(&sitting->loop) < sitting->site.used_ms + UNUSED_MS)
        return;
    print_notice("nobody has looked for an hour: the link is worth nothing any more");
    end_sitting(sitting);
}

// Every user of the machine can read a command line. So the browser is given a file, which leads to the link.
static void open_browser(struct sitting *sitting, const char *link)
{
    snprintf(sitting->start, sizeof sitting->start, "/tmp/katydid-web-XXXXXX.html");
    int file = mkostemps(sitting->start, (int)strlen(".html"), O_CLOEXEC);
    if (file < 0) {
        sitting->start[0] = 0;
        return;
    }
    dprintf(file, "<!doctype html><meta http-equiv=refresh content=\"0;url=%s\"><a href=\"%s\">katydid</a>\n",
            link, link);
    close(file);
    (void)!system(print_format("xdg-open %s </dev/null >/dev/null 2>&1 &", sitting->start).text);
}

static void tell_link(const struct command_line *line, struct sitting *sitting)
{
    char address[ADDRESS_TEXT_ROOM];
    address_print(&sitting->site.http.address, address);
    AUTO_FREE char *link = print_new("http://%s/#token=%s", address, sitting->site.gate.token);
    unsigned port = sitting->site.http.address.port;
    if (command_line_has(line, "json"))
        document_print(json_pack("{s:s, s:s, s:s}", "link", link, "address", address, "token",
                                 sitting->site.gate.token));
    else
        print_line("%s", link);
    fflush(stdout);
    print_notice("who has this link acts with your key, until Ctrl-C");
    if (getenv("SSH_CONNECTION"))
        print_notice("to reach it from where you sit: ssh -N -L %u:127.0.0.1:%u THIS-MACHINE", port, port);
    else if (!command_line_has(line, "no-browser") && (getenv("DISPLAY") || getenv("WAYLAND_DISPLAY")))
        open_browser(sitting, link);
}

static void watch_for_the_end(struct sitting *sitting)
{
    static const int NUMBERS[] = {SIGINT, SIGTERM, SIGHUP};
    signal(SIGPIPE, SIG_IGN);
    uv_timer_init(&sitting->loop, &sitting->look);
    sitting->look.data = sitting;
    uv_timer_start(&sitting->look, look, LOOK_MS, LOOK_MS);
    for (size_t i = 0; i < COUNT_OF(NUMBERS); i++) {
        uv_signal_init(&sitting->loop, &sitting->signals[i]);
        sitting->signals[i].data = sitting;
        uv_signal_start(&sitting->signals[i], interrupted, NUMBERS[i]);
    }
}

static int sit(const struct command_line *line, const char *directory, const struct address *address)
{
    struct sitting sitting = {.site.gateway = {.connect = connect_to_agent, .context = &sitting},
                              .site.serve_person = serve_person,
                              .person = {.loop = &sitting.loop, .line = line},
                              .directory = directory};
    gate_make_token(sitting.site.gate.token);
    int result = uv_loop_init(&sitting.loop);
    if (result)
        return print_failure("no page can be served: %s", uv_strerror(result));
    watch_for_the_end(&sitting);
    result = site_open(&sitting.site, &sitting.loop, address);
    if (result)
        end_sitting(&sitting);
    else
        tell_link(line, &sitting);
    uv_run(&sitting.loop, UV_RUN_DEFAULT);
    uv_loop_close(&sitting.loop);
    if (sitting.start[0])
        unlink(sitting.start);
    return result
               ? print_failure("port %u: %s; choose another with --port", address->port, uv_strerror(result))
               : COMMAND_DONE;
}

static int print_token(const struct command_line *line)
{
    char token[GATE_TOKEN_ROOM];
    AUTO_FREE char *directory = place_dir(line), *path = print_new("%s/net", directory);
    int net = open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int error = net < 0 ? -errno : gate_load_token(net, token), status = COMMAND_DONE;
    if (error == -ENOENT)
        status = print_failure("this node has never served HTTP; start it with `katydid agent --http %d`",
                               GATE_PORT_DEFAULT);
    else if (error)
        status = print_failure("%s/" GATE_TOKEN_FILE ": %s", path,
                               error == -EBADMSG ? "it is damaged; `katydid restart` makes a new one"
                                                 : strerror(-error));
    else if (command_line_has(line, "json"))
        document_print(json_pack("{s:s}", "token", token));
    else
        print_line("%s", token);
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
    if (!gate_parse_address(print_format(":%s", port ? port : "0").text, &address))
        return print_usage("--port %.20s: write a number up to 65535", port);
    RETURN_IF_ERROR(client_open(line, &client));
    return sit(line, client.directory, &address);
}
