#include "node/cli/client/ssh_tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "node/cli/client/multiplexer.h"
#include "node/cli/command.h"
#include "node/cli/output/print.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "proto/base/name_validation.h"
#include "proto/base/text.h"

// The host's first line is GREETING PROTOCOL VERSION FLEET NODE-KEY NODE OWNER USER. Later versions may add
// words.
#define GREETING  "katydid-tunnel "
#define PROTOCOL  "1"
#define HOST_LINK "ssh-host" // in the directory; its target has the words of struct tunnel_host
#define WORD      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

enum {
    NOISE_SIZE_MAX = 64 * 1024, // what the shell's start-up files may print before the greeting
    REDIAL_MS = 1000,
    STATUS_NO_SSH = 125,
    STATUS_NO_COMMAND = 127,
    STATUS_SSH_FAILED = 255,
};

struct tunnel {
    const char *url, *directory;
    struct tunnel_host host;
    int lifeline;      // ends with the command's process
    int stream;        // ssh's standard input and output
    int errors;        // its standard error during the first login, otherwise -1
    size_t error_size; // read from that
    pid_t ssh;
    void (*on_hangup)(int); // how the command handles SIGHUP
    char greeting[1024];
};

static const char *path_of(const char *url)
{
    return strchrnul(url + strlen(TUNNEL_SCHEME), '/');
}

struct login { // the parts of [USER@]HOST[:PORT]
    char text[TUNNEL_HOST_SIZE];
    char *user, *host, *port; // in `text`; `user` and `port` may be NULL
};

static bool is_word(const char *text, const char *characters)
{
    return text[0] && text[0] != '-' && !text[strspn(text, characters)];
}

// Returns false if a part could be taken for an option, or means something to the shell of a ProxyCommand.
static bool parse_login(const char *url, struct login *login)
{
    const char *start = url + strlen(TUNNEL_SCHEME);
    *login = (struct login){.host = login->text};
    snprintf(login->text, sizeof login->text, "%.*s", (int)(path_of(url) - start), start);
    char *at = strrchr(login->text, '@');
    if (at) {
        *at = '\0';
        login->user = login->text;
        login->host = at + 1;
        while ((at = strstr(login->user, "%40"))) {
            *at = '@';
            memmove(at + 1, at + 3, strlen(at + 3) + 1);
        }
    }
    login->port = login->host;
    if (login->host[0] == '[') {
        login->host = strsep(&login->port, "]") + 1;
        if (!login->port || !strchr(":", login->port[0]))
            return false;
    }
    strsep(&login->port, ":");
    return is_word(login->host, WORD ":+") && (!login->user || is_word(login->user, WORD "@+")) &&
           (!login->port || is_word(login->port, "0123456789"));
}

bool tunnel_url_is_valid(const char *url)
{
    const char *rest = text_after(url, TUNNEL_SCHEME);
    struct login login;
    return rest && strlen(rest) < TUNNEL_HOST_SIZE && parse_login(url, &login) &&
           (!path_of(url)[0] || is_word(path_of(url), WORD "@:[]/+")); // the path goes to a shell
}

bool tunnel_find(const char *directory, struct tunnel_host *ret_host)
{
    AUTO_FREE char *link = print_new("%s/" HOST_LINK, directory);
    char words[sizeof *ret_host + 1] = "";
    return readlink(link, words, sizeof words - 1) > 0 &&
           sscanf(words, "%255s %63s %63s", ret_host->name, ret_host->owner, ret_host->user) == 3;
}

void tunnel_serve(const struct pin *pin, const struct tunnel_host *host, int (*connect)(void *context),
                  void *context)
{
    signal(SIGPIPE, SIG_IGN);
    dprintf(STDOUT_FILENO, "\n" GREETING PROTOCOL " " KATYDID_VERSION " %s %s %s %s %s\n",
            print_hex(&pin->fleet, HASH_SIZE).text, print_hex(&pin->node_key, PUBLIC_KEY_SIZE).text,
            pin->node_name, host->owner, host->user);
    multiplexer_run(&(struct multiplexer_end){STDIN_FILENO, STDOUT_FILENO, -1, -1, connect, context});
}

// --- the session ---

static bool is_dropbear(void)
{
    AUTO_FREE char *path = file_find_program("ssh");
    return path && name_is_listed(strrchr(path, '/') + 1, "dbclient,dropbear,dropbearmulti");
}

// A later session has no `errors`. It asks and prints nothing, because the command is using the terminal.
[[noreturn]] static void execute_ssh(const struct tunnel *tunnel, int stream, int errors)
{
    const bool is_first = errors >= 0;
    const char *path = path_of(tunnel->url);
    const char *command =
        print_new("env PATH=\"$PATH:/usr/local/bin:$HOME/.local/bin\" katydid " TUNNEL_ARGUMENT "%s",
                  strlen(path) > 1 ? print_new(" --dir '%s'", path) : "");
    dup2(stream, STDIN_FILENO);
    dup2(stream, STDOUT_FILENO);
    // NOLINTNEXTLINE(*StdCLibraryFunctions): without /dev/null, dup2() fails
    if (dup2(is_first ? errors : open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO) < 0)
        close(STDERR_FILENO);
    if (!is_first)
        setsid(); // BatchMode does not reach the ssh of a jump host
    signal(SIGTERM, SIG_DFL);
    signal(SIGHUP, tunnel->on_hangup); // with this signal, ssh ends its proxy
    unsetenv("KATYDID_PASSPHRASE");
    unsetenv("KATYDID_NEW_PASSPHRASE");
    struct login login;
    if (!parse_login(tunnel->url, &login))
        _exit(STATUS_SSH_FAILED);
    const char *batch = is_first ? "-T" : "-oBatchMode=yes", // a repeated -T stands for no option
        *user = login.user ? print_new("-l%s", login.user) : "-T",
               *port = login.port ? print_new("-p%s", login.port) : "-T";
    if (is_dropbear()) // it forwards nothing unasked, and warns about each of OpenSSH's options
        execlp("ssh", "ssh", "-T", "-K10", batch, user, port, login.host, command, (char *)NULL);
    else
        execlp("ssh", "ssh", "-Tax", "-oClearAllForwardings=yes", "-oRemoteCommand=none",
               "-oConnectTimeout=20", "-oServerAliveInterval=10", batch, user, port, "--", login.host,
               command, (char *)NULL);
    _exit(STATUS_NO_SSH);
}

// Discards ssh's standard error from now on. The host writes to it, and could paint over what the command
// shows before it signs. A process goes on reading, because a closed pipe would kill a ProxyCommand.
static void discard_errors(struct tunnel *tunnel)
{
    if (tunnel->errors >= 0 && fork() == 0) {
        dup2(tunnel->errors, STDIN_FILENO);
        file_close_range(STDOUT_FILENO, INT_MAX);
        fcntl(STDIN_FILENO, F_SETFL, 0);
        for (char text[4096]; read(STDIN_FILENO, text, sizeof text) > 0;)
            ;
        _exit(0);
    }
    file_close_fd(&tunnel->errors);
}

// Prints what waits on ssh's standard error, escaped. Returns false if there was nothing.
static bool relay_errors(struct tunnel *tunnel)
{
    char text[4096];
    const ssize_t size = read(tunnel->errors, text, sizeof text - 1);
    if (!size)
        file_close_fd(&tunnel->errors);
    if (tunnel->error_size > NOISE_SIZE_MAX)
        discard_errors(tunnel);
    if (size <= 0)
        return false;
    text[size] = '\0';
    tunnel->error_size += (size_t)size;
    for (char *rest = text, *line; (line = strsep(&rest, "\r\n"));)
        if (line[0])
            print_notice("%s: %s", tunnel->host.name, line);
    return true;
}

// Waits until `fd` is readable. Returns false if the command has ended.
static bool await(struct tunnel *tunnel, int fd)
{
    for (;;) {
        struct pollfd ready[] = {{.fd = fd, .events = POLLIN},
                                 {.fd = tunnel->lifeline, .events = POLLIN},
                                 {.fd = tunnel->errors, .events = POLLIN}};
        const bool has_failed = poll(ready, COUNT_OF(ready), -1) < 0 && errno != EINTR;
        if (ready[2].revents)
            (void)relay_errors(tunnel);
        if (has_failed || ready[0].revents || ready[1].revents)
            return !ready[1].revents;
    }
}

// Starts ssh, and reads the greeting. Call hang_up() even after a failure.
static bool dial(struct tunnel *tunnel, bool is_first)
{
    int ends[2], errors[2] = {-1, -1};
    if ((is_first && (pipe2(errors, O_CLOEXEC) || fcntl(errors[0], F_SETFL, O_NONBLOCK))) ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
        return false;
    tunnel->ssh = fork();
    if (!tunnel->ssh)
        execute_ssh(tunnel, ends[1], errors[1]);
    close(ends[1]);
    file_close_fd(&errors[1]);
    tunnel->errors = errors[0];
    tunnel->stream = ends[0];
    char *line = tunnel->greeting;
    for (size_t at = 0, size = 0; size < NOISE_SIZE_MAX && await(tunnel, ends[0]); size++) {
        if (read(ends[0], line + at, 1) != 1)
            break;
        if (line[at] != '\n') {
            at += at + 1 < sizeof tunnel->greeting;
            continue;
        }
        line[at] = '\0';
        at = 0;
        if (text_starts_with(line, GREETING))
            return true;
    }
    return false;
}

// Returns ssh's exit status, if it ends by itself within `patience_ms`.
static int hang_up(struct tunnel *tunnel, uint64_t patience_ms)
{
    const uint64_t until_ms = clock_now_ms() + patience_ms;
    int status = -1;
    file_close_fd(&tunnel->stream);
    while (tunnel->ssh > 0 && !waitpid(tunnel->ssh, &status, WNOHANG)) {
        if (clock_now_ms() >= until_ms)
            kill(tunnel->ssh, SIGTERM);
        (void)poll(NULL, 0, 2);
    }
    tunnel->ssh = 0;
    return WIFEXITED(status) ? WEXITSTATUS(status) : STATUS_SSH_FAILED;
}

static const char *explain(int ssh_status)
{
    switch (ssh_status) {
    case STATUS_NO_SSH:
        return "cannot run ssh; install OpenSSH's client";
    case STATUS_NO_COMMAND:
        return "katydid is not in the PATH there; use a node of the fleet";
    case STATUS_SSH_FAILED:
        return "ssh could not log in";
    case COMMAND_USAGE:
        return "its katydid is too old for --url ssh://; upgrade it, or use another node";
    case COMMAND_NO_AGENT:
        return "cannot use its agent; for another directory, write ssh://HOST/DIR";
    default:
        return "katydid did not answer there";
    }
}

// Returns NULL, or why the host cannot be used.
static const char *parse_greeting(struct tunnel *tunnel, struct pin *ret_pin, bool is_first)
{
    char protocol[16] = "", version[64] = "", fleet[2 * HASH_SIZE + 1], key[2 * PUBLIC_KEY_SIZE + 1];
    const int count =
        sscanf(tunnel->greeting, GREETING "%15s %63[+~" WORD "] %64s %64s %63s %63s %63s", protocol, version,
               fleet, key, ret_pin->node_name, tunnel->host.owner, tunnel->host.user);
    if (is_first && strcmp(version, KATYDID_VERSION) != 0)
        print_notice("%s has katydid %s, and this machine has " KATYDID_VERSION, tunnel->host.name, version);
    if (strcmp(protocol, PROTOCOL) != 0)
        return "these versions cannot work together; upgrade the older one";
    const bool is_valid = count == 7 && hex_decode(fleet, &ret_pin->fleet, HASH_SIZE) &&
                          hex_decode(key, &ret_pin->node_key, PUBLIC_KEY_SIZE);
    return is_valid ? NULL : explain(0);
}

// --- the tunnel's process ---

// Trusts `value` on first use, and keeps it in a link in the folder `known`. Where that is read-only, a URL
// is new each time, as for ssh. Returns NULL, or the path of the link if that holds another value.
static char *find_change(const struct tunnel *tunnel, const char *known, const char *suffix,
                         const char *value)
{
    const struct hash name = hash_tagged("katydid-url", bytes_of_text(tunnel->url));
    AUTO_FREE char *link = print_new("%s/%s%s", known, print_hex(&name, 8).text, suffix);
    char former[2 * HASH_SIZE + 1] = "";
    if (!file_make_parents(link, 0700))
        (void)!symlink(value, link);
    return readlink(link, former, sizeof former - 1) < 0 || strcmp(former, value) == 0
               ? NULL
               : print_new("%s", link);
}

// Returns NULL, or why the host is not trusted. Its account would own the user's jobs and copied files.
static const char *check_host(struct tunnel *tunnel, const char *known, const struct pin *pin)
{
    AUTO_FREE char *fleet = find_change(tunnel, known, "", print_hex(&pin->fleet, HASH_SIZE).text);
    if (fleet)
        return print_new("it belongs to another fleet than before; if you expect that, remove %s", fleet);
    AUTO_FREE char *user = find_change(tunnel, known, ".user", tunnel->host.user);
    if (user) {
        print_notice("%s names another account than before, which is therefore no default for --user; if you "
                     "expect that, remove %s",
                     tunnel->host.name, user);
        strcpy(tunnel->host.user, "-");
    }
    return NULL;
}

// Fills the directory. Returns the listening socket, or -1.
static int furnish(const struct tunnel *tunnel, const struct pin *pin)
{
    AUTO_FREE char *words = print_new("%s %s %s", tunnel->host.name, tunnel->host.owner, tunnel->host.user);
    CLEANUP(file_close_fd) int top = open(tunnel->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (top < 0 || symlinkat(words, top, HOST_LINK) || mkdirat(top, "runner", 0700))
        return -1;
    CLEANUP(file_close_fd) int runner = openat(top, "runner", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/control", top);
    int listener =
        pin_save(runner, pin) ? -1 : socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (listener >= 0 &&
        (bind(listener, (const struct sockaddr *)&address, sizeof address) || listen(listener, SOMAXCONN)))
        file_close_fd(&listener);
    return listener;
}

// Opens a new session to the same node when a connection needs one. Returns false if the command has ended.
static bool redial(struct tunnel *tunnel, int listener, const struct pin *pin)
{
    for (uint64_t next_ms = 0; await(tunnel, listener);) {
        struct pin found = {0};
        if (clock_now_ms() >= next_ms) {
            (void)hang_up(tunnel, 0);
            if (dial(tunnel, false) && !parse_greeting(tunnel, &found, false) &&
                memcmp(&found, pin, sizeof found) == 0)
                return true;
            next_ms = clock_now_ms() + REDIAL_MS;
        }
        int refused = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        file_close_fd(&refused);
    }
    return false;
}

// Ends the ProxyCommand or the jump host's ssh that a failed login has left to this process. It ignores
// Ctrl-C, and would keep the command's standard error open or go on asking for a password.
static void end_proxies(void)
{
    const uint64_t until_ms = clock_now_ms() + REDIAL_MS;
    char children[32];
    while (waitpid(-1, NULL, WNOHANG) >= 0 && clock_now_ms() < until_ms) {
        const pid_t pid =
            atoi(file_read_text(AT_FDCWD, "/proc/thread-self/children", 0, children, sizeof children));
        if (pid > 0)
            kill(pid, SIGTERM);
        (void)poll(NULL, 0, 2);
    }
}

// Opens the first session. Returns NULL, or why that failed.
static const char *log_in(struct tunnel *tunnel, struct pin *ret_pin)
{
    prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
    if (dial(tunnel, true)) {
        prctl(PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0);
        discard_errors(tunnel);
        return parse_greeting(tunnel, ret_pin, true);
    }
    const int status = hang_up(tunnel, REDIAL_MS);
    while (relay_errors(tunnel))
        ;
    if (status == STATUS_SSH_FAILED) // otherwise a ControlPersist master may remain, and should
        end_proxies();
    return explain(status);
}

// Returns NULL, or why the tunnel could not be opened.
static const char *keep(struct tunnel *tunnel, const char *known)
{
    struct pin pin = {0};
    const char *error = log_in(tunnel, &pin);
    error = error ? error : check_host(tunnel, known, &pin);
    if (error)
        return error;
    const int listener = furnish(tunnel, &pin);
    if (listener < 0)
        return print_new("%s: %s; set TMPDIR", tunnel->directory, strerror(errno));
    (void)!write(tunnel->lifeline, "", 1);
    do
        multiplexer_run(&(struct multiplexer_end){tunnel->stream, tunnel->stream, listener,
                                                  .lifeline = tunnel->lifeline});
    while (redial(tunnel, listener, &pin));
    return NULL;
}

[[noreturn]] static void run(struct tunnel tunnel, const char *known)
{
    // After Ctrl-C, a command may still cancel its runs. ssh inherits this.
    static const int IGNORED[] = {SIGINT, SIGQUIT, SIGTERM, SIGPIPE};
    tunnel.on_hangup = signal(SIGHUP, SIG_IGN);
    for (size_t i = 0; i < COUNT_OF(IGNORED); i++)
        signal(IGNORED[i], SIG_IGN);
    const char *host = tunnel.url + strlen(TUNNEL_SCHEME);
    snprintf(tunnel.host.name, sizeof tunnel.host.name, "%.*s", (int)(path_of(tunnel.url) - host), host);
    const char *error = keep(&tunnel, known);
    if (error)
        print_status(COMMAND_NO_AGENT, "%s: %s. Nothing was changed", tunnel.host.name, error);
    (void)file_remove_tree(AT_FDCWD, tunnel.directory);
    (void)hang_up(&tunnel, REDIAL_MS);
    _exit(0);
}

const char *tunnel_open(const char *url, const char *known)
{
    static char *directory;
    int lifeline[2];
    pid_t child;
    if (directory)
        return directory;
    const char *parent = getenv("TMPDIR");
    directory = print_new("%s/katydid-ssh-XXXXXX", parent && parent[0] == '/' ? parent : "/tmp");
    fflush(NULL);
    if (!mkdtemp(directory) || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, lifeline) ||
        (child = fork()) < 0) {
        print_status(COMMAND_NO_AGENT, "cannot open a tunnel in %s: %s", directory, strerror(errno));
        directory[0] = '\0';
        return directory;
    }
    close(lifeline[child != 0]);
    if (!child)
        run((struct tunnel){url, directory, .lifeline = lifeline[1], .stream = -1, .errors = -1}, known);
    if (read(lifeline[0], &(char){0}, 1) != 1)
        directory[0] = '\0';
    return directory;
}
