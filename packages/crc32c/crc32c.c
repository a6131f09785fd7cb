/*
 * CRC-32C (Castagnoli) with the instructions of the processor, as a Node-API module.
 *
 * The module is one function, `crc32c(bytes: Uint8Array, initial: number): number`; `initial` is the sum of what came
 * before, or 0. On a processor without the instructions the module is an empty object.
 *
 * Its property `countMatches(bytes: Uint8Array, claims: Int32Array, count: number): number` checks many short ranges in
 * one call. A claim is a start, an end and a sum. It returns how many claims hold before the first that does not.
 */

#include "../node-api.h"

/* Sums that end in the checksum of 0, without the inversions before and after. */
static u32 update(u32 sum, const u8 *bytes, size length);
static int is_supported(void);

#if defined(__x86_64__)

#include <immintrin.h>

#define TARGET __attribute__((target("sse4.2,crc32,pclmul")))

/* x^(n + 31) and x^(n - 33) modulo the polynomial, bits reversed: they move 16 bytes ahead by n bits. */
#define AHEAD_512 _mm_set_epi64x(0x9e4addf8, 0x740eef02)
#define AHEAD_128 _mm_set_epi64x(0x493c7d27, 0xf20c0dfe)

TARGET static inline __m128i load(const u8 *bytes) {
  return _mm_loadu_si128((const __m128i *)bytes);
}

TARGET static inline __m128i ahead(__m128i lane, __m128i by, __m128i next) {
  __m128i low = _mm_clmulepi64_si128(lane, by, 0x00);
  __m128i high = _mm_clmulepi64_si128(lane, by, 0x11);
  return _mm_xor_si128(_mm_xor_si128(low, high), next);
}

TARGET static u32 update(u32 sum, const u8 *bytes, size length) {
  if (length >= 128) {
    __m128i a = _mm_xor_si128(load(bytes), _mm_cvtsi32_si128((int)sum));
    __m128i b = load(bytes + 16), c = load(bytes + 32), d = load(bytes + 48);
    for (bytes += 64, length -= 64; length >= 64; bytes += 64, length -= 64) {
      a = ahead(a, AHEAD_512, load(bytes));
      b = ahead(b, AHEAD_512, load(bytes + 16));
      c = ahead(c, AHEAD_512, load(bytes + 32));
      d = ahead(d, AHEAD_512, load(bytes + 48));
    }
    a = ahead(a, AHEAD_128, b);
    a = ahead(a, AHEAD_128, c);
    a = ahead(a, AHEAD_128, d);
    sum = (u32)_mm_crc32_u64(0, (u64)_mm_extract_epi64(a, 0));
    sum = (u32)_mm_crc32_u64(sum, (u64)_mm_extract_epi64(a, 1));
  }
  for (; length >= 8; bytes += 8, length -= 8) {
    u64 word;
    __builtin_memcpy(&word, bytes, 8);
    sum = (u32)_mm_crc32_u64(sum, word);
  }
  for (; length > 0; bytes++, length--) sum = _mm_crc32_u8(sum, *bytes);
  return sum;
}

static int is_supported(void) {
  u32 a = 1, b, c = 0, d;
  __asm__("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(d));
  return (c >> 20 & 1) && (c >> 1 & 1); /* SSE4.2, PCLMULQDQ */
}

#elif defined(__aarch64__)

__attribute__((target("crc"))) static u32 update(u32 sum, const u8 *bytes, size length) {
  for (; length >= 8; bytes += 8, length -= 8) {
    u64 word;
    __builtin_memcpy(&word, bytes, 8);
    sum = __builtin_arm_crc32cd(sum, word);
  }
  for (; length > 0; bytes++, length--) sum = __builtin_arm_crc32cb(sum, *bytes);
  return sum;
}

#if defined(__linux__)
extern unsigned long getauxval(unsigned long type);
static int is_supported(void) {
  return getauxval(16) >> 7 & 1; /* AT_HWCAP, HWCAP_CRC32 */
}
#elif defined(_WIN32)
__declspec(dllimport) int IsProcessorFeaturePresent(u32 feature);
static int is_supported(void) {
  return IsProcessorFeaturePresent(31); /* PF_ARM_V8_CRC32_INSTRUCTIONS_AVAILABLE */
}
#else
static int is_supported(void) {
  return 1; /* every Mac of this kind has them */
}
#endif

#endif

NODE_API(napi_get_value_uint32, napi_env, napi_value, u32 *);
NODE_API(napi_create_uint32, napi_env, u32, napi_value *);
NODE_API(napi_set_named_property, napi_env, napi_value, const char *, napi_value);

static napi_value crc32c(napi_env env, napi_callback_info info) {
  napi_value arguments[2], result = 0;
  size count = 2, length;
  void *bytes;
  int type;
  u32 initial;
  if (napi_get_cb_info(env, info, &count, arguments, 0, 0) != NAPI_OK ||
      napi_get_typedarray_info(env, arguments[0], &type, &length, &bytes, 0, 0) != NAPI_OK ||
      type != NAPI_UINT8_ARRAY || napi_get_value_uint32(env, arguments[1], &initial) != NAPI_OK) {
    napi_throw_type_error(env, 0, "crc32c takes a Uint8Array and a number");
    return 0;
  }
  napi_create_uint32(env, ~update(~initial, bytes, length), &result);
  return result;
}

static napi_value count_matches(napi_env env, napi_callback_info info) {
  napi_value arguments[3], result = 0;
  size given = 3, length, words;
  void *bytes, *claims;
  int type, claims_type;
  u32 count, held = 0;
  if (napi_get_cb_info(env, info, &given, arguments, 0, 0) != NAPI_OK ||
      napi_get_typedarray_info(env, arguments[0], &type, &length, &bytes, 0, 0) != NAPI_OK ||
      napi_get_typedarray_info(env, arguments[1], &claims_type, &words, &claims, 0, 0) != NAPI_OK ||
      type != NAPI_UINT8_ARRAY || claims_type != NAPI_INT32_ARRAY ||
      napi_get_value_uint32(env, arguments[2], &count) != NAPI_OK || count > words / 3) {
    napi_throw_type_error(env, 0, "countMatches takes a Uint8Array, an Int32Array and how many claims that holds");
    return 0;
  }
  for (const u32 *claim = claims; held < count; held++, claim += 3) {
    u32 start = claim[0], end = claim[1];
    if (start > end || end > length || ~update(~0u, (const u8 *)bytes + start, end - start) != claim[2]) break;
  }
  napi_create_uint32(env, held, &result);
  return result;
}

EXPORT napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  napi_value function = 0, counter = 0;
  if (!is_supported()) return exports;
  TAKE(napi_create_function);
  TAKE(napi_get_cb_info);
  TAKE(napi_get_typedarray_info);
  TAKE(napi_get_value_uint32);
  TAKE(napi_create_uint32);
  TAKE(napi_set_named_property);
  TAKE(napi_throw_type_error);
  napi_create_function(env, "crc32c", 6, crc32c, 0, &function);
  napi_create_function(env, "countMatches", 12, count_matches, 0, &counter);
  napi_set_named_property(env, function, "countMatches", counter);
  return function;
}
