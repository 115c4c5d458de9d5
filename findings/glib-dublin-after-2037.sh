#!/bin/bash
# From 2038 on, GLib gives Dublin a winter offset of UTC+2. The correct offset is UTC+0.
#
# Irish law defines summer time as standard time and winter time as a negative DST of one hour. The tz database encodes
# this in the rule for years after its transition table, which ends in 2037. GLib applies that hour with the wrong sign,
# in winter only. London, which has the same offsets but ordinary DST, is handled correctly.
#
# Needs Debian 12, python3 and network access. The package is unpacked into a temporary directory.
set -euo pipefail
version=2.74.6-2+deb12u9
folder=$(mktemp -d)
chmod 755 "$folder" # apt downloads as an unprivileged user
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -qq "libglib2.0-0=$version"
dpkg -x ./*.deb .
LIBRARY=$(find "$folder" -name 'libglib-2.0.so.0') python3 - <<'PYTHON'
import ctypes
import datetime
import os
import sys
import zoneinfo

UTC = 2  # G_TIME_TYPE_UNIVERSAL
SEEN = {("Europe/Dublin", 1): 7200, ("Europe/Dublin", 7): 3600, ("Europe/London", 1): 0, ("Europe/London", 7): 3600}
glib = ctypes.CDLL(os.environ["LIBRARY"])
glib.g_time_zone_new_identifier.restype = ctypes.c_void_p
glib.g_time_zone_find_interval.argtypes = [ctypes.c_void_p, ctypes.c_int, ctypes.c_int64]
glib.g_time_zone_get_offset.argtypes = [ctypes.c_void_p, ctypes.c_int]
print("GLib", ".".join(str(ctypes.c_uint.in_dll(glib, f"glib_{part}_version").value)
                       for part in ("major", "minor", "micro")))
is_as_seen = True
for (name, month), seen in SEEN.items():
    moment = datetime.datetime(2045, month, 15, 12, tzinfo=datetime.timezone.utc)
    zone = glib.g_time_zone_new_identifier(name.encode())
    found = glib.g_time_zone_get_offset(zone, glib.g_time_zone_find_interval(zone, UTC, int(moment.timestamp())))
    right = int(moment.astimezone(zoneinfo.ZoneInfo(name)).utcoffset().total_seconds())
    print(f"{name} {moment:%B %Y}: {found} s from GLib, {right} s from Python's zoneinfo")
    is_as_seen &= found == seen
sys.exit(0 if is_as_seen else "GLib does otherwise now")
PYTHON
