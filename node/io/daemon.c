#include "node/io/daemon.h"

#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <signal.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/core/core.h"
#include "node/core/effect.h"
#include "node/core/event.h"
#include "node/io/control_server.h"
#include "node/io/crash_log.h"
#include "node/io/daemon_options.h"
#include "node/io/http/http_thread.h"
#include "node/io/http/webhook_thread.h"
#include "node/io/interface_monitor.h"
#include "node/io/output_reader.h"
#include "node/io/runner_peer.h"
#include "node/io/store/store.h"
#include "node/io/timer.h"
#include "node/os/agent_program.h"
#include "node/os/clock.h"
#include "node/os/file.h"
#include "node/os/idle_memory.h"
#include "node/os/process_log.h"
#include "node/os/sleep_gap.h"
#include "node/runner/disk/agent_keys.h"
#include "node/runner/sandbox/confine_process.h"
#include "node/runner/sandbox/network_child_supervisor.h"

enum {
    STORE_BATCH_COUNT = 64, // store replies processed per loop iteration
    // Reading of job output pauses while the store has more uncommitted bytes than this
    PENDING_BYTES_MAX = 8 * 1024 * 1024,
    PENDING_BYTES_LOW = 4 * 1024 * 1024,
    // A stall of the event loop that lasts this long is reported to the core, even if there is no other event
    // to deliver
    GAP_REPORT_MS = 200,
    CPU_SAMPLE_MS = 5,  // minimum interval between CPU time samples, which cost a system call
    DRAIN_POLL_MS = 20, // poll interval while waiting for the last replies at shutdown
    WEBHOOK_RETRY_MS = 60 * 1000,
    WEBHOOK_DRAIN_MS = CHILD_STOP_MS - 2000, // the rest is for closing the store
    LISTEN_RETRY_MS = 2000,
    DRAIN_POLL_COUNT = 50,
    CLOCK_CHECK_MS = 16 * 1000, // time between checks of the kernel's clock synchronisation status
};

static const char store_name[] = STORE_FILE; // relative to DIR/net, the working directory

struct daemon {
    struct daemon_options options;
    struct agent_keys keys;
    uv_loop_t loop;
    struct feed feed;
    struct core *core;   // owned
    struct store *store; // owned
    struct runner_peer runner;
    struct output output;
    struct control_server control;
    struct http_thread *http_thread;       // HTTP thread, or NULL while HTTP is not served
    struct webhook_thread *webhook_thread; // NULL until this node is a gateway
    uint64_t webhook_retry_ms;             // earliest time for another attempt to start that thread
    uint64_t terminated_ms;                // time from which no further requests are taken, or 0
    bool has_checked_ports;                // for those of former webhooks
    struct udp udp;
    struct tcp tcp;
    struct timer timer;
    uv_poll_t store_poll;
    uv_timer_t beat; // heartbeat timer
    uint64_t clock_checked_ms;
    uv_timer_t drain_timer;
    uv_prepare_t before_sleep;
    uv_signal_t terminate, restart;
    struct gap gap;
    uint64_t cpu_ns, cpu_sampled_ms; // CPU time of this thread, and when it was sampled
    uint64_t busy_us;                // duration of the last event
    struct interfaces interfaces;
    struct listen_result listen;
    struct reason listen_problems; // as last reported
    uv_timer_t listen_timer;
    struct confine_report confined;
    char only_user[NAME_SIZE]; // see struct event_boot; or ""
    enum features_platform platform;
    size_t stream_count_max;
    unsigned drain_polls;
    bool is_loaded;
    bool is_stopping;
    int exit_status;
};

static void poll_drain(uv_timer_t *timer);

// Starts shutdown: stops passing events to the core, flushes pending replies, then closes all handles.
static void stop(struct daemon *daemon, int exit_status)
{
    if (daemon->is_stopping)
        return;
    daemon->is_stopping = true;
    daemon->exit_status = exit_status;
    uv_timer_start(&daemon->drain_timer, poll_drain, 0, DRAIN_POLL_MS);
}

static void sample_cpu_time(struct daemon *daemon)
{
    uint64_t now_ms = clock_now_ms();
    if (now_ms < daemon->cpu_sampled_ms + CPU_SAMPLE_MS)
        return;
    uint64_t cpu_ns = clock_cpu_ns();
    gap_work(&daemon->gap, cpu_ns - daemon->cpu_ns);
    daemon->cpu_ns = cpu_ns;
    daemon->cpu_sampled_ms = now_ms;
}

// Sends a frame to the runner. If the frame acknowledges a run's result, also closes that run's output pipes,
// even if a child process still holds them open.
static void send_frame(struct daemon *daemon, const struct frame *frame)
{
    runner_peer_send(&daemon->runner, frame);
    if (frame->kind == FRAME_SAVED)
        output_hold(&daemon->output, &frame->run);
    size_t count = 0;
    const struct run_id *ended = frame->kind == FRAME_ENDED_ACK ? frame_acknowledged(frame, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        output_remove(&daemon->output, &ended[i]);
}

// Performs one effect requested by the core. Never calls back into the core.
static void perform(struct daemon *daemon, const struct effect *effect)
{
    switch (effect->kind) {
    case EFFECT_STORE:
        store_write(daemon->store, &effect->is.write);
        return;
    case EFFECT_QUERY:
        store_query(daemon->store, &effect->is.query);
        return;
    case EFFECT_FRAME:
        send_frame(daemon, &effect->is.frame);
        return;
    case EFFECT_REPLY:
        if (!webhook_thread_reply(daemon->webhook_thread, effect->is.reply.client, effect->is.reply.message))
            control_server_reply(&daemon->control, effect->is.reply.client, effect->is.reply.message,
                                 effect->is.reply.last);
        return;
    case EFFECT_DATAGRAM:
        if (effect->is.datagram.to.ip_size)
            udp_send(&daemon->udp, &effect->is.datagram.to, effect->is.datagram.data);
        else if (!daemon->options.has_no_beacon)
            udp_multicast(&daemon->udp, effect->is.datagram.to.port, effect->is.datagram.data);
        return;
    case EFFECT_STREAM_OPEN:
        tcp_connect(&daemon->tcp, effect->is.stream.stream, &effect->is.stream.to);
        return;
    case EFFECT_STREAM_SEND:
        tcp_send(&daemon->tcp, effect->is.stream.stream, effect->is.stream.data);
        return;
    case EFFECT_STREAM_CLOSE:
        tcp_finish(&daemon->tcp, effect->is.stream.stream);
        return;
    case EFFECT_STREAM_PAUSE:
    case EFFECT_STREAM_RESUME:
        tcp_pause(&daemon->tcp, effect->is.stream.stream, effect->kind == EFFECT_STREAM_PAUSE);
        return;
    case EFFECT_NOTICE:
        process_log(effect->is.notice.level, "%s", effect->is.notice.text);
        return;
    case EFFECT_EXIT:
        stop(daemon, CHILD_STATUS_LEFT);
        return;
    case EFFECT_RESTART:
        stop(daemon, CHILD_STATUS_CLOCK_BACK);
        return;
    }
}

static void handle_event(struct feed *feed, struct event *event)
{
    struct daemon *daemon = CONTAINER_OF(feed, struct daemon, feed);
    struct effect effect;
    if (daemon->is_stopping)
        return;
    event->now_ms = clock_now_ms();
    event->wall_ms = clock_wall_ms();
    event->boottime_ns = clock_boottime_ns();
    event->gap_ms += gap_wake(&daemon->gap, event->boottime_ns);
    const uint64_t suspended_ms = gap_suspended_ms(&daemon->gap, event->now_ms, event->boottime_ns);
    event->gap_ms = MAX_OF(event->gap_ms, suspended_ms);
    event->busy_us = daemon->busy_us;
    core_step(daemon->core, event);
    crash_log_on_progress();
    while (core_next_effect(daemon->core, &effect))
        perform(daemon, &effect);
    daemon->busy_us = (clock_boottime_ns() - event->boottime_ns) / 1000;
    runner_peer_on_progress(&daemon->runner, event->now_ms);
    sample_cpu_time(daemon);
}

static void runner_lost(struct runner_peer *runner, const char *why)
{
    struct daemon *daemon = CONTAINER_OF(runner, struct daemon, runner);
    if (!daemon->is_stopping)
        process_log(EFFECT_INFO, "%s: the network process is exiting", why);
    stop(daemon, CHILD_STATUS_ENDED);
}

// Keeps the core running until the webhook requests in progress have their responses. New requests wait from
// then on, so a slow upload is awaited first.
static void stop_after_webhooks(uv_timer_t *timer)
{
    struct daemon *daemon = timer->data;
    if (clock_now_ms() < daemon->terminated_ms && webhook_thread_is_receiving(daemon->webhook_thread)) {
        uv_timer_start(timer, stop_after_webhooks, DRAIN_POLL_MS, 0);
        return;
    }
    daemon->terminated_ms = MIN_OF(daemon->terminated_ms, clock_now_ms());
    if (!webhook_thread_drain(daemon->webhook_thread)) {
        if (clock_now_ms() < daemon->terminated_ms + WEBHOOK_DRAIN_MS) {
            uv_timer_start(timer, stop_after_webhooks, DRAIN_POLL_MS, 0);
            return;
        }
        process_log(EFFECT_WARNING, "closing webhook requests that did not end within %d ms",
                    WEBHOOK_DRAIN_MS);
    }
    handle_event(&daemon->feed, &(struct event){.kind = EVENT_STOPPING});
    stop(daemon, CHILD_STATUS_ENDED);
}

static void on_terminate(uv_signal_t *signal, int number)
{
    struct daemon *daemon = signal->data;
    const uint64_t at_ms = clock_now_ms() + (number == SIGUSR1 ? CHILD_UPLOAD_MS : 0);
    if (daemon->is_stopping || (daemon->terminated_ms && daemon->terminated_ms <= at_ms))
        return;
    daemon->terminated_ms = at_ms;
    stop_after_webhooks(&daemon->drain_timer);
}

// Starts the HTTP server, or appends to `problems` why it cannot. Jobs run either way.
static void start_http(struct daemon *daemon, struct reason *problems)
{
    struct daemon_options *options = &daemon->options;
    int error = auth_ensure_token(CHILD_NET_FD, options->auth.token);
    if (error) {
        reason_append(problems,
                      reason_make(REASON_FINDING_NO_HTTP_TOKEN, AUTH_TOKEN_FILE, strerror(-error)).packed);
        return;
    }
    error = http_thread_open(&daemon->control, &options->http, &options->auth, &daemon->http_thread);
    if (error)
        listen_add_problem(problems, "http", &options->http, error);
    http_thread_set_operators(daemon->http_thread, core_authority(daemon->core));
    http_thread_start(daemon->http_thread);
}

// Reports the addresses that cannot be used, and repeats until all can. DHCP or a VPN may supply one long
// after the boot.
static void check_listeners(uv_timer_t *timer)
{
    struct daemon *daemon = timer->data;
    struct reason problems = listen_find_missing(&daemon->listen);
    if (daemon->options.http.ip_size && !daemon->http_thread)
        start_http(daemon, &problems);
    if (problems.packed[0])
        uv_timer_start(timer, check_listeners, LISTEN_RETRY_MS, 0);
    if (strcmp(problems.packed, daemon->listen_problems.packed) == 0)
        return;
    daemon->listen_problems = problems;
    if (problems.packed[0])
        process_log(EFFECT_ERROR, "%s", reason_text(problems.packed).text);
    else
        listen_log(&daemon->listen);
    feed_event(&daemon->feed, &(struct event){.kind = EVENT_LISTENERS, .is.listeners = problems.packed});
}

// Starts serving peers, clients and the runner. Called once the core has loaded the stored records.
static void start_serving(struct daemon *daemon)
{
    daemon->is_loaded = true;
    runner_peer_start(&daemon->runner);
    control_server_start(&daemon->control);
    check_listeners(&daemon->listen_timer);
    tcp_start(&daemon->tcp);
    if (udp_start(&daemon->udp)) {
        process_log(EFFECT_ERROR, "cannot receive UDP datagrams");
        stop(daemon, CHILD_STATUS_FAILED);
    }
}

// Logs a store error with the absolute path of the database file.
static void explain_store(int outcome)
{
    char directory[PATH_MAX] = ".", path[PATH_MAX + sizeof store_name], text[PATH_MAX + 512];
    if (!getcwd(directory, sizeof directory))
        directory[0] = '.';
    snprintf(path, sizeof path, "%s/%s", directory, store_name);
    store_explain(outcome, path, text, sizeof text);
    process_log(EFFECT_ERROR, "%s", text);
}

static void check_loaded(struct daemon *daemon, const struct event *event)
{
    if (daemon->is_loaded || event->kind != EVENT_ROWS_DONE || event->is.rows_done.query)
        return;
    if (!event->is.rows_done.failed) {
        start_serving(daemon);
        return;
    }
    explain_store(STORE_FAILED);
    stop(daemon, CHILD_STATUS_REFUSED);
}

static void throttle_output(struct daemon *daemon)
{
    uint64_t pending_bytes = store_pending_bytes(daemon->store);
    if (pending_bytes > PENDING_BYTES_MAX)
        output_pause(&daemon->output, true);
    else if (pending_bytes < PENDING_BYTES_LOW)
        output_pause(&daemon->output, false);
}

static void on_store_ready(uv_poll_t *poll, int status, int events)
{
    struct daemon *daemon = poll->data;
    struct event event = {0};
    (void)status;
    (void)events;
    for (int i = 0; i < STORE_BATCH_COUNT && !daemon->is_stopping && store_next(daemon->store, &event); i++) {
        if (event.kind == EVENT_STORAGE && store_needs_repair(daemon->store)) {
            explain_store(STORE_CORRUPT);
            stop(daemon, CHILD_STATUS_FAILED);
            return;
        }
        feed_event(&daemon->feed, &event);
        check_loaded(daemon, &event);
        event = (struct event){0};
    }
}

static void report_clock(struct daemon *daemon)
{
    struct event event = {.kind = EVENT_CLOCK};
    event.is.clock.is_synchronised = clock_synchronised(&event.is.clock.error_ms);
    feed_event(&daemon->feed, &event);
}

static void on_addresses_changed(struct interfaces *interfaces)
{
    struct daemon *daemon = CONTAINER_OF(interfaces, struct daemon, interfaces);
    struct event event = {.kind = EVENT_ADDRESSES};
    if (daemon->is_loaded)
        check_listeners(&daemon->listen_timer);
    if (!listen_refresh(&daemon->options.listen, &daemon->listen))
        return;
    event.is.addresses.items = daemon->listen.advertised;
    event.is.addresses.count = daemon->listen.advertised_count;
    feed_event(&daemon->feed, &event);
}

static void on_resolved(struct runner_peer *runner, struct bytes words)
{
    struct daemon *daemon = CONTAINER_OF(runner, struct daemon, runner);
    struct daemon_options *options = &daemon->options;
    daemon_options_replace_addresses(options, words);
    on_addresses_changed(&daemon->interfaces);
    feed_event(&daemon->feed,
               &(struct event){.kind = EVENT_SEEDS, .is.addresses = {options->seeds, options->seed_count}});
}

static void beat(uv_timer_t *timer)
{
    struct daemon *daemon = timer->data;
    struct event event = {.kind = EVENT_DEADLINE};
    event.gap_ms = gap_wake(&daemon->gap, clock_boottime_ns());
    if (event.gap_ms >= GAP_REPORT_MS && daemon->is_loaded)
        feed_event(&daemon->feed, &event);
    const uint64_t now_ms = clock_now_ms();
    if (now_ms - daemon->clock_checked_ms >= CLOCK_CHECK_MS && daemon->is_loaded) {
        daemon->clock_checked_ms = now_ms;
        report_clock(daemon);
    }
    const uint64_t delay_ms = runner_peer_beat(&daemon->runner, core_is_idle(daemon->core));
    daemon->runner.beat_due_ms = now_ms + delay_ms;
    uv_timer_start(timer, beat, delay_ms, 0);
    tcp_tick(&daemon->tcp, now_ms);
    memory_tick(now_ms);
}

static void update_webhooks(struct daemon *daemon, uint64_t now_ms)
{
    const struct webhooks *webhooks = core_webhooks(daemon->core);
    if (!webhooks->is_ready)
        return;
    if (!webhooks->count && !daemon->has_checked_ports)
        webhook_release_ports();
    daemon->has_checked_ports = true;
    if (webhooks->count && !daemon->webhook_thread && now_ms >= daemon->webhook_retry_ms) {
        daemon->webhook_retry_ms = now_ms + WEBHOOK_RETRY_MS;
        daemon->webhook_thread =
            webhook_thread_open(&daemon->loop, &daemon->feed, &daemon->options.listen.listen[0]);
        if (!daemon->webhook_thread)
            process_log(EFFECT_ERROR,
                        "cannot serve webhooks: failed to create a thread; trying again in a minute");
    }
    webhook_thread_update(daemon->webhook_thread, webhooks);
}

// Runs before the loop blocks: arms the timer for the core's next deadline and flushes store writes.
static void before_sleep(uv_prepare_t *prepare)
{
    struct daemon *daemon = prepare->data;
    uint64_t now_ms, wake_ms = clock_now_ms();
    int64_t wall_ms;
    core_deadline(daemon->core, &now_ms, &wall_ms);
    timer_set(&daemon->timer, now_ms, wall_ms);
    http_thread_set_next_due(daemon->http_thread, wall_ms);
    http_thread_set_operators(daemon->http_thread, core_authority(daemon->core));
    update_webhooks(daemon, wake_ms);
    store_flush(daemon->store);
    throttle_output(daemon);
    if (daemon->runner.is_idle && !core_is_idle(daemon->core))
        uv_timer_start(&daemon->beat, beat, 0, 0); // shortens the runner's watchdog again
    uint64_t until_core_ms = now_ms > wake_ms ? now_ms - wake_ms : 0;
    gap_sleep(&daemon->gap,
              clock_boottime_ns() + MIN_OF(gap_until_ms(&daemon->beat), until_core_ms) * 1000000u);
}

static void close_all(struct daemon *daemon)
{
    runner_peer_close(&daemon->runner);
    http_thread_close(daemon->http_thread);
    webhook_thread_close(daemon->webhook_thread);
    control_server_close(&daemon->control);
    tcp_close(&daemon->tcp);
    udp_close(&daemon->udp);
    output_close(&daemon->output);
    timer_close(&daemon->timer);
    interfaces_close(&daemon->interfaces);
    uv_close((uv_handle_t *)&daemon->store_poll, NULL);
    uv_close((uv_handle_t *)&daemon->beat, NULL);
    uv_close((uv_handle_t *)&daemon->listen_timer, NULL);
    uv_close((uv_handle_t *)&daemon->drain_timer, NULL);
    uv_close((uv_handle_t *)&daemon->before_sleep, NULL);
    uv_close((uv_handle_t *)&daemon->terminate, NULL);
    uv_close((uv_handle_t *)&daemon->restart, NULL);
}

static void poll_drain(uv_timer_t *timer)
{
    struct daemon *daemon = timer->data;
    if (control_server_is_flushed(&daemon->control) || ++daemon->drain_polls > DRAIN_POLL_COUNT)
        close_all(daemon);
}

static void open_loop(struct daemon *daemon)
{
    uv_loop_init(&daemon->loop);
    uv_timer_init(&daemon->loop, &daemon->beat);
    uv_timer_init(&daemon->loop, &daemon->listen_timer);
    uv_timer_init(&daemon->loop, &daemon->drain_timer);
    uv_prepare_init(&daemon->loop, &daemon->before_sleep);
    uv_signal_init(&daemon->loop, &daemon->terminate);
    uv_signal_init(&daemon->loop, &daemon->restart);
    uv_poll_init(&daemon->loop, &daemon->store_poll, store_descriptor(daemon->store));
    daemon->beat.data = daemon->drain_timer.data = daemon->before_sleep.data = daemon;
    daemon->terminate.data = daemon->restart.data = daemon->listen_timer.data = daemon->store_poll.data =
        daemon;
    daemon->feed.deliver = handle_event;
    daemon->runner.lost = runner_lost;
    daemon->interfaces.changed = on_addresses_changed;
    interfaces_open(&daemon->interfaces, &daemon->loop);
    output_open(&daemon->output, &daemon->loop, &daemon->feed);
    udp_open(&daemon->udp, &daemon->loop, &daemon->feed);
    tcp_open(&daemon->tcp, &daemon->loop, &daemon->feed);
}

static uid_t owner_of_control(void)
{
    struct stat status;
    return fstat(CHILD_CONTROL_FD, &status) == 0 ? status.st_uid : geteuid();
}

static bool open_modules(struct daemon *daemon)
{
    int result = timer_open(&daemon->timer, &daemon->loop, &daemon->feed);
    if (!result)
        result =
            runner_peer_open(&daemon->runner, &daemon->loop, &daemon->feed, &daemon->output, CHILD_RUNNER_FD);
    if (!result)
        result = control_server_open(&daemon->control, &daemon->loop, &daemon->feed, CHILD_CONTROL_FD,
                                     owner_of_control());
    daemon->runner.control = &daemon->control;
    daemon->runner.resolved = on_resolved;
    daemon->control.has_guests = daemon->options.has_guests;
    if (result)
        process_log(EFFECT_ERROR, "the network process cannot use the descriptors passed by the runner: %s",
                    uv_strerror(result));
    return !result;
}

static void boot(struct daemon *daemon, uint64_t generation)
{
    const struct daemon_options *options = &daemon->options;
    const struct agent_keys *keys = &daemon->keys;
    struct event event = {.kind = EVENT_BOOT};
    struct event_boot *boot = &event.is.boot;
    struct envelope_signer signer = agent_keys_signer(keys);
    struct address seeds[2 * LIMIT_ADDRESS_COUNT_MAX];
    memcpy(seeds, options->seeds, sizeof options->seeds);
    boot->node_key = signer.key;
    boot->node_secret = signer.secret;
    memcpy(boot->datagram_secret, keys->datagram_secret, sizeof boot->datagram_secret);
    boot->fleet = keys->fleet;
    clock_entropy(boot->seed, sizeof boot->seed);
    clock_entropy(boot->instance, sizeof boot->instance);
    boot->generation = generation;
    boot->addresses = daemon->listen.advertised;
    boot->address_count = daemon->listen.advertised_count;
    boot->confined = daemon->confined.confined;
    boot->confined_text = daemon->confined.missing;
    boot->version = KATYDID_VERSION;
    boot->platform = daemon->platform;
    boot->only_user = daemon->only_user[0] ? daemon->only_user : NULL;
    boot->built_ms = KATYDID_BUILT_S * INT64_C(1000);
    boot->capacity = (struct resources){options->resources, options->resource_count};
    boot->discipline = options->discipline;
    boot->profile = options->profile;
    boot->retention = options->retention;
    boot->stream_count_max = daemon->tcp.stream_count_max = daemon->stream_count_max;
    boot->seeds = seeds;
    boot->seed_count = options->seed_count +
                       listen_load_seeds(CHILD_NET_FD, seeds + options->seed_count, LIMIT_ADDRESS_COUNT_MAX);
    feed_event(&daemon->feed, &event);
    sodium_memzero(&signer, sizeof signer);
    sodium_memzero(&event, sizeof event);
}

// Sends heartbeats before the event loop runs, so that the runner's watchdog lets a long repair finish.
static void beat_while_opening(void)
{
    static uint64_t due_ms;
    CLEANUP(buffer_deinit) struct buffer frame = {0};
    const uint64_t now_ms = clock_now_ms();
    if (now_ms < due_ms)
        return;
    if (due_ms) {
        frame_encode(&(struct frame){.kind = FRAME_HEARTBEAT, .heartbeat.is_idle = true}, &frame);
        (void)send(CHILD_RUNNER_FD, frame.data, frame.size, MSG_DONTWAIT);
    }
    due_ms = now_ms + RUNNER_PEER_BEAT_MS;
}

// Opens the database. Returns 0, or the status with which this process should exit. That status tells the
// runner to restart the process only after a full disk or damage, because other errors need an operator.
static int open_store(struct daemon *daemon, uint64_t *ret_generation)
{
    uint32_t random_bits;
    clock_entropy(&random_bits, sizeof random_bits);
    CLEANUP(buffer_deinit) struct buffer recovery = {0};
    if (lseek(CHILD_RECOVERY_FD, 0, SEEK_SET) == 0)
        file_read(CHILD_RECOVERY_FD, INT32_MAX, &recovery);
    struct reader reader = reader_of(buffer_view(&recovery));
    const int64_t repaired_ms = (int64_t)reader_u64(&reader);
    const struct store_options options = {.size_max_bytes = daemon->options.store_size_bytes,
                                          .files_bytes = daemon->options.files_bytes,
                                          .identity = reader.rest,
                                          .repaired_ms =
                                              agent_keys_repair(CHILD_NET_FD) ? clock_wall_ms() : repaired_ms,
                                          .on_progress = beat_while_opening};
    int outcome = store_open(store_name, &options, &daemon->store);
    if (!outcome)
        outcome = store_next_generation(daemon->store, random_bits, ret_generation);
    if (!outcome)
        return 0;
    explain_store(outcome);
    return outcome == STORE_FULL || outcome == STORE_CORRUPT ? CHILD_STATUS_FAILED : CHILD_STATUS_REFUSED;
}

static bool load_keys(struct agent_keys *ret_keys)
{
    int result = agent_keys_load(CHILD_NET_FD, ret_keys);
    if (result == -ENOENT)
        process_log(
            EFFECT_ERROR,
            "this node has no keys; run `katydid init` to create a fleet or `katydid join` to join one");
    else if (result)
        process_log(EFFECT_ERROR, "%s",
                    reason_text(reason_make(REASON_IDENTITY_UNREADABLE, "net/keys",
                                            result == -EBADMSG ? "damaged" : strerror(-result))
                                    .packed)
                        .text);
    return !result;
}

// Enters the sandbox. The sandbox is reported as only partly effective if the network process runs as the
// same user as the runner, because the kernel then barely isolates the two processes.
static void confine(struct confine_report *report)
{
    confine_self(CHILD_NET_FD, report);
    if (owner_of_control() != geteuid() || report->confined == MEMBER_CONFINED_NO)
        return;
    size_t used = strlen(report->missing);
    report->confined = MEMBER_CONFINED_PARTLY;
    snprintf(report->missing + used, sizeof report->missing - used, "%sa dedicated user%s", used ? ", " : "",
             geteuid() == 0 ? " (`katydid service install` creates one)" : "");
}

static void run(struct daemon *daemon, uint64_t generation)
{
    int error = tcp_hold_ports(&daemon->tcp, CHILD_PORTS_WRITE_FD);
    if (error)
        process_log(EFFECT_WARNING,
                    "cannot leave the port with the runner, so a slow restart may cause a failover: %s",
                    strerror(-error));
    listen_log(&daemon->listen);
    listen_save_ports(CHILD_NET_FD, &daemon->options.listen, &daemon->listen);
    uv_signal_start(&daemon->terminate, on_terminate, SIGTERM);
    uv_signal_start(&daemon->restart, on_terminate, SIGUSR1);
    uv_prepare_start(&daemon->before_sleep, before_sleep);
    daemon->clock_checked_ms = clock_now_ms();
    uv_timer_start(&daemon->beat, beat, 0, 0);
    error = crash_log_open(CHILD_NET_FD, core_quarantine(daemon->core));
    if (error)
        process_log(
            EFFECT_WARNING,
            "cannot use DIR/net/crashes, so a job that crashes this process may not be quarantined: %s",
            strerror(-error));
    boot(daemon, generation);
    store_start(daemon->store);
    uv_poll_start(&daemon->store_poll, UV_READABLE, on_store_ready);
}

static int start_and_run(struct daemon *daemon)
{
    uint64_t generation;
    int status = open_store(daemon, &generation);
    if (status) {
        store_close(daemon->store);
        return status;
    }
    open_loop(daemon);
    daemon->core = core_new();
    daemon->tcp.inherited = held_ports_receive(CHILD_PORTS_READ_FD);
    if (!open_modules(daemon)) {
        daemon->exit_status = CHILD_STATUS_FAILED;
        close_all(daemon);
    } else if (!listen_bind(&daemon->options.listen, &daemon->tcp, &daemon->udp, &daemon->listen)) {
        process_log(EFFECT_ERROR, "%s", daemon->listen.why);
        daemon->exit_status = CHILD_STATUS_REFUSED;
        close_all(daemon);
    } else {
        run(daemon, generation);
    }
    uv_run(&daemon->loop, UV_RUN_DEFAULT);
    int result = uv_loop_close(&daemon->loop);
    assert(result == 0);
    store_close(daemon->store);
    crash_log_close();
    core_free(daemon->core);
    runner_peer_deinit(&daemon->runner);
    return daemon->exit_status;
}

int daemon_main(int argc, char **argv)
{
    static struct daemon daemon;
    memory_prepare();
    umask(0077);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGINT, SIG_IGN); // the runner handles Ctrl-C and then stops this process
    signal(SIGHUP, SIG_IGN);
    if (sodium_init() < 0)
        return CHILD_STATUS_FAILED;
    assert(argc >= 2);
    if (!daemon_options_parse((const char *const *)argv + 2, (size_t)argc - 2, &daemon.options)) {
        process_log(EFFECT_ERROR, "%s", daemon.options.why);
        return CHILD_STATUS_REFUSED;
    }
    const struct passwd *user = owner_of_control() ? getpwuid(owner_of_control()) : NULL; // the runner's
    snprintf(daemon.only_user, sizeof daemon.only_user, "%s", user ? user->pw_name : "");
    daemon.stream_count_max = tcp_stream_budget();
    daemon.platform = program_platform();
    confine(&daemon.confined);
    if (daemon.confined.confined != MEMBER_CONFINED_FULL)
        process_log(EFFECT_WARNING, "the network process is not fully sandboxed; missing: %s",
                    daemon.confined.missing);
    if (!load_keys(&daemon.keys))
        return CHILD_STATUS_REFUSED;
    listen_load_ports(CHILD_NET_FD, &daemon.options.listen);
    int exit_status = start_and_run(&daemon);
    agent_keys_wipe(&daemon.keys);
    return exit_status;
}
