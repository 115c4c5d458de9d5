#include "node/cli/client/multiplexer.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proto/base/bytes.h"
#include "proto/base/sorted_array.h"

// Version 1.1 has the smaller window. Later ones announce theirs with a credit for channel 0, which 1.1
// ignores.
enum { DATA_SIZE_MAX = 64 * 1024, OLD_WINDOW_BYTES = 1024 * 1024, WINDOW_BYTES = 4 * 1024 * 1024 };
enum kind { KIND_OPEN, KIND_DATA, KIND_CREDIT, KIND_CLOSE };
enum { AT_INPUT, AT_OUTPUT, AT_LISTENER, AT_LIFELINE, AT_CHANNELS }; // places in the list for poll()

struct channel {
    uint32_t id;
    int socket;
    uint32_t credit_bytes;   // may still be sent
    struct buffer unwritten; // for `socket`
    bool is_closing;         // the other end has closed
};

struct multiplexer {
    const struct multiplexer_end *end;
    struct buffer input, output;
    struct channel *channels;
    size_t count, capacity;
    uint32_t last_id;
    uint32_t window_bytes; // of the other end
};

static bool is_transient(ssize_t result)
{
    return result < 0 && (errno == EAGAIN || errno == EINTR);
}

// Only KIND_DATA has data.
static void send_frame(struct multiplexer *self, uint32_t id, enum kind kind, size_t size, const void *data)
{
    buffer_add_u32(&self->output, id);
    buffer_add_u8(&self->output, (uint8_t)kind);
    buffer_add_u32(&self->output, (uint32_t)size);
    buffer_add(&self->output, data, data ? size : 0);
}

static void add_channel(struct multiplexer *self, uint32_t id, int socket)
{
    *APPEND(self->channels, self->count, self->capacity) = (struct channel){
        .id = id, .socket = socket, .credit_bytes = self->window_bytes - 1 /* for the first byte */};
}

static void remove_channel(struct multiplexer *self, struct channel *channel)
{
    if (!channel->is_closing)
        send_frame(self, channel->id, KIND_CLOSE, 0, NULL);
    close(channel->socket);
    buffer_deinit(&channel->unwritten);
    *channel = self->channels[--self->count];
}

static void accept_channel(struct multiplexer *self)
{
    const int socket = accept4(self->end->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (socket < 0)
        return;
    add_channel(self, ++self->last_id, socket);
    send_frame(self, self->last_id, KIND_OPEN, 0, NULL);
}

static void connect_channel(struct multiplexer *self, uint32_t id)
{
    const int socket = self->end->connect(self->end->context);
    send_frame(self, id, KIND_DATA, 1, &(uint8_t){socket < 0 ? (uint8_t)-socket : 0});
    if (socket < 0)
        send_frame(self, id, KIND_CLOSE, 0, NULL);
    else
        add_channel(self, id, socket);
}

// Returns false if the frame breaks the protocol.
static bool apply_frame(struct multiplexer *self, uint32_t id, enum kind kind, struct bytes data)
{
    struct channel *channel = FIND_BY(self->channels, self->count, id, &id);
    if (kind == KIND_CREDIT && !id) {
        for (size_t i = 0; i < self->count; i++)
            self->channels[i].credit_bytes += WINDOW_BYTES - self->window_bytes;
        self->window_bytes = WINDOW_BYTES;
    }
    if (kind == KIND_OPEN && self->end->connect)
        connect_channel(self, id);
    if (!channel) // frames cross a KIND_CLOSE
        return true;
    if (kind == KIND_DATA)
        buffer_add(&channel->unwritten, data.data, data.size);
    if (kind == KIND_CREDIT)
        channel->credit_bytes += (uint32_t)data.size;
    channel->is_closing |= kind == KIND_CLOSE;
    return channel->unwritten.size <= WINDOW_BYTES && channel->credit_bytes <= WINDOW_BYTES;
}

static bool read_stream(struct multiplexer *self)
{
    struct buffer *input = &self->input;
    GROW(input->data, input->size + DATA_SIZE_MAX, input->capacity);
    const ssize_t read_size = read(self->end->input, input->data + input->size, DATA_SIZE_MAX);
    if (read_size <= 0)
        return is_transient(read_size);
    input->size += (size_t)read_size;
    for (struct reader reader = reader_of(buffer_view(input));;) {
        const size_t used_size = input->size - reader.rest.size;
        const uint32_t id = reader_u32(&reader);
        const uint8_t kind = reader_u8(&reader);
        const uint32_t size = reader_u32(&reader);
        if (kind > KIND_CLOSE || size > WINDOW_BYTES)
            return false;
        const struct bytes data =
            kind == KIND_DATA ? reader_bytes(&reader, size) : (struct bytes){.size = size};
        if (reader.failed) {
            buffer_drop_front(input, used_size);
            return true;
        }
        if (!apply_frame(self, id, kind, data))
            return false;
    }
}

static bool write_stream(struct multiplexer *self)
{
    const ssize_t size = write(self->end->output, self->output.data, self->output.size);
    if (size > 0)
        buffer_drop_front(&self->output, (size_t)size);
    return size > 0 || is_transient(size);
}

static void write_channel(struct multiplexer *self, struct channel *channel)
{
    const ssize_t written = write(channel->socket, channel->unwritten.data, channel->unwritten.size);
    if (is_transient(written))
        return;
    const size_t size =
        written < 0 ? channel->unwritten.size : (size_t)written; // reading finds the error too
    buffer_drop_front(&channel->unwritten, size);
    send_frame(self, channel->id, KIND_CREDIT, size, NULL);
}

// Returns false when the channel has ended.
static bool serve_channel(struct multiplexer *self, struct channel *channel, bool is_ready)
{
    uint8_t data[DATA_SIZE_MAX];
    if (channel->unwritten.size)
        write_channel(self, channel);
    if (channel->is_closing)
        return channel->unwritten.size > 0;
    if (!is_ready || !channel->credit_bytes)
        return true;
    const ssize_t size = read(channel->socket, data, MIN_OF(sizeof data, (size_t)channel->credit_bytes));
    if (size <= 0)
        return is_transient(size);
    channel->credit_bytes -= (uint32_t)size;
    send_frame(self, channel->id, KIND_DATA, (size_t)size, data);
    return true;
}

static struct pollfd interest_in(int fd, bool reads, bool writes)
{
    return (struct pollfd){.fd = reads || writes ? fd : -1,
                           .events = (short)((reads ? POLLIN : 0) | (writes ? POLLOUT : 0))};
}

static bool turn(struct multiplexer *self)
{
    const size_t count = self->count;
    AUTO_FREE struct pollfd *ready = base_alloc(AT_CHANNELS + count, sizeof *ready);
    ready[AT_INPUT] = interest_in(self->end->input, true, false);
    ready[AT_OUTPUT] = interest_in(self->end->output, false, self->output.size);
    ready[AT_LISTENER] = interest_in(self->end->listener, true, false);
    ready[AT_LIFELINE] = interest_in(self->end->lifeline, true, false);
    for (size_t i = 0; i < count; i++) {
        const struct channel *channel = &self->channels[i];
        ready[AT_CHANNELS + i] =
            interest_in(channel->socket,
                        channel->credit_bytes && !channel->is_closing && self->output.size < DATA_SIZE_MAX,
                        channel->unwritten.size);
    }
    if (poll(ready, AT_CHANNELS + count, -1) < 0)
        return errno == EINTR;
    if (ready[AT_INPUT].revents && !read_stream(self))
        return false;
    for (size_t i = self->count; i-- > 0;)
        if (!serve_channel(self, &self->channels[i], i < count && ready[AT_CHANNELS + i].revents))
            remove_channel(self, &self->channels[i]);
    if (ready[AT_LISTENER].revents)
        accept_channel(self);
    return (!self->output.size || write_stream(self)) && !ready[AT_LIFELINE].revents;
}

void multiplexer_run(const struct multiplexer_end *end)
{
    struct multiplexer self = {.end = end, .window_bytes = OLD_WINDOW_BYTES};
    send_frame(&self, 0, KIND_CREDIT, 0, NULL);
    (void)fcntl(end->input, F_SETFL, O_NONBLOCK);
    (void)fcntl(end->output, F_SETFL, O_NONBLOCK);
    while (turn(&self))
        ;
    while (self.count)
        remove_channel(&self, self.channels);
    free(self.channels);
    buffer_deinit(&self.input);
    buffer_deinit(&self.output);
}
