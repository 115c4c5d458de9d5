/* Moves constants that an idle agent never reads into a separate section, as idle.txt does for functions. */
SECTIONS {
    .rodata.cold : {
        *libcli.a:*(.rodata .rodata.*)
        *libpage.a:*(.rodata .rodata.*)
        *libyaml.a:*(.rodata .rodata.*)
        *libjansson.a:*(.rodata .rodata.*)
        *libllhttp.a:*(.rodata .rodata.*)
        *libio.a:route.*(.rodata .rodata.*)
        *libio.a:openapi.*(.rodata .rodata.*)
        *libzstd.a:*(.rodata .rodata.*)
        *libproto_generated.a:*(.rodata .rodata.*)
        *libsqlite3.a:*(.rodata.str* .rodata.yy*)
        *libsodium.a:ed25519_ref10.*(.rodata .rodata.*)
    }
} INSERT BEFORE .rodata;
