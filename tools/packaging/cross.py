# cross.py - cross-compiles with clang: builds a sysroot with musl and the libraries, then builds katydid against it.
#
# Only the host's clang, lld and protoc-c affect the result; its headers, libraries, paths and time do not.
# WORK/ARCHITECTURE/sysroot is cached until its inputs, its recipe or the compiler change.
import collections
import os
import re
import shutil
from pathlib import Path

import inputs
import shell

LLVM = Path("/usr/lib/llvm-19/bin")  # available in both Debian 12 and 13
Target = collections.namedtuple("Target", "name triple flags kernel libgcc qemu")
TARGETS = {target.name: target for target in (
    Target("amd64", "x86_64-linux-musl", "", "x86", "amd64", "x86_64"),
    Target("arm64", "aarch64-linux-musl", "-mno-outline-atomics", "arm64", "arm64", "aarch64"),
    # Raspberry Pi OS uses the name armhf for ARMv6 too. A static binary may use any calling convention; softfp allows
    # linking armel's libgcc, which does not require ARMv7.
    Target("armhf", "armv6kz-linux-musleabi", "-mfpu=vfpv2 -mfloat-abi=softfp", "arm", "armel", "arm"),
    Target("riscv64", "riscv64-linux-musl", "-march=rv64gc", "riscv", "riscv64", "riscv64"),
    Target("s390x", "s390x-linux-musl", "", "s390", "s390x", "s390x"),  # big-endian, for tools/checks/portability
)}
LIBRARIES = ("sqlite3", "libuv1", "libsodium", "protobuf-c", "libyaml", "jansson", "libzstd", "uthash", "node-undici")
LLHTTP_GENERATOR = ("node-llhttp", "node-debug", "node-ms")  # the rest of llhttp is in node-undici
LIBGCC, KERNEL_HEADERS = "libgcc-14-dev", "linux-libc-dev"
THREAD_STACK_BYTES = 1 << 20  # musl's thread stacks are 128 kB unless the binary requests more


def emulator_of(target):
    """Returns the command prefix that runs a program of that target on this host."""
    if os.uname().machine == target.qemu:
        return []
    return [shutil.which(f"qemu-{target.qemu}-static") or f"qemu-{target.qemu}"]


def versions():
    """Returns the versions of the tools that affect the result. In Debian 13, protoc-c prints a warning first."""
    return {name: re.search(r".* \d+\.\d+\.\d+.*", shell.run(program, "--version"))[0] for name, program in
            (("clang", LLVM / "clang"), ("lld", LLVM / "ld.lld"),
             ("protoc-c", shutil.which("protoc-c") or "protoc"))}


def flags_of(work, target):
    return (f"{target.flags} -fPIE -ffunction-sections -fdata-sections -fno-asynchronous-unwind-tables "
            f"-fno-unwind-tables -Qunused-arguments -ffile-prefix-map={shell.ROOT}/= -ffile-prefix-map={work}/=")


def add_kernel_and_libgcc(work, target, sysroot):
    headers = inputs.get(work, KERNEL_HEADERS, "all") / "usr"
    for source in (headers / "include/linux", headers / "include/asm-generic",
                   headers / "lib/linux/uapi" / target.kernel / "asm"):
        shutil.copytree(source, sysroot / "usr/include" / source.name)
    (sysroot / "usr/lib").mkdir()
    libgcc = inputs.get(work, LIBGCC, target.libgcc)
    for name in ("libgcc.a", "libgcc_eh.a", "crtbeginS.o", "crtendS.o"):
        shutil.copy(next(libgcc.glob(f"usr/lib/gcc/*/*/{name}")), sysroot / "usr/lib")


def add_musl(work, target, sysroot):
    folder = shell.empty(work / target.name / "musl")
    shell.run(inputs.get(work, "musl") / "configure", f"--target={target.triple}", "--prefix=/usr", "--disable-shared",
              "--disable-wrapper", cwd=folder, CC=f"{LLVM}/clang --target={target.triple}", AR=f"{LLVM}/llvm-ar",
              RANLIB=f"{LLVM}/llvm-ranlib", CFLAGS=f"{flags_of(work, target)} -fstack-protector-strong")
    shell.run("make", f"-j{shell.JOBS}", "install", f"DESTDIR={sysroot}", cwd=folder)
    shutil.rmtree(folder)


def amalgamate(source, folder):
    """Builds the SQLite amalgamation from the patched sources, using SQLite's own build system."""
    shell.run("sh", source / "configure", "--disable-tcl", "--disable-readline", cwd=folder, CC=f"{LLVM}/clang", CFLAGS="-O0")
    shell.run("make", "sqlite3.c", cwd=folder)


def llhttp_recipe():
    """Everything that the generated llhttp sources depend on."""
    return repr([inputs.find("node-undici"), *(inputs.find(name, "all") for name in LLHTTP_GENERATOR),
                 shell.digest_of(shell.HERE / "generate_llhttp.cjs")])


def generate_llhttp(work, folder):
    """Writes all C sources and the header of llhttp into the folder."""
    source = inputs.get(work, "node-undici") / "llhttp"
    modules = [inputs.get(work, name, "all") / "usr/share/nodejs" for name in LLHTTP_GENERATOR]
    modules.append(source.parent)  # has the module binary-search, which node-llhttp needs but does not contain
    shell.run("node", shell.HERE / "generate_llhttp.cjs", source, cwd=folder, NODE_PATH=":".join(map(str, modules)))
    for file in source.glob("src/native/*.c"):
        shutil.copy(file, folder)


def add_libraries(work, target, sysroot):
    sources = {name: inputs.get(work, name) for name in (*LIBRARIES, "cmocka")}
    shell.make_once(work / "inputs/amalgamation", inputs.find("sqlite3").digest,
                    lambda folder: amalgamate(sources["sqlite3"], folder))
    shell.make_once(work / "inputs/llhttp", llhttp_recipe(), lambda folder: generate_llhttp(work, folder))
    folder = shell.empty(work / target.name / "libraries")
    shell.run("cmake", "-S", shell.HERE / "libraries", "-B", folder, *options_of(work, target), f"-DINPUTS={work}/inputs",
              f"-DCMAKE_INSTALL_PREFIX={sysroot}/usr", "-DCMAKE_C_FLAGS_MINSIZEREL=-Os -fstack-protector-strong")
    shell.run("ninja", f"-j{shell.JOBS}", "-C", folder, "install")
    shutil.rmtree(folder)


def options_of(work, target):
    """Returns the cmake options for cross-compiling to the target."""
    sysroot = work / target.name / "sysroot"
    link = (f"-static-pie --ld-path={LLVM}/ld.lld -B{sysroot}/usr/lib -Wl,--build-id=sha1,--icf=safe "
            f"-Wl,-z,stack-size={THREAD_STACK_BYTES}")
    return ["-GNinja", *(f"-DCMAKE_{name}={value}" for name, value in dict(
        BUILD_TYPE="MinSizeRel", SYSTEM_NAME="Linux", SYSTEM_PROCESSOR=target.qemu, SYSROOT=sysroot,
        C_COMPILER=LLVM / "clang", C_COMPILER_TARGET=target.triple, AR=LLVM / "llvm-ar", RANLIB=LLVM / "llvm-ranlib",
        STRIP=LLVM / "llvm-strip", C_FLAGS=f"{flags_of(work, target)} --gcc-toolchain={sysroot}", EXE_LINKER_FLAGS=link,
        CROSSCOMPILING_EMULATOR=";".join(["env", *emulator_of(target)])).items())]


def get_sysroot(work, target):
    folder = work / target.name / "sysroot"

    def make_musl(sysroot):
        shell.say(f"{target.name}: musl")
        add_kernel_and_libgcc(work, target, sysroot)
        add_musl(work, target, sysroot)
        shutil.rmtree(work / target.name / "katydid", ignore_errors=True)

    def make_libraries(_):
        shell.say(f"{target.name}: the libraries")
        add_libraries(work, target, folder)
        # Ninja does not track libraries linked with -l
        (work / target.name / "katydid/katydid").unlink(missing_ok=True)

    base = [inputs.find("musl"), inputs.find(KERNEL_HEADERS, "all"), inputs.find(LIBGCC, target.libgcc)]
    shell.make_once(folder, repr([base, versions()["clang"], options_of(work, target)]), make_musl)
    shell.make_once(folder / "libraries", repr([[inputs.find(name) for name in (*LIBRARIES, "cmocka")], llhttp_recipe(),
                                                shell.digest_of(shell.HERE / "libraries/CMakeLists.txt")]), make_libraries)
    return folder


def build(work, target, *goals):
    """Builds the given targets of katydid and returns the build directory."""
    sysroot, folder = get_sysroot(work, target), work / target.name / "katydid"
    shell.say(f"{target.name}: {' '.join(goals) if len(goals) < 4 else f'{len(goals)} programs'}")
    pkg_config = {"PKG_CONFIG_LIBDIR": f"{sysroot}/usr/lib/pkgconfig"}
    shell.run("cmake", "-S", shell.ROOT, "-B", folder, *options_of(work, target), "-DCMAKE_INSTALL_PREFIX=/usr",
              "-DKATYDID_PAGE=ON", "-DKATYDID_SHARED_PROGRAMS=OFF", **pkg_config)
    shell.run("ninja", f"-j{shell.JOBS}", "-k0", "-C", folder, *goals, **pkg_config)
    return folder
