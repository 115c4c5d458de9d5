# released.cmake - adds precompiled headers to the build of a released version (released.py).
cmake_language(DEFER CALL target_precompile_headers core PRIVATE
               node/core/state/self.h node/core/job/jobs.h node/core/membership/fleet_membership.h <stdlib.h> <string.h>)
# This file reuses a name from those headers.
set_source_files_properties(node/core/transport/relayed_links.c PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
