#include "node/runner/exec/script_file.h"

#include <dirent.h>
#include <endian.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "node/os/file.h"
#include "node/os/path_owner.h"
#include "proto/base/ids.h"

#define FOLDER "scripts"

struct script_name { // relative to DIR
    char text[sizeof FOLDER "/" + 2 * sizeof(struct run_id)];
};

static struct script_name name_of(const struct run_id *run)
{
    struct script_name name = {FOLDER "/"};
    hex_encode(run->b, sizeof run->b, name.text + strlen(name.text));
    return name;
}

// Does the same as `setfacl -m u:USER:rx`.
static bool allow_reading(int file, uid_t user)
{
    const struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry entries[5];
    } acl = {{htole32(POSIX_ACL_XATTR_VERSION)},
             {{htole16(ACL_USER_OBJ), htole16(ACL_READ | ACL_EXECUTE), 0},
              {htole16(ACL_USER), htole16(ACL_READ | ACL_EXECUTE), htole32(user)},
              {htole16(ACL_GROUP_OBJ), 0, 0},
              {htole16(ACL_MASK), htole16(ACL_READ | ACL_EXECUTE), 0},
              {htole16(ACL_OTHER), 0, 0}}};
    return user == geteuid() || fsetxattr(file, "system.posix_acl_access", &acl, sizeof acl, 0) == 0;
}

char *script_file_create(int directory, const struct run_id *run, const char *script, uid_t user)
{
    char link[32], path[PATH_MAX] = "";
    (void)mkdirat(directory, FOLDER, 0711);
    (void)!fchmodat(directory, FOLDER, 0711, 0); // whatever the umask is
    CLEANUP(file_close_fd)
    int file = openat(directory, name_of(run).text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0500);
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    if (file >= 0 && file_write(file, bytes_of_text(script)) == 0 && allow_reading(file, user) &&
        readlink(link, path, sizeof path - 1) > 0 && path_owner_has_safe_parents(path))
        return base_copy_text(path);
    script_file_remove(directory, run);
    return NULL;
}

void script_file_remove(int directory, const struct run_id *run)
{
    (void)unlinkat(directory, name_of(run).text, 0);
}

void script_file_sweep(int directory, bool (*is_live)(const void *context, const struct run_id *run),
                       const void *context)
{
    int fd = openat(directory, FOLDER, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd >= 0 ? fdopendir(fd) : NULL;
    if (!folder) {
        file_close_fd(&fd);
        return;
    }
    struct run_id run;
    for (const struct dirent *entry; (entry = readdir(folder));)
        if (hex_decode(entry->d_name, run.b, sizeof run.b) && !is_live(context, &run))
            script_file_remove(directory, &run);
    closedir(folder);
}
