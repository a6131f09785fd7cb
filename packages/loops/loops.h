// What the loops share. They load and store whole vectors, so each of their buffers has room for one after its last byte.
#pragma once
#include <stddef.h>
#include <stdint.h>
#include <wasm_simd128.h>

#define EXPORT(name) __attribute__((export_name(name)))
#define INLINE static inline __attribute__((always_inline))
#define EQUAL(bytes, byte) wasm_i8x16_eq(bytes, wasm_i8x16_splat(byte))

enum { VECTOR_BYTES = 16 };

// The copy may be up to a vector too long, and the next write replaces that.
INLINE uint8_t *copy(uint8_t *to, const uint8_t *from, int32_t count) {
  for (int32_t done = 0; done < count; done += VECTOR_BYTES) wasm_v128_store(to + done, wasm_v128_load(from + done));
  return to + count;
}

INLINE uint32_t zigzag(int32_t value) { return (uint32_t)value << 1 ^ value >> 31; }
INLINE int32_t varint_size(int32_t value) { return (38u - __builtin_clz(zigzag(value) | 1)) / 7; }

INLINE uint8_t *write_varint(uint8_t *to, int32_t value) {
  uint32_t rest = zigzag(value);
  for (; rest >= 0x80; rest >>= 7) *to++ = rest | 0x80;
  *to++ = rest;
  return to;
}
