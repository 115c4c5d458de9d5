#include "node/io/tcp_pacing.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "proto/base/base.h"

enum {
    START_MS = 75,   // the queueing delay at which a limit is set; in slow start, the true one is twice that
    TARGET_MS = 200, // above that of content, which has its own window (chunk_lookup.h)
    SETTLE_MS = 600, // time to correct a deviation; longer than the lag of the kernel's average
    // After this time the queue counts as another program's, which must not starve the results on this stream
    FUTILE_MS_MAX = 5000,
    LIMIT_GAIN = 2000, // so that the streams which share a bottleneck converge on equal parts
    LIMIT_MIN = 16 * 1000,
    LIMIT_MAX = 1000 * 1000 * 1000, // a higher limit is lifted
};

// Sends as fast as the path delivers: a little faster below the target delay, and slower above it.
static void adapt_limit(struct tcp_pacing *pacing, const struct tcp_info *info, uint32_t delay_ms)
{
    uint64_t rate = info->tcpi_delivery_rate;
    if (pacing->limit) // distrust a sample from a pause or a burst
        rate =
            info->tcpi_delivery_rate_app_limited ? pacing->limit : MIN_OF(rate, UINT64_C(2) * pacing->limit);
    rate = rate * (SETTLE_MS + TARGET_MS) / (SETTLE_MS + delay_ms) + (delay_ms <= TARGET_MS ? LIMIT_GAIN : 0);
    pacing->limit = rate > LIMIT_MAX || pacing->futile_ms >= FUTILE_MS_MAX
                        ? 0
                        : (uint32_t)MAX_OF(rate, (uint64_t)LIMIT_MIN);
    pacing->futile_ms += pacing->limit == LIMIT_MIN ? TCP_PACING_MS : 0;
}

bool tcp_pacing_step(struct tcp_pacing *pacing, int descriptor)
{
    struct tcp_info info = {0};
    (void)getsockopt(descriptor, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info});
    const uint32_t delay_ms = (info.tcpi_rtt - MIN_OF(info.tcpi_min_rtt, info.tcpi_rtt)) / 1000;
    if (delay_ms <= TARGET_MS)
        pacing->futile_ms = 0;
    if (pacing->limit || delay_ms > START_MS) {
        adapt_limit(pacing, &info, delay_ms);
        const uint32_t limit = pacing->limit ? pacing->limit : UINT32_MAX;
        (void)setsockopt(descriptor, SOL_SOCKET, SO_MAX_PACING_RATE, &limit, sizeof limit);
    }
    return info.tcpi_unacked || info.tcpi_notsent_bytes;
}
