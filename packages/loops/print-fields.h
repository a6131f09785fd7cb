// The numbers, times and bytes of print.c. Each function returns the address after what it wrote, or NULL for bytes that it declines.
#pragma once
#include "text.h"

#define WRITE(to, text) ((uint8_t *)__builtin_memcpy(to, text, sizeof text - 1) + sizeof text - 1)

enum { CODE_POINTS = 0x110000, BLOCK_CODES = 256, DAY_MS = 86400000 };
typedef enum { UTF8, BASE64, HEX } Encoding;

// TypeScript decides which characters are escaped in text. The loop asks for the blocks that it meets, and is then run again.
enum { UNKNOWN, ASKED, KNOWN };
static struct { uint8_t blocks[CODE_POINTS / BLOCK_CODES], is_escaped[CODE_POINTS]; } characters;

INLINE uint8_t *write_digits(uint8_t *to, uint32_t value, int count) {
  for (int at = count; at-- > 0; value /= 10) to[at] = '0' + value % 10;
  return to + count;
}

// V8 turns a division by a constant into a multiplication only for 32 bits, so the digits are computed in those.
static uint8_t *write_number(uint8_t *to, int64_t number) {
  if (number < 0) *to++ = '-', number = -number;
  if (number >= 1000000000) return write_digits(write_number(to, number / 1000000000), number % 1000000000, 9);
  int count = 1;
  for (uint32_t power = 10; number >= power; power *= 10) count++;
  return write_digits(to, number, count);
}

// A date as Date.toISOString writes it. Years begin in March here, so that a leap day is the last of its year, and 400 make an era.
static uint8_t *write_date(uint8_t *to, int32_t days_since_1970) {
  enum { ERA_DAYS = 146097, ERAS_BEFORE_0 = 1000, DAYS_BEFORE_1970 = 719468 + ERAS_BEFORE_0 * ERA_DAYS };
  int32_t days = days_since_1970 + DAYS_BEFORE_1970, of_era = days % ERA_DAYS;
  int32_t year = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
  int32_t of_year = of_era - (365 * year + year / 4 - year / 100), month = (5 * of_year + 2) / 153;
  year += (days / ERA_DAYS - ERAS_BEFORE_0) * 400 + (month >= 10);
  bool has_sign = year < 0 || year > 9999;
  if (has_sign) *to++ = year < 0 ? '-' : '+';
  to = write_digits(to, year < 0 ? -year : year, has_sign ? 6 : 4);
  to = write_digits(WRITE(to, "-"), (month + 2) % 12 + 1, 2);
  return write_digits(WRITE(to, "-"), of_year - (153 * month + 2) / 5 + 1, 2);
}

// A table has no time beyond those of a Date. Neighbours are mostly of one day, so the last date is kept.
INLINE uint8_t *write_time(uint8_t *to, int64_t ms) {
  static struct { int64_t start, end; int32_t size; uint8_t text[VECTOR_BYTES]; } day;
  if (ms == -1) return WRITE(to, "-");
  if (ms < day.start || ms >= day.end) {
    int64_t days = ms / DAY_MS - (ms % DAY_MS < 0);
    day.start = days * DAY_MS, day.end = day.start + DAY_MS;
    day.size = write_date(day.text, days) - day.text;
  }
  uint32_t of_day = ms - day.start;
  to = copy(to, day.text, day.size);
  to = write_digits(WRITE(to, "T"), of_day / 3600000, 2);
  to = write_digits(WRITE(to, ":"), of_day / 60000 % 60, 2);
  to = write_digits(WRITE(to, ":"), of_day / 1000 % 60, 2);
  to = write_digits(WRITE(to, "."), of_day % 1000, 3);
  return WRITE(to, "Z");
}

INLINE uint8_t *write_hex(uint8_t *to, uint32_t value, int count) {
  while (count-- > 0) *to++ = HEX_DIGITS[value >> 4 * count & 15];
  return to;
}

static uint8_t *write_encoded(uint8_t *to, const uint8_t *at, int32_t left, Encoding encoding) {
  static const char DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  for (; encoding == HEX && left > 0; left--) to = write_hex(to, *at++, 2);
  for (; left > 0; left -= 3, at += 3) {
    uint32_t bits = at[0] << 16 | (left > 1 ? at[1] << 8 : 0) | (left > 2 ? at[2] : 0);
    for (int i = 0; i < 4; i++) *to++ = i > left ? '=' : DIGITS[bits >> (18 - 6 * i) & 63];
  }
  return to;
}

// Escapes are frequent in JSON that holds JSON, so a vector is searched only once for all of them.
INLINE uint8_t *write_json_text(uint8_t *to, const uint8_t *at, int32_t left) {
  for (; left > 0; left -= VECTOR_BYTES, at += VECTOR_BYTES) {
    int32_t count = left < VECTOR_BYTES ? left : VECTOR_BYTES;
    v128_t bytes = wasm_v128_load(at);
    wasm_v128_store(to, bytes);
    for (uint32_t marks = json_marks(bytes) & ((1 << count) - 1); marks != 0; marks &= marks - 1) {
      int32_t index = __builtin_ctz(marks);
      uint8_t *rest = write_json_escape(to + index, at[index]);
      wasm_v128_store(rest, wasm_v128_load(at + index + 1));
      to = rest - index - 1;
    }
    to += count;
  }
  return to;
}

static uint8_t *write_json_field(uint8_t *to, const uint8_t *at, int32_t length, Encoding encoding) {
  if (length < 0) return WRITE(to, "null");
  if (encoding == UTF8 && !is_utf8(at, at + length)) {
    to = write_encoded(WRITE(to, "{\"base64\":\""), at, length, BASE64);
    return WRITE(to, "\"}");
  }
  to = WRITE(to, "\"");
  to = encoding == UTF8 ? write_json_text(to, at, length) : write_encoded(to, at, length, encoding);
  return WRITE(to, "\"");
}

// Copies a checked character beyond ASCII, or writes its escape.
INLINE uint8_t *write_character(uint8_t *to, const uint8_t *at, int32_t size) {
  uint32_t code = *at & 0x7f >> size;
  for (int i = 1; i < size; i++) code = code << 6 | (at[i] & 0x3f);
  if (characters.blocks[code / BLOCK_CODES] == UNKNOWN) characters.blocks[code / BLOCK_CODES] = ASKED;
  if (!characters.is_escaped[code]) return __builtin_memcpy(to, at, 4) + size;
  to = write_hex(WRITE(to, "\\u{"), code, (35 - __builtin_clz(code)) / 4);
  return WRITE(to, "}");
}

// With `as_utf8` it declines what is not UTF-8. Otherwise it escapes each byte beyond ASCII.
INLINE uint8_t *write_visible(uint8_t *to, const uint8_t *at, const uint8_t *end, bool as_utf8) {
  while (at < end) {
    v128_t bytes = wasm_v128_load(at);
    wasm_v128_store(to, bytes);
    uint32_t marks = wasm_i8x16_bitmask(wasm_i8x16_lt(bytes, wasm_i8x16_splat(' ')) | EQUAL(bytes, '\\') | EQUAL(bytes, 0x7f));
    if (marks == 0) {
      at += VECTOR_BYTES, to += VECTOR_BYTES;
      continue;
    }
    at += __builtin_ctz(marks), to += __builtin_ctz(marks);
    if (at >= end) break;
    if (*at == '\\' || *at == '\n' || *at == '\r' || *at == '\t') to = write_json_escape(to, *at++);
    else if (*at < 0x80 || !as_utf8) to = write_hex(WRITE(to, "\\x"), *at++, 2);
    else for (int32_t size; at < end && *at >= 0x80; at += size) {
      if ((size = utf8_size(at)) == 0 || at + size > end) return NULL;
      to = write_character(to, at, size);
    }
  }
  return to - (at - end);
}

static inline uint8_t *write_text_field(uint8_t *to, const uint8_t *at, int32_t length, Encoding encoding) {
  if (length < 0) return WRITE(to, "∅");
  if (encoding != UTF8) return write_encoded(to, at, length, encoding);
  return write_visible(to, at, at + length, true) ?: write_visible(to, at, at + length, false);
}
