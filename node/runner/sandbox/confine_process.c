#include "node/runner/sandbox/confine_process.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/seccomp.h>
#include <linux/securebits.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

// Landlock constants, defined here because some are newer than the build headers. Requesting a right that the
// kernel does not know is an error, so the ABI version is queried first.
enum landlock_right {
    RIGHT_EXECUTE = 1 << 0,
    RIGHT_WRITE_FILE = 1 << 1,
    RIGHT_READ_FILE = 1 << 2,
    RIGHT_READ_DIRECTORY = 1 << 3,
    RIGHT_REMOVE_FILE = 1 << 5,
    RIGHT_MAKE_FILE = 1 << 8,
    RIGHT_TRUNCATE = 1 << 14, // ABI 3
};
enum {
    SCOPE_ABSTRACT_SOCKET = 1 << 0, // ABI 6
    SCOPE_SIGNAL = 1 << 1,
    ABI_SCOPE = 6,
    // Oldest Landlock ABI that gives full protection; older ones allow truncating files outside DIR/net
    ABI_FULL = 3,
    CREATE_RULESET_VERSION = 1,
    RULE_PATH_BENEATH = 1,
};
#ifndef SYS_landlock_create_ruleset
#define SYS_landlock_create_ruleset 444
#define SYS_landlock_add_rule       445
#define SYS_landlock_restrict_self  446
#endif

struct landlock_ruleset {
    uint64_t files, network, scope;
};

struct landlock_beneath {
    uint64_t allowed;
    int32_t parent;
} __attribute__((packed));

PRINTF_LIKE(2, 3)
static void add_missing(struct confine_report *report, const char *format, ...)
{
    size_t size = strlen(report->missing);
    va_list arguments;
    if (size && size + 3 < sizeof report->missing) {
        strcpy(report->missing + size, ", ");
        size += 2;
    }
    va_start(arguments, format);
    vsnprintf(report->missing + size, sizeof report->missing - size, format, arguments);
    va_end(arguments);
}

static bool has_capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{0}};
    if (syscall(SYS_capget, &header, data) != 0)
        return true;
    return data[0].permitted || data[1].permitted || data[0].effective || data[1].effective;
}

bool confine_clear_capabilities(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[2] = {{0}};
    syscall(SYS_capset, &header, none);
    return !has_capabilities();
}

bool confine_become(uid_t user, gid_t group)
{
    return setgroups(0, NULL) == 0 && setresgid(group, group, group) == 0 && setresuid(user, user, user) == 0;
}

static bool drop_capabilities(void)
{
    for (unsigned long capability = 0; prctl(PR_CAPBSET_READ, capability, 0, 0, 0) >= 0; capability++)
        prctl(PR_CAPBSET_DROP, capability, 0, 0, 0); // fails harmlessly in an unprivileged process
    prctl(PR_SET_SECUREBITS,
          SECBIT_NOROOT | SECBIT_NOROOT_LOCKED | SECBIT_NO_SETUID_FIXUP | SECBIT_NO_SETUID_FIXUP_LOCKED |
              SECBIT_KEEP_CAPS_LOCKED | SECBIT_NO_CAP_AMBIENT_RAISE | SECBIT_NO_CAP_AMBIENT_RAISE_LOCKED,
          0, 0, 0);
    prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
    return confine_clear_capabilities();
}

// Returns the mask of file rights that a Landlock ABI supports: 13 in ABI 1, and one more each in ABI 2, 3
// and 5.
static uint64_t known_rights(int abi)
{
    int count = 13 + (abi >= 2) + (abi >= 3) + (abi >= 5);
    return (UINT64_C(1) << count) - 1;
}

static int allow(int ruleset, int parent, uint64_t rights)
{
    struct landlock_beneath rule = {.allowed = rights, .parent = parent};
    return syscall(SYS_landlock_add_rule, ruleset, RULE_PATH_BENEATH, &rule, 0) == 0 ? 0 : -errno;
}

// Allows reading /dev/urandom, which libraries use for seeding. A missing device is ignored.
static void allow_random(int ruleset)
{
    int device = open("/dev/urandom", O_PATH | O_CLOEXEC);
    if (device < 0)
        return;
    (void)allow(ruleset, device, RIGHT_READ_FILE);
    close(device);
}

static int restrict_files(int net_directory, int abi)
{
    const uint64_t wanted = RIGHT_WRITE_FILE | RIGHT_READ_FILE | RIGHT_READ_DIRECTORY | RIGHT_REMOVE_FILE |
                            RIGHT_MAKE_FILE | RIGHT_TRUNCATE;
    struct landlock_ruleset rules = {.files = known_rights(abi)};
    if (abi >= ABI_SCOPE)
        rules.scope = SCOPE_ABSTRACT_SOCKET | SCOPE_SIGNAL;
    int ruleset = (int)syscall(SYS_landlock_create_ruleset, &rules, sizeof rules, 0);
    if (ruleset < 0)
        return -errno;
    int r = net_directory < 0 ? 0 : allow(ruleset, net_directory, wanted & known_rights(abi));
    allow_random(ruleset);
    if (r == 0 && syscall(SYS_landlock_restrict_self, ruleset, 0) != 0)
        r = -errno;
    close(ruleset);
    return r;
}

int confine_writes(int folder)
{
    const int abi = (int)syscall(SYS_landlock_create_ruleset, NULL, 0, CREATE_RULESET_VERSION);
    if (abi < 1)
        return 0;
    const struct landlock_ruleset rules = {
        .files = known_rights(abi) & ~(uint64_t)(RIGHT_READ_FILE | RIGHT_READ_DIRECTORY | RIGHT_EXECUTE)};
    const int ruleset = (int)syscall(SYS_landlock_create_ruleset, &rules, sizeof rules, 0);
    if (ruleset < 0)
        return -errno;
    int r = folder < 0 ? 0 : allow(ruleset, folder, rules.files);
    if (r == 0 &&
        (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || syscall(SYS_landlock_restrict_self, ruleset, 0) != 0))
        r = -errno;
    close(ruleset);
    return r;
}

static bool confine_files(int net_directory, struct confine_report *report)
{
    int abi = (int)syscall(SYS_landlock_create_ruleset, NULL, 0, CREATE_RULESET_VERSION);
    if (abi < 1) {
        add_missing(report, "Landlock (not in this kernel)");
        return false;
    }
    int r = restrict_files(net_directory, abi);
    if (r != 0) {
        add_missing(report, "Landlock (%s)", strerror(-r));
        return false;
    }
    if (abi < ABI_FULL)
        add_missing(report, "protection against file truncation (not in Landlock ABI %d)", abi);
    return abi >= ABI_FULL;
}

void confine_self(int net_directory, struct confine_report *ret_report)
{
    struct confine_report report = {0};
    bool is_private = prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) == 0 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
    if (!is_private)
        add_missing(&report, "no_new_privs (%s)", strerror(errno));
    bool has_no_caps = drop_capabilities();
    if (!has_no_caps)
        add_missing(&report, "removal of all capabilities");
    bool has_landlock = confine_files(net_directory, &report);
    int filter = confine_filter_install();
    if (filter != 0)
        add_missing(&report, "seccomp (%s)", strerror(-filter));
    else if (syscall(SYS_seccomp, SECCOMP_GET_ACTION_AVAIL, 0, &(uint32_t){SECCOMP_RET_KILL_PROCESS}) != 0 &&
             errno == EINVAL)
        add_missing(&report, "killing all threads on a seccomp violation (needs Linux 4.14)");
    int layer_count = is_private + has_no_caps + has_landlock + (filter == 0);
    report.confined = layer_count == 4              ? MEMBER_CONFINED_FULL
                      : has_landlock || filter == 0 ? MEMBER_CONFINED_PARTLY
                                                    : MEMBER_CONFINED_NO;
    *ret_report = report;
}
