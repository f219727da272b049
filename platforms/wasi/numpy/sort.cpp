// Sorts many numbers by their digits. numpy's comparisons take several times as long, and on other systems it has
// instructions for them that WebAssembly lacks.
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>

enum Kind { Unsigned, Signed, Floating };
// Below this, comparisons are as quick.
static const size_t Few = 1000;
static const int Digits = 256;

template <typename Key> struct Number {
    Key key;
};
template <typename Key> struct Place {
    Key key;
    int32_t index;
};

// Returns bits that compare as the number does.
template <typename Key> static Key key_of(Key bits, int kind) {
    const Key sign = Key(1) << (sizeof(Key) * 8 - 1);
    if (kind == Unsigned) return bits;
    return kind == Floating && bits & sign ? ~bits : bits ^ sign;
}

template <typename Key> static Key bits_of(Key key, int kind) {
    const Key sign = Key(1) << (sizeof(Key) * 8 - 1);
    if (kind == Unsigned) return key;
    return kind == Floating && !(key & sign) ? ~key : key ^ sign;
}

// NaN comes last whatever its sign, which keys do not say.
template <typename Key> static bool is_nan(Key bits, int kind) {
    const Key infinity = sizeof(Key) == 8 ? Key(0x7ffull << 52) : Key(0xffu << 23);
    return kind == Floating && Key(bits << 1) > Key(infinity << 1);
}

// Sorts by one digit after the other, from the last; returns which of both arrays has the result.
template <typename Item> static Item *sort_digits(Item *from, Item *to, size_t count) {
    static uint32_t counts[sizeof(from->key)][Digits];
    memset(counts, 0, sizeof counts);
    for (size_t i = 0; i < count; i++)
        for (size_t digit = 0; digit < sizeof(from->key); digit++)
            counts[digit][uint8_t(from[i].key >> (8 * digit))]++;
    for (size_t digit = 0; digit < sizeof(from->key); digit++) {
        uint32_t *places = counts[digit];
        if (places[uint8_t(from[0].key >> (8 * digit))] == count) continue;  // all have the same
        uint32_t next = 0;
        for (int value = 0; value < Digits; value++) {
            uint32_t here = places[value];
            places[value] = next;
            next += here;
        }
        for (size_t i = 0; i < count; i++) to[places[uint8_t(from[i].key >> (8 * digit))]++] = from[i];
        Item *last = from;
        from = to;
        to = last;
    }
    return from;
}

template <typename Key> static bool sort(Key *numbers, size_t count, int kind) {
    for (size_t i = 0; i < count; i++)
        if (is_nan(numbers[i], kind)) return false;
    auto *other = (Number<Key> *)malloc(count * sizeof(Number<Key>));
    if (!other) return false;
    for (size_t i = 0; i < count; i++) numbers[i] = key_of(numbers[i], kind);
    const Number<Key> *sorted = sort_digits((Number<Key> *)numbers, other, count);
    for (size_t i = 0; i < count; i++) numbers[i] = bits_of(sorted[i].key, kind);
    free(other);
    return true;
}

template <typename Key> static bool argsort(const Key *numbers, int32_t *places, size_t count, int kind) {
    for (size_t i = 0; i < count; i++)
        if (is_nan(numbers[places[i]], kind)) return false;
    auto *items = (Place<Key> *)malloc(2 * count * sizeof(Place<Key>));
    if (!items) return false;
    for (size_t i = 0; i < count; i++) items[i] = {key_of(numbers[places[i]], kind), places[i]};
    const Place<Key> *sorted = sort_digits(items, items + count, count);
    for (size_t i = 0; i < count; i++) places[i] = sorted[i].index;
    free(items);
    return true;
}

// Both return whether they have sorted; else numpy does.
extern "C" bool pymw_sort(void *numbers, size_t count, size_t size, int kind) {
    if (count < Few || size < 4 || size > 8) return false;
    return size == 8 ? sort((uint64_t *)numbers, count, kind) : sort((uint32_t *)numbers, count, kind);
}

extern "C" bool pymw_argsort(const void *numbers, int32_t *places, size_t count, size_t size, int kind) {
    if (count < Few || size < 4 || size > 8) return false;
    return size == 8 ? argsort((const uint64_t *)numbers, places, count, kind)
                     : argsort((const uint32_t *)numbers, places, count, kind);
}
