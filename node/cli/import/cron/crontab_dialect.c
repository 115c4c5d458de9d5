#include "node/cli/import/cron/crontab_dialect.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/cli/import/cron/run_parts.h"
#include "proto/base/name_validation.h"

#define SYSTEMD_CRON "/lib/systemd/system-generators/systemd-crontab-generator"

static const struct crontab_dialect DIALECTS[] = {
    {CRONTAB_DIALECT_DEBIAN, "debian", "Debian's cron", "/usr/bin:/bin", "", .has_percent = true,
     .is_strict = true, .overlaps = true},
    {CRONTAB_DIALECT_CRONIE, "cronie", "cronie", "/usr/bin:/bin:/usr/sbin:/sbin", "n", .has_percent = true,
     .has_zone = true, .overlaps = true},
    {CRONTAB_DIALECT_BUSYBOX, "busybox", "busybox's crond", .options = ""},
    {CRONTAB_DIALECT_SUPERCRONIC, "supercronic", "supercronic", .options = "", .has_zone = true,
     .is_strict = true},
    {CRONTAB_DIALECT_BSD, "bsd", "BSD's cron", "/sbin:/bin:/usr/sbin:/usr/bin:/usr/local/sbin:/usr/local/bin",
     "nqs", .has_percent = true, .has_zone = true, .overlaps = true},
};

// Files whose presence shows which cron daemon is installed; the first one that exists decides. The daemons'
// own programs are listed first, then files that only identify the distribution.
static const struct {
    const char *path;
    enum crontab_dialect_kind kind;
} MARKERS[] = {
    {"/usr/bin/cronnext", CRONTAB_DIALECT_CRONIE}, // on SUSE, cronie's daemon is named cron
    {"/usr/sbin/cron", CRONTAB_DIALECT_DEBIAN},
    // supercronic is listed before crond, because container images often have both.
    {"/usr/local/bin/supercronic", CRONTAB_DIALECT_SUPERCRONIC},
    {"/usr/bin/supercronic", CRONTAB_DIALECT_SUPERCRONIC},
    {"/usr/sbin/crond", CRONTAB_DIALECT_CRONIE},
    {"/sbin/crond", CRONTAB_DIALECT_CRONIE},
    {"/etc/crontabs", CRONTAB_DIALECT_BUSYBOX},
    {"/etc/debian_version", CRONTAB_DIALECT_DEBIAN},
    {"/etc/redhat-release", CRONTAB_DIALECT_CRONIE},
    {"/etc/arch-release", CRONTAB_DIALECT_CRONIE},
};

const struct crontab_dialect *crontab_dialect_find(const char *word)
{
    for (size_t i = 0; i < COUNT_OF(DIALECTS); i++)
        if (strcmp(DIALECTS[i].word, word) == 0)
            return &DIALECTS[i];
    return NULL;
}

static bool is_busybox(const char *path)
{
    AUTO_FREE char *real = realpath(path, NULL);
    return real && strcmp(strrchr(real, '/'), "/busybox") == 0;
}

const struct crontab_dialect *crontab_dialect_detect(const char *path, const char **ret_marker)
{
    enum crontab_dialect_kind kind = CRONTAB_DIALECT_DEBIAN;
    *ret_marker = NULL;
    for (size_t i = 0; i < COUNT_OF(MARKERS) && !*ret_marker; i++) {
        if (access(MARKERS[i].path, F_OK) != 0)
            continue;
        *ret_marker = MARKERS[i].path;
        kind = is_busybox(MARKERS[i].path) ? CRONTAB_DIALECT_BUSYBOX : MARKERS[i].kind;
    }
    // Debian's cron never reads /etc/crontabs, so a file there belongs to busybox.
    if (kind == CRONTAB_DIALECT_DEBIAN && path && name_glob("/etc/crontabs*", path)) {
        *ret_marker = "/etc/crontabs";
        kind = CRONTAB_DIALECT_BUSYBOX;
    }
    return &DIALECTS[kind];
}

bool crontab_dialect_has_systemd_cron(void)
{
    return access(SYSTEMD_CRON, F_OK) == 0 || access("/usr" SYSTEMD_CRON, F_OK) == 0;
}

bool crontab_dialect_reads(const struct crontab_dialect *dialect, const char *name)
{
    static const char *const IGNORED[] = {".*", "#*", "*~", "*.rpmsave", "*.rpmorig", "*.rpmnew"};
    if (dialect->kind == CRONTAB_DIALECT_DEBIAN)
        return run_parts_is_name(name);
    for (size_t i = 0; i < COUNT_OF(IGNORED); i++)
        if (name_glob(IGNORED[i], name))
            return false;
    return true;
}
