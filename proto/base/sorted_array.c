#include "proto/base/sorted_array.h"

#include <string.h>

#include "proto/base/ids.h"

int sorted_by_node(const void *element, const void *id)
{
    return id_compare(element, id, NODE_ID_SIZE);
}

int sorted_pointers_by_node(const void *element, const void *id)
{
    const void *pointer;
    memcpy(&pointer, element, sizeof pointer);
    return sorted_by_node(pointer, id);
}

int sorted_by_int64(const void *element, const void *key)
{
    int64_t left = *(const int64_t *)element, right = *(const int64_t *)key;
    return ORDER_OF(left, right);
}

int sorted_by_uint64(const void *element, const void *key)
{
    return ORDER_OF(*(const uint64_t *)element, *(const uint64_t *)key);
}

int sorted_by_hash(const void *element, const void *key)
{
    return memcmp(element, key, HASH_SIZE);
}

int sorted_by_text(const void *element, const void *text)
{
    return strcmp(element, text);
}

int sorted_pointers_by_text(const void *element, const void *text)
{
    const char *pointer;
    memcpy(&pointer, element, sizeof pointer);
    return strcmp(pointer, text);
}

bool sorted_find(const struct sorted *sorted, const void *key, size_t *ret_at)
{
    const char *elements = sorted->elements;
    size_t low = 0, high = sorted->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (sorted->compare(elements + middle * sorted->size, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_at = low;
    return low < sorted->count && sorted->compare(elements + low * sorted->size, key) == 0;
}

void *sorted_lookup(const struct sorted *sorted, const void *key)
{
    size_t at;
    return sorted_find(sorted, key, &at) ? (char *)(uintptr_t)sorted->elements + at * sorted->size : NULL;
}

void *sorted_get_node(void *address_of_array, size_t *count, size_t *capacity, size_t size, const void *node)
{
    char *array;
    size_t at;
    memcpy(&array, address_of_array, sizeof array);
    if (sorted_find(&(struct sorted){array, *count, size, sorted_by_node}, node, &at))
        return array + at * size;
    array = base_grow(array, capacity, *count + 1, size);
    memcpy(address_of_array, &array, sizeof array);
    sorted_open(array, (*count)++, at, size);
    return memcpy(array + at * size, node, NODE_ID_SIZE);
}

void sorted_open(void *array, size_t count, size_t at, size_t size)
{
    assert(at <= count);
    char *place = (char *)array + at * size;
    memmove(place + size, place, (count - at) * size);
    memset(place, 0, size);
}

void sorted_close(void *array, size_t count, size_t at, size_t size)
{
    assert(at < count);
    char *place = (char *)array + at * size;
    memmove(place, place + size, (count - at - 1) * size);
}
