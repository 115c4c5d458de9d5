#include "node/cli/job/crontab_place.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/cli/job/job_set.h"
#include "node/cli/output/print.h"
#include "node/io/file.h"

// Alpine and OpenWrt, Debian, SUSE, and last, for the two before lie in it, Red Hat and Arch.
static const char *const SPOOLS[] = {"/etc/crontabs", "/var/spool/cron/crontabs", "/var/spool/cron/tabs",
                                     "/var/spool/cron"};

static bool is_or_is_in(const char *path, const char *folder)
{
    size_t size = strlen(folder);
    return strncmp(path, folder, size) == 0 &&
           (!path[size] || (path[size] == '/' && !strchr(path + size + 1, '/')));
}

enum crontab_place_kind crontab_place_of(const char *path)
{
    if (strcmp(path, CRONTAB_PLACE_SYSTEM) == 0 || is_or_is_in(path, CRONTAB_PLACE_DROPS))
        return CRONTAB_PLACE_OF_SYSTEM;
    for (size_t i = 0; i < COUNT_OF(SPOOLS); i++)
        if (is_or_is_in(path, SPOOLS[i]))
            return CRONTAB_PLACE_OF_PERSON;
    return CRONTAB_PLACE_ELSEWHERE;
}

const char *crontab_place_spool(void)
{
    for (size_t i = 0; i < COUNT_OF(SPOOLS); i++)
        if (access(SPOOLS[i], F_OK) == 0 || errno == EACCES)
            return SPOOLS[i];
    return NULL;
}

static const char *why_not_of_person(const struct crontab_dialect *dialect, const char *name,
                                     const struct stat *status)
{
    const struct passwd *user = getpwnam(name);
    if (!user)
        return "there is no user of this name, so it never ran";
    if (status->st_uid != 0 && (dialect->kind == CRONTAB_DIALECT_BUSYBOX || status->st_uid != user->pw_uid))
        return "cron ignores it for its owner, so it never ran";
    if (dialect->kind == CRONTAB_DIALECT_DEBIAN && (status->st_mode & 07777) != 0600)
        return "cron ignores it unless its mode is 600, so it never ran";
    return NULL;
}

const char *crontab_place_why_ignored(const struct crontab_dialect *dialect, const char *path)
{
    enum crontab_place_kind kind = crontab_place_of(path);
    struct stat status;
    if (kind == CRONTAB_PLACE_ELSEWHERE || dialect->kind == CRONTAB_DIALECT_SUPERCRONIC ||
        stat(path, &status) != 0)
        return NULL;
    const char *name = strrchr(path, '/') + 1;
    if (status.st_nlink != 1 && dialect->kind != CRONTAB_DIALECT_BUSYBOX)
        return "cron ignores files that have a second name, so it never ran";
    if (kind == CRONTAB_PLACE_OF_PERSON)
        return why_not_of_person(dialect, name, &status);
    if (dialect->kind == CRONTAB_DIALECT_BUSYBOX)
        return "busybox's crond reads the crontabs of users alone, so it never ran";
    if (!crontab_dialect_reads(dialect, name))
        return "cron ignores files with such names";
    if (status.st_uid != 0 || (status.st_mode & (S_IWGRP | S_IWOTH)))
        return "cron ignores it unless it is root's and nobody else may write it, so it never ran";
    return NULL;
}

int crontab_place_read(const char *path, struct buffer *ret_text)
{
    if (strcmp(path, CRONTAB_PLACE_OWN) != 0)
        return job_set_read_text(path, ret_text);
    FILE *program = popen(CRONTAB_PLACE_OWN, "re");
    int error = program ? file_read(fileno(program), LIMIT_JOB_FILE_SIZE_MAX, ret_text) : -errno;
    return (program && pclose(program) != 0) || error ? print_failure("`%s` failed", path) : COMMAND_DONE;
}

static int write_own(struct bytes text)
{
    FILE *program = popen("crontab -", "we");
    bool is_written = program && fwrite(text.data, 1, text.size, program) == text.size;
    return program && pclose(program) == 0 && is_written ? COMMAND_DONE : print_failure("`crontab -` failed");
}

// 0 or an errno. No daemon reads a file whose name begins with a dot.
static int replace(const char *path, struct bytes text)
{
    struct stat old;
    char *fresh = print_new("%.*s/.katydid-XXXXXX", (int)(strrchr(path, '/') - path), path);
    int file = stat(path, &old) == 0 ? mkostemp(fresh, O_CLOEXEC) : -1;
    errno = file < 0 ? errno : ENOSPC; // a write that comes short sets none
    bool is_done = file >= 0 && write(file, text.data, text.size) == (ssize_t)text.size &&
                   fchown(file, old.st_uid, old.st_gid) == 0 && fchmod(file, old.st_mode & 07777) == 0 &&
                   fsync(file) == 0 && rename(fresh, path) == 0;
    int error = is_done ? 0 : errno;
    if (file >= 0)
        close(file);
    if (file >= 0 && error)
        unlink(fresh);
    free(fresh);
    return error;
}

int crontab_place_write(const char *path, struct bytes text)
{
    if (strcmp(path, CRONTAB_PLACE_OWN) == 0)
        return write_own(text);
    char *real = realpath(path, NULL);
    int error = real ? replace(real, text) : errno;
    free(real);
    return error ? print_failure("%s cannot be changed and is as it was: %s", path, strerror(error))
                 : COMMAND_DONE;
}
