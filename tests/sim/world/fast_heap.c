// fast_heap.c - makes simulations without sanitizers allocate with mimalloc, in huge pages where Linux has
// them.
//
// mallinfo2() does not see this heap. A program that measures memory links `sim` instead of
// `sim_fast_crypto`.
#include <mimalloc.h>

__attribute__((constructor)) static void use_huge_pages(void)
{
    mi_option_enable(mi_option_large_os_pages);
}
